//! Chooses the brokers for the replicas of a new partition.
//!
//! The controller places new partitions round-robin on the brokers with free disk space. The partition's log id, a cluster-wide
//! counter of partitions, selects the preferred leader, so each topic continues where the previous one ended. After each full
//! round of brokers, the followers' distance from the leader shifts by one, so a failed broker's load spreads over the others.
//! The rounds of a topic with at least one partition per broker begin at its first partition, so each of them gives all brokers
//! the same number of replicas, if the racks have the same size.
//!
//! Two replicas share a rack only if there are too few racks. A broker with a full disk gets a replica only if there are too few
//! others. A cordoned broker gets none.
//!
//! A client may also assign the replicas itself. This file validates such assignments.
//!
//! Source: Kafka `StripedReplicaPlacer`, which begins at a random broker, and `ReplicationControlManager` for the validation of a
//! client's own replica assignment.

use super::command::NewPartition;
use super::request::Refusal;
use super::state::{BrokerState, ClusterState};
use crate::ids::{BrokerId, LogId};
use crate::protocol::ErrorCode;
use crate::random::keyed_below;
use crate::sorted::SortedSet;

/// A broker that may get replicas.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Candidate {
    pub(super) id: BrokerId,
    pub(super) rack: Option<String>,
}

/// The next `partitions` partitions of the cluster, with `factor` replicas each.
pub(super) fn place_partitions(state: &ClusterState, partitions: usize, factor: usize) -> Vec<NewPartition> {
    let (live, fenced) = candidates(state);
    place_from(state.next_log(), partitions as u64, factor, &live, &fenced)
}

fn place_from(first: LogId, partitions: u64, factor: usize, live: &[Candidate], fenced: &[Candidate]) -> Vec<NewPartition> {
    let size = live.len().max(1) as u64;
    let placed = (0..partitions).map(|number| {
        let log_id = LogId(first.0 + number);
        let turn = if partitions < size || factor >= live.len() {
            log_id.0 / size
        } else if number / size < partitions / size {
            first.0 / size + number / size
        } else {
            // With a regular shift, the incomplete rounds of many equal topics would prefer the same followers.
            keyed_below(first.0, &[partitions], size - 1)
        };
        NewPartition { log_id, replicas: place(log_id, turn, factor, live, fenced) }
    });
    placed.collect()
}

/// `count` replicas for `log_id`, the preferred leader first. Takes fenced brokers only if there are too few live ones. Empty if
/// there are too few of both. `turn` shifts the followers.
fn place(log_id: LogId, turn: u64, count: usize, live: &[Candidate], fenced: &[Candidate]) -> Vec<BrokerId> {
    if count == 0 || live.is_empty() || live.len() + fenced.len() < count {
        return Vec::new();
    }
    let ring = alternate_racks(live);
    let size = u64::try_from(ring.len()).expect("a list's length");
    let at = |n: u64| ring[usize::try_from(n % size).expect("below the ring's length")];
    let leader = log_id.0 % size;
    let mut order = vec![at(leader)];
    for step in 0..size - 1 {
        order.push(at(leader + 1 + (turn + step) % (size - 1)));
    }
    order.extend(fenced);
    let mut chosen: Vec<&Candidate> = Vec::new();
    while chosen.len() < count {
        let is_free = |c: &&&Candidate| !chosen.iter().any(|other| other.id == c.id);
        let is_new_rack = |c: &&&Candidate| c.rack.is_some() && !chosen.iter().any(|other| other.rack == c.rack);
        let load = |c: &&&Candidate| chosen.iter().filter(|other| c.rack.is_some() && other.rack == c.rack).count();
        let in_emptiest_rack = || order[..live.len()].iter().filter(is_free).min_by_key(load);
        let next =
            order.iter().filter(is_free).find(is_new_rack).or_else(in_emptiest_rack).or_else(|| order.iter().find(is_free));
        chosen.push(next.expect("count is at most the number of candidates"));
    }
    chosen.into_iter().map(|candidate| candidate.id).collect()
}

/// A partition's replicas, and further ones on live brokers with room: `factor` in all, if there are so many.
#[doc(hidden)]
pub fn with_further_replicas(state: &ClusterState, log_id: LogId, present: &[BrokerId], factor: usize) -> Vec<BrokerId> {
    let (mut free, _) = candidates(state);
    free.retain(|candidate| !present.contains(&candidate.id) && state.profile(candidate.id).is_none_or(|own| !own.is_full));
    let first = log_id.0.checked_rem(free.len() as u64).and_then(|first| usize::try_from(first).ok());
    free.rotate_left(first.unwrap_or(0));
    let mut replicas = present.to_vec();
    while replicas.len() < factor {
        let racks = || replicas.iter().filter_map(|id| state.broker(*id)?.registration.rack.as_ref());
        let load = |place: &usize| racks().filter(|rack| Some(*rack) == free[*place].rack.as_ref()).count();
        let Some(place) = (0..free.len()).min_by_key(load) else { break };
        replicas.push(free.remove(place).id);
    }
    replicas
}

