//! A group's settings override the broker's, within the broker's limits (`group.consumer.min.…`, `…max.…`). A group without its
//! own settings uses the broker's.

use crate::coordinator::Context;
use crate::coordinator::group::timing::Timing;
use crate::protocol::Text;

/// Milliseconds without a heartbeat after which the coordinator removes a member.
pub fn session_timeout_ms(context: &Context<'_>, group: &Text) -> u64 {
    Timing::CONSUMER.session_timeout_ms(context, group)
}

/// Milliseconds between two heartbeats of a member.
pub fn heartbeat_interval_ms(context: &Context<'_>, group: &Text) -> i32 {
    Timing::CONSUMER.heartbeat_interval_ms(context, group)
}

/// The assignors that members may choose. The first one is the default.
pub fn assignors(context: &Context<'_>) -> Vec<String> {
    context.text("group.consumer.assignors").split(',').map(|name| name.trim().to_owned()).collect()
}
