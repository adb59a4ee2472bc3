//! Tests compaction on real brokers: on a volume that its log almost fills, during a move, and in a topic without new records.

use crate::broker::{Broker, folder, free_port};
use crate::client::Client;
use crate::full_disks::{MIB, free_bytes, mount, with_own_mounts};
use crate::tls::within;
use ottla_core::protocol::messages::produce::{ProduceRequest, request};
use ottla_core::protocol::messages::{alter_partition_reassignments as moves, list_partition_reassignments};
use ottla_core::record::{BatchBuilder, BatchHeader};
use std::fs;
use std::path::PathBuf;
use std::time::Duration;

const QUICK: &str =
    "log.cleaner.backoff.ms=100\nlog.retention.ms=-1\nlog.segment.bytes=1048576\nlog.cleaner.min.cleanable.ratio=0";
/// A compaction computes with a low priority, so a busy machine slows it down more than the rest of the broker.
const PATIENCE: Duration = Duration::from_secs(240);
/// The tightest volume leaves producers 250 kB. So many small records take less than a third of that.
const WRITES_MAX: usize = 1_000;
/// With 50 writes a second, the broker would take 256 KiB at once for zeros behind them.
const WRITE_PAUSE: Duration = Duration::from_millis(25);

fn eventually(what: impl Fn() -> String, holds: impl FnMut() -> bool) {
    within(PATIENCE, what, holds);
}

fn run(broker: &Broker, words: &str) -> String {
    broker.print(&words.split(' ').collect::<Vec<_>>())
}

/// Writes one batch, without a retry.
fn send(client: &mut Client, topic: &str, batch: &BatchBuilder, transactional_id: Option<&str>) -> i16 {
    let partition_data = vec![request::PartitionData { index: 0, records: Some(batch.build().freeze().into()) }];
    let topic_data = vec![request::TopicData { name: topic.into(), partition_data, ..Default::default() }];
    let produce = ProduceRequest { transactional_id: transactional_id.map(Into::into), acks: -1, timeout_ms: 30_000, topic_data };
    client.ask(&produce, 9).responses[0].partition_responses[0].error_code
}

/// Writes a record that is older than `segment.ms`. Returns the error code.
fn put(client: &mut Client, topic: &str, key: u32, value: Option<&[u8]>) -> i16 {
    let mut batch = BatchBuilder::new();
    batch.push(1_000, Some(key.to_string().as_bytes()), value);
    send(client, topic, &batch, None)
}

/// Creates a topic on broker 1, and writes its first record.
fn create(broker: &Broker, topic: &str, options: &str) -> Client {
    run(broker, format!("kafka-topics --create --topic {topic} --replica-assignment 1 {options}").trim());
    let mut client = Client::connect(broker);
    eventually(|| broker.log(), || put(&mut client, topic, 0, Some(b"first")) == 0);
    client
}

/// The files of the topic `users` whose names end so, in the order of the log.
fn files(broker: &Broker, end: &str) -> Vec<PathBuf> {
    let inside = |path: PathBuf| fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
    let logs = inside(broker.folder.join("data")).filter(|path| path.to_string_lossy().contains("/users-0."));
    let mut files: Vec<PathBuf> = logs.flat_map(inside).filter(|path| path.to_string_lossy().ends_with(end)).collect();
    files.sort();
    files
}

/// Its compacted batches, if they are all that it has.
fn archive(broker: &Broker) -> Option<Vec<BatchHeader>> {
    let mut headers = Vec::new();
    for file in files(broker, ".log") {
        let data = fs::read(&file).ok()?;
        let mut rest = &data[..];
        while let Ok(header) = BatchHeader::parse(rest) {
            rest = rest.get(header.total_len()..)?;
            if file.to_string_lossy().ends_with(".archive.log") {
                headers.push(header);
            } else if !header.is_private() {
                return None;
            }
        }
    }
    Some(headers)
}

fn has_offsets(broker: &Broker, offsets: impl Iterator<Item = i64>) -> bool {
    archive(broker).is_some_and(|headers| headers.iter().map(|header| header.base_offset.0).eq(offsets))
}

/// A broker with a volume of 40 MiB and a reserve of 4 MiB. The topic `users` fills 80 % of it with 336 keys.
fn almost_full() -> (Broker, Client) {
    let volume = mount(folder("small").join("data"), 40);
    let broker = Broker::start_set("small", &format!("{QUICK}\nottla.disk.reserve.bytes={}", 4 * MIB));
    create(&broker, "other", "");
    let mut client = create(&broker, "users", "");
    (0..336).for_each(|number| assert_eq!(put(&mut client, "users", number, Some(&vec![b'x'; 100_000])), 0));
    assert!(free_bytes(&volume) < 8 * MIB);
    (broker, client)
}

/// Writes to the topic `other` until the condition holds. The records don't fill the volume, however long that takes.
fn write_until(broker: &Broker, client: &mut Client, holds: impl Fn() -> bool) {
    let mut writes = 0..WRITES_MAX;
    let write_and_look = || {
        for _ in 0..5 {
            std::thread::sleep(WRITE_PAUSE);
            if writes.next().is_some() {
                assert_eq!(put(client, "other", 0, Some(b"v")), 0, "{}", broker.log());
            }
        }
        holds()
    };
    eventually(|| broker.log(), write_and_look);
    assert!(!broker.log().contains("almost full"), "{}", broker.log());
}

