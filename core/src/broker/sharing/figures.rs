//! The figures of share groups: the lag for DescribeShareGroupOffsets, and metrics.
//!
//! A group's coordinator reports the figures of its partitions, because it has them also while no member fetches.

use super::AwaitedEnds;
use crate::api::ReplyTo;
use crate::api::describe_share_group_offsets::OffsetsReport;
use crate::broker::Broker;
use crate::coordinator::group::Groups;
use crate::ids::LogId;
use crate::limits::METRICS_PARTITIONS_MAX;
use crate::output::Outputs;
use crate::protocol::Text;
use crate::share::backlog::Backlog;
use crate::share::{Progress, Standing};
use crate::time::Now;

/// The share groups of a broker, as an operator sees them. The counters begin at the broker's start.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ShareMetrics {
    /// Open share sessions.
    pub sessions: usize,
    /// Deliveries of records.
    pub delivered: u64,
    /// Accepted records.
    pub accepted: u64,
    /// Released records.
    pub released: u64,
    /// Rejected records.
    pub rejected: u64,
    /// Renewals of locks.
    pub renewed: u64,
    /// Records whose lock has expired.
    pub expired_locks: u64,
    /// The partitions of the groups that this broker coordinates, up to [`METRICS_PARTITIONS_MAX`].
    pub partitions: Vec<ShareGroupMetrics>,
}

/// A share group in one partition.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct ShareGroupMetrics {
    /// The group.
    pub group: String,
    /// The topic.
    pub topic: String,
    /// The partition.
    pub partition: i32,
    /// The first unfinished offset.
    pub start_offset: i64,
    /// Unfinished offsets. `None` until the leader has answered.
    pub lag: Option<i64>,
    /// The age of the first unfinished record in milliseconds. `None` as above.
    pub lag_ms: Option<i64>,
    /// Records that members hold.
    pub locked: i64,
    /// Rejected and exhausted records since the last reset of the offset.
    pub dead: u64,
    /// Records that wait for their dead letters.
    pub pending_dead_letters: i64,
}

impl ShareMetrics {
    pub(super) fn count(&mut self, [_gaps, accepted, released, rejected, renewed]: [u64; 5]) {
        self.accepted += accepted;
        self.released += released;
        self.rejected += rejected;
        self.renewed += renewed;
    }
}

impl Broker {
    /// The metrics of share groups. [`Broker::measure_group_lag`] refreshes their lag too.
    pub(in crate::broker) fn share_metrics(&self, now: Now) -> ShareMetrics {
        let partitions = self.listed_progress().filter_map(|(group, log_id, progress)| {
            let (topic, partition) = self.named_partition(log_id)?;
            let locked = progress.count(|standing| standing == Standing::Locked);
            let measured = self.group_lag.measured(group, log_id);
            let backlog = measured.map(|(end, _)| Backlog::of(progress, &(self.group_lag.log_start(log_id).0..end.0)));
            let lag = backlog.map(|backlog| backlog.lag);
            let age_ms = measured.and_then(|(_, time)| time).map(|time| now.wall.0.saturating_sub(time).max(0));
            Some(ShareGroupMetrics {
                group: group.to_string(),
                topic: topic.to_owned(),
                partition,
                start_offset: backlog.map_or(progress.start(), |backlog| backlog.start),
                lag,
                lag_ms: if lag == Some(0) { lag } else { age_ms },
                locked: if locked > 0 && self.group_states().any(|groups| groups.may_hold_locks(group)) { locked } else { 0 },
                dead: progress.dead,
                pending_dead_letters: progress.count(|standing| matches!(standing, Standing::Dead(_))),
            })
        });
        ShareMetrics { sessions: self.sharing.sessions.len(), partitions: partitions.collect(), ..self.sharing.totals }
    }

    /// The share partitions that have metrics.
    pub(in crate::broker) fn listed_progress(&self) -> impl Iterator<Item = (&Text, LogId, &Progress)> {
        let started = self.group_states().flat_map(Groups::all_progress).filter(|(.., progress)| progress.end >= 0);
        started.take(METRICS_PARTITIONS_MAX)
    }

    /// Answers DescribeShareGroupOffsets when the leaders have said where their logs end.
    pub(in crate::broker) fn answer_with_share_lag(
        &mut self,
        now: Now,
        reply: ReplyTo,
        mut report: OffsetsReport,
        out: &mut Outputs,
    ) {
        self.add_stall_causes(now, &mut report.response);
        if report.open.is_empty() {
            return reply.answer(&report.response, out);
        }
        self.ask_for_ends(now, reply, AwaitedEnds::Describe(report));
    }
}
