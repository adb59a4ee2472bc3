//! [`Timing`]: the session timeout and the intervals of a consumer group, share group or streams group.
//!
//! A group's settings override the broker's, within the broker's limits (`group.consumer.min.…`, `…max.…`).

use crate::coordinator::Context;

/// The names of the settings for one type of group.
#[derive(Debug)]
pub struct Timing {
    session_timeout: Names,
    heartbeat_interval: Names,
    assignment_interval: Names,
}

/// The names of one setting.
#[derive(Debug)]
struct Names {
    group: &'static str,
    broker: &'static str,
    min: &'static str,
    max: &'static str,
}

impl Timing {
    /// For groups of the consumer protocol.
    pub const CONSUMER: Timing = Timing {
        session_timeout: Names {
            group: "consumer.session.timeout.ms",
            broker: "group.consumer.session.timeout.ms",
            min: "group.consumer.min.session.timeout.ms",
            max: "group.consumer.max.session.timeout.ms",
        },
        heartbeat_interval: Names {
            group: "consumer.heartbeat.interval.ms",
            broker: "group.consumer.heartbeat.interval.ms",
            min: "group.consumer.min.heartbeat.interval.ms",
            max: "group.consumer.max.heartbeat.interval.ms",
        },
        assignment_interval: Names {
            group: "consumer.assignment.interval.ms",
            broker: "group.consumer.assignment.interval.ms",
            min: "group.consumer.min.assignment.interval.ms",
            max: "group.consumer.max.assignment.interval.ms",
        },
    };
    /// For share groups.
    pub const SHARE: Timing = Timing {
        session_timeout: Names {
            group: "share.session.timeout.ms",
            broker: "group.share.session.timeout.ms",
            min: "group.share.min.session.timeout.ms",
            max: "group.share.max.session.timeout.ms",
        },
        heartbeat_interval: Names {
            group: "share.heartbeat.interval.ms",
            broker: "group.share.heartbeat.interval.ms",
            min: "group.share.min.heartbeat.interval.ms",
            max: "group.share.max.heartbeat.interval.ms",
        },
        assignment_interval: Names {
            group: "share.assignment.interval.ms",
            broker: "group.share.assignment.interval.ms",
            min: "group.share.min.assignment.interval.ms",
            max: "group.share.max.assignment.interval.ms",
        },
    };
    /// For streams groups.
    pub const STREAMS: Timing = Timing {
        session_timeout: Names {
            group: "streams.session.timeout.ms",
            broker: "group.streams.session.timeout.ms",
            min: "group.streams.min.session.timeout.ms",
            max: "group.streams.max.session.timeout.ms",
        },
        heartbeat_interval: Names {
            group: "streams.heartbeat.interval.ms",
            broker: "group.streams.heartbeat.interval.ms",
            min: "group.streams.min.heartbeat.interval.ms",
            max: "group.streams.max.heartbeat.interval.ms",
        },
        assignment_interval: Names {
            group: "streams.assignment.interval.ms",
            broker: "group.streams.assignment.interval.ms",
            min: "group.streams.min.assignment.interval.ms",
            max: "group.streams.max.assignment.interval.ms",
        },
    };

    /// Milliseconds without a heartbeat after which the coordinator removes a member.
    pub fn session_timeout_ms(&self, context: &Context<'_>, group: &str) -> u64 {
        self.session_timeout.milliseconds(context, group)
    }

    /// Milliseconds between two heartbeats of a member.
    pub fn heartbeat_interval_ms(&self, context: &Context<'_>, group: &str) -> i32 {
        i32::try_from(self.heartbeat_interval.milliseconds(context, group)).unwrap_or(i32::MAX)
    }

    /// Whether the assignment interval has passed since the last target assignment, at `last_ms` since 1970. If that time is in
    /// the future, the clock was set back.
    pub fn may_assign(&self, context: &Context<'_>, group: &str, last_ms: i64) -> bool {
        let next_ms = last_ms.saturating_add_unsigned(self.assignment_interval.milliseconds(context, group));
        !(last_ms..next_ms).contains(&context.now.wall.0)
    }
}

impl Names {
    fn milliseconds(&self, context: &Context<'_>, group: &str) -> u64 {
        let own = context.group_setting(group, self.group).and_then(|value| value.parse::<i64>().ok());
        let bounded = |own: i64| own.min(context.number(self.max)).max(context.number(self.min));
        u64::try_from(own.map_or_else(|| context.number(self.broker), bounded)).unwrap_or(0)
    }
}
