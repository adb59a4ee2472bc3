//! Rebuilds a broker from its disk at startup. The server or simulator polls for the next read, performs it and returns the
//! result, until recovery is done.
//!
//! At startup, the replication code reads the Raft state of all logs (the *meta log*) and their segments. The broker rebuilds the
//! cluster's metadata from the controller's log. It applies the last snapshot and the committed records after it while it reads
//! them. It applies the remaining records when it learns that they are committed.

use super::events::controller_segment_bytes;
use super::intakes::IntakeNews;
use super::local::Local;
use super::retention::first_look;
use super::shards::{Hub, Owners, Shard, Ties};
use super::stopping::Stopping;
use super::{Broker, BrokerConfig};
use crate::api::fetch_session::FetchSessions;
use crate::config::BrokerSettings;
use crate::controller::{ClusterState, Controller, ControllerConfig, RecoveredState};
use crate::disk::Inventory;
use crate::error::Fatal;
use crate::ids::LogId;
use crate::limits::{FETCH_BYTES_MAX, PRODUCERS_PER_PARTITION_MAX, SHARDS_MAX};
use crate::log::{ControllerRecord, ProducerRules};
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::partition::Partitions;
use crate::raft::{RecoveryStep, Replicas, ReplicasConfig, ReplicasRecovery};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::Now;
use crate::tracked::Tracked;
use bytes::Bytes;

/// The setting that bounds the number of fetch sessions.
const SESSION_SLOTS: &str = "max.incremental.fetch.session.cache.slots";
/// What `replica.selector.class` ends with when consumers are to be sent to a replica in their own rack (KIP-392).
const RACK_AWARE: &str = "RackAwareReplicaSelector";

/// Rebuilds a broker from its disk.
#[derive(Debug)]
pub struct Recovery {
    config: BrokerConfig,
    settings: BrokerSettings,
    replicas: ReplicasRecovery,
    cluster: RecoveredState,
    /// Bytes of the snapshot.
    snapshot_bytes: usize,
    /// The snapshot is not readable.
    fault: Option<Fatal>,
    shards: u8,
}

impl Recovery {
    /// Starts with what is on the disk; an empty inventory is a new broker.
    ///
    /// # Panics
    /// When the settings do not parse: whoever reads a configuration checks it first with [`BrokerSettings::parse`].
    #[must_use]
    pub fn new(config: BrokerConfig, inventory: Inventory) -> Recovery {
        let settings = match BrokerSettings::parse(&config.settings) {
            Ok(settings) => settings,
            Err(why) => panic!("settings were not checked: {why}"),
        };
        let replicas = ReplicasConfig {
            broker: config.broker,
            voters: config.voters.clone(),
            seed: config.seed,
            raft: config.raft,
            segment_bytes_max: SEGMENT_BYTES_DEFAULT.min(config.raft.segment_bytes_cap),
            producers: producer_rules(&settings, config.mutant),
            is_cluster_state: |bytes| ClusterState::decode(bytes).is_some(),
            mutant: config.mutant,
        };
        let replicas = ReplicasRecovery::new(replicas, inventory);
        Recovery { config, settings, replicas, cluster: RecoveredState::default(), snapshot_bytes: 0, fault: None, shards: 1 }
    }

    /// Divides the broker's partitions among so many shards, from 1 to [`SHARDS_MAX`]. The host then has to run the others: see
    /// [`Broker::take_shards`].
    #[must_use]
    pub fn with_shards(self, count: usize) -> Recovery {
        Recovery { shards: u8::try_from(count.clamp(1, SHARDS_MAX)).expect("the bound is small"), ..self }
    }

    fn owners(&self) -> Owners {
        let mut owners = Owners::new(self.shards);
        for (log_id, label) in self.replicas.known_logs() {
            let first = self.cluster.state().place_of(log_id).and_then(|(.., partition)| partition.replicas.first());
            owners.assign(log_id, label, first == Some(&self.config.broker));
        }
        owners
    }

