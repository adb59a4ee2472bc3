//! [`Copier`]: the client's example `copy_topic` as a state machine, with two target topics and some deliberate bugs.

use super::{SOURCE, TARGETS, from_start, transactional};
use ottla_client_core::offsets::Committer;
use ottla_client_core::{Exchange, Failure, Flow, OutOfRange, Producer, Reader, TopicPartition};
use ottla_core::record::Draft;
use std::task::{Poll, ready};
use std::time::Duration;

const NAME: &str = "copier";
const TRANSACTION_RECORDS: usize = 5;
/// Between its records and its commit, a transaction stays open so long. Then many faults hit one.
const OPEN: Duration = Duration::from_millis(20);

/// A mistake that the check must find.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    /// The offsets go into the transaction after that of their records.
    LateOffsets,
    ReadsUncommitted,
    /// After an abort, it goes on at the reader's positions.
    NoRewind,
}

#[derive(Clone, Copy)]
enum Phase {
    Rewinding,
    Reading,
    Flushing,
    OpenUntil(Duration),
    Committing,
    Aborting,
}

pub struct Copier {
    producer: Producer,
    reader: Reader,
    phase: Phase,
    bug: Option<Bug>,
}

impl Copier {
    pub fn new(bug: Option<Bug>) -> Copier {
        let mut reader = Reader::new(OutOfRange::Fail);
        (reader.fetch.is_committed, reader.fetch.partition_bytes) = (bug != Some(Bug::ReadsUncommitted), 400);
        Copier { producer: transactional(NAME), reader, phase: Phase::Rewinding, bug }
    }

    /// Aborts the transaction, whatever requests it has in flight.
    pub fn abort(&mut self) {
        if !matches!(self.phase, Phase::Rewinding) {
            self.phase = Phase::Aborting;
        }
    }

    /// Ready when all records are copied.
    pub fn poll(&mut self, exchange: &mut Exchange) -> Poll<Result<(), Failure>> {
        loop {
            self.phase = match self.phase {
                Phase::Rewinding => {
                    let mut positions = from_start(SOURCE);
                    positions.extend(ready!(self.producer.poll_committed(exchange, NAME, &positions.keys().cloned().collect()))?);
                    self.reader.assign(positions);
                    Phase::Reading
                }
                Phase::Reading if self.reader.is_at_end() => return Poll::Ready(Ok(())),
                Phase::Reading => ready!(self.poll_read(exchange))?,
                Phase::Flushing => {
                    ready!(self.producer.poll_flush(exchange)).map(|()| Phase::OpenUntil(exchange.now() + OPEN))?
                }
                Phase::OpenUntil(time) if exchange.has_reached(time) => Phase::Committing,
                Phase::OpenUntil(_) => return Poll::Pending,
                Phase::Committing => ready!(self.producer.poll_commit(exchange)).map(|()| Phase::Reading)?,
                Phase::Aborting => {
                    ready!(self.producer.poll_abort(exchange))?;
                    if self.bug == Some(Bug::NoRewind) { Phase::Reading } else { Phase::Rewinding }
                }
            };
        }
    }

    fn poll_read(&mut self, exchange: &mut Exchange) -> Poll<Result<Phase, Failure>> {
        let (before, mut count) = (self.reader.positions().clone(), 0);
        ready!(self.reader.poll(exchange, &mut |found| {
            let record = Draft { timestamp: found.timestamp, value: found.record.value, ..Draft::default() };
            for topic in TARGETS {
                self.producer.add(TopicPartition::new(&topic.into(), found.at.partition), &record).unwrap();
            }
            count += 1;
            if count < TRANSACTION_RECORDS { Flow::More } else { Flow::Enough }
        }))?;
        if count == 0 {
            return Poll::Ready(Ok(Phase::Reading));
        }
        let offsets = if self.bug == Some(Bug::LateOffsets) { &before } else { self.reader.positions() };
        Poll::Ready(self.producer.add_offsets(NAME, Committer::OUTSIDE, offsets).map(|()| Phase::Flushing))
    }
}
