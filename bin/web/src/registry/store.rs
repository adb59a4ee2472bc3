//! [`Store`]: this broker's copy of the registry's state. It catches up with `_schemas` on demand, and writes changes there.
//!
//! Handlers work on snapshots of the state, so a slow handler delays no other. Requests that wait at the same time share one catch-up.
//!
//! Invariants:
//! - After [`Store::catch_up`], the state has every record that was committed before the call.
//! - The state equals that of a broker that has just started, however long this broker has not read the topic.
//! - A client gets the answer to a change only after this broker has read the change back from the log.

use super::limits::{PAUSE, REQUEST_MAX};
use super::topic::Topic;
use crate::client::Failure;
use crate::http::Gateway;
use ottla_core::api::conditional::{CONDITION_FAILED, REFUSALS};
use ottla_core::protocol::Uuid;
use ottla_registry::{Answer, Attempt, Code, Decision, Error, Pending, Record, Registry, Step};
use slog::{Logger, warn};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The state, and the two clients of the topic.
pub(super) struct Store {
    latest: Mutex<Snapshot>,
    tail: Mutex<Tail>,
    /// A broker makes one change at a time. Otherwise its own changes would overtake each other.
    writer: Mutex<Topic>,
    log: Logger,
}

/// The state up to some offset.
#[derive(Clone, Default)]
pub(super) struct Snapshot {
    pub(super) registry: Arc<Registry>,
    /// The state has all records that were committed at this time. `None` until the broker has reached the end of the log.
    as_of: Option<Instant>,
    /// `None` while the topic does not exist.
    pub(super) topic_id: Option<Uuid>,
}

/// The reader of the topic.
struct Tail {
    topic: Topic,
    /// The end of the last attempt that failed, and the reason.
    failed: Option<(Instant, Error)>,
    /// Since then, the leader reports an end of the log before that of the state.
    shorter_since: Option<Instant>,
}

impl Snapshot {
    /// Whether the broker has caught up within this time.
    pub(super) fn is_younger_than(&self, age: Duration) -> bool {
        self.as_of.is_some_and(|as_of| as_of.elapsed() < age)
    }
}

impl Store {
    pub(super) fn new(gateway: &Gateway, log: Logger) -> Store {
        let tail = Tail { topic: Topic::new(gateway), failed: None, shorter_since: None };
        Store { latest: Mutex::default(), tail: Mutex::new(tail), writer: Mutex::new(Topic::new(gateway)), log }
    }

    /// The newest state, without waiting. `None` before the first catch-up, and for the moment in which the broker applies records.
    pub(super) fn latest(&self) -> Option<Snapshot> {
        Some(locked(&self.latest).clone()).filter(|snapshot| snapshot.as_of.is_some())
    }

    /// Reads the topic to its end. Retries until `end`.
    pub(super) fn catch_up(&self, end: Instant) -> Result<Snapshot, Error> {
        let asked = Instant::now();
        loop {
            match self.catch_up_once(asked) {
                Err(_) if Instant::now() < end => std::thread::sleep(PAUSE),
                outcome => return outcome,
            }
        }
    }

    /// Makes a change that was decided on the topic with this id. If another broker is faster, `decide` decides again. Returns the
    /// answer, and whether this broker has written something.
    pub(super) fn write(
        &self,
        (mut topic_id, mut decision): (Option<Uuid>, Decision),
        decide: impl Fn(&Registry) -> Result<Decision, Error>,
    ) -> Result<(Answer, bool), Error> {
        let end = Instant::now() + REQUEST_MAX;
        let mut topic = locked(&self.writer);
        loop {
            let Some(write) = decision.write else { return Ok((decision.answer, false)) };
            if Instant::now() > end {
                return Err(unwritable("too many changes wait for it"));
            }
            let Some(newer) = self.settle(&mut topic, Pending::new(write), topic_id, end)? else {
                return Ok((decision.answer, true));
            };
            (topic_id, decision) = (newer.topic_id, decide(&newer.registry)?);
        }
    }

    /// Sends a write until the log has a record at its offset. If that record is another one, returns the state with it.
    fn settle(
        &self,
        topic: &mut Topic,
        mut pending: Pending,
        mut topic_id: Option<Uuid>,
        end: Instant,
    ) -> Result<Option<Snapshot>, Error> {
        let mut reason = String::new();
        let mut snapshot = self.latest().map_or_else(|| self.catch_up(end), Ok)?;
        for attempt in 0_u32.. {
            topic_id = topic_id.or(snapshot.topic_id);
            match pending.next(&snapshot.registry) {
                _ if snapshot.topic_id != topic_id || snapshot.registry.offset_end() < pending.write().offset => break,
                Step::DecideAgain => break,
                Step::Answer => return Ok(None),
                Step::GiveUp => return Err(unknown(&reason)),
                Step::Send if Instant::now() > end => {
                    return Err(if pending.may_be_written() { unknown(&reason) } else { unwritable(&reason) });
                }
                Step::Send => std::thread::sleep(PAUSE * attempt.min(5)),
            }
            // Otherwise the catch-up would have to copy the state.
            drop(snapshot);
            let mut append = |topic: &mut Topic| {
                let appended = topic.append(pending.write());
                let is_refused = appended.as_ref().is_err_and(|failure| REFUSALS.into_iter().any(|code| failure.is(code)));
                pending.note(if is_refused { Attempt::Refused } else { Attempt::NotRefused });
                appended
            };
            let sent = if topic_id.is_some() { topic.check_policy().and_then(|()| append(topic)) } else { topic.create() };
            if let Err(failure) = sent {
                reason = failure.to_string();
                if !failure.may_pass() && !failure.is(CONDITION_FAILED) && !pending.may_be_written() {
                    return Err(unwritable(&reason));
                }
            }
            snapshot =
                self.catch_up(end).map_err(|error| if pending.may_be_written() { unknown(&error.message) } else { error })?;
        }
        Ok(Some(snapshot))
    }

