//! Plans the moves of the cluster's own balancer, which weighs traffic as well as disks.
//!
//! Each broker has five *burdens*. A move hands some of them from one broker to another, and must clearly lower the weighted sum of
//! the squares of all burdens. So with steady traffic, the balancer comes to rest.

use super::{Move, Planner, TOLERANCE};
use crate::ids::BrokerId;
use crate::sorted::SortedMap;
use core::array::from_fn;

/// The name and the weight of each burden. The first [`RATES`] are bytes per second.
const BURDENS: [(&str, i128); 5] =
    [("bytes from producers", 64), ("bytes to consumers", 64), ("writes", 16), ("stored bytes", 16), ("leaders", 1)];
const RATES: usize = 3;
/// Less traffic than this in the whole cluster is not worth a move.
const RATE_MIN: i128 = 100_000;
/// Burdens count in these parts of their sum over all brokers.
const WHOLE: i128 = 1 << 24;
/// One step weighs about so many moves. In a large cluster, each plan looks at other partitions.
const CHOICES_MAX: usize = 10_000;

type Burdens = [i128; BURDENS.len()];

/// What the balancer knows of a partition beside its size.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
#[non_exhaustive]
pub struct Usage {
    /// Bytes per second from producers, and to consumers.
    pub rates: [u64; 2],
    /// Whether it may get another preferred leader.
    pub may_reorder: bool,
    /// Whether it may get other replicas.
    pub may_move: bool,
    /// Whether its leader must stay in its rack.
    pub has_leader_rack: bool,
}

/// One broker hands a partition's replica, its leadership or both to another.
#[derive(Clone, Copy)]
struct Step {
    at: usize,
    from: BrokerId,
    to: BrokerId,
    moves_replica: bool,
    moves_leader: bool,
}

impl Planner {
    /// Evens out traffic, disks and leaders in at most so many steps. `usage` has an entry for each partition. `round` counts the plans.
    #[must_use]
    pub fn balance_traffic(mut self, usage: &[Usage], steps_max: usize, round: usize) -> Vec<Move> {
        let mut brokers: SortedMap<BrokerId, Burdens> = self.weights.keys().map(|broker| (*broker, Burdens::default())).collect();
        for (at, load) in self.loads.iter().enumerate() {
            for (place, broker) in load.replicas.iter().enumerate() {
                let own = self.burdens(at, usage, true, place == 0);
                brokers.entry(*broker).and_modify(|sum| *sum = from_fn(|kind| sum[kind] + own[kind]));
            }
        }
        let totals: Burdens = from_fn(|kind| brokers.values().map(|own| own[kind]).sum());
        let totals = from_fn(|kind| if kind < RATES && totals[kind] < RATE_MIN { 0 } else { totals[kind] });
        let stride =
            (self.loads.iter().map(|load| load.replicas.len()).sum::<usize>() * brokers.len()).div_ceil(CHOICES_MAX).max(1);
        for _ in 0..steps_max {
            let handed = |step: &Step| self.burdens(step.at, usage, step.moves_replica, step.moves_leader);
            let steps = (round % stride..self.loads.len()).step_by(stride).flat_map(|at| self.steps(at));
            let useful =
                steps.filter_map(|step| Some((step, gain(&brokers[&step.from], &brokers[&step.to], &handed(&step), &totals)?)));
            // A new leader costs no copy.
            let best = useful
                .filter(|(step, _)| self.allows(step, usage[step.at]))
                .max_by_key(|(step, (gain, _))| if step.moves_replica { *gain } else { 2 * gain });
            let Some((step @ Step { at, from, to, .. }, (_, kind))) = best else { break };
            let (handed, [more, less]) = (handed(&step), [from, to].map(|broker| 100 * brokers[&broker][kind] / totals[kind]));
            for (broker, sign) in [(from, -1), (to, 1)] {
                brokers.entry(broker).and_modify(|sum| *sum = from_fn(|kind| sum[kind] + sign * handed[kind]));
            }
            let swapped = |broker: &BrokerId| {
                if *broker == from {
                    to
                } else if *broker == to {
                    from
                } else {
                    *broker
                }
            };
            let reason = format!("Broker {from} has {more} % of the {}, and broker {to} has {less} %.", BURDENS[kind].0);
            self.plan(at, self.loads[at].replicas.iter().map(swapped).collect(), reason);
        }
        self.moves.into_values().filter(|planned| planned.from.replicas != planned.target).collect()
    }

    fn burdens(&self, at: usize, usage: &[Usage], of_replica: bool, of_leader: bool) -> Burdens {
        let ([bytes_in, bytes_out], replica, leader) =
            (usage[at].rates.map(i128::from), i128::from(of_replica), i128::from(of_leader));
        [leader * bytes_in, leader * bytes_out, replica * bytes_in, replica * i128::from(self.loads[at].weight()), leader]
    }

