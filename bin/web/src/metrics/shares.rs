//! Writes the metrics of share groups.

use super::exposition::{Exposition, Kind, seconds};
use ottla_core::broker::{ShareGroupMetrics, ShareMetrics};

type Pick = fn(&ShareGroupMetrics) -> Option<String>;

const OF_GROUPS: [(&str, Kind, &str, Pick); 6] = [
    ("ottla_share_group_start_offset", Kind::Gauge, "First offset that the share group has not finished.", |of| {
        Some(of.start_offset.to_string())
    }),
    ("ottla_share_group_lag", Kind::Gauge, "Records that the share group has not finished.", |of| {
        of.lag.map(|lag| lag.to_string())
    }),
    ("ottla_share_group_lag_seconds", Kind::Gauge, "Age of the first record that the share group has not finished.", |of| {
        of.lag_ms.map(|ms| seconds(ms.unsigned_abs().saturating_mul(1000)))
    }),
    ("ottla_share_group_locked_records", Kind::Gauge, "Records that members of the share group hold.", |of| {
        Some(of.locked.to_string())
    }),
    ("ottla_share_group_dead_records_total", Kind::Counter, "Records that were rejected or reached the delivery limit.", |of| {
        Some(of.dead.to_string())
    }),
    ("ottla_share_group_pending_dead_letters", Kind::Gauge, "Dead records that wait for the dead-letter topic.", |of| {
        Some(of.pending_dead_letters.to_string())
    }),
];

pub(super) fn write(shares: &ShareMetrics, page: &mut Exposition) {
    for (name, kind, help, pick) in OF_GROUPS {
        page.family(name, kind, help);
        for (of, value) in shares.partitions.iter().filter_map(|of| Some((of, pick(of)?))) {
            page.sample(name, &[("group", &of.group), ("topic", &of.topic), ("partition", &of.partition.to_string())], value);
        }
    }
    page.single("ottla_share_sessions", Kind::Gauge, "Open share sessions.", shares.sessions);
    page.single("ottla_share_delivered_records_total", Kind::Counter, "Records sent to share consumers.", shares.delivered);
    page.single("ottla_share_expired_locks_total", Kind::Counter, "Records whose lock has expired.", shares.expired_locks);
    let name = "ottla_share_acknowledged_records_total";
    page.family(name, Kind::Counter, "Records that share consumers have acknowledged.");
    for (kind, count) in
        [("accept", shares.accepted), ("release", shares.released), ("reject", shares.rejected), ("renew", shares.renewed)]
    {
        page.sample(name, &[("type", kind)], count);
    }
}
