//! Writes the metrics of tiered storage. Those with Kafka's names are sums over all topics.

use super::exposition::{Exposition, Kind};
use ottla_core::broker::RemoteMetrics;

#[rustfmt::skip]
pub(super) fn write(remote: &RemoteMetrics, page: &mut Exposition) {
    for (name, help, count) in [
        ("kafka_server_brokertopicmetrics_remotecopybytes_total", "Bytes written to the remote store.", remote.copy_bytes),
        ("kafka_server_brokertopicmetrics_remotecopyerrors_total", "Failed writes to the remote store.", remote.copy_errors),
        ("kafka_server_brokertopicmetrics_remotefetchbytes_total", "Bytes read from the remote store.", remote.fetch_bytes),
        ("kafka_server_brokertopicmetrics_remotefetcherrors_total", "Failed reads of the remote store.", remote.fetch_errors),
        ("kafka_server_brokertopicmetrics_remotedeleteerrors_total", "Failed listings and deletions in the remote store.", remote.delete_errors),
        ("ottla_remote_damaged_reads_total", "Reads that found a remote object missing or damaged.", remote.damaged_reads),
    ] {
        page.single(name, Kind::Counter, help, count);
    }
    for (name, help, value) in [
        ("kafka_server_brokertopicmetrics_remotecopylagsegments", "Complete segments that wait for their upload.", remote.copy_lag_segments),
        ("kafka_server_brokertopicmetrics_remotelogsizebytes", "Remote bytes of the partitions that this broker leads.", remote.remote_bytes),
        ("kafka_server_brokertopicmetrics_remotelogmetadatacount", "Remote segments of those partitions.", remote.remote_segments),
        ("ottla_remote_store_failing", "1 while the remote store fails or does not answer.", u64::from(remote.is_failing)),
        ("ottla_remote_partitions_full", "Partitions that have reached their limit of remote segments.", remote.partitions_full),
        ("ottla_remote_cache_bytes", "Size of the remote objects in memory.", remote.cache_bytes),
        ("ottla_remote_loads_queued", "Remote objects that wait for their turn to load.", remote.loads_queued),
    ] {
        page.single(name, Kind::Gauge, help, value);
    }
}
