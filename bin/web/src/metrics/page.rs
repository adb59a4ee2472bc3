//! Writes the page `/metrics`. Kafka's metrics have the names that the JMX exporter gives them; metrics that Kafka lacks begin with `ottla_`.
//!
//! Kafka's metrics are named `kafka_<domain>_<type>_<name>`, in lower case. A meter `XPerSec` becomes the counter `x_total`. A
//! histogram has a `quantile` label and a `_count`, and its quantiles cover the last one to two minutes. As in Kafka, the sum
//! over all topics is a sample without the label `topic`. So a query that adds up topics must exclude `topic=""`, or it counts
//! everything twice. Also as in Kafka, each Fetch request counts under both `request="Fetch"` and `request="FetchConsumer"`.
//!
//! Unlike in Kafka, the metrics of request time do not include writing the response to the socket. They end when the broker
//! passes the response to the client's connection.

use super::exposition::{Exposition, Kind, milliseconds, seconds};
use ottla_core::broker::{BrokerMetrics, DamageMetrics, GroupMetrics, ReplicaMetrics};
use ottla_core::controller::CONSUMER_OFFSETS;
use ottla_core::protocol::ApiKey;
use ottla_net::{ClientMetrics, NodeMetrics, Timing};
use std::fmt::Display;
use std::time::SystemTime;

/// Label values and shares in thousandths.
const QUANTILES: [(&str, u64); 6] = [("0.50", 500), ("0.75", 750), ("0.95", 950), ("0.98", 980), ("0.99", 990), ("0.999", 999)];
/// Bounds of histograms, powers of two of microseconds: 64 us to 67 s.
const BOUNDS: core::ops::RangeInclusive<u32> = 6..=26;

/// The whole page.
#[must_use]
pub fn page(node: &NodeMetrics, flushes: &Timing, lines_dropped: u64, expiries: &[(String, u64)], started: SystemTime) -> String {
    let mut page = Exposition::default();
    traffic(&node.broker, &mut page);
    replicas(&node.broker, &mut page);
    controller(&node.broker, &mut page);
    requests(&node.clients, &mut page);
    connections(&node.clients, &mut page);
    logins(node, &mut page);
    tls(node, expiries, &mut page);
    sessions(&node.broker, &mut page);
    partitions(&node.broker.partitions, &mut page);
    groups(&node.broker.groups, &mut page);
    backups(&node.broker.groups, &mut page);
    standby(&node.broker.groups, &mut page);
    super::group_counts::write(&node.broker, &mut page);
    super::shares::write(&node.broker.shares, &mut page);
    summary(
        &mut page,
        "kafka_log_logflushstats_logflushrateandtimems",
        "Duration of an fsync of a segment or the journal, ms.",
        &[],
        flushes,
        true,
    );
    histogram(&mut page, "ottla_log_flush_seconds", "Duration of an fsync of a segment or the journal.", &[(None, flushes)]);
    journals(&mut page);
    ours(node, &mut page);
    damage(&node.broker.damage, &mut page);
    super::remote::write(&ottla_shell::remote_store::metrics(), &mut page);
    let help = "Lines that the broker's log dropped because stderr was read too slowly.";
    page.single("ottla_log_lines_dropped_total", Kind::Counter, help, lines_dropped);
    super::process::ProcessMetrics::look().write(started, &mut page);
    page.into_text()
}

fn journals(page: &mut Exposition) {
    let crate::disk::JournalCounts { appends, overflows, checkpoints } = &crate::disk::JOURNAL_COUNTS;
    for (name, help, count) in [
        ("ottla_journal_appends_total", "Appends that shared an fsync of the journal.", appends),
        ("ottla_journal_overflows_total", "Appends that needed their own fsync, because the journal was full.", overflows),
        ("ottla_journal_checkpoints_total", "Checkpoints that have emptied a file of the journal.", checkpoints),
    ] {
        page.single(name, Kind::Counter, help, count.load(std::sync::atomic::Ordering::Relaxed));
    }
}

