//! [`Batch`]: the records of a source's next transaction.

use super::outputs::Outputs;
use crate::bad_record::Fault;
use crate::limits::{BATCH_BYTES_MAX, BATCH_RECORDS_MAX};
use crate::options::{SourceJob, TOPIC_RULE, is_topic_name};
use crate::pipeline::{Pipeline, RawRecord};
use crate::{Access, Counters, Io, Result};
use ottla_base::protocol::Text;
use ottla_client_core::{Producer, TopicPartition, partition_of};
use ottla_connect_data::Record;
use std::collections::BTreeSet;

const REMEDY: &str = "change the connector's settings, or set errors.tolerance=all to skip such records";
const PRODUCE: &str = "KAFKA_PRODUCE";

/// The sum of a batch.
#[derive(Default)]
pub(super) struct Summary {
    /// All that the source has given, also bad and filtered ones.
    pub(super) records: usize,
    pub(super) counters: Counters,
    pub(super) topics: BTreeSet<Text>,
}

/// Takes a source's records through transforms and converters. It takes more when it is full, so that no change is split.
pub struct Batch<'a> {
    io: &'a Io,
    job: &'a SourceJob,
    pipeline: &'a mut Pipeline,
    outputs: &'a mut Outputs,
    producer: &'a mut Producer,
    /// The first record that needs a new topic or the schema registry, and all after it.
    waiting: Vec<Record>,
    summary: Summary,
}

impl<'a> Batch<'a> {
    pub(super) fn new(
        io: &'a Io,
        job: &'a SourceJob,
        pipeline: &'a mut Pipeline,
        outputs: &'a mut Outputs,
        producer: &'a mut Producer,
    ) -> Batch<'a> {
        Batch { io, job, pipeline, outputs, producer, waiting: Vec::new(), summary: Summary::default() }
    }

    /// Whether the source has given nothing.
    pub fn is_empty(&self) -> bool {
        self.summary.records == 0
    }

    /// Whether the source should return.
    pub fn is_full(&self) -> bool {
        self.summary.records >= BATCH_RECORDS_MAX || self.producer.queued_bytes() >= BATCH_BYTES_MAX || !self.waiting.is_empty()
    }

    /// Adds a record. Fails if it is bad and the connector tolerates none.
    pub fn push(&mut self, record: Record) -> Result<()> {
        self.summary.records += 1;
        let topic = record.topic.clone();
        match self.pipeline.transform(self.io, record) {
            Ok(Some(record)) if self.waiting.is_empty() && self.outputs.topics.contains_key(record.topic.as_str()) => {
                self.encode(record)?;
            }
            Ok(Some(record)) if is_topic_name(&record.topic) => self.waiting.push(record),
            Ok(Some(_)) => {
                self.skip_in(&topic, &Fault::new(PRODUCE, "", &format!("the name of its topic needs {TOPIC_RULE}")))?
            }
            Ok(None) => self.summary.counters.filtered += 1,
            Err(fault) => self.skip_in(&topic, &fault)?,
        }
        Ok(())
    }

    /// Counts something that the source can't make a record of, such as `the line at byte 7`. Fails if the connector tolerates none.
    pub fn bad(&mut self, what: &str, why: &str) -> Result<()> {
        self.summary.records += 1;
        self.skip(what, &Fault::new("TASK_POLL", "", &why))
    }

    /// Gives the waiting records to the producer, and checks the owner's rights on all topics.
    pub(super) async fn finish(mut self) -> Result<Summary> {
        let io = self.io;
        for record in std::mem::take(&mut self.waiting) {
            let topic = record.topic.as_str();
            io.check_right(topic, Access::Write).await?;
            self.outputs.open(io, topic, &self.job.shape).await?;
            match self.pipeline.convert(io, |pipeline| pipeline.encode(&record, io.now_ms())).await? {
                Ok(raw) => self.add(&record, &raw)?,
                Err(fault) => self.skip_in(topic, &fault)?,
            }
        }
        for topic in &self.summary.topics {
            io.check_right(topic, Access::Write).await?;
        }
        Ok(self.summary)
    }

    fn encode(&mut self, record: Record) -> Result<()> {
        match self.pipeline.encode(&record, self.io.now_ms()).map_err(|unconverted| self.pipeline.fault(&unconverted)) {
            Ok(raw) => self.add(&record, &raw)?,
            Err(Some(fault)) => self.skip_in(&record.topic, &fault)?,
            Err(None) => self.waiting.push(record),
        }
        Ok(())
    }

    fn add(&mut self, record: &Record, raw: &RawRecord) -> Result<()> {
        let (name, topic) = self.outputs.topics.get_key_value(record.topic.as_str()).expect("a record waits for its topic");
        // Records without a key stay in one partition, and so in order.
        let key = raw.key.as_deref().unwrap_or(self.io.names().connector.as_bytes());
        let at = TopicPartition::new(name, record.partition.unwrap_or_else(|| partition_of(key, topic.partitions)));
        if !(0..topic.partitions).contains(&at.partition) {
            return self.skip_in(&record.topic, &Fault::new(PRODUCE, "", &format!("{at} does not exist")));
        }
        if !self.summary.topics.contains(name) {
            self.summary.topics.insert(name.clone());
        }
        self.summary.counters.written += 1;
        raw.add_to(self.producer, at)
    }

    fn skip_in(&mut self, topic: &str, fault: &Fault) -> Result<()> {
        self.skip(&format!("a record for topic {topic}"), fault)
    }

    fn skip(&mut self, what: &str, fault: &Fault) -> Result<()> {
        self.summary.counters.skipped += 1;
        self.job.tolerance.judge(self.io, fault, what, REMEDY)
    }
}
