//! The broker's main loop. In each pass (a *round*), the broker takes inputs such as client requests, decides them, and returns
//! outputs such as responses and disk writes.
//!
//! This file makes no decisions about requests. [`crate::api`] decides requests, `broker::events` handles the events of logs, and
//! `broker::parking` keeps the requests that wait. The main loop does these steps in each pass:
//!
//! 1. The broker takes every input of the round: [`Broker::step`].
//! 2. It runs timers that are due.
//! 3. It continues requests whose transactions the coordinator has confirmed. It hands the batches that each partition has
//!    collected to Raft, as one proposal.
//! 4. It visits every log with work: it issues disk operations and messages to other brokers, and handles the log's events.
//! 5. It handles requests that waited for its registration, starts the coordinators of partitions that it leads, and runs the
//!    controller. It answers Metadata and Fetch requests that need not wait any longer, and sends transaction markers.
//! 6. It repeats steps 3 to 5 while there is work, at most [`ROUND_PASSES_MAX`] times.

mod acknowledgements;
pub(crate) mod admin;
#[cfg(test)]
mod admin_tests;
mod appends;
mod balancer;
pub(crate) mod before_registration;
mod catching_up;
mod changes;
mod commit_wait;
mod compaction;
mod config;
#[cfg(test)]
mod controller_log_tests;
mod coordinator_news;
mod coordinator_requests;
pub(crate) mod coordinator_work;
mod coordinators;
pub(crate) mod damage_orders;
mod elections;
mod events;
mod farewell;
pub(crate) mod first_leaders;
mod folders;
mod full_leaders;
mod group_lag;
mod growth;
mod healing;
mod imports;
mod intakes;
mod joining;
#[cfg(test)]
mod kafka_segments_tests;
mod leader_news;
mod loads;
pub(crate) mod local;
mod markers;
mod members;
mod metrics;
#[cfg(test)]
mod metrics_tests;
mod notices;
mod open_controllers;
pub(crate) mod parking;
mod peers;
mod quotas;
mod reads;
mod recovery;
mod refused_joins;
mod replica_news;
mod requests;
mod retention;
#[cfg(test)]
pub(crate) mod rig;
mod security;
mod shards;
mod sharing;
mod sites;
mod status;
mod stopping;
mod store_checks;
mod streams_topics;
#[cfg(any(test, feature = "mutants"))]
mod tally;
mod throttles;
mod tiering;
mod told;
mod totals;
mod uncommitted;
mod upkeep;
mod verification;
mod verification_messages;
mod voters;
pub(crate) mod work;
mod write_marker;

pub use changes::{Author, Changed, ClientChanges};
pub use compaction::CompactionTotals;
pub use config::{Balancer, BrokerConfig, BrokerView, Deadline, Upkeep};
pub use coordinator_news::CoordinatorNews;
pub use damage_orders::DamageMetrics;
pub use group_lag::GroupMetrics;
pub use metrics::{BrokerMetrics, ReplicaMetrics, TopicMetrics};
pub use notices::Notices;
#[doc(hidden)]
pub use open_controllers::{OPEN_CONTROLLERS, OPEN_DANGER, OPEN_REMEDY};
pub use recovery::Recovery;
pub use replica_news::{ReplicaChange, ReplicaNews};
pub use shards::{FromShard, Shard, ToShard};
pub use sharing::{ShareGroupMetrics, ShareMetrics};
pub use status::{RefusedTopic, Status};
pub use store_checks::{StoreChange, StoreCheck};
pub use tiering::RemoteMetrics;
pub use totals::ReplicaTotals;

pub use crate::coordinator::{CoordinatorChange, MemberName, Why};
pub use crate::raft::{Damage, HealingNews, HealingTotals, RaftSettings, Recalling, RecoveryStep, ScrubPass, ScrubRules};

