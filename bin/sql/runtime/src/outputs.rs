//! [`Outputs`]: gives a query's results and dead letters to the producer, and merges the updates of a table if the user wants that.

use crate::dead_letter::{self, BadRecord};
use crate::interruption::Interruption;
use crate::limits::UNSENT_BYTES_MAX;
use crate::pending::ENTRY_BYTES;
use crate::settings::{BadRecords, Job};
use crate::sort_key::SortKey;
use crate::status::{Counters, Warnings};
use crate::topics::Topics;
use ottla_base::protocol::Text;
use ottla_base::record::Draft;
use ottla_client_core::{Failure, Producer, TopicPartition};
use ottla_sql_engine::incident::{Incident, Incidents, Kind};
use ottla_sql_engine::{Output, OutputRecord, SourceKind};
use std::collections::BTreeMap;

/// The last update of a key.
#[derive(Debug)]
struct Update {
    sequence: u64,
    timestamp: i64,
    value: Option<Vec<u8>>,
}

/// The results of the open transaction.
#[derive(Debug, Default)]
pub(crate) struct Outputs {
    sink: Text,
    /// The dead-letter topic, and the number of its partitions.
    dead_letters: Option<(Text, i32)>,
    merges_updates: bool,
    merged: BTreeMap<(u32, SortKey), Update>,
    sequence: u64,
    pub(crate) merged_bytes: usize,
    /// Whether the producer has a full batch.
    pub(crate) is_flush_due: bool,
    pub(crate) counters: Counters,
    pub(crate) incidents: Incidents,
    pub(crate) incident_bytes_max: usize,
    stops_at_bad_record: bool,
    /// The engine's interface can't return a failure, so it waits here.
    failure: Option<Failure>,
}

/// The outputs as the engine sees them.
pub(crate) struct Sink<'a> {
    pub(crate) outputs: &'a mut Outputs,
    pub(crate) producer: &'a mut Producer,
    pub(crate) warnings: &'a mut Warnings,
}

impl Outputs {
    pub(crate) fn new(job: &Job, topics: &Topics) -> Outputs {
        let is_table = job.plan.sink.as_ref().is_some_and(|sink| matches!(sink.kind, SourceKind::Table));
        Outputs {
            sink: job.sink_topic().unwrap_or_default(),
            dead_letters: job.dead_letter_topic().map(|topic| (topic.clone(), topics.info(&topic).partitions.max(1))),
            merges_updates: is_table && job.settings.merges_updates,
            stops_at_bad_record: job.settings.bad_records == BadRecords::Stop,
            ..Outputs::default()
        }
    }

    /// Counts a bad record, and copies it to the dead-letter topic if there is one.
    pub(crate) fn reject(&mut self, job: &mut Job, bad: &BadRecord<'_>, now_ms: i64) {
        self.counters.bad_records += 1;
        let Some((topic, partitions)) = &self.dead_letters else { return };
        let added = bad.headers(&job.settings.name);
        let own = bad.record.headers.iter().copied().filter(|(name, _)| !name.starts_with(dead_letter::PREFIX.as_bytes()));
        let headers = &Vec::from_iter(own.chain(added.iter().map(|(name, value)| (name.as_bytes(), Some(value.as_bytes())))));
        let at = TopicPartition::new(topic, bad.origin.at.partition % partitions);
        self.counters.dead_letters += 1;
        self.send(&mut job.producer, at, &Draft { timestamp: now_ms, key: bad.record.key, value: bad.record.value, headers });
    }

    /// Sends the merged updates in the order in which they were made. In the order of keys, they could be late for the next query.
    pub(crate) fn send_merged(&mut self, producer: &mut Producer) {
        let mut updates = Vec::from_iter(std::mem::take(&mut self.merged));
        updates.sort_unstable_by_key(|(_, update)| update.sequence);
        self.merged_bytes = 0;
        for ((partition, key), Update { timestamp, value, .. }) in updates {
            self.send_result(
                producer,
                partition,
                &Draft { timestamp, key: Some(key.bytes()), value: value.as_deref(), headers: &[] },
            );
        }
    }

