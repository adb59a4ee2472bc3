//! [`StreamsRecord`]: the records of a streams group in `__consumer_offsets`, byte for byte as Kafka 4.3 writes them.
//!
//! `core/protocol/layouts/records.txt` lists their fields.

use crate::coordinator::CoordinatorRecord;
use crate::coordinator::group::record::{builders, records};
use crate::protocol::Text;
use crate::protocol::messages::stored::streams_group_current_member_assignment_key::StreamsGroupCurrentMemberAssignmentKey;
pub use crate::protocol::messages::stored::streams_group_current_member_assignment_value::StreamsGroupCurrentMemberAssignmentValue;
use crate::protocol::messages::stored::streams_group_member_metadata_key::StreamsGroupMemberMetadataKey;
pub use crate::protocol::messages::stored::streams_group_member_metadata_value::StreamsGroupMemberMetadataValue;
use crate::protocol::messages::stored::streams_group_metadata_key::StreamsGroupMetadataKey;
pub use crate::protocol::messages::stored::streams_group_metadata_value::StreamsGroupMetadataValue;
use crate::protocol::messages::stored::streams_group_target_assignment_member_key::StreamsGroupTargetAssignmentMemberKey;
pub use crate::protocol::messages::stored::streams_group_target_assignment_member_value::StreamsGroupTargetAssignmentMemberValue;
use crate::protocol::messages::stored::streams_group_target_assignment_metadata_key::StreamsGroupTargetAssignmentMetadataKey;
pub use crate::protocol::messages::stored::streams_group_target_assignment_metadata_value::StreamsGroupTargetAssignmentMetadataValue;
use crate::protocol::messages::stored::streams_group_topology_key::StreamsGroupTopologyKey;
pub use crate::protocol::messages::stored::streams_group_topology_value::StreamsGroupTopologyValue;

records! {
    StreamsRecord:
    /// The epoch of the group.
    Metadata = 17: StreamsGroupMetadataKey by group_id => StreamsGroupMetadataValue, reads 0..=0, writes |_| 0;
    /// A member's process, endpoint and tags.
    MemberMetadata = 19: StreamsGroupMemberMetadataKey by group_id => StreamsGroupMemberMetadataValue, reads 0..=0, writes |_| 0;
    /// The epoch of the target assignment.
    TargetAssignmentMetadata = 20: StreamsGroupTargetAssignmentMetadataKey by group_id => StreamsGroupTargetAssignmentMetadataValue, reads 0..=0, writes |_| 0;
    /// The tasks that a member will have.
    TargetAssignmentMember = 21: StreamsGroupTargetAssignmentMemberKey by group_id => StreamsGroupTargetAssignmentMemberValue, reads 0..=0, writes |_| 0;
    /// The tasks that a member has.
    CurrentMemberAssignment = 22: StreamsGroupCurrentMemberAssignmentKey by group_id => StreamsGroupCurrentMemberAssignmentValue, reads 0..=0, writes |_| 0;
    /// The topology of the application.
    Topology = 23: StreamsGroupTopologyKey by group_id => StreamsGroupTopologyValue, reads 0..=0, writes |_| 0;
}

builders! {
    StreamsRecord:
    epoch: StreamsGroupMetadataKey => StreamsGroupMetadataValue,
    member: StreamsGroupMemberMetadataKey => StreamsGroupMemberMetadataValue,
    target_epoch: StreamsGroupTargetAssignmentMetadataKey => StreamsGroupTargetAssignmentMetadataValue,
    target: StreamsGroupTargetAssignmentMemberKey => StreamsGroupTargetAssignmentMemberValue,
    assignment: StreamsGroupCurrentMemberAssignmentKey => StreamsGroupCurrentMemberAssignmentValue,
}

impl Records<'_> {
    /// The topology of the application.
    pub fn topology(self, value: Option<StreamsGroupTopologyValue>) -> CoordinatorRecord {
        StreamsRecord::Topology(StreamsGroupTopologyKey { group_id: self.0.clone() }, value).encode()
    }
}
