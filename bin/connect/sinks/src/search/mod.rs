//! The sink to Elasticsearch and OpenSearch.
//!
//! They have no transactions, so a batch can come again. A record's offset is in its document's version, and the engine keeps the
//! highest. The sink notes which versions it has sent. So it can tell a repetition from an update that a foreign version drops.

mod action;
mod bulk;
mod check;
mod checkpoint;
mod client;
mod index;
mod options;
mod version;

use crate::document::{Document, Edit, Encoding, complete, incomplete_keys};
use crate::limits::ID_BYTES_MAX;
use crate::unchanged::Unchanged;
use crate::{BadRecords, checkpoint_changed, key};
use action::{Action, Key, partition_name};
use bulk::Verdict;
use checkpoint::{Sent, Stored};
use client::{Answer, Client, segment, stranger};
use options::{OnNull, Options, URL};
use ottla_connect_data::{Data, Schema, Settings, Value, json};
use ottla_connect_runtime::{
    Destination, Effect, Findings, Io, Keeping, Outcome, Result, Sink, SinkConnector, SinkRecord, Swap, Work,
};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// With more indices, the sink forgets which have a mapping, and asks again.
const MAPPED_INDICES_MAX: usize = 1000;

pub(crate) fn build(settings: &mut Settings) -> Box<dyn SinkConnector> {
    Box::new(SearchConnector { options: Rc::new(Options::read(settings)), node: Rc::default() })
}

struct SearchConnector {
    options: Rc<Options>,
    node: Rc<Cell<usize>>,
}

impl SearchConnector {
    fn client(&self, io: &Io) -> Client {
        Client { io: io.clone(), options: self.options.clone(), node: self.node.clone() }
    }
}

impl SinkConnector for SearchConnector {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async move {
            if let Err(error) = check::check(&self.client(io), findings).await {
                findings.problem(URL, error.to_string());
            }
            Ok(())
        })
    }

    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>> {
        Box::pin(async move {
            let client = self.client(io);
            Ok(Box::new(SearchSink { stored: Stored::read(&client).await?, client, mapped: BTreeSet::new() }) as Box<dyn Sink>)
        })
    }

    fn keeping(&self) -> Keeping {
        Keeping::BeforeRecords
    }

    fn batch_records(&self) -> usize {
        self.options.batch_records
    }

    fn deletes_by_key(&self) -> bool {
        !self.options.ignores_key.is_for_all && matches!(self.options.on_null, OnNull::Delete)
    }

    fn needs_fixed_partitions(&self) -> bool {
        !self.options.ignores_key.is_for_all
    }
}

struct SearchSink {
    client: Client,
    stored: Stored,
    mapped: BTreeSet<String>,
}

/// The effects of a batch.
#[derive(Default)]
struct Plan {
    edits: Vec<Edit<Key>>,
    /// The first schema for each index that may lack a mapping.
    schemas: BTreeMap<String, Schema>,
    bad: BadRecords,
}

impl Sink for SearchSink {
    fn destination(&self, read @ SinkRecord { record, .. }: &SinkRecord) -> Option<Destination> {
        let mut name = index::name(&record.topic).ok()?;
        // The ids of a log begin with its topic, so only an earlier topic or another cluster has the same ones.
        if self.client.options.ignores_key.is_on(&record.topic) {
            name = format!("{name}/{}", read.unique_topic());
            name.truncate(name.floor_char_boundary(ID_BYTES_MAX - 1));
        }
        Some(Destination { name, spelling: record.topic.to_string(), effect: Effect::Replaces })
    }

    fn full_name<'a>(&'a mut self, name: &'a str) -> Work<'a, String> {
        Box::pin(index::resolve(&self.client, name))
    }

    fn removal(&self) -> String {
        format!("DELETE {}", checkpoint::path(&self.client))
    }

    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        Box::pin(async move {
            self.stored = Stored::read(&self.client).await?;
            Ok(self.stored.checkpoint.clone())
        })
    }

    fn write<'a>(&'a mut self, records: &'a [SinkRecord], swap: Swap<'a>) -> Work<'a, Outcome> {
        Box::pin(async move {
            if self.stored.checkpoint.as_deref() != swap.expected {
                return Err(checkpoint_changed());
            }
            let Plan { mut edits, schemas, mut bad } = self.plan(records);
            if bad.is_empty() {
                let stored = self.documents(incomplete_keys(&edits)).await?;
                bad = complete(&mut edits, stored);
            }
            if !bad.is_empty() {
                return Ok(Outcome::Bad(bad));
            }
            self.map(schemas).await?;
            let (actions, sent) = self.actions(records, edits, swap.generation)?;
            self.stored.pass(actions.iter().filter_map(|it| Some((partition_name(&records[it.record]), it.version?))));
            let stored = self.stored.replace(&self.client, swap.next, sent).await?;
            let sent_before = std::mem::replace(&mut self.stored, stored).sent;
            let bad = self.deliver(records, &actions, &sent_before).await?;
            if bad.is_empty() {
                return Ok(Outcome::Written);
            }
            // This fails for a worker that was frozen, to which the documents of its successor look foreign.
            self.stored = self.stored.replace(&self.client, swap.next, self.stored.sent.clone()).await?;
            Ok(Outcome::WrittenExcept(bad))
        })
    }
}

