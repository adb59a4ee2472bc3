//! The `set` lines of a plan (the text file that describes a test run), such as the number of brokers. A new setting needs one
//! more row in this file's table.
//!
//! A plan (the description of a test run) without `set` lines uses the default of each setting, and has no random faults. A
//! default never changes, because older plans rely on it. The simulator uses these settings; a test with real brokers uses only
//! `brokers` and `first_broker_id`.

use crate::field::{number, word};
use crate::time::{self, SECOND};

const MILLION: u64 = 1_000_000;
const MIB: u64 = 1_024 * 1_024;
/// A value above zero causes faults.
const FAULT: bool = true;
const CALM: bool = false;

/// How a plan writes the value of a setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unit {
    /// A number.
    Number,
    /// A number, or `unlimited` for the greatest one.
    Limit,
    /// A duration. The value is in microseconds.
    Time,
    /// `no` for 0, or `yes` for 1.
    Flag,
}

/// All facts about one setting.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct SettingRow {
    /// Its name in a plan.
    pub name: &'static str,
    /// The form of its value.
    pub unit: Unit,
    /// The value in a plan without this line.
    pub default: u64,
    /// The least value.
    pub low: u64,
    /// The greatest value.
    pub high: u64,
    /// Whether a value above zero causes faults. It then counts as one fault.
    pub is_fault: bool,
    /// Its meaning.
    pub sentence: &'static str,
}

macro_rules! settings {
    ($($variant:ident $name:literal $unit:ident $default:expr, $low:expr, $high:expr, $is_fault:ident, $sentence:literal;)*) => {
        /// A setting of the world.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Setting {
            $(#[doc = concat!("`", $name, "`: ", $sentence)] $variant),*
        }

        impl Setting {
            /// All settings, in the order in which a plan has them.
            pub const ALL: &[Setting] = &[$(Setting::$variant),*];
        }

        const ROWS: &[SettingRow] = &[$(SettingRow {
            name: $name,
            unit: Unit::$unit,
            default: $default,
            low: $low,
            high: $high,
            is_fault: $is_fault,
            sentence: $sentence,
        }),*];
    };
}

