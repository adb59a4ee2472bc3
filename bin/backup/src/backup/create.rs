//! `ottla backup create`: copies nearly all records, then takes a cut, and copies the rest.
//!
//! With the cut first, compaction and retention would have the whole time of the copy to remove records that the cut needs.

use super::copy::Copier;
use super::cut::Cut;
use super::job::Job;
use super::keep::Keep;
use super::manifest::Manifest;
use super::repository::{Repository, StoreConfig};
use crate::access::{Users, acl_row};
use crate::cluster::{Cluster, Extents};
use crate::error::{Result, some_of};
use crate::foreign::{ALL_DOUBTED, Findings};
use crate::groups::keep_topics;
use crate::host::{self, say};
use crate::limits::CUT_ATTEMPTS_MAX;
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::parallel::Threads;
use crate::progress::{size, warn};
use crate::topics::{Selection, Topic};
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::Reach;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, UNIX_EPOCH};

/// The command takes the cut after a pass that is this short, or after so many passes.
const SHORT_PASS: Duration = Duration::from_secs(5);
const PASSES: usize = 3;
/// The wait after a failed cut grows by this time.
const CUT_BACKOFF: Duration = Duration::from_millis(300);

#[derive(Debug, clap::Args)]
pub struct Create {
    /// A folder, or s3://BUCKET/PREFIX. The command creates a folder, but no bucket.
    #[arg(long, value_name = "PLACE")]
    to: String,
    #[command(flatten)]
    config: StoreConfig,
    #[command(flatten)]
    selection: Selection,
    /// Write all records again, even those that the place has.
    #[arg(long)]
    full: bool,
    /// Leave out the users and their SCRAM credentials.
    #[arg(long)]
    without_users: bool,
    /// Back up although the newest backup of the place is of another cluster. A restored cluster needs this once.
    #[arg(long)]
    take_over: bool,
    #[command(flatten)]
    keep: Keep,
    #[command(flatten)]
    job: Job,
    #[command(flatten)]
    threads: Threads,
    #[command(flatten)]
    reach: Reach,
}

impl Create {
    pub(super) async fn run(self) -> Result<()> {
        let cluster = &mut self.cluster();
        cluster.require_super_user().await?;
        if let Err(error) = self.job.begin(cluster).await {
            warn(format!("the cluster can't tell the time of the job's last backup: {error}"));
        }
        // A refusal should come before hours of copying.
        self.users(cluster).await?;
        self.selection.check("the cluster", self.topics(cluster).await?.iter())?;
        let repository = self.config.create(&self.to, self.reach.patience())?;
        repository.locked("`ottla backup create`", async |repository| self.write(cluster, repository).await).await
    }