impl SearchSink {
    fn plan(&self, records: &[SinkRecord]) -> Plan {
        let (options, mut plan) = (&self.client.options, Plan::default());
        for (index, record) in records.iter().enumerate() {
            let Some(row) = options.row(record).transpose() else { continue };
            match row.and_then(|row| Ok((options.edit(index, record, &row)?, row.value))) {
                Ok((edit, value)) => {
                    let needs_mapping =
                        !self.mapped.contains(&edit.key.index) && !options.ignores_schema.is_on(&record.record.topic);
                    if needs_mapping && let Value::Struct(row) = value {
                        plan.schemas.entry(edit.key.index.clone()).or_insert_with(|| row.schema().clone());
                    }
                    plan.edits.push(edit);
                }
                Err(error) => plan.bad.push((index, error.0)),
            }
        }
        plan
    }

    /// The documents can be large, so each has a request of its own.
    async fn documents(&self, keys: BTreeSet<Key>) -> Result<BTreeMap<Key, Document>> {
        let mut documents = BTreeMap::new();
        for key in keys {
            let path = format!("/{}/_doc/{}", segment(key.index.as_bytes()), segment(key.id.as_bytes()));
            let response = self.client.call("GET", &path, b"").await?;
            if response.status == 200 {
                // This parser keeps all digits of a number.
                let source = Data::schemaless(json::parse(&response.body).map_err(|_| stranger())?).get("_source");
                let document = Document::of(&source.unwrap_or_default(), Encoding::Json, &Unchanged::default());
                documents.insert(key, document.unwrap_or_default());
            } else if !Answer::of(&response).is_missing() {
                return Err(Answer::of(&response).outage());
            }
        }
        Ok(documents)
    }

    async fn map(&mut self, schemas: BTreeMap<String, Schema>) -> Result<()> {
        for (index, schema) in schemas {
            index::ensure_mapping(&self.client, &index, &schema).await?;
            if self.mapped.len() == MAPPED_INDICES_MAX {
                self.mapped.clear();
            }
            self.mapped.insert(index);
        }
        Ok(())
    }

    /// The actions, and what the connector has sent after them.
    fn actions(&self, records: &[SinkRecord], edits: Vec<Edit<Key>>, generation: u32) -> Result<(Vec<Action>, Sent)> {
        let (options, mut sent, mut actions) = (&self.client.options, self.stored.sent.clone(), Vec::new());
        let (connector, generation) = (key::of_checkpoint(&self.client.io), u64::from(generation));
        sent.retain(|_, highest| version::generation(*highest) == generation);
        for edit in edits {
            let record = &records[edit.record];
            let has_version = !options.is_upsert && !options.ignores_key.is_on(&record.record.topic);
            let next = || version::next(&mut sent, &connector, partition_name(record), generation, record.offset.unsigned_abs());
            actions.push(options.action(edit, has_version.then(next).transpose()?));
        }
        Ok((actions, sent))
    }

    async fn deliver(&mut self, records: &[SinkRecord], actions: &[Action], sent_before: &Sent) -> Result<BadRecords> {
        let mut verdicts = bulk::send(&self.client, actions).await?;
        let (mut bad, mut overwritten) = (BadRecords::new(), BTreeSet::new());
        for action in actions.iter().rev() {
            let record = &records[action.record];
            match verdicts.remove(&action.record) {
                Some(Verdict::Done) | None => _ = overwritten.insert(&action.key),
                Some(Verdict::Bad(reason) | Verdict::Later(reason)) => bad.push((action.record, reason)),
                Some(Verdict::Outdated(current)) => {
                    let partition = partition_name(record);
                    let was_dropped =
                        self.stored.dropped.get(&partition).zip(action.version).is_some_and(|(all, it)| all.contains(&it));
                    let is_own = !was_dropped
                        && current.map(version::tag) == action.version.map(version::tag)
                        && action.version.max(current) <= sent_before.get(&partition).copied();
                    if !is_own && !overwritten.contains(&action.key) {
                        self.stored.dropped.entry(partition).or_default().extend(action.version);
                        bad.push((action.record, self.foreign_version()));
                    }
                }
            }
        }
        bad.reverse();
        Ok(bad)
    }

    fn foreign_version(&self) -> String {
        format!(
            "its document has a version from another partition, topic or writer, so the engine drops the record. Keep each key in \
             one partition, or set write.method=upsert. To write over an earlier writer, run `ottla connect reset {}`",
            self.client.io.names().connector
        )
    }
}
