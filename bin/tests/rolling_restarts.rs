//! Restarts three brokers in turn under load, while one of them is slow. Only `ottla cluster wait` says when the next one may stop.
//! No error may reach the producer or the consumer.

use crate::broker::{Broker, Process, ottla};
use crate::console_cluster::three;
use crate::tls::eventually;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::process::Stdio;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

const RECORD_BYTES: usize = 500;
const RECORDS_MAX: usize = 1_000_000;

/// Sleeps, and returns whether the restarts go on.
fn goes_on(restarts: &Receiver<()>, ms: u64) -> bool {
    restarts.recv_timeout(Duration::from_millis(ms)) == Err(RecvTimeoutError::Timeout)
}

fn locked(broker: &Mutex<Broker>) -> MutexGuard<'_, Broker> {
    broker.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The broker runs for a third of the time.
fn slow_down(broker: &Mutex<Broker>, restarts: &Receiver<()>) {
    while goes_on(restarts, 75) {
        let broker = locked(broker);
        broker.signal("STOP");
        std::thread::sleep(Duration::from_millis(150));
        broker.signal("CONT");
    }
}

/// Writes numbered records ten times a second, and returns their count.
fn feed(mut input: impl Write, per_second: usize, restarts: &Receiver<()>) -> usize {
    let mut count = 0;
    while goes_on(restarts, 100) && count < RECORDS_MAX {
        let lines: Vec<String> =
            (count..count + per_second / 10).map(|number| format!("{number}:{number:RECORD_BYTES$}\n")).collect();
        input.write_all(lines.concat().as_bytes()).expect("the producer has not failed");
        count += lines.len();
    }
    count
}

fn numbers(text: &str) -> BTreeSet<usize> {
    text.lines().filter(|line| line.len() == RECORD_BYTES).map(|line| line.trim().parse().expect("a number")).collect()
}

/// In each round, every broker restarts once. `.ci/run rolling` is the long form.
#[test]
fn rolling_restarts_with_a_slow_broker_cause_no_error() {
    let number = |name, default: usize| std::env::var(name).map_or(default, |text| text.parse().expect("a number"));
    let (rounds, records_per_second) = (number("ROLLING_ROUNDS", 1), number("ROLLING_RECORDS_PER_SECOND", 100));
    let (brokers, _) =
        three("rolling", "min.insync.replicas=2\ndefault.replication.factor=3\ngroup.initial.rebalance.delay.ms=0");
    let (all, read) = (brokers.each_ref().map(|broker| broker.address.as_str()).join(","), brokers[0].folder.join("read"));
    let tool = |words: &str| {
        let mut command = ottla();
        command.args(words.split(' ')).args(["--bootstrap-server", &all]);
        command
    };
    let run = |words: &str| {
        let output = tool(words).output().expect("it was built");
        assert!(output.status.success(), "{words}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("tools print UTF-8")
    };
    let wait = || run("cluster wait --brokers 3 --patience-ms 120000");
    run("topic create orders --partitions 3");
    let mut producer = Process::start(tool("produce orders --key-separator :").stdin(Stdio::piped()).stdout(Stdio::null()));
    let mut consumer =
        Process::start(tool("consume orders --group billing --from-beginning").stdout(File::create(&read).expect("writable")));
    let (brokers, input) = (&brokers.map(Mutex::new), producer.0.stdin.take().expect("piped"));
    let count = std::thread::scope(|scope| {
        // Both threads end when their senders are gone, also after a panic.
        let ((slowing, slowed), (feeding, fed)) = (channel(), channel());
        scope.spawn(move || slow_down(&brokers[2], &slowed));
        let feeder = scope.spawn(move || feed(input, records_per_second, &fed));
        eventually(|| "the consumer gets no record".into(), || read.metadata().is_ok_and(|file| file.len() > 0));
        for broker in brokers.iter().cycle().take(3 * rounds) {
            wait();
            let mut broker = locked(broker);
            broker.signal("TERM");
            assert_eq!(broker.exit_within(Duration::from_secs(60)), Some(0), "{}", broker.log());
            // It misses the records of this time.
            std::thread::sleep(Duration::from_secs(1));
            broker.start_again();
        }
        wait();
        drop((slowing, feeding));
        feeder.join().expect("the producer takes all records")
    });
    assert!(producer.0.wait().expect("it was started here").success(), "the producer has failed");
    let has_all = || {
        assert_eq!(consumer.0.try_wait().expect("it was started here"), None, "the consumer has failed");
        numbers(&std::fs::read_to_string(&read).expect("it was created")).into_iter().eq(0..count)
    };
    eventually(|| format!("the consumer lacks some of {count} records"), has_all);
    let ends = run("kafka-get-offsets --topic orders");
    let stored: usize = ends.lines().filter_map(|line| line.rsplit(':').next()?.parse::<usize>().ok()).sum();
    assert_eq!(stored, count, "each record is stored once");
}
