//! Defines the controller's *commands* (Kafka's metadata records) and their binary format.
//!
//! A command contains the results of a decision, so that every broker applies it in the same way. The active controller has
//! already chosen the topic ids, the replicas and the blocks of producer ids. [`super::ClusterState::apply`] decides whether a
//! command is legal.
//!
//! The binary format of a command is little-endian. A text is its length (u16) and UTF-8, a list is its length (u32) and its
//! items, and an option is the byte 0, or the byte 1 and the value:
//! ```text
//! 0         1      2                10               18
//! +---------+------+----------------+----------------+----------
//! | version | kind | proposer term  | proposal       | body
//! | u8 = 1  | u8   | u64            | u64            | by kind
//! +---------+------+----------------+----------------+----------
//! kind 1 RegisterBroker   broker i32, incarnation u64, host text, port u16, rack option text, directory u128:
//!                         of the listener PLAINTEXT; only in logs of earlier versions
//! kind 2 FenceBroker      broker i32, incarnation u64
//! kind 3 CreateTopic      name text, id u128, configs list (name text, value text),
//!                         partitions list (log u64, replicas list i32), incarnation u64, number u64
//! kind 4 DeleteTopic      id u128, incarnation u64, number u64
//! kind 5 ProducerIdBlock  broker i32, first i64, length i32
//! kind 6 SetTopicConfigs  id u128, configs list (name text, value text)
//! kind 7 SetConfigs       resource (see ConfigResource), configs list (name text, value text)
//! kind 8 AddPartitions    id u128, partitions list (log u64, replicas list i32), incarnation u64, number u64
//! kind 9 RegisterBroker   broker i32, incarnation u64, endpoints list (listener text, host text, port u16),
//!                         rack option text, directory u128: only in logs of earlier versions
//! kind 10 OrderReplicas   id u128, orders list (partition i32, replicas list i32)
//! kind 11 EditTopicConfigs id u128, edits list (name text, value option text)
//! kind 12 EditConfigs     resource (see ConfigResource), edits list (name text, value option text)
//! kind 13 RegisterBroker  as kind 9, then highest leader epoch i32
//! kind 16 BeginCluster    birth u64
//! kind 17 Finalize        level u16, voters list i32
//! From level 1 on:
//! kind 18 SetProfile      broker i32, profile (see Profile)
//! kind 19 Assign          list (log u64, assignment (see Assignment))
//! kind 20 UnregisterBroker broker i32
//! From level 2 on:
//! kind 21 EditAccess      edits list (see `access_bytes.rs`), incarnation u64, number u64
//! From level 6 on:
//! kind 22 Pin             logs list u64
//! ```
//! The kind numbers 14 and 15 are unused, so a new command (metadata record) may take them.
//!
//! Each command (metadata record) carries a Raft term and a proposal number, by which the active controller recognises its own
//! commands when they are committed. Every broker ignores a command of an unknown version or kind. So a later release of Ottla
//! must not write a new kind before all brokers support it.

use super::access_bytes;
use super::assignment::Assignment;
use super::bytes_io::{ByteReader, ByteWriter};
use super::config_resource::ConfigResource;
use super::profile::Profile;
use crate::ids::{BrokerId, ClusterBirth, LeaderEpoch, LogId, Term, TopicId};
use crate::security::AccessEdit;
use bytes::Bytes;

const VERSION: u8 = 1;

