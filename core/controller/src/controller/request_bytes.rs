//! Encodes and decodes requests to the active controller, and its responses. The format must stay readable for brokers of the
//! previous Ottla release, for rolling upgrades.
//!
//! ```text
//! request:  u8 1 CreateTopics (list topics, validate only bool), 2 DeleteTopics (list), 3 AllocateProducerIds,
//!           4 AlterConfigs (list changes, validate only bool), 5 CreatePartitions (list growths, validate only bool),
//!           6 DescribeQuorum, 7 Reassign (list reassignments, allow factor change bool),
//!           8 SetController (broker i32, is voter bool), 9 Unregister (broker i32), 10 Finalize (level u16, validate only bool),
//!           11 EditAccess (edits list, filters list, is first bool; see `access_bytes.rs`)
//! response: u8 1 CreateTopics (list), 2 DeleteTopics (list), 3 ProducerIds (first i64, length i32), 4 Failed (i16),
//!           5 AlterConfigs (list option refusal), 6 CreatePartitions (list (name text, option refusal)),
//!           7 Quorum (leader i32, epoch i32, high watermark i64, list (broker i32, log end i64, heard i64, caught up i64)),
//!           8 Reassign (list option refusal), 9 Verdict (option refusal), 10 AccessEdited (list list acl)
//! change:   u8 1 topic (name text) or 2 other (see ConfigResource); u8 1 replace (list (name text, value text))
//!           or 2 edits (list (name text, u8 1 set (value text) 2 delete 3 append (items text) 4 subtract (items text)))
//! growth:   name text, count i32, assignments option list list i32
//! reassignment: name text, targets list (partition i32, replicas option list i32)
//! ```

use super::access_bytes::{read_acl, read_edits, read_filter, write_acl, write_edits, write_filter};
use super::bytes_io::{ByteReader, ByteWriter};
use super::config_resource::ConfigResource;
use super::plan_access::AccessChange;
use super::request::{
    ConfigChange, ConfigTarget, ControllerRequest, ControllerResponse, CreatedTopic, Growth, NewTopic, Reassignment, Refusal,
    TopicCreation, TopicDeletion, TopicGrowth, TopicRef,
};
use crate::config::{Change, Edit};
use crate::ids::{BrokerId, LeaderEpoch, TopicId};
use crate::protocol::ErrorCode;
use ottla_base::voters::{Quorum, Voter};

impl ControllerRequest {
    /// How many bytes it takes in a message.
    pub(super) fn bytes(&self) -> usize {
        let mut out = ByteWriter::default();
        self.write(&mut out);
        out.0.len()
    }

