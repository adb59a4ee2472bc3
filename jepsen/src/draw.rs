//! Generates random plans from a seed. A plan is the text that lists the faults and client operations of one test round against
//! real brokers. Ottla's simulator can run the same plans.
//!
//! The generator picks the kinds of faults from one shuffled list for all test rounds, so every kind occurs once before any
//! occurs twice. It generates only faults that Ottla guarantees to survive. So a round destroys or damages at most one disk or rack, and
//! never moves a clock so far that records expire or are rejected.

use crate::dice::Dice;
use crate::workload;
use clap::ValueEnum;
use ottla_plan::time::SECOND;
use ottla_plan::{CrashKind, End, Fault, FaultKind, Plan, Setting};

const MS: u64 = 1_000;
/// The largest cluster that is drawn.
pub const BROKERS_MAX: u32 = 5;
/// Rounds that share a cluster. Then the next cluster has the other size.
const ROUNDS_PER_CLUSTER: u64 = 4;

/// A family of faults.
#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
pub enum Family {
    /// SIGKILL of a broker, of a leader, or of all brokers.
    Kill,
    /// SIGTERM.
    Stop,
    /// SIGSTOP.
    Pause,
    /// Cuts between brokers: one way, one link, one broker, two sides, a bridge, a ring.
    Partition,
    /// Slow, lossy and narrow links.
    Link,
    /// Cuts and resets between the clients and a broker.
    Client,
    /// Jumps of the wall clock.
    Clock,
    /// Slow and hanging disks.
    Disk,
    /// Full disks.
    Full,
    /// Disks whose writes and fsyncs fail.
    Fsync,
    /// Power cuts of a broker, of a leader, or of all brokers while their disks are slow.
    Power,
    /// Lost disks.
    Wipe,
    /// Flipped bits and cleared sectors in the segments of one broker.
    Damage,
    /// Racks that are far apart, cut off or destroyed. It changes the cluster, so only `--sites` chooses it.
    #[value(skip)]
    Rack,
    /// No faults.
    None,
}

/// The random values from which a card makes its faults.
struct Hand {
    /// All brokers, shuffled.
    order: Vec<usize>,
    a: usize,
    b: usize,
    client: usize,
    /// The length of the fault.
    us: u64,
    dice: Dice,
}

/// A family, the least number of brokers, and faults with their times after the card's.
type Card = (Family, usize, fn(&mut Hand) -> Vec<(u64, FaultKind)>);

fn now(kind: FaultKind) -> Vec<(u64, FaultKind)> {
    vec![(0, kind)]
}

