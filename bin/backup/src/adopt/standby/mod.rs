//! `ottla adopt --standby`: an adoption that can be opened without its source, with whole transactions.
//!
//! The copiers stop at each commit marker (`gate`). In each turn, the command takes a cut of the source as a backup does, and *stages*
//! the batches from those markers up to the cut in the standby's `journal`. Then it adds a *checkpoint*, and only then imports them.
//! `promote` completes the last checkpoint, and aborts the open transactions. `save` later reads what the old site had beyond that.
//!
//! Invariant: from the first checkpoint on, no copy has a commit marker after the last checkpoint's cut.
//!
//! Source: `core/decisions/2027-01-01-a-standby-stages-its-commits.md`.

mod gate;
mod journal;
mod promote;
mod save;
mod staging;

pub(super) use self::gate::{Gate, is_dense};
pub(super) use self::journal::Journal;
pub(super) use self::promote::Promote;
pub(super) use self::save::Save;

use self::journal::{Checkpoint, Copied, Entry, Own, State};
use super::acls::AclChoice;
use super::survey::{Clusters, DELETED, Options, Survey, or_nothing, origin};
use crate::access::{Users, acl_of, acl_row};
use crate::backup::cut::Cut;
use crate::cluster::{Extents, Leader, Offsets};
use crate::error::{Error, Result, some_of};
use crate::groups::keep_topics;
use crate::host::{self, say};
use crate::mutant::Mutant;
use crate::parallel::locked;
use crate::progress::warn;
use crate::topics::{Selection, Topic};
use ottla_client::{LATEST, Resource, TopicPartition};
use ottla_core::security::Acl;
use ottla_tools::cli::output::Section;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// A turn rests at least so long, and so many times as long as it has paused the source's commits.
const REST_MIN: Duration = Duration::from_millis(250);
const REST_PER_PAUSE: u32 = 9;
const WARNING_INTERVAL: Duration = Duration::from_secs(5);
/// After so long without a turn, the source may have been replaced.
const AWAY_MIN: Duration = Duration::from_secs(5);
const PROMOTED: &str = "this cluster was promoted, so it is no standby any more";

pub(super) struct Standby<'a> {
    options: &'a Options,
    pub gate: Arc<Mutex<Gate>>,
    journal: Journal,
    is_of_ottla: bool,
    /// As in the journal, with all its batches imported. `None` if a failure may have changed that.
    state: Option<State>,
    /// How far the journal has each partition since then, by the id of its copy and its number.
    staged: BTreeMap<(String, i32), staging::Staged>,
    /// The first checkpoint waits until the copies have these offsets.
    goal: Option<Offsets>,
    /// The partitions that have lacked offsets since the last checkpoint. `None` if an earlier process may know of more.
    sparse: Option<BTreeSet<TopicPartition>>,
    /// The leaders whose logs have continued the copies.
    leaders: BTreeMap<TopicPartition, Leader>,
    /// Since when no turn has succeeded, or the last warning of that.
    failing_since: Option<Duration>,
    /// The source's users and ACLs at the last look, and the end of the last turn.
    access: (Users, Option<BTreeSet<Acl>>),
    turned_at: Duration,
    pub rest: Duration,
    pub is_promoted: bool,
}