    fn steps(&self, at: usize) -> impl Iterator<Item = Step> {
        let replicas = &self.loads[at].replicas;
        let givers = replicas.iter().copied().filter(|from| self.weights.contains_key(from));
        let pairs = givers.flat_map(|from| self.weights.keys().map(move |to| (from, *to))).filter(|(from, to)| from != to);
        pairs.map(move |(from, to)| Step {
            at,
            from,
            to,
            moves_replica: !replicas.contains(&to),
            moves_leader: from == replicas[0],
        })
    }

    fn allows(&self, &Step { at, from, to, moves_replica, moves_leader }: &Step, usage: Usage) -> bool {
        let keeps_racks = || self.racks_after(&self.loads[at], from, to) >= self.racks_after(&self.loads[at], from, from);
        (if moves_replica { usage.may_move && keeps_racks() } else { usage.may_reorder })
            && !(moves_leader && usage.has_leader_rack && self.racks[&from] != self.racks[&to])
    }
}

/// How much a step helps, and the uneven burden that it helps most. `None` if it is not worth it.
fn gain(from: &Burdens, to: &Burdens, handed: &Burdens, totals: &Burdens) -> Option<(i128, usize)> {
    let gain = |kind: usize| {
        let part = |amount: i128| (amount * WHOLE).checked_div(totals[kind]).unwrap_or(0);
        // The squares fall by more, with 2 for the 3. A step that nearly swaps the burdens would be undone by the next measurement.
        BURDENS[kind].1 * part(handed[kind]) * part(2 * (from[kind] - to[kind]) - 3 * handed[kind])
    };
    let uneven = (0..BURDENS.len()).filter(|kind| (from[*kind] - to[*kind]) * i128::from(TOLERANCE) > from[*kind]);
    let cause = uneven.filter(|kind| gain(*kind) > 0).max_by_key(|kind| gain(*kind))?;
    Some(((0..BURDENS.len()).map(gain).sum(), cause)).filter(|(sum, _)| *sum > 0)
}

#[cfg(test)]
mod tests {
    use super::super::Load;
    use super::*;
    use crate::random::keyed_below;

    const FREE: Usage = Usage { rates: [0; 2], may_reorder: true, may_move: true, has_leader_rack: false };

    /// Broker 0 leads the partitions with 80 % of the traffic, and broker 3 is new. Each plan sees rates that are off by up to 2 %.
    /// Returns the replicas at rest, and the bytes that each broker gets from producers.
    fn settle(racks: [&str; 4], factor: i32, rule: Usage) -> (Vec<Load>, [u64; 4]) {
        let rate = |load: &Load| if load.partition % 3 == 0 { 800_000 } else { 100_000 };
        let replicas = |partition: i32| (0..factor).map(|place| BrokerId((partition + place) % 3)).collect();
        let mut loads =
            Vec::from_iter((0..30).map(|at| Load { topic: "t".into(), partition: at, replicas: replicas(at), bytes: 0 }));
        for round in 0..100 {
            let noisy = |(at, load)| Usage { rates: [rate(load) / 100 * (98 + keyed_below(1, &[at, round], 5)); 2], ..rule };
            let usage = Vec::from_iter((0..).zip(&loads).map(noisy));
            let racks = (0..).map(BrokerId).zip(racks.map(|rack| Some(rack.to_owned()))).collect();
            for planned in Planner::new(racks, loads.clone()).balance_traffic(&usage, 4, 0) {
                assert!(round < 30, "it does not come to rest: {planned:?}");
                loads[usize::try_from(planned.from.partition).expect("positive")].replicas = planned.target;
            }
        }
        let led = [0, 1, 2, 3].map(|id| loads.iter().filter(|load| load.replicas[0] == BrokerId(id)).map(rate).sum());
        (loads, led)
    }

    #[test]
    fn traffic_ends_within_a_fifth_and_then_nothing_moves() {
        for factor in 1..=3 {
            let (_, mut led) = settle(["a"; 4], factor, FREE);
            led.sort_unstable();
            assert!(5 * led[3] <= 6 * led[0], "{factor} replicas: {led:?}");
        }
    }

    #[test]
    fn racks_and_fixed_partitions_are_respected() {
        let racks = ["a", "b", "c", "a"];
        assert_eq!(settle(racks, 3, Usage::default()).1, [8_000_000, 1_000_000, 1_000_000, 0]);
        let (loads, led) = settle(racks, 3, Usage { has_leader_rack: true, ..FREE });
        assert_eq!(led, [4_000_000, 1_000_000, 1_000_000, 4_000_000]);
        assert!(loads.iter().all(|load| load.replicas.contains(&BrokerId(1)) && load.replicas.contains(&BrokerId(2))));
    }
}