    /// What to do next.
    pub fn poll(&mut self) -> RecoveryStep {
        match &self.fault {
            Some(fault) => RecoveryStep::Halt(fault.clone()),
            None => self.replicas.poll(),
        }
    }

    /// What the last read found.
    pub fn read_done(&mut self, data: Bytes) {
        self.replicas.read_done(data);
        while let Some(record) = self.replicas.take_record() {
            match record {
                ControllerRecord::Command(index, payload) => self.cluster.apply(index, &payload),
                ControllerRecord::Snapshot(index, bytes) => {
                    self.snapshot_bytes = bytes.len();
                    if !self.cluster.begin(index, &bytes) {
                        let what = format!(
                            "the snapshot of the cluster's state up to entry {index} of the controller's log is damaged, or a later version wrote it"
                        );
                        self.cluster = RecoveredState::default();
                        if !self.replicas.reject_snapshot(what.clone(), self.config.profile.level_max) {
                            self.fault = Some(Fatal::Corrupt(what));
                        }
                    }
                }
            }
        }
    }

    /// The broker. Its first outputs repair the disk: they truncate torn tails and finish interrupted changes. Whatever depends
    /// on a repair waits for it.
    #[must_use]
    pub fn finish(self, now: Now, out: &mut Outputs) -> Broker {
        let mut tables: Vec<Owners> = (0..self.shards).map(|_| self.owners()).collect();
        let mut outs: Vec<Outputs> = (0..self.shards).map(|_| Outputs::default()).collect();
        let mut engines = self.replicas.finish_in_shards(now, &|log_id| tables[0].of(log_id), &mut outs);
        let partitions = engines.iter().flat_map(Replicas::groups).filter(|raft| raft.id() != LogId::CONTROLLER);
        let epochs: Vec<_> = partitions.map(|raft| raft.term().leader_epoch()).collect();
        let found =
            Found { config: self.config, settings: self.settings, cluster: self.cluster, snapshot_bytes: self.snapshot_bytes };
        let others = engines.drain(1..).zip(tables.drain(1..)).zip(outs.drain(1..));
        let start = |((replicas, owners), mut out)| {
            Shard::new(found.clone().into_shard(now, replicas, owners, Hub::default(), &mut out), out)
        };
        let hub = Hub::new(others.map(start).collect());
        outs[0].drain().for_each(|output| out.push(output));
        let mut broker = found.into_shard(now, engines.remove(0), tables.remove(0), hub, out);
        epochs.into_iter().for_each(|epoch| broker.local.controller.leader_epoch_seen(epoch));
        broker
    }
}

/// All that the shards of a new broker have in common.
#[derive(Clone)]
struct Found {
    config: BrokerConfig,
    settings: BrokerSettings,
    cluster: RecoveredState,
    snapshot_bytes: usize,
}

