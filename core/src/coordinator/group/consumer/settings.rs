//! A group's settings override the broker's, within the broker's limits (`group.consumer.min.…`, `…max.…`). A group without its
//! own settings uses the broker's.

use crate::coordinator::Context;
use crate::protocol::Text;

/// Milliseconds without a heartbeat after which the coordinator removes a member.
pub fn session_timeout_ms(context: &Context<'_>, group: &Text) -> u64 {
    milliseconds(context, group, &SESSION_TIMEOUT)
}

/// Milliseconds between two heartbeats of a member.
pub fn heartbeat_interval_ms(context: &Context<'_>, group: &Text) -> i32 {
    i32::try_from(milliseconds(context, group, &HEARTBEAT_INTERVAL)).unwrap_or(i32::MAX)
}

/// Milliseconds between two target assignments.
pub fn assignment_interval_ms(context: &Context<'_>, group: &Text) -> i64 {
    i64::try_from(milliseconds(context, group, &ASSIGNMENT_INTERVAL)).unwrap_or(i64::MAX)
}

/// The assignors that members may choose. The first one is the default.
pub fn assignors(context: &Context<'_>) -> Vec<String> {
    context.text("group.consumer.assignors").split(',').map(|name| name.trim().to_owned()).collect()
}

/// The names of one setting.
struct Names {
    group: &'static str,
    broker: &'static str,
    min: &'static str,
    max: &'static str,
}

const SESSION_TIMEOUT: Names = Names {
    group: "consumer.session.timeout.ms",
    broker: "group.consumer.session.timeout.ms",
    min: "group.consumer.min.session.timeout.ms",
    max: "group.consumer.max.session.timeout.ms",
};

const HEARTBEAT_INTERVAL: Names = Names {
    group: "consumer.heartbeat.interval.ms",
    broker: "group.consumer.heartbeat.interval.ms",
    min: "group.consumer.min.heartbeat.interval.ms",
    max: "group.consumer.max.heartbeat.interval.ms",
};

const ASSIGNMENT_INTERVAL: Names = Names {
    group: "consumer.assignment.interval.ms",
    broker: "group.consumer.assignment.interval.ms",
    min: "group.consumer.min.assignment.interval.ms",
    max: "group.consumer.max.assignment.interval.ms",
};

fn milliseconds(context: &Context<'_>, group: &Text, names: &Names) -> u64 {
    let own = context.group_setting(group, names.group).and_then(|value| value.parse::<i64>().ok());
    let value =
        own.map_or_else(|| context.number(names.broker), |own| own.min(context.number(names.max)).max(context.number(names.min)));
    u64::try_from(value).unwrap_or(0)
}