    fn catch_up_once(&self, asked: Instant) -> Result<Snapshot, Error> {
        let waited_from = Instant::now();
        let mut tail = locked(&self.tail);
        if let Some(snapshot) = self.latest().filter(|snapshot| snapshot.as_of > Some(asked)) {
            return Ok(snapshot);
        }
        // Otherwise each waiting request would wait for the timeouts of all requests before it.
        if let Some((_, error)) = tail.failed.as_ref().filter(|(at, _)| *at > waited_from) {
            return Err(error.clone());
        }
        let outcome = self.read_to_end(&mut tail).map_err(|failure| {
            Error::new(Code::Store, format!("The registry can't read its topic: {}.", failure.to_string().trim_end_matches('.')))
        });
        tail.failed = outcome.as_ref().err().map(|error| (Instant::now(), error.clone()));
        outcome
    }

    fn read_to_end(&self, tail: &mut Tail) -> Result<Snapshot, Failure> {
        let as_of = Instant::now();
        let extent = tail.topic.extent()?;
        let (topic_id, offset_end) = (extent.map(|extent| extent.id), extent.map_or(0, |extent| extent.offset_end));
        let place = || {
            let latest = locked(&self.latest);
            (latest.topic_id, latest.registry.offset_end())
        };
        let (known_id, known_end) = place();
        // A deposed leader reports an old end for a moment. If it stays so, an unclean election has lost records.
        let is_shorter = known_id == topic_id && offset_end < known_end;
        tail.shorter_since = is_shorter.then(|| tail.shorter_since.unwrap_or(as_of));
        if tail.shorter_since.is_some_and(|since| since.elapsed() < REQUEST_MAX) {
            return Err(Failure::Nonsense(format!(
                "its leader reports the end {offset_end}, but this broker has read to {known_end}"
            )));
        }
        if known_id != topic_id || is_shorter {
            if known_end > 0 {
                warn!(
                    self.log,
                    "the topic _schemas was deleted or has lost records; the registry forgets them, and may reuse their ids"
                );
            }
            self.change(|snapshot| *snapshot = Snapshot { topic_id, ..Snapshot::default() });
        }
        while place().1 < offset_end {
            let from = place().1;
            let (records, next) = tail.topic.read(from)?;
            if i64::try_from(records.len()) == Ok(next - from) {
                self.change(|snapshot| self.apply(Arc::make_mut(&mut snapshot.registry), &records, next));
                continue;
            }
            // Compaction has removed records that this broker has not seen. One of them may have been a tombstone.
            let mut registry = Registry::default();
            while registry.offset_end() < offset_end {
                let (records, next) = tail.topic.read(registry.offset_end())?;
                self.apply(&mut registry, &records, next);
            }
            self.change(|snapshot| snapshot.registry = Arc::new(registry));
        }
        let mut latest = locked(&self.latest);
        latest.as_of = Some(as_of);
        Ok(latest.clone())
    }

    /// Changes the state without holding `latest`, because connections wait for that lock. The caller must hold `tail`.
    fn change(&self, change: impl FnOnce(&mut Snapshot)) {
        let mut snapshot = std::mem::take(&mut *locked(&self.latest));
        change(&mut snapshot);
        *locked(&self.latest) = snapshot;
    }

    fn apply(&self, registry: &mut Registry, records: &[(i64, Record)], next: i64) {
        let before = registry.skipped();
        records.iter().for_each(|(offset, record)| registry.apply(*offset, Some(&record.key), record.value.as_deref()));
        registry.skip_to(next);
        if registry.skipped() > before {
            warn!(self.log, "the schema registry skipped records in _schemas that it can't read or has no room for";
                "records" => registry.skipped() - before, "before_offset" => next);
        }
    }
}

fn unwritable(reason: &str) -> Error {
    Error::new(
        Code::Store,
        format!("The registry can't write to its topic: {}. It has changed nothing.", reason.trim_end_matches('.')),
    )
}

fn unknown(reason: &str) -> Error {
    Error::new(
        Code::Timeout,
        format!("The registry does not know whether it has stored the change. Read the subject to find out. {reason}"),
    )
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