use crate::api::fetch_session::FetchSessions;
use crate::config::BrokerSettings;
use crate::controller::ClusterState;
use crate::coordinator::group::Groups;
use crate::ids::{BrokerId, ClusterBirth, Index, LogId};
use crate::input::Input;
use crate::limits::ROUND_PASSES_MAX;
use crate::log::{ProducerTable, ReplicaLog};
use crate::output::Outputs;
use crate::partition::{Asker, Producers};
use crate::raft::{GroupRevision, RaftGroup, ReadDone};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use crate::tracked::Tracked;
use before_registration::BeforeRegistration;
use first_leaders::FirstLeaders;
use intakes::IntakeNews;
use local::Local;
use parking::Parking;
use stopping::Stopping;
use told::Told;
use verification::Verification;
use verification_messages::VerificationQuestions;
use work::Work;

/// One broker. If it has several shards (`broker/shards`), this is shard 0, and each other one has a value of this type inside.
#[derive(Debug)]
pub struct Broker {
    config: BrokerConfig,
    settings: BrokerSettings,
    /// Replicas and what this broker knows of the cluster.
    pub(crate) local: Local,
    /// Empty except in shard 0, as the invariants check.
    pub(crate) control: Control,
    ties: shards::Ties,
    /// Requests that came before this broker registered with the controller.
    pub(crate) before_registration: Tracked<BeforeRegistration>,
    /// Requests that wait.
    pub(crate) parking: Tracked<Parking<Work>>,
    /// Who waits for each read and search that is under way, by token.
    reads: SortedMap<u64, Asker>,
    read_next: u64,
    /// Fetches whose partitions have news.
    woken: SortedSet<u64>,
    /// DeleteRecords requests that wait for a log start to move.
    deleting: SortedSet<u64>,
    compactions: compaction::Compactions,
    tiering: tiering::Tiering,
    producer_expiry: crate::partition::ExpirySchedule,
    /// When to check retention next.
    retention_at: Instant,
    spread_at: Instant,
    /// When to look at the in-sync replicas of all leaders next.
    in_sync_at: Instant,
    /// When to tell the other brokers of all leaderships again.
    repeat_at: Instant,
    leader_rebalance_at: Instant,
    backups_warned_until: Instant,
    /// When to run the next upkeep.
    upkeep_at: Instant,
    full_leaders: full_leaders::FullLeaders,
    /// The last command of the controller when the upkeep last looked at the voters of all replicas.
    voters_checked: Option<Index>,
    /// Logs whose new replica waits until the folder of the old one is deleted.
    postponed: SortedSet<LogId>,
    balancing: balancer::Balancing,
    /// With `ottla.rebuild.lost.site`: when to name the replicas that still wait.
    rebuild_told_until: Option<Instant>,
    /// For the operator's log, until the shell takes them.
    notices: Notices,
    /// Brokers to which this one has connections.
    peers_up: SortedSet<BrokerId>,
    stopping: Stopping,
    farewells: farewell::Farewells,
    /// Elections that this broker won, over all logs.
    elections_won: u64,
    /// New leaders of the logs that this broker has a replica of.
    leader_changes: u64,
    /// Changes of partitions for the timeline, until the shell takes them.
    replica_news: ReplicaNews,
    group_lag: group_lag::GroupLag,
    markers: markers::Markers,
    sharing: sharing::Sharing,
    /// Requests that wait until a transaction is confirmed.
    pub(crate) verification: Tracked<Verification>,
    /// Batches seen by the canary mutant.
    canary: u64,
}

/// The state that a broker has only once, however its partitions are divided.
#[derive(Debug)]
pub(crate) struct Control {
    hub: shards::Hub,
    /// Metadata requests that wait for the first leaders of new partitions.
    pub(crate) first_leaders: Tracked<FirstLeaders>,
    pub(crate) sessions: Tracked<FetchSessions>,
    /// Topics that set `compression.type`, as the connections know them.
    intakes: IntakeNews,
    strain_told_until: Instant,
    /// When to look whether internal topics need further replicas.
    growth_at: Instant,
    /// The settings of data folders, as the host knows them.
    folder_rules: crate::disk::FolderRules,
    joining: joining::Joining,
    /// Controllers that admit any program as a broker, as the host has seen.
    open_controllers: Vec<BrokerId>,
    /// How often a broker was registered, fenced or unfenced.
    broker_changes: u64,
    changes: changes::Changes,
    /// A topic for the operator's log, until the shell takes it.
    refused_topic: Option<RefusedTopic>,
    /// Changes of groups and transactions for the operator's log, until the shell takes them.
    coordinator_news: CoordinatorNews,
    coordinators: Tracked<coordinators::Coordinators>,
    verification_questions: VerificationQuestions,
    security_told: security::SecurityTold,
    /// The shell empties it after each step.
    store_checks: std::collections::VecDeque<StoreCheck>,
    throttling: quotas::Throttling,
}