const DECK: &[Card] = &[
    (Family::Kill, 3, |h| now(FaultKind::Crash { node: h.a, kind: CrashKind::Kill, down_us: h.us / 2 })),
    (Family::Kill, 3, |h| now(FaultKind::CrashLeader { kind: CrashKind::Kill, down_us: h.us / 2, pick: h.dice.below(256) })),
    (Family::Kill, 3, |h| now(FaultKind::CrashAll { kind: CrashKind::Kill, down_us: h.us / 4 })),
    (Family::Stop, 3, |h| now(FaultKind::Stop { node: h.a, down_us: h.us / 2 })),
    (Family::Pause, 3, |h| now(FaultKind::Pause { node: h.a, us: h.us })),
    (Family::Pause, 3, |h| now(FaultKind::PauseLeader { us: h.us, pick: h.dice.below(256) })),
    (Family::Partition, 3, |h| now(FaultKind::CutOneWay { from: h.a, to: h.b, us: h.us })),
    (Family::Partition, 3, |h| now(FaultKind::CutLink { a: h.a, b: h.b, us: h.us })),
    (Family::Partition, 3, |h| {
        // Half of the time, the broker loses its clients, too.
        let clients = h.dice.chance(50).then_some((0, FaultKind::CutClient { client: h.client, node: h.a, us: h.us }));
        now(FaultKind::Isolate { node: h.a, us: h.us }).into_iter().chain(clients).collect()
    }),
    (Family::Partition, 3, |h| now(FaultKind::IsolateLeader { us: h.us, pick: h.dice.below(256) })),
    (Family::Partition, 3, |h| now(FaultKind::IsolateController { us: h.us })),
    (Family::Partition, 3, |h| now(FaultKind::PairLeader { us: h.us, pick: h.dice.below(256) })),
    (Family::Partition, 3, |h| now(FaultKind::Split { side: h.order[..h.order.len() / 2].to_vec(), us: h.us })),
    (Family::Partition, 3, |h| now(FaultKind::Bridge { node: h.a, side: h.order[1..=h.order.len() / 2].to_vec(), us: h.us })),
    (Family::Partition, 5, |h| now(FaultKind::Ring { order: h.order.clone(), us: h.us })),
    (Family::Partition, 3, |h| {
        let swizzle = |node| FaultKind::Swizzle { node, us: h.us / 2 };
        vec![(0, FaultKind::Swizzle { node: h.a, us: h.us }), (h.us / 4, swizzle(h.b))]
    }),
    (Family::Link, 3, |h| now(FaultKind::LossyLink { from: h.a, to: h.b, us: h.us, ppm: h.dice.between(10, 50) * 10_000 })),
    (Family::Link, 3, |h| {
        now(FaultKind::SlowLink { from: End::Broker(h.a), to: h.other_end(), us: h.us, extra_us: h.dice.between(20, 800) * MS })
    }),
    (Family::Link, 3, |h| {
        let (bytes_per_s, queue_bytes) = (h.dice.between(2, 50) * 1_000, h.dice.between(10, 60) * 1_000);
        now(FaultKind::NarrowLink { from: End::Broker(h.a), to: h.other_end(), us: h.us, bytes_per_s, queue_bytes })
    }),
    (Family::Client, 3, |h| now(FaultKind::CutClient { client: h.client, node: h.a, us: h.us })),
    (Family::Client, 3, |h| now(FaultKind::CutClientOneWay { client: h.client, node: h.a, to_broker: true, us: h.us })),
    (Family::Client, 3, |h| {
        // The broker appends all batches that are in flight, and the producers must send each of them again.
        let lose = FaultKind::CutClientOneWay { client: h.client, node: h.a, to_broker: false, us: 1_600 * MS };
        vec![(0, lose), (1_500 * MS, FaultKind::Reset { client: h.client, node: h.a })]
    }),
    (Family::Clock, 3, |h| {
        let ms = h.dice.between(5, 600).cast_signed() * 1_000;
        now(FaultKind::StepWall { node: h.a, ms: if h.dice.chance(50) { ms } else { -ms } })
    }),
    (Family::Disk, 3, |h| now(FaultKind::SlowDisk { node: h.a, us: h.us, extra_us: h.dice.between(20, 400) * MS })),
    (Family::Disk, 3, |h| now(FaultKind::HangDisk { node: h.a, us: h.us })),
    (Family::Full, 3, |h| now(FaultKind::FillDisk { node: h.a, us: h.us.max(3 * SECOND), is_nearly: h.dice.chance(20) })),
    (Family::Fsync, 3, |h| now(FaultKind::FailSync { node: h.a })),
    (Family::Power, 3, |h| now(FaultKind::Crash { node: h.a, kind: CrashKind::PowerCut, down_us: h.us / 2 })),
    (Family::Power, 3, |h| now(FaultKind::CrashLeader { kind: CrashKind::PowerCut, down_us: h.us / 2, pick: h.dice.below(256) })),
    (Family::Power, 3, |h| {
        // With slow disks, the cut finds records that are written and not yet fsynced.
        let slow = h.order.iter().map(|node| (0, FaultKind::SlowDisk { node: *node, us: 1_200 * MS, extra_us: 200 * MS }));
        slow.chain([(SECOND, FaultKind::CrashAll { kind: CrashKind::PowerCut, down_us: h.us / 4 })]).collect()
    }),
    (Family::Wipe, 3, |h| now(FaultKind::Wipe { node: h.a, down_us: h.us / 2 })),
    (Family::Damage, 3, |h| {
        (1..=5).map(|step| (step * 6 * SECOND, FaultKind::RotLive { node: h.a, pick: h.dice.below(256) })).collect()
    }),
    (Family::Rack, 3, |h| now(FaultKind::IsolateRack { node: h.a, us: h.us })),
];

impl Hand {
    fn new(plan: &Plan, mut dice: Dice) -> Hand {
        let mut order: Vec<usize> = (0..plan.brokers()).collect();
        dice.shuffle(&mut order);
        let client = if plan.clients.is_empty() { 0 } else { dice.pick(&plan.clients).id };
        // Most faults outlast an election. Some outlast a broker's session at the controller, too.
        let us = if dice.chance(12) { dice.between(90, 130) } else { dice.between(5, 45) } * 100 * MS;
        Hand { a: order[0], b: order[1], order, client, us, dice }
    }

    fn other_end(&mut self) -> End {
        if self.dice.chance(30) { End::Client(self.client) } else { End::Broker(self.b) }
    }
}

/// The plans of a seed. The iterator has no end.
pub struct Draw {
    seconds: u64,
    families: Vec<Family>,
    workloads: Vec<workload::Kind>,
    dice: Dice,
    /// The places in [`DECK`] of the cards that are left.
    deck: Vec<usize>,
    round: u64,
}

impl Draw {
    /// Rounds of this length, with these faults and workloads.
    pub fn new(seed: u64, seconds: u64, families: &[Family], workloads: &[workload::Kind]) -> Draw {
        Draw {
            seconds,
            families: families.to_vec(),
            workloads: workloads.to_vec(),
            dice: Dice::new(seed),
            deck: Vec::new(),
            round: 0,
        }
    }

    /// Every other round destroys a rack. That is its first fault, because `what-if` seldom calls it safe during another one.
    fn add_racks(&self, plan: &mut Plan, dice: &mut Dice) {
        plan.set(Setting::Racks, 3);
        plan.set(Setting::RacksDelay, dice.between(1, 50) * MS);
        plan.set(Setting::RacksRate, dice.between(1, 10) * 1_000_000);
        let Hand { a: node, us, .. } = Hand::new(plan, Dice::new(dice.next()));
        let kind =
            if self.round.is_multiple_of(2) { FaultKind::LoseRack { node, us } } else { FaultKind::IsolateRack { node, us } };
        plan.faults.push(Fault { at: plan.heal_at / 4, kind });
    }

