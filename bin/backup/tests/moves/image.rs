//! [`Image`]: all that a consumer can see of a cluster at rest. It shares no code with the commands.

use crate::ledger::{BILLING, COPIER, EDITION, READER, WORKERS};
use crate::simulation::{Simulation, Verdict};
use ottla_base::protocol::messages::{describe_share_group_offsets as describe_share, offset_fetch};
use ottla_base::protocol::{ErrorCode, Text};
use ottla_client::{Client, EARLIEST, Failure, Flow, Target, TopicPartition};
use ottla_client_core::{fetch, offsets};
use ottla_core::{api::SHARE_COUNTS, config::IMPORT_SETTING};
use std::collections::BTreeMap;

pub struct Log {
    /// The offset, the key and the value of each committed record.
    pub records: Vec<(i64, String, Option<String>)>,
    pub end: i64,
    pub has_open_transaction: bool,
}

pub struct Topic {
    pub id: u128,
    pub partitions: i32,
    pub edition: i64,
    /// Its origin, while it refuses producers.
    pub import: Option<String>,
}

pub struct Image {
    pub topics: BTreeMap<String, Topic>,
    /// The partitions of the open topics.
    pub logs: BTreeMap<String, Vec<Log>>,
    /// The offset in partition 0 with its metadata, by group and topic.
    pub offsets: BTreeMap<(&'static str, String), (i64, String)>,
}

fn unreadable(failure: Failure) -> String {
    format!("a cluster without faults can't be read: {failure}")
}

pub async fn read_topics(client: &mut Client) -> Verdict<BTreeMap<String, Topic>> {
    let read = async |client: &mut Client| {
        let mut listed = client.topics_async(None).await?.0;
        listed.retain(|topic| !topic.is_internal);
        let names = Vec::from_iter(listed.iter().map(|topic| topic.name.as_str()));
        let described = client.configs_of_topics_async(&names, &[EDITION.into(), IMPORT_SETTING.into()]).await?;
        let topics = listed.iter().zip(described).map(|(topic, described)| {
            Failure::check(described.error_code, None, String::new)?;
            let setting = |name| described.configs.iter().find(|it| it.name == name).and_then(|it| it.value.as_deref());
            let (edition, import) = (setting(EDITION).unwrap().parse().unwrap(), setting(IMPORT_SETTING).map(str::to_owned));
            let partitions = topic.partitions.len().try_into().unwrap();
            Ok((topic.name.to_string(), Topic { id: topic.id.0, partitions, edition, import }))
        });
        topics.collect()
    };
    client.persist_async(read).await.map_err(unreadable)
}

pub async fn read_log(client: &mut Client, topic: &str, partition: i32) -> Verdict<Log> {
    let at = TopicPartition::new(&topic.into(), partition);
    let options = fetch::Options { is_committed: true, wait_ms: 0, bytes: 1 << 20, partition_bytes: 1 << 20 };
    let read = async |client: &mut Client| {
        let (leader, mut records) = (client.leader_async(topic, partition).await?, Vec::new());
        let mut next = client.places_at_async(leader, std::slice::from_ref(&at), EARLIEST).await?.remove(&at).unwrap()?.offset;
        loop {
            let asked = [(at.clone(), next)];
            let answer = client.ask_async(Target::Broker(leader), &fetch::request(&asked, options)).await?;
            let mut fetched = fetch::read(answer, &asked)?.remove(0).1?;
            while let Some(batch) = fetched.next_batch()? {
                batch.walk(&at, 1 << 20, &mut next, &mut |found| {
                    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
                    records.push((found.offset, text(found.record.key.unwrap()), found.record.value.map(text)));
                    Flow::More
                })?;
            }
            if next >= fetched.last_stable_offset {
                let end = fetched.high_watermark;
                return Ok(Log { records, end, has_open_transaction: fetched.last_stable_offset < end });
            }
        }
    };
    client.persist_async(read).await.map_err(unreadable)
}

/// The offsets of a consumer group in the partitions 0, with their metadata.
pub async fn read_offsets(client: &mut Client, group: &str) -> Verdict<BTreeMap<String, (i64, String)>> {
    let judge = |answer: offset_fetch::Response| {
        offsets::read_committed(group, &answer)?;
        let all = answer.groups[0].topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one)));
        let known = all.filter(|(_, one)| one.partition_index == 0 && one.committed_offset >= 0);
        Ok(known
            .map(|(topic, one)| (topic.name.to_string(), (one.committed_offset, one.metadata.as_deref().unwrap_or("").into())))
            .collect())
    };
    client.ask_coordinator_async(group, &offsets::committed_request(group, None), judge).await.map_err(unreadable)
}

async fn read_share_offsets(client: &mut Client) -> Verdict<Vec<(String, i64)>> {
    let group = |id| describe_share::request::Groups { group_id: Text::from(id), topics: None };
    let request = describe_share::Request { groups: [WORKERS, SHARE_COUNTS].map(group).into() };
    let judge = |answer: describe_share::Response| {
        let group = &answer.groups[0];
        crate::owner::despite(ErrorCode::GroupIdNotFound, Failure::check(group.error_code, None, String::new))?;
        let starts = group.topics.iter().map(|topic| {
            Failure::check(topic.partitions[0].error_code, None, String::new)?;
            Ok((topic.topic_name.to_string(), topic.partitions[0].start_offset))
        });
        starts.collect()
    };
    client.ask_coordinator_async(WORKERS, &request, judge).await.map_err(unreadable)
}

impl Image {
    /// Reads the records of only the chosen topics.
    pub async fn read(it: &Simulation, site: usize, is_chosen: impl Fn(&str) -> bool) -> Verdict<Image> {
        let client = &mut it.client(site);
        let mut image = Image { topics: read_topics(client).await?, logs: BTreeMap::new(), offsets: BTreeMap::new() };
        for (name, topic) in image.topics.iter().filter(|(name, topic)| topic.import.is_none() && is_chosen(name)) {
            for partition in 0..topic.partitions {
                let log = read_log(client, name, partition).await?;
                image.logs.entry(name.clone()).or_default().push(log);
            }
        }
        for group in [COPIER, READER, BILLING] {
            image.offsets.extend(read_offsets(client, group).await?.into_iter().map(|(topic, offset)| ((group, topic), offset)));
        }
        let starts = read_share_offsets(client).await?.into_iter();
        image.offsets.extend(starts.map(|(topic, start)| ((WORKERS, topic), (start, String::new()))));
        Ok(image)
    }
}
