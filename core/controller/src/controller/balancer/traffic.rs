//! Plans the moves of the cluster's own balancer, which weighs traffic as well as disks.
//!
//! Each broker has six *burdens*. A move hands some of them from one broker to another, and must clearly lower the weighted sum of
//! the squares of all burdens. So with steady traffic, the balancer comes to rest. If no single step helps, it tries a worse one
//! with several that follow, as when a busy partition is traded for some quiet ones.

use super::{Move, Planner};
use crate::ids::BrokerId;
use crate::sorted::SortedMap;
use core::array::from_fn;

/// The name and the weight of each burden, and the part of it by which two brokers may differ. The first [`RATES`] are bytes per second.
const BURDENS: [(&str, i128, i128); 6] = [
    ("bytes from producers", 64, 10),
    ("bytes to consumers", 64, 10),
    ("writes", 16, 6),
    ("stored bytes", 16, 6),
    ("leaders", 1, 6),
    ("replicas", 1, 6),
];
/// A replica counts with the bytes that it gets in so many seconds, or a young cluster would move again as it grows.
const GROWTH_SECONDS: i128 = 3_600;
/// So many worse steps are tried, each with so many that follow.
const DETOURS: usize = 4;
const DETOUR_STEPS: usize = 8;
const RATES: usize = 3;
/// Less traffic than this in the whole cluster is not worth a move.
const RATE_MIN: i128 = 100_000;
/// Burdens count in these parts of their sum over all brokers.
const WHOLE: i128 = 1 << 24;
/// One step weighs about so many moves. In a large cluster, each plan looks at other partitions.
const CHOICES_MAX: usize = 10_000;

type Burdens = [i128; BURDENS.len()];

/// The traffic of a partition, and the changes that the balancer may make to it.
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

/// The planner remembers the load at which it came to rest, so that noise alone starts no move.
#[derive(Debug, Default)]
pub struct History {
    plans: usize,
    /// So many of the last ones had no move.
    empty_plans: usize,
    /// Each broker's part of each burden before these, and how many partitions were free to change.
    parts: Vec<i128>,
    free: usize,
}

/// A plan in the making.
#[derive(Clone)]
struct Search<'a> {
    planner: Planner,
    usage: &'a [Usage],
    brokers: SortedMap<BrokerId, Burdens>,
    /// 0 for a burden that does not count.
    totals: Burdens,
    /// The partitions that this plan looks at.
    chosen: Vec<usize>,
}

