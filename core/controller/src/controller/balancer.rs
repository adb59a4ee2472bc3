//! Plans replica moves that empty a broker, or that even out the disk usage and the leaders of all brokers. `ottla cluster`
//! uses it. The cluster's own balancer also weighs traffic: see `balancer/traffic.rs`.
//!
//! The planner is greedy: in each step, it chooses the replica move that improves the balance most. A move never crowds a
//! partition into fewer racks, or more into one rack, except to empty a broker.

mod traffic;

use super::outage::spread;
use crate::ids::BrokerId;
use crate::sorted::SortedMap;
use core::cmp::Reverse;
pub use ottla_base::moves::{Load, Move};
pub use traffic::{History, Usage};

/// Two disks are even if they differ by at most this part of the fuller one.
const TOLERANCE: u64 = 10;

/// A cluster with the moves that are planned so far.
#[derive(Clone, Debug)]
pub struct Planner {
    racks: SortedMap<BrokerId, Option<String>>,
    /// Only of the brokers that take replicas.
    weights: SortedMap<BrokerId, u64>,
    loads: Vec<Load>,
    moves: SortedMap<usize, Move>,
}

impl Planner {
    /// `racks` has the brokers that may get replicas.
    #[must_use]
    pub fn new(racks: SortedMap<BrokerId, Option<String>>, loads: Vec<Load>) -> Planner {
        let weight = |broker| loads.iter().filter(|load| load.replicas.contains(broker)).map(Load::weight).sum();
        let weights = racks.keys().map(|broker| (*broker, weight(broker))).collect();
        Planner { racks, weights, loads, moves: SortedMap::new() }
    }

    /// Adds the racks of brokers that get no replicas, because they are down or cordoned. Their replicas still count in those racks.
    #[must_use]
    pub fn with_racks(mut self, racks: impl IntoIterator<Item = (BrokerId, Option<String>)>) -> Planner {
        self.racks.extend(racks);
        self
    }

    /// Moves all replicas off a broker, the largest first, each to the emptiest broker.
    ///
    /// # Errors
    /// A partition for which no other broker is left.
    pub fn drain(mut self, broker: BrokerId) -> Result<Vec<Move>, Load> {
        let mut places: Vec<usize> = (0..self.loads.len()).filter(|at| self.loads[*at].replicas.contains(&broker)).collect();
        places.sort_by_key(|at| Reverse(self.loads[*at].bytes));
        for at in places {
            let load = &self.loads[at];
            let free = self.weights.iter().filter(|(to, _)| !load.replicas.contains(to));
            let best = free.min_by_key(|(to, weight)| (Reverse(self.racks_after(load, broker, **to)), **weight));
            let to = *best.ok_or_else(|| load.clone())?.0;
            self.shift(at, broker, to, format!("Broker {to} takes over from broker {broker}."));
        }
        Ok(self.moves.into_values().collect())
    }

    /// Spreads each partition over the racks. That may fill a small rack, so only an operator asks for it.
    #[must_use]
    pub fn over_racks(mut self) -> Planner {
        for at in 0..self.loads.len() {
            while self.even_racks(at).is_some() {}
        }
        self
    }

    /// Evens out disks, then preferred leaders, with at most so many moves.
    #[must_use]
    pub fn balance(mut self, moves_max: usize) -> Vec<Move> {
        while self.moves.len() < moves_max && self.even_disks().is_some() {}
        while self.moves.len() < moves_max && self.even_leaders().is_some() {}
        self.moves.into_values().filter(|planned| planned.from.replicas != planned.target).collect()
    }

