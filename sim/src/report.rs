//! The result of a simulation: whether it passed, a hash of all its events, and counts of notable events such as crashes and
//! elections.

use std::fmt;

/// The kind of a broken promise. It decides the exit code.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum FailureKind {
    /// A broker stored or told something wrong. Exit code 2.
    Safety,
    /// Everything is right, but the cluster makes no progress. Exit code 3.
    Liveness,
    /// Two runs of one seed differ. Exit code 4.
    Nondeterminism,
    /// The simulator has a bug. Exit code 1.
    Harness,
}

impl FailureKind {
    /// The exit code of a command that ends with this failure.
    #[must_use]
    pub fn exit_code(self) -> u8 {
        match self {
            FailureKind::Safety => 2,
            FailureKind::Liveness => 3,
            FailureKind::Nondeterminism => 4,
            FailureKind::Harness => 1,
        }
    }
}

/// A broken promise and its evidence.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Failure {
    /// The kind.
    pub kind: FailureKind,
    /// Name of the check, such as `I7` or `lost-write`.
    pub check: String,
    /// The promise and the evidence: broker, partition, offset, epoch.
    pub what: String,
    /// Simulated microseconds.
    pub at: u64,
    /// The latest faults before the failure.
    pub faults: String,
}

macro_rules! counters {
    ($($(#[$doc:meta])* $name:ident),* $(,)?) => {
        /// How often each interesting event happened. A run without such events proves nothing.
        #[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
        pub struct Counters { $($(#[$doc])* pub $name: u64,)* }
        impl Counters {
            /// Adds the counters of another run.
            pub fn add(&mut self, other: &Counters) { $(self.$name += other.$name;)* }
            /// Name and value of each, in the order of declaration.
            #[must_use]
            pub fn list(&self) -> Vec<(&'static str, u64)> { vec![$((stringify!($name), self.$name)),*] }
        }
    };
}

counters! {
    /// New leaders, over all logs.
    elections,
    /// New leaders of logs that had a leader before.
    failovers,
    /// Entries that a follower truncated because its leader had others.
    truncations,
    /// Segments started after another one of the same log.
    rolls,
    /// Files of which a crash kept some unsynced sectors and lost others.
    torn,
    /// Batches acknowledged with acks=all.
    acked,
    /// Records read by consumers.
    reads,
    /// Processes that were killed or lost power.
    crashes,
    /// Crashes between two outputs of one round.
    crashes_in_round,
    /// Aimed faults that came to their moment.
    aimed,
    /// Processes that stopped on their own after a disk failure.
    halts,
    /// Pauses of a process.
    pauses,
    /// Links cut.
    cuts,
    /// Peer frames lost.
    lost,
    /// Peer frames that arrived twice.
    duplicated,
    /// Peer frames that arrived a second time, much later.
    replayed,
    /// Peer frames with a flipped bit.
    flipped,
    /// Client batches with a flipped bit.
    flipped_batches,
    /// Requests of idempotent producers that arrived a second time.
    replayed_requests,
    /// Batches answered with acks=1.
    acked_leader,
    /// Produce requests without a known outcome.
    unknown,
    /// Produce requests sent again after an unknown outcome.
    retries,
    /// Produce requests that a connection recompressed.
    recoded,
    /// Repeated batches of idempotent producers that the leader recognised.
    dedup_hits,
    /// Batches of idempotent producers that the leader refused because of a gap before them.
    out_of_order,
    /// Batches of an old producer epoch that the leader refused.
    fenced,
    /// Transactions whose commit the coordinator confirmed.
    transactions_committed,
    /// Transactions that their producer aborted.
    transactions_aborted,
    /// Transactions that the coordinator had aborted because their producer was silent.
    transactions_timed_out,
    /// Producers that noticed that another one has their transactional id.
    zombies_fenced,
    /// Rebalances in which members give up all partitions first.
    rebalances_eager,
    /// Rebalances in which members keep their partitions.
    rebalances_cooperative,
    /// Assignments that members of the consumer protocol got.
    rebalances_consumer,
    /// Of these, the assignments for a regular expression.
    regex_assignments,
    /// Assignments with a standby task that members of streams groups got.
    standby_assignments,
    /// Groups that changed to the consumer protocol while they had members.
    groups_upgraded,
    /// Groups that changed back.
    groups_downgraded,
    /// Members of consumer groups whose session expired.
    members_expired,
    /// Members that the coordinator refused because of an old generation, or because another process took their place.
    members_fenced,
    /// Times that the coordinator of a group was another broker than before.
    coordinators_moved,
    /// Requests to coordinators that were loading their logs.
    coordinators_loading,
    /// Committed offsets.
    commits_acked,
    /// Commits that came too late and were refused.
    late_commits_refused,
    /// Coordinator states compared with their logs.
    groups_compared,
    /// Requests that the tally, a coordinator for tests, answered.
    tallied,
    /// Requests that it refused: it was elsewhere, or was loading its log.
    tally_refused,
    /// Conditional appends that the leader acknowledged.
    conditions_met,
    /// Conditional appends that it refused because the log ended elsewhere.
    conditions_failed,
    /// Records whose acceptance a share consumer got confirmed during the faults.
    share_acceptances,
    /// Confirmed renewals of locks.
    share_renewals,
    /// Acquired offsets without a record.
    share_gaps,
    /// Deliveries with a count above 1.
    share_redeliveries,
    /// Acknowledgements that came after the end of a lock.
    share_locks_lost,
    /// Dead letters of rejected records.
    letters_of_rejected,
    /// Dead letters of records that reached the delivery limit.
    letters_of_exhausted,
    /// Share groups that accounted for all their records in the end.
    share_groups_audited,
    /// Deliveries that the checks compared with a confirmed reset of their share group.
    share_resets_checked,
    /// Answers to fetches after a confirmed deletion of their share group's offsets.
    share_deletions_checked,
    /// Confirmed changes of a topic's local retention.
    tier_limits_changed,
    /// Confirmed requests to pause a topic's uploads.
    tiers_paused,
    /// Confirmed requests for tiered storage in a topic that was created without it.
    tiers_enabled_late,
    /// Conditional appends without a known outcome.
    conditions_unknown,
    /// Acknowledged requests of importers.
    import_runs,
    /// Imported topics that took a producer's records before the faults ended.
    imports_ended_under_faults,
    /// Imported topics that the checks compared with their source.
    imports_compared,
    /// Writes of schema registries that got no acknowledgement, and that the registry then found in the log.
    schema_writes_found,
    /// Writes whose offset another registry took, so that the registry decided again.
    schema_writes_overtaken,
    /// Registrations of schemas that got an id.
    schemas_registered,
    /// Soft deletions of versions and subjects.
    schemas_deleted,
    /// Permanent ones.
    schemas_deleted_permanently,
    /// Registries that lost their state and read `_schemas` again.
    schema_rereads,
    /// The ones among them that found it compacted.
    schema_rereads_compacted,
    /// Final states of registries that the checks saw.
    registries_compared,
    /// Brokers that the check I14 rebuilt from their disks.
    rebuilt,
    /// Producer states that it compared.
    rebuilt_producers,
    /// Commit indexes compared between brokers.
    commits,
    /// Promises to other brokers compared with the disk.
    promises,
    /// New leaders that got a request at once.
    probes,
    /// Latest offsets in answers, compared with the records committed in earlier terms.
    latest_told,
    /// Newest records in answers, compared in the same way.
    newest_told,
    /// Ends of leader epochs in answers, compared in the same way.
    epoch_ends_told,
    /// Answers in fetch sessions that left out unchanged partitions.
    sessions,
    /// Metadata answers that a client ignored because it knew a higher leader epoch.
    older_epochs,
    /// Consumers that waited at the end of a partition and got the next record in time.
    heard,
    /// The ones among them that waited at a follower.
    heard_from_followers,
    /// Searches for a record by timestamp.
    searches,
    /// Remote segments that leaders committed.
    remote_segments,
    /// Objects that brokers read from the remote store.
    remote_reads,
    /// The ones among them that were damaged or missing.
    remote_damage,
    /// Folders that brokers deleted in the store.
    remote_deletions,
    /// Operations of the store that failed, or lost their answer.
    store_failures,
    /// Objects that arrived in the store when another broker led their partition.
    deposed_uploads,
    /// Steps of wall clocks.
    clock_steps,
    /// Topics created during the faults.
    topics,
    /// Topics deleted.
    deleted,
    /// Segments deleted at the start of a log.
    retention,
    /// Archived files that compactions made.
    archived,
    /// Replicas that caught up from a snapshot.
    snapshots,
    /// Segments of the controller's log that a snapshot of the cluster metadata replaced.
    state_kept,
    /// Brokers that got such a snapshot from their leader.
    state_sent,
    /// Starts that found files on which an fsync had failed.
    unsaved,
    /// Complete segments that a start did not read, because their index file was there.
    passed_over,
    /// Segments that a start read only from a recovery point on.
    recovery_points,
    /// Replicas of idle partitions that went to sleep.
    sleeps,
    /// Sleeping partitions that replaced a dead or hanging leader at the end of a run.
    sleepers_failed_over,
    /// DeleteRecords answered.
    records_deleted,
    /// Consumers that restarted from the log start because their offset was out of range.
    out_of_range,
    /// Complete graceful stops.
    stops,
    /// Leaderships that a stopping broker tried to hand over.
    handovers,
    /// Disks that hung.
    hangs,
    /// Appends that waited for space on a full disk.
    disk_full,
    /// Times that the files of a broker filled its small disk up to the reserve.
    reserves_reached,
    /// Produce requests that a broker refused because of a full disk.
    storage_errors,
    /// Connections reset.
    resets,
    /// Disks that were lost.
    wipes,
    /// Losses of a disk or a folder that the simulator left out, because they could have destroyed the last copy of a record.
    spared,
    /// Further data folders that failed.
    folders_failed,
    /// Further data folders that the operator gave up.
    folders_lost,
    /// Logs lost with the disk of their only replica.
    logs_lost,
    /// Voters of partitions that lost their vote because they were dead or slow.
    voters_shrunk,
    /// Partitions that went on with one voter of two.
    voters_alone,
    /// Learners of partitions that became voters.
    voters_grown,
    /// Changes of voters that were undone before they were settled.
    changes_undone,
    /// Replicas that have moved away.
    replicas_moved,
    /// Controllers that were added or removed.
    controllers_changed,
    /// Brokers that joined a running cluster.
    brokers_joined,
    /// Brokers that were drained, unregistered and replaced.
    brokers_replaced,
    /// Replicas that forgot their promises with their disk, and may vote and lead again.
    recalled,
    /// Files that vanished in a power cut.
    vanished,
    /// Reads of damaged segments by starts that then kept the replica offline.
    refusals,
    /// Damaged places on disks.
    damaged,
    /// The sectors among them that decayed on all brokers at once.
    decayed,
    /// Writes of brokers over damaged or torn bytes.
    repaired,
    /// Files that the operator restored, because no broker could repair them.
    restored,
    /// Reads of running brokers that met damage.
    damage_met,
    /// Writes to journals.
    journal_frames,
    /// Checkpoints of journals.
    journal_checkpoints,
    /// Crashes that left records in a journal.
    journal_replays,
    /// Crashes that tore the last write to a journal.
    journal_torn,
    /// Damaged copies of a journal that a replay refused.
    journal_refused,
    /// Misdirected writes.
    misdirected,
    /// Batches that one of another partition has replaced.
    swapped,
    /// Power cuts that lost data of a sync that had only claimed to succeed.
    lies,
    /// Logs whose newest entries a disk lost after it had reported them as synced.
    forgotten,
    /// Reads of running brokers that returned the bytes of another place.
    misread,
    /// Frames lost on lossy links.
    lost_on_link,
    /// Messages delayed by a link with little bandwidth.
    slowed,
    /// Messages dropped by the full queue of such a link.
    overflowed,
    /// Isolated active controllers.
    controllers_apart,
    /// Partitions in which one broker still reached both sides.
    bridges,
    /// Partitions in which each broker reached only its neighbours in a ring.
    rings,
    /// Brokers isolated one after the other and reconnected in another order.
    swizzled,
    /// Rounds of all brokers.
    rounds,
    /// Events of the heap.
    events,
}

/// The result of a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Report {
    /// The seed.
    pub seed: u64,
    /// Hash of the transcript.
    pub hash: u64,
    /// Simulated microseconds.
    pub simulated_us: u64,
    /// How often each interesting event happened.
    pub counters: Counters,
    /// The moments between two steps of a broker that occurred, and the aimed faults that hit them.
    pub moments: crate::aim::Moments,
    /// The first broken promise, if any.
    pub failure: Option<Failure>,
}

/// The report for people.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.failure {
            None => write!(f, "seed {} passed: hash {:016x}", self.seed, self.hash),
            Some(failure) => write!(
                f,
                "Check {} failed. {} Seed {}, simulated time {}, trace hash {:016x}. Last faults: {}.",
                failure.check,
                failure.what,
                self.seed,
                crate::trace::clock(failure.at).trim_start(),
                self.hash,
                failure.faults,
            ),
        }
    }
}