#[test]
fn a_log_and_then_its_archive_fill_80_percent_of_the_volume_and_get_compacted() {
    with_own_mounts(|| {
        let (broker, mut client) = almost_full();
        run(&broker, "config set --topic users cleanup.policy=compact");
        write_until(&broker, &mut client, || has_offsets(&broker, 1..337));
        assert_eq!(put(&mut client, "users", 0, Some(b"new")), 0);
        write_until(&broker, &mut client, || has_offsets(&broker, 2..338));
        assert!(run(&broker, "consume users --from-beginning --max-messages 336 --timeout-ms 60000").ends_with("x\nnew\n"));
    });
}

#[test]
fn a_compaction_without_room_for_one_segment_says_so_and_goes_on_with_room() {
    with_own_mounts(|| {
        let (mut broker, _) = almost_full();
        let (volume, ballast) = (broker.folder.join("data"), broker.folder.join("data/ballast"));
        fs::write(&ballast, vec![1; usize::try_from(free_bytes(&volume) - 4 * MIB - MIB / 2).unwrap()]).unwrap();
        // A start measures the volume.
        broker.restart();
        let mut client = Client::connect(&broker);
        eventually(|| broker.log(), || put(&mut client, "other", 0, Some(b"v")) == 0);
        run(&broker, "config set --topic users cleanup.policy=compact");
        write_until(&broker, &mut client, || {
            broker.log().contains("the compaction of users-0 waits for free space: it needs up to 12")
        });
        fs::remove_file(ballast).unwrap();
        write_until(&broker, &mut client, || has_offsets(&broker, 1..337));
    });
}

#[test]
fn tombstones_and_abort_markers_go_in_a_topic_without_new_records() {
    let broker = Broker::start_set("compaction-idle", &format!("{QUICK}\ntransaction.partition.verification.enable=false"));
    let mut client =
        create(&broker, "users", "--config cleanup.policy=compact --config delete.retention.ms=500 --config segment.ms=100");
    for value in [Some(&b"v"[..]), None] {
        (1..=50).for_each(|key| assert_eq!(put(&mut client, "users", key, value), 0));
    }
    eventually(|| format!("{:?}", archive(&broker)), || has_offsets(&broker, [0, 100].into_iter()));
    for offset in [101, 103, 105] {
        let mut batch = BatchBuilder::new().in_transaction(7_000 + offset, 0, 0);
        batch.push(1_000, Some(b"0"), Some(b"aborted"));
        assert_eq!(send(&mut client, "users", &batch, Some("billing")), 0);
        let words = format!(
            "kafka-transactions --bootstrap-server {} abort --topic users --partition 0 --start-offset {offset}",
            broker.address
        );
        assert!(crate::broker::ottla().args(words.split(' ')).output().unwrap().status.success());
    }
    // An empty batch takes consumers to the log's end.
    let left =
        || archive(&broker).map(|all| all.iter().map(|header| (header.base_offset.0, header.record_count)).collect::<Vec<_>>());
    eventually(|| format!("{:?}", left()), || left() == Some(vec![(0, 1), (106, 0)]));
    broker.feed(&["produce", "users", "--key-separator", ":"], "1:last\n");
    assert_eq!(
        run(&broker, "consume users --from-beginning --isolation read_committed --max-messages 2 --timeout-ms 60000"),
        "first\nlast\n"
    );
}

#[test]
fn a_throttled_move_of_a_busy_compacted_partition_ends() {
    let ports = [1, 2].map(|id| (id, free_port(), free_port()));
    let [first, second] = ports.map(|(id, clients, peers)| {
        let settings = format!(
            "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n{QUICK}\n\
             controller.quorum.voters=1@127.0.0.1:{}\nottla.cluster.secret=only for the tests of compaction",
            ports[0].2
        );
        Broker::start_with(&format!("compaction-move-{id}"), clients, ("broker.properties", &settings), &[])
    });
    run(&first, "cluster wait --brokers 2");
    let mut client = create(&first, "users", "--config cleanup.policy=compact");
    (0..20).for_each(|key| assert_eq!(put(&mut client, "users", key, Some(&vec![b'x'; 100_000])), 0));
    eventually(|| first.log(), || has_offsets(&first, 1..21));
    // A copy takes as long as 40 looks for a compaction.
    run(
        &first,
        "kafka-configs --alter --entity-type brokers --entity-name 1 --add-config leader.replication.throttled.rate=500000",
    );
    run(&first, "config set --topic users leader.replication.throttled.replicas=*");
    let partitions = vec![moves::request::Partitions { partition_index: 0, replicas: Some(vec![1, 2]) }];
    let topics = vec![moves::request::Topics { name: "users".into(), partitions }];
    assert_eq!(client.ask(&moves::Request { topics, ..Default::default() }, 0).responses[0].partitions[0].error_code, 0);
    let write_and_look = || {
        assert_eq!(put(&mut client, "users", 20, Some(b"busy")), 0);
        client.ask(&list_partition_reassignments::Request::default(), 0).topics.is_empty()
            && !files(&second, ".archive.log").is_empty()
    };
    eventually(|| first.log(), write_and_look);
    let is_compacted = || archive(&first).is_some_and(|headers| headers.len() == 21 && Some(headers) == archive(&second));
    eventually(|| second.log(), is_compacted);
}
