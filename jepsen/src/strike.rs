//! Translates each fault of a plan (the text that lists a test's faults and client operations) into a *strike*. A strike is an action
//! against real brokers, such as SIGKILL. A new kind of fault needs one more match arm here.
//!
//! A parsed fault names a broker by its position in the cluster, counted from 0. The real broker at position 0 always has the id
//! 1, even if the test's setting `first_broker_id` says otherwise.

use crate::broker::Ending;
use crate::cluster::RESERVE_BYTES;
use crate::disk::Health;
use crate::lab::Lab;
use crate::network::{CLIENTS, Effect, End};
use crate::racks;
use ottla_plan::{CrashKind, FaultKind, Plan, Statement};
use std::time::Duration;

/// A reset hits the connections that send a packet within this time.
const RESET_US: u64 = 500_000;
/// A broker whose disk fails has so long to notice it. Then it loses power.
const FAILURE_US: u64 = 10_000_000;

/// An action against real brokers.
#[derive(Clone, Debug)]
pub enum Strike {
    Crash(End, Ending),
    CrashAll(Ending),
    /// With all brokers of the rack.
    LoseRack(Vec<End>),
    Pause(End),
    Jump(End, i64),
    /// Each link is one direction.
    Links(Vec<(End, End)>, Effect),
    Disk(End, Health),
    FailDisk(End),
    /// With the seed that chooses the places.
    Rot(End, u64),
    /// So many bytes stay free.
    FillDisk(End, u64),
}

/// The name under which a fault is counted.
pub fn name_of(kind: &FaultKind) -> String {
    let (FaultKind::Crash { kind: how, .. } | FaultKind::CrashAll { kind: how, .. } | FaultKind::CrashLeader { kind: how, .. }) =
        kind
    else {
        return kind.row().name.to_string();
    };
    format!("{} {}", kind.row().name, if *how == CrashKind::Kill { "kill" } else { "power-cut" })
}

impl Strike {
    /// The strike and its length in microseconds, or the reason why real brokers can't get this fault. A fault of a leader or of the
    /// controller needs [`FaultKind::with_broker`] first.
    pub fn of(kind: &FaultKind, plan: &Plan) -> Result<(Strike, u64), &'static str> {
        let ending = |how: &CrashKind| if *how == CrashKind::Kill { Ending::Kill } else { Ending::PowerCut };
        let cut = |links| Strike::Links(links, Effect::Cut);
        let both = |a: End, b: End| vec![(a, b), (b, a)];
        if let Some((links, us)) = kind.cuts(plan.brokers()) {
            return Ok((cut(links.into_iter().map(|(from, to)| (id(from), id(to))).collect()), us));
        }
        Ok(match kind {
            FaultKind::Crash { node, kind, down_us } => (Strike::Crash(id(*node), ending(kind)), *down_us),
            FaultKind::CrashAll { kind, down_us } => (Strike::CrashAll(ending(kind)), *down_us),
            FaultKind::Stop { node, down_us } => (Strike::Crash(id(*node), Ending::Stop), *down_us),
            FaultKind::Wipe { .. } if !has_second_copies(plan) => {
                return Err("records survive a lost disk only with 3 replicas and `config min.insync.replicas 2`");
            }
            FaultKind::Wipe { node, down_us } => (Strike::Crash(id(*node), Ending::Wipe), *down_us),
            FaultKind::Pause { node, us } => (Strike::Pause(id(*node)), *us),
            FaultKind::StepWall { node, ms } => (Strike::Jump(id(*node), *ms), 0),
            FaultKind::LossyLink { from, to, us, ppm } => {
                (Strike::Links(vec![(id(*from), id(*to))], Effect::Lose { ppm: *ppm }), *us)
            }
            FaultKind::NarrowLink { from, to, us, bytes_per_s, queue_bytes } => {
                let effect = Effect::Narrow { bytes_per_s: *bytes_per_s, queue_bytes: *queue_bytes };
                (Strike::Links(vec![(end(*from), end(*to))], effect), *us)
            }
            FaultKind::SlowLink { from, to, us, extra_us } => {
                (Strike::Links(vec![(end(*from), end(*to))], Effect::Delay(Duration::from_micros(*extra_us))), *us)
            }
            FaultKind::CutClient { node, us, .. } => (cut(both(CLIENTS, id(*node))), *us),
            FaultKind::CutClientOneWay { node, to_broker: true, us, .. } => (cut(vec![(CLIENTS, id(*node))]), *us),
            FaultKind::CutClientOneWay { node, to_broker: false, us, .. } => (cut(vec![(id(*node), CLIENTS)]), *us),
            FaultKind::Reset { node, .. } => (Strike::Links(both(CLIENTS, id(*node)), Effect::Reset), RESET_US),
            FaultKind::SlowDisk { node, us, extra_us } => (Strike::Disk(id(*node), Health::Slow(*extra_us)), *us),
            FaultKind::HangDisk { node, us } => (Strike::Disk(id(*node), Health::Hung), *us),
            FaultKind::FillDisk { node, us, is_nearly } => {
                (Strike::FillDisk(id(*node), if *is_nearly { RESERVE_BYTES / 2 } else { 0 }), *us)
            }
            FaultKind::FailSync { node } => (Strike::FailDisk(id(*node)), FAILURE_US),
            FaultKind::RotLive { node, pick } => {
                let harms_others = |other: &FaultKind| other.is_loss() || other.is_damage() && other.node() != Some(*node);
                if !has_second_copies(plan) || plan.faults.iter().any(|fault| harms_others(&fault.kind)) {
                    return Err("damage needs 3 replicas, `config min.insync.replicas 2`, and no other damaged or lost disk");
                }
                (Strike::Rot(id(*node), *pick), 0)
            }
            FaultKind::FlipBatch { .. } | FaultKind::Replay { .. } => return Err("real TCP drops damaged and repeated packets"),
            FaultKind::LieSync { .. }
            | FaultKind::Rot { .. }
            | FaultKind::Unreadable { .. }
            | FaultKind::Misdirect { .. }
            | FaultKind::Decay { .. }
            | FaultKind::Misread { .. } => return Err("real brokers get damage only from rot-live"),
            FaultKind::SmallDisk { .. } => return Err("these brokers get small disks in a test of their own, before the rounds"),
            FaultKind::Aim { .. } => return Err("only the simulator can stop a broker between two of its outputs"),
            FaultKind::IsolateRack { node, us } => (cut(racks::border(plan, id(*node))), *us),
            FaultKind::LoseRack { node, us } => (Strike::LoseRack(racks::sides(plan, id(*node)).0), *us),
            FaultKind::FailFolder { .. } | FaultKind::LoseFolder { .. } => return Err("these brokers have one data folder"),
            FaultKind::CutOneWay { .. }
            | FaultKind::CutLink { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Swizzle { .. }
            | FaultKind::Split { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::Ring { .. } => unreachable!("`cuts` knows every partition"),
            FaultKind::CrashLeader { .. }
            | FaultKind::PauseLeader { .. }
            | FaultKind::IsolateLeader { .. }
            | FaultKind::PairLeader { .. }
            | FaultKind::IsolateController { .. } => unreachable!("`with_broker` has named the broker"),
        })
    }

    /// The reason why this machine can't inject it, if there is one.
    pub fn obstacle<'a>(&self, lab: &'a Lab) -> Option<&'a String> {
        match self {
            Strike::Crash(_, Ending::PowerCut) | Strike::CrashAll(Ending::PowerCut) => lab.disks.as_ref().err(),
            Strike::Disk(..) | Strike::FailDisk(_) | Strike::FillDisk(..) => lab.disks.as_ref().err(),
            Strike::Jump(..) => lab.faketime.as_ref().err(),
            Strike::Crash(..)
            | Strike::CrashAll(_)
            | Strike::LoseRack(_)
            | Strike::Pause(_)
            | Strike::Links(..)
            | Strike::Rot(..) => None,
        }
    }
}

