//! [`Slots`]: counts the console's record searches that run in this broker.

use super::limits::SEARCHES_MAX;
use crate::http::Refusal;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Searches and exports.
pub static SEARCHES: Slots = Slots(AtomicUsize::new(0));
/// Requests for one record. They have their own count, so that links work while live searches hold all slots.
pub static LOOKUPS: Slots = Slots(AtomicUsize::new(0));

/// The number of slots in use.
#[derive(Debug)]
pub struct Slots(AtomicUsize);

/// One slot. Dropping it frees it.
#[derive(Debug)]
pub struct Slot(&'static Slots);

impl Slots {
    /// A slot, unless all are in use.
    pub fn take(&'static self) -> Result<Slot, Refusal> {
        let slot = Slot(self);
        if self.0.fetch_add(1, Ordering::Relaxed) < SEARCHES_MAX {
            return Ok(slot);
        }
        Err(Refusal::busy(format!(
            "This broker already runs {SEARCHES_MAX} searches. Stop one, or use another broker's console."
        )))
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}
