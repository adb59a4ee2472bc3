//! [`Budget`]: the memory that all requests and answers of a server share.
//!
//! Each request has a [`Room`] in the budget. It takes a [`Lease`] for bytes that pass between threads, such as its body and its
//! answer. The module `meter` counts all that its thread allocates.
//!
//! The smaller a request is, the more of the budget it may fill. So large requests leave room for small ones.

mod feed;
mod meter;
#[cfg(test)]
mod tests;

pub use feed::feed;
pub use meter::{Forgotten, allocating, check, freed, is_refused, keep, refusal, settle, unmetered};

use crate::error::{ApiError, Code};
use crate::limits::{SQL_MEDIUM_REQUEST_BYTES_MAX, SQL_MEMORY_WAIT_MAX, SQL_SMALL_REQUEST_BYTES_MAX};
use crate::threads::lock;
use bytes::Bytes;
use ottla_client::Driver;
use ottla_web::metrics::exposition::Exposition;
use ottla_web::metrics::exposition::Kind::{Counter, Gauge};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU64, AtomicUsize};
use std::sync::{Arc, Condvar, Mutex};
use std::time::{Duration, Instant};

/// Pause before a request looks for free memory again.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// Bytes that the bookkeeping of one [`Lease::copy`] takes.
const COPY_BYTES: usize = 128;

pub struct Budget {
    bytes: usize,
    /// The allocator takes this lock, so its holder must not allocate.
    ledger: Mutex<Ledger>,
    has_more: Condvar,
    refusals: AtomicU64,
}

struct Ledger {
    leased: usize,
    /// Bytes that threads use beyond their leases.
    overdraft: usize,
    /// The number of the last turn to have an overdraft.
    turn: u64,
    is_turn_taken: bool,
    /// The last sign of life of a thread with an overdraft.
    last_move: Instant,
    /// Threads that wait in the allocator.
    waiting: usize,
}

/// The reason why a request gets no more memory.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Shortage {
    /// Other requests have it.
    Busy,
    /// The request would not fit into an idle server.
    TooLarge,
}

impl Budget {
    pub fn new(bytes: usize) -> Arc<Budget> {
        let ledger =
            Mutex::new(Ledger { leased: 0, overdraft: 0, turn: 0, is_turn_taken: false, last_move: Instant::now(), waiting: 0 });
        let budget = Arc::new(Budget { bytes, ledger, has_more: Condvar::new(), refusals: AtomicU64::new(0) });
        Driver::wrap_threads(meter::helping);
        // On some systems, the first use of a condition variable allocates.
        budget.has_more.notify_all();
        budget
    }

    /// The room of a new request. A stream may keep its room for as long as its client likes.
    pub fn room(self: &Arc<Budget>, is_stream: bool) -> Room {
        Room(Arc::new(Account { budget: self.clone(), bytes: AtomicUsize::new(0), is_stream }))
    }

    /// Lines for the page `/metrics`.
    pub fn metrics(&self) -> String {
        let (mut page, used, refusals) = (Exposition::default(), self.used(), self.refusals.load(Relaxed));
        page.single("ottla_sql_request_memory_bytes", Gauge, "Memory of all open requests and their answers.", used);
        page.single("ottla_sql_request_memory_limit_bytes", Gauge, "Memory that requests and answers share.", self.bytes);
        page.single("ottla_sql_request_memory_refusals_total", Counter, "Requests that got no more memory.", refusals);
        page.into_text()
    }

    fn used(&self) -> usize {
        let ledger = lock(&self.ledger);
        ledger.leased + ledger.overdraft
    }

    fn eighths(&self, count: usize) -> usize {
        self.bytes / 8 * count
    }

    /// The largest lease of a request, and its largest overdraft.
    fn request_bytes_max(&self) -> usize {
        self.eighths(5)
    }

    fn wake(&self, ledger: &Ledger) {
        if ledger.waiting > 0 {
            self.has_more.notify_all();
        }
    }

    fn refuse(&self, shortage: Shortage) -> ApiError {
        self.refusals.fetch_add(1, Relaxed);
        self.explain(shortage)
    }

    fn explain(&self, shortage: Shortage) -> ApiError {
        const REMEDY: &str = "or raise ottla.state.memory.bytes on the server";
        match shortage {
            Shortage::Busy => Code::TooManyRequests.error(format!(
                "Other requests use the {} MiB of memory that all requests share. Try again, {REMEDY}.",
                self.bytes >> 20
            )),
            Shortage::TooLarge => Code::TooLarge.error(format!(
                "The request needs more than {} MiB of memory. Ask for less at a time, {REMEDY}.",
                self.request_bytes_max() >> 20
            )),
        }
    }
}

/// The part of the budget that one request has. Clones share it.
#[derive(Clone)]
pub struct Room(Arc<Account>);

