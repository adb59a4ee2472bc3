//! Writes the metrics that show how busy each shard is.

use super::exposition::{Exposition, Kind, seconds};
use ottla_net::ShardTimes;

pub(super) fn write(times: &ShardTimes, page: &mut Exposition) {
    const BUSY: &str = "ottla_shard_busy_seconds_total";
    page.single("ottla_shards", Kind::Gauge, "Threads among which this broker divides its partitions.", times.busy_us().count());
    page.family(BUSY, Kind::Counter, "Time that a shard spent in rounds. At a rate near 1, it can do no more.");
    for (shard, us) in times.busy_us().enumerate() {
        page.sample(BUSY, &[("shard", shard.to_string().as_str())], seconds(us));
    }
}
