//! Checks the invariants that span several modules. They hold after each pass of the broker's main loop (a *round*).
//!
//! The simulator and the tests check the invariants between modules after every pass of the broker's main loop. Checking changes
//! no state, so the broker behaves the same without it. To save time, [`Checked`] checks an invariant again only when a value
//! that it depends on may have changed. Invariants within one module are in that module's `check_*` functions.
//!
//! - In every log, `log_start ≤ high_watermark ≤ log_end`.
//! - The last stable offset is at most the high watermark: each open transaction in the committed part of a log begins below it.
//! - Requests wait only for logs that this broker leads, in log order, and for entries that are in the log.
//! - No request waits for a committed entry, unless `min.insync.replicas` is greater than the majority that a Raft commit needs.
//! - Every unanswered partition of a waiting Produce request waits for exactly one batch, so no request waits for ever.
//! - A partition's list of waiting Fetch requests has none that is already answered, or whose response is due.
//! - The uncommitted batches of idempotent producers are in the log, in order.
//! - Everything is within its bound in `limits`: entries in memory, waiting requests, fetch sessions, producers.
//! - The table of partition leaders, which answers Metadata requests, is not behind this broker's replicas. If a replica knows
//!   its leader, the table has at least that replica's Raft term. If this broker leads in the table's term, the table names it.

use crate::broker::Broker;
use crate::broker::work::Work;
use crate::controller::ControllerRevision;
use crate::ids::{BrokerId, Index, LogId, Offset, Term};
use crate::limits::{BATCHES_PER_PRODUCER, FETCH_SESSION_PARTITIONS_MAX, PRODUCERS_PER_PARTITION_MAX, REQUESTS_IN_FLIGHT_MAX};
use crate::partition::{Asker, Partition, Producers};
use crate::raft::{GroupRevision, RaftGroup};
use crate::sorted::SortedSet;

/// What was already checked of one life of a broker.
#[derive(Debug, Default)]
pub struct Checked {
    controller: Option<ControllerRevision>,
    /// Revisions of the other parts of the broker.
    requests: Option<[u64; 6]>,
    partitions: Option<u64>,
    leaders: Option<u64>,
    /// All logs, ascending.
    logs: Vec<(GroupRevision, LogState)>,
    /// Whether askers waited for a partition. Their checks read more of its log than [`LogState`] has.
    has_acks: bool,
    /// The same for the other shards.
    shards: Vec<Checked>,
}

/// The values of a log that the checks of its producers and of the leader table read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct LogState {
    log_id: LogId,
    term: Term,
    leader: Option<BrokerId>,
    is_leader: bool,
    last_index: Index,
    high_watermark: Offset,
}

impl LogState {
    fn of(raft: &RaftGroup) -> LogState {
        LogState {
            log_id: raft.id(),
            term: raft.term(),
            leader: raft.leader(),
            is_leader: raft.is_leader(),
            last_index: raft.log().last_index(),
            high_watermark: raft.high_watermark(),
        }
    }
}

impl Checked {
    /// Checks all of them, except those whose values are the same as at the last call.
    ///
    /// # Panics
    /// When one is broken, with the values.
    pub fn check_round(&mut self, broker: &Broker) {
        (0..broker.held_shards().count()).for_each(|number| self.check_shard(broker, number));
    }

    /// The same for one shard that the broker holds.
    #[doc(hidden)]
    pub fn check_shard(&mut self, broker: &Broker, number: usize) {
        let Some((at, shard)) = number.checked_sub(1).zip(broker.held_shards().nth(number)) else { return self.check(broker) };
        self.shards.resize_with(number.max(self.shards.len()), Checked::default);
        self.shards[at].check(shard);
    }

