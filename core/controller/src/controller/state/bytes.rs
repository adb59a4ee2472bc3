//! The binary form of the cluster's state: in the controller's snapshots, on disk and between brokers.
//!
//! A metadata snapshot is little-endian, and encodes texts, lists and options as metadata records do (see
//! `controller/command.rs`):
//! ```text
//! 0         4        8
//! +---------+--------+-----------------------------------------------
//! | version | CRC    | parts, each with its length u32 before it
//! | u32 = 1 | u32    |
//! +---------+--------+-----------------------------------------------
//! part 1  next log u64, next producer id i64, birth number of the cluster u64
//! part 2  brokers: list of parts: registration, is fenced u8, logs from u64, lost epoch max i32
//! part 3  topics: list of parts: name text, id u128, configs list, partitions list (log u64, replicas list i32),
//!         created by and grown by (incarnation u64, number u64 each), earlier epoch max i32
//! part 4  deleted topics: list of parts: name text, id u128, deleted by (incarnation u64, number u64)
//! part 5  settings: list of parts: resource, configs list
//! part 6  epochs of deleted names: next number u64, forgotten epoch max i32, list of parts: number u64, name text,
//!         epoch max i32
//! part 7  from level 1 on: level u16, profiles list (broker i32, profile), assignments list (log u64, assignment),
//!         unregistered list (broker i32, directory u128); from level 6 on, unless both are empty: balances by default
//!         bool, pinned logs list u64
//! part 8  after the first change of access: revision u64, revision of ACLs u64, decoy key option 32 bytes,
//!         requests list (incarnation u64, number u64), edits list (see `controller/access_bytes.rs`)
//! ```
//! The CRC-32C covers all parts of the snapshot. A later release may add fields at the end of a part, and parts at the end. When
//! that release reads an older snapshot, it uses defaults for the missing fields. A broker refuses a snapshot with unknown
//! fields, because ignoring them would leave its metadata different from the other brokers'.

use super::super::assignment::Assignment;
use super::super::bytes_io::{ByteReader, ByteWriter};
use super::super::command::{Registration, RequestId, read_configs, read_replicas, write_configs, write_replicas};
use super::super::config_resource::ConfigResource;
use super::super::topic_name::collision_key;
use super::access::AccessState;
use super::deleted_epochs::DeletedEpochs;
use super::elastic::Elastic;
use super::{BrokerState, ClusterState, DeletedTopic, PartitionState, TopicState};
use crate::config::{Values, values_bytes};
use crate::ids::{ClusterBirth, LeaderEpoch, LogId, TopicId};
use crate::sorted::SortedMap;
use bytes::Bytes;
use crc_fast::crc32_iscsi as crc32c;

const VERSION: u32 = 1;
const HEADER_BYTES: usize = 8;

