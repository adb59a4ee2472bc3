//! The faults of a plan: kind, time, target, duration, and a description for people.
//!
//! Does not know which code draws or injects them.

use crate::disk::CrashKind;
use crate::network::{End, Narrow};
use std::fmt;

/// A fault and its time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Fault {
    /// Simulated microseconds.
    pub(crate) at: u64,
    /// The kind.
    pub(crate) kind: FaultKind,
}

/// A kind of fault.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum FaultKind {
    Crash {
        node: usize,
        kind: CrashKind,
        down_us: u64,
    },
    CrashAll {
        kind: CrashKind,
        down_us: u64,
    },
    /// Crash of a broker that leads some partition at that moment.
    CrashLeader {
        pick: u64,
        kind: CrashKind,
        down_us: u64,
    },
    Pause {
        node: usize,
        us: u64,
    },
    PauseLeader {
        pick: u64,
        us: u64,
    },
    CutOneWay {
        from: usize,
        to: usize,
        us: u64,
    },
    CutLink {
        a: usize,
        b: usize,
        us: u64,
    },
    Isolate {
        node: usize,
        us: u64,
    },
    IsolateLeader {
        pick: u64,
        us: u64,
    },
    /// The leader of some partition and one other broker can't reach the rest.
    PairLeader {
        pick: u64,
        us: u64,
    },
    Split {
        side: Vec<usize>,
        us: u64,
    },
    CutClient {
        client: usize,
        node: usize,
        us: u64,
    },
    StepWall {
        node: usize,
        ms: i64,
    },
    SlowDisk {
        node: usize,
        us: u64,
        extra_us: u64,
    },
    FailSync {
        node: usize,
    },
    /// A disk hangs for a while.
    HangDisk {
        node: usize,
        us: u64,
    },
    /// A disk is full for a while.
    FillDisk {
        node: usize,
        us: u64,
    },
    /// Reset of all connections between a client and a broker.
    Reset {
        client: usize,
        node: usize,
    },
    /// A broker loses power. From then on, its disk returns one wrong bit in a durable entry.
    Rot {
        node: usize,
        pick: u64,
        down_us: u64,
    },
    /// A bit flips in the next batch that a client sends with acks=all.
    FlipBatch {
        client: usize,
        pick: u64,
    },
    /// A cut of one direction between a client and a broker.
    CutClientOneWay {
        client: usize,
        node: usize,
        to_broker: bool,
        us: u64,
    },
    /// Old requests of idempotent producers arrive again.
    Replay {
        pick: u64,
    },
    /// From now on, the disk of a running broker returns wrong bits in durable entries.
    RotLive {
        node: usize,
        pick: u64,
    },
    /// From now on, reads of some durable entries fail.
    Unreadable {
        node: usize,
        pick: u64,
    },
    /// An old write went to the place of another one, and its own place has zeros.
    Misdirect {
        node: usize,
        pick: u64,
    },
    /// A disk only claims to fsync. Then its broker loses power.
    LieSync {
        node: usize,
        us: u64,
        down_us: u64,
    },
    /// A broker loses power and its disk.
    Wipe {
        node: usize,
        down_us: u64,
    },
    /// A further data folder fails for a while. It has the logs whose bit is set in `pick`.
    FailFolder {
        node: usize,
        pick: u64,
        us: u64,
    },
    /// The operator gives such a folder up.
    LoseFolder {
        node: usize,
        pick: u64,
        down_us: u64,
    },
    /// Some reads of a running broker return the bytes of another place.
    Misread {
        node: usize,
        us: u64,
        /// Share in a million.
        ppm: u64,
    },
    /// The active controller can't reach the other brokers.
    IsolateController {
        us: u64,
    },
    /// Two sides can't reach each other, but one broker reaches both.
    Bridge {
        node: usize,
        side: Vec<usize>,
        us: u64,
    },
    /// Each broker reaches only its neighbours in a ring. That is a majority, but another one for each.
    Ring {
        order: Vec<usize>,
        us: u64,
    },
    /// One of several brokers that are isolated one after the other, and reconnected in another order.
    Swizzle {
        node: usize,
        us: u64,
    },
    /// One direction between two brokers is lossy.
    LossyLink {
        from: usize,
        to: usize,
        us: u64,
        /// Share in a million.
        ppm: u64,
    },
    /// One direction has little bandwidth. A full queue drops messages.
    NarrowLink {
        from: End,
        to: End,
        us: u64,
        narrow: Narrow,
    },
    /// A graceful stop: the broker hands its leaderships over, then the process ends.
    Stop {
        node: usize,
        down_us: u64,
    },
}