/// One replicated change of the cluster.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// A broker registers, which unfences it.
    RegisterBroker(Registration),
    /// A broker has sent no heartbeat for too long.
    FenceBroker {
        /// Its id.
        id: BrokerId,
        /// The life that was silent. The command does not fence a later life.
        incarnation: u64,
    },
    /// A topic with all its partitions.
    CreateTopic {
        /// Its name.
        name: String,
        /// Its id, drawn by the leader.
        id: TopicId,
        /// Overrides, checked by the leader; ascending by name.
        configs: Vec<(String, String)>,
        /// Partition 0 first.
        partitions: Vec<NewPartition>,
        /// Which request asked for it, so that a repeated request finds its own work.
        origin: RequestId,
    },
    /// Deletes a topic with its logs.
    DeleteTopic {
        /// Its id.
        id: TopicId,
        /// Which request asked for it.
        origin: RequestId,
    },
    /// `length` producer ids from `first` on belong to `broker`.
    ProducerIdBlock {
        /// The owner.
        broker: BrokerId,
        /// First id.
        first: i64,
        /// How many.
        length: i32,
    },
    /// These are all overrides of a topic. Read from the logs of earlier versions; a change is written as
    /// [`Command::EditTopicConfigs`].
    SetTopicConfigs {
        /// Its id.
        id: TopicId,
        /// Checked by the leader; ascending by name.
        configs: Vec<(String, String)>,
    },
    /// These are all settings of a resource that is no topic. Read from the logs of earlier versions; a change is written as
    /// [`Command::EditConfigs`].
    SetConfigs {
        /// Whose.
        resource: ConfigResource,
        /// Checked by the leader; ascending by name.
        configs: Vec<(String, String)>,
    },
    /// Some overrides of a topic get another value, or none; the others stay.
    EditTopicConfigs {
        /// Its id.
        id: TopicId,
        /// Checked by the leader; ascending by name.
        edits: Vec<(String, Option<String>)>,
    },
    /// Some settings of a resource that is no topic get another value, or none; the others stay.
    EditConfigs {
        /// Whose.
        resource: ConfigResource,
        /// Checked by the leader; ascending by name.
        edits: Vec<(String, Option<String>)>,
    },
    /// A topic gets more partitions.
    AddPartitions {
        /// Its id.
        id: TopicId,
        /// The added ones, in order.
        partitions: Vec<NewPartition>,
        /// Which request asked for it, so that a repeated request finds its own work.
        origin: RequestId,
    },
    /// Partitions of a topic have their replicas in another order; they stay the same ones.
    OrderReplicas {
        /// The topic's id.
        id: TopicId,
        /// Partitions and all their replicas, the preferred leader first.
        orders: Vec<(i32, Vec<BrokerId>)>,
    },
    /// The cluster's birth number, drawn by its first leader. Only the first such command has an effect.
    BeginCluster(ClusterBirth),
    /// The cluster uses the formats of this level from now on.
    Finalize {
        /// The level.
        level: u16,
        /// The voters with which the controller's log began.
        voters: Vec<BrokerId>,
    },
    /// A process has this profile.
    SetProfile(BrokerId, Profile),
    /// Logs have their next assignments.
    Assign(Vec<(LogId, Assignment)>),
    /// A broker leaves the cluster for good.
    UnregisterBroker(BrokerId),
    /// A person has chosen the replicas of these logs.
    Pin(Vec<LogId>),
    /// Changes ACLs, users, tokens or quotas.
    EditAccess {
        /// In order.
        edits: Vec<AccessEdit>,
        /// Which request asked for it, so that a repeated request changes nothing.
        origin: RequestId,
    },
}

/// How a broker presents itself; a heartbeat repeats it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Registration {
    /// Its id.
    pub id: BrokerId,
    /// Drawn at the start of each life.
    pub incarnation: u64,
    /// Where clients reach it, by listener; not empty.
    pub endpoints: Vec<ListenerEndpoint>,
    /// Rack, if any.
    pub rack: Option<String>,
    /// Id of its data folder; 0 as long as folders have none.
    pub directory: u128,
    /// No partition has had a leader epoch above this one as far as this broker knows, with room for some elections to come.
    pub epoch_max: LeaderEpoch,
}

/// The address of one listener of a broker. Listeners have the same names on all brokers. A client gets the addresses of the
/// listener by which it came.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ListenerEndpoint {
    /// Name, in capitals.
    pub name: String,
    /// What clients connect to.
    pub host: String,
    /// And its port.
    pub port: u16,
}

