//! `ottla adopt finish`: makes sure that the source is at rest, copies the rest, and opens the topics. Only that last step can't be
//! undone. The command may run beside `ottla adopt`, because an import takes each batch once.

use super::acls::AclChoice;
use super::copier::{Copier, Share, shares};
use super::offsets::{active_groups, marked, opened, remove_gone, restore_final, unmark};
use super::standby::Journal;
use super::survey::{Clusters, NOTHING_ADOPTED, Options, REMEDY, Survey, ids, or_nothing, origin};
use crate::cluster::{Cluster, Extents, Offsets};
use crate::error::{Result, some_of};
use crate::foreign::Findings;
use crate::groups::{ActiveGroups, Groups, Pending, keep_topics};
use crate::host::{self, say};
use crate::mutant::Mutant;
use crate::parallel::Threads;
use crate::progress::{Progress, warn};
use crate::topics::{Pair, Selection, Topic};
use ottla_client::{LATEST, Resource, TopicPartition};
use ottla_core::api::backup::COMPARE_ALL_SETTING;
use ottla_core::coordinator::group::adopted::FINISH_CLIENT_ID;
use ottla_core::ids::Offset;
use ottla_core::protocol::ErrorCode;
use ottla_tools::cli::Reach;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const GROWING: &str = "the copies still grow; stop `ottla adopt` first";

#[derive(Debug, clap::Args)]
pub(super) struct Finish {
    #[command(flatten)]
    options: Options,
    /// The source must get no record for this many milliseconds.
    #[arg(long, value_name = "MS", default_value_t = 5_000)]
    quiet_ms: u32,
    /// Do not compare the compacted topics. That saves time if `ottla adopt verify` has just passed. It has no effect if the
    /// source has the setting adopt.compare.all.
    #[arg(long)]
    skip_verify: bool,
    #[command(flatten)]
    active: ActiveGroups,
    #[command(flatten)]
    acls: AclChoice,
    /// Open the topics as they are, because the source is lost. The copies may lack records, and have parts of transactions.
    #[arg(long, conflicts_with = "add_all_acls")]
    without_source: bool,
}

impl Finish {
    pub(super) async fn run(mut self) -> Result<()> {
        Cluster::target(&self.options.reach).require_super_user().await?;
        if self.without_source {
            return self.open_as_they_are().await;
        }
        let (target, selection) =
            (&mut Cluster::new(self.options.reach.client().named(FINISH_CLIENT_ID)), self.options.selection.clone());
        self.options = match self.options.with_source().await {
            // An earlier run may have been killed right after the opening.
            Err(error) if error.to_string() == NOTHING_ADOPTED => {
                return unmark(target, |topic| selection.has(topic)).await.and(Err(error));
            }
            options => options?,
        };
        let clusters = &mut self.options.clusters();
        let survey = self.align(clusters).await?;
        let partitions: Vec<_> = survey.partitions().into_iter().map(|(_, at)| at).collect();
        let extents = clusters.source.retry(async |source| source.extents(&partitions).await).await?;
        say!("Watching the source for {} ms.", self.quiet_ms);
        host::sleep(Duration::from_millis(self.quiet_ms.into())).await;
        self.require_same_topics(clusters, &survey).await?;
        require_rest(&mut clusters.source, &extents).await?;
        clusters.source.retry(async |source| require_no_transaction(source, &extents).await).await?;
        clusters.copy_acls(&survey, &mut BTreeSet::new(), self.acls).await?;
        let (threads, progress) = (self.options.threads, Progress::new("copied"));
        threads
            .map(&shares(&survey, threads.count()), || (), async |(), share| self.catch_up(share, &extents, &progress).await)
            .await?;
        let groups = self.groups(&mut clusters.source, &survey).await?;
        // While `ottla adopt` was away, the source may have compacted a tombstone or a marker away.
        let mut doubted = survey.partitions();
        let findings = require_no_doubt(&mut clusters.source, &survey).await?;
        if findings.has_history {
            say!("Comparing all partitions, because the source has once had a batch in a wrong one ({COMPARE_ALL_SETTING}).");
        } else {
            doubted.retain(|(pair, at)| pair.original.is_compacted() && !self.skip_verify || findings.misread.contains(at));
        }
        super::status::require_equal(&self.options, &doubted).await?;
        let opened = some_of(opened(&mut clusters.target, &self.options, &survey).await?);
        if !opened.is_empty() {
            return Err(format!("another `ottla adopt finish` has opened these topics meanwhile: {opened}").into());
        }
        self.active.check("in Ottla", &remove_gone(&mut clusters.target, &groups, &survey).await?)?;
        self.active.check("in Ottla", &clusters.target.import_offsets(marked(groups.clone()), &survey.followed).await?)?;
        let with_copies =
            || Clusters { target: Cluster::with_copies(&self.options.reach, survey.copies()), ..self.options.clusters() };
        threads.map(&partitions, with_copies, async |clusters, at| end_import(clusters, at, extents[at].end).await).await?;
        self.require_no_change(clusters, &survey, &extents, &groups).await?;
        // Ottla keeps the values that it has, so they come only when nothing else can stop this run.
        copy_the_rest(clusters, &survey, &groups).await?;
        self.require_no_change(clusters, &survey, &extents, &groups).await?;
        if require_no_doubt(&mut clusters.source, &survey).await? != findings {
            return Err("the source's findings of damage have changed meanwhile; run the command again".into());
        }
        // The mark stays until the topics are open. After a kill, the next run must still know these offsets as copies.
        let ignored = clusters.target.import_offsets(marked(groups.clone()), &survey.followed).await?;
        self.active.check("in Ottla", &ignored)?;
        clusters.target.open(&survey.followed).await?;
        let settled = async {
            self.active.check("in Ottla", &restore_final(target, &groups, &ignored, &survey).await?)?;
            self.require_no_change(clusters, &survey, &extents, &groups).await
        };
        settled
            .await
            .map_err(|error| format!("the topics are open, but may lack the newest records, offsets or ACLs: {error}"))?;
        self.retire_standby().await?;
        let moved = groups.keys().filter(|id| !ignored.contains(id)).count();
        say!("{} topics and {moved} groups have moved. Start the clients with Ottla's address.", survey.followed.len());
        Ok(())
    }