    fn check(&mut self, broker: &Broker) {
        if is_news(&mut self.controller, broker.local.controller.revision()) {
            broker.local.controller.check_invariants();
        }
        let has_new_partitions = is_news(&mut self.partitions, broker.local.partitions.revision());
        let has_new_leaders = is_news(&mut self.leaders, broker.local.leaders.revision());
        let (mut count, mut has_other_logs) = (0, false);
        for (revision, raft) in broker.local.replicas.revised_groups() {
            let mut is_changed = false;
            if self.logs.get(count).is_none_or(|(known, _)| *known != revision) {
                check_offsets(raft);
                raft.log().check_tail();
                let state = LogState::of(raft);
                let before = self.logs.get(count).map(|(_, before)| *before);
                is_changed = before != Some(state);
                has_other_logs |= before.is_none_or(|before| before.log_id != state.log_id);
                match self.logs.get_mut(count) {
                    Some(known) => *known = (revision, state),
                    None => self.logs.push((revision, state)),
                }
            }
            if is_changed {
                let is_told = broker.control.sessions.known_ends(raft.id()).all(|end| end >= raft.high_watermark());
                assert!(is_told, "log {} has new records, and rests in a fetch session", raft.id());
            }
            if is_changed || has_new_leaders {
                check_leader_table(broker, raft);
            }
            if (is_changed || has_new_partitions)
                && let Some(producers) = broker.local.partitions.producers(raft.id())
            {
                check_producers(producers, raft);
            }
            count += 1;
        }
        has_other_logs |= count < self.logs.len();
        self.logs.truncate(count);
        let requests = [
            broker.before_registration.revision(),
            broker.control.first_leaders.revision(),
            broker.parking.revision(),
            broker.control.sessions.revision(),
            broker.verification.revision(),
            broker.coordinators_revision(),
        ];
        let has_new_requests = is_news(&mut self.requests, requests);
        if has_new_requests || has_other_logs {
            check_requests(broker);
        }
        if has_new_requests || has_new_partitions {
            check_waiting(broker);
        }
        if has_new_partitions || self.has_acks {
            self.has_acks = false;
            for partition in broker.local.partitions.iter().filter(|partition| !partition.acks.is_empty()) {
                self.has_acks = true;
                partition.acks.check_order();
                if let Some(raft) = broker.local.replicas.group(partition.log_id) {
                    check_acks(partition, raft);
                }
            }
        }
    }
}

/// Checks all of them.
///
/// # Panics
/// When one is broken, with the values.
pub fn check_invariants(broker: &Broker) {
    Checked::default().check_round(broker);
}

/// Remembers a revision. Returns whether it differs from the last one.
fn is_news<T: Copy + PartialEq>(known: &mut Option<T>, revision: T) -> bool {
    known.replace(revision) != Some(revision)
}

fn check_requests(broker: &Broker) {
    assert!(broker.local.replicas.shard().is_first() || broker.control.is_unused(), "only shard 0 uses its `Control`");
    broker.before_registration.check_invariants();
    broker.control.first_leaders.check_invariants(&broker.parking);
    broker.parking.check_invariants();
    broker.control.sessions.check_invariants();
    broker.verification.check_invariants();
    check_bounds(broker);
    broker.check_coordinators();
}

/// The partitions and the parked requests agree on who waits.
fn check_waiting(broker: &Broker) {
    broker.local.partitions.check_invariants();
    let mut waiting = SortedSet::new();
    for partition in broker.local.partitions.iter() {
        check_fetchers(broker, partition);
        if !partition.has_askers() {
            continue;
        }
        for asker in partition.askers() {
            // A transaction has a marker in each of its partitions.
            let is_marker = matches!(asker, Asker::Marker { .. });
            assert!(waiting.insert(asker) || is_marker, "{asker:?} waits twice");
        }
    }
    check_parked(broker, &waiting);
}

fn check_bounds(broker: &Broker) {
    let most = broker.parking.most_of_a_connection();
    assert!(most <= REQUESTS_IN_FLIGHT_MAX, "I16: {most} requests of one connection are parked");
    let partitions = broker.control.sessions.partitions();
    assert!(partitions <= FETCH_SESSION_PARTITIONS_MAX, "I16: {partitions} partitions are in fetch sessions");
}

fn check_offsets(raft: &RaftGroup) {
    let (start, high, end) = (raft.log().log_start(), raft.high_watermark(), raft.log().log_end());
    assert!(start <= high || raft.is_hollow(), "{:?}: log start {start:?} is above the high watermark {high:?}", raft.id());
    assert!(high <= end, "{:?}: high watermark {high:?} is above the log end {end:?}", raft.id());
}

fn check_leader_table(broker: &Broker, raft: &RaftGroup) {
    let Some(known) = broker.local.leaders.get(raft.id()) else { return };
    assert!(known.term >= raft.term() || raft.leader().is_none(), "{:?}: the leader table is behind: {known:?}", raft.id());
    // Another broker may have told of a later leader before this one hears of the later term itself.
    if raft.is_leader() && known.term == raft.term() {
        assert_eq!(known.leader, raft.leader(), "{:?}: this broker leads", raft.id());
    }
}

fn check_producers(producers: &Producers, raft: &RaftGroup) {
    producers.check(raft.log().last_index());
    let (open_from, high) = (producers.committed().open_from(), raft.high_watermark());
    assert!(
        open_from.is_none_or(|first| first < high),
        "I8: {:?}: a transaction is open from {open_from:?} on, above {high:?}",
        raft.id()
    );
    let (mut count, mut batches) = (0, 0);
    for (_, window) in producers.committed().iter() {
        count += 1;
        batches = window.newest_first().len().max(batches);
    }
    assert!(count <= PRODUCERS_PER_PARTITION_MAX, "I16: {:?} remembers {count} producers", raft.id());
    assert!(batches <= BATCHES_PER_PRODUCER, "I16: {:?} remembers {batches} batches of a producer", raft.id());
}