impl Control {
    /// Whether it has nothing that a client or the operator waits for.
    pub(crate) fn is_unused(&self) -> bool {
        self.sessions.len() + self.store_checks.len() + self.open_controllers.len() == 0
            && self.coordinators.logs().is_empty()
            && self.refused_topic.is_none()
            && self.broker_changes == 0
    }
}

impl Broker {
    /// Takes one input. Work that can wait is left for the end of the round.
    pub fn step(&mut self, now: Now, input: Input, out: &mut Outputs) {
        if self.is_hub() { self.deal_input(now, input, out) } else { self.take_input(now, input, out) }
    }

    fn take_input(&mut self, now: Now, input: Input, out: &mut Outputs) {
        match input {
            Input::Tick => {}
            Input::Opened { connection: _ } => {}
            Input::Closed { connection } => self.closed(connection),
            Input::Request { connection, number, request } => self.decide_or_hold(now, connection, number, *request, out),
            Input::Peer { from, frame } => self.peer_frame(now, from, frame, out),
            Input::PeerUp { peer } => {
                self.peers_up.insert(peer);
                self.peer_up(now, peer);
            }
            Input::PeerDown { peer } => {
                self.peers_up.remove(&peer);
                self.forget_compactor(peer);
                self.local.replicas.peer_down(now, peer);
            }
            Input::Disk(done) => {
                let awaits_write = |log_id| self.local.partitions.get(log_id).is_some_and(|it| it.acks.awaits_write());
                if let Some(ReadDone { token, data }) = self.local.replicas.disk_done_for(now, done, &awaits_write, out) {
                    self.read_done(now, token, Told::Read(data), out);
                }
            }
            Input::Searched { token, found } => self.read_done(now, token, Told::Searched(found), out),
            Input::Computed(compaction) => self.local.replicas.computed(compaction),
            Input::DiskFull { is_full } => self.set_disk_full(is_full),
            Input::Folders(news) => self.folder_news(now, news, out),
            Input::Stop => self.stop(now, out),
            Input::Store(done) => self.store_done(now, *done, out),
        }
    }

    /// Ends a round: does the work of all inputs and hands out what the shell must do.
    pub fn end_round(&mut self, now: Now, out: &mut Outputs) {
        self.run_timers(now, out);
        go_through(|| self.pass(now, out));
        self.tell_store(now, out);
        if !self.place().is_first() {
            return self.go_on_stopping(now);
        }
        self.tell_security(now, out);
        self.control.intakes.tell(out);
        self.tell_peers(out);
        self.finish_stop(now, out);
        if self.is_hub() {
            self.spread_meta_log();
            self.spread_surroundings(now);
        }
    }

    /// When to send a tick at the latest.
    #[must_use]
    pub fn next_deadline(&self) -> Option<Deadline> {
        let mut first: Option<Deadline> = None;
        let mut due = |at: Option<Instant>, reason| {
            if let Some(at) = at
                && first.as_ref().is_none_or(|first| at < first.at)
            {
                first = Some(Deadline { at, reason });
            }
        };
        due(self.has_round_work().then_some(Instant(0)), "work left over from the last round");
        due(self.local.replicas.next_deadline(), "a raft tick");
        due(self.controller_due(), "the controller");
        due(self.parking.next_deadline(), "the patience of a parked request");
        due(self.control.coordinators.next_deadline(), "a timer of a coordinator");
        due(self.group_lag_due(), "the lag of consumer groups");
        due(self.markers.next_deadline(), "markers that end transactions");
        due(self.sharing.next_deadline(), "a lock or a request of a share group");
        due(self.verification.next_deadline(), "a question about a transaction");
        due(self.local.leaders.has_news().then_some(self.spread_at), "leadership news for the other brokers");
        due(self.leader_rebalance_due(), "the balance of leaderships");
        due(Some(self.compactions.next_deadline()), "a look at compaction");
        due(Some(self.retention_at), "a look at retention");
        due(self.stopping.deadline(), "the next step of a graceful stop");
        first
    }