impl Found {
    fn into_shard(self, now: Now, mut replicas: Replicas, owners: Owners, hub: Hub, out: &mut Outputs) -> Broker {
        let place = replicas.shard();
        replicas.set_segment_bytes(LogId::CONTROLLER, controller_segment_bytes(&self.config.raft, self.snapshot_bytes));
        let compactions = super::compaction::Compactions::new(&self.settings, now);
        let retention_at = first_look(&self.settings, now);
        let controller = ControllerConfig {
            broker: self.config.broker,
            endpoints: self.config.listeners.clone(),
            rack: self.config.rack.clone(),
            directory: u128::from(replicas.folder()),
            seed: self.config.seed,
            settings: self.settings.clone(),
            profile: self.config.profile.clone(),
            voters: replicas
                .recorded_members(LogId::CONTROLLER)
                .map_or_else(|| self.config.voters.clone(), |it| it.voters().collect()),
            mutant: self.config.mutant,
        };
        let controller = Controller::new(now, controller);
        let mut broker = Broker {
            local: Local {
                broker: self.config.broker,
                cluster_id: self.config.cluster_id.clone(),
                mutant: self.config.mutant,
                first_producer_epoch: self.config.first_producer_epoch,
                is_rack_aware: self.settings.text("replica.selector.class").is_some_and(|class| class.ends_with(RACK_AWARE)),
                replica_lag_ms_max: self.settings.replica_lag_time_max_ms,
                fetch_bytes_max: self
                    .settings
                    .number("fetch.max.bytes")
                    .and_then(|bytes| bytes.try_into().ok())
                    .unwrap_or(FETCH_BYTES_MAX),
                is_disk_full: false,
                full_logs: SortedSet::new(),
                replicas,
                controller,
                partitions: Tracked::new(Partitions::new(producer_rules(&self.settings, self.config.mutant))),
                leaders: Tracked::default(),
                offline: Default::default(),
                gate: crate::api::Gate::new(self.config.security.clone()),
                listeners: self
                    .config
                    .listeners
                    .iter()
                    .map(|listener| listener.name.clone())
                    .chain([crate::api::CONTROLLER_LISTENER.to_owned()])
                    .collect(),
            },
            ties: Ties { owners, ..Ties::default() },
            control: super::Control {
                hub,
                first_leaders: Tracked::default(),
                sessions: Tracked::new(FetchSessions::new(
                    self.settings.number(SESSION_SLOTS).and_then(|slots| usize::try_from(slots).ok()).unwrap_or(0),
                    self.config.seed,
                )),
                intakes: IntakeNews::default(),
                strain_told_until: now.monotonic,
                growth_at: now.monotonic,
                folder_rules: Default::default(),
                joining: Default::default(),
                open_controllers: Vec::new(),
                broker_changes: 0,
                changes: Default::default(),
                refused_topic: None,
                coordinator_news: super::CoordinatorNews::default(),
                coordinators: Tracked::new(super::coordinators::Coordinators::new(self.config.mutant)),
                verification_questions: Default::default(),
                security_told: Default::default(),
                store_checks: Default::default(),
                throttling: Default::default(),
            },
            group_lag: Default::default(),
            markers: Default::default(),
            sharing: Default::default(),
            verification: Tracked::new(super::Verification::of_shard(place.number)),
            tiering: super::tiering::Tiering::new(&self.settings),
            config: self.config,
            settings: self.settings,
            before_registration: Tracked::default(),
            parking: Tracked::default(),
            reads: SortedMap::new(),
            read_next: 0,
            woken: SortedSet::new(),
            deleting: SortedSet::new(),
            compactions,
            retention_at,
            producer_expiry: Default::default(),
            backups_warned_until: now.monotonic,
            in_sync_at: now.monotonic,
            spread_at: now.monotonic,
            repeat_at: now.monotonic,
            leader_rebalance_at: now.monotonic.plus_ms(BALANCE_FIRST_MS),
            upkeep_at: now.monotonic,
            full_leaders: Default::default(),
            voters_checked: None,
            postponed: SortedSet::new(),
            balancing: Default::default(),
            rebuild_told_until: None,
            notices: Default::default(),
            peers_up: crate::sorted::SortedSet::new(),
            stopping: Stopping::default(),
            farewells: Default::default(),
            elections_won: 0,
            leader_changes: 0,
            replica_news: Default::default(),
            canary: 0,
        };
        let changes = broker.local.controller.recover(now, self.cluster);
        broker.state_replaced(now, changes, out);
        broker
    }
}

/// When producers of a partition are forgotten.
pub(super) fn producer_rules(settings: &BrokerSettings, mutant: Mutant) -> ProducerRules {
    ProducerRules { expiration_ms: settings.producer_id_expiration_ms, producers_max: PRODUCERS_PER_PARTITION_MAX, mutant }
}

/// Milliseconds before leaderships are balanced for the first time: brokers that start together find each other first.
const BALANCE_FIRST_MS: u64 = 60_000;
/// Kafka's default of `log.segment.bytes`; a topic's own `segment.bytes` is told when its replica is made.
const SEGMENT_BYTES_DEFAULT: u64 = 1_073_741_824;
