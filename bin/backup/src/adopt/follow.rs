//! `ottla adopt` without a command: threads copy the records, while this loop copies topics, settings, ACLs and group offsets.
//! It outlasts failures of both clusters, and ends when `ottla adopt finish` has opened the topics.

use super::acls::{AclChoice, own_at_first};
use super::copier::{Copier, Share, shares};
use super::standby::{Journal, Standby};
use super::survey::{Clusters, Options, REMEDY, Survey, ids, origin};
use crate::cluster::{Cluster, Offsets};
use crate::error::{Result, some_of};
use crate::host::{self, say};
use crate::parallel::{both, locked};
use crate::progress::{size, warn};
use crate::target::Replication;
use crate::topics::{Pair, Topic};
use ottla_client::LATEST;
use ottla_core::security::{Acl, SCHEMAS_TOPIC};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

/// The loop rests at least so long, and at least four times as long as it has worked, up to a bound.
const REST_MIN: Duration = Duration::from_secs(2);
const REST_MAX: Duration = Duration::from_secs(15);
const ENDED: &str = "This cluster was promoted, and follows no source any more. A new standby needs empty data folders.";

struct Follower<'a> {
    options: &'a Options,
    replication: Replication,
    clusters: Clusters,
    /// The source's ACLs at the last look.
    acls: BTreeSet<Acl>,
    /// The checksum of Ottla's own ACLs when the adoption began.
    own_acls: Option<String>,
    /// The ids of the originals that this run has tried to copy, and has not seen beside their copies since.
    unconfirmed: BTreeSet<String>,
    /// The topics that this run has followed, with the ids of their copies.
    followed: BTreeMap<String, String>,
    /// The ids of originals whose copies got a new id, and were deleted for a SQL query.
    renamed: Mutex<BTreeSet<String>>,
    last_line: String,
    standby: Option<Standby<'a>>,
    /// A time before the last survey.
    surveyed_ms: i64,
}

pub(super) async fn run(options: &Options, replication: Replication, is_standby: bool) -> Result<()> {
    if is_standby && Journal::is_promoted(&options.reach).await? {
        say!("{ENDED}");
        return Ok(());
    }
    let (acls, own_acls, unconfirmed, followed, renamed, last_line) = Default::default();
    let mut follower = Follower {
        options,
        replication,
        clusters: options.clusters(),
        acls,
        own_acls,
        unconfirmed,
        followed,
        renamed,
        last_line,
        standby: None,
        surveyed_ms: host::unix_ms(),
    };
    let survey = follower.begin(is_standby).await?;
    let gate = follower.standby.as_ref().map(|standby| standby.gate.clone());
    let shared: Vec<Mutex<Share>> = (0..options.threads.count()).map(|_| Mutex::default()).collect();
    let (is_over, bytes) = (AtomicBool::new(false), AtomicU64::new(0));
    let copy = async |(): &mut (), share: &Mutex<Share>| {
        let mut copier = Copier::new(options.clusters());
        (copier.gate, copier.awaits_schemas) = (gate.clone(), is_standby && options.selection.has(SCHEMAS_TOPIC));
        while !is_over.load(Ordering::Relaxed) {
            copier.assign(&locked(share));
            bytes.fetch_add(copier.round().await, Ordering::Relaxed);
        }
        Ok(())
    };
    let follow = async || {
        let last = follower.follow(survey, &shared, &bytes).await;
        is_over.store(true, Ordering::Relaxed);
        last
    };
    let (last, copied) = both(follow, async || options.threads.map(&shared, || (), copy).await).await;
    copied?;
    if let Some(standby) = follower.standby.take() {
        say!("{ENDED}");
        return standby.end().await;
    }
    let replaced = last.taken.iter().filter(|it| follower.followed.contains_key(&it.name) && !follower.is_own(&last, &it.name));
    let replaced = some_of(replaced.map(|topic| &topic.name));
    if !replaced.is_empty() {
        return Err(format!("the adoption has ended without {replaced}: other topics have replaced those copies").into());
    }
    say!("The adoption is finished.");
    Ok(())
}