/// The brokers that take replicas: the live ones with room, and the others.
fn candidates(state: &ClusterState) -> (Vec<Candidate>, Vec<Candidate>) {
    let (mut live, mut fenced) = (Vec::new(), Vec::new());
    let is_full = |broker: &BrokerState| state.profile(broker.registration.id).is_some_and(|profile| profile.is_full);
    let is_room = open_brokers(state).any(|broker| !broker.is_fenced && !is_full(broker));
    for broker in open_brokers(state) {
        let candidate = Candidate { id: broker.registration.id, rack: broker.registration.rack.clone() };
        if broker.is_fenced || is_room && is_full(broker) { &mut fenced } else { &mut live }.push(candidate);
    }
    fenced.sort_by_key(|candidate| !state.is_live(candidate.id));
    (live, fenced)
}

fn open_brokers(state: &ClusterState) -> impl Iterator<Item = &BrokerState> {
    state.brokers().filter(|broker| state.takes_replicas(broker.registration.id))
}

/// Whether there are brokers for `factor` replicas, and enough of them live.
pub(super) fn check_reachable(state: &ClusterState, factor: usize) -> Result<(), Refusal> {
    let bad_factor = |message: String| Err(Refusal::new(ErrorCode::InvalidReplicationFactor, message));
    let (registered, live) = (open_brokers(state).count(), open_brokers(state).filter(|broker| !broker.is_fenced).count());
    if live == 0 {
        return bad_factor(format!(
            "Unable to replicate the partition {factor} time(s): All brokers are currently fenced, or have all their log \
             directories cordoned."
        ));
    }
    if registered < factor {
        return bad_factor(format!(
            "Unable to replicate the partition {factor} time(s): The target replication factor of {factor} cannot be reached \
             because only {registered} broker(s) are registered or some brokers have all their log directories cordoned."
        ));
    }
    // Without a live majority the partition could not elect a leader. In Kafka one live broker is enough, because the controller
    // names leaders. Exactly half of the replicas can take a dead one's vote, if the topic's min.insync.replicas allows that.
    let is_half = 2 * live == factor && state.level() > 0;
    if live < ottla_base::members::majority(factor) && !is_half {
        return bad_factor(format!(
            "Unable to replicate the partition {factor} time(s): a majority of the replicas must be on live brokers, but only \
             {live} of {registered} broker(s) are not fenced."
        ));
    }
    Ok(())
}

/// Whether a client's list names brokers that there are, each once. Those in `present` have a replica already.
pub(super) fn check_list(state: &ClusterState, replicas: &[BrokerId], present: &[BrokerId]) -> Result<(), Refusal> {
    let bad = |message: String| Err(Refusal::new(ErrorCode::InvalidReplicaAssignment, message));
    if replicas.is_empty() {
        return bad("The manual partition assignment includes an empty replica list.".into());
    }
    let mut seen = SortedSet::new();
    for broker in replicas {
        if state.broker(*broker).is_none() || !state.is_broker(*broker) {
            return bad(format!("The manual partition assignment includes broker {broker}, but no such broker is registered."));
        }
        if !state.takes_replicas(*broker) && !present.contains(broker) {
            return bad(format!(
                "The manual partition assignment includes broker {broker}, but all its log directories are cordoned."
            ));
        }
        if !seen.insert(broker) {
            return bad(format!("The manual partition assignment includes the broker {broker} more than once."));
        }
    }
    Ok(())
}

/// Whether a client's list may be the replicas of this new partition; `factor`: how many the other partitions have.
pub(super) fn check_replicas(
    state: &ClusterState,
    partition: impl core::fmt::Display,
    replicas: &[BrokerId],
    factor: Option<usize>,
) -> Result<(), Refusal> {
    check_list(state, replicas, &[])?;
    let bad = |message: String| Err(Refusal::new(ErrorCode::InvalidReplicaAssignment, message));
    if let Some(factor) = factor.filter(|factor| *factor != replicas.len()) {
        return bad(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is not consistent with previous \
             partitions, which have {factor} replica(s).",
            replicas.len()
        ));
    }
    if replicas.iter().all(|broker| state.broker(*broker).is_none_or(|b| b.is_fenced)) {
        return bad(format!("All brokers specified in the manual partition assignment for partition {partition} are fenced."));
    }
    Ok(())
}

