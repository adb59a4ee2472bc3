//! Kafka's settings of groups, of throttles and of client metrics subscriptions, in the order in which a Kafka broker lists them.
//!
//! The broker describes and stores the settings of groups, throttles and client metrics subscriptions, so that Kafka's tools
//! work. The settings of subscriptions have no effect, because the broker collects no client metrics.
//!
//! Source: DescribeConfigs of Apache Kafka 4.3.1.

use super::setting::Kind::{Boolean, Int, List, Long, Text};
use super::setting::{Setting, rw};

const ISOLATION: &[&str] = &["read_committed", "read_uncommitted"];

/// Settings of a group.
#[rustfmt::skip]
pub static GROUP_SETTINGS: [Setting; 17] = [
    rw("consumer.session.timeout.ms", Int, "45000").at_least(1).synonym("group.consumer.session.timeout.ms").used("The coordinator removes a member that sends no heartbeat for this many milliseconds."),
    rw("consumer.assignment.interval.ms", Int, "1000").at_least(0).synonym("group.consumer.assignment.interval.ms").used("Time between two assignments, in milliseconds."),
    rw("share.auto.offset.reset", Text, "latest").synonym("share.auto.offset.reset").used("Where a share group begins in a partition: earliest, latest, or by_duration:PT1H for the records of the last hour."),
    rw("share.renew.acknowledge.enable", Boolean, "true").synonym("share.renew.acknowledge.enable").used("Members may renew their locks."),
    rw("streams.initial.rebalance.delay.ms", Int, "3000").at_least(0).synonym("group.streams.initial.rebalance.delay.ms").used("An empty streams group waits this many milliseconds for more members before its first assignment."),
    rw("share.session.timeout.ms", Int, "45000").at_least(1).synonym("group.share.session.timeout.ms").used("The coordinator removes a member of a share group that sends no heartbeat for this many milliseconds."),
    rw("streams.assignment.interval.ms", Int, "1000").at_least(0).synonym("group.streams.assignment.interval.ms").used("Time between two assignments of a streams group, in milliseconds."),
    rw("share.heartbeat.interval.ms", Int, "5000").at_least(1).synonym("group.share.heartbeat.interval.ms").used("Time between two heartbeats of a member of a share group, in milliseconds."),
    rw("streams.heartbeat.interval.ms", Int, "5000").at_least(1).synonym("group.streams.heartbeat.interval.ms").used("Time between two heartbeats of a member of a streams group, in milliseconds."),
    rw("share.delivery.count.limit", Int, "5").at_least(2).synonym("group.share.delivery.count.limit").used("A share group gives up on a record after this many deliveries."),
    rw("consumer.heartbeat.interval.ms", Int, "5000").at_least(1).synonym("group.consumer.heartbeat.interval.ms").used("Time between two heartbeats of a member, in milliseconds."),
    rw("share.record.lock.duration.ms", Int, "30000").at_least(1000).synonym("group.share.record.lock.duration.ms").used("A member of a share group holds a record for this many milliseconds."),
    rw("share.assignment.interval.ms", Int, "1000").at_least(0).synonym("group.share.assignment.interval.ms").used("Time between two assignments of a share group, in milliseconds."),
    rw("share.isolation.level", Text, "read_uncommitted").one_of(ISOLATION).synonym("share.isolation.level").used("With read_committed, a share group gets no records of open or aborted transactions."),
    rw("streams.session.timeout.ms", Int, "45000").at_least(1).synonym("group.streams.session.timeout.ms").used("The coordinator removes a member of a streams group that sends no heartbeat for this many milliseconds."),
    rw("share.partition.max.record.locks", Int, "2000").at_least(100).synonym("group.share.partition.max.record.locks").used("A share group gets no new records that are this many offsets after its first unfinished one."),
    rw("streams.num.standby.replicas", Int, "0").at_least(0).synonym("group.streams.num.standby.replicas").used("Number of standbys for each task with state in a streams group."),
];

/// The rates of throttled replicas. A broker lists them only while they are set.
#[rustfmt::skip]
pub static THROTTLE_SETTINGS: [Setting; 3] = [
    rw("leader.replication.throttled.rate", Long, "9223372036854775807").at_least(0).used("Bytes per second that a broker sends to throttled replicas."),
    rw("follower.replication.throttled.rate", Long, "9223372036854775807").at_least(0).used("Bytes per second that the throttled replicas of a broker receive."),
    rw("replica.alter.log.dirs.io.max.bytes.per.second", Long, "9223372036854775807").at_least(0).used("Bytes per second that a broker copies between its data folders."),
];

/// Settings of a client metrics subscription.
#[rustfmt::skip]
pub static CLIENT_METRICS_SETTINGS: [Setting; 3] = [
    rw("interval.ms", Int, "300000"),
    rw("match", List, ""),
    rw("metrics", List, ""),
];
