//! [`Journal`]: numbers the events of this broker, keeps the newest in memory, and lets a thread write them to files of bounded
//! size ([`Ring`]).
//!
//! A thread copies the broker's events from memory to the event files. The console reads the newest events from memory, so it can
//! show them even while the disk is full or hangs. The thread retries a failed write until newer events push the event out of
//! memory. When writes succeed again, it adds an event that says how many were lost.
//!
//! Invariants: the broker keeps at most [`LINES_MAX`] events in memory. Each event has a higher sequence number than the one
//! before it, even after a restart.

use super::ring::Ring;
use crate::datetime::now_ms;
use ottla_core::time::WallTime;
use ottla_net::{Event, Recorded};
use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Bytes of the ring's files together.
const RING_BYTES: u64 = 16 * 1024 * 1024;
/// Lines in memory.
const LINES_MAX: usize = 1024;
/// Time between two attempts to write.
const RETRY: Duration = Duration::from_secs(1);
/// Time that the end of the process waits for the thread.
const FINISH_MAX: Duration = Duration::from_millis(300);

/// The events of one broker; cheap to clone.
#[derive(Clone, Debug)]
pub struct Journal(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    broker: i32,
    ring: Ring,
    memory: Mutex<Memory>,
    changed: Condvar,
}

#[derive(Debug)]
struct Memory {
    /// The last one has the number `last`.
    lines: VecDeque<Arc<str>>,
    last: u64,
    /// The number of the last line that is in the file, or dropped.
    written: u64,
}

/// A line with the fields that a reader needs before it parses the rest.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    pub time: i64,
    pub number: u64,
    pub kind: &'a str,
    pub text: &'a str,
}