fn traffic(broker: &BrokerMetrics, page: &mut Exposition) {
    type Pick = fn(&ottla_core::partition::Traffic) -> u64;
    let families: [(&str, &str, Pick); 5] = [
        ("messagesin", "Records that clients produced to this broker.", |t| t.records_in),
        ("bytesin", "Bytes of batches that clients produced to this broker.", |t| t.bytes_in),
        ("bytesout", "Bytes of batches that this broker sent to consumers.", |t| t.bytes_out),
        ("totalproducerequests", "Partitions in Produce requests.", |t| t.produce_requests),
        ("totalfetchrequests", "Partitions in Fetch requests.", |t| t.fetch_requests),
    ];
    for (name, help, pick) in families {
        let name = format!("kafka_server_brokertopicmetrics_{name}_total");
        page.family(&name, Kind::Counter, help);
        page.sample(&name, &[], pick(&broker.traffic));
        for topic in &broker.topics {
            page.sample(&name, &[("topic", &topic.topic)], pick(&topic.traffic));
        }
    }
}

fn replicas(broker: &BrokerMetrics, page: &mut Exposition) {
    let rows = [
        ("leadercount", "Partitions that this broker leads.", broker.leaders),
        ("partitioncount", "Partitions with a replica on this broker.", broker.replicas),
        ("underreplicatedpartitions", "Partitions that this broker leads with a replica out of sync.", broker.under_replicated),
        (
            "underminisrpartitioncount",
            "Partitions that this broker leads with fewer in-sync replicas than min.insync.replicas.",
            broker.under_min_in_sync,
        ),
        (
            "atminisrpartitioncount",
            "Partitions that this broker leads with exactly min.insync.replicas in-sync replicas.",
            broker.at_min_in_sync,
        ),
        (
            "partitionswithlatetransactionscount",
            "Partitions that this broker leads with a transaction that no coordinator ends: read_committed waits there.",
            broker.late_transactions,
        ),
        (
            "offlinereplicacount",
            "Replicas of this broker that are offline because of a failed data folder or damage.",
            broker.replicas_offline,
        ),
        ("produceridcount", "Idempotent producers that this broker remembers.", broker.producers),
    ];
    singles(page, "kafka_server_replicamanager_", Kind::Gauge, rows);
    // Kafka's numbers: 1 starts, 3 runs.
    let state = if broker.is_registered { 3 } else { 1 };
    page.single("kafka_server_kafkaserver_brokerstate", Kind::Gauge, "1: the broker starts; 3: it runs.", state);
}

fn controller(broker: &BrokerMetrics, page: &mut Exposition) {
    let rows = [
        ("activecontrollercount", "1 on the active controller.", usize::from(broker.is_controller)),
        ("activebrokercount", "Registered brokers that are not fenced.", broker.brokers_active),
        ("fencedbrokercount", "Fenced brokers.", broker.brokers_fenced),
        ("globaltopiccount", "Topics of the cluster.", broker.cluster_topics),
        ("globalpartitioncount", "Partitions of the cluster.", broker.cluster_partitions),
        ("offlinepartitionscount", "Partitions of the cluster without a leader.", broker.partitions_offline),
        (
            "preferredreplicaimbalancecount",
            "Partitions that another replica than the preferred one leads.",
            broker.partitions_not_preferred,
        ),
    ];
    singles(page, "kafka_controller_kafkacontroller_", Kind::Gauge, rows);
}

/// The values of the label `request` for an API.
fn request_names(key: ApiKey) -> &'static [&'static str] {
    if key == ApiKey::Fetch { &["Fetch", "FetchConsumer"] } else { &[] }
}

