//! Tests Ottla with the Rust client `rdkafka`. It produces and consumes the records that `../../../README.md` prescribes for all
//! clients.

use ottla_clients::{Consume, Digest, Job, Login, PARTITIONS, Produce, RECORDS};
use rdkafka::admin::{AdminClient, AdminOptions, NewTopic, TopicReplication};
use rdkafka::client::DefaultClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::{KafkaError, KafkaResult};
use rdkafka::message::{Header, Headers, Message, OwnedHeaders};
use rdkafka::producer::{FutureProducer, FutureRecord};
use std::collections::BTreeMap;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(30);

#[tokio::main(flavor = "current_thread")]
async fn main() -> KafkaResult<()> {
    match Job::from_arguments() {
        Job::Produce(job) => produce(&job).await,
        Job::Consume(job) => consume(&job),
    }
}

fn with_login() -> ClientConfig {
    let mut config = ClientConfig::new();
    if let Some(login) = Login::from_environment() {
        config
            .set("security.protocol", "SASL_SSL")
            .set("ssl.ca.location", login.ca)
            .set("sasl.mechanism", "SCRAM-SHA-512")
            .set("sasl.username", login.user)
            .set("sasl.password", login.password);
    }
    config
}

async fn produce(job: &Produce) -> KafkaResult<()> {
    let mut config = with_login();
    config.set("bootstrap.servers", &job.bootstrap).set("acks", "all").set("enable.idempotence", "true").set("linger.ms", "5");
    let admin: AdminClient<DefaultClientContext> = config.create()?;
    let topic = NewTopic::new(&job.topic, PARTITIONS, TopicReplication::Fixed(3));
    for created in admin.create_topics([&topic], &AdminOptions::new()).await? {
        created.map_err(|(_, code)| KafkaError::AdminOp(code))?;
    }
    for codec in &job.codecs {
        let producer: FutureProducer = config.clone().set("compression.type", codec).create()?;
        let mut sent = Vec::new();
        for n in 0..RECORDS {
            let r = job.record(codec, n);
            let headers = r
                .headers
                .iter()
                .fold(OwnedHeaders::new(), |headers, (key, value)| headers.insert(Header { key, value: value.as_deref() }));
            let mut record: FutureRecord<'_, [u8], [u8]> =
                FutureRecord::to(&job.topic).partition(r.partition).timestamp(r.timestamp).headers(headers);
            record.key = r.key.as_deref();
            record.payload = r.value.as_deref();
            sent.push(producer.send_result(record).map_err(|(error, _)| error)?);
        }
        for delivery in sent {
            delivery.await.expect("the producer lives").map_err(|(error, _)| error)?;
        }
    }
    Ok(())
}

/// All records as the README has it below "The group".
fn consume(job: &Consume) -> KafkaResult<()> {
    let mut config = with_login();
    config
        .set("bootstrap.servers", &job.bootstrap)
        .set("group.id", &job.group)
        .set("group.protocol", &job.protocol)
        .set("auto.offset.reset", "earliest")
        // By itself, the library would also commit messages that it throws away when it drops the consumer.
        .set("enable.auto.offset.store", "false");
    if job.protocol == "classic" {
        config.set("heartbeat.interval.ms", "500").set("partition.assignment.strategy", "cooperative-sticky");
    }
    let mut reading = Reading::of(job, &config.create()?)?;
    let join = || -> KafkaResult<BaseConsumer> {
        let member: BaseConsumer = config.create()?;
        member.subscribe(&job.topics.iter().map(String::as_str).collect::<Vec<_>>())?;
        Ok(member)
    };
    let one = join()?;
    while !reading.is_read(1) {
        reading.add(0, &one)?;
    }
    one.pause(&one.assignment()?)?;
    let two = join()?;
    while reading.members[1] == 0 {
        reading.add(0, &one)?;
        reading.add(1, &two)?;
    }
    drop(one); // commits and leaves the group
    while !reading.is_read(3) {
        reading.add(1, &two)?;
    }
    drop(two);
    let three = join()?;
    while reading.left > 0 {
        reading.add(2, &three)?;
    }
    drop(three);
    reading.print();
    Ok(())
}

/// The records that all members of a group have read.
struct Reading {
    digests: BTreeMap<(String, i32), Digest>,
    records: i64,
    left: i64,
    members: [i64; 3],
    again: i64,
}

impl Reading {
    fn of(job: &Consume, client: &BaseConsumer) -> KafkaResult<Reading> {
        let mut reading = Reading { digests: BTreeMap::new(), records: 0, left: 0, members: [0; 3], again: 0 };
        for topic in &job.topics {
            for partition in 0..PARTITIONS {
                reading.records += client.fetch_watermarks(topic, partition, PATIENCE)?.1;
                reading.digests.insert((topic.clone(), partition), Digest::default());
            }
        }
        reading.left = reading.records;
        Ok(reading)
    }

    /// Takes up to 500 messages of a member, or waits a moment if there are none.
    fn add(&mut self, member: usize, consumer: &BaseConsumer) -> KafkaResult<()> {
        for _ in 0..500 {
            let Some(message) = consumer.poll(Duration::from_millis(100)) else { break };
            let m = message?;
            consumer.store_offset_from_message(&m)?;
            let digest = self.digests.get_mut(&(m.topic().to_owned(), m.partition())).expect("it is subscribed");
            assert!(m.offset() <= digest.count, "no member has read offset {} of {}-{}", digest.count, m.topic(), m.partition());
            if m.offset() < digest.count {
                self.again += 1;
                continue;
            }
            let headers: Vec<(&str, Option<&[u8]>)> =
                m.headers().into_iter().flat_map(|headers| headers.iter()).map(|h| (h.key, h.value)).collect();
            digest.add(m.offset(), m.timestamp().to_millis().unwrap_or(-1), m.key(), m.payload(), headers.into_iter());
            self.left -= 1;
            self.members[member] += 1;
        }
        Ok(())
    }

    fn is_read(&self, quarters: i64) -> bool {
        4 * (self.records - self.left) >= quarters * self.records
    }

    fn print(self) {
        for ((topic, partition), digest) in self.digests {
            digest.print(&topic, partition);
        }
        let [one, two, three] = self.members;
        println!("members {one} {two} {three} {}", self.again);
    }
}