impl Journal {
    /// Goes on with the ring in this data folder. A ring that can't be read or written is no error.
    pub fn start(folder: &Path, broker: i32) -> std::io::Result<Journal> {
        let (ring, mut last) = (Ring::new(folder, RING_BYTES), 0);
        ring.read_back(|text| {
            last = Line::of(text).map_or(0, |line| line.number);
            if last == 0 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        let memory = Mutex::new(Memory { lines: VecDeque::new(), last, written: last });
        let journal = Journal(Arc::new(Shared { broker, ring, memory, changed: Condvar::new() }));
        let writer = journal.clone();
        std::thread::Builder::new().name("events".to_owned()).spawn(move || writer.write())?;
        Ok(journal)
    }

    /// Adds an event. Never waits for the disk.
    fn keep(&self, recorded: &Recorded) {
        let mut memory = self.memory();
        memory.last += 1;
        let line = recorded.line(Some(self.0.broker), memory.last);
        if memory.lines.len() == LINES_MAX {
            memory.lines.pop_front();
        }
        memory.lines.push_back(line.into());
        self.0.changed.notify_all();
    }

    /// A function that adds events, for the broker's loop.
    pub fn keeper(&self) -> impl FnMut(Recorded) + use<> {
        let journal = self.clone();
        move |recorded| journal.keep(&recorded)
    }

    /// Adds an event that happens now.
    pub fn tell(&self, event: Event) {
        self.keep(&Recorded { time: WallTime(now_ms()), event });
    }

    /// The number of the newest event.
    pub fn last(&self) -> u64 {
        self.memory().last
    }

    /// Visits the events, the newest first. Reads the files only for those that are not in memory.
    pub fn read_back(&self, mut visit: impl FnMut(Line<'_>) -> ControlFlow<()>) {
        let (lines, mut below) = {
            let memory = self.memory();
            (memory.lines.clone(), memory.last + 1)
        };
        let mut once = |text: &str| {
            let Some(line) = Line::of(text).filter(|line| line.number < below) else { return ControlFlow::Continue(()) };
            below = line.number;
            visit(line)
        };
        if lines.iter().rev().try_for_each(|line| once(line.trim_end())).is_continue() {
            self.0.ring.read_back(once);
        }
    }

    /// Waits a moment until all events are in the file.
    pub fn finish(&self) {
        drop(self.0.changed.wait_timeout_while(self.memory(), FINISH_MAX, |memory| memory.written < memory.last));
    }

    fn write(&self) {
        let (mut open, mut dropped) = (None, 0);
        loop {
            let waited = self.0.changed.wait_while(self.memory(), |memory| memory.written == memory.last);
            let mut memory = waited.unwrap_or_else(PoisonError::into_inner);
            let before_first = memory.last - memory.lines.len() as u64;
            dropped += before_first.saturating_sub(memory.written);
            memory.written = memory.written.max(before_first);
            let line = memory.lines[usize::try_from(memory.written - before_first).expect("a place in memory")].clone();
            drop(memory);
            if self.0.ring.append(&mut open, &line).is_err() {
                std::thread::sleep(RETRY);
                continue;
            }
            let mut memory = self.memory();
            memory.written += 1;
            let is_done = memory.written == memory.last;
            drop(memory);
            if is_done && dropped > 0 {
                self.tell(Event::Dropped { count: std::mem::take(&mut dropped) });
            }
            self.0.changed.notify_all();
        }
    }

    fn memory(&self) -> MutexGuard<'_, Memory> {
        self.0.memory.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<'a> Line<'a> {
    /// `None` for a torn line, or one that no broker wrote.
    fn of(text: &'a str) -> Option<Line<'a>> {
        let (time, rest) = text.strip_prefix("{\"time\":")?.split_once(",\"broker\":")?;
        let (number, rest) = rest.split_once(",\"number\":")?.1.split_once(",\"kind\":\"")?;
        let number = number.parse().ok().filter(|number| *number < 1 << 53)?;
        Some(Line { time: time.parse().ok()?, number, kind: rest.strip_suffix("}}")?.split_once('"')?.0, text })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn read(journal: &Journal) -> Vec<(u64, String)> {
        let mut all = Vec::new();
        journal.read_back(|line| {
            all.push((line.number, line.kind.to_owned()));
            ControlFlow::Continue(())
        });
        all
    }

    fn wait_until_written(journal: &Journal) {
        drop(journal.0.changed.wait_while(journal.memory(), |memory| memory.written < memory.last));
    }

    #[test]
    fn numbers_go_on_after_a_restart_with_a_torn_line() {
        let folder = Scratch::new();
        let first = Journal::start(folder.path(), 1).expect("a thread");
        (0..2).for_each(|_| first.tell(Event::Ready {}));
        wait_until_written(&first);
        let path = folder.path().join("events.jsonl");
        let whole = std::fs::read(&path).expect("written");
        std::fs::write(&path, [&whole[..], b"\xff\0\n", &whole[..70]].concat()).expect("torn");
        let second = Journal::start(folder.path(), 1).expect("a thread");
        second.tell(Event::Stopping {});
        wait_until_written(&second);
        let expected = [(3, "broker_stopping".to_owned()), (2, "broker_ready".to_owned()), (1, "broker_ready".to_owned())];
        assert_eq!(read(&second), expected);
        assert_eq!(read(&Journal::start(folder.path(), 1).expect("a thread")), expected);
    }

    #[test]
    fn a_damaged_number_in_the_file_does_not_overflow() {
        let folder = Scratch::new();
        let line = Recorded { time: WallTime(5), event: Event::Ready {} }.line(Some(1), u64::MAX);
        std::fs::write(folder.path().join("events.jsonl"), line).expect("written");
        let journal = Journal::start(folder.path(), 1).expect("a thread");
        journal.tell(Event::Stopping {});
        assert_eq!(read(&journal), [(1, "broker_stopping".to_owned())]);
    }

    #[test]
    fn a_file_that_takes_nothing_leaves_the_newest_events_in_memory_and_the_rest_is_counted() {
        let folder = Scratch::new();
        let path = folder.path().join("events.jsonl");
        std::os::unix::fs::symlink("/dev/full", &path).expect("a link");
        let journal = Journal::start(folder.path(), 1).expect("a thread");
        (0..LINES_MAX + 5).for_each(|_| journal.tell(Event::DiskFull {}));
        assert_eq!(read(&journal).len(), LINES_MAX);
        std::fs::remove_file(&path).expect("room again");
        let has_count = || std::fs::read_to_string(&path).is_ok_and(|text| text.contains("the broker dropped 5 events"));
        assert!((0..3_000).any(|_| {
            std::thread::sleep(Duration::from_millis(10));
            has_count()
        }));
    }
}
