//! The shape of a simulated cluster: the number of brokers and clients, and their settings. The faults are not part of it.

use crate::disk::DiskSettings;
use crate::network::NetSettings;
use ottla_core::broker::{RaftSettings, Upkeep};
use ottla_core::mutant::Mutant;
use ottla_plan::{Plan, Setting};

/// A cluster without faults in its plan.
#[derive(Clone, Debug)]
pub struct Shape {
    /// Number of brokers: ids 0, 1, …
    pub brokers: usize,
    /// So many of them start the cluster as its controllers. The others join.
    pub founders: usize,
    /// Whether the brokers begin with the previous release.
    pub is_outdated: bool,
    /// How the cluster looks after its replicas.
    pub upkeep: Upkeep,
    /// Number of clients.
    pub clients: usize,
    /// Timing and sizes of raft.
    pub raft: RaftSettings,
    /// Kafka settings of every broker.
    pub settings: Vec<(String, String)>,
    /// The authorizer of every broker.
    pub security: ottla_core::security::SecuritySettings,
    /// The rack of each broker. Brokers beyond the end of the list have none.
    pub racks: Vec<String>,
    /// Delay and errors of links.
    pub net: NetSettings,
    /// Speed and errors of disks.
    pub disk: DiskSettings,
    /// Whether all clocks are exact.
    pub has_exact_clocks: bool,
    /// Maximum delay in microseconds before a broker handles its inputs. It handles all of them in one round.
    pub round_us_max: u64,
    /// Rounds out of a million that end with a crash between two of their outputs.
    pub crash_in_round_ppm: u64,
    /// Rounds out of a million, of those that write the meta log and send a frame, that crash after the frame left and before the
    /// write.
    pub crash_at_promise_ppm: u64,
    /// Minimum and maximum microseconds until a broker restarts after a crash within a round.
    pub restart_us: (u64, u64),
    /// The epoch in which a new transactional id begins.
    pub first_producer_epoch: i16,
    /// The deliberate bug in the brokers.
    pub mutant: Mutant,
}

impl Shape {
    /// The cluster that the `set` and `config` lines of a plan describe, without clients.
    pub(crate) fn of(plan: &Plan) -> Shape {
        Shape {
            founders: plan.count(Setting::Founders).min(plan.brokers()),
            is_outdated: plan.is(Setting::Outdated),
            upkeep: Upkeep { shrinks: plan.is(Setting::ShrinksIsr), ..Upkeep::default() },
            raft: RaftSettings {
                tick_ms: plan.get(Setting::RaftTickMs),
                tick_phases: plan.get(Setting::RaftTickPhases),
                election_ticks: plan.count(Setting::RaftElectionTicks),
                heartbeat_ticks: plan.count(Setting::RaftHeartbeatTicks),
                pre_vote: plan.is(Setting::RaftPreVote),
                check_quorum: plan.is(Setting::RaftCheckQuorum),
                inflight_max: plan.count(Setting::RaftInflightMax),
                message_bytes_max: plan.count(Setting::RaftMessageBytesMax),
                tail_bytes_max: plan.count(Setting::RaftTailBytesMax),
                meta_bytes_max: plan.get(Setting::MetaBytesMax),
                segment_bytes_cap: plan.get(Setting::SegmentBytesCap),
                controller_segment_bytes_min: plan.get(Setting::ControllerSegmentBytesMin),
                recovery_point_bytes: plan.get(Setting::RecoveryPointBytes),
                unsynced_bytes_max: plan.count(Setting::UnsyncedBytesMax),
                commit_news_ms: plan.get(Setting::RaftCommitNewsMs),
                idle_ticks: plan.get(Setting::RaftIdleTicks),
                sleep_ticks: plan.get(Setting::RaftSleepTicks),
                starts_without_writes: plan.is(Setting::RaftStartsWithoutWrites),
            },
            settings: plan.configs.clone().into_iter().collect(),
            racks: (0..plan.brokers())
                .filter_map(|node| Some(node.checked_rem(plan.count(Setting::Racks))?.to_string()))
                .collect(),
            net: NetSettings {
                delay_us_min: plan.get(Setting::NetDelayMin),
                delay_us_max: plan.get(Setting::NetDelayMax),
                is_exponential: plan.is(Setting::NetExponential),
                late_ppm: plan.get(Setting::NetLatePpm),
                late_us_max: plan.get(Setting::NetLateMax),
                loss_ppm: plan.get(Setting::NetLossPpm),
                duplicate_ppm: plan.get(Setting::NetDuplicatePpm),
                replay_ppm: plan.get(Setting::NetReplayPpm),
                replay_us_max: plan.get(Setting::NetReplayMax),
                flip_ppm: plan.get(Setting::NetFlipPpm),
            },
            disk: DiskSettings {
                write_us_min: plan.get(Setting::DiskWriteMin),
                write_us_max: plan.get(Setting::DiskWriteMax),
                sync_us_min: plan.get(Setting::DiskSyncMin),
                sync_us_max: plan.get(Setting::DiskSyncMax),
                stall_ppm: plan.get(Setting::DiskStallPpm),
                stall_us_max: plan.get(Setting::DiskStallMax),
                sync_failure_ppm: plan.get(Setting::DiskSyncFailurePpm),
                failure_cut_ppm: plan.get(Setting::DiskFailureCutPpm),
                eviction_ppm: plan.get(Setting::DiskEvictionPpm),
                preallocates: plan.is(Setting::DiskPreallocates),
                journal_bytes: plan.get(Setting::DiskJournalBytes),
            },
            has_exact_clocks: !plan.is(Setting::ClocksDrift),
            round_us_max: plan.get(Setting::RoundMax),
            crash_in_round_ppm: plan.get(Setting::CrashInRoundPpm),
            crash_at_promise_ppm: plan.get(Setting::CrashAtPromisePpm),
            restart_us: (plan.get(Setting::RestartMin), plan.get(Setting::RestartMax)),
            first_producer_epoch: i16::try_from(plan.get(Setting::FirstProducerEpoch)).expect("the plan is checked"),
            ..Shape::calm(plan.brokers(), 0)
        }
    }

    /// A cluster without faults.
    #[must_use]
    pub fn calm(brokers: usize, clients: usize) -> Shape {
        Shape {
            brokers,
            founders: brokers,
            is_outdated: false,
            upkeep: Default::default(),
            clients,
            raft: RaftSettings { tick_ms: 50, ..RaftSettings::default() },
            settings: Vec::new(),
            security: Default::default(),
            racks: Vec::new(),
            net: NetSettings::calm(),
            disk: DiskSettings::calm(),
            has_exact_clocks: true,
            round_us_max: 20,
            crash_in_round_ppm: 0,
            crash_at_promise_ppm: 0,
            restart_us: (1_000, 10_000),
            first_producer_epoch: 0,
            mutant: Mutant::None,
        }
    }
}
