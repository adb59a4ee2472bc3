//! [`BrokerConfig`] holds the settings with which a broker starts. This file also defines read-only views of a running broker,
//! for the simulator's checks and the server.

use crate::controller::{ListenerEndpoint, Profile};
use crate::ids::BrokerId;
use crate::mutant::Mutant;
use crate::raft::{LogView, RaftSettings};
use crate::security::SecuritySettings;
use crate::time::Instant;

/// The settings with which a broker starts.
#[derive(Clone, Debug)]
pub struct BrokerConfig {
    /// 22 characters of base64url, the same on all brokers.
    pub cluster_id: String,
    /// This broker.
    pub broker: BrokerId,
    /// The controllers that start a new cluster, ascending. A broker that is none of them joins a running cluster.
    pub voters: Vec<BrokerId>,
    /// Listeners for clients, with what clients of each are told to connect to; no name twice. Their places are the
    /// [`ListenerId`](crate::ids::ListenerId)s of requests. The next number is the controllers' listener.
    pub listeners: Vec<ListenerEndpoint>,
    /// Rack, if any.
    pub rack: Option<String>,
    /// Seed of all random decisions until the broker stops.
    pub seed: u64,
    /// Timing and sizes of raft groups.
    pub raft: RaftSettings,
    /// Kafka broker settings given by the operator: name, value; validated by `config`.
    pub settings: Vec<(String, String)>,
    /// Its roles, and its address for other brokers.
    pub profile: Profile,
    /// How the cluster looks after its replicas.
    pub upkeep: Upkeep,
    /// Its authorizer and its first users.
    pub security: SecuritySettings,
    /// The epoch in which a new transactional id begins. Only the simulator sets another one than 0, to reach the last epochs.
    pub first_producer_epoch: i16,
    /// The active deliberate bug.
    pub mutant: Mutant,
}

/// Ottla's own settings for the replicas of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Upkeep {
    /// `ottla.isr.shrink.enable`.
    pub shrinks: bool,
    /// `ottla.balancer`.
    pub balancer: Balancer,
    /// `ottla.balancer.bytes.per.second`.
    pub balancer_rate: u64,
}

impl Default for Upkeep {
    fn default() -> Self {
        Upkeep { shrinks: true, balancer: Balancer::Off, balancer_rate: 50_000_000 }
    }
}

/// What the balancer does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Balancer {
    /// Nothing.
    Off,
    /// It logs the moves that it would make.
    Suggest,
    /// It moves replicas.
    On,
}

/// When the broker wants a [`crate::input::Input::Tick`], and why.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Deadline {
    /// When.
    pub at: Instant,
    /// The reason, for a person who debugs.
    pub reason: &'static str,
}

/// A broker as checkers see it, at the end of a round.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BrokerView {
    /// All its logs, ascending.
    pub logs: Vec<LogView>,
    /// Requests that wait until the broker has registered.
    pub held: usize,
    /// Requests that wait.
    pub parked: usize,
    /// Client reads and searches under way.
    pub reads: usize,
}
