//! Counts what the thread of a request allocates, and keeps it within the request's [`Room`].
//!
//! No estimate would do: a statement of a few bytes can build a huge plan, row or answer. So the program's allocator reports each
//! block, and the thread's lease grows with them.
//!
//! An allocation can't fail. If the lease can't grow, one thread at a time goes on with an *overdraft*, and the others wait in the
//! allocator. At its next [`check`], that thread covers its overdraft, or is refused if others wait. So only one request can take memory beyond the
//! budget.
//!
//! A block counts for the thread that allocates it, until the same thread frees it. The threads of its connections to the brokers
//! count as that thread. A thread that lasts, and passes blocks to any other one,
//! must do so by [`keep`], [`Room::copy`] or [`unmetered`], or under a [`Forgotten`].

use super::{COPY_BYTES, LOOK_EVERY, Lease, Ledger, Room, Shortage};
use crate::error::ApiError;
use crate::limits::SQL_MEMORY_WAIT_MAX;
use crate::threads::lock;
use bytes::Bytes;
use std::cell::Cell;
use std::mem::ManuallyDrop;
use std::sync::atomic::AtomicIsize;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

/// A lease is so much ahead of its thread, so that few allocations take a lock.
const STEP_BYTES: usize = 64 * 1024;
/// After so long without a sign of life, the turn passes to a second thread. The first may wait for a broker, or for its lock.
const STUCK: Duration = Duration::from_secs(3);

// An allocator may use only thread-local values without a destructor.
thread_local! {
    /// Bytes that the thread has allocated less those that it has freed.
    static HELD: Cell<isize> = const { Cell::new(0) };
    /// The thread may hold so much without a look at the budget.
    static ALLOWED: Cell<isize> = const { Cell::new(isize::MAX) };
    /// On the thread of a connection: the count of its request.
    static HELPED: Cell<Option<ManuallyDrop<Arc<AtomicIsize>>>> = const { Cell::new(None) };
    static METER: Cell<Option<ManuallyDrop<Meter>>> = const { Cell::new(None) };
}

struct Meter {
    lease: Lease,
    overdraft: usize,
    /// The number of its last turn to have an overdraft.
    turn: u64,
    /// As [`HELD`], for the threads of its connections.
    helpers: Arc<AtomicIsize>,
    /// The thread has lacked memory since then.
    short_since: Option<Instant>,
    /// A refusal is final.
    refusal: Option<Shortage>,
}

/// The program's allocator calls this before it allocates. The thread of a request may wait here.
#[inline]
pub fn allocating(bytes: usize) {
    if count(bytes.cast_signed()) > ALLOWED.get() {
        with_meter(Meter::grow);
    }
}

/// The program's allocator calls this when it has freed a block.
#[inline]
pub fn freed(bytes: usize) {
    count(bytes.cast_signed().wrapping_neg());
}

#[inline]
fn count(change: isize) -> isize {
    if let Some(helped) = HELPED.take() {
        helped.fetch_add(change, Relaxed);
        HELPED.set(Some(helped));
    }
    let held = HELD.get().wrapping_add(change);
    HELD.set(held);
    held
}

/// Makes the work of another thread count for the request of this one.
pub fn helping(work: Box<dyn FnOnce() + Send>) -> Box<dyn FnOnce() + Send> {
    let Some(helpers) = with_meter(|meter, _| meter.helpers.clone()) else { return work };
    Box::new(move || {
        HELPED.set(Some(ManuallyDrop::new(helpers)));
        work();
        drop(HELPED.take().map(ManuallyDrop::into_inner));
    })
}

/// Fails if this thread's request must end. Call it between the steps of a request.
pub fn check() -> Result<(), ApiError> {
    with_meter(|meter, held| meter.review(held, false)).unwrap_or(Ok(()))
}

/// As [`check`], but leaves no overdraft. Call it before the thread waits for something that can take long.
pub fn settle() -> Result<(), ApiError> {
    with_meter(|meter, held| meter.review(held, true)).unwrap_or(Ok(()))
}

