//! The sink to Redis. One transaction writes a batch and its checkpoint.
//!
//! A failed command does not undo the others of its transaction. So the sink first watches all keys and checks their types.

mod check;
mod commands;
mod connection;
mod options;

use crate::document::{Cell, Document, Edit, Encoding, complete, incomplete_keys};
use crate::unchanged::Unchanged;
use crate::{BadRecords, checkpoint_changed, key, shortened};
use commands::{Key, RESERVED};
use connection::{Commands, Connection, Reply};
use options::{Kind, Options, URI};
use ottla_connect_data::{Data, Settings, json};
use ottla_connect_runtime::{
    Destination, Effect, Error, Findings, Io, Keeping, Mutant, Outcome, Result, Sink, SinkConnector, SinkRecord, Swap, Work,
};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// Redis serves no other client during a transaction.
const BATCH_RECORDS: usize = 500;
/// How often the sink tries a batch whose keys another client changes, before it reports an outage.
const ATTEMPTS: usize = 5;

pub(crate) fn build(settings: &mut Settings) -> Box<dyn SinkConnector> {
    Box::new(RedisConnector(Rc::new(Options::read(settings))))
}

struct RedisConnector(Rc<Options>);

impl SinkConnector for RedisConnector {
    fn check<'a>(&'a self, io: &'a Io, findings: &'a mut Findings) -> Work<'a, ()> {
        Box::pin(async move {
            if let Err(error) = check::check(io, &self.0, findings).await {
                findings.problem(URI, error.to_string());
            }
            Ok(())
        })
    }

    fn open<'a>(&'a self, io: &'a Io) -> Work<'a, Box<dyn Sink>> {
        Box::pin(async move {
            let connection = Connection::open(io, &self.0.login).await?;
            let sink = RedisSink { io: io.clone(), options: self.0.clone(), connection, checkpoint_key: checkpoint_key(io) };
            Ok(Box::new(sink) as Box<dyn Sink>)
        })
    }

    fn keeping(&self) -> Keeping {
        Keeping::WithRecords
    }

    fn batch_records(&self) -> usize {
        BATCH_RECORDS
    }

    fn deletes_by_key(&self) -> bool {
        self.0.kind != Kind::Stream
    }

    fn needs_fixed_partitions(&self) -> bool {
        self.0.kind != Kind::Stream
    }
}

fn checkpoint_key(io: &Io) -> Key {
    [RESERVED.as_bytes(), &key::of_checkpoint(io)].concat()
}

struct RedisSink {
    io: Io,
    options: Rc<Options>,
    connection: Connection,
    checkpoint_key: Key,
}

impl Sink for RedisSink {
    fn destination(&self, record: &SinkRecord) -> Option<Destination> {
        let pattern = self.options.key(&record.record.topic, b"*").ok().filter(|_| self.options.kind != Kind::Stream)?;
        Some(Destination { name: String::from_utf8(pattern).ok()?, spelling: String::new(), effect: Effect::Replaces })
    }

    fn removal(&self) -> String {
        format!("DEL \"{}\"", self.checkpoint_key.escape_ascii())
    }

    fn checkpoint(&mut self) -> Work<'_, Option<String>> {
        Box::pin(async move { Ok(self.connection.ask("GET", &[&self.checkpoint_key]).await?.text()) })
    }

    fn write<'a>(&'a mut self, records: &'a [SinkRecord], swap: Swap<'a>) -> Work<'a, Outcome> {
        Box::pin(async move {
            for _ in 0..ATTEMPTS {
                if let Some(outcome) = self.attempt(records, swap).await? {
                    return Ok(outcome);
                }
            }
            Err(Error::Outage("another client keeps changing the sink's keys in Redis. Give the sink its own redis.key".into()))
        })
    }
}