impl FaultKind {
    /// Whether a broker loses replicas with all their records.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(self, FaultKind::Wipe { .. } | FaultKind::LoseFolder { .. })
    }

    /// Whether a disk damages durable records.
    pub(crate) fn is_damage(&self) -> bool {
        matches!(
            self,
            FaultKind::Rot { .. }
                | FaultKind::RotLive { .. }
                | FaultKind::Unreadable { .. }
                | FaultKind::Misdirect { .. }
                | FaultKind::LieSync { .. }
        )
    }

    /// The broker that the fault hits, if it names just one.
    pub(crate) fn node(&self) -> Option<usize> {
        match self {
            FaultKind::Crash { node, .. }
            | FaultKind::Pause { node, .. }
            | FaultKind::Isolate { node, .. }
            | FaultKind::CutClient { node, .. }
            | FaultKind::StepWall { node, .. }
            | FaultKind::SlowDisk { node, .. }
            | FaultKind::FailSync { node, .. }
            | FaultKind::HangDisk { node, .. }
            | FaultKind::FillDisk { node, .. }
            | FaultKind::Reset { node, .. }
            | FaultKind::Rot { node, .. }
            | FaultKind::CutClientOneWay { node, .. }
            | FaultKind::RotLive { node, .. }
            | FaultKind::Unreadable { node, .. }
            | FaultKind::Misdirect { node, .. }
            | FaultKind::LieSync { node, .. }
            | FaultKind::Wipe { node, .. }
            | FaultKind::FailFolder { node, .. }
            | FaultKind::LoseFolder { node, .. }
            | FaultKind::Misread { node, .. }
            | FaultKind::Swizzle { node, .. }
            | FaultKind::Stop { node, .. } => Some(*node),
            FaultKind::CrashAll { .. }
            | FaultKind::CrashLeader { .. }
            | FaultKind::PauseLeader { .. }
            | FaultKind::CutOneWay { .. }
            | FaultKind::CutLink { .. }
            | FaultKind::IsolateLeader { .. }
            | FaultKind::PairLeader { .. }
            | FaultKind::Split { .. }
            | FaultKind::FlipBatch { .. }
            | FaultKind::Replay { .. }
            | FaultKind::IsolateController { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::Ring { .. }
            | FaultKind::LossyLink { .. }
            | FaultKind::NarrowLink { .. } => None,
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultKind::Crash { node, kind, down_us } => write!(f, "crash of broker {node} ({kind:?}, back after {down_us} us)"),
            FaultKind::CrashAll { kind, down_us } => write!(f, "crash of all brokers ({kind:?}, back after up to {down_us} us)"),
            FaultKind::CrashLeader { kind, down_us, .. } => write!(f, "crash of a leader ({kind:?}, back after {down_us} us)"),
            FaultKind::Pause { node, us } => write!(f, "pause of broker {node} for {us} us"),
            FaultKind::PauseLeader { us, .. } => write!(f, "pause of a leader for {us} us"),
            FaultKind::CutOneWay { from, to, us } => write!(f, "broker {from} can't reach broker {to} for {us} us"),
            FaultKind::CutLink { a, b, us } => write!(f, "brokers {a} and {b} can't reach each other for {us} us"),
            FaultKind::Isolate { node, us } => write!(f, "broker {node} can't reach any other for {us} us"),
            FaultKind::IsolateLeader { us, .. } => write!(f, "a leader can't reach any other broker for {us} us"),
            FaultKind::PairLeader { us, .. } => write!(f, "a leader and one other broker can't reach the rest for {us} us"),
            FaultKind::Split { side, us } => write!(f, "brokers {side:?} can't reach the others for {us} us"),
            FaultKind::CutClient { client, node, us } => {
                write!(f, "client {client} and broker {node} can't reach each other for {us} us")
            }
            FaultKind::StepWall { node, ms } => write!(f, "the wall clock of broker {node} jumps by {ms} ms"),
            FaultKind::SlowDisk { node, us, extra_us } => {
                write!(f, "the disk of broker {node} takes up to {extra_us} us longer for {us} us")
            }
            FaultKind::FailSync { node } => write!(f, "the next fsync of broker {node} fails"),
            FaultKind::HangDisk { node, us } => write!(f, "the disk of broker {node} hangs for {us} us"),
            FaultKind::FillDisk { node, us } => write!(f, "the disk of broker {node} is full for {us} us"),
            FaultKind::Reset { client, node } => write!(f, "reset of the connections of client {client} to broker {node}"),
            FaultKind::Rot { node, down_us, .. } => {
                write!(f, "broker {node} loses power and a bit of its disk flips (back after {down_us} us)")
            }
            FaultKind::FlipBatch { client, .. } => write!(f, "a bit flips in the next batch of client {client}"),
            FaultKind::CutClientOneWay { client, node, to_broker: true, us } => {
                write!(f, "client {client} can't reach broker {node} for {us} us")
            }
            FaultKind::CutClientOneWay { client, node, to_broker: false, us } => {
                write!(f, "broker {node} can't reach client {client} for {us} us")
            }
            FaultKind::Replay { .. } => write!(f, "old requests of producers arrive again"),
            FaultKind::RotLive { node, .. } => write!(f, "bits of the disk of broker {node} flip while it runs"),
            FaultKind::Unreadable { node, .. } => write!(f, "some reads of broker {node}'s disk fail from now on"),
            FaultKind::Misdirect { node, .. } => write!(f, "an old write of broker {node} went to another place"),
            FaultKind::LieSync { node, us, down_us } => {
                write!(
                    f,
                    "the disk of broker {node} only claims to fsync for {us} us, then the broker loses power (back after {down_us} us)"
                )
            }
            FaultKind::Wipe { node, down_us } => write!(f, "broker {node} loses its disk (back after {down_us} us)"),
            FaultKind::FailFolder { node, pick, us } => write!(f, "a folder of broker {node} (logs {pick:x}) fails for {us} us"),
            FaultKind::LoseFolder { node, pick, down_us } => {
                write!(f, "broker {node} loses a folder (logs {pick:x}, back after {down_us} us)")
            }
            FaultKind::Misread { node, us, ppm } => {
                write!(f, "for {us} us, {ppm} out of a million reads of broker {node} return the bytes of another place")
            }
            FaultKind::IsolateController { us } => write!(f, "the active controller can't reach any other broker for {us} us"),
            FaultKind::Bridge { node, side, us } => {
                write!(f, "brokers {side:?} can't reach the others for {us} us, but broker {node} reaches all")
            }
            FaultKind::Ring { order, us } => write!(f, "brokers reach only their neighbours in the ring {order:?} for {us} us"),
            FaultKind::Swizzle { node, us } => {
                write!(f, "broker {node}, one of several, can't reach any other for {us} us")
            }
            FaultKind::LossyLink { from, to, us, ppm } => {
                write!(f, "for {us} us, {ppm} out of a million frames from broker {from} to broker {to} are lost")
            }
            FaultKind::NarrowLink { from, to, us, narrow: Narrow { bytes_per_s, queue_bytes } } => {
                write!(f, "for {us} us, the link from {from} to {to} carries {bytes_per_s} bytes/s and queues {queue_bytes}")
            }
            FaultKind::Stop { node, down_us } => write!(f, "graceful stop of broker {node} (back after {down_us} us)"),
        }
    }
}
