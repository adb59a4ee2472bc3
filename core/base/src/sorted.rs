//! [`SortedMap`] and [`SortedSet`] keep their elements in the order of their keys, so that two runs visit them alike. They are the
//! standard library's B-trees, whose `range` panics if its start is after its end.

pub use std::collections::btree_map::{Entry, IntoIter, IntoKeys, Iter, IterMut, Keys, Values, ValuesMut};
pub use std::collections::{BTreeMap as SortedMap, BTreeSet as SortedSet};