    /// A standby ends with its last copy.
    async fn retire_standby(&self) -> Result<()> {
        let reach = &self.options.reach;
        let retired = async {
            let is_over = Journal::find(reach).await?.is_some()
                && Cluster::target(reach).topics(&Selection::default()).await?.values().all(|it| origin(it).is_none());
            if is_over { Journal::retire(reach).await } else { Ok(()) }
        };
        Ok(retired
            .await
            .map_err(|error| format!("the topics are open, but the cluster may still report the lag of a standby: {error}"))?)
    }

    /// Gives each copy the partitions and settings of its original.
    async fn align(&self, clusters: &mut Clusters) -> Result<Survey> {
        let mut survey = clusters.survey(&self.options.selection).await?;
        survey.require_none_stopped()?;
        if survey.followed.is_empty() {
            return Err(NOTHING_ADOPTED.into());
        }
        let unfinished = some_of(survey.followed.iter().filter(|it| it.original.import().is_some()).map(|it| &it.original.name));
        if !unfinished.is_empty() {
            return Err(
                format!("the source itself has not finished the restore or adoption of {unfinished}; finish that first").into()
            );
        }
        clusters.require_level(&survey).await?;
        clusters.require_no_reader(&survey).await?;
        for Pair { original, copy } in &mut survey.followed {
            clusters.target.align(original, copy).await?;
            copy.partitions = original.partitions;
        }
        survey.require_copies()?;
        clusters.require_none_left(&survey).await?;
        if !survey.taken.is_empty() {
            let taken = some_of(survey.taken.iter().map(|topic| &topic.name));
            warn(format!("these topics are open in Ottla already, and get nothing from the source: {taken}"));
        }
        Ok(survey)
    }

    /// Fails if either cluster has other topics than in the survey, or the source has other partitions or settings.
    async fn require_same_topics(&self, clusters: &mut Clusters, survey: &Survey) -> Result<()> {
        let selection = &self.options.selection;
        let (mut originals, own_ids) =
            (clusters.source.newest_topics(selection).await?, ids(&clusters.target.topics(selection).await?));
        let mut changed = Vec::new();
        for before in survey.originals() {
            let now = originals.remove(&before.name).map(|now| Topic { replicas: before.replicas, ..now });
            if now.as_ref() != Some(before) || own_ids.get(&before.name) != survey.own_ids.get(&before.name) {
                changed.push(before.name.clone());
            }
        }
        let changed = some_of(changed.into_iter().chain(originals.into_keys()));
        if changed.is_empty() || Mutant::FinishListsOnce.is_on() {
            return Ok(());
        }
        Err(format!("these topics were created, deleted or changed while the command ran: {changed}").into())
    }

