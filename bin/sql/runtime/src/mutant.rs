//! [`Mutant`]: deliberate bugs that the simulation must find. Without the feature `mutants`, no program can switch one on.

/// A deliberate bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mutant {
    /// The store gets the changes before the transaction has committed.
    StoreBeforeCommit,
    /// The offsets get a transaction of their own, after that of the results.
    OffsetsOutsideTransaction,
    /// The runner restores its state, and fences its predecessor only then.
    RestoreBeforeFence,
    /// Stream times stay in memory.
    StreamTimeNotStored,
    /// A window that one record closes and expires gives no final row.
    #[cfg(feature = "mutants")]
    ExpiryBeforeFinalRow,
}

/// The bug of a runner, if it has one.
#[derive(Clone, Copy, Default, Debug)]
pub(crate) struct Mutation(#[cfg(feature = "mutants")] pub(crate) Option<Mutant>);

impl Mutation {
    #[cfg(feature = "mutants")]
    pub(crate) fn is(self, mutant: Mutant) -> bool {
        self.0 == Some(mutant)
    }

    #[cfg(not(feature = "mutants"))]
    pub(crate) fn is(self, _: Mutant) -> bool {
        false
    }
}