impl ClusterState {
    /// Its bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        // What follows from the rest is left out. A new field belongs into the bytes.
        let ClusterState {
            birth,
            brokers,
            topics,
            names: _,
            collisions: _,
            logs: _,
            next_log,
            next_producer_id,
            deleted,
            deleted_epochs,
            elastic,
            access,
            configs,
            bytes,
        } = self;
        let mut out = ByteWriter(Vec::with_capacity(HEADER_BYTES + 1024 + bytes));
        out.0.extend_from_slice(&VERSION.to_le_bytes());
        out.0.extend_from_slice(&[0; 4]);
        out.part(|out| {
            out.u64(next_log.0);
            out.i64(*next_producer_id);
            out.u64(birth.0);
        });
        out.part(|out| out.each(brokers.values(), |out, broker| out.part(|out| broker.write(out))));
        out.part(|out| out.each(topics.values(), |out, topic| out.part(|out| topic.write(out))));
        out.part(|out| out.each(deleted.iter(), |out, topic| out.part(|out| topic.write(out))));
        out.part(|out| {
            out.each(configs.iter(), |out, (resource, values)| {
                out.part(|out| {
                    resource.write(out);
                    write_configs(out, values.iter());
                });
            });
        });
        out.part(|out| deleted_epochs.write(out));
        if elastic.level > 0 {
            out.part(|out| elastic.write(out));
        }
        if access.revision > 0 {
            out.part(|out| access.write(out));
        }
        let crc = crc32c(&out.0[HEADER_BYTES..]);
        out.0[4..HEADER_BYTES].copy_from_slice(&crc.to_le_bytes());
        Bytes::from(out.0)
    }

    /// The state that `bytes` are; `None` for damage, for what is no state, and for one of a later version.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<ClusterState> {
        let (header, parts) = bytes.split_first_chunk::<HEADER_BYTES>()?;
        let [version, crc] = [&header[..4], &header[4..]].map(|word| u32::from_le_bytes(word.try_into().expect("four bytes")));
        if version != VERSION || crc != crc32c(parts) {
            return None;
        }
        let mut reader = ByteReader(parts);
        let input = &mut reader;
        let (next_log, next_producer_id, birth) =
            input.part(|input| Some((LogId(input.u64()?), input.i64()?, ClusterBirth(input.u64()?))))?;
        let brokers = input.part(|input| input.list(4, |input| input.part(BrokerState::read)))?;
        let topics = input.part(|input| input.list(4, |input| input.part(TopicState::read)))?;
        let deleted = input.part(|input| input.list(4, |input| input.part(DeletedTopic::read)))?;
        let configs = input.part(|input| {
            input.list(4, |input| input.part(|input| Some((ConfigResource::read(input)?, values(read_configs(input)?)))))
        })?;
        let deleted_epochs = input.part(DeletedEpochs::read)?;
        let elastic = if input.end().is_some() { Elastic::default() } else { input.part(Elastic::read)? };
        let access = if input.end().is_some() { AccessState::default() } else { input.part(AccessState::read)? };
        input.end()?;
        let mut state = ClusterState {
            birth,
            brokers: brokers.into_iter().map(|broker| (broker.registration.id, broker)).collect(),
            next_log,
            next_producer_id,
            deleted: deleted.into(),
            deleted_epochs,
            elastic,
            access,
            configs: configs.into_iter().collect(),
            ..ClusterState::default()
        };
        for topic in topics {
            for (number, partition) in (0..).zip(&topic.partitions) {
                state.logs.insert(partition.log_id, (topic.id, number));
            }
            state.names.insert(topic.id, topic.name.clone());
            state.collisions.insert(collision_key(&topic.name), topic.name.clone());
            state.topics.insert(topic.name.clone(), topic);
        }
        state.bytes = state.count_bytes();
        Some(state)
    }

    /// Bytes of all topics and settings.
    pub(super) fn count_bytes(&self) -> usize {
        self.topics
            .values()
            .map(of_topic)
            .chain(self.changed_assignments().map(|(_, assignment)| of_assignment(assignment)))
            .chain(self.configs.iter().map(|(resource, settings)| of_resource(resource, settings)))
            .sum()
    }
}

/// Bytes of fixed length that a topic takes, or a resource with settings; that is the longer one.
const ENTRY_BYTES: usize = 64;

pub(super) fn of_topic(topic: &TopicState) -> usize {
    ENTRY_BYTES + topic.name.len() + of_partitions(&topic.partitions) + of_values(&topic.configs)
}

pub(super) fn of_partitions(partitions: &[PartitionState]) -> usize {
    partitions.iter().map(|partition| 12 + 4 * partition.replicas.len()).sum()
}

pub(super) fn of_assignment(assignment: &Assignment) -> usize {
    43 + 29 * assignment.members.list.len()
}

pub(super) fn of_resource(resource: &ConfigResource, settings: &Values) -> usize {
    let name = match resource {
        ConfigResource::ClientMetrics(name) | ConfigResource::Group(name) => name.len(),
        ConfigResource::Broker(_) | ConfigResource::AllBrokers => 0,
    };
    if settings.is_empty() { 0 } else { ENTRY_BYTES + name + of_values(settings) }
}

