//! Defines the messages between a broker and the active controller: heartbeats, requests and responses.
//!
//! Messages between brokers may be lost, repeated or late. So a broker repeats a request until its deadline, always with the same
//! [`RequestId`], and the active controller responds once the change is applied. A heartbeat repeats the whole registration of
//! its broker.
//!
//! The binary format of these messages is little-endian, with texts and lists as in [`super::command`]:
//! ```text
//! 0         1      2
//! +---------+------+-------
//! | version | kind | body by kind
//! | u8 = 1  | u8   |
//! +---------+------+-------
//! kind 1 request         id (u64, u64), request
//! kind 2 response        id (u64, u64), applied index u64, response
//! kind 3 not the leader  id (u64, u64)
//! kind 4 heartbeat       registration
//! kind 5 heartbeat       registration, profile. At level 0 a broker sends both kinds, because its leader may not know this one
//! kind 6 voters          directory u128, list of requests (see `plan_voters.rs`)
//! ```
//!
//! `request_bytes.rs` defines the binary format of the requests and responses inside these messages.

use super::bytes_io::{ByteReader, ByteWriter};
use super::command::{Registration, RequestId};
use super::plan_voters::VoterRequest;
use super::profile::Profile;
use super::request::{ControllerRequest, ControllerResponse};
use crate::ids::Index;
use bytes::Bytes;

const VERSION: u8 = 1;

/// One message between two controllers.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Message {
    /// To the leader.
    Request { id: RequestId, request: ControllerRequest },
    /// From the leader. It holds for a state to which `index` was applied.
    Response { id: RequestId, index: Index, response: ControllerResponse },
    /// The asked broker does not lead, or can't serve yet.
    NotLeader { id: RequestId },
    /// The registration of a live broker.
    Heartbeat(Registration),
    /// The same with its profile.
    FullHeartbeat(Registration, Profile),
    /// The replicas in this data folder ask for other voters.
    Voters { directory: u128, requests: Vec<VoterRequest> },
}