    /// Needs the lock.
    async fn write(&self, cluster: &mut Cluster, repository: &Repository) -> Result<()> {
        if !self.take_over && !Mutant::AnyClusterOwnsThePlace.is_on() {
            repository.require_owner(&cluster.owner().await?).await?;
        }
        let owner = cluster.identified_owner().await?;
        let copier = if self.full { Copier::full(repository).await } else { Copier::incremental(repository).await }?;
        let chosen = self.topics(cluster).await?;
        if chosen.is_empty() && !cluster.topics(&self.selection).await?.is_empty() {
            return Err("all topics are still being adopted, as in a standby; back up their source".into());
        }
        repository.doubt_all(cluster, &chosen).await?;
        let Findings { misread, mut doubts, .. } = cluster.findings(&chosen).await?;
        copier.distrust(&misread, &chosen);
        let (topics, Cut { mut groups, time_ms, .. }) = self.copy_to_a_cut(cluster, &copier).await?;
        keep_topics(&mut groups, |name| topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).is_ok());
        let is_adopting = cluster.topics(&self.selection).await?.values().any(|topic| topic.import().is_some());
        let is_partial = !self.selection.topic.is_empty() || !self.selection.exclude_topic.is_empty() || is_adopting;
        let mut manifest = Manifest {
            cluster: owner.cluster.clone(),
            owner: owner.id.clone(),
            time_ms,
            is_partial,
            selection: is_partial.then(|| self.choice()),
            job: self.job.name().map(str::to_owned),
            is_without_users: self.without_users,
            lacks: Vec::new(),
            is_full: false,
            topics: copier.finished(&topics, &cluster.away, &misread, &owner).await?,
            groups,
            settings: cluster.settings().await?,
            users: self.users(cluster).await?,
            acls: cluster.acls().await?.iter().flatten().map(acl_row).collect(),
            quotas: cluster.quotas().await?,
        };
        match cluster.doubts_of_leaders(&topics).await {
            Ok(known) => doubts.extend(known),
            Err(error) => _ = doubts.insert(format!("{ALL_DOUBTED}: the leaders' damage is unknown: {error}")),
        }
        let later = cluster.findings(&topics).await?;
        doubts.extend(later.doubts);
        manifest.lacks.extend(doubts);
        repository.doubt_all(cluster, &topics).await?;
        if let Some(at) = later.misread.difference(&misread).next() {
            return Err(
                format!("a broker has found a batch of another partition in {at} meanwhile; run the command again").into()
            );
        }
        manifest.allow_for(&cluster.away);
        if owner.id.is_some() && !owner.continues_as(&cluster.owner().await?) {
            return Err("another cluster has replaced the one with which the backup began".into());
        }
        let id =
            ottla_system::datetime::format(UNIX_EPOCH + Duration::from_millis(time_ms.unsigned_abs()), "yyyyMMdd-HHmmss-SSS");
        if let Some(later) = repository.ids().await?.pop().filter(|newest| *newest > id) {
            warn(format!("backup {later} has a later time than this one, so a restore takes it by default; check the clock"));
        }
        repository.publish(&id, &manifest).await?;
        let (groups, users, all, new) =
            (manifest.groups.len(), manifest.users.len(), size(manifest.bytes()), size(copier.written()));
        say!(
            "The backup has {} topics, {groups} groups, {users} users and {all} of records. This run wrote {new}.",
            topics.len()
        );
        host::print(&format!("{id}\n"))?;
        let gaps = manifest.gaps();
        super::print_gaps(&gaps);
        if !gaps.is_empty() {
            let remedy = "see `ottla cluster status`, `ottla damage list` and the brokers' logs";
            return Err(format!("backup {id} has {} gap(s), and all other records; {remedy}", gaps.len()).into());
        }
        let stored = self.job.succeed(cluster, time_ms).await;
        self.keep
            .apply(repository, &manifest)
            .await
            .map_err(|error| format!("backup {id} is whole, but --keep has failed: {error}"))?;
        Ok(stored.map_err(|error| format!("backup {id} is whole, but the cluster has not stored its time for --job: {error}"))?)
    }

    /// The options that choose topics, in one order.
    fn choice(&self) -> String {
        let chosen = self.selection.topic.iter().map(|name| format!("+{}", name.trim()));
        let words: BTreeSet<String> =
            chosen.chain(self.selection.exclude_topic.iter().map(|name| format!("-{}", name.trim()))).collect();
        Vec::from_iter(words).join(" ")
    }

    fn cluster(&self) -> Cluster {
        Cluster::new(self.reach.client().named("ottla-backup"))
    }

    async fn users(&self, cluster: &mut Cluster) -> Result<Users> {
        if self.without_users { Ok(Users::new()) } else { cluster.users().await }
    }

    /// The selected topics, ascending.
    async fn topics(&self, cluster: &mut Cluster) -> Result<Vec<Topic>> {
        self.open_topics(cluster.topics(&self.selection).await?)
    }

    /// Leaves out those that are being adopted. Fails if one is being restored.
    fn open_topics(&self, all: BTreeMap<String, Topic>) -> Result<Vec<Topic>> {
        let (topics, importing): (Vec<_>, Vec<_>) = all.into_values().partition(|topic| topic.import().is_none());
        let is_recovering = |topic: &Topic| matches!(topic.origin(), Some(Origin::Tiered { .. }));
        let restoring = importing.iter().filter(|topic| super::restore::backup_of(topic).is_some() || is_recovering(topic));
        let restoring = some_of(restoring.map(|topic| &topic.name));
        if !restoring.is_empty() && !Mutant::AnyClusterOwnsThePlace.is_on() {
            let ways = "run the restore or the recovery again, delete these topics, or leave them out with --exclude-topic";
            return Err(format!("the restore of {restoring} is not finished; {ways}").into());
        }
        importing
            .iter()
            .for_each(|topic| warn(format!("the backup leaves out topic {}, because its import is not finished", topic.name)));
        Ok(topics)
    }

    async fn copy_to_a_cut(&self, cluster: &mut Cluster, copier: &Copier<'_>) -> Result<(Vec<Topic>, Cut)> {
        find_moment(CUT_BACKOFF, async || match self.catch_up(cluster, copier).await {
            // A client has deleted a topic meanwhile.
            Err(error) if error.is(ErrorCode::UnknownTopicOrPartition) => Ok(Err(error)),
            // A partition has lost its leader meanwhile.
            Err(error) if error.may_pass() && self.has_lost_a_leader(cluster).await => Ok(Err(error)),
            Err(error) => Err(error),
            Ok(()) => Ok(self.finish(cluster, copier).await),
        })
        .await
    }

    async fn has_lost_a_leader(&self, cluster: &mut Cluster) -> bool {
        let Ok(topics) = self.topics(cluster).await else { return false };
        cluster.await_leaders(&topics).await.unwrap_or(false)
    }

    async fn catch_up(&self, cluster: &mut Cluster, copier: &Copier<'_>) -> Result<()> {
        for _ in 0..PASSES {
            let (began, topics) = (host::now(), self.topics(cluster).await?);
            cluster.await_leaders(&topics).await?;
            let partitions: Vec<_> = topics.iter().flat_map(Topic::partitions).filter(|at| !cluster.away.contains(at)).collect();
            let is_whole = self
                .pass(copier, began, &topics, &cluster.retry(async |cluster| cluster.extents(&partitions).await).await?)
                .await?;
            if is_whole && host::since(began) < SHORT_PASS {
                break;
            }
        }
        Ok(())
    }

    async fn finish(&self, cluster: &mut Cluster, copier: &Copier<'_>) -> Result<(Vec<Topic>, Cut)> {
        let topics = self.topics(cluster).await?;
        let began = host::now();
        let cut = Cut::take(cluster, &topics).await?;
        cut.check_commits(cluster).await?;
        // A transaction before the cut may have written to a topic that is newer than the list.
        let newest = cluster.newest_topics(&self.selection).await?;
        if !self.open_topics(newest)?.iter().map(|topic| &topic.id).eq(topics.iter().map(|topic| &topic.id)) {
            return Err("a topic was created or deleted".into());
        }
        if !self.pass(copier, began, &topics, &cut.extents).await? {
            return Err("compaction or a deletion removed records before the backup had them".into());
        }
        cut.check_leaders(cluster, &topics).await?;
        Ok((topics, cut))
    }

    /// Copies all partitions that have an extent. Returns whether each new offset still had its record.
    async fn pass(&self, copier: &Copier<'_>, began: Duration, topics: &[Topic], extents: &Extents) -> Result<bool> {
        copier.write_draft(topics).await?;
        let partitions = topics.iter().flat_map(|topic| topic.partitions().map(move |at| (topic, at)));
        let partitions: Vec<_> = partitions.filter(|(_, at)| extents.contains_key(at)).collect();
        partitions.iter().for_each(|(topic, at)| copier.expect(topic, at, &extents[at]));
        let whole = self
            .threads
            .map(
                &partitions,
                || self.cluster(),
                async |cluster, (topic, at)| copier.copy(cluster, topics, topic, at, extents[at].clone(), began).await,
            )
            .await?;
        Ok(!whole.contains(&false))
    }
}

/// Repeats `attempt` after an inner error. An outer error ends the search.
async fn find_moment<T>(backoff: Duration, mut attempt: impl AsyncFnMut() -> Result<Result<T>>) -> Result<T> {
    let mut attempts = 0;
    loop {
        attempts += 1;
        match attempt().await? {
            Err(why) if attempts < CUT_ATTEMPTS_MAX => say!("The backup looks for a later moment: {why}."),
            Err(why) => {
                return Err(format!("the backup found no consistent moment in {attempts} attempts; the last time, {why}").into());
            }
            Ok(done) => return Ok(done),
        }
        host::sleep(backoff * attempts).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_search_for_a_moment_ends_at_its_limit() {
        let after = |failures: u32| {
            let mut attempts = 0;
            crate::real::run(find_moment(Duration::ZERO, async || {
                attempts += 1;
                Ok(if attempts > failures { Ok(attempts) } else { Err("it was busy".into()) })
            }))
        };
        assert_eq!(after(CUT_ATTEMPTS_MAX - 1).unwrap(), CUT_ATTEMPTS_MAX);
        assert!(after(CUT_ATTEMPTS_MAX).unwrap_err().to_string().ends_with("in 12 attempts; the last time, it was busy"));
    }
}
