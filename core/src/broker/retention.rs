//! Advances the log start offset when retention expires old records or a client deletes records.
//!
//! Only the leader decides which records have expired, by its clock and their timestamps. It appends its decision to the log, so
//! all replicas agree whatever their clocks say. A replica advances its log start offset after Raft has committed that decision
//! and the broker has saved the new offset on disk: see `raft::group::start`.
//!
//! Source: Kafka `LogManager.cleanupLogs`, KIP-107.

use super::Broker;
use super::parking::Parked;
use super::work::Work;
use crate::api::ReplyTo;
use crate::api::delete_records::DeleteRecordsJob;
use crate::config::BrokerSettings;
use crate::ids::{LogId, Offset};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::protocol::messages::delete_records::DeleteRecordsRequest;
use crate::sorted::SortedSet;
use crate::time::{Instant, Now};

/// Milliseconds from startup to the first check of retention, at most; Kafka's `LogConfig.DEFAULT_INITIAL_TASK_DELAY_MS`.
const FIRST_LOOK_MS: u64 = 30_000;

fn interval_ms(settings: &BrokerSettings) -> u64 {
    settings.number("log.retention.check.interval.ms").and_then(|ms| u64::try_from(ms).ok()).unwrap_or(0).max(1)
}

/// When to check retention for the first time.
pub(super) fn first_look(settings: &BrokerSettings, now: Now) -> Instant {
    now.monotonic.plus_ms(interval_ms(settings).min(FIRST_LOOK_MS))
}

impl Broker {
    /// Checks the retention of every log that this broker leads, if it is time.
    pub(super) fn run_retention(&mut self, now: Now) {
        if self.retention_at > now.monotonic {
            return;
        }
        self.retention_at = now.monotonic.plus_ms(interval_ms(&self.settings));
        self.end_abandoned_imports();
        self.review_holds(now);
        let (mut starts, mut tiered) = (Vec::new(), Vec::new());
        for partition in self.local.partitions.iter() {
            let Some(raft) = self.local.replicas.group(partition.log_id).filter(|raft| raft.is_serving()) else { continue };
            if self.uses_store(now, partition) {
                tiered.push(partition.log_id);
                continue;
            }
            let (settings, log) = (partition.settings(), raft.log());
            let is_limited = settings.cleanup_policy.delete && !partition.is_importing();
            let (ms, bytes) = if is_limited { (settings.retention_ms, settings.retention_bytes) } else { (-1, -1) };
            let mutant = self.config.mutant;
            let end =
                if mutant.is(Mutant::RetentionPassesStable) { raft.high_watermark() } else { partition.last_stable_offset(raft) };
            let end = end.min(self.held_from(partition.log_id));
            let start = log
                .expired_with_import(partition.imported_end(), now.wall.0, (ms, bytes), end, mutant)
                .unwrap_or(log.log_start());
            // The start may stay while files can be deleted that another replica needed before.
            if raft.is_start_news(start) {
                starts.push((partition.log_id, start));
            }
        }
        tiered.into_iter().for_each(|log_id| self.expire_tiered(now, log_id));
        for (log_id, start) in starts {
            self.propose_start(now, log_id, start);
        }
    }

    pub(super) fn propose_start(&mut self, now: Now, log_id: LogId, start: Offset) {
        // If this broker has lost the leadership, the next leader checks for itself.
        let _ = self.local.replicas.propose(log_id, self.deletion(now, log_id, start));
    }

    /// Handles DeleteRecords.
    pub(super) fn delete_records(
        &mut self,
        now: Now,
        reply: ReplyTo,
        request: DeleteRecordsRequest,
        late: &SortedSet<LogId>,
        out: &mut Outputs,
    ) {
        let timeout_ms = u64::try_from(request.timeout_ms).unwrap_or(0);
        let (job, starts) = DeleteRecordsJob::new(&self.local.view_of(now, reply), request, late);
        if job.is_settled() {
            self.respond(reply, job.respond(), out);
            return;
        }
        let deadline = Some(now.monotonic.plus_ms(timeout_ms));
        let number = self.parking.park(Parked { reply, deadline, work: Work::DeleteRecords(job) });
        self.deleting.insert(number);
        self.delete_after_letters(now, number, starts, out);
    }

