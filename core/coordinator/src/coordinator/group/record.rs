//! [`Record`]: the records of `__consumer_offsets`, byte for byte as Kafka 4.3 writes them, so that tools which read that topic
//! work.
//!
//! ```text
//! key:   type i16, then the fields of the key
//! value: version i16, then the fields of the value; none for a tombstone
//! ```
//!
//! The decoder returns `None` for a record of an unknown type or version, because later versions of Kafka and Ottla may write
//! such records.

use crate::coordinator::CoordinatorRecord;
use crate::protocol::{Bytes, Reader, Text};

pub use crate::protocol::messages::stored::consumer_group_current_member_assignment_key::ConsumerGroupCurrentMemberAssignmentKey;
pub use crate::protocol::messages::stored::consumer_group_current_member_assignment_value::ConsumerGroupCurrentMemberAssignmentValue;
pub use crate::protocol::messages::stored::consumer_group_member_metadata_key::ConsumerGroupMemberMetadataKey;
pub use crate::protocol::messages::stored::consumer_group_member_metadata_value::ConsumerGroupMemberMetadataValue;
pub use crate::protocol::messages::stored::consumer_group_metadata_key::ConsumerGroupMetadataKey;
pub use crate::protocol::messages::stored::consumer_group_metadata_value::ConsumerGroupMetadataValue;
pub use crate::protocol::messages::stored::consumer_group_partition_metadata_key::ConsumerGroupPartitionMetadataKey;
pub use crate::protocol::messages::stored::consumer_group_partition_metadata_value::ConsumerGroupPartitionMetadataValue;
pub use crate::protocol::messages::stored::consumer_group_regular_expression_key::ConsumerGroupRegularExpressionKey;
pub use crate::protocol::messages::stored::consumer_group_regular_expression_value::ConsumerGroupRegularExpressionValue;
pub use crate::protocol::messages::stored::consumer_group_target_assignment_member_key::ConsumerGroupTargetAssignmentMemberKey;
pub use crate::protocol::messages::stored::consumer_group_target_assignment_member_value::ConsumerGroupTargetAssignmentMemberValue;
pub use crate::protocol::messages::stored::consumer_group_target_assignment_metadata_key::ConsumerGroupTargetAssignmentMetadataKey;
pub use crate::protocol::messages::stored::consumer_group_target_assignment_metadata_value::ConsumerGroupTargetAssignmentMetadataValue;
pub use crate::protocol::messages::stored::group_metadata_key::GroupMetadataKey;
pub use crate::protocol::messages::stored::group_metadata_value::GroupMetadataValue;
pub use crate::protocol::messages::stored::offset_commit_key::OffsetCommitKey;
pub use crate::protocol::messages::stored::offset_commit_value::OffsetCommitValue;

