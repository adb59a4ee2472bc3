//! The shape of a simulated cluster: the number of brokers and clients, and their settings. No faults.

use crate::disk::DiskSettings;
use crate::network::NetSettings;
use ottla_core::broker::RaftSettings;
use ottla_core::mutant::Mutant;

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
    pub upkeep: ottla_core::broker::Upkeep,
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
    /// The deliberate bug in the brokers.
    pub mutant: Mutant,
}

impl Shape {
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
            mutant: Mutant::None,
        }
    }
}