impl ListenerEndpoint {
    /// Kafka's name for a listener unless it has another.
    pub const PLAINTEXT: &'static str = "PLAINTEXT";

    /// The endpoints of a broker with one listener of Kafka's name.
    #[must_use]
    pub fn alone(host: impl Into<String>, port: u16) -> Vec<ListenerEndpoint> {
        vec![ListenerEndpoint { name: Self::PLAINTEXT.to_string(), host: host.into(), port }]
    }
}

/// A partition's raft group and its replicas, the preferred leader first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct NewPartition {
    /// The log.
    pub log_id: LogId,
    /// The replicas.
    pub replicas: Vec<BrokerId>,
}

/// The id of a request of a broker, which no other request ever has: the life of the broker, and the request's number in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct RequestId {
    /// Incarnation of the asking broker's life.
    pub incarnation: u64,
    /// From 0.
    pub number: u64,
}

/// Which proposal of which leader a command is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct ProposalId {
    /// The leader's term.
    pub term: Term,
    /// From 0 in each term.
    pub number: u64,
}

impl Command {
    /// Its bytes.
    #[must_use]
    pub fn encode(&self, proposal: ProposalId) -> Bytes {
        let mut out = ByteWriter::default();
        out.u8(VERSION);
        out.u8(match self {
            Command::RegisterBroker(_) => 13,
            Command::FenceBroker { .. } => 2,
            Command::CreateTopic { .. } => 3,
            Command::DeleteTopic { .. } => 4,
            Command::ProducerIdBlock { .. } => 5,
            Command::SetTopicConfigs { .. } => 6,
            Command::SetConfigs { .. } => 7,
            Command::AddPartitions { .. } => 8,
            Command::OrderReplicas { .. } => 10,
            Command::EditTopicConfigs { .. } => 11,
            Command::EditConfigs { .. } => 12,
            Command::BeginCluster(_) => 16,
            Command::Finalize { .. } => 17,
            Command::SetProfile(..) => 18,
            Command::Assign(_) => 19,
            Command::UnregisterBroker(_) => 20,
            Command::EditAccess { .. } => 21,
            Command::Pin(_) => 22,
        });
        out.u64(proposal.term.0);
        out.u64(proposal.number);
        match self {
            Command::RegisterBroker(registration) => registration.write(&mut out),
            Command::FenceBroker { id, incarnation } => {
                out.i32(id.0);
                out.u64(*incarnation);
            }
            Command::CreateTopic { name, id, configs, partitions, origin } => {
                out.text(name);
                out.u128(id.0);
                write_configs(&mut out, configs.iter().map(|(name, value)| (name, value)));
                write_partitions(&mut out, partitions);
                origin.write(&mut out);
            }
            Command::DeleteTopic { id, origin } => {
                out.u128(id.0);
                origin.write(&mut out);
            }
            Command::ProducerIdBlock { broker, first, length } => {
                out.i32(broker.0);
                out.i64(*first);
                out.i32(*length);
            }
            Command::SetTopicConfigs { id, configs } => {
                out.u128(id.0);
                write_configs(&mut out, configs.iter().map(|(name, value)| (name, value)));
            }
            Command::SetConfigs { resource, configs } => {
                resource.write(&mut out);
                write_configs(&mut out, configs.iter().map(|(name, value)| (name, value)));
            }
            Command::EditTopicConfigs { id, edits } => {
                out.u128(id.0);
                write_edits(&mut out, edits);
            }
            Command::EditConfigs { resource, edits } => {
                resource.write(&mut out);
                write_edits(&mut out, edits);
            }
            Command::AddPartitions { id, partitions, origin } => {
                out.u128(id.0);
                write_partitions(&mut out, partitions);
                origin.write(&mut out);
            }
            Command::OrderReplicas { id, orders } => {
                out.u128(id.0);
                out.list(orders, |out, (partition, replicas)| {
                    out.i32(*partition);
                    write_replicas(out, replicas);
                });
            }
            Command::BeginCluster(birth) => out.u64(birth.0),
            Command::Finalize { level, voters } => {
                out.u16(*level);
                write_replicas(&mut out, voters);
            }
            Command::SetProfile(broker, profile) => {
                out.i32(broker.0);
                profile.write(&mut out);
            }
            Command::Assign(assignments) => out.list(assignments, |out, (log_id, assignment)| assignment.write(*log_id, out)),
            Command::UnregisterBroker(broker) => out.i32(broker.0),
            Command::Pin(logs) => out.list(logs, |out, log_id| out.u64(log_id.0)),
            Command::EditAccess { edits, origin } => {
                access_bytes::write_edits(&mut out, edits);
                origin.write(&mut out);
            }
        }
        Bytes::from(out.0)
    }

