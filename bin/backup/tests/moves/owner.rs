//! [`Owner`]: sets the source up, runs its applications, and creates, changes and deletes topics and groups meanwhile.

use crate::agenda::MS;
use crate::clients::{self, Writer};
use crate::ledger::{BILLING, CLICKS, EDITION, Fact, KEYS, MORTAL, ORDERS, PAY, WORKERS};
use crate::query::{self, Query};
use crate::rights;
use crate::simulation::{Simulation, Spawned};
use crate::sites::{SOURCE, TARGET};
use ottla_base::protocol::ErrorCode;
use ottla_base::protocol::messages::{alter_share_group_offsets as alter_share, create_topics};
use ottla_client::{Client, Failure, Resource};
use std::rc::Rc;

const PARTITIONS_MAX: i64 = 3;

/// A drop kills the applications.
pub struct Owner {
    client: Client,
    _applications: Vec<Spawned>,
    pub query: Option<Query>,
}

/// A lost answer may turn a success into this error.
pub fn despite<T>(code: ErrorCode, outcome: Result<T, Failure>) -> Result<(), Failure> {
    outcome.map(drop).or_else(|failure| if failure.is(code) { Ok(()) } else { Err(failure) })
}

pub async fn create_topic(client: &mut Client, name: &str, shape: (i32, i16), settings: &[(&str, &str)]) -> Result<(), Failure> {
    use create_topics::request::{Configs, Topics};
    let configs = settings.iter().map(|&(name, value)| Configs { name: name.into(), value: Some(value.into()) }).collect();
    let topic =
        Topics { name: name.into(), num_partitions: shape.0, replication_factor: shape.1, configs, assignments: Vec::new() };
    despite(ErrorCode::TopicAlreadyExists, client.create_topic_async(topic).await)
}

impl Owner {
    /// Starts both clusters, and gives the source its first records.
    pub async fn start(it: &Rc<Simulation>, has_tiers: bool) -> Owner {
        let brokers = if it.chance(1, 4) { it.pick(&[[3, 1], [3, 1], [1, 3]]) } else { [1, 1] };
        it.sites.borrow_mut().start(SOURCE, brokers[0], has_tiers);
        it.sites.borrow_mut().start(TARGET, brokers[1], it.chance(1, 2));
        let mut owner = Owner { client: it.client(SOURCE), _applications: Vec::new(), query: None };
        let replicas = brokers[0].try_into().unwrap();
        let compacted = [
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", "0"),
            ("min.compaction.lag.ms", "0"),
            ("segment.ms", "300"),
            ("delete.retention.ms", it.pick(&["200", "86400000"])),
        ];
        let tiered: &[_] = if has_tiers { &[("remote.storage.enable", "true"), ("local.retention.bytes", "64")] } else { &[] };
        owner.create(it, ORDERS, (crate::statements::PARTITIONS, replicas), tiered).await;
        owner.create(it, PAY, (1, replicas), &[]).await;
        owner.create(it, KEYS, (1, replicas), &compacted).await;
        owner.create(it, CLICKS, (1, replicas), tiered).await;
        it.commit(&mut owner.client, BILLING, ORDERS, 0).await;
        for topic in owner.client.topics_async(None).await.unwrap().0 {
            it.ledger.borrow_mut().ids.insert(topic.name.to_string(), topic.id.0);
        }
        owner.start_workers().await;
        rights::create_user(&mut owner.client).await;
        if it.chance(1, 2) {
            toggle_right(it, &mut owner.client).await;
        }
        if it.chance(1, 4) {
            query::create_topics(&mut owner.client, replicas).await;
            owner.query = Some(Query::start(it, SOURCE, true));
        }
        owner._applications = vec![it.spawn(clients::transact(it.clone(), "first", true)), it.spawn(clients::click(it.clone()))];
        owner._applications.extend(it.chance(1, 3).then(|| it.spawn(clients::transact(it.clone(), "second", false))));
        owner._applications.extend(it.chance(1, 2).then(|| it.spawn(clients::work(it.clone()))));
        it.start_traffic(400 * MS, 3, false);
        it.sleep(400 * MS).await;
        owner.change(it).await;
        owner
    }

    async fn start_workers(&mut self) {
        let partitions = vec![alter_share::request::Partitions { partition_index: 0, start_offset: 0 }];
        let topics = vec![alter_share::request::Topics { topic_name: CLICKS.into(), partitions }];
        let request = alter_share::Request { group_id: WORKERS.into(), topics };
        let judge = |answer: alter_share::Response| {
            Failure::check(answer.error_code, None, String::new)?;
            Failure::check(answer.responses[0].partitions[0].error_code, None, String::new)
        };
        self.client.ask_coordinator_async(WORKERS, &request, judge).await.unwrap();
    }

