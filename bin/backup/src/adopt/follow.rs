//! `ottla adopt` without a command: threads copy the records, while this loop copies topics, settings, ACLs and group offsets.
//! It outlasts failures of both clusters, and ends when `ottla adopt finish` has opened the topics.

use super::copier::{Copier, Share, shares};
use super::survey::{Clusters, Options, Pair, REMEDY, Survey};
use crate::cluster::{Cluster, Offsets};
use crate::error::{Result, some_of};
use crate::groups::{Pending, keep_topics};
use crate::parallel::locked;
use crate::progress::{size, warn};
use crate::target::Replication;
use crate::topics::Topic;
use ottla_client::{LATEST, TopicPartition};
use ottla_core::security::{Acl, AclFilter};
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// The loop rests at least so long, and at least four times as long as it has worked, up to a bound.
const REST_MIN: Duration = Duration::from_secs(2);
const REST_MAX: Duration = Duration::from_secs(15);

struct Follower<'a> {
    options: &'a Options,
    replication: Replication,
    clusters: Clusters,
    /// The source's ACLs at the last look.
    acls: BTreeSet<Acl>,
    /// The topics that this run has followed.
    followed: BTreeSet<String>,
    last_line: String,
}

pub(super) fn run(options: &Options, replication: Replication) -> Result<()> {
    let (acls, followed, last_line) = Default::default();
    let mut follower = Follower { options, replication, clusters: options.clusters(), acls, followed, last_line };
    let survey = follower.begin()?;
    let shared: Vec<Mutex<Share>> = (0..options.threads.count()).map(|_| Mutex::default()).collect();
    let (is_over, bytes) = (AtomicBool::new(false), AtomicU64::new(0));
    std::thread::scope(|scope| {
        for share in &shared {
            scope.spawn(|| {
                let mut copier = Copier::new(options.clusters());
                while !is_over.load(Ordering::Relaxed) {
                    copier.assign(&locked(share));
                    bytes.fetch_add(copier.round(), Ordering::Relaxed);
                }
            });
        }
        follower.follow(survey, &shared, &bytes);
        is_over.store(true, Ordering::Relaxed);
    });
    eprintln!("The adoption is finished.");
    Ok(())
}