    /// A log start moved, or a leader changed: answers the DeleteRecords requests that are settled by it.
    pub(super) fn look_at_deletions(&mut self, now: Now, out: &mut Outputs) {
        for number in self.deleting.clone() {
            let Some(Parked { work: Work::DeleteRecords(job), .. }) = self.parking.get_mut(number) else {
                unreachable!("request {number} waits for the start of a log")
            };
            job.look(&self.local.view(now));
            if job.is_settled() {
                self.answer_deletion(number, out);
            }
        }
    }

    /// Answers with what is known.
    pub(super) fn answer_deletion(&mut self, number: u64, out: &mut Outputs) {
        self.deleting.remove(&number);
        if let Some(Parked { reply, work: Work::DeleteRecords(job), .. }) = self.parking.take(number) {
            self.respond(reply, job.respond(), out);
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::api::fetch::tests::from;
    use crate::api::produce::tests::{hello, to};
    use crate::broker::rig::{Rig, START_MS};
    use crate::record::BatchBuilder;

    const CHECK_MS: u64 = 300_000;

    fn rig(configs: &[(&str, &str)]) -> Rig {
        let mut rig = Rig::new();
        rig.topic("r", 1, configs);
        rig
    }

    fn put(rig: &mut Rig, timestamp: i64, bytes: usize) {
        let mut builder = BatchBuilder::new();
        builder.push(timestamp, Some(b"k"), Some(&vec![b'x'; bytes]));
        let answer = rig.ask(&to("r", -1, &[(0, Some(builder.build().freeze()))]), 9);
        assert_eq!(answer.responses[0].partition_responses[0].error_code, 0);
    }

    fn log_start(rig: &mut Rig) -> i64 {
        rig.ask(&from("r", &[(0, 100)]), 12);
        let end = rig.broker.local.replicas.groups().last().expect("one partition").log();
        end.log_start().0
    }

    #[test]
    fn time_is_judged_by_records_and_the_last_segment_goes_too() {
        let mut rig = rig(&[("retention.ms", "1000")]);
        rig.ask(&to("r", -1, &[(0, Some(hello()))]), 9);
        rig.advance(CHECK_MS / 20);
        assert_eq!(log_start(&mut rig), 0, "nobody looked yet");
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 1);
        // A record of the future keeps what is in its segment.
        put(&mut rig, START_MS, 10);
        put(&mut rig, START_MS + 3_000_000, 10);
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 1);
        assert_eq!(log_start(&mut rig.restart()), 1);
    }

    #[test]
    fn old_batches_close_a_segment_and_young_ones_stay() {
        let mut rig = rig(&[("retention.ms", "86400000"), ("segment.ms", "60000")]);
        let now = START_MS + 100_000;
        for timestamp in [now - 90_000_000, now - 89_990_000, now - 80_000_000, now] {
            put(&mut rig, timestamp, 10);
        }
        assert_eq!(rig.segments_of("r", 0).len(), 3);
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 2);
        assert_eq!(rig.segments_of("r", 0).len(), 2);
        assert_eq!(log_start(&mut rig.restart()), 2);
    }

    #[test]
    fn size_lets_whole_segments_go_and_keeps_at_least_what_is_asked_for() {
        let mut rig = rig(&[("retention.bytes", "2000000"), ("segment.bytes", "1048576"), ("retention.ms", "-1")]);
        for _ in 0..6 {
            put(&mut rig, 0, 600_000);
        }
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 2, "four of 600 kB are the least that is not below 2 MB");
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 2);
    }

    #[test]
    fn compacted_topics_keep_what_they_have() {
        let mut rig = rig(&[("retention.ms", "1000"), ("cleanup.policy", "compact")]);
        put(&mut rig, 0, 10);
        rig.advance(CHECK_MS);
        assert_eq!(log_start(&mut rig), 0);
    }
}