/// One of each rack in turn, racks and brokers ascending, so that neighbours are in different racks.
fn alternate_racks(live: &[Candidate]) -> Vec<&Candidate> {
    let mut sorted: Vec<(usize, &Candidate)> =
        live.iter().map(|c| (live.iter().filter(|other| other.rack == c.rack && other.id < c.id).count(), c)).collect();
    sorted.sort_by_key(|(rank, c)| (*rank, c.rack.clone(), c.id));
    sorted.into_iter().map(|(_, candidate)| candidate).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sorted::SortedMap;

    fn brokers(racks: &[Option<&str>]) -> Vec<Candidate> {
        (1..).zip(racks).map(|(id, rack)| Candidate { id: BrokerId(id), rack: rack.map(str::to_string) }).collect()
    }

    #[test]
    fn leaders_and_followers_spread_evenly() {
        let live = brokers(&[None; 4]);
        let (mut leaders, mut pairs) = (SortedMap::new(), SortedMap::new());
        for log_id in 1..=24 {
            let replicas = place_from(LogId(log_id), 1, 2, &live, &[]).remove(0).replicas;
            *leaders.entry(replicas[0]).or_insert(0) += 1;
            *pairs.entry((replicas[0], replicas[1])).or_insert(0) += 1;
        }
        assert!(leaders.values().all(|n| *n == 6), "{leaders:?}");
        assert_eq!(pairs.len(), 12, "every ordered pair of four brokers");
        assert!(pairs.values().all(|n| *n == 2), "{pairs:?}");
    }

    #[test]
    fn racks_are_not_shared_while_there_is_another() {
        let live = brokers(&[Some("a"), Some("a"), Some("b"), Some("b"), Some("c")]);
        for log_id in 1..100 {
            let replicas = place_from(LogId(log_id), 1, 3, &live, &[]).remove(0).replicas;
            let mut racks: Vec<_> =
                replicas.iter().map(|id| live.iter().find(|c| c.id == *id).expect("live").rack.clone()).collect();
            racks.sort();
            racks.dedup();
            assert_eq!(racks.len(), 3, "log {log_id}: {replicas:?}");
        }
    }

    fn replicas_on(broker: &Candidate, partitions: &[NewPartition]) -> usize {
        partitions.iter().filter(|partition| partition.replicas.contains(&broker.id)).count()
    }

    proptest::proptest! {
        #[test]
        fn whole_rounds_load_brokers_and_racks_evenly(
            racks in 0..5usize, width in 1..5usize, factor in 1..7usize, rounds in 1..4usize, first in 1..100u64,
        ) {
            let names = if racks == 0 { &[None][..] } else { &[Some("a"), Some("b"), Some("c"), Some("d")][..racks] };
            let live = brokers(&names.iter().flat_map(|name| vec![*name; width]).collect::<Vec<_>>());
            let factor = factor.min(live.len());
            let placed = place_from(LogId(first), (rounds * live.len()) as u64, factor, &live, &[]);
            for broker in &live {
                assert_eq!(replicas_on(broker, &placed), rounds * factor, "{placed:?}");
                assert_eq!(placed.iter().filter(|partition| partition.replicas[0] == broker.id).count(), rounds);
            }
            for (partition, rack) in placed.iter().flat_map(|partition| live.chunks(width).map(move |rack| (partition, rack))) {
                let here = rack.iter().filter(|broker| partition.replicas.contains(&broker.id)).count();
                assert!((factor / names.len()..=factor.div_ceil(names.len())).contains(&here), "{partition:?}");
            }
        }
    }

    #[test]
    fn many_equal_topics_prefer_no_broker() {
        let live = brokers(&[None; 3]);
        let placed: Vec<_> = (0..300).flat_map(|topic| place_from(LogId(1 + 4 * topic), 4, 2, &live, &[])).collect();
        assert!(live.iter().all(|broker| replicas_on(broker, &placed).abs_diff(800) < 25));
    }

    #[test]
    fn fenced_brokers_come_last() {
        let all = brokers(&[None; 3]);
        assert_eq!(place(LogId(1), 0, 3, &all[..2], &all[2..]).last(), Some(&BrokerId(3)));
        assert!(!place(LogId(2), 1, 2, &all[..2], &all[2..]).contains(&BrokerId(3)));
        assert!(place(LogId(1), 0, 4, &all, &[]).is_empty());
    }
}