fn requests(clients: &ClientMetrics, page: &mut Exposition) {
    let named = |key: ApiKey| -> Vec<&'static str> {
        let names = request_names(key);
        if names.is_empty() { vec![key.name()] } else { names.to_vec() }
    };
    const COUNT: &str = "kafka_network_requestmetrics_requests_total";
    page.family(COUNT, Kind::Counter, "Requests of clients by API and version; -1: an unsupported version.");
    for ((key, version), count) in &clients.requests {
        for name in named(*key) {
            page.sample(COUNT, &[("request", name), ("version", &version.to_string())], count);
        }
    }
    const TIME: &str = "kafka_network_requestmetrics_totaltimems";
    let help = "Time from the arrival of a request to its response, ms. A Fetch may wait for records.";
    for (place, (key, times)) in clients.times.iter().enumerate() {
        for (again, name) in named(*key).into_iter().enumerate() {
            summary(page, TIME, help, &[("request", name)], times, place == 0 && again == 0);
        }
    }
    let of_each: Vec<_> = clients.times.iter().map(|(key, times)| (Some(("request", key.name())), times)).collect();
    histogram(
        page,
        "ottla_request_seconds",
        "Time from the arrival of a request to its response. A Fetch may wait for records.",
        &of_each,
    );
}

fn logins(node: &NodeMetrics, page: &mut Exposition) {
    let help = "Successful SASL logins, re-authentications included.";
    page.single("kafka_server_socket_server_metrics_successful_authentication_total", Kind::Counter, help, node.logins);
    page.single(
        "kafka_server_socket_server_metrics_failed_authentication_total",
        Kind::Counter,
        "Failed SASL logins.",
        node.logins_failed,
    );
}

fn connections(clients: &ClientMetrics, page: &mut Exposition) {
    const OF_KAFKA: &str = "kafka_server_socket_server_metrics_connection";
    let closed = clients.connections_accepted - clients.connections;
    page.single(&format!("{OF_KAFKA}_count"), Kind::Gauge, "Open client connections.", clients.connections);
    let accepted = clients.connections_accepted;
    page.single(&format!("{OF_KAFKA}_creation_total"), Kind::Counter, "Accepted client connections.", accepted);
    page.single(&format!("{OF_KAFKA}_close_total"), Kind::Counter, "Closed client connections.", closed);
    const REFUSED: &str = "ottla_connections_refused_total";
    page.family(REFUSED, Kind::Counter, "Connections that the broker closed because of a limit.");
    page.sample(REFUSED, &[("limit", "max.connections")], clients.refused_for_all);
    page.sample(REFUSED, &[("limit", "max.connections.per.ip")], clients.refused_for_address);
    page.sample(REFUSED, &[("limit", "connection_creation_rate")], clients.refused_for_rate);
    let help = "Connections that the broker closed because the client was idle, too slow or sent invalid requests.";
    page.single("ottla_connections_sent_away_total", Kind::Counter, help, clients.sent_away);
    let help = "Produced batches that the broker refused because a record named no registered schema.";
    page.single("ottla_schema_validation_refused_batches_total", Kind::Counter, help, clients.schemas_refused);
    page.single("ottla_received_bytes_total", Kind::Counter, "Bytes received from clients.", clients.bytes_in);
    page.single("ottla_sent_bytes_total", Kind::Counter, "Bytes sent to clients.", clients.bytes_out);
    page.single("ottla_requests_open", Kind::Gauge, "Requests without a response.", clients.requests_open);
    page.single("ottla_request_bytes", Kind::Gauge, "Bytes of requests in memory.", clients.queued_bytes);
}

fn tls(node: &NodeMetrics, expiries: &[(String, u64)], page: &mut Exposition) {
    const FAILED: &str = "ottla_tls_handshakes_failed_total";
    page.family(FAILED, Kind::Counter, "TLS handshakes that failed, on the ports for clients and on the port for brokers.");
    page.sample(FAILED, &[("port", "clients")], node.clients.handshakes_failed);
    page.sample(FAILED, &[("port", "brokers")], node.peers.handshakes_failed);
    const EXPIRY: &str = "ottla_tls_certificate_expiry_timestamp_seconds";
    page.family(EXPIRY, Kind::Gauge, "When the certificate of a listener expires, in seconds since 1970.");
    expiries.iter().for_each(|(listener, expiry)| page.sample(EXPIRY, &[("listener", listener)], expiry));
}