    /// Moves one replica of a partition out of a crowded rack. Only if all its racks are known.
    fn even_racks(&mut self, at: usize) -> Option<()> {
        let load = &self.loads[at];
        let racks: Option<Vec<&String>> = load.replicas.iter().map(|broker| self.racks.get(broker)?.as_ref()).collect();
        let (count, fullest) = Some(spread(racks?)).filter(|(_, fullest)| *fullest > 1)?;
        let free = self.weights.iter().filter(|(to, _)| !load.replicas.contains(to) && self.racks[to].is_some());
        let choices = free.flat_map(|(to, weight)| load.replicas.iter().map(move |from| (*from, *to, *weight)));
        let (from, to, _) = choices.max_by_key(|(from, to, weight)| (self.racks_after(load, *from, *to), Reverse(*weight)))?;
        let helps = self.racks_after(load, from, to) > (count, Reverse(fullest));
        helps.then(|| self.shift(at, from, to, format!("{fullest} replicas of the partition are in one rack.")))
    }

    /// Moves one replica. The sum of the squares of all weights falls, so this ends.
    fn even_disks(&mut self) -> Option<()> {
        let mut order: Vec<(u64, BrokerId)> = self.weights.iter().map(|(broker, weight)| (*weight, *broker)).collect();
        order.sort_unstable();
        let pairs = order.iter().rev().flat_map(|full| order.iter().map(move |empty| (*full, *empty)));
        let mut uneven = pairs.filter(|((full, _), (empty, _))| full.saturating_sub(*empty) > full / TOLERANCE);
        let (at, from, to) = uneven.find_map(|((full, from), (empty, to))| {
            let helps = |(_, load): &(usize, &Load)| {
                // A move that nearly swaps the two weights is not worth its bytes.
                load.weight() <= (full - empty) / 3 * 2
                    && load.replicas.contains(&from)
                    && !load.replicas.contains(&to)
                    && self.racks_after(load, from, to) >= self.racks_after(load, from, from)
            };
            let best =
                self.loads.iter().enumerate().filter(helps).min_by_key(|(_, load)| load.weight().abs_diff((full - empty) / 2));
            Some((best?.0, from, to))
        })?;
        self.shift(at, from, to, format!("Broker {from} has {}, and broker {to} has {}.", self.usage(from), self.usage(to)));
        Some(())
    }

    /// Gives one partition another preferred leader.
    fn even_leaders(&mut self) -> Option<()> {
        let mut led: SortedMap<BrokerId, usize> = self.weights.keys().map(|broker| (*broker, 0)).collect();
        for first in self.loads.iter().filter_map(|load| load.replicas.first()) {
            led.entry(*first).and_modify(|count| *count += 1);
        }
        let choices = self.loads.iter().enumerate().flat_map(|(at, load)| (1..load.replicas.len()).map(move |place| (at, place)));
        let gains = choices.filter_map(|(at, place)| {
            let replicas = &self.loads[at].replicas;
            Some((led.get(&replicas[0])?.checked_sub(*led.get(&replicas[place])?)?, at, place))
        });
        let (_, at, place) = gains.max().filter(|(gain, ..)| *gain > 1)?;
        let mut target = self.loads[at].replicas.clone();
        let (from, to) = (target[0], target[place]);
        target.swap(0, place);
        self.plan(
            at,
            target,
            format!("Broker {from} is the preferred leader of {} partitions, and broker {to} of {}.", led[&from], led[&to]),
        );
        Some(())
    }

    fn usage(&self, broker: BrokerId) -> String {
        let here = || self.loads.iter().filter(|load| load.replicas.contains(&broker));
        format!("{} MB in {} replicas", here().map(|load| load.bytes).sum::<u64>() / 1_000_000, here().count())
    }

    /// In how many racks a partition is after a move, and its replicas in the fullest one. Greater is better.
    fn racks_after(&self, load: &Load, from: BrokerId, to: BrokerId) -> (usize, Reverse<usize>) {
        let brokers = load.replicas.iter().map(|broker| if *broker == from { to } else { *broker });
        let (count, fullest) = spread(brokers.filter_map(|broker| self.racks.get(&broker)?.as_ref()));
        (count, Reverse(fullest))
    }

