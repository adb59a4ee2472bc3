//! `ottla tiered orphans`: finds the objects that a lost cluster has left behind, and deletes those that are not needed.
//!
//! Brokers sweep their own folder, so only a lost cluster leaves objects for good. The user names the lost cluster, and the place must
//! show that it no longer runs (see `life`). The running cluster must prove the rest: that no topic of its own reads the objects, and
//! that a recovered topic has their records. The command deletes only names that it has judged.

use super::folders::{Folder, Source, selected};
use super::life::Life;
use super::segments::{Segment, Segments};
use super::walk::{Step, Walk};
use crate::cluster::Cluster;
use crate::error::Result;
use crate::host::{self, Store};
use crate::topics::{Selection, Topic};
use ottla_client::TopicPartition;
use ottla_core::protocol::Uuid;
use ottla_store::StoreError;
use ottla_tools::cli::output::{Report, Section};
use ottla_tools::cli::{Print, Reach};
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, clap::Args)]
pub struct Orphans {
    #[command(flatten)]
    source: Source,
    /// The birth number of a cluster that will never run again. `ottla tiered list` shows the numbers.
    #[arg(long, value_name = "BIRTH")]
    lost_cluster: Option<String>,
    #[command(flatten)]
    selection: Selection,
    /// Give up these topics of the lost cluster, though they are not recovered. Separate names with commas, or repeat the option.
    #[arg(long, value_name = "NAME", value_delimiter = ',', requires = "lost_cluster")]
    abandon: Vec<String>,
    /// Delete the objects of the lost cluster's recovered and abandoned topics. You can't undo this.
    #[arg(long, requires = "lost_cluster")]
    delete: bool,
    /// The remote.log.manager.task.interval.ms of the lost cluster. If it has written no signs of life, because it
    /// ran an earlier release, the command watches the place for 22 such intervals.
    #[arg(long, value_name = "MS", default_value_t = 30_000, requires = "delete")]
    task_interval_ms: u64,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum State {
    /// A topic of the running cluster has all the records.
    Recovered,
    Abandoned,
    /// The running cluster reads the objects, or may do so.
    InUse,
    /// The recovered topic lacks records that the objects may have.
    Differs,
    /// The objects are of another cluster, or wait for their recovery.
    Unknown,
}

/// Whether a topic has the batches of an object.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Held {
    Yes,
    /// Some are before the start of its log. It may have deleted them, or never have had them.
    Perhaps,
    No,
}

/// The partitions of one generation of a topic.
type Generation<'a> = [(&'a Folder, Segments)];

/// The running cluster.
struct Witness<'a> {
    store: &'a Store,
    cluster: Cluster,
    topics: Vec<(Topic, Uuid)>,
}

impl State {
    fn name(self) -> &'static str {
        match self {
            State::Recovered => "recovered",
            State::Abandoned => "abandoned",
            State::InUse => "in use",
            State::Differs => "partly recovered",
            State::Unknown => "not recovered",
        }
    }
}

impl Orphans {
    pub(super) async fn run(self) -> Result<()> {
        let (store, mut cluster) = (self.source.open(self.reach.patience())?, Cluster::new(self.reach.client()));
        // Another user may not see all topics.
        cluster.require_super_user().await?;
        let folders = selected(&store, self.lost_cluster.as_deref(), &self.selection).await?;
        if let Some(name) = self.abandon.iter().find(|name| !folders.iter().any(|folder| folder.topic == **name)) {
            return Err(format!("--abandon names {name}, which is none of the chosen topics of the lost cluster").into());
        }
        // The topics come after the folders, so that none is too new to be known.
        let mut witness = Witness::new(&store, cluster).await?;
        let columns = &["cluster", "topic", "generation", "objects", "bytes", "state", "deleted"];
        let (mut section, mut report, mut kept) = (Section::new("topics", columns), Report::default(), 0);
        let mut lost = None;
        for folders in folders.chunk_by(|a, b| (&a.cluster, &a.topic, a.generation) == (&b.cluster, &b.topic, b.generation)) {
            let mut logs = Vec::new();
            for folder in folders {
                logs.push((folder, Segments::read(&store, folder).await?));
            }
            let names: Vec<String> = logs.iter().flat_map(|(_, segments)| segments.all().flat_map(Segment::names)).collect();
            if names.is_empty() {
                continue;
            }
            let (first, bytes) = (&folders[0], logs.iter().map(|(_, segments)| segments.bytes()).fold(0, u64::saturating_add));
            let state = self.state(&mut witness, first, &logs).await?;
            let deletes = self.delete && matches!(state, State::Recovered | State::Abandoned);
            if deletes && lost.is_none() {
                lost.insert(Life::of(&store, &first.cluster)?).require_lost(Duration::from_millis(self.task_interval_ms)).await?;
                // A recovery may have begun meanwhile, or a user may have deleted the recovered topic.
                witness = Witness::new(&store, witness.cluster).await?;
                if !matches!(self.state(&mut witness, first, &logs).await?, State::Recovered | State::Abandoned) {
                    return Err(format!("the cluster's topic {} has just changed, so nothing was deleted", first.topic).into());
                }
            }
            if deletes {
                // With the indexes last, a second run judges the remaining objects as this one has.
                let (objects, indexes): (Vec<_>, Vec<_>) = names.iter().cloned().partition(|name| name.ends_with(".log"));
                store.delete(&objects).await?;
                store.delete(&indexes).await?;
            }
            kept += usize::from(!deletes);
            section.row(vec![
                first.cluster.as_str().into(),
                first.topic.as_str().into(),
                i64::try_from(first.generation).ok().into(),
                names.len().into(),
                i64::try_from(bytes).ok().into(),
                state.name().into(),
                deletes.into(),
            ]);
        }
        if let Some(lost) = lost {
            lost.forget().await?;
        }
        report.add(section);
        host::report(&self.print, &report)?;
        if self.delete && kept > 0 {
            let ways = "recover them first, or give them up with --abandon. Objects in use always stay";
            return Err(format!("the objects of {kept} topic(s) may be needed, and stay; {ways}").into());
        }
        Ok(())
    }