impl Follower<'_> {
    /// The first survey. An error here is probably a mistake in the command, so it ends the run.
    fn begin(&mut self) -> Result<Survey> {
        self.clusters.target.require_super_user()?;
        let survey = self.clusters.survey(&self.options.selection)?;
        if survey.stopped.is_empty() {
            self.options.selection.check("the source", survey.originals())?;
        }
        let taken = some_of(survey.taken.iter().map(|topic| &topic.name));
        match (survey.new.is_empty() && survey.followed.is_empty() && survey.stopped.is_empty(), taken.is_empty()) {
            (true, true) => return Err("the source shows no topic to adopt".into()),
            (true, false) => return Err(format!("Ottla has all these topics already: {taken}").into()),
            (false, _) => {
                eprintln!("Following {}. When its clients have stopped, run `ottla adopt finish`.", self.options.from.join(","))
            }
        }
        Ok(survey)
    }

    fn follow(&mut self, mut survey: Survey, shared: &[Mutex<Share>], bytes: &AtomicU64) {
        let or_warn =
            |what: &str, outcome: Result<()>| outcome.unwrap_or_else(|error| warn(format!("{what} have to wait: {error}")));
        while !self.is_finished(&survey) {
            let began = Instant::now();
            // The ACLs come first, so that they protect the first record.
            or_warn("the ACLs", self.copy_acls());
            or_warn("the topics", self.copy_topics(&mut survey));
            shared.iter().zip(shares(&survey, shared.len())).for_each(|(shared, share)| *locked(shared) = share);
            or_warn("the offsets of groups", self.report(&survey, bytes).and_then(|ends| self.copy_offsets(&survey, &ends)));
            std::thread::sleep((4 * began.elapsed()).clamp(REST_MIN, REST_MAX));
            survey = self.next_survey();
        }
    }

    fn next_survey(&mut self) -> Survey {
        loop {
            // The source may be switched off right after the finish, so Ottla alone has to show that.
            let copies = self.clusters.target.topics(&self.options.selection).unwrap_or_default();
            let is_open = copies.values().all(|copy| super::survey::origin(copy).is_none());
            let own = Survey { taken: copies.into_values().collect(), ..Survey::default() };
            if is_open && self.is_finished(&own) {
                return own;
            }
            match self.clusters.survey(&self.options.selection) {
                Ok(survey) => return survey,
                Err(error) => eprintln!("warning: {error}"),
            }
            std::thread::sleep(REST_MIN);
        }
    }

    fn is_finished(&self, survey: &Survey) -> bool {
        survey.followed.is_empty()
            && survey.stopped.is_empty()
            && survey.taken.iter().any(|topic| self.followed.contains(&topic.name))
    }

    fn copy_topics(&mut self, survey: &mut Survey) -> Result<()> {
        let (options, replication) = (self.options, self.replication);
        let create = |target: &mut Cluster, original: &Topic| {
            let copy = target.create_copy(original, &options.origin_of(original), replication);
            let copy = copy.inspect_err(|error| warn(format!("Ottla can't create a copy yet: {error}")));
            Ok(copy.ok().map(|copy| Pair { original: original.clone(), copy }))
        };
        survey
            .followed
            .extend(options.threads.map(&survey.new, || Cluster::target(&options.reach), create)?.into_iter().flatten());
        survey.followed.sort_by(|one, other| one.copy.name.cmp(&other.copy.name));
        for Pair { original, copy } in &survey.followed {
            self.followed.insert(copy.name.clone());
            self.clusters
                .target
                .align(original, copy)
                .unwrap_or_else(|error| warn(format!("a copy differs from its original: {error}")));
        }
        for (name, why) in &survey.stopped {
            self.followed.insert(name.clone());
            warn(format!("topic {name} has stopped: {why}; {REMEDY}"));
        }
        for topic in survey.taken.iter().filter(|topic| !self.followed.contains(&topic.name)) {
            warn(format!("Ottla has a topic {} already, so the command leaves it out", topic.name));
        }
        Ok(())
    }

    fn copy_acls(&mut self) -> Result<()> {
        let acls = self.clusters.source.acls()?.unwrap_or_default();
        self.clusters.target.add_acls(&acls)?;
        let revoked: Vec<AclFilter> = self.acls.difference(&acls).cloned().map(filter_of).collect();
        if !revoked.is_empty() && self.clusters.target.acls()?.is_some() {
            self.clusters.target.client.delete_acls(&revoked)?;
        }
        self.acls = acls;
        Ok(())
    }

    /// Prints the lag if it is news, and returns the ends of the copies.
    fn report(&mut self, survey: &Survey, bytes: &AtomicU64) -> Result<Offsets> {
        let partitions: Vec<_> = survey.partitions().into_iter().map(|(_, at)| at).collect();
        let (ends, originals) =
            self.clusters.retry(|it| Ok((it.target.offsets(&partitions, LATEST)?, it.source.extents(&partitions)?)))?;
        let lag = originals.iter().map(|(at, original)| super::status::lag(original, ends[at])).fold(0, i64::saturating_add);
        let line = format!("{} partitions, {} copied, lag {lag}", partitions.len(), size(bytes.load(Ordering::Relaxed)));
        if line != self.last_line {
            eprintln!("{line}");
            self.last_line = line;
        }
        Ok(ends)
    }

    /// Moves offsets only forward, so that a late turn of this loop can't undo the work of `finish` or of a consumer.
    fn copy_offsets(&mut self, survey: &Survey, ends: &Offsets) -> Result<()> {
        let (mut groups, present) =
            self.clusters.retry(|it| Ok((it.source.groups(Pending::Ignore)?, it.target.groups(Pending::Ignore)?)))?;
        for (id, group) in &mut groups {
            for (topic, offsets) in &mut group.offsets {
                offsets.retain(|partition, (offset, _)| {
                    let own = present.get(id).and_then(|own| own.offsets.get(topic)?.get(partition));
                    let end = ends.get(&TopicPartition::new(&topic.into(), *partition));
                    own.is_none_or(|(own, _)| *own < *offset) && end.is_some_and(|end| *offset <= *end)
                });
            }
        }
        keep_topics(&mut groups, |topic| survey.follows(topic));
        for id in self.clusters.target.set_offsets(&groups)? {
            warn(format!("group {id} is in use in Ottla, so it does not get the offsets of the source"));
        }
        Ok(())
    }
}

/// The filter that selects only this ACL.
fn filter_of(Acl { resource_type, pattern, name, principal, host, operation, permission }: Acl) -> AclFilter {
    AclFilter {
        resource_type: Some(resource_type),
        pattern: Some(pattern),
        name: Some(name),
        is_match: false,
        principal: Some(principal),
        host: Some(host),
        operation: Some(operation),
        permission: Some(permission),
    }
}