    /// The inverse of [`Command::encode`]; `None` for bytes that are no command of this version.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<(ProposalId, Command)> {
        let mut reader = ByteReader(bytes);
        let input = &mut reader;
        if input.u8()? != VERSION {
            return None;
        }
        let kind = input.u8()?;
        let proposal = ProposalId { term: Term(input.u64()?), number: input.u64()? };
        let command = match kind {
            1 => Command::RegisterBroker(Registration::read_unnamed(input)?),
            2 => Command::FenceBroker { id: BrokerId(input.i32()?), incarnation: input.u64()? },
            3 => Command::CreateTopic {
                name: input.text()?,
                id: TopicId(input.u128()?),
                configs: read_configs(input)?,
                partitions: read_partitions(input)?,
                origin: RequestId::read(input)?,
            },
            4 => Command::DeleteTopic { id: TopicId(input.u128()?), origin: RequestId::read(input)? },
            5 => Command::ProducerIdBlock { broker: BrokerId(input.i32()?), first: input.i64()?, length: input.i32()? },
            6 => Command::SetTopicConfigs { id: TopicId(input.u128()?), configs: read_configs(input)? },
            7 => Command::SetConfigs { resource: ConfigResource::read(input)?, configs: read_configs(input)? },
            8 => Command::AddPartitions {
                id: TopicId(input.u128()?),
                partitions: read_partitions(input)?,
                origin: RequestId::read(input)?,
            },
            9 => Command::RegisterBroker(Registration::read_without_epoch(input)?),
            10 => Command::OrderReplicas {
                id: TopicId(input.u128()?),
                orders: input.list(8, |input| Some((input.i32()?, read_replicas(input)?)))?,
            },
            11 => Command::EditTopicConfigs { id: TopicId(input.u128()?), edits: read_edits(input)? },
            12 => Command::EditConfigs { resource: ConfigResource::read(input)?, edits: read_edits(input)? },
            13 => Command::RegisterBroker(Registration::read(input)?),
            16 => Command::BeginCluster(ClusterBirth(input.u64()?)),
            17 => Command::Finalize { level: input.u16()?, voters: read_replicas(input)? },
            18 => Command::SetProfile(BrokerId(input.i32()?), Profile::read(input)?),
            19 => Command::Assign(input.list(12, Assignment::read)?),
            20 => Command::UnregisterBroker(BrokerId(input.i32()?)),
            21 => Command::EditAccess { edits: access_bytes::read_edits(input)?, origin: RequestId::read(input)? },
            22 => Command::Pin(input.list(8, |input| input.u64().map(LogId))?),
            _ => return None,
        };
        input.end()?;
        Some((proposal, command))
    }
}

pub(super) fn write_configs<'a>(out: &mut ByteWriter, configs: impl ExactSizeIterator<Item = (&'a String, &'a String)>) {
    out.each(configs, |out, (name, value)| {
        out.text(name);
        out.text(value);
    });
}

