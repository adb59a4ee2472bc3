//! [`Ledger`]: all that clients have asked of the source, with the times of their requests and of the answers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A SQL query may read it, and it may be tiered.
pub const ORDERS: &str = crate::statements::ORDERS;
/// It gets partitions, loses its oldest records, and changes a setting.
pub const PAY: &str = "pay";
/// It is compacted.
pub const KEYS: &str = "keys";
/// It has no transactions, and may be tiered.
pub const CLICKS: &str = "clicks";
/// They come and go.
pub const MORTAL: [&str; 2] = ["extra", "spare"];
pub const TOPICS: [&str; 6] = [ORDERS, PAY, KEYS, CLICKS, MORTAL[0], MORTAL[1]];

/// It commits in the transactions of the first writer.
pub const COPIER: &str = "copier";
/// It commits after each click.
pub const READER: &str = "reader";
/// It moves back and forth, and is deleted.
pub const BILLING: &str = "billing";
/// A share group.
pub const WORKERS: &str = "workers";

/// Each new topic, and each change of a topic, gives this setting a new value.
pub const EDITION: &str = "max.message.bytes";

/// A number that the source keeps. An offset belongs to a group and to partition 0 of a topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Fact {
    Edition(&'static str),
    Partitions(&'static str),
    Offset(&'static str, &'static str),
    /// The first offset of partition 0.
    Start(&'static str),
    /// 1 while the ACL of `rights` exists.
    Right,
}

#[derive(Debug)]
pub struct Record {
    pub topic: &'static str,
    /// Tells the topics of one name apart.
    pub edition: Option<i64>,
    pub partition: i32,
    pub offset: Option<i64>,
    pub key: String,
    /// No two records have the same value. `None` is a tombstone.
    pub value: Option<u64>,
}

/// A transaction that has not been aborted, or a plain batch.
#[derive(Debug)]
pub struct Write {
    pub records: Vec<Record>,
    /// The offset of [`COPIER`] in the orders.
    pub offset: Option<i64>,
    /// From the request that commits it to the answer, which may never come.
    pub time_us: Range<u64>,
}

/// A value of a fact, with the time from its request to its answer.
type Version = (Option<i64>, Range<u64>);

#[derive(Default)]
pub struct Ledger {
    /// The writes of each producer are in their order.
    pub writes: Vec<Write>,
    /// The acknowledgements of [`WORKERS`], by offset.
    pub jobs: Vec<(i64, Range<u64>)>,
    /// The ids of the topics that are never deleted.
    pub ids: BTreeMap<String, u128>,
    versions: BTreeMap<Fact, Vec<Version>>,
    values: u64,
}

impl Ledger {
    pub fn next_value(&mut self) -> u64 {
        self.values += 1;
        self.values
    }

    /// The end of the acknowledged records in partition 0.
    pub fn end(&self, topic: &str) -> i64 {
        let records = self.writes.iter().flat_map(|write| &write.records).filter(|it| it.topic == topic && it.partition == 0);
        records.filter_map(|record| record.offset).max().map_or(0, |last| last + 1)
    }

    /// A client begins to change a fact. It goes on until it can confirm that.
    pub fn begin(&mut self, fact: Fact, value: Option<i64>, now_us: u64) {
        self.versions.entry(fact).or_insert_with(|| vec![(None, 0..0)]).push((value, now_us..u64::MAX));
    }

    pub fn confirm(&mut self, fact: Fact, now_us: u64) {
        self.versions.get_mut(&fact).unwrap().last_mut().unwrap().1.end = now_us;
    }

    /// The values that a fact may have had during this time.
    pub fn possible(&self, fact: Fact, time_us: &Range<u64>) -> BTreeSet<Option<i64>> {
        let Some(versions) = self.versions.get(&fact) else { return [None].into() };
        let first = versions.iter().rposition(|(_, change_us)| change_us.end <= time_us.start).unwrap();
        versions[first..].iter().filter(|(_, change_us)| change_us.start <= time_us.end).map(|(value, _)| *value).collect()
    }

    pub fn latest(&self, fact: Fact) -> Option<i64> {
        self.versions.get(&fact)?.last()?.0
    }
}