    /// Fails if the source has topics, partitions, records, offsets or ACLs that the command has not copied.
    async fn require_no_change(
        &self,
        clusters: &mut Clusters,
        survey: &Survey,
        extents: &Extents,
        groups: &Groups,
    ) -> Result<()> {
        self.require_same_topics(clusters, survey).await?;
        let now = self.groups(&mut clusters.source, survey).await?;
        let differs = |id: &&String| now.get(*id).map(|it| &it.offsets) != groups.get(*id).map(|it| &it.offsets);
        let moved: BTreeSet<String> = now.keys().chain(groups.keys()).filter(differs).cloned().collect();
        self.active.check("at the source", &Vec::from_iter(moved))?;
        clusters.acls(survey).await?.require_copied(survey, self.acls)?;
        require_rest(&mut clusters.source, extents).await
    }

    async fn catch_up(&self, share: &Share, extents: &Extents, progress: &Progress) -> Result<()> {
        let (mut copier, partitions) = (Copier::new(self.options.clusters()), Vec::from_iter(share.keys().cloned()));
        copier.assign(share);
        let (mut last_lag, mut moved_at, mut bytes) = (None, host::now(), 0);
        loop {
            let copies = copier.clusters.target.retry(async |target| target.extents(&partitions).await).await?;
            let is_behind = |at: &&TopicPartition| copies[*at].end < extents[*at].end || copies[*at].start < extents[*at].start;
            let Some(behind) = partitions.iter().find(is_behind) else { return Ok(()) };
            let lag = copies.iter().map(|(at, copy)| super::status::lag(&extents[at], copy.end)).fold(0, i64::saturating_add);
            match last_lag.replace(lag) {
                None => progress.expect(lag.unsigned_abs()),
                Some(before) if before == lag => {}
                Some(before) => {
                    progress.advance(before.abs_diff(lag), bytes);
                    moved_at = host::now();
                }
            }
            if let Some(stuck) =
                copier.stopped.first().or((host::since(moved_at) > self.options.reach.patience()).then_some(behind))
            {
                return Err(format!("{stuck} does not catch up").into());
            }
            bytes = copier.round().await;
        }
    }

    async fn groups(&self, source: &mut Cluster, survey: &Survey) -> Result<Groups> {
        let mut groups = source.retry(async |source| source.groups(Pending::Await).await).await?;
        keep_topics(&mut groups, |topic| survey.follows(topic));
        let active: Vec<String> = groups.iter().filter(|(_, group)| group.has_members).map(|(id, _)| id.clone()).collect();
        self.active.check("at the source", &active)?;
        Ok(groups)
    }

    async fn open_as_they_are(&self) -> Result<()> {
        if Journal::standing(&self.options.reach).await?.flatten().is_some() {
            return Err("this cluster is a standby; `ottla adopt promote` opens it with whole transactions".into());
        }
        let mut copies = Cluster::target(&self.options.reach).topics(&self.options.selection).await?;
        copies.retain(|_, copy| origin(copy).is_some());
        if copies.is_empty() {
            return Err(NOTHING_ADOPTED.into());
        }
        self.acls.require_decided(&mut Cluster::target(&self.options.reach), copies.keys().cloned().collect()).await?;
        let target = || Cluster::with_copies(&self.options.reach, copies.values());
        let all = Vec::from_iter(copies.values());
        let ends = await_rest(&self.options.reach, &all, Duration::from_millis(self.quiet_ms.into())).await?;
        end_at(&self.options.reach, self.options.threads, &all, &ends).await?;
        for id in unmark(&mut target(), |topic| copies.contains_key(topic)).await? {
            warn(format!("group {id} is in use in Ottla, so its offsets lack the metadata of the source"));
        }
        let active = some_of(active_groups(&mut target()).await?);
        if !active.is_empty() {
            warn(format!("these groups are in use in Ottla, and have taken no offsets of the source meanwhile: {active}"));
        }
        target().open_as_they_are(&all).await?;
        self.retire_standby().await?;
        warn(
            "without the source, no ACLs are compared, and quotas and most settings of groups stay behind; check them".to_owned(),
        );
        say!("{} topics are open for producers.", copies.len());
        Ok(())
    }
}

async fn ends_of(reach: &Reach, copies: &[&Topic]) -> Result<Offsets> {
    let partitions = Vec::from_iter(copies.iter().flat_map(|copy| copy.partitions()));
    Cluster::with_copies(reach, copies.iter().copied()).retry(async |it| it.offsets(&partitions, LATEST).await).await
}