    /// How often a replica of this broker has gone to sleep because its partition was idle.
    #[must_use]
    pub fn sleeps(&self) -> u64 {
        self.held_shards().map(|shard| shard.local.replicas.sleeps()).sum()
    }

    /// The number of all ticks and visits of replicas. The simulator charges time for them.
    #[doc(hidden)]
    #[must_use]
    pub fn effort(&self) -> u64 {
        self.held_shards().map(|shard| shard.local.replicas.effort()).sum()
    }

    /// Lets so few replicas count as many, so that a small simulated cluster meets the budgets of a large one.
    #[doc(hidden)]
    pub fn set_crowd(&mut self, replicas: usize) {
        self.set_in_all(|shard| shard.local.replicas.set_crowd(replicas));
    }

    /// The birth number of the cluster that the data folder belongs to; 0 for an empty folder.
    #[must_use]
    pub fn cluster_birth(&self) -> ClusterBirth {
        self.local.replicas.cluster_birth()
    }

    /// The broker as checkers see it, at the end of a round.
    #[must_use]
    pub fn inspect(&self) -> BrokerView {
        BrokerView {
            logs: self.log_views().collect(),
            held: self.before_registration.len(),
            parked: self.held_shards().map(|shard| shard.parking.len()).sum(),
            reads: self.held_shards().map(|shard| shard.reads.len()).sum(),
        }
    }

    /// All logs that take part in elections, for checkers, ascending.
    pub fn log_views(&self) -> impl Iterator<Item = crate::raft::LogView> {
        self.revised_replicas().filter_map(|(_, raft)| raft.view_if_open())
    }

    /// All replicas with their revisions, for checkers, ascending.
    pub fn revised_replicas(&self) -> impl Iterator<Item = (GroupRevision, &RaftGroup)> {
        let (alone, mut all) = ((!self.is_hub()).then(|| self.local.replicas.revised_groups()), Vec::new());
        if self.is_hub() {
            all.reserve(self.ties.owners.logs().len() + 1);
            self.held_shards().for_each(|shard| all.extend(shard.local.replicas.revised_groups()));
            all.sort_unstable_by_key(|(_, raft)| raft.id());
        }
        alone.into_iter().flatten().chain(all)
    }

    /// How much of a log each voter has fsynced, as its leader knows it, for checkers. Empty unless this broker leads.
    pub fn counted(&self, log_id: LogId) -> impl Iterator<Item = (BrokerId, Index)> {
        let leader = self.holder(log_id).local.replicas.group(log_id).filter(|raft| raft.is_leader());
        leader.into_iter().flat_map(RaftGroup::positions)
    }

    /// The members of a log as this broker's replica has them.
    #[must_use]
    pub fn members(&self, log_id: LogId) -> Option<&crate::log::Members> {
        self.holder(log_id).local.replicas.group(log_id).map(RaftGroup::members)
    }

    /// Grows whenever a coordinator may have changed.
    pub(crate) fn coordinators_revision(&self) -> u64 {
        self.control.coordinators.revision()
    }

    /// The producers of a log as its committed entries define them, for checkers.
    #[must_use]
    pub fn producers(&self, log_id: LogId) -> Option<&ProducerTable> {
        self.holder(log_id).local.partitions.producers(log_id).map(Producers::committed)
    }

    /// The groups that this broker coordinates by the records of a log, for checkers. `None` while it loads them.
    #[must_use]
    pub fn groups(&self, log_id: LogId) -> Option<&Groups> {
        self.control.coordinators.groups.runtime.state(log_id)
    }

    /// The leader of a log as this broker knows it, for checkers.
    #[must_use]
    pub fn leadership(&self, log_id: LogId) -> Option<&crate::partition::Leadership> {
        self.local.leaders.get(log_id)
    }

    /// The same as the log's own shard knows it, which tells shard 0.
    #[doc(hidden)]
    #[must_use]
    pub fn leadership_at_source(&self, log_id: LogId) -> Option<&crate::partition::Leadership> {
        self.holder(log_id).leadership(log_id)
    }

