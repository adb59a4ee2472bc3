//! Deliberate bugs that test the simulator. If the simulator misses one, its checks have a gap.
//!
//! Without the feature `mutants`, which the `ottla` package never enables, none of them is compiled in. Code with a deliberate
//! bug reads `if mutant.is(Mutant::X)`, so `grep Mutant::` lists all places.

/// The active bug. The numbers are those of the mutation catalogue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
#[non_exhaustive]
pub enum Mutant {
    /// None: the real broker.
    #[default]
    None,
    /// 1: a broker answers a vote request before its vote is durable.
    VoteNotSynced,
    /// 2: a broker writes a new term after the messages that depend on it.
    HardStateAfterSend,
    /// 3: the leader answers acks=all when its own append is written, before any fsync or majority.
    AckBeforeFsync,
    /// 4: the leader counts its own entry before it is durable.
    CountOwnUnsynced,
    /// 5: a leader commits an entry of an older term by counting replicas (Raft paper figure 8).
    CommitOldTerm,
    /// 6: a follower keeps a suffix that conflicts with the leader's (KAFKA-6361).
    KeepConflictingSuffix,
    /// 7: a follower raises its high watermark to the leader's commit before it truncates its log (KAFKA-14704).
    HighWatermarkBeforeTruncation,
    /// 8: a leader tells clients the latest offset before it has committed an entry of its own term (KIP-207).
    OffsetBeforeOwnTerm,
    /// 9: a candidate counts every answer to a vote request as a vote (openraft#1220).
    SeenVoteGranted,
    /// 10: a leader accepts answers to messages of an earlier term (hashicorp/raft#695).
    StaleAnswerTaken,
    /// 13: a broker that lost its disk takes part in raft at once, as if it had promised nothing.
    WipedReborn,
    /// 14: a snapshot lacks the producer state.
    SnapshotWithoutProducers,
    /// 15: startup installs a completed snapshot again, over all entries that were appended since.
    SnapshotOverNewer,
    /// 16: the leader looks for a repeated batch among the last four of its producer instead of five.
    DedupWindowShort,
    /// 17: the leader answers a repeated batch with the offset of the next new one.
    RepeatedAtCurrentOffset,
    /// 18: the leader still accepts batches of a producer's old epoch after a new one.
    OldEpochNotFenced,
    /// 19: a producer expires by the timestamps of its own records, and not by the log's time (KAFKA-9144).
    ProducersExpireByTheirData,
    /// 20: after sequence 2147483647, the leader accepts no further batch.
    SequenceNotWrapped,
    /// 21: consumers of committed records get the record at the last stable offset (redpanda#3036).
    StableOffsetInclusive,
    /// 22: a consumer that begins to read within an aborted transaction does not learn that it was aborted (KAFKA-13727).
    AbortedOnlyFromHere,
    /// 23: the coordinator does not compare the epoch of a request to end a transaction (KIP-890).
    LateEndAccepted,
    /// 24: a leader appends records of a transaction although the coordinator did not confirm it (KIP-890).
    LateProduceAccepted,
    /// 25: a transaction is complete before its partitions have their markers (KAFKA-17507).
    MarkersNotAwaited,
    /// 26: a coordinator that aborts a transaction does not raise the producer's epoch, as if none were left (KAFKA-19367).
    FencedWithoutEpoch,
    /// 27: a broker keeps the coordinator of a log that it does not lead any more, and continues with it when it leads again.
    OldCoordinatorGoesOn,
    /// 28: a member of an old generation may commit offsets.
    OldGenerationCommits,
    /// 29: an offset expires although a transaction is about to commit a newer one (redpanda#31483).
    ExpiryOverridesPending,
    /// 30: the leader of a cooperative group does not learn which partitions the members still consume.
    OwnedPartitionsForgotten,
    /// 31: compaction takes markers for records with a key, and keeps only the newest ones (KAFKA-14055).
    MarkerReplacedByKey,
    /// 32: compaction removes a tombstone before consumers could see it (KAFKA-4529).
    TombstoneGoesAtOnce,
    /// 33: the log start moves when its entry is appended, committed or not.
    StartBeforeCommit,
    /// 34: recovery accepts batches with a wrong CRC.
    CrcNotChecked,
    /// 35: recovery truncates the log at the first damage, even if the entries were durable.
    TruncateAtAnyDamage,
    /// 36: the host never fsyncs folders, so new file names can be lost. The simulated disk has this bug.
    NamesNotSynced,
    /// 37: the host ignores failed fsyncs. The simulated disk has this bug.
    SyncErrorIgnored,
    /// 38: the id of a deleted topic leads to the new topic with the same name.
    OldIdNewTopic,
    /// 39: sessions of group members end by the wall clock.
    SessionsByWallClock,
    /// 41: the engine visits groups in the order of a hash map, which differs from run to run.
    HashOrder,
    /// 42: the canary: the broker answers a producer and drops the record. The first seed must find it.
    Canary,
    /// 43: the broker sends a client bytes from the disk without checking them.
    ReadNotChecked,
    /// 44: a replica that lost its disk votes for candidates that may lack entries which it acknowledged.
    FloorNotChecked,
    /// 45: a replica that forgot its votes continues in the first term.
    TermNotRaised,
    /// 46: a read accepts bytes from another log if offset, epoch and CRC fit.
    PlaceNotChecked,
    /// 55: a broker that takes a snapshot of the cluster's state keeps replicas of topics that were deleted meanwhile.
    DeletedReplicaKept,
    /// 56: startup skips the first command after the snapshot of the cluster's state.
    CommandPassedOver,
    /// 60: startup reads entries above the durable mark from the page cache, which shows them although an fsync failed.
    CachedEntriesTrusted,
    /// 61: a follower truncates entries and gets the same ones again. It counts them as durable when the first write is.
    EarlierSuffixCounted,
    /// 62: when the record that closes one truncation is durable, the follower takes the next truncation as closed, too.
    LaterTruncationTakenForClosed,
    /// 65: a partition whose only replica was lost begins at epoch 0 again.
    LostEpochForgotten,
    /// 66: a recreated topic begins at epoch 0, as in Kafka.
    RecreatedAtEpochZero,
    /// 67: a commit does not wake the consumers that wait for it.
    CommitWakesNobody,
    /// 68: ListOffsets finds no newest record if the newest one of an index stretch can't be read.
    NewestFromIndex,
    /// 69: OffsetForLeaderEpoch answers the end of the log for every epoch.
    EpochEndsWithLog,
    /// 70: a leader relies on acknowledgements from before a follower's restart.
    RestartNotProbed,
    /// 75: a coordinator answers before its records are committed.
    CoordinatorAnswersEarly,
    /// 76: a coordinator keeps its state although a batch of it was lost.
    CoordinatorKeepsLostState,
    /// 80: a member that has joined a generation commits before it has its partitions.
    CommitBeforeAssignment,
    /// 81: a rebalance does not raise the generation.
    GenerationStays,
    /// 82: the coordinator does not record the new member id of a restarted static member.
    RestartNotRecorded,
    /// 83: a committed offset counts for the next topic of that name, too.
    OffsetOutlivesTopic,
    /// 84: the offsets of a topic expire although members of the group subscribe to it.
    ExpiryIgnoresMembers,
    /// 85: the coordinator gives a partition to the next member before the last one has given it up (KIP-848).
    RevocationNotAwaited,
    /// 86: a member with an old epoch commits offsets of partitions that it does not have any more (KIP-848).
    OldEpochCommits,
    /// 87: a new coordinator does not count the sessions of members that it has loaded (KIP-848).
    LoadedSessionsNeverEnd,
    /// 90: each replica decides by its own clock which tombstones a compaction removes.
    TombstonesByOwnClock,
    /// 91: the broker deletes compacted segments before the meta log names the archive that replaces them.
    CompactedSegmentsGoEarly,
    /// 92: a marker that comes again ends the producer's next transaction.
    LateMarkerEndsNext,
    /// 94: compaction takes open transactions for committed ones.
    OpenTransactionCompacted,
    /// 95: the file with the producer state lacks the aborted transactions.
    AbortsNotKept,
    /// 96: a new coordinator does not count the timeouts of open transactions.
    TimeoutNotLoaded,
    /// 97: a new coordinator does not send the markers of transactions whose end is decided.
    DecisionNotLoaded,
    /// 99: a late answer about a marker counts for the producer's next transaction.
    LateAnswerCounts,
    /// 11: a second voter changes before the first change is settled.
    TwoVotersAtOnce,
    /// 12: a learner gets its vote before it has the log.
    VoterWithoutLog,
    /// 40: the cluster finalizes a level that one of its brokers does not know.
    FinalizedTooEarly,
    /// 100: a replica keeps new members in memory only.
    MembersNotRecorded,
    /// 101: a follower confirms members that are not on its disk.
    MembersConfirmedEarly,
    /// 102: a replica votes for a candidate with older members.
    OldMembersGetVotes,
    /// 103: a leader settles a change that the voters have not confirmed.
    SettledWithoutMembers,
    /// 104: a leader settles a change before the new majority has the committed entries.
    SettledWithoutEntries,
    /// 105: a start creates a replica again that has moved away.
    MovedReplicaReturns,
    /// 106: the controller accepts a change that a replica asked for with older members.
    LateChangeAccepted,
    /// 107: the controller removes a replica before the loss of its vote is settled.
    RemovedBeforeSettled,
    /// 108: dead replicas lose their votes whatever `min.insync.replicas` says.
    ShrunkBelowMinimum,
    /// 140: a replica of a lost folder votes at once, as if it had acknowledged nothing.
    LostReplicaVotes,
    /// 142: a lost replica begins again without telling the controller.
    LossNotTold,
    /// 143: a start takes a failed folder for one that is given up.
    OfflineTakenForLost,
    /// 144: the broker does not answer the requests that wait for a replica that goes offline.
    OfflineKeepsWaiters,
}

