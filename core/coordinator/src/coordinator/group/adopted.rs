//! The offsets that `ottla adopt` has copied have a mark, which `ottla adopt finish` takes off after it has opened the topics.
//!
//! That command may stall until consumers have committed newer offsets, or deleted some. So the coordinator leaves each partition
//! without a marked offset out of its requests, and out of their answers.

use super::Client;
use super::groups::Groups;

/// The metadata of a copied offset begins with this text.
pub const MARK: &str = "ottla-adopt:";
/// The client that replaces or deletes only offsets with the mark.
pub const FINISH_CLIENT_ID: &str = "ottla-adopt-finish";

/// Whether this client has to leave an offset alone.
pub(super) fn is_spared(groups: &Groups, client: &Client, group: &str, topic: &str, partition: i32) -> bool {
    let present = || groups.groups.get(group)?.offsets.get(topic, partition);
    client.id.as_deref() == Some(FINISH_CLIENT_ID.as_bytes()) && present().is_none_or(|it| !it.metadata.starts_with(MARK))
}
