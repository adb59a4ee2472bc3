//! The settings of the real Kafka clients, as commands for the worker process that calls the client library.
//!
//! The test configures producers to retry a record without a time limit. A producer whose delivery timed out would bump its epoch
//! and write duplicates. If a send takes too long, the test restarts the client instead, and the checker treats it as a new
//! client.

use super::library::Library;
use ottla_plan::{Client, ClientKind, Sharing};

/// A client that waits less than this would repeat requests on a busy machine all the time.
const TIMEOUT_MS_MIN: u64 = 1000;

fn ms(us: u64) -> u64 {
    (us / 1000).clamp(TIMEOUT_MS_MIN, 600_000)
}

fn common(library: Library, bootstrap: &str) -> String {
    let own = match library {
        Library::Java => "metadata.max.age.ms=3000 socket.connection.setup.timeout.max.ms=2000 metric.reporters=",
        Library::Librdkafka => "topic.metadata.refresh.interval.ms=3000",
    };
    format!(
        "bootstrap.servers={bootstrap} reconnect.backoff.max.ms=500 retry.backoff.max.ms=500 socket.connection.setup.timeout.ms=2000 \
         enable.metrics.push=false {own}"
    )
}

/// Creates an admin client.
pub fn admin(library: Library, bootstrap: &str) -> String {
    let own =
        if library == Library::Java { "request.timeout.ms=3000 default.api.timeout.ms=10000" } else { "socket.timeout.ms=5000" };
    format!("admin {} {own}", common(library, bootstrap))
}

/// Creates a producer. A `plain` client is idempotent here: without that, librdkafka may write duplicates even with `retries=0`.
pub fn producer(library: Library, bootstrap: &str, kind: &ClientKind) -> String {
    let own = if let ClientKind::Transactional { id, timeout_us, .. } = kind {
        let java = if library == Library::Java { "request.timeout.ms=3000" } else { "" };
        format!("transactional.id={id} transaction.timeout.ms={} max.in.flight.requests.per.connection=1 {java}", ms(*timeout_us))
    } else {
        let (ClientKind::Plain { timeout_us, .. } | ClientKind::Idempotent { timeout_us, .. }) = kind else {
            return producer(library, bootstrap, &ClientKind::Idempotent { timeout_us: 3_000_000, sequence: 0 });
        };
        // Each record is a batch, so five records fill the window that a broker must remember.
        let timeout = ms(*timeout_us);
        match library {
            Library::Java => format!("batch.size=1 request.timeout.ms={timeout}"),
            Library::Librdkafka => {
                format!(
                    "batch.num.messages=1 request.timeout.ms={timeout} socket.timeout.ms={timeout} message.timeout.ms=0 debug=eos"
                )
            }
        }
    };
    let java = if library == Library::Java { "max.block.ms=10000 delivery.timeout.ms=2000000000" } else { "" };
    format!("producer {} enable.idempotence=true acks=all linger.ms=0 {java} {own}", common(library, bootstrap))
}

/// Creates a consumer. librdkafka needs a group even if the consumer never uses it.
pub fn consumer(library: Library, bootstrap: &str, group: &str, kind: &ClientKind) -> String {
    // A fetch that waits for more records costs the brokers far less than one fetch for each record.
    let own = match library {
        Library::Java => "fetch.max.wait.ms=100 request.timeout.ms=3000 default.api.timeout.ms=10000",
        Library::Librdkafka => "fetch.wait.max.ms=100 socket.timeout.ms=3000 fetch.error.backoff.ms=200",
    };
    let group =
        if group.is_empty() && library == Library::Java { String::new() } else { format!("group.id={}", or_unused(group)) };
    // A deposed leader may not have the committed offset yet. A reset would then make a transaction consume records twice.
    let reset = match (matches!(kind, ClientKind::Transactional { .. }), library) {
        (false, _) => "earliest",
        (true, Library::Java) => "none",
        (true, Library::Librdkafka) => "error",
    };
    let reading = format!(
        "isolation.level=read_committed enable.auto.commit=false auto.offset.reset={reset} allow.auto.create.topics=false"
    );
    format!("consumer {} {reading} fetch.min.bytes=5000 {own} {group}", common(library, bootstrap))
}

fn or_unused(group: &str) -> &str {
    if group.is_empty() { "unused" } else { group }
}

/// The further settings of a consumer that is a member of a group.
pub fn membership(library: Library, client: &Client) -> String {
    let ClientKind::Member { sharing, is_static, session_us, rebalance_us, .. } = &client.kind else { return String::new() };
    let assignor = match (sharing, library) {
        (Sharing::Alone, _) => return String::new(),
        (Sharing::Assigned, _) => None,
        (Sharing::Eager, Library::Java) => Some("org.apache.kafka.clients.consumer.RangeAssignor"),
        (Sharing::Eager, Library::Librdkafka) => Some("range"),
        (Sharing::Cooperative, Library::Java) => Some("org.apache.kafka.clients.consumer.CooperativeStickyAssignor"),
        (Sharing::Cooperative, Library::Librdkafka) => Some("cooperative-sticky"),
    };
    let session = ms(*session_us);
    let protocol = assignor.map_or("group.protocol=consumer".to_string(), |assignor| {
        format!("partition.assignment.strategy={assignor} session.timeout.ms={session} heartbeat.interval.ms={}", session / 5)
    });
    let instance = if *is_static { format!("group.instance.id=client-{}", client.id) } else { String::new() };
    format!("{protocol} max.poll.interval.ms={} {instance}", ms(*rebalance_us).max(session))
}