impl RedisSink {
    /// `None` if a watched key has changed.
    async fn attempt(&mut self, records: &[SinkRecord], swap: Swap<'_>) -> Result<Option<Outcome>> {
        let (mut edits, mut bad) = (Vec::new(), BadRecords::new());
        for (index, record) in records.iter().enumerate() {
            match self.options.edit(index, record) {
                Ok(edit) => edits.extend(edit),
                Err(error) => bad.push((index, error.0)),
            }
        }
        if bad.is_empty() {
            bad = self.watch(&edits, swap.expected).await?;
        }
        if bad.is_empty() {
            let stored = self.stored(incomplete_keys(&edits)).await?;
            bad = complete(&mut edits, stored);
        }
        if bad.is_empty() {
            return self.commit(&edits, swap.next).await;
        }
        self.connection.ask("UNWATCH", &[]).await?;
        Ok(Some(Outcome::Bad(bad)))
    }

    /// Watches all keys, compares the checkpoint, and finds the records whose keys have another type.
    async fn watch(&mut self, edits: &[Edit<Key>], expected: Option<&str>) -> Result<BadRecords> {
        let keys: BTreeSet<&[u8]> = edits.iter().map(|edit| &edit.key[..]).collect();
        let mut commands = Commands::one("WATCH", &Vec::from_iter(keys.iter().copied().chain([&self.checkpoint_key[..]])));
        commands.add("GET", &[&self.checkpoint_key]);
        keys.iter().for_each(|key| commands.add("TYPE", &[key]));
        let replies = self.connection.send(&commands).await?;
        if replies[1].text().as_deref() != expected && !self.io.has(Mutant::OffsetsWithoutCompare) {
            return Err(checkpoint_changed());
        }
        let wanted = self.options.kind.name();
        let types = keys.into_iter().zip(replies[2..].iter().map(|reply| reply.text().unwrap_or_default()));
        let others: BTreeMap<&[u8], String> = types.filter(|(_, found)| found != "none" && found != wanted).collect();
        let reason =
            |found| format!("its key in Redis holds a {found}, not a {wanted}. Delete that key, or choose another redis.key");
        Ok(edits.iter().filter_map(|edit| Some((edit.record, reason(shortened(others.get(&edit.key[..])?))))).collect())
    }

    /// The values can be large, so each has a request of its own.
    async fn stored(&mut self, keys: BTreeSet<Key>) -> Result<BTreeMap<Key, Document>> {
        let command = if self.options.kind == Kind::Hash { "HGETALL" } else { "GET" };
        let mut stored = BTreeMap::new();
        for key in keys {
            let document = match self.connection.ask(command, &[&key]).await? {
                Reply::List(words) => {
                    let field = |pair: &[Reply]| Some((pair[0].text()?, Cell::Encoded(pair[1].bytes()?.to_vec())));
                    Some(Document(words.chunks_exact(2).filter_map(field).collect()))
                }
                Reply::Text(text) => json::parse(&text)
                    .and_then(|row| Document::of(&Data::schemaless(row), Encoding::Json, &Unchanged::default()))
                    .ok(),
                Reply::Nil | Reply::Error(_) => None,
            };
            stored.extend(document.map(|document| (key, document)));
        }
        Ok(stored)
    }

    async fn commit(&mut self, edits: &[Edit<Key>], checkpoint: &str) -> Result<Option<Outcome>> {
        // After a refused MULTI, each command would run alone. So the others wait for its reply.
        self.connection.ask("MULTI", &[]).await?;
        let mut commands = Commands::default();
        edits.iter().for_each(|edit| self.options.add_commands(&edit.key, &edit.content, &mut commands));
        commands.add("SET", &[&self.checkpoint_key, checkpoint.as_bytes()]);
        commands.add("EXEC", &[]);
        let replies = match self.connection.send(&commands).await?.pop() {
            Some(Reply::List(replies)) => replies,
            Some(Reply::Nil) => return Ok(None),
            Some(Reply::Text(_) | Reply::Error(_)) | None => return Err(self.connection.stranger()),
        };
        let Some(error) = replies.iter().find_map(Reply::error) else { return Ok(Some(Outcome::Written)) };
        // The checkpoint has passed a record that Redis lacks. Without it, no restart can go on in silence.
        let _fails_anyway = self.connection.ask("DEL", &[&self.checkpoint_key]).await;
        Err(Error::Fatal(format!(
            "Redis has run only a part of a batch: {}. Delete the sink's keys, and fill them again with `ottla connect reset {}`",
            shortened(error),
            self.io.names().connector
        )))
    }
}
