//! [`Mutant`]: deliberate bugs that the simulation must find. Without the feature `mutants`, no program can switch one on.

/// A deliberate bug. The first nine are the logic of release 0.2.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Mutant {
    /// `create` backs up any cluster, also during a restore. `restore` always takes the newest backup.
    AnyClusterOwnsThePlace,
    /// `create` and `delete` take no lock, and a new backup may use the objects of a deletion.
    NoLock,
    /// An adopted topic gets a new id.
    CopyGetsNewId,
    /// An adoption leaves a topic behind if a client has taken its name.
    TakenNameIsNoError,
    /// `adopt` drops an offset beyond the end of the copy.
    OffsetBeyondCopyIsDropped,
    /// A copied offset stays when the source deletes it.
    DeletedGroupStays,
    /// `finish` lists the topics and their partitions only at its start.
    FinishListsOnce,
    /// A stalled command may change settings and ACLs after another one has opened the topics.
    NoFence,
    /// `finish` passes over an ACL that the source has revoked while no `adopt` ran.
    RevokedAclStays,
    /// `create` neither pauses commits nor looks for them.
    CutIgnoresCommits,
    /// A standby's copiers import commit markers.
    CommitsPassTheGate,
    /// A checkpoint has offsets of groups from after its cut.
    CheckpointHasLaterOffsets,
    /// A standby keeps the ACLs that its source revokes.
    StandbyKeepsAcls,
    /// `promote` does not import the staged batches.
    PromotionSkipsJournal,
    /// `promote` leaves the groups where the last complete turn has put them.
    PromotionKeepsOldOffsets,
    /// `save` leaves out the transactions that the promotion has aborted.
    AbortedRecordsAreNotSaved,
    /// `create` dates a pass over a partition from after its offsets.
    PassIsDatedLate,
    /// A failed pass of `create` counts as a reading of a compacted partition.
    FailedPassKeepsItsDate,
    /// A standby stages no aborts for the markers that the source has removed.
    StagingAddsNoAborts,
    /// A standby makes a checkpoint although the source has compacted records of its cut.
    CheckpointIgnoresGaps,
    /// If a log starts inside a batch, the records before that start count for missing later ones.
    DeletedRecordsFillGaps,
    /// A copier goes on with a partition that waits for staged schemas.
    SchemasHoldNoCopier,
    /// A copier goes on with a held partition after a failure.
    FailureFreesCopier,
    /// Partitions stay held when a standby goes back to its first copy.
    FirstCopyStaysHeld,
    /// `promote` keeps the records that the source had deleted before the checkpoint.
    PromotionKeepsOldStarts,
}

impl Mutant {
    /// Whether the running command has this bug.
    #[cfg(feature = "mutants")]
    pub(crate) fn is_on(self) -> bool {
        crate::host::current().mutant() == Some(self)
    }

    #[cfg(not(feature = "mutants"))]
    pub(crate) fn is_on(self) -> bool {
        false
    }
}