    /// The cluster's state as this broker knows it, for checkers.
    #[must_use]
    pub fn cluster(&self) -> &ClusterState {
        self.local.controller.state()
    }

    /// All logs, for checkers, except those that a snapshot is replacing.
    pub fn logs(&self) -> impl Iterator<Item = (LogId, &ReplicaLog)> {
        self.revised_replicas()
            .map(|(_, raft)| raft)
            .filter(|raft| !raft.is_installing() && !raft.is_hollow())
            .map(|raft| (raft.id(), raft.log()))
    }

    /// One pass over everything that has work. Returns whether no work is left.
    fn pass(&mut self, now: Now, out: &mut Outputs) -> bool {
        self.take_own_reports(now, out);
        self.look_at_unverified(now, out);
        self.propose_collected(now, out);
        let events = self.local.replicas.end_round(now, out);
        let is_quiet = events.is_empty();
        for (log_id, event) in events {
            self.log_event(now, log_id, event, out);
        }
        self.serve_reopened(now, out);
        self.release_held(now, out);
        self.release_gated(now, out);
        self.host_coordinators(now, out);
        self.run_controller(now, out);
        self.answer_with_first_leaders(now, out);
        self.wake_fetches(now, out);
        if self.sharing.has_work() {
            self.run_sharing(now, out);
        }
        self.send_markers(now, out);
        self.take_own_reports(now, out);
        is_quiet && !self.has_round_work()
    }

    /// The other shards only follow the metadata.
    fn controller_due(&self) -> Option<Instant> {
        self.local.controller.next_deadline().filter(|_| self.place().is_first())
    }

    fn has_round_work(&self) -> bool {
        self.has_own_reports()
            || self.local.partitions.is_collecting()
            || !self.woken.is_empty()
            || self.verification.has_news()
            || self.markers.has_news()
            || self.sharing.has_work()
            || self.local.replicas.has_work()
    }

    fn run_timers(&mut self, now: Now, out: &mut Outputs) {
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now.monotonic);
        if is_due(self.local.replicas.next_deadline()) {
            self.local.replicas.tick(now);
        }
        if is_due(self.controller_due()) {
            self.local.controller.tick(now);
        }
        while let Some(number) = self.parking.expired(now.monotonic) {
            self.patience_over(now, number, out);
        }
        self.run_coordinator_timers(now, out);
        self.run_verification_timers(now);
        if is_due(self.sharing.next_deadline()) {
            self.run_share_timers(now, out);
        }
        self.ask_for_group_lag(now);
        self.warn_backups(now);
        self.run_retention(now);
        self.run_compaction(now);
        self.run_upkeep(now, out);
        self.spread_leadership(now);
        if is_due(self.leader_rebalance_due()) {
            self.rebalance_leaders(now);
        }
    }
}

/// Repeats passes until no work is left, but at most [`ROUND_PASSES_MAX`] times: work that causes itself must not keep others
/// waiting.
fn go_through(mut pass: impl FnMut() -> bool) {
    for _ in 0..ROUND_PASSES_MAX {
        if pass() {
            break;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rig::Rig;

    #[test]
    fn a_round_ends_although_something_is_left() {
        let passes = |last: usize| {
            let mut passes = 0;
            go_through(|| {
                passes += 1;
                passes == last
            });
            passes
        };
        assert_eq!([passes(1), passes(3), passes(ROUND_PASSES_MAX)], [1, 3, ROUND_PASSES_MAX]);
        assert_eq!(passes(usize::MAX), ROUND_PASSES_MAX);
    }

    #[test]
    fn what_is_left_has_its_round_at_once() {
        let mut rig = Rig::new();
        assert!(rig.broker.next_deadline().is_some_and(|deadline| deadline.at > rig.now.monotonic));
        rig.broker.woken.insert(7);
        let deadline = rig.broker.next_deadline().expect("there is work");
        assert_eq!((deadline.at, deadline.reason), (Instant(0), "work left over from the last round"));
        rig.step(Input::Tick);
        assert!(!rig.broker.has_round_work(), "nobody waits under that number any more");
    }
}
