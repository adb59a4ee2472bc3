//! `Tracked` wraps a value and counts its mutable borrows (its *revision*). The same revision means the same value, so the checks
//! in `invariants` can skip a value that has not changed. The value must contain no `Cell`, because a `Cell` changes without a
//! mutable borrow.

use core::ops::{Deref, DerefMut};

/// A value and the number of its mutable borrows.
#[derive(Default)]
pub struct Tracked<T> {
    value: T,
    revision: u64,
}

impl<T> Tracked<T> {
    pub fn new(value: T) -> Tracked<T> {
        Tracked { value, revision: 0 }
    }

    /// Grows whenever the value may have changed.
    pub fn revision(&self) -> u64 {
        self.revision
    }
}

/// The revision is no part of the state.
impl<T: core::fmt::Debug> core::fmt::Debug for Tracked<T> {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        self.value.fmt(f)
    }
}

impl<T> Deref for Tracked<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T> DerefMut for Tracked<T> {
    fn deref_mut(&mut self) -> &mut T {
        self.revision = self.revision.wrapping_add(1);
        &mut self.value
    }
}
