//! Counts how often a value was borrowed for writing, so that the checks of `invariants` can skip a value that stayed the same.
//!
//! The compiler does the bookkeeping: no code can change the value without a mutable borrow. The value must have no `Cell`.
//!
//! Invariant: the value is the same as long as its revision is the same.

use core::ops::{Deref, DerefMut};

/// A value and the number of its mutable borrows.
#[derive(Default)]
pub(crate) struct Tracked<T> {
    value: T,
    revision: u64,
}

impl<T> Tracked<T> {
    pub(crate) fn new(value: T) -> Tracked<T> {
        Tracked { value, revision: 0 }
    }

    /// Grows whenever the value may have changed.
    pub(crate) fn revision(&self) -> u64 {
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
