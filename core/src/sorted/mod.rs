//! [`SortedMap`] and [`SortedSet`] keep their elements in the order of their keys. The core and the simulator use them in place of
//! `BTreeMap` and `BTreeSet`, whose methods they share.
//!
//! The core has more than a hundred types of maps, and most maps hold only a few elements. A B-tree compiles a lot of code for
//! each type, and allocates eleven places for its first element. These maps are sorted vectors, which split when they grow.
//! `core/decisions/2026-12-27-maps-are-sorted-vectors.md` has the measurements.

mod iterators;
mod map;
mod runs;
mod set;
#[cfg(test)]
mod tests;

pub use iterators::{IntoIter, IntoKeys, Iter, IterMut, Keys, Values, ValuesMut};
pub use map::{Entry, SortedMap};
pub use set::SortedSet;