impl Search<'_> {
    fn handed(&self, step: &Step) -> Burdens {
        self.planner.burdens(step.at, self.usage, step.moves_replica, step.moves_leader)
    }

    fn steps(&self) -> impl Iterator<Item = Step> {
        self.chosen.iter().flat_map(|at| self.planner.steps(*at))
    }

    fn take(&mut self, step @ Step { at, from, to, .. }: Step, kind: usize) {
        let (handed, [more, less]) =
            (self.handed(&step), [from, to].map(|broker| 100 * self.brokers[&broker][kind] / self.totals[kind]));
        for (broker, sign) in [(from, -1), (to, 1)] {
            self.brokers.entry(broker).and_modify(|sum| *sum = from_fn(|kind| sum[kind] + sign * handed[kind]));
        }
        let swapped =
            |broker: &BrokerId| [(from, to), (to, from)].iter().find(|(old, _)| old == broker).map_or(*broker, |(_, new)| *new);
        let reason = format!("Broker {from} has {more} % of the {}, and broker {to} has {less} %.", BURDENS[kind].0);
        self.planner.plan(at, self.planner.loads[at].replicas.iter().map(swapped).collect(), reason);
    }

    /// Takes the best step, at most so often.
    fn descend(&mut self, steps_max: usize) {
        for _ in 0..steps_max {
            let useful = self.steps().filter_map(|step| {
                Some((step, gain(&self.brokers[&step.from], &self.brokers[&step.to], &self.handed(&step), &self.totals)?))
            });
            // A new leader costs no copy.
            let best = useful
                .filter(|(step, _)| self.planner.allows(step, self.usage[step.at]))
                .max_by_key(|(step, (gain, _))| if step.moves_replica { *gain } else { 2 * gain });
            let Some((step, (_, kind))) = best else { return };
            self.take(step, kind);
        }
    }

    fn squares(&self) -> i128 {
        let square =
            |own: &Burdens, kind: usize| BURDENS[kind].1 * (own[kind] * WHOLE).checked_div(self.totals[kind]).unwrap_or(0).pow(2);
        self.brokers.values().flat_map(|own| (0..BURDENS.len()).map(move |kind| square(own, kind))).sum()
    }

    /// The largest burden of this kind, and its distance from the smallest.
    fn range(&self, kind: usize) -> (i128, i128) {
        let all = || self.brokers.values().map(|own| own[kind]);
        all().max().zip(all().min()).map_or((0, 0), |(high, low)| (high, high - low))
    }

    /// Begins with the smallest partitions of the busiest broker. The result must be clearly more even.
    fn detour(&self, kind: usize) -> Option<Self> {
        let (high, gap) = Some(self.range(kind)).filter(|(high, gap)| self.totals[kind] > 0 && 7 * gap > *high)?;
        let is_worth = |step: &Step| self.brokers[&step.from][kind] == high && 4 * self.handed(step)[kind] > gap;
        let mut firsts =
            Vec::from_iter(self.steps().filter(|step| is_worth(step) && self.planner.allows(step, self.usage[step.at])));
        firsts.sort_by_key(|step| (self.handed(step)[kind], step.moves_replica));
        firsts.into_iter().take(DETOURS).find_map(|first| {
            let mut tried = self.clone();
            tried.chosen.retain(|at| *at != first.at);
            tried.take(first, kind);
            tried.descend(DETOUR_STEPS);
            (4 * tried.range(kind).1 <= 3 * gap && tried.squares() < self.squares()).then_some(tried)
        })
    }
}

impl Planner {
    /// Evens out traffic, disks and leaders in at most so many steps, or one detour.
    /// `usage` has an entry for each partition.
    #[must_use]
    pub fn balance_traffic(self, usage: &[Usage], steps_max: usize, history: &mut History) -> Vec<Move> {
        let mut brokers: SortedMap<BrokerId, Burdens> = self.weights.keys().map(|broker| (*broker, Burdens::default())).collect();
        for (at, load) in self.loads.iter().enumerate() {
            for (place, broker) in load.replicas.iter().enumerate() {
                let own = self.burdens(at, usage, true, place == 0);
                brokers.entry(*broker).and_modify(|sum| *sum = from_fn(|kind| sum[kind] + own[kind]));
            }
        }
        let totals: Burdens = from_fn(|kind| brokers.values().map(|own| own[kind]).sum());
        let totals: Burdens = from_fn(|kind| if kind < RATES && totals[kind] < RATE_MIN { 0 } else { totals[kind] });
        let stride =
            (self.loads.iter().map(|load| load.replicas.len()).sum::<usize>() * brokers.len()).div_ceil(CHOICES_MAX).max(1);
        let parts = Vec::from_iter(
            brokers.values().flat_map(|own| own.iter().zip(totals).map(|(own, all)| (own * WHOLE).checked_div(all).unwrap_or(0))),
        );
        let free = usage
            .iter()
            .map(|it| usize::from(it.may_reorder) + usize::from(it.may_move) + usize::from(!it.has_leader_rack))
            .sum();
        let is_near = |(now, then): (&i128, &i128)| 20 * (now - then).abs() <= *then;
        if (parts.len(), free) != (history.parts.len(), history.free) || !parts.iter().zip(&history.parts).all(is_near) {
            (history.parts, history.free, history.empty_plans) = (parts, free, 0);
        } else if history.empty_plans >= stride {
            return Vec::new();
        }
        history.plans += 1;
        let chosen = (history.plans % stride..self.loads.len()).step_by(stride).collect();
        let mut search = Search { planner: self, usage, brokers, totals, chosen };
        search.descend(steps_max);
        // Many partitions allow steps that are fine enough.
        let detour = (stride == 1 && search.planner.moves.is_empty()).then(|| search.detour(0).or_else(|| search.detour(1)));
        let moves = detour.flatten().unwrap_or(search).planner.moves;
        history.empty_plans += 1;
        if !moves.is_empty() {
            history.parts.clear();
        }
        moves.into_values().filter(|planned| planned.from.replicas != planned.target).collect()
    }

