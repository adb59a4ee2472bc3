//! Generates histories (recorded calls and results of clients) without anomalies: random clients use a correct model of Kafka.
//! The checker must accept all of these histories.
//!
//! The model of Kafka advances one client by one small step at a time, so the operations of different clients overlap.
//! Transactions abort, groups rebalance, members go on as zombies, and a topic is deleted and created again. An operation whose
//! outcome the client did not learn may take effect much later.

mod kafka;

use crate::op::{Action, Details, History, Key, Offset, Op, Step, Type};
use kafka::{Kafka, State};
use std::collections::BTreeMap;

/// The keys below this one belong to a topic that stays.
const STABLE_KEYS: Key = 4;
const GROUPS: [&str; 2] = ["readers", "copiers"];

/// A clean history of a little more than `operations` operations, each with its invocation and its completion.
pub fn generate(seed: u64, operations: u64) -> History {
    let mut model = Model { dice: seed, mortal: STABLE_KEYS, ..Model::default() };
    model.created("stable", (0..STABLE_KEYS).collect());
    model.created("mortal", vec![model.mortal]);
    let roles = [Role::Plain, Role::Transactional, Role::Member, Role::Copier];
    let mut clients = vec![model.client(Role::Plain)];
    for _ in 0..2 + model.below(8) {
        let role = roles[model.below(4) as usize];
        clients.push(model.client(role));
    }
    while model.begun < operations || clients.iter().any(|client| client.work.is_some()) {
        let number = model.below(clients.len() as u64) as usize;
        match clients[number].work.take() {
            // The request of a client that gave up is slow.
            Some(work) if clients[number].is_gone && model.below(4) > 0 => clients[number].work = Some(work),
            Some(work) => {
                let successor = model.advance(&mut clients[number], work);
                clients.extend(successor);
            }
            None if clients[number].is_gone => drop(clients.swap_remove(number)),
            None if model.begun < operations => model.begin(&mut clients[number]),
            None => {}
        }
        match model.below(400) {
            0 => model.recreate(),
            1..=6 => {
                let group = model.below(2) as usize;
                model.kafka.groups[group].generation += 1;
            }
            _ => {}
        }
    }
    model.finish()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Plain,
    Transactional,
    /// A member of the first group.
    Member,
    /// A member of the second group, with transactions.
    Copier,
}

struct Client {
    role: Role,
    process: u64,
    is_assigned: bool,
    positions: BTreeMap<Key, Offset>,
    /// The generation of its group that gave it the positions.
    generation: Option<u64>,
    work: Option<Work>,
    /// The history has its unknown outcome already.
    is_gone: bool,
}

impl Client {
    fn group(&self) -> usize {
        usize::from(self.role == Role::Copier)
    }
}

struct Work {
    action: Action,
    details: Details,
    /// The number of ticks so far.
    ticks: usize,
    transaction: Option<usize>,
    positions_before: BTreeMap<Key, Offset>,
    outcome: Option<Type>,
}

#[derive(Default)]
struct Model {
    dice: u64,
    kafka: Kafka,
    history: History,
    begun: u64,
    processes: u64,
    values: u64,
    /// The key of the topic that clients delete.
    mortal: Key,
}