fn sessions(broker: &BrokerMetrics, page: &mut Exposition) {
    const CACHE: &str = "kafka_server_fetchsessioncache_numincrementalfetch";
    page.single(&format!("{CACHE}sessions"), Kind::Gauge, "Fetch sessions.", broker.sessions);
    page.single(&format!("{CACHE}partitionscached"), Kind::Gauge, "Partitions of fetch sessions.", broker.session_partitions);
}

fn partitions(replicas: &[ReplicaMetrics], page: &mut Exposition) {
    type Pick = fn(&ReplicaMetrics) -> u64;
    let families: [(&str, &str, Pick); 8] = [
        ("kafka_log_log_size", "Size of a partition's segments on this broker, bytes.", |r| r.bytes),
        ("kafka_log_log_numlogsegments", "Segments of a partition on this broker.", |r| r.segments as u64),
        ("kafka_log_log_logstartoffset", "First offset that consumers can read.", |r| r.log_start.0.unsigned_abs()),
        ("kafka_log_log_logendoffset", "Offset of the next record.", |r| r.log_end.0.unsigned_abs()),
        ("kafka_cluster_partition_replicascount", "Replicas of a partition.", |r| r.replicas as u64),
        ("kafka_cluster_partition_insyncreplicascount", "In-sync replicas, from the leader only.", |r| r.in_sync as u64),
        ("kafka_cluster_partition_underreplicated", "1 on the leader of a partition with a replica out of sync.", |r| {
            u64::from(r.is_under_replicated)
        }),
        (
            "kafka_cluster_partition_underminisr",
            "1 on the leader of a partition with fewer in-sync replicas than min.insync.replicas.",
            |r| u64::from(r.is_under_min_in_sync),
        ),
    ];
    for (name, help, pick) in families {
        page.family(name, Kind::Gauge, help);
        for replica in replicas {
            page.sample(name, &[("topic", &replica.topic), ("partition", &replica.partition.to_string())], pick(replica));
        }
    }
}

/// Kafka has no such metrics. The names and labels are those of kafka_exporter, so that its dashboards work.
fn groups(groups: &[GroupMetrics], page: &mut Exposition) {
    type Pick = fn(&GroupMetrics) -> Option<String>;
    let families: [(&str, &str, Pick); 3] = [
        ("kafka_consumergroup_current_offset", "Committed offset, from the group's coordinator.", |group| {
            Some(group.committed.0.to_string())
        }),
        ("kafka_consumergroup_lag", "Records that the group has not read, from its coordinator.", |group| {
            group.lag.map(|lag| lag.to_string())
        }),
        (
            "kafka_consumergroup_lag_seconds",
            "Age of the first record that the group has not read, from its coordinator.",
            |group| group.lag_ms.map(|ms| seconds(ms.unsigned_abs().saturating_mul(1000))),
        ),
    ];
    for (name, help, pick) in families {
        page.family(name, Kind::Gauge, help);
        for group in groups.iter().filter(|group| backup_job(group).is_none() && !is_of_standby(group)) {
            let partition = group.partition.to_string();
            let labels = [("consumergroup", &*group.group), ("topic", &group.topic), ("partition", &partition)];
            if let Some(value) = pick(group) {
                page.sample(name, &labels, value);
            }
        }
    }
}

/// The name of the job, if this offset is the time that `ottla backup create --job` has stored.
fn backup_job(group: &GroupMetrics) -> Option<&str> {
    group.group.strip_prefix("_ottla-backup-").filter(|_| group.topic == CONSUMER_OFFSETS)
}

fn backups(groups: &[GroupMetrics], page: &mut Exposition) {
    let name = "ottla_backup_timestamp_seconds";
    page.family(name, Kind::Gauge, "Time of a job's last backup without gaps, or 0 if it has none; from one broker.");
    for group in groups {
        if let Some(job) = backup_job(group) {
            page.sample(name, &[("backup", job)], group.committed.0);
        }
    }
}

