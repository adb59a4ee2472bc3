//! [`ShareRecord`]: the records of a share group in `__consumer_offsets`, byte for byte as Kafka 4.3 writes them.
//!
//! `core/protocol/layouts/records.txt` lists their fields.

use crate::coordinator::CoordinatorRecord;
use crate::coordinator::group::record::{builders, records};
use crate::protocol::Text;
use crate::protocol::messages::stored::share_group_current_member_assignment_key::ShareGroupCurrentMemberAssignmentKey;
pub use crate::protocol::messages::stored::share_group_current_member_assignment_value::ShareGroupCurrentMemberAssignmentValue;
use crate::protocol::messages::stored::share_group_member_metadata_key::ShareGroupMemberMetadataKey;
pub use crate::protocol::messages::stored::share_group_member_metadata_value::ShareGroupMemberMetadataValue;
use crate::protocol::messages::stored::share_group_metadata_key::ShareGroupMetadataKey;
pub use crate::protocol::messages::stored::share_group_metadata_value::ShareGroupMetadataValue;
use crate::protocol::messages::stored::share_group_target_assignment_member_key::ShareGroupTargetAssignmentMemberKey;
pub use crate::protocol::messages::stored::share_group_target_assignment_member_value::ShareGroupTargetAssignmentMemberValue;
use crate::protocol::messages::stored::share_group_target_assignment_metadata_key::ShareGroupTargetAssignmentMetadataKey;
pub use crate::protocol::messages::stored::share_group_target_assignment_metadata_value::ShareGroupTargetAssignmentMetadataValue;

records! {
    ShareRecord:
    /// A member's subscription.
    MemberMetadata = 10: ShareGroupMemberMetadataKey by group_id => ShareGroupMemberMetadataValue, reads 0..=0, writes |_| 0;
    /// The epoch of the group.
    Metadata = 11: ShareGroupMetadataKey by group_id => ShareGroupMetadataValue, reads 0..=0, writes |_| 0;
    /// The epoch of the target assignment.
    TargetAssignmentMetadata = 12: ShareGroupTargetAssignmentMetadataKey by group_id => ShareGroupTargetAssignmentMetadataValue, reads 0..=0, writes |_| 0;
    /// A member's target assignment.
    TargetAssignmentMember = 13: ShareGroupTargetAssignmentMemberKey by group_id => ShareGroupTargetAssignmentMemberValue, reads 0..=0, writes |_| 0;
    /// A member's present assignment.
    CurrentMemberAssignment = 14: ShareGroupCurrentMemberAssignmentKey by group_id => ShareGroupCurrentMemberAssignmentValue, reads 0..=0, writes |_| 0;
}

builders! {
    ShareRecord:
    epoch: ShareGroupMetadataKey => ShareGroupMetadataValue,
    member: ShareGroupMemberMetadataKey => ShareGroupMemberMetadataValue,
    target_epoch: ShareGroupTargetAssignmentMetadataKey => ShareGroupTargetAssignmentMetadataValue,
    target: ShareGroupTargetAssignmentMemberKey => ShareGroupTargetAssignmentMemberValue,
    assignment: ShareGroupCurrentMemberAssignmentKey => ShareGroupCurrentMemberAssignmentValue,
}