impl Follower<'_> {
    /// The first survey. An error here is probably a mistake in the command, so it ends the run.
    async fn begin(&mut self, is_standby: bool) -> Result<Survey> {
        self.clusters.target.require_super_user().await?;
        if !is_standby && Journal::standing(&self.options.reach).await?.is_some() {
            return Err("this cluster is a standby; add --standby".into());
        }
        let survey = self.clusters.survey(&self.options.selection).await?;
        self.clusters.require_level(&survey).await?;
        self.clusters.require_no_reader(&survey).await?;
        if survey.stopped.is_empty() {
            self.options.selection.check("the source", survey.originals())?;
        }
        let taken = some_of(survey.taken.iter().map(|topic| &topic.name));
        match (survey.new.is_empty() && survey.followed.is_empty() && survey.stopped.is_empty(), taken.is_empty()) {
            _ if is_standby => {
                let standby = Standby::begin(self.options, &mut self.clusters, &survey).await?;
                self.standby.insert(standby).resume(&mut self.clusters).await?;
                say!("Following {} as its standby.", self.options.from.join(","));
            }
            (true, true) => return Err("the source shows no topic to adopt".into()),
            (true, false) => return Err(format!("Ottla has all these topics already: {taken}").into()),
            (false, _) => {
                say!("Following {}. When its clients have stopped, run `ottla adopt finish`.", self.options.from.join(","))
            }
        }
        self.own_acls = match survey.followed.first() {
            Some(pair) => own_at_first(&pair.copy).map(str::to_owned),
            None => self.clusters.acls(&survey).await?.own(),
        };
        Ok(survey)
    }

    /// Returns the last survey.
    async fn follow(&mut self, mut survey: Survey, shared: &[Mutex<Share>], bytes: &AtomicU64) -> Survey {
        let or_warn =
            |what: &str, outcome: Result<()>| outcome.unwrap_or_else(|error| warn(format!("{what} have to wait: {error}")));
        while !self.is_finished(&survey) && !self.standby.as_ref().is_some_and(|standby| standby.is_promoted) {
            let began = host::now();
            let aligned = self.copy_topics(&mut survey).await;
            or_warn("the topics", aligned.clone().map(drop));
            // The ACLs must protect the first record of a new copy.
            let protected = match &mut self.standby {
                Some(standby) => standby.prepare(&mut self.clusters, &survey).await,
                None => self.clusters.copy_acls(&survey, &mut self.acls, AclChoice::default()).await,
            };
            let is_ready = protected.is_ok() && aligned.unwrap_or(false);
            if protected.is_ok() {
                shared.iter().zip(shares(&survey, shared.len())).for_each(|(shared, share)| *locked(shared) = share);
            }
            or_warn("the ACLs and the records of new partitions", protected);
            let rest = match &mut self.standby {
                Some(standby) if is_ready => {
                    let outcome = standby.turn(&mut self.clusters, &survey, self.surveyed_ms).await;
                    standby.note(outcome);
                    standby.rest
                }
                Some(_) => REST_MIN,
                None => {
                    or_warn("the offsets of groups", self.copy_offsets(&survey, bytes).await);
                    REST_MIN.max(4 * host::since(began))
                }
            };
            host::sleep(rest.min(REST_MAX)).await;
            survey = self.next_survey().await;
        }
        survey
    }

    async fn next_survey(&mut self) -> Survey {
        loop {
            self.surveyed_ms = host::unix_ms();
            // The source may be switched off right after the finish, so Ottla alone has to show that.
            let copies = self.clusters.target.topics(&self.options.selection).await.unwrap_or_default();
            let is_open = copies.values().all(|copy| origin(copy).is_none());
            let own = Survey { own_ids: ids(&copies), taken: copies.into_values().collect(), ..Survey::default() };
            if is_open && self.is_finished(&own) {
                return own;
            }
            match self.clusters.survey(&self.options.selection).await {
                Ok(survey) => return survey,
                Err(error) => say!("warning: {error}"),
            }
            host::sleep(REST_MIN).await;
        }
    }

    fn is_finished(&self, survey: &Survey) -> bool {
        survey.followed.is_empty()
            && survey.stopped.is_empty()
            && survey.taken.iter().any(|topic| self.is_own(survey, &topic.name))
    }

    /// Whether Ottla's topic of this name is the copy that this run has followed. A client may have created another one.
    fn is_own(&self, survey: &Survey, name: &str) -> bool {
        survey.own_ids.get(name).is_some_and(|id| self.followed.get(name) == Some(id) || self.unconfirmed.contains(id))
    }

    /// Creates the copies of the new topics, and returns those that it has got.
    async fn create_copies(&mut self, survey: &Survey) -> Result<Vec<Pair>> {
        let (options, replication, queries) = (self.options, self.replication, self.clusters.target.queries().await?);
        let (own_acls, is_standby, renamed) = (self.own_acls.as_deref(), self.standby.is_some(), &self.renamed);
        let try_create = async |target: &mut Cluster, original: &Topic| -> Result<Topic> {
            let id = Some(original.id.as_str()).filter(|id| !locked(renamed).contains(*id));
            queries.check(&original.name, id, &original.id)?;
            let origin = options.origin_of(original, own_acls, is_standby);
            let copy =
                target.during(survey.copies().next(), async |it| it.create_copy(original, &origin, replication).await).await?;
            queries
                .check_new(target, &copy, &original.id)
                .await
                .inspect_err(|_| locked(renamed).extend([original.id.clone()]))?;
            Ok(copy)
        };
        let create = async |target: &mut Cluster, original: &Topic| {
            let copy =
                try_create(target, original).await.inspect_err(|error| warn(format!("Ottla can't create a copy yet: {error}")));
            Ok(copy.ok().map(|copy| Pair { original: original.clone(), copy }))
        };
        Ok(options.threads.map(&survey.new, || Cluster::target(&options.reach), create).await?.into_iter().flatten().collect())
    }

    /// Deletes an empty copy that this run may have created after the deletion of its original. Returns whether it has.
    async fn undo_creation(&mut self, name: &String) -> Result<bool> {
        let Clusters { source, target } = &mut self.clusters;
        let Some(copy) = target.topics_among([name]).await?.remove(name) else { return Ok(false) };
        let Some((id, _)) = origin(&copy).filter(|(id, _)| self.unconfirmed.contains(*id)) else { return Ok(false) };
        let partitions: Vec<_> = copy.partitions().collect();
        let is_gone = source.newest_topics(&self.options.selection).await?.get(name).is_none_or(|original| original.id != id);
        if is_gone && target.retry(async |it| it.offsets(&partitions, LATEST).await).await?.values().all(|end| *end == 0) {
            return target.delete_copy(&copy).await.map(|()| true);
        }
        Ok(false)
    }

    /// Returns whether all copies have the settings of their originals.
    async fn copy_topics(&mut self, survey: &mut Survey) -> Result<bool> {
        let mut are_aligned = true;
        survey.followed.iter().for_each(|pair| _ = self.unconfirmed.remove(&pair.original.id));
        self.unconfirmed.extend(survey.new.iter().map(|original| original.id.clone()));
        if !survey.new.is_empty() {
            let created = self.create_copies(survey).await?;
            survey.followed.extend(created);
        }
        survey.followed.sort_by(|one, other| one.copy.name.cmp(&other.copy.name));
        for Pair { original, copy } in &survey.followed {
            self.followed.insert(copy.name.clone(), copy.id.clone());
            are_aligned &= self
                .clusters
                .target
                .align(original, copy)
                .await
                .inspect_err(|error| warn(format!("a copy differs from its original: {error}")))
                .is_ok();
        }
        for (name, why) in &survey.stopped {
            if !self.unconfirmed.is_empty() && self.undo_creation(name).await? {
                self.followed.remove(name);
                continue;
            }
            self.followed.insert(name.clone(), survey.own_ids[name].clone());
            let remedy =
                if self.standby.is_some() { "delete it in the standby if you no longer need its records" } else { REMEDY };
            warn(format!("topic {name} has stopped: {why}; {remedy}"));
        }
        for topic in survey.taken.iter().filter(|topic| !self.is_own(survey, &topic.name)) {
            let remedy = if survey.has_moved(topic) { "" } else { "; to adopt it, delete it in Ottla" };
            warn(format!("Ottla has a topic {} already, so the command leaves it out{remedy}", topic.name));
        }
        Ok(are_aligned)
    }

    /// Prints the lag if it is news, and returns the ends of the copies.
    async fn report(&mut self, survey: &Survey, bytes: &AtomicU64) -> Result<Offsets> {
        let partitions: Vec<_> = survey.partitions().into_iter().map(|(_, at)| at).collect();
        let (ends, originals) = self
            .clusters
            .retry(async |it| Ok((it.target.offsets(&partitions, LATEST).await?, it.source.extents(&partitions).await?)))
            .await?;
        let lag = originals.iter().map(|(at, original)| super::status::lag(original, ends[at])).fold(0, i64::saturating_add);
        let line = format!("{} partitions, {} copied, lag {lag}", partitions.len(), size(bytes.load(Ordering::Relaxed)));
        if line != self.last_line {
            say!("{line}");
            self.last_line = line;
        }
        Ok(ends)
    }

    async fn copy_offsets(&mut self, survey: &Survey, bytes: &AtomicU64) -> Result<()> {
        let ends = self.report(survey, bytes).await?;
        for id in super::offsets::follow(&mut self.clusters, self.options, survey, &ends, None).await? {
            warn(format!("group {id} is in use in Ottla, so it does not get the offsets of the source"));
        }
        Ok(())
    }
}
