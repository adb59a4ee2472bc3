//! Tells the active controller the size and the traffic of each partition, for the balancer.
//!
//! A leader's report has little-endian u64s: for each partition, its log id and its bytes. From level 6 on, it begins with
//! [`WITH_TRAFFIC`], and each partition also has the bytes that this broker has ever got from its producers and sent to its consumers.

use super::Broker;
use crate::controller::ClusterState;
use crate::ids::{BrokerId, LogId};
use crate::raft::MessageKind;
use crate::sorted::SortedMap;
use crate::time::{Instant, Now};
use bytes::{Buf, BufMut, Bytes, BytesMut};
use ottla_base::levels::SITES_LEVEL;

/// No log has this id.
const WITH_TRAFFIC: [u8; 8] = [u8::MAX; 8];
/// The balancer moves a partition only after so many reports, and a rate is the mean of about so many.
const SAMPLES_MIN: u64 = 6;
const SAMPLES_MAX: u64 = 30;
/// The bound keeps sums of sizes and of rates from overflowing.
const AMOUNT_MAX: u64 = 1 << 44;

#[derive(Debug, Default)]
pub(super) struct Loads(SortedMap<LogId, Measured>);

#[derive(Debug, Default)]
pub(super) struct Measured {
    pub bytes: u64,
    /// Bytes per second, in and out.
    pub rates: [u64; 2],
    samples: u64,
    /// The sender, the time and the counts of the last report.
    last: Option<(BrokerId, Instant, [u64; 2])>,
}

impl Measured {
    pub(super) fn is_ripe(&self) -> bool {
        self.samples >= SAMPLES_MIN
    }

    /// `None` if the counts are of another process than the last ones, or if two reports come at once.
    fn count(&mut self, now: Instant, from: BrokerId, counts: [u64; 2]) -> Option<()> {
        let (_, then, before) = self.last.replace((from, now, counts)).filter(|(sender, ..)| *sender == from)?;
        let ms = Some(now.since_us(then) / 1000).filter(|ms| *ms >= 5_000)?;
        let grown = [counts[0].checked_sub(before[0])?, counts[1].checked_sub(before[1])?];
        self.samples = SAMPLES_MAX.min(self.samples + 1);
        for (rate, grown) in self.rates.iter_mut().zip(grown) {
            *rate = (*rate * (self.samples - 1) + grown.min(AMOUNT_MAX) * 1000 / ms) / self.samples;
        }
        Some(())
    }
}

impl Loads {
    pub(super) fn get(&self, log_id: LogId) -> Option<&Measured> {
        self.0.get(&log_id)
    }

    pub(super) fn forget_deleted(&mut self, cluster: &ClusterState) {
        self.0.retain(|log_id, _| cluster.partition_of(*log_id).is_some());
    }
}

impl Broker {
    pub(super) fn report_loads(&mut self, controller: BrokerId) {
        let has_traffic = self.cluster().level() >= SITES_LEVEL;
        let mut report = BytesMut::from(if has_traffic { &WITH_TRAFFIC[..] } else { &[] });
        for raft in self.local.replicas.groups().filter(|raft| raft.is_leader()) {
            let Some(traffic) = self.local.partitions.get(raft.id()).map(|partition| partition.traffic) else { continue };
            let numbers = [raft.id().0, raft.log().bytes(), traffic.bytes_in, traffic.bytes_out];
            numbers.into_iter().take(if has_traffic { 4 } else { 2 }).for_each(|number| report.put_u64_le(number));
        }
        self.send_message(controller, MessageKind::Sizes, report.freeze());
    }

    /// A leader has sent its report.
    pub(super) fn sizes_message(&mut self, now: Now, from: BrokerId, mut body: Bytes) {
        let has_traffic = body.starts_with(&WITH_TRAFFIC);
        body.advance(if has_traffic { WITH_TRAFFIC.len() } else { 0 });
        while body.len() >= if has_traffic { 32 } else { 16 } {
            let (log_id, bytes) = (LogId(body.get_u64_le()), body.get_u64_le());
            let counts = if has_traffic { [body.get_u64_le(), body.get_u64_le()] } else { [0; 2] };
            if self.cluster().partition_of(log_id).is_some() {
                let measured = self.balancing.loads.0.entry(log_id).or_default();
                measured.bytes = bytes.min(AMOUNT_MAX);
                measured.count(now.monotonic, from, counts);
            }
        }
    }
}