impl Mutant {
    /// All bugs, in the order of the catalogue.
    pub const ALL: [(u32, Mutant); 88] = [
        (1, Mutant::VoteNotSynced),
        (2, Mutant::HardStateAfterSend),
        (3, Mutant::AckBeforeFsync),
        (4, Mutant::CountOwnUnsynced),
        (5, Mutant::CommitOldTerm),
        (6, Mutant::KeepConflictingSuffix),
        (7, Mutant::HighWatermarkBeforeTruncation),
        (8, Mutant::OffsetBeforeOwnTerm),
        (9, Mutant::SeenVoteGranted),
        (10, Mutant::StaleAnswerTaken),
        (11, Mutant::TwoVotersAtOnce),
        (12, Mutant::VoterWithoutLog),
        (13, Mutant::WipedReborn),
        (14, Mutant::SnapshotWithoutProducers),
        (15, Mutant::SnapshotOverNewer),
        (16, Mutant::DedupWindowShort),
        (17, Mutant::RepeatedAtCurrentOffset),
        (18, Mutant::OldEpochNotFenced),
        (19, Mutant::ProducersExpireByTheirData),
        (20, Mutant::SequenceNotWrapped),
        (21, Mutant::StableOffsetInclusive),
        (22, Mutant::AbortedOnlyFromHere),
        (23, Mutant::LateEndAccepted),
        (24, Mutant::LateProduceAccepted),
        (25, Mutant::MarkersNotAwaited),
        (26, Mutant::FencedWithoutEpoch),
        (27, Mutant::OldCoordinatorGoesOn),
        (28, Mutant::OldGenerationCommits),
        (29, Mutant::ExpiryOverridesPending),
        (30, Mutant::OwnedPartitionsForgotten),
        (31, Mutant::MarkerReplacedByKey),
        (32, Mutant::TombstoneGoesAtOnce),
        (33, Mutant::StartBeforeCommit),
        (34, Mutant::CrcNotChecked),
        (35, Mutant::TruncateAtAnyDamage),
        (36, Mutant::NamesNotSynced),
        (37, Mutant::SyncErrorIgnored),
        (38, Mutant::OldIdNewTopic),
        (39, Mutant::SessionsByWallClock),
        (40, Mutant::FinalizedTooEarly),
        (41, Mutant::HashOrder),
        (42, Mutant::Canary),
        (43, Mutant::ReadNotChecked),
        (44, Mutant::FloorNotChecked),
        (45, Mutant::TermNotRaised),
        (46, Mutant::PlaceNotChecked),
        (55, Mutant::DeletedReplicaKept),
        (56, Mutant::CommandPassedOver),
        (60, Mutant::CachedEntriesTrusted),
        (61, Mutant::EarlierSuffixCounted),
        (62, Mutant::LaterTruncationTakenForClosed),
        (65, Mutant::LostEpochForgotten),
        (66, Mutant::RecreatedAtEpochZero),
        (67, Mutant::CommitWakesNobody),
        (68, Mutant::NewestFromIndex),
        (69, Mutant::EpochEndsWithLog),
        (70, Mutant::RestartNotProbed),
        (75, Mutant::CoordinatorAnswersEarly),
        (76, Mutant::CoordinatorKeepsLostState),
        (80, Mutant::CommitBeforeAssignment),
        (81, Mutant::GenerationStays),
        (82, Mutant::RestartNotRecorded),
        (83, Mutant::OffsetOutlivesTopic),
        (84, Mutant::ExpiryIgnoresMembers),
        (85, Mutant::RevocationNotAwaited),
        (86, Mutant::OldEpochCommits),
        (87, Mutant::LoadedSessionsNeverEnd),
        (90, Mutant::TombstonesByOwnClock),
        (91, Mutant::CompactedSegmentsGoEarly),
        (92, Mutant::LateMarkerEndsNext),
        (94, Mutant::OpenTransactionCompacted),
        (95, Mutant::AbortsNotKept),
        (96, Mutant::TimeoutNotLoaded),
        (97, Mutant::DecisionNotLoaded),
        (99, Mutant::LateAnswerCounts),
        (100, Mutant::MembersNotRecorded),
        (101, Mutant::MembersConfirmedEarly),
        (102, Mutant::OldMembersGetVotes),
        (103, Mutant::SettledWithoutMembers),
        (104, Mutant::SettledWithoutEntries),
        (105, Mutant::MovedReplicaReturns),
        (106, Mutant::LateChangeAccepted),
        (107, Mutant::RemovedBeforeSettled),
        (108, Mutant::ShrunkBelowMinimum),
        (140, Mutant::LostReplicaVotes),
        (142, Mutant::LossNotTold),
        (143, Mutant::OfflineTakenForLost),
        (144, Mutant::OfflineKeepsWaiters),
    ];

    /// Whether `other` is active. Always false without the feature `mutants`.
    #[must_use]
    pub fn is(self, other: Mutant) -> bool {
        cfg!(feature = "mutants") && self == other
    }
}
