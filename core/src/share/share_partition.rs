//! [`SharePartition`]: the state of one share group on the leader of one partition. It ends with the leadership.
//!
//! Invariant: the coordinator has at most one unanswered question of a share partition. All changes in the meantime share the
//! next write.

use super::read_ahead::ReadAhead;
use super::window::Window;
use crate::config::share::ShareSettings;
use crate::ids::Term;
use crate::sorted::SortedSet;
use crate::time::Instant;

/// Each change of a window pays for writing so many ranges.
const RANGES_PER_CHANGE: u64 = 16;
/// A millisecond of waiting pays for so many, which is 600 KB a second.
const RANGES_PER_MS: u64 = 50;

/// A window, and the requests that wait for it.
#[derive(Debug)]
pub(crate) struct SharePartition {
    /// Tells it from earlier ones of the same group and partition, whose reads and questions may end late.
    pub(crate) life: u64,
    pub(crate) term: Term,
    pub(crate) settings: ShareSettings,
    /// `None` until the leader knows where the group stands.
    pub(crate) window: Option<Window>,
    pub(crate) storage: Storage,
    /// The high watermark at the first fetch. A new group that starts with the latest record starts here.
    pub(crate) first_end: Option<i64>,
    pub(crate) read: ReadAhead,
    pub(crate) is_reading: bool,
    /// The fetches that wait for records. The oldest one gets them, and the others don't wake up.
    pub(crate) queue: SortedSet<u64>,
    /// The unanswered requests that have changed the window.
    pub(crate) writers: SortedSet<u64>,
    /// The revision that must be stored for a request, and that request.
    pub(crate) unstored: SortedSet<(u64, u64)>,
    pub(crate) letters: Letters,
    /// Why the last attempt to write dead letters has failed.
    pub(crate) stall: Option<String>,
    /// The offset of a letter that is too large, the topic's limit at that time, and when another attempt is worth its cost.
    pub(crate) misfit: Option<(i64, usize, Instant)>,
    /// When the leader looks whether it still needs this state.
    pub(crate) review_at: Instant,
    /// Whether a request has come since the last review.
    pub(crate) is_used: bool,
}

/// The leader's knowledge of the stored state.
#[derive(Debug, Default)]
pub(crate) struct Storage {
    pub(crate) stamp: u64,
    /// The revision of the window that is stored.
    pub(crate) revision: u64,
    /// The time and the number of ranges of the last write.
    pub(crate) last_write: (Instant, u64),
    /// The number of the unanswered question.
    pub(crate) call: Option<u64>,
    /// Whether the leader must read the stored state: at first, and when an administrator may have changed it.
    pub(crate) is_in_doubt: bool,
    /// Whether the leader has found the state of a later leader, and has left it alone.
    pub(crate) has_yielded: bool,
}

/// The work on dead letters.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Letters {
    Idle,
    /// The leader reads the records, or waits for the dead-letter topic.
    Busy,
    /// The last attempt has failed.
    PausedUntil(Instant),
}

impl SharePartition {
    pub(crate) fn new(life: u64, term: Term, settings: ShareSettings, review_at: Instant) -> SharePartition {
        SharePartition {
            life,
            term,
            settings,
            window: None,
            storage: Storage { is_in_doubt: true, ..Storage::default() },
            first_end: None,
            read: ReadAhead::default(),
            is_reading: false,
            queue: SortedSet::new(),
            writers: SortedSet::new(),
            unstored: SortedSet::new(),
            letters: Letters::Idle,
            stall: None,
            misfit: None,
            review_at,
            is_used: true,
        }
    }

    /// Takes over the group's present settings.
    pub(crate) fn configure(&mut self, settings: &ShareSettings) {
        if self.settings != *settings {
            // The batches were filtered for the previous isolation level.
            self.read = ReadAhead::default();
            self.settings = settings.clone();
        }
    }

    /// Takes a fetch out of the queue. Returns whether another one has become the first.
    pub(crate) fn leave_queue(&mut self, request: u64) -> bool {
        self.queue.remove(&request) && self.queue.first().is_some_and(|first| *first > request)
    }

    /// The records that may get their dead letters. The next leader could still deliver one whose death is not stored.
    pub(crate) fn dead(&self) -> impl Iterator<Item = (i64, u8, super::Cause)> {
        self.window.iter().flat_map(|window| window.dead_as_of(self.storage.revision))
    }

    /// Whether the leader can drop this state without a loss.
    pub(crate) fn is_at_rest(&self) -> bool {
        let is_stored = |window: &Window| window.is_at_rest() && window.revision() == self.storage.revision;
        self.queue.is_empty() && self.writers.is_empty() && self.window.as_ref().is_none_or(is_stored)
    }

    /// When the leader stores the changes that no write has yet. A write has the whole state, whose size may grow with the number
    /// of members. So a large state waits for further changes, or the cost would grow with the square of that number.
    pub(crate) fn write_at(&self) -> Option<Instant> {
        let (changes, (at, ranges)) = (self.window.as_ref()?.revision() - self.storage.revision, self.storage.last_write);
        let unpaid = ranges.saturating_sub(changes.saturating_mul(RANGES_PER_CHANGE));
        (changes > 0 && self.storage.call.is_none()).then(|| at.plus_ms(unpaid / RANGES_PER_MS))
    }

    pub(crate) fn next_deadline(&self) -> Instant {
        let pause = if let Letters::PausedUntil(at) = self.letters { Some(at) } else { None };
        self.window
            .as_ref()
            .and_then(Window::next_deadline)
            .into_iter()
            .chain(pause)
            .chain(self.write_at())
            .fold(self.review_at, Instant::min)
    }
}