/// Whether this offset is the time that `ottla adopt --standby` has stored, in milliseconds.
fn is_of_standby(group: &GroupMetrics) -> bool {
    group.group == ottla_core::security::STANDBY_TOPIC && group.topic == CONSUMER_OFFSETS
}

fn standby(groups: &[GroupMetrics], page: &mut Exposition) {
    let name = "ottla_standby_lag_seconds";
    page.family(name, Kind::Gauge, "Age of a standby's checkpoint, or of its first copy until that ends; from one broker.");
    for group in groups.iter().filter(|group| is_of_standby(group)) {
        let time = std::time::Duration::from_millis(group.committed.0.unsigned_abs());
        page.sample(name, &[], SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().saturating_sub(time).as_secs_f64());
    }
}

fn ours(node: &NodeMetrics, page: &mut Exposition) {
    let (broker, peers, disk) = (&node.broker, &node.peers, &node.disk);
    page.family("ottla_build_info", Kind::Gauge, "Always 1; the label is the version.");
    page.sample("ottla_build_info", &[("version", env!("CARGO_PKG_VERSION"))], 1);
    page.family(
        "ottla_metrics_left_out",
        Kind::Gauge,
        "Topics, partitions and committed offsets without samples of their own, because there are too many.",
    );
    page.sample("ottla_metrics_left_out", &[("kind", "topics")], broker.topics_left_out);
    page.sample("ottla_metrics_left_out", &[("kind", "partitions")], broker.partitions_left_out);
    page.sample("ottla_metrics_left_out", &[("kind", "committed offsets")], broker.groups_left_out);
    let counters = [
        (
            "ottla_raft_elections_won_total",
            "Elections that this broker won, for partitions and as controller.",
            broker.elections_won,
        ),
        (
            "ottla_raft_sleeps_total",
            "How often a replica on this broker went to sleep, because its partition was idle.",
            broker.sleeps,
        ),
        ("ottla_compactions_total", "Compactions of partitions that this broker completed.", broker.compactions.count),
        (
            "ottla_compactions_bytes_before_total",
            "Size of the compacted records before their compaction, bytes.",
            broker.compactions.bytes_before,
        ),
        (
            "ottla_compactions_bytes_after_total",
            "Size of the compacted records after their compaction, bytes.",
            broker.compactions.bytes_after,
        ),
        ("ottla_raft_leader_changes_total", "Leader changes of partitions with a replica on this broker.", broker.leader_changes),
        ("ottla_peer_sent_bytes_total", "Bytes sent to other brokers.", peers.bytes_out),
        ("ottla_peer_received_bytes_total", "Bytes received from other brokers.", peers.bytes_in),
        (
            "ottla_peer_frames_dropped_total",
            "Frames dropped because the other broker was disconnected or too slow.",
            peers.frames_dropped,
        ),
        ("ottla_peer_messages_refused_total", "Invalid or outdated messages from other brokers.", broker.peer_messages_dropped),
        ("ottla_disk_operations_total", "Completed disk operations.", disk.done),
        ("ottla_rounds_total", "Rounds of the broker's loop.", node.rounds),
    ];
    singles(page, "", Kind::Counter, counters);
    let gauges = [
        ("ottla_peers", "Other brokers in controller.quorum.voters.", peers.peers),
        ("ottla_peers_connected", "Other brokers with a connection.", peers.connected),
        ("ottla_disk_operations_open", "Open disk operations.", disk.open),
        (
            "ottla_requests_parked",
            "Requests that wait for a commit, for records, or for the controller.",
            broker.requests_parked as u64,
        ),
        ("ottla_requests_held", "Requests that wait for the broker's registration.", broker.requests_held as u64),
        ("ottla_fenced", "1 while the controller fences this broker.", u64::from(broker.is_fenced)),
        ("kafka_log_logmanager_offlinelogdirectorycount", "Data folders that have failed.", disk.folders_offline as u64),
        ("ottla_disk_full", "1 while the broker refuses new records because a volume is almost full.", u64::from(disk.is_full)),
    ];
    singles(page, "", Kind::Gauge, gauges);
    let silent = milliseconds(disk.silent_ms);
    page.single(
        "ottla_disk_silent_seconds",
        Kind::Gauge,
        "Seconds since the disk last completed an operation, while operations are open.",
        silent,
    );
}

