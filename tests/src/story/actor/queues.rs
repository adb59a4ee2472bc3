//! Commands of a story about share groups (KIP-932). A *worker* is a member that takes the records of one partition as jobs.
//!
//! A worker acts only on command. It joins its group whenever it opens a share session, and has no session after an error.

use super::fetching::fetched;
use super::time::TICK_MS;
use super::{Actor, Lines, PATIENCE_MS, error_name, index, list, silent};
use crate::story::Command;
use crate::story::consumer::Partition;
use ottla_core::protocol::messages::{fetch, share_acknowledge, share_fetch, share_group_heartbeat};
use ottla_core::protocol::{ErrorCode, Request, Uuid};

/// The version of ShareFetch and ShareAcknowledge, and the acquire mode `record_limit`.
const VERSION: i16 = 2;
const RECORD_LIMIT: i8 = 1;

/// A share consumer.
#[derive(Clone)]
pub(super) struct Worker {
    group: String,
    partition: Partition,
    topic_id: Uuid,
    /// A session ends with its connection, so each worker has its own.
    client: usize,
    /// The broker of its share session, and the session's next epoch.
    session: Option<(i32, i32)>,
}

impl Actor {
    /// Whether the command names a worker and not a broker.
    pub(super) fn is_worker(&self, command: &Command) -> bool {
        command.object().is_ok_and(|name| self.workers.contains_key(name))
    }

    fn worker(&mut self, name: &str) -> Result<&mut Worker, String> {
        self.workers.get_mut(name).ok_or(format!("there is no worker {name}"))
    }

    /// `start-workers T/0 group=G as=alice,bob`.
    pub(super) fn start_workers(&mut self, command: &Command) -> Lines {
        let partition = command.place()?;
        let group = command.option("group").ok_or("start-workers needs group=")?;
        let at = self.at(command)?;
        let topic_id = self.metadata(at, &partition.0).map_err(|silence| silent(at, silence))?.topic_id;
        let mut lines = Vec::new();
        for name in list(command.option("as").ok_or("start-workers needs as=")?) {
            let (client, partition) = (self.next_sending()?, partition.clone());
            self.workers
                .insert(name.to_string(), Worker { group: group.to_string(), partition, topic_id, client, session: None });
            self.join_queue(name)?;
            lines.push(format!("{name} is a member of {group}"));
        }
        Ok(lines)
    }

    fn join_queue(&mut self, name: &str) -> Result<(), String> {
        let Worker { group, partition: (topic, _), .. } = self.worker(name)?.clone();
        let request = share_group_heartbeat::Request {
            group_id: group.as_str().into(),
            member_id: name.into(),
            subscribed_topic_names: Some(vec![topic.into()]),
            ..Default::default()
        };
        match self.ask_coordinator(group.as_str(), 1, &request, |answer| answer.error_code)?.1.error_code {
            0 => Ok(()),
            code => Err(format!("{name} can't join {group}: {}", error_name(code))),
        }
    }

    /// `kill alice`: ends the process of a worker, and so its connection.
    pub(super) fn kill_worker(&mut self, command: &Command) -> Lines {
        let name = command.object()?;
        self.drop_session(name)?;
        self.workers.remove(name);
        Ok(vec![format!("{name} is down")])
    }

    fn drop_session(&mut self, name: &str) -> Result<(), String> {
        let worker = self.worker(name)?;
        if let (client, Some((at, _))) = (worker.client, worker.session.take()) {
            self.world()?.disconnect(client, index(at));
        }
        Ok(())
    }

    /// Sends the next request of a worker's session. The inner error describes a request that failed as a whole.
    fn ask_in_session<R: Request>(
        &mut self,
        name: &str,
        (at, epoch): (i32, i32),
        request: &R,
        code: impl Fn(&R::Response) -> i16,
    ) -> Result<Result<R::Response, String>, String> {
        let worker = self.worker(name)?;
        worker.session = Some((at, epoch + 1));
        let client = worker.client;
        let sent = self.world()?.send(client, index(at), VERSION, request);
        let trouble = match self.receive::<R>(sent, PATIENCE_MS) {
            Ok(response) if code(&response) == 0 => return Ok(Ok(response)),
            Ok(response) => format!("broker {at} answers: {}", error_name(code(&response))),
            Err(silence) => silent(at, silence),
        };
        self.drop_session(name)?;
        Ok(Err(trouble))
    }