    /// Fails if the producer has refused a record. The transaction must not commit then.
    pub(crate) fn check(&self) -> Result<(), Interruption> {
        match &self.failure {
            None => Ok(()),
            Some(Failure::Misuse(_)) => {
                Err(Interruption::Fatal(format!("the results of one record have more than {UNSENT_BYTES_MAX} bytes")))
            }
            Some(failure) => Err(failure.clone().into()),
        }
    }

    fn merge(&mut self, key: &[u8], record: &OutputRecord<'_>) {
        let bytes = |update: &Update| key.len() + update.value.as_ref().map_or(0, Vec::len) + 2 * ENTRY_BYTES;
        self.sequence += 1;
        let update = Update { sequence: self.sequence, timestamp: record.timestamp, value: record.value.map(<[u8]>::to_vec) };
        self.merged_bytes += bytes(&update);
        self.merged_bytes -= self.merged.insert((record.partition, SortKey::new(key)), update).as_ref().map_or(0, bytes);
    }

    fn send_result(&mut self, producer: &mut Producer, partition: u32, record: &Draft<'_>) {
        self.counters.records_out += 1;
        self.send(producer, TopicPartition::new(&self.sink, partition.cast_signed()), record);
    }

    pub(crate) fn send(&mut self, producer: &mut Producer, at: TopicPartition, record: &Draft<'_>) {
        match producer.add(at, record) {
            Ok(is_full) => self.is_flush_due |= is_full,
            Err(failure) => self.failure = self.failure.take().or(Some(failure)),
        }
    }
}

impl Output for Sink<'_> {
    fn record(&mut self, record: OutputRecord<'_>) {
        let OutputRecord { partition, timestamp, key, value, headers } = record;
        match key.filter(|_| self.outputs.merges_updates) {
            Some(key) => self.outputs.merge(key, &record),
            None => self.outputs.send_result(self.producer, partition, &Draft { timestamp, key, value, headers }),
        }
    }

    fn warning(&mut self, message: &str) {
        self.warnings.add(message);
    }

    fn incident(&mut self, mut incident: Incident, record: Option<&[u8]>) {
        incident.stops |= self.outputs.stops_at_bad_record && matches!(incident.kind, Kind::BadRecord(_) | Kind::BadTimestamp);
        let incident = incident.quoting(record.filter(|_| self.warnings.quotes_records));
        // An aborted transaction comes again, and so do its rows.
        let list = if incident.stops { &mut self.warnings.incidents } else { &mut self.outputs.incidents };
        list.add(incident, self.outputs.incident_bytes_max);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incidents_wait_for_their_commit_within_a_bound_unless_they_stop_the_query() {
        let mut outputs = Outputs { incident_bytes_max: crate::limits::INCIDENTS_BYTES_MAX, ..Outputs::default() };
        let (mut warnings, late) = (Warnings::default(), Incident::new(Kind::LateRow, "JOIN", "late"));
        let room = outputs.incident_bytes_max.div_ceil(late.bytes());
        let mut sink = Sink { outputs: &mut outputs, producer: &mut Producer::new(Default::default()), warnings: &mut warnings };
        (0..room + 2).for_each(|_| sink.incident(late.clone(), Some(b"record")));
        sink.incident(Incident { stops: true, ..late }, None);
        assert_eq!((outputs.incidents.list.len(), outputs.incidents.left_out, warnings.incidents.list.len()), (room, 2, 1));
    }

    #[test]
    fn a_result_beyond_the_producers_buffer_fails_the_query() {
        let (mut outputs, mut producer) = (Outputs::default(), Producer::new(Default::default()).with_buffer_bytes(1));
        outputs.send_result(&mut producer, 0, &Draft::default());
        assert_eq!(outputs.check(), Ok(()));
        outputs.send_result(&mut producer, 0, &Draft::default());
        assert!(matches!(outputs.check(), Err(Interruption::Fatal(why)) if why.contains(&UNSENT_BYTES_MAX.to_string())));
    }
}