    fn shift(&mut self, at: usize, from: BrokerId, to: BrokerId, reason: String) {
        let load = &self.loads[at];
        self.weights.entry(from).and_modify(|weight| *weight -= load.weight());
        self.weights.entry(to).and_modify(|weight| *weight += load.weight());
        self.plan(at, load.replicas.iter().map(|broker| if *broker == from { to } else { *broker }).collect(), reason);
    }

    fn plan(&mut self, at: usize, target: Vec<BrokerId>, reason: String) {
        let load = &mut self.loads[at];
        self.moves
            .entry(at)
            .or_insert_with(|| Move { from: load.clone(), target: Vec::new(), reason })
            .target
            .clone_from(&target);
        load.replicas = target;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Broker n is in the rack `racks[n]`. Each partition has 100 MB.
    fn planner(racks: &[&str], partitions: &[&[i32]]) -> Planner {
        let load = |(partition, replicas): (i32, &&[i32])| Load {
            topic: "t".into(),
            partition,
            replicas: replicas.iter().copied().map(BrokerId).collect(),
            bytes: 100_000_000,
        };
        let racks = (0..).map(BrokerId).zip(racks.iter().map(|rack| Some(rack.to_string()))).collect();
        Planner::new(racks, (0..).zip(partitions).map(load).collect())
    }

    fn targets(moves: &[Move]) -> Vec<Vec<i32>> {
        moves.iter().map(|planned| planned.target.iter().map(|broker| broker.0).collect()).collect()
    }

    #[test]
    fn a_new_broker_gets_its_share_and_an_even_cluster_stays() {
        let moves = planner(&["a", "a", "a"], &[&[0], &[0], &[0], &[1], &[1], &[1]]).balance(100);
        assert_eq!(targets(&moves), [[2], [2]]);
        assert_eq!(moves[1].reason, "Broker 1 has 300 MB in 3 replicas, and broker 2 has 0 MB in 0 replicas.");
        assert_eq!(planner(&["a", "a"], &[&[0], &[0], &[1]]).balance(100), []);
    }

    #[test]
    fn a_partition_keeps_its_racks() {
        assert_eq!(targets(&planner(&["a", "b", "a"], &[&[0, 1], &[1, 0]]).balance(100)), [[2, 1]]);
        let drained = planner(&["a", "b", "a", "b"], &[&[0, 1], &[3]]).drain(BrokerId(1));
        assert_eq!(targets(&drained.expect("there is room")), [[0, 3]], "although broker 2 is emptier");
    }

    #[test]
    fn no_rack_gets_or_keeps_a_majority() {
        let racks = ["a", "a", "b", "b", "c", "a", "c"];
        let drained = planner(&racks, &[&[0, 1, 2, 3, 4], &[6]]).drain(BrokerId(3));
        assert_eq!(targets(&drained.expect("there is room")), [[0, 1, 2, 6, 4]], "although broker 5 is emptier");
        assert_eq!(targets(&planner(&racks[..5], &[&[0, 1, 2]]).over_racks().balance(100)), [[0, 4, 2]]);
        assert_eq!(planner(&racks[..4], &[&[0, 1, 2]]).over_racks().balance(100), []);
    }

    #[test]
    fn a_broker_that_is_down_still_counts_in_its_rack() {
        let down = [(BrokerId(3), Some("a".to_owned()))];
        let moves = planner(&["a", "b", "c"], &[&[1, 2, 3], &[2, 1, 3]]).with_racks(down).over_racks().balance(100);
        assert_eq!(moves, []);
    }

    #[test]
    fn leaders_spread_without_a_copy() {
        assert_eq!(targets(&planner(&["a", "a"], &[&[0, 1], &[0, 1]]).balance(100)), [[1, 0]]);
    }

    #[test]
    fn a_drain_never_lowers_the_replication_factor() {
        assert!(planner(&["a", "a"], &[&[0, 1]]).drain(BrokerId(1)).is_err());
    }
}
