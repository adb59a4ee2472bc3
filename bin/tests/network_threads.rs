//! Tests that a broker with several network threads behaves like a broker with a single thread.

use crate::broker::{Broker, free_port};
use crate::client::Client;
use crate::metrics::{get, value};
use crate::tls::eventually;

#[test]
fn records_codecs_and_metrics_cross_the_threads() {
    let at = format!("127.0.0.1:{}", free_port());
    let broker = Broker::start_set("threads", &format!("num.network.threads=3\nottla.shards=2\nottla.metrics.listener={at}\n"));
    broker.print(&["topic", "create", "t", "--partitions", "1", "--config", "compression.type=zstd"]);
    // A retry would count as a request.
    broker.wait_for_leaders();
    let record = "x".repeat(100_000) + "\n";
    (0..6).for_each(|_| _ = broker.feed(&["produce", "t"], &record));
    assert!(broker.print(&["consume", "t", "--max-messages", "6"]) == record.repeat(6));
    let mut clients: Vec<Client> = (0..6).map(|_| Client::connect(&broker)).collect();
    clients.iter_mut().for_each(Client::greet);
    let page = get(&at, "/metrics").1;
    assert!(value(&page, "kafka_log_log_size{topic=\"t\",partition=\"0\"}") < 50_000.0, "each thread knows the topic's codec");
    assert_eq!(value(&page, "kafka_network_requestmetrics_totaltimems_count{request=\"Produce\"}"), 6.0);
    assert!(value(&page, "ottla_received_bytes_total") > 600_000.0);
    assert_eq!(page.matches("\nottla_thread_cpu_seconds_total{").count(), 5, "{page}");
}

#[test]
fn the_bound_of_connections_holds_for_all_threads_together() {
    let broker = Broker::start_set("threads-bound", "num.network.threads=3\nmax.connections=4\n");
    let mut stranger = Client::connect(&broker);
    let mut known = Vec::new();
    let is_served = |client: &mut Client| {
        use std::io::{Read, Write};
        let request = crate::client::sized(b"\0\x12\0\0\0\0\0\x01\xff\xff");
        client.0.write_all(&request).is_ok() && client.0.read(&mut [0; 4]).is_ok_and(|bytes| bytes > 0)
    };
    // The tool that saw the broker start may still hold a place.
    eventually(
        || broker.log(),
        || {
            let mut client = Client::connect(&broker);
            known.extend(is_served(&mut client).then_some(client));
            known.len() == 4
        },
    );
    assert!(stranger.is_closed(), "the last one took its place");
    assert!((0..3).all(|_| !is_served(&mut Client::connect(&broker))), "no thread has room");
}