/// Whether [`check`] fails, now and later. Code that can't fail stops its work then, because nobody will see the result.
pub fn is_refused() -> bool {
    check().is_err()
}

/// Fails if [`check`] has failed before.
pub fn refusal() -> Result<(), ApiError> {
    with_meter(|meter, _| meter.verdict()).unwrap_or(Ok(()))
}

/// Moves bytes from this thread into the room, where they count until their last slice is dropped.
pub fn keep(room: &Room, bytes: Vec<u8>) -> Result<Bytes, ApiError> {
    let (kept, size) = (bytes.len() + COPY_BYTES, bytes.capacity());
    let lease = with_meter(|meter, held| meter.hand_over(held.saturating_sub(size), kept));
    Ok(lease.unwrap_or_else(|| room.lease(kept))?.copy(&bytes))
}

/// When this is dropped, the meter forgets what the thread has gained or freed meanwhile, such as pages in the cache of the store.
pub struct Forgotten(isize);

impl Forgotten {
    pub fn from_here() -> Forgotten {
        Forgotten(HELD.get())
    }
}

impl Drop for Forgotten {
    fn drop(&mut self) {
        HELD.set(self.0);
    }
}

impl Room {
    /// Runs `work`, and counts what this thread allocates meanwhile.
    pub fn meter<T>(&self, work: impl FnOnce() -> T) -> T {
        struct End;
        impl Drop for End {
            fn drop(&mut self) {
                ALLOWED.set(isize::MAX);
                drop(METER.take().map(ManuallyDrop::into_inner));
            }
        }
        let (lease, helpers) = (self.empty_lease(), Arc::default());
        METER.set(Some(ManuallyDrop::new(Meter { lease, overdraft: 0, turn: 0, helpers, short_since: None, refusal: None })));
        let _end = End;
        HELD.set(0);
        ALLOWED.set(0);
        work()
    }
}

/// Runs `work`, whose blocks come from another thread or go to one.
pub fn unmetered<T>(work: impl FnOnce() -> T) -> T {
    let (held, allowed) = (HELD.get(), ALLOWED.replace(isize::MAX));
    let outcome = work();
    HELD.set(held);
    ALLOWED.set(allowed);
    outcome
}

/// `None` on a thread without a meter. `work` gets the bytes that the thread holds.
#[inline(never)]
fn with_meter<T>(work: impl FnOnce(&mut Meter, usize) -> T) -> Option<T> {
    let mut meter = METER.take()?;
    let helpers = meter.helpers.load(Relaxed);
    // The thread may have freed blocks that were there before the request.
    let held = HELD.get().saturating_add(helpers).max(0);
    HELD.set(held.saturating_sub(helpers));
    let outcome = unmetered(|| work(&mut meter, held.cast_unsigned()));
    ALLOWED.set((meter.lease.bytes + meter.overdraft).cast_signed().saturating_sub(helpers));
    METER.set(Some(meter));
    Some(outcome)
}

impl Meter {
    /// Also runs inside the allocator, so it must neither allocate nor panic.
    fn grow(&mut self, held: usize) {
        let room = self.lease.room.clone();
        let (budget, wanted) = (&room.0.budget, held.saturating_add(STEP_BYTES));
        let mut ledger = lock(&budget.ledger);
        while self.cover(&mut ledger, wanted).is_err() {
            self.short_since.get_or_insert_with(Instant::now);
            if self.overdraft > 0 || !ledger.is_turn_taken || ledger.last_move.elapsed() >= STUCK {
                return self.overdraw(&mut ledger, wanted - self.lease.bytes);
            }
            ledger.waiting += 1;
            ledger = budget.has_more.wait_timeout(ledger, STUCK / 4).unwrap_or_else(PoisonError::into_inner).0;
            ledger.waiting -= 1;
        }
    }