    pub(super) fn write(&self, out: &mut ByteWriter) {
        match self {
            ControllerRequest::CreateTopics { topics, validate_only, timeout_ms: _ } => {
                out.u8(1);
                out.list(topics, write_new_topic);
                out.bool(*validate_only);
            }
            ControllerRequest::DeleteTopics { topics, timeout_ms: _ } => {
                out.u8(2);
                out.list(topics, |out, topic| {
                    out.option(topic.name.as_deref(), ByteWriter::text);
                    out.u128(topic.id.0);
                });
            }
            ControllerRequest::AllocateProducerIds => out.u8(3),
            ControllerRequest::EditAccess(AccessChange { edits, filters, is_first }) => {
                out.u8(11);
                write_edits(out, edits);
                out.list(filters, write_filter);
                out.bool(*is_first);
            }
            ControllerRequest::DescribeQuorum => out.u8(6),
            ControllerRequest::SetController { broker, is_voter, timeout_ms: _ } => {
                out.u8(8);
                out.i32(broker.0);
                out.bool(*is_voter);
            }
            ControllerRequest::Unregister(broker) => {
                out.u8(9);
                out.i32(broker.0);
            }
            ControllerRequest::Finalize { level, validate_only } => {
                out.u8(10);
                out.u16(*level);
                out.bool(*validate_only);
            }
            ControllerRequest::AlterConfigs { changes, validate_only } => {
                out.u8(4);
                out.list(changes, write_config_change);
                out.bool(*validate_only);
            }
            ControllerRequest::CreatePartitions { topics, validate_only, timeout_ms: _ } => {
                out.u8(5);
                out.list(topics, write_growth);
                out.bool(*validate_only);
            }
            ControllerRequest::Reassign { topics, allow_factor_change, timeout_ms: _ } => {
                out.u8(7);
                out.list(topics, write_reassignment);
                out.bool(*allow_factor_change);
            }
        }
    }
    /// The timeout stays with the broker that asks, which gives up when it is over.
    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<ControllerRequest> {
        let timeout_ms = 0;
        Some(match input.u8()? {
            1 => {
                let (topics, validate_only) = (input.list(16, read_new_topic)?, input.bool()?);
                ControllerRequest::CreateTopics { topics, validate_only, timeout_ms }
            }
            2 => ControllerRequest::DeleteTopics { topics: input.list(17, read_topic_ref)?, timeout_ms },
            3 => ControllerRequest::AllocateProducerIds,
            4 => ControllerRequest::AlterConfigs { changes: input.list(6, read_config_change)?, validate_only: input.bool()? },
            5 => {
                let (topics, validate_only) = (input.list(7, read_growth)?, input.bool()?);
                ControllerRequest::CreatePartitions { topics, validate_only, timeout_ms }
            }
            6 => ControllerRequest::DescribeQuorum,
            7 => {
                let (topics, allow_factor_change) = (input.list(6, read_reassignment)?, input.bool()?);
                ControllerRequest::Reassign { topics, allow_factor_change, timeout_ms }
            }
            8 => ControllerRequest::SetController { broker: BrokerId(input.i32()?), is_voter: input.bool()?, timeout_ms },
            9 => ControllerRequest::Unregister(BrokerId(input.i32()?)),
            10 => ControllerRequest::Finalize { level: input.u16()?, validate_only: input.bool()? },
            11 => ControllerRequest::EditAccess(AccessChange {
                edits: read_edits(input)?,
                filters: input.list(8, read_filter)?,
                is_first: input.bool()?,
            }),
            _ => return None,
        })
    }
}