fn check_acks(partition: &Partition, raft: &RaftGroup) {
    let commit = raft.view().commit;
    for appended in partition.acks.iter() {
        assert!(raft.is_leader(), "{:?}: {appended:?} waits for a broker that does not lead", partition.log_id);
        assert_eq!(appended.term, raft.term(), "{:?}: {appended:?} is of another leadership", partition.log_id);
        assert!(appended.index <= raft.log().last_index(), "{:?}: {appended:?} is not in the log", partition.log_id);
        assert!(
            appended.index > commit || partition.wants_more_than_quorum(raft.members()),
            "{:?}: {appended:?} waits although {commit:?} is committed",
            partition.log_id
        );
    }
}

fn check_fetchers(broker: &Broker, partition: &Partition) {
    for number in &partition.fetchers {
        let parked = broker.parking.get(*number).expect("a fetcher is parked");
        assert!(
            matches!(&parked.work, Work::Fetch(job) if !job.is_due()) || matches!(parked.work, Work::Commits(_)),
            "{:?}: request {number} does not wait for data",
            partition.log_id
        );
    }
}

fn check_parked(broker: &Broker, waiting: &SortedSet<Asker>) {
    for (number, parked) in broker.parking.iter() {
        let Work::Produce(job) = &parked.work else { continue };
        for part in job.unsettled_parts() {
            assert!(
                waiting.contains(&Asker::Request { number, part }),
                "part {part} of produce request {number} waits for nothing"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    //! Each relation is broken once on purpose: a check that can't fire proves nothing. The checks have seen the intact
    //! broker before, so they must also notice the change.

    use super::*;
    use crate::broker::rig::Rig;
    use crate::partition::{Appended, Leadership, Tell};

    fn rig() -> (Rig, LogId, Checked) {
        let mut rig = Rig::new();
        rig.topic("orders", 1, &[]);
        let log_id = rig.broker.local.partitions.iter().next().expect("one partition").log_id;
        let mut checked = Checked::default();
        checked.check_round(&rig.broker);
        (rig, log_id, checked)
    }

    fn appended(index: u64, term: Term) -> Appended {
        Appended {
            asker: Asker::Request { number: 99, part: 0 },
            index: Index(index),
            term,
            base_offset: Offset(0),
            repeated_ms: None,
        }
    }

    #[test]
    #[should_panic(expected = "is not in the log")]
    fn an_asker_for_an_entry_that_is_not_there() {
        let (mut rig, log_id, mut checked) = rig();
        let term = rig.broker.local.replicas.group(log_id).expect("a replica").term();
        rig.broker.local.partitions.get_mut(log_id).expect("a partition").acks.wait_committed(appended(1000, term));
        checked.check_round(&rig.broker);
    }

    #[test]
    #[should_panic(expected = "is of another leadership")]
    fn an_asker_of_an_earlier_leadership() {
        let (mut rig, log_id, mut checked) = rig();
        rig.broker.local.partitions.get_mut(log_id).expect("a partition").acks.wait_committed(appended(2, Term(1)));
        checked.check_round(&rig.broker);
    }

    #[test]
    #[should_panic(expected = "is committed")]
    fn an_asker_that_was_forgotten() {
        let (mut rig, log_id, mut checked) = rig();
        let term = rig.broker.local.replicas.group(log_id).expect("a replica").term();
        rig.broker.local.partitions.get_mut(log_id).expect("a partition").acks.wait_committed(appended(2, term));
        checked.check_round(&rig.broker);
    }

    #[test]
    #[should_panic(expected = "a fetcher is parked")]
    fn a_fetcher_that_is_gone() {
        let (mut rig, log_id, mut checked) = rig();
        rig.broker.local.partitions.get_mut(log_id).expect("a partition").fetchers.insert(99);
        checked.check_round(&rig.broker);
    }

    #[test]
    #[should_panic(expected = "this broker leads")]
    fn a_leader_table_that_names_another() {
        let (mut rig, log_id, mut checked) = rig();
        let term = rig.broker.local.replicas.group(log_id).expect("a replica").term();
        let wrong = Leadership { term, leader: None, in_sync: Vec::new() };
        rig.broker.local.leaders.observe(log_id, wrong, Tell::Nobody);
        checked.check_round(&rig.broker);
    }
}
