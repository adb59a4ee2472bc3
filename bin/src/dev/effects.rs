//! Turns one fault of a plan (a text file that lists faults and their times) into its [`Effect`] on each broker process.
//! `ottla dev` runs these processes as a local cluster.
//!
//! A fault plan may name its target by role, such as "the leader". The caller of this module chooses that broker, and decides
//! when the fault happens. A fault that names one client affects all clients, because the local cluster of `ottla dev` can't
//! tell clients apart.

use crate::trouble::{Link, Trouble};
use ottla_plan::{End, FaultKind};

/// A broker that its failed fsync has stopped starts again after so many microseconds.
const RESTART_US: u64 = 1_000_000;

/// The way in which a fault changes one broker process.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// SIGKILL, and a start afterwards.
    Kill,
    /// The same, and the broker starts with an empty data folder.
    LoseDisk,
    /// SIGTERM, and a start afterwards.
    Stop,
    /// SIGSTOP, and SIGCONT afterwards.
    Pause,
    /// The wall clock jumps by so many milliseconds.
    StepClock(i64),
    /// The broker injects the fault itself.
    Inside(Trouble),
}

/// The place of a broker, the effect on it, and its microseconds.
pub type Hit = (usize, Effect, u64);

/// The effects of a fault that names its brokers. `peer_ports` has the port of each broker for other brokers. The error says why
/// `ottla dev` can't inject the fault.
pub fn of(fault: &FaultKind, peer_ports: &[u16]) -> Result<Vec<Hit>, &'static str> {
    let inside = |node: usize, trouble: Trouble, us: u64| (node, Effect::Inside(trouble), us);
    let on_link = |from: End, to: End, us: u64, trouble: &dyn Fn(Link) -> Trouble| match (from, to) {
        (End::Broker(from), End::Broker(to)) => vec![inside(from, trouble(Link::ToBroker(peer_ports[to])), us)],
        (End::Broker(node), End::Client(_)) => vec![inside(node, trouble(Link::ToClients), us)],
        (End::Client(_), End::Broker(node)) => vec![inside(node, trouble(Link::FromClients), us)],
        (End::Client(_), End::Client(_)) => Vec::new(),
    };
    Ok(match *fault {
        FaultKind::Crash { node, down_us, .. } => vec![(node, Effect::Kill, down_us)],
        FaultKind::CrashAll { down_us, .. } => (0..peer_ports.len()).map(|node| (node, Effect::Kill, down_us)).collect(),
        FaultKind::Wipe { node, down_us } => vec![(node, Effect::LoseDisk, down_us)],
        FaultKind::Stop { node, down_us } => vec![(node, Effect::Stop, down_us)],
        FaultKind::Pause { node, us } => vec![(node, Effect::Pause, us)],
        FaultKind::StepWall { node, ms } => vec![(node, Effect::StepClock(ms), 0)],
        FaultKind::CutOneWay { .. }
        | FaultKind::CutLink { .. }
        | FaultKind::Isolate { .. }
        | FaultKind::Swizzle { .. }
        | FaultKind::Split { .. }
        | FaultKind::Bridge { .. }
        | FaultKind::Ring { .. } => {
            let (links, us) = fault.cuts(peer_ports.len()).unwrap_or_default();
            links.into_iter().flat_map(|(from, to)| on_link(End::Broker(from), End::Broker(to), us, &Trouble::Cut)).collect()
        }
        FaultKind::LossyLink { from, to, us, ppm } => {
            on_link(End::Broker(from), End::Broker(to), us, &|on| Trouble::Lossy(on, ppm))
        }
        FaultKind::NarrowLink { from, to, us, bytes_per_s, .. } => on_link(from, to, us, &|on| Trouble::Narrow(on, bytes_per_s)),
        FaultKind::SlowLink { from, to, us, extra_us } => on_link(from, to, us, &|on| Trouble::Slow(on, extra_us)),
        FaultKind::CutClient { node, us, .. } => {
            [Link::FromClients, Link::ToClients].map(|link| inside(node, Trouble::Cut(link), us)).into()
        }
        FaultKind::CutClientOneWay { node, to_broker, us, .. } => {
            vec![inside(node, Trouble::Cut(if to_broker { Link::FromClients } else { Link::ToClients }), us)]
        }
        FaultKind::Reset { node, .. } => vec![inside(node, Trouble::Reset, 0)],
        FaultKind::SlowDisk { node, us, extra_us } => vec![inside(node, Trouble::SlowDisk(extra_us), us)],
        FaultKind::HangDisk { node, us } => vec![inside(node, Trouble::HungDisk, us)],
        FaultKind::FillDisk { node, us, .. } => vec![inside(node, Trouble::FullDisk, us)],
        FaultKind::FailSync { node } => vec![inside(node, Trouble::FailedFsync, RESTART_US)],
        FaultKind::CrashLeader { .. }
        | FaultKind::PauseLeader { .. }
        | FaultKind::IsolateLeader { .. }
        | FaultKind::PairLeader { .. }
        | FaultKind::IsolateController { .. } => return Err("the fault names no broker"),
        FaultKind::FlipBatch { .. } | FaultKind::Replay { .. } => {
            return Err("ottla dev does not change the requests of clients");
        }
        FaultKind::LieSync { .. }
        | FaultKind::Rot { .. }
        | FaultKind::RotLive { .. }
        | FaultKind::Unreadable { .. }
        | FaultKind::Misdirect { .. }
        | FaultKind::Decay { .. }
        | FaultKind::Misread { .. } => return Err("ottla dev does not damage files"),
        FaultKind::IsolateRack { .. } | FaultKind::LoseRack { .. } => return Err("the brokers of ottla dev have no racks"),
        FaultKind::SmallDisk { .. } => return Err("the brokers of ottla dev share one volume"),
        FaultKind::Aim { .. } => return Err("only the simulator can stop a broker between two of its outputs"),
        FaultKind::FailFolder { .. } | FaultKind::LoseFolder { .. } => {
            return Err("each broker of ottla dev has one data folder");
        }
    })
}
