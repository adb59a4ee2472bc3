//! Simulates clients of the *tally*, a small coordinator that only keeps counters. The tally exists to test the code that all
//! coordinators share (`core/coordinator/src/coordinator`). Its counters must stay exact through crashes, coordinator moves and log
//! truncations.
//!
//! While faults occur, simulated clients add to a counter of a test coordinator (the *tally*), read the counter, or wait until it
//! reaches a value. They call the broker directly, without the network. No two additions may return the same count. Once a
//! request has returned a count, no later request may return a lower one, except a read or a wait that a former leader answers.
//! After the faults end, a last read must find every acknowledged addition.

use crate::agenda::{Agenda, Purpose};
use crate::check::breach::{Breach, breach};
use crate::cluster::Cluster;
use crate::dice::Draw;
use crate::wire;
use bytes::Bytes;
use ottla_core::coordinator::tally::{Ask, TOPIC, decode_answer};
use ottla_core::ids::{ConnectionId, LogId};
use ottla_core::sorted::SortedSet;
use ottla_plan::{Counting, OperationKind};

/// Connections from this id on belong to these clients. The network does not know them.
pub(crate) const CONNECTIONS: u64 = 1 << 48;
/// Timeout of a request in microseconds. The broker may still perform it later.
const PATIENCE_US: u64 = 3_000_000;
/// Name of the count.
const NAME: &[u8] = b"a";

/// One client. It has one open request at a time.
#[derive(Debug)]
struct Client {
    agenda: Agenda,
    asked: Option<Asked>,
    /// Time of its next request.
    due_at: u64,
}

#[derive(Debug)]
struct Asked {
    connection: ConnectionId,
    node: usize,
    ask: Ask,
    /// The greatest count in an answer before this request.
    least: u64,
    until: u64,
}

/// All clients of a run, and the answers that they got.
#[derive(Debug)]
pub(crate) struct Tallies {
    /// The log of the only partition, once it exists.
    log_id: Option<LogId>,
    clients: Vec<Client>,
    /// The dice of the topic's creation, and of the moments at which the clients look for answers.
    agenda: Agenda,
    connections: u64,
    /// Counts in answers to additions.
    added: SortedSet<u64>,
    /// Number of requested additions, answered or not.
    tried: u64,
    greatest: u64,
    /// Whether the faults are over. Clients then only read.
    is_final: bool,
    /// Whether the last read got its answer.
    pub(crate) is_done: bool,
}

impl Tallies {
    /// The clients with these agendas, if there are any. `agenda` has no operations.
    pub(crate) fn of(agendas: Vec<Agenda>, agenda: Agenda) -> Option<Tallies> {
        (!agendas.is_empty()).then(|| Tallies {
            log_id: None,
            clients: agendas.into_iter().map(|agenda| Client { agenda, asked: None, due_at: 0 }).collect(),
            agenda,
            connections: CONNECTIONS,
            added: SortedSet::new(),
            tried: 0,
            greatest: 0,
            is_final: false,
            is_done: false,
        })
    }

    /// The faults are over.
    pub(crate) fn heal(&mut self) {
        self.is_final = true;
        for client in &mut self.clients {
            client.asked = None;
        }
    }

    /// Why the run can't end yet, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!("the tally does not answer a read; it answered {} additions before", self.added.len())
    }

    /// Takes answers, sends the next requests, and returns the time for the next call.
    pub(crate) fn look(&mut self, cluster: &mut Cluster) -> Result<u64, Breach> {
        let mut dice = self.agenda.background(Purpose::Backoff);
        self.log_id = self.log_id.or_else(|| cluster.log_of(&format!("{TOPIC}-0")));
        let Some(log_id) = self.log_id else {
            create(cluster, &mut dice);
            return Ok(cluster.now + 300_000);
        };
        let leader = cluster.watch.latest_leader(log_id).map(|(node, _)| node);
        for (connection, frame) in std::mem::take(&mut cluster.tally_replies) {
            self.answered(cluster, leader, connection, &frame)?;
        }
        for place in 0..self.clients.len() {
            let client = &mut self.clients[place];
            if client.asked.as_ref().is_some_and(|asked| asked.until <= cluster.now) {
                client.asked = None;
            }
            if client.asked.is_some() || client.due_at > cluster.now || self.is_done {
                continue;
            }
            let how = if self.is_final {
                client.agenda.begin_unplanned(Purpose::Checks);
                Counting::Read
            } else if let Some(&OperationKind::Count { how }) = client.agenda.due(cluster.now) {
                client.agenda.begin();
                how
            } else {
                continue;
            };
            let any = client.agenda.dice.index(cluster.shape.brokers);
            let node = leader.filter(|_| client.agenda.dice.below(10) > 0).unwrap_or(any);
            let ask = match how {
                Counting::Add => Ask::Add(NAME.to_vec()),
                Counting::Await => Ask::Await(NAME.to_vec(), self.greatest + 1),
                Counting::Read => Ask::Read(NAME.to_vec()),
            };
            self.tried += u64::from(matches!(ask, Ask::Add(_)));
            self.connections += 1;
            let connection = ConnectionId(self.connections);
            cluster.ask_tally(node, connection, ask.clone());
            client.asked = Some(Asked { connection, node, ask, least: self.greatest, until: cluster.now + PATIENCE_US });
        }
        Ok(cluster.now + dice.between(2_000, 40_000))
    }

    fn answered(
        &mut self,
        cluster: &mut Cluster,
        leader: Option<usize>,
        connection: ConnectionId,
        frame: &Bytes,
    ) -> Result<(), Breach> {
        let is_of = |client: &&mut Client| client.asked.as_ref().is_some_and(|asked| asked.connection == connection);
        // Ignore an answer after the client's timeout.
        let Some(client) = self.clients.iter_mut().find(is_of) else { return Ok(()) };
        let Some(Asked { node, ask, least, .. }) = client.asked.take() else { return Ok(()) };
        let Some((code, count)) = decode_answer(frame) else {
            return breach("tally", "An answer of the tally has ten bytes, but one does not.".into());
        };
        if code != 0 {
            client.due_at = cluster.now + 50_000;
            cluster.counters.tally_refused += 1;
            return Ok(());
        }
        client.due_at = cluster.now;
        cluster.counters.tallied += 1;
        if matches!(ask, Ask::Add(_)) && !self.added.insert(count) {
            return breach("tally", format!("Every addition gets another count, but two got {count}."));
        }
        let is_addition = matches!(ask, Ask::Add(_));
        if !is_addition && count < least && leader != Some(node) {
            // The broker does not know yet that another one leads the log.
            return Ok(());
        }
        let least = least + u64::from(is_addition);
        if count < least || count > self.tried {
            let what = format!("{ask:?} got {count}, and only counts from {least} to {} are possible", self.tried);
            return breach("tally", format!("A coordinator's state follows from its log, but {what}."));
        }
        self.greatest = self.greatest.max(count);
        self.is_done |= self.is_final;
        Ok(())
    }
}

/// Asks a random broker to create the topic, and ignores the answer.
fn create(cluster: &mut Cluster, dice: &mut Draw) {
    let brokers = cluster.shape.brokers;
    let node = dice.index(brokers);
    let connection = cluster.connect(cluster.shape.clients, node);
    let replicas = i16::try_from(brokers.min(3)).expect("few");
    let frame = wire::create_topic(TOPIC, 1, replicas, &[], 5, 1);
    cluster.send(connection, &frame, crate::check::promises::Note::Other);
}
