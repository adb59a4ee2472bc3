//! Copies a topic exactly once, up to its end: `copy_topic HOST:PORT SOURCE TARGET`.
//!
//! Each transaction has some records and the offsets behind them. So you can kill the program at any time, and start it again.
//! The target must have as many partitions as the source.

use ottla_client::producer::{Producer, Settings, Transactional};
use ottla_client::{
    Client, Committed, Committer, Draft, EARLIEST, Failure, Flow, OutOfRange, Positions, Reader, Security, TopicPartition,
};
use std::process::ExitCode;
use std::time::Duration;

const TRANSACTION_RECORDS_MAX: usize = 1000;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let [_, servers, source, target] = &arguments[..] else {
        eprintln!("usage: copy_topic HOST:PORT SOURCE TARGET");
        return ExitCode::from(2);
    };
    if let Err(failure) = copy(servers, source, target) {
        eprintln!("{failure}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

/// Copies the records that no earlier run has copied.
pub fn copy(servers: &str, source: &str, target: &str) -> Result<(), Failure> {
    let connect = || {
        Client::new(servers.split(',').map(str::to_owned).collect(), Security::default(), Duration::from_secs(60))
            .on_notice(|notice| eprintln!("{notice}"))
    };
    // The transactional id and the group. It must be the same in each run.
    let name = format!("copy:{source}:{target}");
    let transactional = Some(Transactional { id: name.as_str().into(), timeout_ms: 60_000 });
    let mut producer = Producer::start(connect(), Settings { transactional, ..Settings::default() }, &[source, target])?;

    let partitions = (0..producer.partition_count(source)?).map(|partition| TopicPartition { topic: source.into(), partition });
    let mut positions: Positions = partitions.clone().map(|at| (at, Committed::at(EARLIEST))).collect();
    positions.extend(producer.committed(&name, &partitions.collect())?);
    let (mut client, mut reader) = (connect(), Reader::new(OutOfRange::Fail).committed_only());
    reader.assign(positions);

    while !reader.is_at_end() {
        let (mut count, mut added) = (0, Ok(()));
        reader.poll(&mut client, &mut |found| {
            let headers: Vec<_> = found.record.headers.clone().collect();
            let record =
                Draft { timestamp: found.timestamp, key: found.record.key, value: found.record.value, headers: &headers };
            added = producer.add(target, Some(found.at.partition), &record);
            count += 1;
            if added.is_ok() && count < TRANSACTION_RECORDS_MAX { Flow::More } else { Flow::Enough }
        })?;
        added?;
        if count > 0 {
            producer.add_offsets(&name, Committer::OUTSIDE, reader.positions())?;
            producer.commit()?;
            println!("copied {count} records");
        }
    }
    Ok(())
}
