//! Generates random topics, clients and operations for the four workloads: appends, consumer groups, transactions, and recreated
//! topics. Together the workloads have about 150 operations a second.
//!
//! The generator adds clients in pairs, so that both Kafka's Java client and librdkafka play each role. Generated names contain
//! the random seed, because successive test rounds on one cluster would otherwise share groups and transactional ids.

use super::Kind;
use crate::dice::Dice;
use clap::ValueEnum;
use ottla_plan::time::SECOND;
use ottla_plan::{Acks, Client, ClientKind, Fate, Operation, OperationKind, Plan, Sharing, Topic};

const MS: u64 = 1_000;
const PARTITIONS: u64 = 3;

/// Adds topics, clients and operations for so many seconds to a plan.
pub fn draw(dice: &mut Dice, seconds: u64, kinds: &[Kind], plan: &mut Plan) {
    let mut drawing = Drawing { dice, end: seconds * SECOND, plan };
    for kind in Kind::value_variants().iter().filter(|kind| kinds.contains(kind)) {
        match kind {
            Kind::Append => drawing.append(),
            Kind::Groups => drawing.groups(),
            Kind::Transactions => drawing.transactions(),
            Kind::Topics => drawing.topics(),
        }
    }
}

struct Drawing<'a> {
    dice: &'a mut Dice,
    end: u64,
    plan: &'a mut Plan,
}

impl Drawing<'_> {
    /// Most sends are single records. The bursts put five batches in flight, which is all that a broker must remember.
    fn append(&mut self) {
        let topic = self.topic("append");
        for timeout_us in [SECOND, 3 * SECOND] {
            let producer = self.client(ClientKind::Idempotent { timeout_us, sequence: 0 });
            self.repeat(producer, 70 * MS, &|dice| {
                let batches = if dice.chance(50) { dice.between(5, 7) } else { 1 };
                produce(dice, &topic, batches)
            });
        }
        self.readers(&topic);
    }

    fn groups(&mut self) {
        let topic = self.topic("groups");
        // Members with the cooperative assignor all have the library of the first. So its number is even or odd by chance.
        for _ in 0..self.dice.between(1, 2) {
            self.producer(&topic, 120 * MS);
        }
        let sharing = *self.dice.pick(&[Sharing::Eager, Sharing::Cooperative, Sharing::Assigned]);
        for _ in 0..3 {
            let (group, topics, is_static) = (self.name("readers"), vec![topic.clone()], self.dice.chance(20));
            let member = self.client(ClientKind::Member {
                group,
                topics,
                sharing,
                is_static,
                session_us: 3 * SECOND,
                rebalance_us: 5 * SECOND,
            });
            self.add(0, member, OperationKind::Join {});
            let mut at = 0;
            while at < self.end {
                at += self.dice.between(50, 200) * MS;
                let (kind, away_us) = match self.dice.below(400) {
                    0 => (OperationKind::Crash {}, SECOND),
                    1 | 2 => (OperationKind::Leave {}, 2 * SECOND),
                    3 => (OperationKind::Pause { us: 6 * SECOND }, 6 * SECOND),
                    4..=6 => (OperationKind::CommitStale {}, 0),
                    7..=80 => (OperationKind::Commit {}, 0),
                    _ => (OperationKind::Poll {}, 0),
                };
                self.add(at, member, kind);
                if away_us > 0 {
                    at += away_us;
                    self.add(at, member, OperationKind::Join {});
                }
            }
        }
    }

    /// Two programs consume their own topic exactly once. Each has a twin that fences it now and then.
    fn transactions(&mut self) {
        let topic = self.topic("transactions");
        for (program, gap_us) in [("one", 200 * MS), ("two", 200 * MS), ("two", 15 * SECOND), ("one", 15 * SECOND)] {
            let id = self.name(program);
            let client = self.client(ClientKind::Transactional { id, timeout_us: 4 * SECOND, has_old_protocol: false });
            self.repeat(client, gap_us, &|dice| OperationKind::Transaction {
                topic: topic.clone(),
                partition: dice.below(PARTITIONS) as i32,
                others: dice.below(PARTITIONS),
                batches: 1,
                records: dice.between(1, 3),
                bytes: 100,
                has_offset: dice.chance(70),
                fate: match dice.below(400) {
                    0 => Fate::TimeOut,
                    1..=4 => Fate::Crash,
                    5..=60 => Fate::Abort,
                    _ => Fate::Commit,
                },
            });
        }
        self.readers(&topic);
    }

    fn topics(&mut self) {
        let topic = self.topic("recreated");
        for _ in 0..2 {
            let client =
                self.client(ClientKind::Plain { timeout_us: 3 * SECOND, has_sessions: false, has_epochs_by_name: false });
            self.repeat(client, 200 * MS, &|dice| {
                let partition = dice.below(PARTITIONS) as i32;
                match dice.below(100) {
                    0 => OperationKind::RecreateTopic { topic: topic.clone() },
                    1..=50 => produce(dice, &topic, 1),
                    _ => OperationKind::Fetch {
                        topic: topic.clone(),
                        partition,
                        bytes: 20_000,
                        others: 0,
                        rewinds: dice.chance(5),
                    },
                }
            });
        }
    }

    fn producer(&mut self, topic: &str, gap_us: u64) {
        let producer = self.client(ClientKind::Idempotent { timeout_us: 3 * SECOND, sequence: 0 });
        self.repeat(producer, gap_us, &|dice| produce(dice, topic, 1));
    }

    fn readers(&mut self, topic: &str) {
        for _ in 0..2 {
            let reader = self.client(ClientKind::ReadCommitted {});
            for second in 0..self.end / SECOND {
                self.add(second * SECOND, reader, OperationKind::Consume { topic: topic.to_string(), us: SECOND });
            }
        }
    }

    fn name(&self, word: &str) -> String {
        format!("{word}-{:x}", self.plan.seed & 0xff_ffff)
    }

    fn topic(&mut self, word: &str) -> String {
        self.plan.topics.push(Topic::new(&self.name(word), PARTITIONS, self.plan.brokers().min(3) as u64));
        self.name(word)
    }

    fn client(&mut self, kind: ClientKind) -> usize {
        let id = self.plan.clients.iter().map(|client| client.id + 1).max().unwrap_or(0);
        self.plan.clients.push(Client { id, kind });
        id
    }

    /// Adds operations until the end, with this mean gap.
    fn repeat(&mut self, client: usize, gap_us: u64, kind: &dyn Fn(&mut Dice) -> OperationKind) {
        let mut at = 0;
        while at < self.end {
            at += self.dice.between(1, 2 * gap_us / MS) * MS;
            let kind = kind(self.dice);
            self.add(at, client, kind);
        }
    }

    fn add(&mut self, at: u64, client: usize, kind: OperationKind) {
        if at < self.end {
            self.plan.operations.push(Operation { at, client, kind, dice: self.dice.below(1 << 16) });
        }
    }
}

fn produce(dice: &mut Dice, topic: &str, batches: u64) -> OperationKind {
    let partition = dice.below(PARTITIONS) as i32;
    OperationKind::Produce {
        topic: topic.to_string(),
        partition,
        acks: Acks::All,
        batches,
        records: 1,
        bytes: 100,
        others: 0,
        retries: 0,
    }
}