/// Makes an enum of records, with their encoder and decoder.
macro_rules! records {
    ($record:ident: $($(#[$doc:meta])* $name:ident = $code:literal: $key:ident by $group:ident => $value:ident, reads $versions:expr, writes $written:expr;)*) => {
        /// A record of `__consumer_offsets`. Without a value it is a tombstone.
        #[derive(Clone, PartialEq, Debug)]
        pub enum $record {
            $($(#[$doc])* $name($key, Option<$value>),)*
        }

        impl $record {
            /// The bytes of the record.
            #[must_use]
            pub fn encode(&self) -> CoordinatorRecord {
                match self {
                    $($record::$name(key, value) => CoordinatorRecord {
                        key: $crate::protocol::Writer::versioned($code, |writer| key.encode(writer, 0)).to_vec(),
                        value: value.as_ref().map(|value| {
                            let written: fn(&$value) -> i16 = $written;
                            let version = written(value);
                            $crate::protocol::Writer::versioned(version, |writer| value.encode(writer, version)).to_vec()
                        }),
                    },)*
                }
            }

            /// The id of the group.
            #[must_use]
            pub fn group(&self) -> &Text {
                match self {
                    $($record::$name(key, _) => &key.$group,)*
                }
            }

            /// Whether it has no value.
            #[must_use]
            pub fn is_tombstone(&self) -> bool {
                match self {
                    $($record::$name(_, value) => value.is_none(),)*
                }
            }

            /// Reads a record. `None`: this version of Ottla does not know it.
            #[must_use]
            pub fn decode(record: &CoordinatorRecord) -> Option<$record> {
                let (code, mut key) = $crate::coordinator::group::record::read_version(&record.key)?;
                let value = record.value.as_ref().map(|value| $crate::coordinator::group::record::read_version(value));
                match code {
                    $($code => {
                        let key = $key::decode(&mut key, 0).ok()?;
                        let Some(value) = value else { return Some($record::$name(key, None)) };
                        let (version, mut value) = value.filter(|(version, _)| ($versions).contains(version))?;
                        Some($record::$name(key, Some($value::decode(&mut value, version).ok()?)))
                    })*
                    _ => None,
                }
            }
        }

        $(impl From<($key, Option<$value>)> for $record {
            fn from((key, value): ($key, Option<$value>)) -> $record {
                $record::$name(key, value)
            }
        })*
    };
}
pub(super) use records;

/// Makes `Records`, which builds the five records that share groups and streams groups both have.
macro_rules! builders {
    (
        $record:ident:
        epoch: $epoch_key:ident => $epoch:ident,
        member: $member_key:ident => $member:ident,
        target_epoch: $target_epoch_key:ident => $target_epoch:ident,
        target: $target_key:ident => $target:ident,
        assignment: $assignment_key:ident => $assignment:ident,
    ) => {
        /// Builds the records of the group with this id. `None` makes a tombstone.
        #[derive(Clone, Copy, Debug)]
        pub struct Records<'a>(pub &'a Text);

        impl Records<'_> {
            /// The epoch of the group.
            pub fn epoch(self, value: Option<$epoch>) -> CoordinatorRecord {
                $record::Metadata($epoch_key { group_id: self.0.clone() }, value).encode()
            }

            /// A member's metadata.
            pub fn member(self, id: &Text, value: Option<$member>) -> CoordinatorRecord {
                $record::MemberMetadata($member_key { group_id: self.0.clone(), member_id: id.clone() }, value).encode()
            }

            /// The epoch of the target assignment.
            pub fn target_epoch(self, value: Option<$target_epoch>) -> CoordinatorRecord {
                $record::TargetAssignmentMetadata($target_epoch_key { group_id: self.0.clone() }, value).encode()
            }

            /// A member's target assignment.
            pub fn target(self, id: &Text, value: Option<$target>) -> CoordinatorRecord {
                $record::TargetAssignmentMember($target_key { group_id: self.0.clone(), member_id: id.clone() }, value).encode()
            }

            /// A member's present assignment.
            pub fn assignment(self, id: &Text, value: Option<$assignment>) -> CoordinatorRecord {
                let key = $assignment_key { group_id: self.0.clone(), member_id: id.clone() };
                $record::CurrentMemberAssignment(key, value).encode()
            }

            /// Removes a member.
            pub fn no_member(self, id: &Text) -> Vec<CoordinatorRecord> {
                vec![self.assignment(id, None), self.target(id, None), self.member(id, None)]
            }
        }
    };
}
pub(super) use builders;

records! {
    Record:
    /// A committed offset.
    OffsetCommit = 1: OffsetCommitKey by group => OffsetCommitValue, reads 0..=4, writes |value| if value.expire_timestamp == -1 { 4 } else { 1 };
    /// A group of the classic protocol.
    GroupMetadata = 2: GroupMetadataKey by group => GroupMetadataValue, reads 0..=4, writes |_| 3;
    /// The epoch of a group of the consumer protocol (KIP-848).
    ConsumerGroupMetadata = 3: ConsumerGroupMetadataKey by group_id => ConsumerGroupMetadataValue, reads 0..=0, writes |_| 0;
    /// Partitions of subscribed topics. Kafka 4.3 writes only tombstones.
    ConsumerGroupPartitionMetadata = 4: ConsumerGroupPartitionMetadataKey by group_id => ConsumerGroupPartitionMetadataValue, reads 0..=0, writes |_| 0;
    /// A member's subscription.
    ConsumerGroupMemberMetadata = 5: ConsumerGroupMemberMetadataKey by group_id => ConsumerGroupMemberMetadataValue, reads 0..=0, writes |_| 0;
    /// The epoch of the target assignment.
    ConsumerGroupTargetAssignmentMetadata = 6: ConsumerGroupTargetAssignmentMetadataKey by group_id => ConsumerGroupTargetAssignmentMetadataValue, reads 0..=0, writes |_| 0;
    /// A member's target assignment.
    ConsumerGroupTargetAssignmentMember = 7: ConsumerGroupTargetAssignmentMemberKey by group_id => ConsumerGroupTargetAssignmentMemberValue, reads 0..=0, writes |_| 0;
    /// A member's present assignment.
    ConsumerGroupCurrentMemberAssignment = 8: ConsumerGroupCurrentMemberAssignmentKey by group_id => ConsumerGroupCurrentMemberAssignmentValue, reads 0..=0, writes |_| 0;
    /// The topics that a regular expression matches.
    ConsumerGroupRegularExpression = 16: ConsumerGroupRegularExpressionKey by group_id => ConsumerGroupRegularExpressionValue, reads 0..=0, writes |_| 0;
}

pub(super) fn read_version(bytes: &[u8]) -> Option<(i16, Reader)> {
    Reader::versioned(Bytes::copy_from_slice(bytes)).ok()
}

#[cfg(test)]
pub mod tests {
    use super::*;
    use crate::record::{BatchHeader, Records};

    /// The batches that a real Kafka 4.3.1 wrote to `__consumer_offsets`, without markers of transactions.
    pub fn kafkas_batches() -> Vec<Vec<CoordinatorRecord>> {
        let (mut rest, mut batches) =
            (&include_bytes!("../../../../../tests/golden/records/consumer_offsets.log")[..], Vec::new());
        while let Ok(header) = BatchHeader::parse(rest) {
            let batch;
            (batch, rest) = rest.split_at(header.total_len());
            let records = Records::new(&batch[BatchHeader::SIZE..], header.record_count).map(|record| {
                let record = record.expect("Kafka wrote it");
                let key = record.key.expect("each record has a key").to_vec();
                CoordinatorRecord { key, value: record.value.map(<[u8]>::to_vec) }
            });
            if !header.is_control() {
                batches.push(records.collect());
            }
        }
        assert!(rest.is_empty(), "{} bytes left", rest.len());
        batches
    }

    /// Every record decodes, and encodes to the same bytes.
    #[test]
    fn records_are_kafkas_own() {
        let records: Vec<_> = kafkas_batches().into_iter().flatten().collect();
        assert!(records.len() > 20, "{} records", records.len());
        for record in records {
            let decoded = Record::decode(&record).unwrap_or_else(|| panic!("{record:?}"));
            assert_eq!(decoded.encode(), record, "{decoded:?}");
        }
    }

    #[test]
    fn records_of_other_programs_are_skipped() {
        for key in [&b""[..], b"k", &[0, 99, 1], &[0, 1, 0, 200]] {
            assert_eq!(Record::decode(&CoordinatorRecord { key: key.to_vec(), value: None }), None);
        }
    }
}
