//! Deliberate bugs that test the simulator. If the simulator misses one, its checks have a gap.
//!
//! The deliberate bugs are compiled in only with the Cargo feature `mutants`. Only the simulator and the test binary of
//! `cargo jepsen run --bug` enable that feature. Code with a deliberate bug reads `if mutant.is(Mutant::X)`, so `grep Mutant::`
//! lists all places.
//!
//! Each deliberate bug has a number. Bugs 1 to 42 mostly imitate known bugs of other systems. Bugs 46, 60, 92, 99 and those from
//! 150 on bring back real bugs of Ottla. Each of the others breaks one rule of the broker.

/// Makes [`Mutant`] from one row for each bug: a sentence, a name and a number.
macro_rules! catalogue {
    ($($(#[doc = $sentence:literal])+ $name:ident = $number:literal,)+) => {
        /// The active bug.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
        #[non_exhaustive]
        pub enum Mutant {
            /// None: the real broker.
            #[default]
            None = 0,
            $($(#[doc = $sentence])+ $name = $number,)+
        }

        impl Mutant {
            /// All bugs with their numbers, ascending.
            pub const ALL: [(u32, Mutant); [$($number),+].len()] = [$(($number, Mutant::$name)),+];

            /// One sentence that says what the broker does wrong.
            #[cfg(feature = "mutants")]
            #[must_use]
            pub fn description(self) -> &'static str {
                match self {
                    Mutant::None => "The broker has no deliberate bug.",
                    $(Mutant::$name => concat!($($sentence),+).trim_start(),)+
                }
            }
        }
    };
}

catalogue! {
    /// A broker answers a vote request before its vote is durable.
    VoteNotSynced = 1,
    /// A broker writes a new term after the messages that depend on it.
    HardStateAfterSend = 2,
    /// The leader answers acks=all when its own append is written, before any fsync or majority.
    AckBeforeFsync = 3,
    /// The leader counts its own entry before it is durable.
    CountOwnUnsynced = 4,
    /// A leader commits an entry of an older term by counting replicas (Raft paper figure 8).
    CommitOldTerm = 5,
    /// A follower keeps a suffix that conflicts with the leader's (KAFKA-6361).
    KeepConflictingSuffix = 6,
    /// A follower raises its high watermark to the leader's commit before it truncates its log (KAFKA-14704).
    HighWatermarkBeforeTruncation = 7,
    /// A leader tells clients the latest offset before it has committed an entry of its own term (KIP-207).
    OffsetBeforeOwnTerm = 8,
    /// A candidate counts every answer to a vote request as a vote (openraft#1220).
    SeenVoteGranted = 9,
    /// A leader accepts answers to messages of an earlier term (hashicorp/raft#695).
    StaleAnswerTaken = 10,
    /// A second voter changes before the first change is settled.
    TwoVotersAtOnce = 11,
    /// A learner gets its vote before it has the log.
    VoterWithoutLog = 12,
    /// A broker that lost its disk takes part in raft at once, as if it had promised nothing.
    WipedReborn = 13,
    /// A snapshot lacks the producer state.
    SnapshotWithoutProducers = 14,
    /// Startup installs a completed snapshot again, over all entries that were appended since.
    SnapshotOverNewer = 15,
    /// The leader looks for a repeated batch among the last four of its producer instead of five.
    DedupWindowShort = 16,
    /// The leader answers a repeated batch with the offset of the next new one.
    RepeatedAtCurrentOffset = 17,
    /// The leader still accepts batches of a producer's old epoch after a new one.
    OldEpochNotFenced = 18,
    /// A producer expires by the timestamps of its own records, and not by the log's time (KAFKA-9144).
    ProducersExpireByTheirData = 19,
    /// After sequence 2147483647, the leader accepts no further batch.
    SequenceNotWrapped = 20,
    /// Consumers of committed records get the record at the last stable offset (redpanda#3036).
    StableOffsetInclusive = 21,
    /// A consumer that begins to read within an aborted transaction does not learn that it was aborted (KAFKA-13727).
    AbortedOnlyFromHere = 22,
    /// The coordinator does not compare the epoch of a request to end a transaction (KIP-890).
    LateEndAccepted = 23,
    /// A leader appends records of a transaction although the coordinator did not confirm it (KIP-890).
    LateProduceAccepted = 24,
    /// A transaction is complete before its partitions have their markers (KAFKA-17507).
    MarkersNotAwaited = 25,
    /// A coordinator that aborts a transaction raises the epoch twice, so that it overflows at 32767 (KAFKA-19367).
    EpochRaisedTwice = 26,
    /// A broker keeps the coordinator of a log that it does not lead any more, and continues with it when it leads again.
    OldCoordinatorGoesOn = 27,
    /// A member of an old generation may commit offsets.
    OldGenerationCommits = 28,
    /// An offset expires although a transaction is about to commit a newer one (redpanda#31483).
    ExpiryOverridesPending = 29,
    /// The leader of a cooperative group does not learn which partitions the members still consume.
    OwnedPartitionsForgotten = 30,
    /// Compaction takes markers for records with a key, and keeps only the newest ones (KAFKA-14055).
    MarkerReplacedByKey = 31,
    /// Compaction removes a tombstone before consumers could see it (KAFKA-4529).
    TombstoneGoesAtOnce = 32,
    /// Retention deletes records of open transactions, above the last stable offset (redpanda#12176).
    RetentionPassesStable = 33,
    /// Recovery accepts batches with a wrong CRC.
    CrcNotChecked = 34,
    /// Recovery truncates the log at the first damage, even if the entries were durable.
    TruncateAtAnyDamage = 35,
    /// The simulated host never fsyncs folders, so new file names can be lost.
    NamesNotSynced = 36,
    /// The simulated host ignores failed fsyncs.
    SyncErrorIgnored = 37,
    /// The id of a deleted topic leads to the new topic with the same name.
    OldIdNewTopic = 38,
    /// Sessions of group members end by the wall clock.
    SessionsByWallClock = 39,
    /// The cluster finalizes a level that one of its brokers does not know.
    FinalizedTooEarly = 40,
    /// The engine visits groups in the order of a hash map, which differs from run to run.
    HashOrder = 41,
    /// The broker answers a producer and drops the record (the canary).
    Canary = 42,
    /// The broker sends a client bytes from the disk without checking them.
    ReadNotChecked = 43,
    /// A replica that lost its disk votes for candidates that may lack entries which it acknowledged.
    FloorNotChecked = 44,
    /// A replica that forgot its votes continues in the first term.
    TermNotRaised = 45,
    /// A read accepts bytes from another log if offset, epoch and CRC fit.
    PlaceNotChecked = 46,
    /// The log start moves when its entry is appended, committed or not.
    StartBeforeCommit = 47,
    /// A broker that takes a snapshot of the cluster's state keeps replicas of topics that were deleted meanwhile.
    DeletedReplicaKept = 55,
    /// Startup skips the first command after the snapshot of the cluster's state.
    CommandPassedOver = 56,
    /// Startup reads entries above the durable mark from the page cache, which shows them although an fsync failed.
    CachedEntriesTrusted = 60,
    /// When the record that closes one truncation is durable, the follower takes the next truncation as closed, too.
    LaterTruncationTakenForClosed = 62,
    /// A partition whose only replica was lost begins at epoch 0 again.
    LostEpochForgotten = 65,
    /// A recreated topic begins at epoch 0, as in Kafka.
    RecreatedAtEpochZero = 66,
    /// A commit does not wake the consumers that wait for it.
    CommitWakesNobody = 67,
    /// ListOffsets finds no newest record if the newest one of an index stretch can't be read.
    NewestFromIndex = 68,
    /// OffsetForLeaderEpoch answers the end of the log for every epoch.
    EpochEndsWithLog = 69,
    /// A leader relies on acknowledgements from before a follower's restart.
    RestartNotProbed = 70,
    /// A coordinator answers before its records are committed.
    CoordinatorAnswersEarly = 75,
    /// A coordinator keeps its state although a batch of it was lost.
    CoordinatorKeepsLostState = 76,
    /// A member that has joined a generation commits before it has its partitions.
    CommitBeforeAssignment = 80,
    /// A rebalance does not raise the generation.
    GenerationStays = 81,
    /// The coordinator does not record the new member id of a restarted static member.
    RestartNotRecorded = 82,
    /// A committed offset counts for the next topic of that name, too.
    OffsetOutlivesTopic = 83,
    /// The offsets of a topic expire although members of the group subscribe to it.
    ExpiryIgnoresMembers = 84,
    /// The coordinator gives a partition to the next member before the last one has given it up (KIP-848).
    RevocationNotAwaited = 85,
    /// A member with an old epoch commits offsets of partitions that it does not have any more (KIP-848).
    OldEpochCommits = 86,
    /// A new coordinator does not count the sessions of members that it has loaded (KIP-848).
    LoadedSessionsNeverEnd = 87,
    /// Each replica decides by its own clock which tombstones a compaction removes.
    TombstonesByOwnClock = 90,
    /// The broker deletes compacted segments before the meta log names the archive that replaces them.
    CompactedSegmentsGoEarly = 91,
    /// A marker that comes again ends the producer's next transaction.
    LateMarkerEndsNext = 92,
    /// Compaction takes open transactions for committed ones.
    OpenTransactionCompacted = 94,
    /// The file with the producer state lacks the aborted transactions.
    AbortsNotKept = 95,
    /// A new coordinator does not count the timeouts of open transactions.
    TimeoutNotLoaded = 96,
    /// A new coordinator does not send the markers of transactions whose end is decided.
    DecisionNotLoaded = 97,
    /// A coordinator that aborts a transaction does not raise the producer's epoch.
    FencedWithoutEpoch = 98,
    /// A late answer about a marker counts for the producer's next transaction.
    LateAnswerCounts = 99,
    /// A replica keeps new members in memory only.
    MembersNotRecorded = 100,
    /// A follower confirms members that are not on its disk.
    MembersConfirmedEarly = 101,
    /// A replica votes for a candidate with older members.
    OldMembersGetVotes = 102,
    /// A leader settles a change that the voters have not confirmed.
    SettledWithoutMembers = 103,
    /// A leader settles a change before the new majority has the committed entries.
    SettledWithoutEntries = 104,
    /// A start creates a replica again that has moved away.
    MovedReplicaReturns = 105,
    /// The controller accepts a change that a replica asked for with older members.
    LateChangeAccepted = 106,
    /// The controller removes a replica before the loss of its vote is settled.
    RemovedBeforeSettled = 107,
    /// Dead replicas lose their votes whatever `min.insync.replicas` says.
    ShrunkBelowMinimum = 108,
    /// The members do not name the term in which a leader settled their last change.
    SettledTermForgotten = 110,
    /// A candidate that gets new members keeps the votes of the old ones.
    CandidateKeepsVotes = 111,
    /// A new leader takes its learners for caught up, and gives them votes.
    LaggingLearnerPromoted = 112,
    /// A replica of a lost folder votes at once, as if it had acknowledged nothing.
    LostReplicaVotes = 140,
    /// A lost replica begins again without telling the controller.
    LossNotTold = 142,
    /// A start takes a failed folder for one that is given up.
    OfflineTakenForLost = 143,
    /// The broker does not answer the requests that wait for a replica that goes offline.
    OfflineKeepsWaiters = 144,
    /// The leader appends a conditional batch wherever its log ends.
    ConditionIgnored = 145,
    /// The leader checks the condition of a batch without counting the earlier batches of the same round.
    ConditionBeforeRound = 146,
    /// The leader compares the condition of a batch with the high watermark, and not with the end of its log.
    ConditionAtHighWatermark = 147,
    /// A broker that stops asks to be fenced, and does not wait until the others know that.
    StopsBeforeFenced = 148,
    /// An append that waited for the disk leaves with the entries of another leadership.
    StaleEntriesSent = 150,
    /// The leader adds entries to an empty append that they do not continue.
    AppendsJoined = 151,
    /// A replica begins its election timeout again when it refuses a candidate.
    RefusalResetsTimeout = 152,
    /// A follower that declines a snapshot looks for an entry in its log, which gets it later in the round.
    SnapshotAsksLog = 153,
    /// A replica that lost its disk acts on answers about its promises after it has caught up.
    LateRecallTaken = 154,
    /// A follower records its leader's commit index before it records the truncation of its own entries there.
    CommitMarkedEarly = 155,
    /// A start keeps the half-written index of an archived file, and the broker writes over it.
    HalfIndexKept = 156,
    /// A leader never repeats its leaderships, so a broker that missed the message does not learn them.
    LeadersNotRepeated = 157,
    /// Retention moves the start of a compacted log when no old record is left.
    EmptySegmentMovesStart = 158,
    /// A controller that is being removed never runs for leader, although only it has the last entries.
    NoStandIn = 159,
    /// The controllers do not tell the current term to a removed controller that runs for leader.
    StandInNotTold = 160,
    /// The only voter of a log with learners leads before its own vote is durable.
    OnlyVoterLeadsEarly = 161,
    /// A compaction puts a file to use before the write of it is complete.
    PassReadsEarly = 162,
    /// A replica of a lost folder does not tell the leader of its later term.
    LostReplicaSilent = 163,
    /// A broker renews the replicas of a lost folder only after the cluster has finalized level 1.
    NoRenewalAtLevelZero = 164,
    /// A leader sends a follower a no-op that its disk returned in the place of a record.
    NoOpNotChecked = 165,
    /// Clients see the leader epoch of an election that is not decided.
    CandidateEpochShown = 166,
    /// A coordinator that has not heard of a topic yet removes its committed offsets.
    UnknownTopicIsDeleted = 167,
    /// A replica waits ten minutes before it compacts again after a full disk.
    CompactionRestsLong = 168,
    /// A new cluster forms without two of its five controllers, which then wait for each other for ever.
    TwoFoundersMissing = 169,
    /// ListOffsets does not wait for the commit of records that the leader has acknowledged with acks=1.
    OffsetBeforeOwnWrite = 170,
    /// A producer of old records expires as soon as another producer writes a new record.
    ProducersExpireByLogTime = 171,
    /// A broker stops when a read for a client meets damage.
    DamageStopsBroker = 180,
    /// A leader sends the files of a snapshot unchecked, and the follower copies damaged ones again without a word.
    LoanNotChecked = 181,
    /// A replica that found damage at its start takes another replica's entries without a proof that its own were the same.
    DonationNotProven = 182,
    /// A replica waits for damaged bytes that the others have compacted or deleted.
    DamageNeverCopied = 183,
    /// The scrubber reads only the logs that its broker leads.
    FollowersNotScrubbed = 184,
    /// A read does not notice that the offset of a compacted batch has moved.
    ShiftNotChecked = 185,
    /// A replica that waits for a snapshot without its log votes.
    HollowReplicaVotes = 186,
    /// A start truncates damaged entries after the durable mark without asking the other replicas.
    TailNotDoubted = 187,
    /// A follower uses up the reserve of its disk, and metadata then waits behind its records.
    FollowerFillsDisk = 190,
    /// A full follower learns of a new log start only from its entry, behind records that it can't take.
    StartNotSent = 191,
    /// A leader whose followers are full leaves its last records uncommitted, and with them each deletion.
    LeaderNeverInsists = 192,
    /// A compaction writes its whole result before it deletes a file.
    CompactionInOnePiece = 195,
    /// A leader starts compactions while a replica copies the log, so the copy begins again each time.
    CompactionStarvesCopy = 196,
    /// Only new records start a compaction, so an idle log keeps its tombstones and markers.
    IdleLogNotCompacted = 197,
    /// After a restart, a compaction does not know the transactions and delete horizons of its earlier pieces.
    EarlierPiecesForgotten = 198,
    /// A fetch lists aborted transactions whose markers a compaction has removed.
    CompactedAbortsListed = 199,
    /// A new leader counts all voters as in sync for `replica.lag.time.max.ms`.
    AllInSyncAfterElection = 200,
    /// A new leader trusts the last ISR that it has heard of for `replica.lag.time.max.ms`.
    InheritedIsrTrusted = 201,
    /// A follower that answers its leader is in sync, whatever it lacks.
    AnswerCountsAsCaughtUp = 202,
    /// A group that changes to the consumer protocol takes the partitions of its classic members for free.
    UpgradeFreesPartitions = 205,
    /// A regular expression keeps the topics that it matched first.
    PatternMatchedOnce = 206,
    /// A group that a static member changes back to the classic protocol does not rebalance, so no member watches its topics.
    DowngradeKeepsStable = 207,
    /// A checkpoint trims the journal before the segments are durable.
    JournalTrimmedBeforeSync = 210,
    /// A truncation does not wait for a checkpoint, so a replay of the journal brings the truncated suffix back.
    ReplayUndoesTruncation = 211,
    /// A deletion does not wait for a checkpoint, so the journal still has records of the deleted topic to replay.
    ReplayRevivesDeletedLog = 212,
    /// A checkpoint fsyncs the segments without the appends that wait in memory.
    CheckpointSkipsTails = 213,
    /// A checkpoint leaves out one segment.
    CheckpointSkipsFirstSegment = 214,
    /// A replay reads only the journal file with the higher generation.
    ReplaySkipsOlderFile = 215,
    /// A start takes a damaged journal for one with a torn tail.
    JournalDamageTakenForTorn = 216,
    /// A read does not wait for the appends that are in the journal but not in their segment.
    ReadOvertakesTail = 217,
    /// A leader confirms the acknowledgements of a share consumer before they are stored.
    AcceptanceConfirmedEarly = 220,
    /// A leader sends records to a share consumer before their delivery is stored.
    DeliveredBeforeStored = 221,
    /// A coordinator stores the progress of a share group from a deposed leader or a late message.
    StaleProgressStored = 222,
    /// A new leader takes the locked records of a share group for finished.
    LockedRecordsNotLoaded = 223,
    /// A new leader counts the deliveries of a record from zero.
    DeliveryCountNotLoaded = 224,
    /// A member of a share group can acknowledge records that another one holds.
    AnyMemberAcknowledges = 225,
    /// A leader confirms the renewal of a lock and keeps its old deadline.
    RenewalIgnored = 226,
    /// The locks of a share group never expire.
    LocksNeverExpire = 227,
    /// A leader archives a record before its dead letter is committed.
    ArchivedBeforeDeadLetter = 228,
    /// A share group with `read_committed` gets the records of aborted transactions.
    AbortedRecordsShared = 229,
    /// The end of a share session also releases the records of other members.
    CloseReleasesOthers = 230,
    /// A coordinator confirms the reset of a share group to an earlier offset, and keeps the later one.
    ShareResetOnlyForward = 231,
    /// The epoch of a share session chooses the partition that a fetch asks first, so acknowledgements can make it skip some for ever.
    TurnsFollowEpoch = 232,
    /// A member of a streams group gets an active task that another process has not given up.
    TaskRevocationNotAwaited = 240,
    /// A member of a streams group gets a task that its process still has in the other role.
    TaskTwiceInProcess = 241,
    /// A member of a streams group gets its tasks only once, even if that answer is lost.
    LostTasksNotRepeated = 242,
    /// A leader appends an imported batch whatever its offset is, so a repeated request writes it twice.
    ImportRepeated = 250,
    /// A leader acknowledges imported batches before they are committed.
    ImportAckedBeforeCommit = 251,
    /// A partition keeps the imported producers, so it takes a new producer with the same id for one of them.
    ImportedProducersKept = 252,
    /// A leader judges a producer's batch before it ends an import that its importer has left open.
    AbandonedImportNotEnded = 253,
    /// Local retention deletes segments that the remote store does not have yet.
    LocalDeletedBeforeUpload = 260,
    /// A leader commits a remote segment before the store has confirmed its objects.
    CommitBeforeUpload = 261,
    /// An upload takes a failed write for a successful one.
    FailedWriteCounts = 262,
    /// A broker serves a remote object without comparing its checksum.
    ObjectNotChecked = 263,
    /// A leader uploads records of open transactions.
    UploadPassesStable = 264,
    /// A remote segment lacks the aborted transactions whose markers lie after it.
    LaterAbortsNotUploaded = 265,
    /// A sweep deletes the objects of an upload that is not committed yet.
    OwnUploadSwept = 266,
    /// A deposed leader's sweep deletes the uploads of its successor.
    SuccessorSwept = 267,
    /// The objects of abandoned uploads stay in the store.
    OrphansKept = 268,
    /// The objects of a deleted topic stay in the store.
    DeletedTopicNotSwept = 269,
    /// A broker with old metadata takes a new topic for a deleted one, and sweeps its objects.
    UnknownLogSwept = 270,
    /// A restart or a snapshot drops the remote segments of a partition without producer ids.
    RemoteListNeedsProducers = 271,
    /// Local retention also deletes remote segments.
    LocalLimitDeletesRemote = 272,
    /// A broker never asks again for an object whose read has failed.
    FailedLoadNeverRetried = 273,
    /// A leader lets replicas delete a segment that only its own store has shown.
    OnlyLeaderChecksStore = 274,
    /// The scrubber does not compare a log with the other replicas.
    ReplicasNotCompared = 290,
    /// The scrubber does not check the hash of a segment that may still grow.
    ActiveSegmentNotHashed = 291,
    /// A repair takes any whole batch that fits, whatever its own header and the other donors say.
    DonorTrusted = 292,
    /// A replica takes its batch for a foreign one as soon as one other replica differs.
    MinorityOverrules = 293,
    /// A leader whose disk is full keeps its partitions.
    FullLeaderStays = 294,
    /// A late answer to a heartbeat wakes a sleeping leader.
    LateAnswerWakes = 295,
    /// A follower refuses to sleep if it has got a heartbeat in the same round.
    BusyFollowerStaysAwake = 296,
    /// A commit does not bring a resting partition back into the requests of its fetch sessions.
    SessionMissesCommit = 297,
    /// An append that is written only once overtakes those that wait in memory for its segment.
    SingleWriteOvertakesTail = 298,
    /// A shard sends a vote before shard 0 has made it durable.
    ShardVotesEarly = 299,
    /// Requests of one connection overtake each other on their way to a shard.
    RequestsOvertake = 300,
    /// A shard gets a change of the metadata after later requests, so it uses a revoked ACL after the answer.
    ShardMetadataLate = 301,
    /// Each shard spends all free disk space, so together they spend the reserve.
    ShardsSpendReserve = 302,
    /// A hung shard hides behind the pulses of shard 0.
    HungShardHidden = 303,
    /// A new file of the meta log lacks the logs of the other shards.
    CheckpointLacksShards = 304,
    /// Shard 0 does not hear that a log of a waiting fetch has news.
    ShardStirsNobody = 305,
    /// Shard 0 does not hear of the leaders of other shards' logs.
    ShardKeepsLeaders = 306,
    /// Shard 0 answers a Produce request for several shards when the first of them has answered.
    FirstPartAnswers = 307,
    /// A leader acknowledges a record that is in one rack, although its topic demands two.
    OneRackAcknowledges = 310,
}

impl Mutant {
    /// Whether `other` is active. Always false without the feature `mutants`.
    #[must_use]
    pub fn is(self, other: Mutant) -> bool {
        cfg!(feature = "mutants") && self == other
    }

    /// Its number in the catalogue; 0 for none.
    #[must_use]
    pub fn number(self) -> u32 {
        self as u32
    }
}