    fn review(&mut self, held: usize, must_cover: bool) -> Result<(), ApiError> {
        if held > self.lease.bytes + self.overdraft {
            self.grow(held);
        }
        if self.overdraft == 0 && self.lease.bytes <= held + 2 * STEP_BYTES {
            self.short_since = None;
        } else if let Err(shortage) = self.adjust(held + STEP_BYTES, must_cover) {
            return Err(self.refuse(shortage));
        }
        self.verdict()
    }

    fn verdict(&self) -> Result<(), ApiError> {
        self.refusal.map_or(Ok(()), |shortage| Err(self.lease.room.0.budget.explain(shortage)))
    }

    /// Brings the lease to this size. An overdraft may last while no thread waits for it, and a small one for a moment longer.
    fn adjust(&mut self, wanted: usize, must_cover: bool) -> Result<(), Shortage> {
        let room = self.lease.room.clone();
        loop {
            let mut ledger = lock(&room.0.budget.ledger);
            let Err(shortage) = self.cover(&mut ledger, wanted) else { return Ok(()) };
            self.overdraw(&mut ledger, wanted - self.lease.bytes);
            // The threads in the allocator can free nothing while this one has the overdraft.
            let (budget, is_in_the_way, is_late) = (&room.0.budget, ledger.waiting > 0, self.is_late());
            let is_tolerated = self.overdraft <= if is_in_the_way { budget.eighths(1) } else { budget.request_bytes_max() };
            if !must_cover && is_tolerated && !(is_in_the_way && is_late) {
                return Ok(());
            }
            if shortage == Shortage::TooLarge || self.refusal.is_some() || is_in_the_way || is_late {
                return Err(shortage);
            }
            drop(ledger);
            std::thread::sleep(LOOK_EVERY);
        }
    }

    /// A new lease of `kept` bytes, for a thread that is about to shrink to `held`.
    fn hand_over(&mut self, held: usize, kept: usize) -> Result<Lease, ApiError> {
        self.review(held + kept, false)?;
        let (room, mut lease) = (self.lease.room.clone(), self.lease.room.empty_lease());
        if self.lease.bytes < held + kept {
            self.adjust(held + kept + STEP_BYTES, true).map_err(|shortage| self.refuse(shortage))?;
        }
        let mut ledger = lock(&room.0.budget.ledger);
        lease.set(&mut ledger, kept);
        self.lease.set(&mut ledger, self.lease.bytes - kept);
        Ok(lease)
    }

    fn is_late(&mut self) -> bool {
        self.short_since.get_or_insert_with(Instant::now).elapsed() >= SQL_MEMORY_WAIT_MAX
    }

    fn refuse(&mut self, shortage: Shortage) -> ApiError {
        let budget = &self.lease.room.0.budget;
        match self.refusal {
            Some(first) => budget.explain(first),
            None => budget.refuse(*self.refusal.insert(shortage)),
        }
    }

    fn cover(&mut self, ledger: &mut Ledger, bytes: usize) -> Result<(), Shortage> {
        self.lease.resize(ledger, bytes)?;
        self.repay(ledger);
        Ok(())
    }

    fn overdraw(&mut self, ledger: &mut Ledger, bytes: usize) {
        if self.overdraft == 0 {
            ledger.turn += 1;
            (self.turn, ledger.is_turn_taken) = (ledger.turn, true);
        }
        ledger.overdraft = (ledger.overdraft - self.overdraft).saturating_add(bytes);
        (self.overdraft, ledger.last_move) = (bytes, Instant::now());
    }

    fn repay(&mut self, ledger: &mut Ledger) {
        if self.overdraft > 0 {
            ledger.overdraft = ledger.overdraft.saturating_sub(std::mem::take(&mut self.overdraft));
            ledger.is_turn_taken &= self.turn != ledger.turn;
            self.lease.room.0.budget.wake(ledger);
        }
    }
}

impl Drop for Meter {
    fn drop(&mut self) {
        let room = self.lease.room.clone();
        self.repay(&mut lock(&room.0.budget.ledger));
    }
}