    async fn create(&mut self, it: &Simulation, name: &'static str, shape: (i32, i16), settings: &[(&str, &str)]) {
        let edition = next_edition(it);
        let (text, facts) =
            (edition.to_string(), [(Fact::Edition(name), Some(edition)), (Fact::Partitions(name), Some(shape.0.into()))]);
        let settings = [settings, &[(EDITION, &text)]].concat();
        it.change(&facts, async || create_topic(&mut self.client, name, shape, &settings).await).await;
    }

    /// Makes one random change.
    pub async fn change(&mut self, it: &Simulation) {
        let (mortal, client) = (it.pick(&MORTAL), &mut self.client);
        let (latest, end) = (|fact| it.ledger.borrow().latest(fact), |topic| it.ledger.borrow().end(topic).unsigned_abs());
        let event = match it.below(11) {
            0..=3 if latest(Fact::Edition(mortal)).is_none() => {
                let replicas = it.pick(&[1, it.site(SOURCE).brokers.try_into().unwrap()]);
                self.create(it, mortal, (1, replicas), &[]).await;
                write(it, mortal, 0).await;
                "created topics"
            }
            0..=2 => {
                let facts = [(Fact::Edition(mortal), None), (Fact::Partitions(mortal), None)];
                let unknown = ErrorCode::UnknownTopicOrPartition;
                it.change(&facts, async || despite(unknown, client.delete_topic_async(mortal).await)).await;
                "deleted topics"
            }
            3 => {
                write(it, mortal, 0).await;
                "single writes"
            }
            4 if latest(Fact::Partitions(PAY)) < Some(PARTITIONS_MAX) => {
                let count = latest(Fact::Partitions(PAY)).unwrap() + 1;
                let (facts, count) = ([(Fact::Partitions(PAY), Some(count))], count.try_into().unwrap());
                let done = ErrorCode::InvalidPartitions;
                it.change(&facts, async || despite(done, client.create_partitions_async(PAY, count, None).await)).await;
                write(it, PAY, count - 1).await;
                "added partitions"
            }
            4 | 5 => {
                let edition = next_edition(it);
                let (topic, text) = (Resource::topic(PAY), edition.to_string());
                let facts = [(Fact::Edition(PAY), Some(edition))];
                it.change(&facts, async || client.alter_configs_async(&topic, &[(EDITION, Some(&text))]).await).await;
                "changed settings"
            }
            6 => {
                let start = it.below(end(PAY) + 1).cast_signed().max(latest(Fact::Start(PAY)).unwrap_or(0));
                let facts = [(Fact::Start(PAY), Some(start))];
                it.change(&facts, async || client.delete_records_async(PAY, 0, start).await.map(drop)).await;
                "deleted records"
            }
            7 => {
                let topic = it.pick(&[ORDERS, PAY]);
                it.commit(client, BILLING, topic, it.below(end(topic) + 1).cast_signed()).await;
                "moved groups"
            }
            8 => toggle_right(it, client).await,
            _ => {
                let facts = [ORDERS, PAY].map(|topic| (Fact::Offset(BILLING, topic), None));
                it.change(&facts, async || despite(ErrorCode::GroupIdNotFound, client.delete_group_async(BILLING).await)).await;
                "deleted groups"
            }
        };
        it.count(event);
    }
}

async fn toggle_right(it: &Simulation, client: &mut Client) -> &'static str {
    if it.ledger.borrow().latest(Fact::Right).is_some() {
        it.change(&[(Fact::Right, None)], async || rights::revoke(client).await).await;
        return "revoked rights";
    }
    it.change(&[(Fact::Right, Some(1))], async || rights::grant(client).await).await;
    "granted rights"
}

fn next_edition(it: &Simulation) -> i64 {
    1_000_000 + it.ledger.borrow_mut().next_value().cast_signed()
}

async fn write(it: &Simulation, topic: &'static str, partition: i32) {
    let edition = it.ledger.borrow().latest(Fact::Edition(topic)).filter(|_| MORTAL.contains(&topic));
    let mut records = it.draw_records(topic, partition, "owner");
    records.iter_mut().for_each(|record| record.edition = edition);
    Writer::new(it, SOURCE, None).write(it, records).await;
}