impl Message {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = ByteWriter::default();
        out.u8(VERSION);
        match self {
            Message::Request { id, request } => {
                out.u8(1);
                id.write(&mut out);
                request.write(&mut out);
            }
            Message::Response { id, index, response } => {
                out.u8(2);
                id.write(&mut out);
                out.u64(index.0);
                response.write(&mut out);
            }
            Message::NotLeader { id } => {
                out.u8(3);
                id.write(&mut out);
            }
            Message::FullHeartbeat(registration, profile) => {
                out.u8(5);
                registration.write(&mut out);
                profile.write(&mut out);
            }
            Message::Voters { directory, requests } => {
                out.u8(6);
                out.u128(*directory);
                out.list(requests, VoterRequest::write);
            }
            Message::Heartbeat(registration) => {
                out.u8(4);
                registration.write(&mut out);
            }
        }
        Bytes::from(out.0)
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Message> {
        let mut reader = ByteReader(bytes);
        let input = &mut reader;
        if input.u8()? != VERSION {
            return None;
        }
        let message = match input.u8()? {
            1 => Message::Request { id: RequestId::read(input)?, request: ControllerRequest::read(input)? },
            2 => {
                let (id, index) = (RequestId::read(input)?, Index(input.u64()?));
                Message::Response { id, index, response: ControllerResponse::read(input)? }
            }
            3 => Message::NotLeader { id: RequestId::read(input)? },
            4 => Message::Heartbeat(Registration::read(input)?),
            5 => Message::FullHeartbeat(Registration::read(input)?, Profile::read(input)?),
            6 => Message::Voters { directory: input.u128()?, requests: input.list(17, VoterRequest::read)? },
            _ => return None,
        };
        input.end()?;
        Some(message)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::{Change, Edit};
    use crate::controller::{
        ConfigChange, ConfigResource, ConfigTarget, CreatedTopic, Growth, ListenerEndpoint, NewTopic, Reassignment, Refusal,
        TopicCreation, TopicDeletion, TopicGrowth, TopicRef,
    };
    use crate::ids::{BrokerId, LeaderEpoch, TopicId};
    use crate::protocol::ErrorCode;
    use ottla_base::voters::{Quorum, Voter};
    use proptest::prelude::*;

    fn config_changes() -> Vec<ConfigChange> {
        let edits = [Edit::Set("v".into()), Edit::Delete, Edit::Append("a,b".into()), Edit::Subtract(String::new())];
        let edits = Change::Edit(edits.into_iter().map(|edit| ("k".to_string(), edit)).collect());
        let replace = Change::Replace(vec![("k".into(), "v".into())]);
        let other = [
            ConfigResource::Broker(BrokerId(1)),
            ConfigResource::AllBrokers,
            ConfigResource::ClientMetrics("m".into()),
            ConfigResource::Group("g".into()),
        ];
        let other = other.map(|resource| ConfigChange { target: ConfigTarget::Other(resource), change: replace.clone() });
        let mut changes = vec![ConfigChange { target: ConfigTarget::Topic("t".into()), change: edits }];
        changes.extend(other);
        changes
    }

    fn samples() -> Vec<Message> {
        let id = RequestId { incarnation: u64::MAX, number: 3 };
        let new_topic = NewTopic {
            name: "a".into(),
            partitions: -1,
            replication_factor: 2,
            assignments: vec![(0, vec![BrokerId(1), BrokerId(2)])],
            configs: vec![("retention.ms".into(), Some("1".into())), ("segment.ms".into(), None)],
        };
        let created =
            CreatedTopic { id: TopicId(7), partitions: 3, replication_factor: 1, configs: vec![("k".into(), "v".into())] };
        let refusal = Refusal::new(ErrorCode::TopicAlreadyExists, "there");
        let answer = |response| Message::Response { id, index: Index(9), response };
        let request = |request| Message::Request { id, request };
        use crate::ids::{LogId, Term};
        use ottla_base::voters::VoterChange::{Demote, Lost, Promote, Recovered, Settle, Unclean};
        let changes = [Promote(BrokerId(1)), Demote(BrokerId(2)), Settle(Term(4)), Unclean, Lost, Recovered];
        vec![
            request(ControllerRequest::CreateTopics {
                topics: vec![new_topic, NewTopic::default()],
                validate_only: true,
                timeout_ms: 0,
            }),
            request(ControllerRequest::DeleteTopics {
                topics: vec![TopicRef { name: None, id: TopicId(1) }, TopicRef { name: Some("x".into()), id: TopicId(0) }],
                timeout_ms: 0,
            }),
            request(ControllerRequest::AllocateProducerIds),
            request(ControllerRequest::DescribeQuorum),
            answer(ControllerResponse::Quorum(Quorum {
                leader: BrokerId(1),
                epoch: LeaderEpoch(2),
                high_watermark: 3,
                voters: vec![Voter { broker: BrokerId(4), log_end: 5, heard_ms: -1, caught_up_ms: 6 }],
            })),
            request(ControllerRequest::AlterConfigs { changes: config_changes(), validate_only: true }),
            request(ControllerRequest::CreatePartitions {
                topics: vec![
                    Growth { name: "a".into(), count: 4, assignments: Some(vec![vec![BrokerId(1)], vec![]]) },
                    Growth { name: "b".into(), count: -1, assignments: None },
                ],
                validate_only: false,
                timeout_ms: 0,
            }),
            answer(ControllerResponse::CreateTopics(vec![
                TopicCreation { name: "a".into(), result: Ok(created) },
                TopicCreation { name: "b".into(), result: Err(refusal.clone()) },
            ])),
            answer(ControllerResponse::DeleteTopics(vec![TopicDeletion {
                name: None,
                id: TopicId(1),
                refusal: Some(refusal.clone()),
            }])),
            answer(ControllerResponse::AlterConfigs(vec![None, Some(refusal.clone())])),
            answer(ControllerResponse::CreatePartitions(vec![TopicGrowth { name: "a".into(), refusal: Some(refusal.clone()) }])),
            request(ControllerRequest::Reassign {
                topics: vec![Reassignment {
                    name: "a".into(),
                    targets: vec![(0, Some(vec![BrokerId(2), BrokerId(1)])), (1, None)],
                }],
                allow_factor_change: true,
                timeout_ms: 0,
            }),
            answer(ControllerResponse::Reassign(vec![None, Some(refusal)])),
            answer(ControllerResponse::ProducerIds { first: 1000, length: 1000 }),
            answer(ControllerResponse::Failed(ErrorCode::RequestTimedOut)),
            Message::NotLeader { id },
            Message::Voters {
                directory: 5,
                requests: changes.map(|change| VoterRequest { log_id: LogId(7), epoch: 3, change }).into(),
            },
            Message::Heartbeat(Registration {
                id: BrokerId(1),
                incarnation: 2,
                endpoints: ListenerEndpoint::alone("h", 3),
                rack: Some("r".into()),
                directory: 4,
                epoch_max: LeaderEpoch(5),
            }),
        ]
    }

    #[test]
    fn brokers_of_the_previous_version_read_these_bytes() {
        let hex = |message: Message| message.encode().iter().map(|byte| format!("{byte:02x}")).collect::<String>();
        let id = RequestId { incarnation: 1, number: 2 };
        let ids = "01000000000000000200000000000000";
        let topics = vec![TopicRef { name: Some("x".into()), id: TopicId(5) }];
        let request = ControllerRequest::DeleteTopics { topics, timeout_ms: 7 };
        let topic = format!("01010078{:0<32}", "05");
        assert_eq!(hex(Message::Request { id, request }), format!("0101{ids}0201000000{topic}"));
        let response = ControllerResponse::ProducerIds { first: 1000, length: 1000 };
        let block = "e803000000000000e8030000";
        assert_eq!(hex(Message::Response { id, index: Index(9), response }), format!("0102{ids}090000000000000003{block}"));
    }

    #[test]
    fn a_message_comes_back_as_it_was() {
        for message in samples() {
            crate::golden::check("controller", &message.encode(), |bytes| Message::decode(&bytes).is_some());
            assert_eq!(Message::decode(&message.encode()), Some(message));
        }
    }

    #[test]
    fn cut_messages_are_dropped() {
        for message in samples() {
            let bytes = message.encode();
            for cut in 0..bytes.len() {
                assert_eq!(Message::decode(&bytes[..cut]), None, "{message:?} cut at {cut}");
            }
        }
    }

    proptest! {
        #[test]
        fn hostile_bytes_never_panic(sample in 0..samples().len(), at in any::<prop::sample::Index>(), byte in any::<u8>(), tail in prop::collection::vec(any::<u8>(), 0..64)) {
            let mut bytes = samples()[sample].encode().to_vec();
            let at = at.index(bytes.len());
            bytes[at] = byte;
            let _ = Message::decode(&bytes);
            bytes.truncate(at);
            bytes.extend(tail);
            let _ = Message::decode(&bytes);
        }
    }
}