    fn add_faults(&mut self, plan: &mut Plan, dice: &mut Dice) {
        let mut at = plan.faults.last().map_or(0, |fault| fault.at) + dice.between(20, 40) * 100 * MS;
        while at + 2 * SECOND <= plan.heal_at {
            let Some(card) = self.take_card(plan, dice) else { return };
            let faults = DECK[card].2(&mut Hand::new(plan, Dice::new(dice.next())));
            let heal_at = plan.heal_at;
            plan.faults.extend(faults.into_iter().map(|(after, kind)| Fault { at: (at + after).min(heal_at), kind }));
            at += dice.between(15, 40) * 100 * MS;
        }
    }

    /// The next card that fits the plan. Shuffles the used cards back in when none is left.
    fn take_card(&mut self, plan: &Plan, dice: &mut Dice) -> Option<usize> {
        let has_loss = plan.faults.iter().any(|fault| fault.kind.is_loss() || fault.kind.is_damage());
        let fits = |card: &usize| {
            DECK[*card].1 <= plan.brokers() && !(has_loss && matches!(DECK[*card].0, Family::Wipe | Family::Damage))
        };
        if !self.deck.iter().any(fits) {
            let is_used = |card: &usize| self.families.contains(&DECK[*card].0) && !self.deck.contains(card);
            let mut used: Vec<usize> = (0..DECK.len()).filter(is_used).collect();
            dice.shuffle(&mut used);
            // Damage goes on beside the other faults, and leaves the lost disk to the next round.
            used.sort_by_key(|card| DECK[*card].0 != Family::Damage);
            self.deck.append(&mut used);
        }
        self.deck.iter().position(fits).map(|place| self.deck.remove(place))
    }
}

impl Iterator for Draw {
    type Item = Plan;

    fn next(&mut self) -> Option<Plan> {
        let mut plan = Plan { seed: self.dice.next() >> 32, heal_at: self.seconds * SECOND, ..Plan::default() };
        // Only the first round has the first cluster, so that a short run meets both sizes.
        let is_large = self.round.div_ceil(ROUNDS_PER_CLUSTER) % 2 == 1;
        plan.set(Setting::Brokers, if is_large { BROKERS_MAX.into() } else { 3 });
        plan.configs.insert("min.insync.replicas".to_string(), "2".to_string());
        let (mut clients, mut faults) = (Dice::new(self.dice.next()), Dice::new(self.dice.next()));
        workload::draw(&mut clients, self.seconds, &self.workloads, &mut plan);
        if self.families.contains(&Family::Rack) {
            self.add_racks(&mut plan, &mut faults);
        }
        self.add_faults(&mut plan, &mut faults);
        plan.sort();
        self.round += 1;
        Some(plan)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::strike::{Strike, name_of};
    use std::collections::BTreeSet;

    fn rounds(seed: u64, count: usize) -> Vec<Plan> {
        Draw::new(seed, 60, Family::value_variants(), workload::Kind::value_variants()).take(count).collect()
    }

    fn rounds_in_sites() -> impl Iterator<Item = Plan> {
        Draw::new(1, 60, &[Family::Rack, Family::Wipe, Family::Damage], &[]).take(4)
    }

    #[test]
    fn rounds_in_sites_destroy_and_cut_off_a_distant_rack_in_turn() {
        let firsts: Vec<String> = rounds_in_sites().map(|plan| name_of(&plan.faults[0].kind)).collect();
        assert_eq!(firsts, ["lose-rack", "isolate-rack", "lose-rack", "isolate-rack"]);
        assert!(rounds_in_sites().all(|plan| plan.get(Setting::Racks) == 3 && plan.get(Setting::RacksDelay) > 0));
        assert_eq!(rounds(1, 1)[0].get(Setting::Racks), 0);
    }

    #[test]
    fn drawn_plans_can_be_read_and_real_brokers_can_get_all_their_faults() {
        for plan in rounds(1, 6).into_iter().chain(rounds_in_sites()) {
            assert_eq!(Plan::parse(&plan.to_string()).as_ref(), Ok(&plan));
            assert!(
                plan.faults
                    .iter()
                    .all(|fault| Strike::of(&fault.kind.clone().with_broker(plan.brokers(), |_| 0, || 0), &plan).is_ok())
            );
            assert!(plan.faults.iter().filter(|fault| fault.kind.is_loss()).count() <= 1);
        }
    }

    #[test]
    fn two_rounds_have_every_kind_of_fault() {
        let kinds = |plans: Vec<Plan>| plans.iter().flat_map(|plan| &plan.faults).map(|fault| name_of(&fault.kind)).collect();
        let all: BTreeSet<String> = kinds(rounds(0, 6));
        for seed in 1..10 {
            assert_eq!(kinds(rounds(seed, 2)), all, "seed {seed}");
        }
    }
}
