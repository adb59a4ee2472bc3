//! Sinks: what a class implements, and the loop that gives it committed records.
//!
//! A target keeps one text for each connector, its *checkpoint*. It has the offsets and the topics' ids, but only the loop reads it.
//! The loop also notices a checkpoint that has vanished, fallen back or passed the cluster, and a topic that was created again.

mod checkpoint;
mod compaction;
mod dead_letter;
mod delivery;
mod group;
mod inputs;
mod notices;
pub(crate) mod offsets;
mod placement;
mod resume;
pub(crate) mod task;
mod writers;

use crate::{Findings, Io, Work};
use ottla_client_core::TopicPartition;
use ottla_connect_data::Record;
use ottla_connect_data::envelope::Omissions;
use serde::{Deserialize, Serialize};

/// A sink with its settings.
pub trait SinkConnector {
    /// Connects, and notes all that would keep it from running. It creates and changes nothing.
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()>;

    /// Connects.
    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>>;

    /// How the target keeps its checkpoint.
    fn keeping(&self) -> Keeping;

    /// The most records in one write.
    fn batch_records(&self) -> usize;

    /// Whether a tombstone deletes its key. The task then stops if compaction may have removed one that it has not read.
    fn deletes_by_key(&self) -> bool {
        false
    }

    /// Whether a record replaces the earlier ones of its key. The task then stops when a topic gets more partitions.
    fn needs_fixed_partitions(&self) -> bool {
        false
    }
}

/// An open sink. After an error, the loop drops it.
pub trait Sink {
    /// Reads the checkpoint of the group and connector of `Io::names`. An idle loop also asks every few seconds.
    fn checkpoint(&mut self) -> Work<'_, Option<String>>;

    /// Writes the records, of which there may be none, and replaces the checkpoint. If the target does not have the expected one,
    /// it writes nothing, and fails with an outage.
    fn write<'a>(&'a mut self, records: &'a [SinkRecord], swap: Swap<'a>) -> Work<'a, Outcome>;

    /// Where a record goes. `None` if it is bad, or if sinks can't harm each other there.
    fn destination(&self, _record: &SinkRecord) -> Option<Destination> {
        None
    }

    /// The same result for all names of one destination.
    fn full_name<'a>(&'a mut self, name: &'a str) -> Work<'a, String> {
        Box::pin(async move { Ok(name.to_owned()) })
    }

    /// The command with which a person deletes the checkpoint. Only a sink with destinations needs one.
    fn removal(&self) -> String {
        String::new()
    }
}

/// A table, an index or a keyspace.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Destination {
    /// Its name in the target.
    pub name: String,
    /// Records of one sink that differ in this get the same name only by accident.
    pub spelling: String,
    /// The most that the sink may do there.
    pub effect: Effect,
}

/// The effect of a sink on existing rows.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub enum Effect {
    /// Nothing.
    Appends,
    /// It replaces those with the same topic name, partition and offset.
    ReplacesByOffset,
    /// It replaces or deletes those with its keys.
    Replaces,
    /// It may remove all.
    Truncates,
}

/// How a target keeps its checkpoint.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Keeping {
    /// In one transaction with the records. Each record takes effect once.
    WithRecords,
    /// The sink stores it first, and then writes the records. The last batch can come again.
    BeforeRecords,
    /// Not at all. The last batch can come again.
    Nowhere,
}

/// A record after converters and transforms.
#[derive(Clone, Debug)]
pub struct SinkRecord {
    /// A transform may have changed its topic.
    pub record: Record,
    /// The record said this about its placeholders before the transforms.
    pub omissions: Omissions,
    /// Where it was read. A dead letter has the place of its original.
    pub at: TopicPartition,
    /// Its offset there.
    pub offset: i64,
    /// Begins at 0, and grows when a user accepts a topic that has other records at offsets which the sink has read.
    pub incarnation: u32,
}

impl SinkRecord {
    /// A name of its topic that, with partition and offset, no other record has had.
    #[must_use]
    pub fn unique_topic(&self) -> String {
        if self.incarnation == 0 { self.at.topic.to_string() } else { format!("{}~{}", self.at.topic, self.incarnation) }
    }
}

/// The change of a checkpoint.
#[derive(Clone, Copy, Debug)]
pub struct Swap<'a> {
    /// What the target must have.
    pub expected: Option<&'a str>,
    /// What it has afterwards. It is JSON, and differs from all earlier ones.
    pub next: &'a str,
    /// Begins at 0, and grows when a user resets the offsets. In a version, it must outweigh the offset.
    pub generation: u32,
    /// All partitions in the checkpoint, also those that the sink no longer reads.
    pub partitions: &'a [TopicPartition],
}

/// The answer of a target that works. Bad records have their index in the batch, and the reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// It has the records and the checkpoint.
    Written,
    /// It has the checkpoint, and all records but these. Not for [`Keeping::WithRecords`].
    WrittenExcept(Vec<(usize, String)>),
    /// Nothing has changed, because these records are bad. The loop deals with them, and sends the others again.
    Bad(Vec<(usize, String)>),
    /// Nothing has changed, because some record is bad. The loop halves the batch until it has found it.
    Refused(String),
}