    /// `take alice [jobs=2]`: a line for each record that the leader locks for the worker. Tries again as clients do.
    pub(super) fn take(&mut self, command: &Command) -> Lines {
        let mut trouble = String::new();
        for _ in 0..PATIENCE_MS / TICK_MS {
            match self.share_fetch(command)? {
                Ok(answer) if answer.error_code == 0 => return jobs(answer),
                Ok(answer) if ErrorCode::from_code(answer.error_code).is_some_and(|error| error.is_retriable()) => {
                    trouble = error_name(answer.error_code);
                }
                Ok(answer) => return Ok(vec![error_name(answer.error_code)]),
                Err(failed) => trouble = failed,
            }
            self.advance(TICK_MS)?;
        }
        Ok(vec![trouble])
    }

    fn share_fetch(&mut self, command: &Command) -> Result<Result<share_fetch::response::Partitions, String>, String> {
        use share_fetch::request::{Partitions, Topics};
        let name = command.object()?;
        let Worker { group, partition: (topic, partition_index), topic_id, session, .. } = self.worker(name)?.clone();
        let leader = self.leader_or_at(command, &topic, partition_index)?;
        let session = session.filter(|(at, _)| *at == leader);
        if session.is_none() {
            self.drop_session(name)?;
            self.join_queue(name)?;
        }
        let (session, max_records) = (session.unwrap_or((leader, 0)), command.number("jobs", 100)?);
        let request = share_fetch::Request {
            group_id: Some(group.into()),
            member_id: Some(name.into()),
            share_session_epoch: session.1,
            max_wait_ms: 1_000,
            min_bytes: 1,
            max_records,
            batch_size: max_records,
            share_acquire_mode: RECORD_LIMIT,
            topics: vec![Topics { topic_id, partitions: vec![Partitions { partition_index, ..Default::default() }] }],
            ..Default::default()
        };
        let response = self.ask_in_session(name, session, &request, |response| response.error_code)?;
        Ok(response.map(|response| response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default()))
    }

    /// `accept alice offset=0`, `release …`, `reject …`.
    pub(super) fn acknowledge(&mut self, command: &Command) -> Lines {
        use share_acknowledge::request::{AcknowledgementBatches, Partitions, Topics};
        let name = command.object()?;
        let (kind, word) = match command.verb.as_str() {
            "accept" => (1, "accepted"),
            "release" => (2, "released"),
            _ => (3, "rejected"),
        };
        let offset: i64 = command.number("offset", 0)?;
        let Worker { group, partition: (_, partition_index), topic_id, session, .. } = self.worker(name)?.clone();
        let session = session.ok_or(format!("{name} has no share session"))?;
        let batch = AcknowledgementBatches { first_offset: offset, last_offset: offset, acknowledge_types: vec![kind] };
        let partitions = vec![Partitions { partition_index, acknowledgement_batches: vec![batch] }];
        let request = share_acknowledge::Request {
            group_id: Some(group.into()),
            member_id: Some(name.into()),
            share_session_epoch: session.1,
            is_renew_ack: false,
            topics: vec![Topics { topic_id, partitions }],
        };
        let response = match self.ask_in_session(name, session, &request, |response| response.error_code)? {
            Ok(response) => response,
            Err(trouble) => return Ok(vec![trouble]),
        };
        let answer = response.responses.iter().flat_map(|topic| &topic.partitions).next();
        Ok(vec![match answer.ok_or("an answer without the partition")?.error_code {
            0 => format!("offset {offset} {word}"),
            code => format!("offset {offset} not {word}, {}", error_name(code)),
        }])
    }
}

/// The acquired records of an answer. Its batches may have others too.
fn jobs(answer: share_fetch::response::Partitions) -> Lines {
    let runs = fetched(fetch::response::Partitions { records: Some(answer.records), ..Default::default() }, false)?.runs;
    let records: Vec<(i64, String)> = runs.into_iter().flat_map(|run| (run.offset..).zip(run.values)).collect();
    let mut lines = Vec::new();
    for range in &answer.acquired_records {
        for offset in range.first_offset..=range.last_offset {
            let value = records.iter().find(|(at, _)| *at == offset).map_or("[no record]", |(_, value)| value.as_str());
            lines.push(format!("offset {offset}, delivery {}: {value}", range.delivery_count));
        }
    }
    Ok(if lines.is_empty() { vec!["no job".to_string()] } else { lines })
}
