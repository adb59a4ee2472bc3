//! Describes the Kafka requests and responses of a simulation in sentences. The module reads only their bytes, so it knows no
//! simulated client.
//!
//! The simulator's list of events shows the contents of requests only for some Kafka APIs. For any other request, the list shows
//! just the name of the API.

use super::batches::{self, batches};
use super::names::{Names, offsets, plural};
use crate::wire::decoded;
use bytes::Bytes;
use ottla_core::ids::TopicId;
use ottla_core::protocol::messages as api;
use ottla_core::protocol::{ApiKey, ErrorCode, Message, Reader, RequestHeader};

/// A sentence names so many partitions, and counts the others.
const PARTS_MAX: usize = 4;

/// A request in words.
#[derive(Debug)]
pub(crate) struct Request {
    key: ApiKey,
    version: i16,
    /// The object of "sends" or "receives".
    pub(crate) text: String,
    /// The partitions that it names.
    pub(crate) partitions: Vec<String>,
    /// The batches of a produce request.
    pub(crate) produced: Vec<Produced>,
    /// `acks=all` and the like, for a produce request.
    pub(crate) acks: String,
}

/// One batch of a produce request.
#[derive(Debug)]
pub(crate) struct Produced {
    pub(crate) partition: String,
    pub(crate) fingerprint: u32,
    pub(crate) records: i64,
}

/// A response in words.
#[derive(Debug, Default)]
pub(crate) struct Response {
    /// The name of the API, and the result.
    pub(crate) text: String,
    pub(crate) has_error: bool,
    /// For each partition of a produce request: the base offset, or the name of the error.
    pub(crate) answers: Vec<(String, Result<i64, String>)>,
    /// The batches of a fetch response.
    pub(crate) fetched: Vec<(String, Bytes)>,
}