fn damage(damage: &DamageMetrics, page: &mut Exposition) {
    let totals = damage.totals;
    let counters = [
        ("ottla_damaged_places_total", "Damaged places that the broker found in its files.", totals.found),
        (
            "ottla_repair_fetched_bytes_total",
            "Bytes that other replicas sent for repairs, without whole copies.",
            totals.bytes_fetched,
        ),
        ("ottla_repair_written_bytes_total", "Bytes that repairs wrote over damaged ones.", totals.bytes_repaired),
        ("ottla_repair_copies_total", "How often a damaged replica asked for a whole copy of its partition.", totals.copies),
        ("ottla_scrub_read_bytes_total", "Bytes that the scrubber read.", totals.bytes_scrubbed),
    ];
    singles(page, "", Kind::Counter, counters);
    let left = totals.scrubbing.map_or(0, |pass| pass.bytes_total.saturating_sub(pass.bytes_read));
    let ended = totals.scrubbed.and_then(|pass| pass.ended_ms).map_or(0, |ms| ms.unsigned_abs() / 1000);
    let gauges = [
        ("ottla_damaged_replicas", "Replicas with damage that is not repaired yet.", totals.replicas_damaged as u64),
        ("ottla_damaged_replicas_offline", "Replicas that are offline because of damage.", damage.replicas_offline as u64),
        ("ottla_damaged_replicas_lost", "Replicas with damage that no other replica can repair.", damage.replicas_lost as u64),
        ("ottla_scrub_remaining_bytes", "About how many bytes the scrubber's running pass has yet to read.", left),
        (
            "ottla_scrub_end_timestamp_seconds",
            "When the scrubber's last pass ended, in seconds since 1970; 0 after a start.",
            ended,
        ),
    ];
    singles(page, "", Kind::Gauge, gauges);
}

/// Families of one sample each: what follows `prefix` in the name, what it means, the value.
fn singles<const N: usize>(page: &mut Exposition, prefix: &str, kind: Kind, rows: [(&str, &str, impl Display); N]) {
    for (name, help, value) in rows {
        page.single(&format!("{prefix}{name}"), kind, help, value);
    }
}

/// A summary in milliseconds, with the quantiles of Kafka's histograms.
fn summary(page: &mut Exposition, name: &str, help: &str, labels: &[(&str, &str)], times: &Timing, is_first: bool) {
    if is_first {
        page.family(name, Kind::Summary, help);
    }
    for (quantile, thousandths) in QUANTILES {
        let labels = [labels, &[("quantile", quantile)]].concat();
        let value = times.recent_us(thousandths).map_or_else(|| "NaN".to_string(), milliseconds);
        page.sample(name, &labels, value);
    }
    page.sample(&format!("{name}_sum"), labels, milliseconds(times.sum_us()));
    page.sample(&format!("{name}_count"), labels, times.count());
}