// Variant, name, unit, default, least and greatest value, whether it causes faults, and its meaning.
settings! {
    Brokers "brokers" Number 3, 1, 64, CALM,
        "Number of brokers.";
    FirstBrokerId "first_broker_id" Number 1, 0, 10_000, CALM,
        "The id by which this plan names the first broker. The simulator's own messages count from 0.";
    Founders "founders" Limit u64::MAX, 1, u64::MAX, CALM,
        "So many brokers start the cluster as its controllers. The others join.";
    Outdated "outdated" Flag 0, 0, 1, CALM,
        "The brokers begin with the previous release.";
    ShrinksIsr "shrinks_isr" Flag 1, 0, 1, CALM,
        "The controller takes the vote from replicas that lag.";
    ClocksDrift "clocks.drift" Flag 0, 0, 1, FAULT,
        "Each broker's clock has an offset, and runs a little too fast or too slowly.";
    RoundMax "round.delay_max" Time 20, 1, SECOND, CALM,
        "Longest delay before a broker handles its inputs. It handles all of them in one round.";
    CrashInRoundPpm "crash.in_round_ppm" Number 0, 0, MILLION, FAULT,
        "Rounds out of a million that end with a crash between two of their outputs.";
    CrashAtPromisePpm "crash.at_promise_ppm" Number 0, 0, MILLION, FAULT,
        "Rounds out of a million, of those that write the meta log and send a frame, that crash between both.";
    RestartMin "crash.restart_min" Time 1_000, 1, 60 * SECOND, CALM,
        "Shortest time until a broker restarts after such a crash.";
    RestartMax "crash.restart_max" Time 10_000, 1, 60 * SECOND, CALM,
        "Longest time until then.";
    RaftTickMs "raft.tick_ms" Number 50, 10, 1_000, CALM,
        "Milliseconds of one tick.";
    RaftTickPhases "raft.tick_phases" Number 1, 1, 10, CALM,
        "The raft groups are spread over so many parts of a tick.";
    RaftElectionTicks "raft.election_ticks" Number 9, 2, 100, CALM,
        "Ticks without a leader before an election.";
    RaftHeartbeatTicks "raft.heartbeat_ticks" Number 1, 1, 50, CALM,
        "Ticks between heartbeats; fewer than before an election.";
    RaftPreVote "raft.pre_vote" Flag 1, 0, 1, CALM,
        "A replica asks the other voters before an election.";
    RaftCheckQuorum "raft.check_quorum" Flag 1, 0, 1, CALM,
        "A leader that does not hear from a majority steps down.";
    RaftInflightMax "raft.inflight_max" Number 32, 1, 1_024, CALM,
        "Append messages in flight for each follower.";
    RaftMessageBytesMax "raft.message_bytes_max" Number MIB, 64, MIB, CALM,
        "Bytes of entries in one append message.";
    RaftTailBytesMax "raft.tail_bytes_max" Number 8 * MIB, 128, 64 * MIB, CALM,
        "Bytes of entries that a raft group keeps in memory.";
    MetaBytesMax "log.meta_bytes_max" Number 16 * MIB, 512, 64 * MIB, CALM,
        "Size at which the meta log continues in a new file.";
    SegmentBytesCap "log.segment_bytes_cap" Limit u64::MAX, 256, u64::MAX, CALM,
        "Upper bound for the size of a segment, whatever the topic says.";
    ControllerSegmentBytesMin "log.controller_bytes_min" Limit 128 * 1_024, 100, u64::MAX, CALM,
        "The controller's log grows by at least so many bytes between two snapshots.";
    RecoveryPointBytes "log.recovery_point_bytes" Limit u64::MAX, 100, u64::MAX, CALM,
        "An active segment grows by so many bytes between two recovery points.";
    UnsyncedBytesMax "log.unsynced_bytes_max" Number 32 * MIB, 1, 64 * MIB, CALM,
        "Producers with acks=1 wait while the leader has to fsync more bytes of their partition than this.";
    RaftCommitNewsMs "raft.commit_news_ms" Limit u64::MAX, 1, u64::MAX, CALM,
        "Milliseconds after which a leader tells its followers of a commit, if no append has done so.";
    RaftIdleTicks "raft.idle_ticks" Limit u64::MAX, 1, u64::MAX, CALM,
        "Ticks without a new entry after which a raft group goes to sleep.";
    RaftSleepTicks "raft.sleep_ticks" Number 20, 1, MILLION, CALM,
        "Ticks after which a sleeping raft group wakes by itself.";
    RaftStartsWithoutWrites "raft.starts_without_writes" Flag 0, 0, 1, CALM,
        "After a restart, the only replica of a partition leads without a write to its log.";
    NetDelayMin "net.delay_min" Time 50, 1, 10_000, CALM,
        "Shortest delay of a message.";
    NetDelayMax "net.delay_max" Time 300, 1, 10 * SECOND, CALM,
        "Longest usual delay of a message.";
    NetExponential "net.exponential" Flag 0, 0, 1, CALM,
        "The usual delay has an exponential distribution instead of a uniform one.";
    NetLatePpm "net.late_ppm" Number 0, 0, MILLION, FAULT,
        "Messages out of a million with a much longer delay.";
    NetLateMax "net.late_max" Time SECOND, 1, 10 * SECOND, CALM,
        "Longest such delay.";
    NetLossPpm "net.loss_ppm" Number 0, 0, MILLION, FAULT,
        "Frames between brokers, out of a million, that are lost.";
    NetDuplicatePpm "net.duplicate_ppm" Number 0, 0, MILLION, FAULT,
        "Frames between brokers, out of a million, that arrive twice.";
    NetReplayPpm "net.replay_ppm" Number 0, 0, MILLION, FAULT,
        "Frames between brokers, out of a million, that arrive again much later.";
    NetReplayMax "net.replay_max" Time SECOND, 1, 600 * SECOND, CALM,
        "Longest delay until then.";
    NetFlipPpm "net.flip_ppm" Number 0, 0, MILLION, FAULT,
        "Frames between brokers, out of a million, that arrive with a flipped bit.";
    DiskWriteMin "disk.write_min" Time 5, 1, 10_000, CALM,
        "Shortest time until a write is in the page cache.";
    DiskWriteMax "disk.write_max" Time 50, 1, 100_000, CALM,
        "Longest such time.";
    DiskSyncMin "disk.fsync_min" Time 50, 1, 100_000, CALM,
        "Shortest time of an fsync.";
    DiskSyncMax "disk.fsync_max" Time 800, 1, 200_000, CALM,
        "Longest usual time of an fsync.";
    DiskStallPpm "disk.stall_ppm" Number 0, 0, MILLION, FAULT,
        "Operations of a disk, out of a million, that stall.";
    DiskStallMax "disk.stall_max" Time SECOND, 1, 10 * SECOND, CALM,
        "Longest stall.";
    DiskSyncFailurePpm "disk.fsync_failure_ppm" Number 0, 0, MILLION, FAULT,
        "Fsyncs out of a million that fail.";
    DiskFailureCutPpm "disk.failure_cut_ppm" Number 250_000, 0, MILLION, CALM,
        "Failed fsyncs out of a million after which the machine loses power.";
    DiskEvictionPpm "disk.eviction_ppm" Number 300_000, 0, MILLION, CALM,
        "Ranges with a failed fsync, out of a million, that a restart evicts from the page cache.";
    DiskPreallocates "disk.preallocates" Flag 0, 0, 1, CALM,
        "The broker writes zeros beyond the end of segments, and a crash leaves them there.";
    DiskJournalBytes "disk.journal_bytes" Number 0, 0, 16 * MIB, CALM,
        "The size of the journal, at least 64 KiB. With 0, there is none. Each start draws its other limits.";
    ScrubRate "scrub.bytes_per_s" Number 4 * MIB, 0, 1_024 * MIB, CALM,
        "The rate of the scrubber. With 0, it runs only before the last check.";
    ScrubPauseMs "scrub.pause_ms" Number 86_400_000, 100, 86_400_000, CALM,
        "Milliseconds before each of its passes. The first one begins after 30 s at the latest.";
    FirstProducerEpoch "producer.first_epoch" Number 0, 0, 32_766, CALM,
        "The epoch in which a new transactional id begins. After 32766, it gets a new producer id.";
    AsksFreshLeaders "check.fresh_leaders" Flag 0, 0, 1, CALM,
        "Each new leader is asked at once for its latest offset.";
    AwaitsLeaders "check.known_leaders" Flag 0, 0, 1, CALM,
        "After the healing, every broker must come to know the leader of every partition.";
    Forgets "end.forget" Flag 0, 0, 1, FAULT,
        "After the healing, a disk loses entries that it had reported as fsynced.";
    ForgetPlace "end.forget_place" Number 0, 0, 63, CALM,
        "The place of this disk's broker, from 0, modulo the number of brokers.";
    ForgetDown "end.forget_for" Time 10_000, 1, 10 * SECOND, CALM,
        "This broker is down for so long.";
    FailsOver "end.failover" Flag 0, 0, 1, FAULT,
        "After all other checks, the leader of a sleeping partition dies or hangs. Then a broker stops gracefully.";
    Swaps "end.swap" Flag 0, 0, 1, FAULT,
        "At the very end, one replica gets a valid batch of another partition, and all brokers scrub.";
    Bursts "end.burst" Flag 0, 0, 1, FAULT,
        "At the very end, and in place of a swap, a broker with four shards gets more batches than fit on its disk.";
    MembersMigrate "members.migrate" Flag 0, 0, 1, CALM,
        "The dice of each `join` choose between the classic and the consumer protocol, so groups change their protocol.";
    MembersUseRegex "members.regex" Flag 0, 0, 1, CALM,
        "Members with the consumer protocol subscribe by a regular expression.";
    StoreDelayMax "store.delay_max" Time 1_000, 1, SECOND, CALM,
        "Longest usual delay of an operation of the remote store, and of its answer.";
    StoreLatePpm "store.late_ppm" Number 0, 0, MILLION, FAULT,
        "Operations and answers of the store, out of a million, that take up to 3 s.";
    StoreFailurePpm "store.failure_ppm" Number 0, 0, MILLION, FAULT,
        "Operations of the store, out of a million, that fail. Half of them take effect all the same.";
    StoreAwayPpm "store.away_ppm" Number 0, 0, MILLION, FAULT,
        "Seconds out of a million in which the store is away.";
    StoreDamagePpm "store.damage_ppm" Number 0, 0, MILLION, FAULT,
        "Remote objects out of a million that are damaged or missing until the healing.";
    MembersRunStreams "members.streams" Flag 0, 0, 1, CALM,
        "Members with the consumer protocol are the threads of a Streams application, in a streams group.";
    CpuCost "cpu.cost" Number 0, 0, 1_000, FAULT,
        "A tick or a visit of each replica of a broker takes so many percent of a tick.";
    CpuCrowd "cpu.crowd" Limit u64::MAX, 1, u64::MAX, CALM,
        "A broker treats so many replicas as a real one treats 512.";
    Starves "end.starve" Flag 0, 0, 1, FAULT,
        "After all other checks, CPU time is short again. Idle partitions must go to sleep, and stay asleep.";
    ShardsMax "shards.max" Number 1, 1, 16, CALM,
        "Each start of a simulated broker draws up to so many shards.";
    ShardsPause "shards.pause" Flag 0, 0, 1, FAULT,
        "Now and then, one shard pauses, or its messages are late.";
    Racks "racks" Number 0, 0, 9, CALM,
        "The brokers go to so many racks in turn.";
    RacksDelay "racks.delay" Time 0, 0, SECOND, FAULT,
        "Until the healing, each message between two racks takes at least so long.";
    RacksRate "racks.bytes_per_s" Limit u64::MAX, 1_000, u64::MAX, FAULT,
        "Until the healing, each link between two racks carries so much.";
    ChecksWhatIf "check.what_if" Flag 0, 0, 1, CALM,
        "While a rack is away, each topic that what-if calls safe must take writes of plain clients with acks=all.";
}

impl Setting {
    /// The setting with this name.
    #[must_use]
    pub fn named(name: &str) -> Option<Setting> {
        Setting::ALL.iter().copied().find(|setting| setting.row().name == name)
    }

    /// Its facts.
    #[must_use]
    pub fn row(self) -> &'static SettingRow {
        &ROWS[self as usize]
    }

    /// A value of this setting as text.
    #[must_use]
    pub fn write(self, value: u64) -> String {
        match self.row().unit {
            Unit::Limit if value == u64::MAX => "unlimited".into(),
            Unit::Number | Unit::Limit => value.to_string(),
            Unit::Time => time::write(value),
            Unit::Flag => if value == 0 { "no" } else { "yes" }.into(),
        }
    }

    /// Reads a value. The plan's check compares it with the range.
    pub(crate) fn read(self, text: &str) -> Result<u64, String> {
        let row = self.row();
        match row.unit {
            Unit::Limit if text == "unlimited" => Ok(u64::MAX),
            Unit::Number | Unit::Limit => number(text, row.low, row.high),
            Unit::Time => time::read(text),
            Unit::Flag => word(text, &["no", "yes"]).map(|place| u64::from(place == 1)),
        }
    }
}
