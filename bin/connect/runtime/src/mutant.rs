//! [`Mutant`]: deliberate bugs that the simulation must find. Without the feature `mutants`, no program can switch one on.

/// A deliberate bug.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mutant {
    /// The source confirms its position to the database before the records are committed.
    ConfirmBeforeCommit,
    /// The source resumes by the LSN of its last change.
    ResumeByChangeLsn,
    /// The source does not check its slot and timeline against its position.
    SkipGapCheck,
    /// A sink's position passes a bad record before its dead letter is committed.
    CommitBeforeDeadLetter,
    /// A sink stores its checkpoint without comparing the old one.
    OffsetsWithoutCompare,
}
