//! Generates *drills*: small simulations that each stress one mechanism of the brokers, such as compaction. A third of the random
//! seeds become drills.
//!
//! Ordinary simulations mix all faults and clients, so they seldom repeat one situation often enough to reach its rare states. A
//! *drill* is a simulation with few kinds of faults and operations, and many of each. Its numbers and times are random, and so is
//! every setting that it does not state. A drill knows nothing of the deliberate bugs that test the simulator.

mod compacted;
mod damage;
mod logs;
mod members;
mod processors;
mod racks;
mod shares;
mod streams;
mod tiered;
mod transactions;

use crate::dice::{Draw, Stream, draw};
use ottla_plan::{Plan, Setting};
use std::fmt::{Arguments, Write};

/// All drills. One more is one more function. A drill is here twice if it reaches its rarest state in few of its runs. Two
/// drills share a place if each reaches it in most runs.
const DRILLS: [fn(&mut Drill); 26] = [
    logs::compactions,
    |drill| match drill.heal_ms % 5 {
        0 => compacted::busy_move(drill),
        1 => compacted::deletions(drill),
        2 => compacted::idle_log(drill),
        _ => compacted::pieces(drill),
    },
    logs::misreads,
    damage::starts,
    |drill| if drill.heal_ms % 2 == 0 { damage::newest_entries(drill) } else { damage::archives(drill) },
    |drill| if drill.heal_ms % 2 == 0 { logs::searches(drill) } else { members::lost_news(drill) },
    logs::snapshots,
    logs::truncations,
    logs::truncations,
    members::slow_brokers,
    |drill| if drill.heal_ms % 2 == 0 { members::paused_candidates(drill) } else { members::late_founders(drill) },
    members::slow_elections,
    members::slow_elections,
    members::moves,
    members::late_requests,
    members::leaving_controller,
    members::lost_folder,
    members::slow_recovery,
    members::slow_recovery,
    transactions::late_frames,
    transactions::long_transactions,
    transactions::late_topic,
    transactions::changing_topics,
    logs::journals,
    streams::moving_tasks,
    processors::starved_brokers,
];
/// A seed draws one of so many places, about three for each drill. Another number would give most seeds another plan.
const PLACES: usize = 69;

/// Clients begin at this time, in milliseconds. The cluster has its leaders by then.
const READY_MS: u64 = 1_000;

/// A drill that is being written. All its times are in milliseconds.
struct Drill {
    dice: Draw,
    text: String,
    settings: Vec<(Setting, u64)>,
    /// Three in most drills.
    brokers: u64,
    heal_ms: u64,
    operations: u64,
}

/// The lines that the drill of a seed states. `None` if the seed is no drill.
pub(super) fn of(seed: u64) -> Option<Plan> {
    let mut dice = draw(seed, Stream::Swarm, &[200]);
    let write = DRILLS.get(dice.index(PLACES))?;
    Some(written(seed, dice, *write))
}

/// The drill of share groups, for some of the seeds that have no other one.
pub(super) fn of_share_groups(seed: u64) -> Option<Plan> {
    let mut dice = draw(seed, Stream::Workload, &[221]);
    dice.chance(1, 25).then(|| written(seed, dice, shares::busy_members))
}

/// The drill of tiered storage, for a seed that has no other one.
pub(super) fn of_tiered_storage(seed: u64) -> Plan {
    written(seed, draw(seed, Stream::Store, &[13]), tiered::deposed_leaders)
}

/// The last one of each so many seeds takes a rack away.
pub const RACK_SEEDS: u64 = 59;

/// The drill of such a seed.
pub(super) fn of_racks(seed: u64) -> Option<Plan> {
    (seed % RACK_SEEDS == RACK_SEEDS - 1).then(|| written(seed, draw(seed, Stream::Swarm, &[308]), racks::lost_rack))
}

fn written(seed: u64, mut dice: Draw, write: fn(&mut Drill)) -> Plan {
    let text = format!("ottla-plan 1\nseed {seed}\nset first_broker_id 0\n");
    let settings = vec![(Setting::Founders, u64::MAX), (Setting::Outdated, 0)];
    let mut drill = Drill { heal_ms: dice.between(4_000, 6_000), dice, text, settings, brokers: 3, operations: 0 };
    write(&mut drill);
    let Drill { heal_ms, brokers, .. } = drill;
    drill.line(format_args!("set brokers {brokers}\nheal {heal_ms}ms"));
    let mut plan = Plan::parse(&drill.text).expect("a drill writes a valid plan");
    plan.settings.extend(drill.settings);
    plan
}

impl Drill {
    fn line(&mut self, line: Arguments<'_>) {
        writeln!(self.text, "{line}").expect("a string takes all text");
    }

    /// Gives a setting a value from `low` to `high`.
    fn set(&mut self, setting: Setting, low: u64, high: u64) {
        self.settings.push((setting, self.dice.between(low, high)));
    }

    /// Adds a fault, unless the faults are over by then.
    fn fault(&mut self, at: u64, fault: Arguments<'_>) {
        if at < self.heal_ms {
            self.line(format_args!("at {at}ms {fault}"));
        }
    }

    /// Adds an operation, unless the faults are over by then. No two have the same dice.
    fn operation(&mut self, at: u64, client: u64, operation: Arguments<'_>) {
        self.operations += 1;
        let dice = self.operations << 6 | self.dice.below(64);
        self.fault(at, format_args!("client={client} {operation} dice={dice:x}"));
    }

    /// Times from `from` until the faults end, `gap` apart on average.
    fn times(&mut self, from: u64, gap: u64) -> Vec<u64> {
        let times = std::iter::successors(Some(from), |at| Some(at + self.dice.between(1, 2 * gap)));
        times.skip(1).take_while(|at| *at < self.heal_ms).collect()
    }

    /// A plain client that writes to all `partitions` of the topic `t0`, every `gap` on average.
    fn writer(&mut self, client: u64, partitions: u64, acks: &str, gap: u64, bytes_max: u64) {
        self.line(format_args!("client {client} plain timeout=300ms"));
        for at in self.times(READY_MS, gap) {
            let (partition, records) = (self.dice.below(partitions), self.dice.between(1, 2));
            let bytes = self.dice.between(8, bytes_max);
            let place = format!("topic=t0 partition={partition}");
            self.operation(at, client, format_args!("produce {place} acks={acks} records={records} bytes={bytes}"));
        }
    }

    /// Elections without pre-vote and check-quorum, and with short timeouts.
    fn quick_elections(&mut self) {
        self.set(Setting::RaftPreVote, 0, 0);
        self.set(Setting::RaftCheckQuorum, 0, 0);
        self.set(Setting::RaftTickMs, 40, 80);
        self.set(Setting::RaftElectionTicks, 3, 3);
    }

    /// The three brokers in random order.
    fn brokers(&mut self) -> [u64; 3] {
        let (first, step) = (self.dice.below(3), self.dice.between(1, 2));
        [0, 1, 2].map(|n| (first + n * step) % 3)
    }
}