impl ControllerResponse {
    pub(super) fn write(&self, out: &mut ByteWriter) {
        match self {
            ControllerResponse::CreateTopics(creations) => {
                out.u8(1);
                out.list(creations, |out, creation| {
                    out.text(&creation.name);
                    match &creation.result {
                        Ok(topic) => {
                            out.u8(0);
                            write_created(out, topic);
                        }
                        Err(refusal) => {
                            out.u8(1);
                            write_refusal(out, refusal);
                        }
                    }
                });
            }
            ControllerResponse::DeleteTopics(deletions) => {
                out.u8(2);
                out.list(deletions, |out, deletion| {
                    out.option(deletion.name.as_deref(), ByteWriter::text);
                    out.u128(deletion.id.0);
                    out.option(deletion.refusal.as_ref(), write_refusal);
                });
            }
            ControllerResponse::ProducerIds { first, length } => {
                out.u8(3);
                out.i64(*first);
                out.i32(*length);
            }
            ControllerResponse::Failed(code) => {
                out.u8(4);
                out.i16(code.code());
            }
            ControllerResponse::AlterConfigs(verdicts) => {
                out.u8(5);
                out.list(verdicts, |out, refusal| out.option(refusal.as_ref(), write_refusal));
            }
            ControllerResponse::Reassign(verdicts) => {
                out.u8(8);
                out.list(verdicts, |out, refusal| out.option(refusal.as_ref(), write_refusal));
            }
            ControllerResponse::Verdict(refusal) => {
                out.u8(9);
                out.option(refusal.as_ref(), write_refusal);
            }
            ControllerResponse::AccessEdited(removed) => {
                out.u8(10);
                out.list(removed, |out, acls| out.list(acls, write_acl));
            }
            ControllerResponse::Quorum(quorum) => {
                out.u8(7);
                write_quorum(out, quorum);
            }
            ControllerResponse::CreatePartitions(growths) => {
                out.u8(6);
                out.list(growths, |out, growth| {
                    out.text(&growth.name);
                    out.option(growth.refusal.as_ref(), write_refusal);
                });
            }
        }
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<ControllerResponse> {
        match input.u8()? {
            1 => Some(ControllerResponse::CreateTopics(input.list(3, |input| {
                let name = input.text()?;
                let result = match input.u8()? {
                    0 => Ok(read_created(input)?),
                    1 => Err(read_refusal(input)?),
                    _ => return None,
                };
                Some(TopicCreation { name, result })
            })?)),
            2 => Some(ControllerResponse::DeleteTopics(input.list(18, |input| {
                Some(TopicDeletion {
                    name: input.option(ByteReader::text)?,
                    id: TopicId(input.u128()?),
                    refusal: input.option(read_refusal)?,
                })
            })?)),
            3 => {
                let (first, length) = (input.i64()?, input.i32()?);
                // An empty block would be asked for again and again.
                (first >= 0 && length > 0).then_some(ControllerResponse::ProducerIds { first, length })
            }
            4 => Some(ControllerResponse::Failed(ErrorCode::from_code(input.i16()?)?)),
            9 => Some(ControllerResponse::Verdict(input.option(read_refusal)?)),
            10 => Some(ControllerResponse::AccessEdited(input.list(4, |input| input.list(10, read_acl))?)),
            7 => Some(ControllerResponse::Quorum(read_quorum(input)?)),
            5 => Some(ControllerResponse::AlterConfigs(input.list(1, |input| input.option(read_refusal))?)),
            8 => Some(ControllerResponse::Reassign(input.list(1, |input| input.option(read_refusal))?)),
            6 => Some(ControllerResponse::CreatePartitions(
                input.list(3, |input| Some(TopicGrowth { name: input.text()?, refusal: input.option(read_refusal)? }))?,
            )),
            _ => None,
        }
    }
}

fn write_new_topic(out: &mut ByteWriter, topic: &NewTopic) {
    out.text(&topic.name);
    out.i32(topic.partitions);
    out.i16(topic.replication_factor);
    out.list(&topic.assignments, |out, (partition, replicas)| {
        out.i32(*partition);
        out.list(replicas, |out, broker| out.i32(broker.0));
    });
    out.list(&topic.configs, |out, (name, value)| {
        out.text(name);
        out.option(value.as_deref(), ByteWriter::text);
    });
}

fn read_new_topic(input: &mut ByteReader<'_>) -> Option<NewTopic> {
    Some(NewTopic {
        name: input.text()?,
        partitions: input.i32()?,
        replication_factor: input.i16()?,
        assignments: input.list(8, |input| Some((input.i32()?, input.list(4, |input| input.i32().map(BrokerId))?)))?,
        configs: input.list(3, |input| Some((input.text()?, input.option(ByteReader::text)?)))?,
    })
}

fn write_created(out: &mut ByteWriter, topic: &CreatedTopic) {
    out.u128(topic.id.0);
    out.i32(topic.partitions);
    out.i16(topic.replication_factor);
    out.list(&topic.configs, |out, (name, value)| {
        out.text(name);
        out.text(value);
    });
}

fn read_created(input: &mut ByteReader<'_>) -> Option<CreatedTopic> {
    Some(CreatedTopic {
        id: TopicId(input.u128()?),
        partitions: input.i32()?,
        replication_factor: input.i16()?,
        configs: input.list(4, |input| Some((input.text()?, input.text()?)))?,
    })
}

fn write_refusal(out: &mut ByteWriter, refusal: &Refusal) {
    out.i16(refusal.code.code());
    out.text(&refusal.message);
}

fn read_refusal(input: &mut ByteReader<'_>) -> Option<Refusal> {
    Some(Refusal { code: ErrorCode::from_code(input.i16()?)?, message: input.text()? })
}

fn read_topic_ref(input: &mut ByteReader<'_>) -> Option<TopicRef> {
    Some(TopicRef { name: input.option(ByteReader::text)?, id: TopicId(input.u128()?) })
}

fn write_config_change(out: &mut ByteWriter, change: &ConfigChange) {
    match &change.target {
        ConfigTarget::Topic(name) => {
            out.u8(1);
            out.text(name);
        }
        ConfigTarget::Other(resource) => {
            out.u8(2);
            resource.write(out);
        }
    }
    match &change.change {
        Change::Replace(values) => {
            out.u8(1);
            out.list(values, |out, (name, value)| {
                out.text(name);
                out.text(value);
            });
        }
        Change::Edit(edits) => {
            out.u8(2);
            out.list(edits, |out, (name, edit)| {
                out.text(name);
                write_edit(out, edit);
            });
        }
    }
}

fn read_config_change(input: &mut ByteReader<'_>) -> Option<ConfigChange> {
    let target = match input.u8()? {
        1 => ConfigTarget::Topic(input.text()?),
        2 => ConfigTarget::Other(ConfigResource::read(input)?),
        _ => return None,
    };
    let change = match input.u8()? {
        1 => Change::Replace(input.list(4, |input| Some((input.text()?, input.text()?)))?),
        2 => Change::Edit(input.list(3, |input| Some((input.text()?, read_edit(input)?)))?),
        _ => return None,
    };
    Some(ConfigChange { target, change })
}

fn write_edit(out: &mut ByteWriter, edit: &Edit) {
    let (kind, text) = match edit {
        Edit::Set(value) => (1, Some(value)),
        Edit::Delete => (2, None),
        Edit::Append(items) => (3, Some(items)),
        Edit::Subtract(items) => (4, Some(items)),
    };
    out.u8(kind);
    if let Some(text) = text {
        out.text(text);
    }
}

fn read_edit(input: &mut ByteReader<'_>) -> Option<Edit> {
    match input.u8()? {
        1 => input.text().map(Edit::Set),
        2 => Some(Edit::Delete),
        3 => input.text().map(Edit::Append),
        4 => input.text().map(Edit::Subtract),
        _ => None,
    }
}

fn write_growth(out: &mut ByteWriter, growth: &Growth) {
    out.text(&growth.name);
    out.i32(growth.count);
    out.option(growth.assignments.as_ref(), |out, lists| {
        out.list(lists, |out, replicas| out.list(replicas, |out, broker| out.i32(broker.0)));
    });
}

fn read_growth(input: &mut ByteReader<'_>) -> Option<Growth> {
    let (name, count) = (input.text()?, input.i32()?);
    let lists = |input: &mut ByteReader<'_>| input.list(4, |input| input.list(4, |input| input.i32().map(BrokerId)));
    Some(Growth { name, count, assignments: input.option(lists)? })
}

fn write_reassignment(out: &mut ByteWriter, topic: &Reassignment) {
    out.text(&topic.name);
    out.list(&topic.targets, |out, (partition, replicas)| {
        out.i32(*partition);
        out.option(replicas.as_ref(), |out, replicas| out.list(replicas, |out, broker| out.i32(broker.0)));
    });
}

fn read_reassignment(input: &mut ByteReader<'_>) -> Option<Reassignment> {
    let replicas = |input: &mut ByteReader<'_>| input.list(4, |input| input.i32().map(BrokerId));
    Some(Reassignment { name: input.text()?, targets: input.list(5, |input| Some((input.i32()?, input.option(replicas)?)))? })
}

fn write_quorum(out: &mut ByteWriter, quorum: &Quorum) {
    out.i32(quorum.leader.0);
    out.i32(quorum.epoch.0);
    out.i64(quorum.high_watermark);
    out.list(&quorum.voters, |out, voter| {
        out.i32(voter.broker.0);
        out.i64(voter.log_end);
        out.i64(voter.heard_ms);
        out.i64(voter.caught_up_ms);
    });
}

fn read_quorum(input: &mut ByteReader<'_>) -> Option<Quorum> {
    Some(Quorum {
        leader: BrokerId(input.i32()?),
        epoch: LeaderEpoch(input.i32()?),
        high_watermark: input.i64()?,
        voters: input.list(28, |input| {
            let (broker, log_end) = (BrokerId(input.i32()?), input.i64()?);
            Some(Voter { broker, log_end, heard_ms: input.i64()?, caught_up_ms: input.i64()? })
        })?,
    })
}