fn histogram(page: &mut Exposition, name: &str, help: &str, members: &[(Option<(&str, &str)>, &Timing)]) {
    page.family(name, Kind::Histogram, help);
    for (label, times) in members {
        let labels: Vec<(&str, &str)> = label.iter().copied().collect();
        for exponent in BOUNDS {
            let bound = seconds(1 << exponent);
            let labels = [labels.as_slice(), &[("le", &bound)]].concat();
            page.sample(&format!("{name}_bucket"), &labels, times.count_below(exponent));
        }
        let all = [labels.as_slice(), &[("le", "+Inf")]].concat();
        page.sample(&format!("{name}_bucket"), &all, times.count());
        page.sample(&format!("{name}_sum"), &labels, seconds(times.sum_us()));
        page.sample(&format!("{name}_count"), &labels, times.count());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::broker::TopicMetrics;
    use ottla_core::ids::Offset;
    use ottla_core::partition::Traffic;
    use ottla_net::{DiskMetrics, PeerMetrics};
    use std::collections::{BTreeMap, BTreeSet};

    fn node() -> NodeMetrics {
        let traffic = Traffic { records_in: 3, bytes_in: 300, bytes_out: 30, produce_requests: 2, fetch_requests: 1 };
        let partition = ReplicaMetrics {
            topic: "t".into(),
            partition: 0,
            log_start: Offset(1),
            log_end: Offset(3),
            bytes: 400,
            segments: 1,
            replicas: 3,
            in_sync: 2,
            is_leader: true,
            is_under_replicated: true,
            is_under_min_in_sync: false,
        };
        let topics = vec![TopicMetrics { topic: "t".into(), traffic }];
        let mut times = Timing::default();
        times.record(1500, 0);
        NodeMetrics {
            broker: BrokerMetrics { traffic, topics, partitions: vec![partition], ..BrokerMetrics::default() },
            clients: ClientMetrics {
                requests: BTreeMap::from([((ApiKey::Fetch, 12), 1), ((ApiKey::Produce, 9), 2)]),
                times: BTreeMap::from([(ApiKey::Fetch, times)]),
                ..ClientMetrics::default()
            },
            logins: 0,
            logins_failed: 0,
            peers: PeerMetrics::default(),
            disk: DiskMetrics { silent_ms: 1500, is_full: true, ..DiskMetrics::default() },
            rounds: 1,
        }
    }

    #[test]
    fn the_page_is_well_formed_and_names_things_as_kafka_does() {
        let text = page(&node(), &Timing::default(), 0, &[("SSL".to_string(), 1)], SystemTime::now());
        let mut announced = BTreeSet::new();
        let mut samples = BTreeSet::new();
        for line in text.lines() {
            if let Some(rest) = line.strip_prefix("# TYPE ") {
                let name = rest.split(' ').next().unwrap_or_default();
                assert!(announced.insert(name.to_string()), "{name} is announced twice");
            } else if !line.starts_with('#') {
                let (series, value) = line.rsplit_once(' ').expect("a value");
                assert!(value == "NaN" || value.parse::<f64>().is_ok(), "{line}");
                assert!(samples.insert(series.to_string()), "{series} appears twice");
                let name = series.split('{').next().unwrap_or_default();
                let family = ["_bucket", "_sum", "_count", ""].iter().find_map(|end| {
                    let family = name.strip_suffix(end)?;
                    announced.contains(family).then_some(family)
                });
                assert!(family.is_some(), "{name} is not announced");
            }
        }
        for line in [
            "kafka_server_brokertopicmetrics_messagesin_total 3",
            "kafka_server_brokertopicmetrics_bytesin_total{topic=\"t\"} 300",
            "kafka_log_log_logendoffset{topic=\"t\",partition=\"0\"} 3",
            "kafka_cluster_partition_underreplicated{topic=\"t\",partition=\"0\"} 1",
            "kafka_network_requestmetrics_requests_total{request=\"Produce\",version=\"9\"} 2",
            "kafka_network_requestmetrics_requests_total{request=\"FetchConsumer\",version=\"12\"} 1",
            "kafka_network_requestmetrics_totaltimems{request=\"Fetch\",quantile=\"0.99\"} 1.536",
            "kafka_network_requestmetrics_totaltimems_count{request=\"FetchConsumer\"} 1",
            "ottla_request_seconds_bucket{request=\"Fetch\",le=\"0.001024\"} 0",
            "ottla_request_seconds_bucket{request=\"Fetch\",le=\"0.002048\"} 1",
            "ottla_disk_silent_seconds 1.500",
            "ottla_disk_full 1",
            "kafka_log_logflushstats_logflushrateandtimems{quantile=\"0.50\"} NaN",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
    }
}