pub(super) fn of_values(settings: &Values) -> usize {
    4 * settings.len() + values_bytes(settings)
}

fn values(configs: Vec<(String, String)>) -> SortedMap<String, String> {
    configs.into_iter().collect()
}

impl BrokerState {
    fn write(&self, out: &mut ByteWriter) {
        let BrokerState { registration, is_fenced, logs_from, lost_epoch_max } = self;
        registration.write(out);
        out.bool(*is_fenced);
        out.u64(logs_from.0);
        out.i32(lost_epoch_max.0);
    }

    fn read(input: &mut ByteReader<'_>) -> Option<BrokerState> {
        let registration = Registration::read(input)?;
        Some(BrokerState {
            registration,
            is_fenced: input.bool()?,
            logs_from: LogId(input.u64()?),
            lost_epoch_max: LeaderEpoch(input.i32()?),
        })
    }
}

impl TopicState {
    fn write(&self, out: &mut ByteWriter) {
        let TopicState { name, id, configs, partitions, created_by, grown_by, earlier_epoch_max } = self;
        out.text(name);
        out.u128(id.0);
        write_configs(out, configs.iter());
        out.list(partitions, |out, PartitionState { log_id, replicas }| {
            out.u64(log_id.0);
            write_replicas(out, replicas);
        });
        created_by.write(out);
        grown_by.write(out);
        out.i32(earlier_epoch_max.0);
    }

    fn read(input: &mut ByteReader<'_>) -> Option<TopicState> {
        let partition = |input: &mut ByteReader<'_>| {
            let log_id = LogId(input.u64()?);
            Some(PartitionState { log_id, replicas: read_replicas(input)? })
        };
        Some(TopicState {
            name: input.text()?,
            id: TopicId(input.u128()?),
            configs: values(read_configs(input)?),
            partitions: input.list(12, partition)?,
            created_by: RequestId::read(input)?,
            grown_by: RequestId::read(input)?,
            earlier_epoch_max: LeaderEpoch(input.i32()?),
        })
    }
}

impl DeletedTopic {
    fn write(&self, out: &mut ByteWriter) {
        let DeletedTopic { name, id, deleted_by } = self;
        out.text(name);
        out.u128(id.0);
        deleted_by.write(out);
    }

    fn read(input: &mut ByteReader<'_>) -> Option<DeletedTopic> {
        Some(DeletedTopic { name: input.text()?, id: TopicId(input.u128()?), deleted_by: RequestId::read(input)? })
    }
}

#[cfg(test)]
mod tests {
    use super::super::super::command::tests::any_command;
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_state_comes_back_as_it_was_and_damage_is_seen(
            commands in prop::collection::vec(any_command(), 0..60),
            cut in any::<prop::sample::Index>(),
            at in any::<prop::sample::Index>(),
        ) {
            let mut state = ClusterState::default();
            for command in &commands {
                state.apply(command);
            }
            let bytes = state.encode();
            let decoded = ClusterState::decode(&bytes).expect("what was encoded");
            decoded.check_invariants();
            prop_assert_eq!(&decoded, &state);
            prop_assert_eq!(ClusterState::decode(&bytes[..cut.index(bytes.len())]), None);
            let mut bad = bytes.to_vec();
            bad[at.index(bytes.len())] ^= 1;
            prop_assert_eq!(ClusterState::decode(&bad), None);
        }
    }

    #[test]
    fn what_a_later_version_added_is_not_forgotten_silently() {
        let mut bytes = ClusterState::default().encode().to_vec();
        bytes.extend([1, 0, 0, 0, 7]);
        let crc = crc32c(&bytes[HEADER_BYTES..]);
        bytes[4..HEADER_BYTES].copy_from_slice(&crc.to_le_bytes());
        assert_eq!(ClusterState::decode(&bytes), None);
    }
}
