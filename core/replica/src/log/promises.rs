//! Tracks whether a replica remembers its *promises*: the votes that it cast and the entries that it acknowledged.
//!
//! Raft is safe only while no voter forgets its votes or its acknowledgements. A broker that lost its disk has forgotten both.
//! Its replicas ask the other voters which votes and acknowledgements they may have given (see `raft/recalls.rs`). The broker
//! stores the result ([`Promises`]) in its file of Raft state, so that it survives a crash.

use crate::ids::{Index, Term};

/// The end of a log. Ordered as in Raft section 5.4.1: a log that ends in a later term is more up to date, whatever its length.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[doc(hidden)]
pub struct Position {
    pub term: Term,
    pub index: Index,
}

/// Which of its promises a replica knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Promises {
    /// All of them: the replica votes, acknowledges and leads.
    Known,
    /// None: the disk was lost, and the replica still asks the other voters. Until they have answered, it takes no part in raft.
    Unknown,
    /// Before the disk was lost, the replica acknowledged no entry after this position. Its log does not reach the position yet.
    /// Until it does, the replica does not run for leader, and votes only for candidates whose log reaches the position.
    Bounded(Position),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_term_is_further_whatever_the_index() {
        let at = |term, index| Position { term: Term(term), index: Index(index) };
        assert!(at(3, 5) > at(2, 900) && at(3, 6) > at(3, 5) && at(3, 5) <= at(3, 5));
    }
}