    async fn state(&self, witness: &mut Witness<'_>, first: &Folder, logs: &Generation<'_>) -> Result<State> {
        Ok(match witness.judge(first, logs).await? {
            State::Differs | State::Unknown if self.abandon.contains(&first.topic) => State::Abandoned,
            state @ (State::Recovered | State::Abandoned | State::InUse | State::Differs | State::Unknown) => state,
        })
    }
}

impl<'a> Witness<'a> {
    async fn new(store: &'a Store, mut cluster: Cluster) -> Result<Witness<'a>> {
        let listed = cluster.client.persist_async(async |client| client.metadata_async(None).await).await?.topics;
        let ids: BTreeMap<String, Uuid> = listed.iter().map(|topic| (topic.topic_id.to_string(), topic.topic_id)).collect();
        let with_id = |topic: Topic| (ids.get(&topic.id).copied().unwrap_or_default(), topic);
        let topics =
            cluster.topics(&Selection::default()).await?.into_values().map(with_id).map(|(id, topic)| (topic, id)).collect();
        Ok(Witness { store, cluster, topics })
    }

    fn is_reading(&self, folder: &Folder) -> bool {
        self.topics.iter().any(|(topic, _)| folder.is_origin_of(topic))
    }

    async fn judge(&mut self, first: &Folder, logs: &Generation<'_>) -> Result<State> {
        if self.is_reading(first) {
            return Ok(State::InUse);
        }
        let namesakes = self.topics.iter().filter(|(topic, id)| first.may_be_of(&topic.name) && !first.is_older_than(*id));
        for topic in namesakes.map(|(topic, _)| topic.clone()).collect::<Vec<_>>() {
            if !self.is_foreign(&topic, logs).await? {
                return Ok(State::InUse);
            }
        }
        let copies = self.topics.iter().filter(|(topic, id)| first.is_older_than(*id) && topic.import().is_none());
        let mut state = State::Unknown;
        for copy in copies.map(|(topic, _)| topic.clone()).collect::<Vec<_>>() {
            if self.is_copied(&copy, logs).await? {
                return Ok(State::Recovered);
            }
            state = State::Differs;
        }
        Ok(state)
    }

    /// Whether each object has other records than the topic has at its offsets.
    async fn is_foreign(&mut self, topic: &Topic, logs: &Generation<'_>) -> Result<bool> {
        if topic.setting("remote.storage.enable") != Some("true") {
            return Ok(true);
        }
        self.all_steps(topic, logs, |step, held| matches!(step, Step::Batches(..)) && held == Held::No).await
    }

    /// Whether the topic has the records of each object. A damaged object may have records to salvage.
    async fn is_copied(&mut self, copy: &Topic, logs: &Generation<'_>) -> Result<bool> {
        self.all_steps(copy, logs, |step, held| match step {
            Step::Batches(..) => held == Held::Yes,
            Step::Fault(_, fault) => matches!(fault, StoreError::Missing(_)),
            Step::Gap(_) => true,
            Step::LeftOut(..) => false,
        })
        .await
    }

    /// `is_good` gets each step, and whether the topic has its batches.
    async fn all_steps(&mut self, topic: &Topic, logs: &Generation<'_>, is_good: impl Fn(&Step, Held) -> bool) -> Result<bool> {
        for (folder, segments) in logs {
            let at = TopicPartition::new(&topic.name.as_str().into(), folder.partition);
            let extent = if at.partition < topic.partitions {
                self.cluster.retry(async |cluster| cluster.extent(&at).await).await?
            } else {
                0..0
            };
            let mut walk = Walk::new(segments, Some(self.store));
            while let Some(step) = walk.next().await? {
                let mut held = Held::No;
                if let Step::Batches(batches, _) = &step {
                    let deleted = batches.partition_point(|batch| batch.header.offset_end().0 <= extent.start);
                    if self.cluster.has_batches(&at, &extent, &batches[deleted..]).await? {
                        held = if deleted == 0 { Held::Yes } else { Held::Perhaps };
                    }
                }
                if !is_good(&step, held) {
                    return Ok(false);
                }
            }
        }
        Ok(true)
    }
}
