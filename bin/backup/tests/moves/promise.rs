//! [`Promise`]: a copy shows the source as it was during some time, with whole transactions.

use crate::image::{Image, Log};
use crate::ledger::{BILLING, CLICKS, COPIER, Fact, KEYS, Ledger, ORDERS, PAY, READER, Record, WORKERS, Write};
use crate::simulation::Verdict;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub struct Promise<'a> {
    pub ledger: &'a Ledger,
    pub image: &'a Image,
    /// The originals. Their copies have the suffix in their names.
    pub topics: BTreeSet<&'static str>,
    pub suffix: &'a str,
    /// The copy has all that was acknowledged before this time, and nothing that began after it.
    pub time_us: Range<u64>,
}

impl Promise<'_> {
    fn name(&self, topic: &str) -> String {
        format!("{topic}{}", self.suffix)
    }

    /// The partitions of a copy that is promised and open.
    fn logs(&self, topic: &str) -> Option<&Vec<Log>> {
        self.image.logs.get(&self.name(topic)).filter(|_| self.topics.contains(topic))
    }

    fn offset(&self, group: &'static str, topic: &str) -> Option<i64> {
        self.image.offsets.get(&(group, self.name(topic))).map(|(offset, _)| *offset)
    }

    fn allow(&self, fact: Fact, found: Option<i64>) -> Verdict {
        let possible = self.ledger.possible(fact, &self.time_us);
        if possible.contains(&found) {
            Ok(())
        } else {
            Err(format!("the copy has {found:?} as {fact:?}, and the source had {possible:?}"))
        }
    }

    pub fn check(&self) -> Verdict {
        let values = self.check_origins()?;
        for topic in &self.topics {
            let copy = self.image.topics.get(&self.name(topic)).filter(|copy| copy.import.is_none());
            self.allow(Fact::Edition(topic), copy.map(|copy| copy.edition))?;
            self.allow(Fact::Partitions(topic), copy.map(|copy| copy.partitions.into()))?;
        }
        let is_there = |write: &&Write| write.records.iter().filter_map(|it| it.value).any(|value| values.contains(&value));
        for write in self.ledger.writes.iter().filter(|write| write.time_us.end <= self.time_us.start || is_there(write)) {
            let mut lacking = write.records.iter().filter(|it| self.is_kept(it) && !values.contains(&it.value.unwrap()));
            if let Some(record) = lacking.next() {
                let why = if is_there(&write) { "has other records of the same transaction" } else { "began after its answer" };
                return Err(format!("the copy lacks {record:?}, and {why}"));
            }
        }
        // Each transaction has an order.
        if self.logs(ORDERS).is_some() {
            self.check_transactions(&Vec::from_iter(self.ledger.writes.iter().filter(is_there)))?;
        }
        self.check_groups()
    }

    /// Checks that each record and each offset comes from the source, and that no plain record is skipped. Returns the values.
    pub fn check_origins(&self) -> Verdict<BTreeSet<u64>> {
        let writes = self.ledger.writes.iter().filter(|write| write.time_us.start <= self.time_us.end);
        let known = BTreeMap::from_iter(writes.flat_map(|write| &write.records).filter_map(|it| Some((it.value?, it))));
        let mut values = BTreeSet::new();
        for (topic, logs) in self.topics.iter().filter_map(|topic| Some((*topic, self.logs(topic)?))) {
            for (partition, log) in (0..).zip(logs) {
                if log.has_open_transaction {
                    return Err(format!("the copy of {topic}-{partition} has an open transaction"));
                }
                for (offset, value) in log.records.iter().filter_map(|(offset, _, value)| Some((*offset, value.as_ref()?))) {
                    let value = value.parse().unwrap();
                    let is_it = |it: &&Record| {
                        (it.topic, it.partition) == (topic, partition)
                            && it.offset.is_none_or(|own| own == offset)
                            && self.is_of_copy(it)
                    };
                    if !known.get(&value).is_some_and(is_it) || !values.insert(value) {
                        return Err(format!("the copy of {topic}-{partition} has the wrong record {value} at offset {offset}"));
                    }
                }
            }
            for ((group, _), (offset, metadata)) in self.image.offsets.iter().filter(|((_, name), _)| *name == self.name(topic)) {
                if *offset > logs[0].end || !metadata.is_empty() {
                    return Err(format!("group {group} has {offset} {metadata:?} in {topic}, which ends at {}", logs[0].end));
                }
            }
        }
        match self.logs(CLICKS) {
            Some(logs) if !logs[0].records.iter().map(|(offset, ..)| *offset).eq(0..logs[0].end) => {
                Err("the clicks have a gap".into())
            }
            Some(_) | None => Ok(values),
        }
    }

    fn is_of_copy(&self, record: &Record) -> bool {
        record.edition.is_none_or(|edition| edition == self.image.topics[&self.name(record.topic)].edition)
    }

    /// Whether the copy has the record's topic, and nobody has removed the record.
    fn is_kept(&self, record: &Record) -> bool {
        let start = self.ledger.possible(Fact::Start(record.topic), &self.time_us).pop_last().flatten();
        let is_deleted = record.partition == 0 && record.offset < start;
        record.topic != KEYS && self.logs(record.topic).is_some() && self.is_of_copy(record) && !is_deleted
    }

    /// The compacted topic and the transactional group must show exactly these writes.
    fn check_transactions(&self, writes: &[&Write]) -> Verdict {
        let (found, expected) = (self.offset(COPIER, ORDERS), writes.iter().rev().find_map(|write| write.offset));
        if found != expected {
            return Err(format!(
                "group {COPIER} has the offset {found:?}, and the last transaction of the copy has {expected:?}"
            ));
        }
        let Some(logs) = self.logs(KEYS) else { return Ok(()) };
        let records = writes.iter().flat_map(|write| &write.records).filter(|it| it.topic == KEYS);
        let mut expected = BTreeMap::from_iter(records.map(|it| (&it.key, it.value.map(|value| value.to_string()))));
        let mut found = BTreeMap::from_iter(logs[0].records.iter().map(|(_, key, value)| (key, value.clone())));
        expected.retain(|_, value| value.is_some());
        found.retain(|_, value| value.is_some());
        if found == expected { Ok(()) } else { Err(format!("the compacted topic has {found:?} instead of {expected:?}")) }
    }

    fn check_groups(&self) -> Verdict {
        for (group, topic) in [(READER, CLICKS), (BILLING, ORDERS), (BILLING, PAY)] {
            if self.logs(topic).is_some() {
                self.allow(Fact::Offset(group, topic), self.offset(group, topic))?;
            }
        }
        let first_lacking = |is_done: &dyn Fn(&Range<u64>) -> bool| {
            (0..).find(|offset| !self.ledger.jobs.iter().any(|(done, time_us)| done == offset && is_done(time_us)))
        };
        let starts = first_lacking(&|it| it.end <= self.time_us.start)..=first_lacking(&|it| it.start <= self.time_us.end);
        let start = self.offset(WORKERS, CLICKS);
        if self.logs(CLICKS).is_none() || starts.contains(&start) {
            return Ok(());
        }
        Err(format!("the share group starts at {start:?}, and not within {starts:?}"))
    }
}

/// The topics of the ledger that the options of a command choose.
pub fn chosen(only: Option<&str>, excluded: Option<&str>) -> BTreeSet<&'static str> {
    let is_chosen = |name: &&str| only.is_none_or(|only| only == *name) && excluded != Some(name);
    crate::ledger::TOPICS.into_iter().filter(is_chosen).collect()
}