impl Model {
    /// SplitMix64.
    fn below(&mut self, bound: u64) -> u64 {
        self.dice = self.dice.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.dice ^ (self.dice >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }

    fn client(&mut self, role: Role) -> Client {
        self.processes += 1;
        let (process, positions) = (self.processes, BTreeMap::new());
        Client { role, process, is_assigned: false, positions, generation: None, work: None, is_gone: false }
    }

    fn record(&mut self, process: u64, kind: Type, action: Action, details: Details) {
        let time_ns = self.history.ops.len() as u64 * 250_000;
        self.history.ops.push(Op::new(time_ns, process, kind, action).with(details));
    }

    /// An operation of process 0 that overlaps no step of a client.
    fn at_once(&mut self, action: Action, details: Details) {
        self.record(0, Type::Invoke, invocation(&action), Details::default());
        self.record(0, Type::Ok, action, details);
    }

    fn created(&mut self, topic: &str, keys: Vec<Key>) {
        self.at_once(Action::CreateTopic(keys), Details { topic: topic.to_string(), ..Details::default() });
    }

    fn recreate(&mut self) {
        self.history.ops.push(Op::nemesis(self.history.ops.len() as u64 * 250_000, "kill", "broker \"2\""));
        self.at_once(Action::DeleteTopic(vec![self.mortal]), Details::default());
        self.mortal += 1;
        self.created("mortal", vec![self.mortal]);
    }

    fn begin(&mut self, client: &mut Client) {
        let is_member = matches!(client.role, Role::Member | Role::Copier);
        let mut details =
            Details { group: if is_member { GROUPS[client.group()] } else { "" }.to_string(), ..Details::default() };
        let action = match (client.role, self.below(16)) {
            _ if is_member && !client.is_assigned => Action::Subscribe((0..STABLE_KEYS).collect()),
            (Role::Plain | Role::Transactional, draw) if draw == 0 || !client.is_assigned => {
                Action::Assign((0..STABLE_KEYS).chain([self.mortal]).filter(|_| self.below(2) == 0).collect())
            }
            (Role::Plain, 1..=2) => Action::Send(vec![self.send(self.mortal)]),
            (Role::Plain, 3..=10) => Action::Send((0..=self.below(3)).map(|_| self.stable_send()).collect()),
            (Role::Member | Role::Copier, 0..=1) => Action::Committed(Vec::new()),
            (Role::Member, 2..=6) => Action::Commit(client.positions.clone().into_iter().collect()),
            (Role::Plain | Role::Member, _) => Action::Poll(vec![Step::Poll(Vec::new())]),
            (Role::Transactional | Role::Copier, _) => Action::Txn(
                (0..=self.below(4))
                    .map(|_| if self.below(2) == 0 { self.stable_send() } else { Step::Poll(Vec::new()) })
                    .collect(),
            ),
        };
        self.begun += 1;
        self.record(client.process, Type::Invoke, action.clone(), details.clone());
        details.generation = client.generation.filter(|_| matches!(action, Action::Commit(_)));
        details.is_retried = self.below(50) == 0;
        let transaction = matches!(action, Action::Txn(_)).then(|| self.kafka.begin());
        client.work =
            Some(Work { action, details, ticks: 0, transaction, positions_before: client.positions.clone(), outcome: None });
    }

    fn stable_send(&mut self) -> Step {
        let key = self.below(STABLE_KEYS);
        self.send(key)
    }

    fn send(&mut self, key: Key) -> Step {
        self.values += 1;
        Step::Send { key, value: self.values, offset: None }
    }

    /// One tick of an operation. Returns the client that replaces this one after an unknown outcome.
    fn advance(&mut self, client: &mut Client, mut work: Work) -> Option<Client> {
        if let Some(outcome) = work.outcome {
            if outcome == Type::Fail && work.transaction.is_some() {
                (client.positions, client.generation) = (work.positions_before, None);
            }
            if !client.is_gone {
                self.record(client.process, outcome, work.action, work.details);
            }
            return None;
        }
        let is_late = matches!(work.action, Action::Send(_)) && !client.is_gone && self.below(60) == 0;
        if !is_late {
            self.step(client, &mut work);
            work.ticks += 1;
        }
        let may_time_out = if let Action::Txn(steps) = &work.action {
            work.ticks > steps.len()
        } else {
            matches!(work.action, Action::Send(_) | Action::Commit(_))
        };
        let gives_up = is_late || (may_time_out && !client.is_gone && self.below(40) == 0);
        if gives_up {
            client.is_gone = true;
            self.record(
                client.process,
                Type::Info,
                work.action.clone(),
                Details { error: "timed out".to_string(), ..work.details.clone() },
            );
        }
        client.work = Some(work);
        gives_up.then(|| self.client(client.role))
    }

    fn step(&mut self, client: &mut Client, work: &mut Work) {
        let group = client.group();
        let is_fenced = client.generation != Some(self.kafka.groups[group].generation);
        match &mut work.action {
            Action::Send(steps) | Action::Poll(steps) | Action::Txn(steps) if work.ticks < steps.len() => match &mut steps
                [work.ticks]
            {
                Step::Send { .. } if work.ticks == 0 && self.below(30) == 0 => self.end(work, Type::Fail),
                Step::Send { key, .. } if *key >= STABLE_KEYS && *key != self.mortal && !client.is_gone => {
                    self.end(work, Type::Fail)
                }
                // A request names its topic, so a late one reaches the successor.
                Step::Send { key, value, offset } => {
                    *offset =
                        Some(self.kafka.append(if *key < STABLE_KEYS { *key } else { self.mortal }, *value, work.transaction));
                }
                Step::Poll(polled) => {
                    if is_fenced && matches!(client.role, Role::Member | Role::Copier) && self.below(3) > 0 {
                        work.details.rebalanced = (0..STABLE_KEYS).collect();
                        (client.generation, client.positions) = self.kafka.join(group, client.process, STABLE_KEYS);
                    }
                    for (key, position) in &mut client.positions {
                        let most = self.below(8) as usize;
                        polled.extend(
                            Some((*key, self.kafka.read(*key, position, most))).filter(|(_, records)| !records.is_empty()),
                        );
                    }
                }
            },
            Action::Txn(steps) if work.ticks == steps.len() => {
                if self.below(8) == 0 || (client.role == Role::Copier && (is_fenced || !work.details.rebalanced.is_empty())) {
                    self.end(work, Type::Fail);
                } else if client.role == Role::Copier {
                    work.details.offsets = client.positions.clone().into_iter().collect();
                    self.kafka.groups[group].pending += 1;
                }
            }
            Action::Txn(_) => {
                let outcome = if self.below(10) == 0 { Type::Fail } else { Type::Ok };
                if client.role == Role::Copier {
                    self.kafka.groups[group].pending -= 1;
                    self.kafka.groups[group].offsets.extend(work.details.offsets.iter().copied().filter(|_| outcome == Type::Ok));
                    // The successor of a client that gave up must start at the committed offsets.
                    self.kafka.groups[group].generation += u64::from(client.is_gone);
                }
                self.end(work, outcome);
            }
            Action::Commit(_) if work.ticks == 0 => {}
            Action::Commit(_) if is_fenced => self.end(work, Type::Fail),
            Action::Commit(offsets) => {
                self.kafka.groups[group].offsets.extend(offsets.iter().copied());
                self.end(work, Type::Ok);
            }
            Action::Committed(offsets) => {
                *offsets = (0..STABLE_KEYS)
                    .map(|key| (key, self.kafka.groups[group].offsets.get(&key).copied().unwrap_or(-1)))
                    .collect();
                self.end(work, Type::Ok);
            }
            Action::Assign(keys) => {
                let start = |key: &Key| client.positions.get(key).copied().unwrap_or_else(|| (self.kafka.end(*key) - 9).max(0));
                client.positions = keys.iter().map(|key| (*key, start(key))).collect();
                client.is_assigned = true;
                self.end(work, Type::Ok);
            }
            Action::Send(_)
            | Action::Poll(_)
            | Action::Subscribe(_)
            | Action::CreateTopic(_)
            | Action::DeleteTopic(_)
            | Action::DeleteRecords(_)
            | Action::ReadToEnd(_)
            | Action::Other { .. } => {
                client.is_assigned = true;
                self.end(work, Type::Ok);
            }
        }
    }

    fn end(&mut self, work: &mut Work, outcome: Type) {
        work.outcome = Some(outcome);
        if let Some(transaction) = work.transaction {
            self.kafka.end_transaction(transaction, if outcome == Type::Ok { State::Committed } else { State::Aborted });
        }
    }

    fn finish(mut self) -> History {
        let keys: Vec<Key> = (0..STABLE_KEYS).chain([self.mortal]).collect();
        self.at_once(Action::Assign(keys.clone()), Details { seeks_to_beginning: true, ..Details::default() });
        for key in &keys {
            let Step::Send { value, .. } = self.send(*key) else { continue };
            let offset = Some(self.kafka.append(*key, value, None));
            self.at_once(Action::Send(vec![Step::Send { key: *key, value, offset }]), Details::default());
            let mut position = 0;
            while position < self.kafka.end(*key) {
                let records = self.kafka.read(*key, &mut position, 100);
                self.at_once(Action::Poll(vec![Step::Poll(vec![(*key, records)])]), Details::default());
            }
        }
        self.at_once(Action::ReadToEnd(keys), Details::default());
        self.history
    }
}

/// An action without its results.
fn invocation(action: &Action) -> Action {
    let mut action = action.clone();
    if let Action::Send(steps) | Action::Poll(steps) = &mut action {
        for step in steps {
            match step {
                Step::Send { offset, .. } => *offset = None,
                Step::Poll(polled) => polled.clear(),
            }
        }
    }
    action
}
