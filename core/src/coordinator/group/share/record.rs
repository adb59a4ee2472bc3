//! [`ShareRecord`]: the records of a share group in `__consumer_offsets`, byte for byte as Kafka 4.3 writes them.
//!
//! `core/protocol/layouts/records.txt` lists their fields.

use crate::coordinator::CoordinatorRecord;
use crate::coordinator::group::record::records;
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

/// Builds the records of the group with this id. `None` makes a tombstone.
#[derive(Clone, Copy, Debug)]
pub struct Records<'a>(pub &'a Text);

impl Records<'_> {
    /// A member's subscription.
    pub fn member(self, id: &Text, value: Option<ShareGroupMemberMetadataValue>) -> CoordinatorRecord {
        ShareRecord::MemberMetadata(ShareGroupMemberMetadataKey { group_id: self.0.clone(), member_id: id.clone() }, value)
            .encode()
    }

    /// The epoch of the group.
    pub fn epoch(self, value: Option<ShareGroupMetadataValue>) -> CoordinatorRecord {
        ShareRecord::Metadata(ShareGroupMetadataKey { group_id: self.0.clone() }, value).encode()
    }

    /// The epoch of the target assignment.
    pub fn target_epoch(self, value: Option<ShareGroupTargetAssignmentMetadataValue>) -> CoordinatorRecord {
        ShareRecord::TargetAssignmentMetadata(ShareGroupTargetAssignmentMetadataKey { group_id: self.0.clone() }, value).encode()
    }

    /// A member's target assignment.
    pub fn target(self, id: &Text, value: Option<ShareGroupTargetAssignmentMemberValue>) -> CoordinatorRecord {
        ShareRecord::TargetAssignmentMember(
            ShareGroupTargetAssignmentMemberKey { group_id: self.0.clone(), member_id: id.clone() },
            value,
        )
        .encode()
    }

    /// A member's present assignment.
    pub fn assignment(self, id: &Text, value: Option<ShareGroupCurrentMemberAssignmentValue>) -> CoordinatorRecord {
        ShareRecord::CurrentMemberAssignment(
            ShareGroupCurrentMemberAssignmentKey { group_id: self.0.clone(), member_id: id.clone() },
            value,
        )
        .encode()
    }

    /// Removes a member.
    pub fn no_member(self, id: &Text) -> Vec<CoordinatorRecord> {
        vec![self.assignment(id, None), self.target(id, None), self.member(id, None)]
    }
}