/// Returns the ends of the copies. A batch after the end of an import would begin it again, and be cut off at any offset.
pub(super) async fn await_rest(reach: &Reach, copies: &[&Topic], quiet: Duration) -> Result<Offsets> {
    let before = ends_of(reach, copies).await?;
    host::sleep(quiet).await;
    if ends_of(reach, copies).await? == before { Ok(before) } else { Err(GROWING.into()) }
}

/// Ends the imports, and aborts their open transactions.
pub(super) async fn end_at(reach: &Reach, threads: Threads, copies: &[&Topic], ends: &Offsets) -> Result<()> {
    let (partitions, target) = (Vec::from_iter(ends.keys().cloned()), || Cluster::with_copies(reach, copies.iter().copied()));
    let ended =
        threads.map(&partitions, target, async |target, at| target.abort_and_end_import(at, Offset(ends[at])).await).await?;
    if ends_of(reach, copies).await?.into_values().map(Offset).eq(ended) { Ok(()) } else { Err(GROWING.into()) }
}

/// The source's findings of foreign batches. Fails if it may still serve one. Kafka has none.
pub(super) async fn require_no_doubt(source: &mut Cluster, survey: &Survey) -> Result<Findings> {
    if source.level().await?.is_none() {
        return Ok(Findings::default());
    }
    let unknown = |error| format!("the source's damage is unknown (that takes DESCRIBE and DESCRIBE_CONFIGS on it): {error}");
    let known = source.doubts_of_leaders(survey.originals()).await.map_err(unknown)?;
    let findings = source.findings(survey.originals()).await.map_err(unknown)?;
    match findings.doubts.union(&known).next() {
        Some(doubt) => Err(format!("at the source, {doubt}").into()),
        None => Ok(findings),
    }
}

pub(super) async fn require_rest(source: &mut Cluster, before: &Extents) -> Result<()> {
    let partitions: Vec<_> = before.keys().cloned().collect();
    let ends = source.retry(async |source| source.offsets(&partitions, LATEST).await).await?;
    let grown = some_of(partitions.iter().filter(|at| ends[*at] != before[*at].end));
    if grown.is_empty() { Ok(()) } else { Err(format!("the source still grows in {grown}; stop its producers").into()) }
}

pub(super) async fn require_no_transaction(source: &mut Cluster, extents: &Extents) -> Result<()> {
    let mut led = BTreeMap::<i32, Vec<_>>::new();
    for (at, extent) in extents {
        let leader = source.leader(at).await?;
        led.entry(leader.broker).or_default().push((at.clone(), extent.end, leader));
    }
    for asked in led.values() {
        for (at, answer) in source.fetch(asked, 1).await? {
            if answer?.has_open_transaction {
                return Err(format!("the source has an open transaction in {at}; wait for its timeout, or abort it there").into());
            }
        }
    }
    Ok(())
}

/// Copies quotas and the settings of groups.
async fn copy_the_rest(clusters: &mut Clusters, survey: &Survey, groups: &Groups) -> Result<()> {
    for (user, why) in or_nothing("users", super::dry_run::of_users(clusters).await)? {
        warn(format!("Ottla lacks {user}: {why}"));
    }
    let Clusters { source, target } = clusters;
    let mut settings = match source.settings().await {
        // Without its isolation level, such a group would get aborted records.
        Err(error) if groups.values().any(|group| group.is_share) => {
            return Err(format!("share groups need their settings; allow DESCRIBE_CONFIGS on all groups: {error}").into());
        }
        read => or_nothing("settings of groups", read)?,
    };
    settings.retain(|settings| settings.kind != Resource::BROKER);
    let quotas = or_nothing("quotas", source.quotas().await)?;
    let add = async |target: &mut Cluster| {
        target.add_settings(&settings).await?;
        target.add_letters(&settings, false).await?;
        target.add_quotas(&quotas).await
    };
    target.during(survey.copies(), add).await
}

async fn end_import(clusters: &mut Clusters, at: &TopicPartition, end: i64) -> Result<()> {
    if let Some(why) = clusters.retry(async |clusters| clusters.position(at).await).await?.divergence {
        return Err(format!("{at} has stopped: {why}; {REMEDY}").into());
    }
    match clusters.target.end_import(at, Offset(end)).await {
        Err(error) if error.is(ErrorCode::InvalidTxnState) => {
            Err(format!("the copy of {at} has missed the end of a transaction; {REMEDY}").into())
        }
        Err(error) if error.is(ErrorCode::OffsetOutOfRange) => {
            Err(format!("the source still grows in {at}; stop its producers").into())
        }
        outcome => outcome,
    }
}