impl Request {
    /// Reads a frame without its size. `None` if it has no header.
    pub(crate) fn read(frame: &[u8], names: &Names) -> Option<Request> {
        let mut reader = Reader::new(Bytes::copy_from_slice(frame));
        let RequestHeader { api_key: key, api_version: version, .. } = RequestHeader::decode(&mut reader).ok()?;
        let (text, acks) = (key.name().to_string(), String::new());
        let mut request = Request { key, version, text, partitions: Vec::new(), produced: Vec::new(), acks };
        if let Some(details) = request.details(&mut reader, names).filter(|details| !details.is_empty()) {
            request.text += &format!(" ({details})");
        }
        Some(request)
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "the name of any other API says enough")]
    fn details(&mut self, reader: &mut Reader, names: &Names) -> Option<String> {
        let version = self.version;
        macro_rules! body {
            ($module:ident) => {
                <api::$module::Request as Message>::decode(reader, version).ok()?
            };
        }
        let mut parts = Vec::new();
        match self.key {
            ApiKey::Produce => {
                let body = body!(produce);
                for topic in &body.topic_data {
                    for data in &topic.partition_data {
                        let partition = names.partition(&topic.name, TopicId(topic.topic_id.0), data.index);
                        for batch in batches(&data.records.clone().unwrap_or_default().into_bytes()) {
                            let (id, epoch) = (batch.header.producer_id, batch.header.producer_epoch);
                            let number = format!(", producer {id} epoch {epoch} sequence {}", batch.header.base_sequence);
                            let number = if id < 0 { "" } else { number.as_str() };
                            parts.push(format!("{} for {partition}{number}", plural(batch.records(), "record")));
                            let (fingerprint, records) = (batch.fingerprint(), batch.header.record_count.into());
                            self.produced.push(Produced { partition: partition.clone(), fingerprint, records });
                        }
                        self.partitions.push(partition);
                    }
                }
                self.acks = if body.acks < 0 { "acks=all".into() } else { format!("acks={}", body.acks) };
                return Some(format!("{}; {}", listed(&parts), self.acks));
            }
            ApiKey::Fetch => {
                for topic in body!(fetch).topics {
                    for part in &topic.partitions {
                        let partition = names.partition(&topic.topic, TopicId(topic.topic_id.0), part.partition);
                        parts.push(format!("{partition} from offset {}", part.fetch_offset));
                        self.partitions.push(partition);
                    }
                }
            }
            ApiKey::ListOffsets => {
                for topic in body!(list_offsets).topics {
                    for part in &topic.partitions {
                        let wanted = match part.timestamp {
                            -1 => "the latest offset".into(),
                            -2 => "the earliest offset".into(),
                            -3 => "the newest record".into(),
                            time => format!("time {time}"),
                        };
                        parts.push(format!("{wanted} of {}-{}", &*topic.name, part.partition_index));
                    }
                }
            }
            ApiKey::DeleteRecords => {
                for topic in body!(delete_records).topics {
                    let name = &*topic.name;
                    parts.extend(topic.partitions.iter().map(|p| format!("{name}-{} before {}", p.partition_index, p.offset)));
                }
            }
            ApiKey::OffsetCommit => {
                for topic in body!(offset_commit).topics {
                    let name = &*topic.name;
                    parts.extend(
                        topic.partitions.iter().map(|p| format!("{name}-{} at {}", p.partition_index, p.committed_offset)),
                    );
                }
            }
            ApiKey::CreateTopics => parts.extend(body!(create_topics).topics.iter().map(|topic| topic.name.to_string())),
            ApiKey::JoinGroup => parts.push(format!("group {}", &*body!(join_group).group_id)),
            ApiKey::LeaveGroup => parts.push(format!("group {}", &*body!(leave_group).group_id)),
            ApiKey::SyncGroup => parts.push(format!("generation {}", body!(sync_group).generation_id)),
            ApiKey::Heartbeat => parts.push(format!("generation {}", body!(heartbeat).generation_id)),
            ApiKey::ConsumerGroupHeartbeat => {
                parts.push(format!("member epoch {}", body!(consumer_group_heartbeat).member_epoch))
            }
            ApiKey::EndTxn => {
                let body = body!(end_txn);
                let how = if body.committed { "commit" } else { "abort" };
                parts.push(format!("{how}, producer {} epoch {}", body.producer_id, body.producer_epoch));
            }
            _ => {}
        }
        Some(listed(&parts))
    }

    /// Reads the response to this request.
    pub(crate) fn response(&self, frame: Bytes, names: &Names) -> Response {
        let mut response = Response::default();
        let parts = self.results(frame, names, &mut response).unwrap_or_else(|| vec!["bytes that no client can decode".into()]);
        let results = if parts.is_empty() { String::new() } else { format!(" ({})", listed(&parts)) };
        response.text = format!("the response to {}{results}", self.key.name());
        response
    }

    #[allow(clippy::wildcard_enum_match_arm, reason = "the name of any other API says enough")]
    fn results(&self, frame: Bytes, names: &Names, response: &mut Response) -> Option<Vec<String>> {
        macro_rules! body {
            ($module:ident) => {
                decoded::<api::$module::Request>(frame, self.version).ok()?
            };
        }
        // Each result is an error code, the part that it is about, and the words for a success.
        let mut results: Vec<(i16, String, String)> = Vec::new();
        let whole = |code: i16, success: String| (code, String::new(), success);
        let plain = |code: i16| whole(code, "ok".into());
        match self.key {
            ApiKey::Produce => {
                for topic in body!(produce).responses {
                    for part in &topic.partition_responses {
                        let partition = names.partition(&topic.name, TopicId(topic.topic_id.0), part.index);
                        let records = self.produced.iter().filter(|one| one.partition == partition).map(|one| one.records);
                        let range = offsets(part.base_offset, part.base_offset.saturating_add(records.sum()));
                        let answer = if part.error_code == 0 { Ok(part.base_offset) } else { Err(error(part.error_code)) };
                        response.answers.push((partition.clone(), answer));
                        results.push((part.error_code, partition, format!("acknowledged at {range}")));
                    }
                }
            }
            ApiKey::Fetch => {
                let body = body!(fetch);
                results.extend((body.error_code != 0).then(|| plain(body.error_code)));
                for topic in body.responses {
                    for part in topic.partitions {
                        let partition = names.partition(&topic.topic, TopicId(topic.topic_id.0), part.partition_index);
                        let data = part.records.unwrap_or_default().into_bytes();
                        let records = if data.is_empty() { "no records".into() } else { batches::describe(&data) };
                        response.fetched.push((partition.clone(), data));
                        results.push((part.error_code, partition, format!("{records}, high watermark {}", part.high_watermark)));
                    }
                }
            }
            ApiKey::ListOffsets => {
                let parts = body!(list_offsets).topics.into_iter().flat_map(|topic| topic.partitions);
                results.extend(parts.map(|part| whole(part.error_code, format!("offset {}", part.offset))));
            }
            ApiKey::OffsetForLeaderEpoch => {
                let parts = body!(offset_for_leader_epoch).topics.into_iter().flat_map(|topic| topic.partitions);
                results.extend(parts.map(|p| whole(p.error_code, format!("epoch {} ends at {}", p.leader_epoch, p.end_offset))));
            }
            ApiKey::DeleteRecords => {
                let parts = body!(delete_records).topics.into_iter().flat_map(|topic| topic.partitions);
                results.extend(parts.map(|part| whole(part.error_code, format!("log start {}", part.low_watermark))));
            }
            ApiKey::OffsetCommit => {
                results.extend(body!(offset_commit).topics.iter().flat_map(|t| &t.partitions).map(|p| plain(p.error_code)));
            }
            ApiKey::TxnOffsetCommit => {
                results.extend(body!(txn_offset_commit).topics.iter().flat_map(|t| &t.partitions).map(|p| plain(p.error_code)));
            }
            ApiKey::CreateTopics => results.extend(body!(create_topics).topics.iter().map(|topic| plain(topic.error_code))),
            ApiKey::DeleteTopics => results.extend(body!(delete_topics).responses.iter().map(|topic| plain(topic.error_code))),
            ApiKey::JoinGroup => {
                let body = body!(join_group);
                results.push(whole(body.error_code, format!("generation {}", body.generation_id)));
            }
            ApiKey::ConsumerGroupHeartbeat => {
                let body = body!(consumer_group_heartbeat);
                results.push(whole(body.error_code, format!("member epoch {}", body.member_epoch)));
            }
            ApiKey::InitProducerId => {
                let body = body!(init_producer_id);
                results.push(whole(body.error_code, format!("producer {} epoch {}", body.producer_id, body.producer_epoch)));
            }
            ApiKey::SyncGroup => results.push(plain(body!(sync_group).error_code)),
            ApiKey::Heartbeat => results.push(plain(body!(heartbeat).error_code)),
            ApiKey::LeaveGroup => results.push(plain(body!(leave_group).error_code)),
            ApiKey::AddOffsetsToTxn => results.push(plain(body!(add_offsets_to_txn).error_code)),
            ApiKey::EndTxn => results.push(plain(body!(end_txn).error_code)),
            _ => {}
        }
        response.has_error = results.iter().any(|(code, ..)| *code != 0);
        let words = |(code, part, success): (i16, String, String)| {
            format!("{part} {}", if code == 0 { success } else { error(code) }).trim_start().to_string()
        };
        let mut parts: Vec<String> = results.into_iter().map(words).collect();
        parts.dedup();
        Some(parts)
    }
}

fn error(code: i16) -> String {
    ErrorCode::from_code(code).map_or_else(|| format!("error {code}"), |error| error.name().to_string())
}

fn listed(parts: &[String]) -> String {
    let more = if parts.len() > PARTS_MAX { format!("; and {} more", parts.len() - PARTS_MAX) } else { String::new() };
    parts[..parts.len().min(PARTS_MAX)].join("; ") + &more
}