impl<'a> Standby<'a> {
    pub(super) async fn begin(options: &'a Options, clusters: &mut Clusters, survey: &Survey) -> Result<Standby<'a>> {
        let is_of_ottla = clusters.source.level().await?.is_some();
        let allowed = if is_of_ottla {
            clusters.source.require_super_user().await
        } else {
            clusters.source.require_all_transactions().await
        };
        allowed.map_err(|error| format!("the source (see --from-config): {error}"))?;
        let journal = match Journal::find(&options.reach).await? {
            Some(journal) => journal,
            None => require_no_open_topic(survey).map(|()| Journal::create(&options.reach))?.await?,
        };
        let (gate, state, staged, goal, sparse, is_promoted) = Default::default();
        Ok(Standby {
            options,
            gate,
            journal,
            is_of_ottla,
            state,
            staged,
            goal,
            sparse,
            leaders: BTreeMap::new(),
            failing_since: None,
            access: Default::default(),
            turned_at: host::now(),
            rest: REST_MIN,
            is_promoted,
        })
    }

    /// Completes the last checkpoint, if that is in doubt. Then gives the standby the source's ACLs and users.
    pub(super) async fn prepare(&mut self, clusters: &mut Clusters, survey: &Survey) -> Result<()> {
        let State { own, checkpoint } = self.resume(clusters).await?;
        let checkpoint = checkpoint.unwrap_or_default();
        if survey.stopped.keys().any(|name| checkpoint.topics.contains_key(name))
            && !survey.copies().any(|copy| checkpoint.has(copy))
        {
            return Err("the source has none of its topics any more, so it may be another cluster; promote the standby, or delete its copies".into());
        }
        if survey.followed.is_empty() {
            return Ok(());
        }
        require_no_import(survey.followed.iter().filter(|pair| checkpoint.has(&pair.copy)).map(|pair| &pair.original))
            .inspect_err(|_| self.leaders.clear())?;
        let users = if self.is_of_ottla { clusters.source.users().await? } else { Users::new() };
        let access = (users.clone(), or_nothing("ACLs", clusters.source.acls().await)?);
        let was_away = host::since(self.turned_at) > self.rest.saturating_add(AWAY_MIN);
        if std::mem::replace(&mut self.access, access) != self.access || was_away {
            self.leaders.clear();
            self.state.take_if(|_| !std::mem::take(&mut self.staged).is_empty());
        }
        // A source from an older backup has older users and ACLs. One that lacks a leader must not hold up a revocation.
        let known = Vec::from_iter(survey.partitions().into_iter().map(|(_, at)| at));
        clusters.forget_leaders();
        if let Ok(extents) = clusters.source.extents(&known).await
            && let Err(error @ Error::Other(_)) = self.require_same_logs(clusters, &extents).await
        {
            return Err(error);
        }
        if self.is_of_ottla {
            clusters.target.during(survey.copies(), async |it| it.replace_users(&users, &own.users).await).await?;
        }
        let own_acls = own.acls.iter().filter_map(acl_of).collect();
        let mut copied = &clusters.target.acls().await?.unwrap_or_default() - &own_acls;
        copied.retain(|_| !Mutant::StandbyKeepsAcls.is_on());
        clusters.copy_acls(survey, &mut copied, AclChoice::default()).await?;
        clusters.acls(survey).await?.require_followed(&own_acls)
    }

    pub(super) async fn resume(&mut self, clusters: &mut Clusters) -> Result<State> {
        if let Some(state) = &self.state {
            return Ok(state.clone());
        }
        let content = self.journal.read().await?;
        self.is_promoted = content.is_promoted;
        let state = match content.state {
            _ if self.is_promoted => return Err(PROMOTED.into()),
            Some(state) => state,
            None => {
                self.journal.tell_time(host::unix_ms()).await?;
                State { own: self.own(clusters).await?, checkpoint: None }
            }
        };
        locked(&self.gate).is_open = state.checkpoint.is_none();
        if let Some(checkpoint) = &state.checkpoint {
            self.journal.import(checkpoint, content.staged, &self.options.reach).await?;
        }
        // This drops the batches that an interrupted turn has staged.
        self.commit(state.clone()).await.map(|()| state)
    }

    /// The ACLs and users that the standby has of its own.
    async fn own(&self, clusters: &mut Clusters) -> Result<Own> {
        let originals = or_nothing("ACLs", clusters.source.acls().await)?.unwrap_or_default();
        let acls = clusters.target.acls().await?.unwrap_or_default().difference(&originals).map(acl_row).collect();
        Ok(Own { acls, users: clusters.target.client.users_async().await?.into_keys().collect() })
    }

    /// Adds a state to the journal, and imports the batches that are staged before it.
    async fn commit(&mut self, state: State) -> Result<()> {
        (self.state, self.staged) = Default::default();
        let staged = self.journal.add_state(&state).await?;
        let reached = match &state.checkpoint {
            Some(checkpoint) => self.journal.import(checkpoint, staged.clone(), &self.options.reach).await?,
            // The first copy goes on, and it can't wait for a checkpoint.
            None => Extents::new(),
        };
        if state.checkpoint.is_some() || !Mutant::FirstCopyStaysHeld.is_on() {
            locked(&self.gate).pass(reached);
        }
        self.journal.delete_before(staged.end).await?;
        self.state = Some(state);
        Ok(())
    }

    /// Makes a checkpoint. `time_ms` is a time before the survey.
    pub(super) async fn turn(&mut self, clusters: &mut Clusters, survey: &Survey, time_ms: i64) -> Result<()> {
        let mut state = self.resume(clusters).await?;
        self.verify(survey, &mut state).await?;
        require_no_open_topic(survey)?;
        require_no_import(survey.originals())?;
        if let Some((name, why)) = survey.stopped.iter().find(|(_, why)| **why != DELETED) {
            return Err(format!("topic {name} has stopped: {why}; delete it in the standby to copy it again").into());
        }

        clusters.forget_leaders();
        survey.require_copies()?;
        if survey.followed.is_empty() {
            return Err("the source has no topic yet".into());
        }
        if self.is_first_copy(clusters, survey).await? {
            return Ok(());
        }
        let mut settings = or_nothing("settings of groups", clusters.source.settings().await)?;
        settings.retain(|it| it.kind != Resource::BROKER);
        let quotas = or_nothing("quotas", clusters.source.quotas().await)?;
        let originals = Vec::from_iter(survey.originals().cloned());
        self.take_gaps();
        let mut cut = self.cut(clusters, &originals).await?;
        self.require_same_logs(clusters, &cut.extents).await?;
        self.stage(clusters, survey, &cut.extents).await?;
        cut.check_leaders(&mut clusters.source, &originals).await?;
        if self.take_gaps() && !Mutant::CheckpointIgnoresGaps.is_on() {
            // A record after the cut may have replaced a missing one, or a consumer may have deleted it after the cut.
            return Err("the source compacts or deletes records before the standby has them".into());
        }
        if Mutant::CheckpointHasLaterOffsets.is_on() {
            cut.groups = clusters.source.groups(crate::groups::Pending::Ignore).await?;
        }
        keep_topics(&mut cut.groups, |topic| survey.follows(topic));
        if settings.is_empty() && cut.groups.values().any(|group| group.is_share) {
            // Without its isolation level, such a group would get aborted records.
            clusters.source.settings().await.map_err(|error| format!("share groups need their settings: {error}"))?;
        }
        let findings = super::finish::require_no_doubt(&mut clusters.source, survey).await?;
        let copied = |copy: &Topic| Copied {
            id: copy.id.clone(),
            extents: copy.partitions().filter_map(|at| cut.extents.get(&at).cloned()).collect(),
        };
        let copies = clusters.target.topics(&Selection::default()).await?.into_values().filter(|it| origin(it).is_some());
        let mut next = Checkpoint {
            time_ms,
            topics: survey.copies().map(|copy| (copy.name.clone(), copied(copy))).collect(),
            stale: copies.map(|copy| copy.name).filter(|name| !survey.follows(name)).collect(),
            groups: cut.groups,
            settings,
            quotas,
            misread: findings.has_history.then(|| findings.misread.iter().map(|at| at.topic.to_string()).collect()),
            doubted: BTreeSet::new(),
        };
        let before = state.checkpoint.take().unwrap_or_default();
        next.doubted = originals.iter().filter(|it| self.is_doubted(it, &before, &next)).map(|it| it.name.clone()).collect();
        state.checkpoint = Some(next.clone());
        self.commit(state.clone()).await?;
        self.sparse = Some(BTreeSet::new());
        self.verify(survey, &mut state).await?;
        self.journal.tell_time(time_ms).await?;
        if before.time_ms == 0 {
            say!("The standby is ready. If the source is lost, run `ottla adopt promote`.");
        }
        let ends = next.extents().into_iter().map(|(at, extent)| (at, extent.end)).collect();
        for id in super::offsets::follow(clusters, self.options, survey, &ends, Some(&next.groups)).await? {
            warn(format!("group {id} is in use in the standby, so it does not get the offsets of the source"));
        }
        Ok(())
    }

    /// The first copy needs no journal. It ends when it has reached the offsets that the source had at its beginning.
    async fn is_first_copy(&mut self, clusters: &mut Clusters, survey: &Survey) -> Result<bool> {
        if !locked(&self.gate).is_open {
            return Ok(false);
        }
        let partitions = Vec::from_iter(survey.partitions().into_iter().map(|(_, at)| at));
        let originals = clusters.source.offsets(&partitions, LATEST).await?;
        let (goal, copies) =
            (self.goal.get_or_insert_with(|| originals.clone()), clusters.target.offsets(&partitions, LATEST).await?);
        let is_behind = copies.iter().any(|(at, end)| goal.get(at).is_some_and(|goal| *end < originals[at].min(*goal)));
        locked(&self.gate).is_open = is_behind;
        Ok(is_behind)
    }

    async fn cut(&mut self, clusters: &mut Clusters, originals: &[Topic]) -> Result<Cut> {
        let source = &mut clusters.source;
        // A cut that fails may have used up the longest pause.
        self.rest = 8 * REST_MIN;
        let cut = Cut::take_from(source, originals, self.is_of_ottla).await?;
        self.rest = REST_MIN.max(REST_PER_PAUSE * cut.pause);
        cut.check_commits(source).await?;
        // A transaction before the cut may have written to a topic that is newer than the list.
        let shape = |topic: &Topic| (topic.id.clone(), topic.partitions);
        if source.newest_topics(&self.options.selection).await?.values().map(shape).eq(originals.iter().map(shape)) {
            Ok(cut)
        } else {
            Err("the source's topics have changed".into())
        }
    }

    /// Whether the source has lacked offsets since the last call.
    fn take_gaps(&mut self) -> bool {
        let gaps = std::mem::take(&mut locked(&self.gate).gaps);
        self.sparse.iter_mut().for_each(|sparse| sparse.extend(gaps.iter().cloned()));
        !gaps.is_empty()
    }

    /// Whether a copy may have a batch of another partition, or may have missed a tombstone or a marker.
    fn is_doubted(&self, original: &Topic, before: &Checkpoint, next: &Checkpoint) -> bool {
        let is_misread = next.misread.as_ref().is_some_and(|now| {
            before.misread.as_ref().is_none_or(|known| now.contains(&original.name) && !known.contains(&original.name))
        });
        let kept_ms = original.setting("delete.retention.ms").and_then(|it| it.parse().ok()).unwrap_or(0);
        let is_sparse = self.sparse.as_ref().is_none_or(|sparse| original.partitions().any(|at| sparse.contains(&at)));
        let is_late = original.is_compacted() && is_sparse && host::unix_ms() - before.time_ms >= kept_ms;
        is_misread || is_late || before.stale.contains(&original.name)
    }

    /// Compares the doubted topics with the source. No further checkpoint follows until they are equal, or deleted.
    async fn verify(&mut self, survey: &Survey, state: &mut State) -> Result<()> {
        let Some(checkpoint) = state.checkpoint.as_mut().filter(|it| !it.doubted.is_empty()) else { return Ok(()) };
        let mut doubted = survey.partitions();
        doubted.retain(|(pair, _)| checkpoint.doubted.contains(&pair.copy.name) && checkpoint.has(&pair.copy));
        // Each attempt reads these topics whole.
        let rest = std::mem::replace(&mut self.rest, Duration::MAX);
        super::status::require_equal(self.options, &doubted).await?;
        self.rest = rest;
        checkpoint.doubted.clear();
        self.commit(state.clone()).await
    }

    async fn add_batches(&mut self, at: &TopicPartition, copy: &Topic, batches: &[u8]) -> Result<()> {
        let state = self.state.take();
        self.journal.add(Entry::Batches { copy: copy.id.clone(), partition: at.partition }, batches).await?;
        self.state = state;
        Ok(())
    }

    /// Warns at intervals while turns fail. Single ones do in any election.
    pub(super) fn note(&mut self, outcome: Result<()>) {
        self.turned_at = host::now();
        match (outcome, self.failing_since) {
            (Ok(()), _) => self.failing_since = None,
            (Err(error), Some(since)) if host::since(since) >= WARNING_INTERVAL => {
                say!("warning: checkpoints have to wait: {error}");
                self.failing_since = Some(host::now());
            }
            (Err(_), since) => self.failing_since = since.or(Some(host::now())),
        }
    }

    /// A turn may have told its time after the opening.
    pub(super) async fn end(mut self) -> Result<()> {
        self.journal.forget_time().await
    }
}

/// Says how old the checkpoint is, if the cluster is a standby. Returns the same for a report.
pub(super) async fn tell_lag(options: &Options) -> Result<Option<Section>> {
    let Some(time_ms) = Journal::standing(&options.reach).await? else {
        if Journal::is_promoted(&options.reach).await? {
            say!("This cluster was a standby, and is promoted.");
        }
        return Ok(None);
    };
    let age_ms = time_ms.map(|time_ms| host::unix_ms().saturating_sub(time_ms).max(0));
    match age_ms {
        Some(ms) => say!("The standby's checkpoint is {ms} ms old. If the source is lost, run `ottla adopt promote`."),
        None => say!("The standby has not finished its first copy."),
    }
    let mut section = Section::new("checkpoint", &["age ms", "timestamp"]);
    section.row(vec![age_ms.into(), time_ms.into()]);
    Ok(Some(section))
}

fn require_no_import<'a>(mut originals: impl Iterator<Item = &'a Topic>) -> Result<()> {
    let name = originals.find(|it| it.import().is_some()).map(|topic| &topic.name);
    name.map_or(Ok(()), |name| Err(format!("the source itself has not finished the restore or adoption of {name}").into()))
}

fn require_no_open_topic(survey: &Survey) -> Result<()> {
    let open = some_of(survey.taken.iter().map(|topic| &topic.name));
    if open.is_empty() {
        return Ok(());
    }
    Err(format!(
        "a standby must not have open topics with the source's names, but it has {open}; if this cluster is the old site, run \
         `ottla adopt save`, and then start it with empty data folders"
    )
    .into())
}