/// Whether every acknowledged record, offset and transaction is on two disks.
fn has_second_copies(plan: &Plan) -> bool {
    let is_enough = |(name, value): (&String, &String)| {
        let least = match name.as_str() {
            "min.insync.replicas" | "transaction.state.log.min.isr" => 2,
            "offsets.topic.replication.factor" | "transaction.state.log.replication.factor" => 3,
            _ => return true,
        };
        value.parse::<u64>().is_ok_and(|value| value >= least)
    };
    let is_safe =
        |topic: &ottla_plan::Topic| topic.replicas >= 3 && topic.configs.iter().all(|(name, value)| is_enough((name, value)));
    plan.brokers() >= 3
        && plan.configs.contains_key("min.insync.replicas")
        && plan.configs.iter().all(is_enough)
        && plan.topics.iter().all(is_safe)
}

fn id(place: usize) -> End {
    End::try_from(place + 1).expect("a plan has few brokers")
}

fn end(end: ottla_plan::End) -> End {
    match end {
        ottla_plan::End::Broker(place) => id(place),
        ottla_plan::End::Client(_) => CLIENTS,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strike(lines: &str) -> Result<Strike, &'static str> {
        let plan = Plan::parse(&format!("ottla-plan 1\nset brokers 5\n{lines}\nheal 9s\n")).unwrap();
        Strike::of(&plan.faults[0].kind, &plan).map(|(strike, _)| strike)
    }

    #[test]
    fn a_disk_is_lost_only_if_records_have_a_second_copy() {
        let loses = |line: &str| strike(&format!("{line}\nat 1s lose-disk broker=1 for=1s")).is_ok();
        let two = "config min.insync.replicas 2\ntopic t partitions=1";
        assert!(loses(&format!("{two} replicas=3")));
        assert!(!loses(&format!("{two} replicas=1")));
        assert!(!loses(&format!("{two} replicas=3 min.insync.replicas=1")));
        assert!(!loses("topic t partitions=1 replicas=3"));
    }
}