    fn burdens(&self, at: usize, usage: &[Usage], of_replica: bool, of_leader: bool) -> Burdens {
        let ([bytes_in, bytes_out], replica, leader) =
            (usage[at].rates.map(i128::from), i128::from(of_replica), i128::from(of_leader));
        [
            leader * bytes_in,
            leader * bytes_out,
            replica * bytes_in,
            replica * (i128::from(self.loads[at].weight()) + GROWTH_SECONDS * bytes_in),
            leader,
            replica,
        ]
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
    let uneven = (0..BURDENS.len()).filter(|kind| (from[*kind] - to[*kind]) * BURDENS[*kind].2 > from[*kind]);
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
    /// Its last partition is pinned.
    /// Returns the replicas at rest, and the bytes that each broker gets from producers.
    fn settle(racks: [&str; 4], factor: i32, rule: Usage, (seed, pinned): (u64, u64)) -> (Vec<Load>, [u64; 4]) {
        let rate = |load: &Load| {
            if load.partition == 30 {
                pinned
            } else if load.partition % 3 == 0 {
                800_000 - pinned / 10
            } else {
                100_000
            }
        };
        let replicas = |partition: i32| (0..factor).map(|place| BrokerId((partition + place) % 3)).collect();
        let mut loads =
            Vec::from_iter((0..31).map(|at| Load { topic: "t".into(), partition: at, replicas: replicas(at), bytes: 0 }));
        let mut history = History::default();
        for round in 0..40 {
            let noisy = |(at, load)| Usage {
                rates: [rate(load) / 100 * (98 + keyed_below(seed, &[at, round], 5)); 2],
                ..if at == 30 { Usage::default() } else { rule }
            };
            let usage = Vec::from_iter((0..).zip(&loads).map(noisy));
            let racks = (0..).map(BrokerId).zip(racks.map(|rack| Some(rack.to_owned()))).collect();
            for planned in Planner::new(racks, loads.clone()).balance_traffic(&usage, 4, &mut history) {
                assert!(round < 20, "it does not come to rest: {planned:?}");
                loads[usize::try_from(planned.from.partition).expect("positive")].replicas = planned.target;
            }
        }
        let led = [0, 1, 2, 3].map(|id| loads.iter().filter(|load| load.replicas[0] == BrokerId(id)).map(rate).sum());
        (loads, led)
    }

    #[test]
    fn traffic_ends_within_a_fifth_and_then_nothing_moves() {
        for (factor, seed) in (1..=3).flat_map(|factor| (0..12).map(move |seed| (factor, seed))) {
            let (_, mut led) = settle(["a"; 4], factor, FREE, (seed, seed % 2 * 1_000_000));
            led.sort_unstable();
            assert!(5 * led[3] <= 6 * led[0], "{factor} replicas, seed {seed}: {led:?}");
        }
    }

    #[test]
    fn racks_and_fixed_partitions_are_respected() {
        let racks = ["a", "b", "c", "a"];
        assert_eq!(settle(racks, 3, Usage::default(), (0, 0)).1, [8_000_000, 1_000_000, 1_000_000, 0]);
        let (loads, led) = settle(racks, 3, Usage { has_leader_rack: true, ..FREE }, (0, 0));
        assert_eq!(led, [4_000_000, 1_000_000, 1_000_000, 4_000_000]);
        assert!(loads.iter().all(|load| load.replicas.contains(&BrokerId(1)) && load.replicas.contains(&BrokerId(2))));
    }
}