pub(super) fn read_configs(input: &mut ByteReader<'_>) -> Option<Vec<(String, String)>> {
    input.list(4, |input| Some((input.text()?, input.text()?)))
}

fn write_edits(out: &mut ByteWriter, edits: &[(String, Option<String>)]) {
    out.list(edits, |out, (name, value)| {
        out.text(name);
        out.option(value.as_deref(), ByteWriter::text);
    });
}

fn read_edits(input: &mut ByteReader<'_>) -> Option<Vec<(String, Option<String>)>> {
    input.list(3, |input| Some((input.text()?, input.option(ByteReader::text)?)))
}

fn write_partitions(out: &mut ByteWriter, partitions: &[NewPartition]) {
    out.list(partitions, |out, partition| {
        out.u64(partition.log_id.0);
        write_replicas(out, &partition.replicas);
    });
}

fn read_partitions(input: &mut ByteReader<'_>) -> Option<Vec<NewPartition>> {
    input.list(12, |input| {
        let log_id = LogId(input.u64()?);
        Some(NewPartition { log_id, replicas: read_replicas(input)? })
    })
}

pub(super) fn write_replicas(out: &mut ByteWriter, replicas: &[BrokerId]) {
    out.list(replicas, |out, broker| out.i32(broker.0));
}

pub(super) fn read_replicas(input: &mut ByteReader<'_>) -> Option<Vec<BrokerId>> {
    input.list(4, |input| input.i32().map(BrokerId))
}

impl Registration {
    /// Where clients of this listener reach it.
    #[must_use]
    pub fn endpoint(&self, listener: &str) -> Option<&ListenerEndpoint> {
        self.endpoints.iter().find(|endpoint| endpoint.name == listener)
    }

    pub(super) fn write(&self, out: &mut ByteWriter) {
        out.i32(self.id.0);
        out.u64(self.incarnation);
        out.list(&self.endpoints, |out, endpoint| {
            out.text(&endpoint.name);
            out.text(&endpoint.host);
            out.u16(endpoint.port);
        });
        out.option(self.rack.as_deref(), ByteWriter::text);
        out.u128(self.directory);
        out.i32(self.epoch_max.0);
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<Registration> {
        let registration = Registration::read_without_epoch(input)?;
        Some(Registration { epoch_max: LeaderEpoch(input.i32()?), ..registration })
    }

    /// As logs have it that were written before a broker told its highest leader epoch.
    fn read_without_epoch(input: &mut ByteReader<'_>) -> Option<Registration> {
        let endpoint =
            |input: &mut ByteReader<'_>| Some(ListenerEndpoint { name: input.text()?, host: input.text()?, port: input.u16()? });
        Some(Registration {
            id: BrokerId(input.i32()?),
            incarnation: input.u64()?,
            endpoints: input.list(6, endpoint)?,
            rack: input.option(ByteReader::text)?,
            directory: input.u128()?,
            epoch_max: LeaderEpoch::NONE,
        })
    }

    /// As logs have it that were written before a broker had several listeners: one address without a name.
    fn read_unnamed(input: &mut ByteReader<'_>) -> Option<Registration> {
        Some(Registration {
            id: BrokerId(input.i32()?),
            incarnation: input.u64()?,
            endpoints: ListenerEndpoint::alone(input.text()?, input.u16()?),
            rack: input.option(ByteReader::text)?,
            directory: input.u128()?,
            epoch_max: LeaderEpoch::NONE,
        })
    }
}

impl RequestId {
    pub(super) fn write(self, out: &mut ByteWriter) {
        out.u64(self.incarnation);
        out.u64(self.number);
    }
    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<RequestId> {
        Some(RequestId { incarnation: input.u64()?, number: input.u64()? })
    }
}

#[cfg(test)]
#[path = "command_tests.rs"]
pub(super) mod tests;
