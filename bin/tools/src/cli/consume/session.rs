//! [`Session`]: prints records until it reaches the record limit, it times out, or the user stops the program.

use super::super::{Failed, print_bytes};
use super::subscription::Subscription;
use crate::client::{Client, Failure, Flow, Found, Reader};
use crate::signals::{Signal, Stop};
use std::cell::Cell;
use std::rc::Rc;
use std::time::{Duration, Instant};

/// Why a session ended.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum End {
    /// It read as many records as it should.
    Enough,
    /// No record arrived for the given time.
    Idle,
    /// The program that reads the output ended.
    Unread,
    /// The user stopped the program.
    Stopped(Signal),
}

/// When a session ends by itself.
#[derive(Clone, Copy, Default, Debug)]
pub struct Limits {
    /// After this many records.
    pub records: Option<u64>,
    /// When no record arrives for this time. Rebalances don't count.
    pub idle: Option<Duration>,
}

/// A tool that reads.
pub struct Session {
    /// Asks the cluster.
    pub client: Client,
    /// Reads the partitions.
    pub reader: Reader,
    /// Finds the partitions. `None`: the reader has them.
    pub subscription: Option<Subscription>,
    /// Stops the client, too.
    pub stop: Stop,
    /// The records that it read.
    pub count: u64,
    /// The time that it spent in rebalances. A clone shows it while the session runs.
    pub rebalanced: Rc<Cell<Duration>>,
    /// Whether records were lost on the way to the output.
    is_unread: bool,
}

impl Session {
    /// A session that has not read yet.
    pub fn new(client: Client, reader: Reader, subscription: Option<Subscription>, stop: Stop) -> Session {
        Session { client, reader, subscription, stop, count: 0, rebalanced: Rc::default(), is_unread: false }
    }

    /// Reads; `write` appends each record to the output, and its failure ends the session. Leaves the group in any case.
    pub fn run(
        &mut self,
        limits: &Limits,
        mut write: impl FnMut(&Found<'_>, &mut Vec<u8>) -> Result<(), Failed>,
    ) -> Result<End, Failed> {
        let outcome = self.read(limits, &mut write);
        let outcome = self.stop.signal().map_or(outcome, |signal| Ok(End::Stopped(signal)));
        let Some(subscription) = self.subscription.take() else { return outcome };
        self.client.finish();
        let left = subscription.end(&mut self.client, (!self.is_unread).then_some(&self.reader));
        outcome.and_then(|end| left.map(|()| end))
    }

    fn read(
        &mut self,
        limits: &Limits,
        write: &mut impl FnMut(&Found<'_>, &mut Vec<u8>) -> Result<(), Failed>,
    ) -> Result<End, Failed> {
        let mut last_record = Instant::now();
        let mut output = Vec::new();
        loop {
            if let Some(subscription) = &mut self.subscription {
                let start = Instant::now();
                subscription.keep_up(&mut self.client, &mut self.reader)?;
                let took = start.elapsed();
                self.rebalanced.set(self.rebalanced.get() + took);
                // No record can arrive during a rebalance.
                last_record += took;
            }
            let Session { client, reader, count, .. } = self;
            let before = *count;
            let mut written = Ok(());
            let polled = reader.poll(client, &mut |found| {
                written = write(found, &mut output);
                *count += 1;
                let is_last = written.is_err() || limits.records.is_some_and(|max| *count >= max);
                if is_last { Flow::Enough } else { Flow::More }
            });
            // Also before a failure: the position is behind these records.
            self.is_unread = true;
            if !print_bytes(&output)? {
                return Ok(End::Unread);
            }
            self.is_unread = false;
            output.clear();
            written?;
            if let Err(failure @ Failure::OutOfRange { .. }) = polled {
                return Err(Failed(format!("{failure}; --from earliest starts at the first record")));
            }
            if polled? == Flow::Enough {
                return Ok(End::Enough);
            }
            if self.count > before {
                last_record = Instant::now();
            } else if limits.idle.is_some_and(|idle| last_record.elapsed() >= idle) {
                return Ok(End::Idle);
            }
            if let Some(subscription) = &mut self.subscription {
                subscription.commit_now_and_then(&mut self.client, &self.reader)?;
            }
        }
    }
}