struct Account {
    budget: Arc<Budget>,
    /// The sum of its leases. It changes only under the lock of the ledger.
    bytes: AtomicUsize,
    is_stream: bool,
}

impl Room {
    /// Takes bytes at once, or refuses the request.
    pub fn lease(&self, bytes: usize) -> Result<Lease, ApiError> {
        self.try_lease(bytes).map_err(|shortage| self.0.budget.refuse(shortage))
    }

    /// As [`Room::lease`], but waits a moment for other requests to end.
    pub async fn await_lease(&self, bytes: usize) -> Result<Lease, ApiError> {
        let start = Instant::now();
        loop {
            match self.try_lease(bytes) {
                Err(Shortage::Busy) if start.elapsed() < SQL_MEMORY_WAIT_MAX => tokio::time::sleep(LOOK_EVERY).await,
                outcome => return outcome.map_err(|shortage| self.0.budget.refuse(shortage)),
            }
        }
    }

    /// A copy that counts until its last slice is dropped. `None` if half of the budget is taken: use it for bytes that can wait.
    pub fn copy_if_spare(&self, bytes: &[u8]) -> Option<Bytes> {
        let (budget, mut lease) = (&self.0.budget, self.empty_lease());
        let mut ledger = lock(&budget.ledger);
        let is_spare = ledger.leased + bytes.len() <= budget.eighths(4);
        lease.set(&mut ledger, if is_spare { bytes.len() + COPY_BYTES } else { 0 });
        drop(ledger);
        is_spare.then(|| lease.copy(bytes))
    }

    /// A copy that counts even if the budget is full: use it for bytes that the client must get, and whose size has a limit.
    pub fn copy(&self, bytes: &[u8]) -> Bytes {
        self.overbook(bytes.len() + COPY_BYTES).copy(bytes)
    }

    /// Counts bytes that are in memory already.
    pub fn overbook(&self, bytes: usize) -> Lease {
        let mut lease = self.empty_lease();
        lease.set(&mut lock(&self.0.budget.ledger), bytes);
        lease
    }

    /// Whether the request could have so many more bytes now.
    pub fn has(&self, bytes: usize) -> bool {
        self.check(&lock(&self.0.budget.ledger), bytes).is_ok()
    }

    fn try_lease(&self, bytes: usize) -> Result<Lease, Shortage> {
        let mut lease = self.empty_lease();
        let outcome = lease.resize(&mut lock(&self.0.budget.ledger), bytes);
        outcome.map(|()| lease)
    }

    fn empty_lease(&self) -> Lease {
        Lease { room: self.clone(), bytes: 0 }
    }

    fn check(&self, ledger: &Ledger, more: usize) -> Result<(), Shortage> {
        let (budget, total) = (&self.0.budget, self.0.bytes.load(Relaxed).saturating_add(more));
        let ceiling = if total <= SQL_SMALL_REQUEST_BYTES_MAX {
            budget.eighths(if self.0.is_stream { 7 } else { 8 })
        } else if total <= SQL_MEDIUM_REQUEST_BYTES_MAX {
            budget.eighths(6)
        } else {
            budget.request_bytes_max()
        };
        if total > ceiling {
            Err(Shortage::TooLarge)
        } else if ledger.leased + more > ceiling {
            Err(Shortage::Busy)
        } else {
            Ok(())
        }
    }
}

/// Bytes of a [`Room`]. They return to the budget when this is dropped.
pub struct Lease {
    room: Room,
    bytes: usize,
}

impl Lease {
    /// Another thread will free the copy, so the meter of this one does not count it.
    fn copy(self, bytes: &[u8]) -> Bytes {
        meter::unmetered(|| Bytes::from_owner(Leased { bytes: bytes.into(), _lease: self }))
    }

    fn resize(&mut self, ledger: &mut Ledger, bytes: usize) -> Result<(), Shortage> {
        if bytes > self.bytes {
            self.room.check(ledger, bytes - self.bytes)?;
        }
        self.set(ledger, bytes);
        Ok(())
    }

    fn set(&mut self, ledger: &mut Ledger, bytes: usize) {
        let (account, before) = (&self.room.0, std::mem::replace(&mut self.bytes, bytes));
        ledger.leased = ledger.leased - before + bytes;
        account.bytes.store(account.bytes.load(Relaxed) - before + bytes, Relaxed);
        if bytes < before {
            account.budget.wake(ledger);
        }
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        if self.bytes > 0 {
            let room = self.room.clone();
            self.set(&mut lock(&room.0.budget.ledger), 0);
        }
    }
}

struct Leased {
    bytes: Box<[u8]>,
    _lease: Lease,
}

impl AsRef<[u8]> for Leased {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}
