//! The faults of a plan (the text file that describes a test run): kind, time, target and duration.
//!
//! A new kind of fault needs a row in this file's table. The compiler then names each program that must inject the fault.
//! `sim/src/plan/` and `jepsen/src/draw.rs` choose the faults of random test runs, so add it there, too.
//!
//! This module does not know which code generates or injects faults. A fault names a broker by its position in the cluster,
//! counted from 0.

use crate::field::Field;
use crate::statement::Statement;
use crate::step::Steps;
use std::fmt;

/// A fault and its time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Fault {
    /// Microseconds from the start of the run.
    pub at: u64,
    /// The kind.
    pub kind: FaultKind,
}

choices! {
    /// Kind of a crash.
    pub enum CrashKind {
        /// `kill -9`: the page cache survives.
        Kill "kill",
        /// The machine loses power. Only synced bytes are sure to survive.
        PowerCut "power-cut",
    }
}

choices! {
    /// The fault that hits a broker between two of its steps.
    pub enum Blow {
        /// The process stands still. It performs its later outputs after the pause.
        Pause "pause",
        /// The broker loses all its links. Messages that it has sent before still arrive.
        Cut "cut",
        /// The process ends, and never performs its later outputs.
        Crash "crash",
    }
}

choices! {
    /// The state of the brokers while their disks decay.
    pub enum Meanwhile {
        /// The seed of the run chooses one of the others.
        Any "any",
        /// They run.
        Running "running",
        /// They stop gracefully before, and start afterwards.
        Stopped "stopped",
        /// They are killed before, and start afterwards.
        Killed "killed",
    }
}

/// One end of a link.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum End {
    /// A broker, by its place.
    Broker(usize),
    /// A client, by its number.
    Client(usize),
}

impl Default for End {
    fn default() -> End {
        End::Broker(0)
    }
}

impl fmt::Display for End {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            End::Broker(n) => write!(f, "broker {n}"),
            End::Client(n) => write!(f, "client {n}"),
        }
    }
}

statements! {
    /// A kind of fault.
    pub enum FaultKind {
        Crash "crash" "crash of broker {broker} ({how}, back after {for})" {
            node: usize as Broker "broker",
            kind: CrashKind as Choice "how",
            down_us: u64 as Time "for",
        }
        CrashAll "crash-all" "crash of all brokers ({how}, back after up to {for})" {
            kind: CrashKind as Choice "how",
            down_us: u64 as Time "for",
        }
        /// The dice choose a log, and the fault hits the broker that leads it at that moment.
        CrashLeader "crash-leader" "crash of a leader ({how}, back after {for})" {
            kind: CrashKind as Choice "how",
            down_us: u64 as Time "for",
            pick: u64 as Dice "dice" = "0",
        }
        /// The broker hands its leaderships over, then the process ends.
        Stop "stop" "graceful stop of broker {broker} (back after {for})" {
            node: usize as Broker "broker",
            down_us: u64 as Time "for",
        }
        Pause "pause" "pause of broker {broker} for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        PauseLeader "pause-leader" "pause of a leader for {for}" {
            us: u64 as Time "for",
            pick: u64 as Dice "dice" = "0",
        }
        /// The fault waits until any broker comes to such a moment, and hits only once. `how` is the kind of a crash.
        Aim "aim" "{do} of the next broker that is between {after} and {before}, for {for}" {
            after: Steps as Steps "after" = "any",
            before: Steps as Steps "before" = "any",
            blow: Blow as Choice "do",
            kind: CrashKind as Choice "how" = "kill",
            us: u64 as Time "for",
        }
        StepWall "step-clock" "the wall clock of broker {broker} jumps by {by}" {
            node: usize as Broker "broker",
            ms: i64 as Step "by",
        }
        CutOneWay "cut-one-way" "broker {from} can't reach broker {to} for {for}" {
            from: usize as Broker "from",
            to: usize as Broker "to",
            us: u64 as Time "for",
        }
        CutLink "cut" "brokers {broker} and {other} can't reach each other for {for}" {
            a: usize as Broker "broker",
            b: usize as Broker "other",
            us: u64 as Time "for",
        }
        Isolate "isolate" "broker {broker} can't reach any other for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        IsolateLeader "isolate-leader" "a leader can't reach any other broker for {for}" {
            us: u64 as Time "for",
            pick: u64 as Dice "dice" = "0",
        }
        IsolateController "isolate-controller" "the active controller can't reach any other broker for {for}" {
            us: u64 as Time "for",
        }
        PairLeader "pair-leader" "a leader and one other broker can't reach the rest for {for}" {
            us: u64 as Time "for",
            pick: u64 as Dice "dice" = "0",
        }
        Split "split" "brokers {brokers} can't reach the others for {for}" {
            side: Vec<usize> as Brokers "brokers",
            us: u64 as Time "for",
        }
        Bridge "bridge" "brokers {brokers} can't reach the others for {for}, but broker {broker} reaches all" {
            node: usize as Broker "broker",
            side: Vec<usize> as Brokers "brokers",
            us: u64 as Time "for",
        }
        /// Each of five brokers then reaches a majority, but another one.
        Ring "ring" "brokers reach only their neighbours in the ring {brokers} for {for}" {
            order: Vec<usize> as Brokers "brokers",
            us: u64 as Time "for",
        }
        /// The brokers are isolated one after the other, and reconnected in another order.
        Swizzle "swizzle" "broker {broker}, one of several, can't reach any other for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        LossyLink "lossy-link" "for {for}, {ppm} out of a million frames from broker {from} to broker {to} are lost" {
            from: usize as Broker "from",
            to: usize as Broker "to",
            us: u64 as Time "for",
            ppm: u64 as Ppm "ppm",
        }
        /// A full queue drops messages.
        NarrowLink "narrow-link" "for {for}, the link from {from} to {to} carries {rate} bytes/s and queues {queue} bytes" {
            from: End as End "from",
            to: End as End "to",
            us: u64 as Time "for",
            bytes_per_s: u64 as Count "rate",
            queue_bytes: u64 as Count "queue",
        }
        SlowLink "slow-link" "for {for}, messages from {from} to {to} take {by} longer" {
            from: End as End "from",
            to: End as End "to",
            us: u64 as Time "for",
            extra_us: u64 as Time "by",
        }
        CutClient "cut-client" "client {client} and broker {broker} can't reach each other for {for}" {
            client: usize as Client "client",
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        /// The direction is that of the requests, or else that of the responses.
        CutClientOneWay "cut-client-one-way"
        "client {client} and broker {broker} lose one direction for {for} (requests: {requests})" {
            client: usize as Client "client",
            node: usize as Broker "broker",
            to_broker: bool as Flag "requests" = "no",
            us: u64 as Time "for",
        }
        Reset "reset" "reset of the connections of client {client} to broker {broker}" {
            client: usize as Client "client",
            node: usize as Broker "broker",
        }
        FlipBatch "flip-batch" "a bit flips in the next batch that client {client} sends with acks=all" {
            client: usize as Client "client",
            pick: u64 as Dice "dice" = "0",
        }
        Replay "replay-requests" "old requests of idempotent producers arrive again" {
            pick: u64 as Dice "dice" = "0",
        }
        SlowDisk "slow-disk" "the disk of broker {broker} takes up to {by} longer for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
            extra_us: u64 as Time "by",
        }
        HangDisk "hang-disk" "the disk of broker {broker} hangs for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        FillDisk "fill-disk" "the disk of broker {broker} is full for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
            /// The disk is only below the broker's reserve, and still takes writes.
            is_nearly: bool as Flag "nearly" = "no",
        }
        /// The disk stays full until the broker deletes files. With `logs`, it is a further data folder with the logs whose bit is set.
        SmallDisk "small-disk" "the disk of broker {broker} has only {room} bytes left above a reserve of {reserve}" {
            node: usize as Broker "broker",
            room_bytes: u64 as Number "room",
            reserve_bytes: u64 as Number "reserve",
            pick: u64 as Dice "logs" = "0",
        }
        FailSync "fail-fsync" "the next fsync of broker {broker} fails" {
            node: usize as Broker "broker",
        }
        LieSync "lie-fsync"
        "the disk of broker {broker} only claims to fsync for {for}, then the broker loses power (back after {down})" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
            down_us: u64 as Time "down",
        }
        Rot "rot" "broker {broker} loses power and some of its files are damaged, cut short or lost (back after {for})" {
            node: usize as Broker "broker",
            down_us: u64 as Time "for",
            pick: u64 as Dice "dice" = "0",
        }
        RotLive "rot-live" "bits of the disk of broker {broker} flip while it runs" {
            node: usize as Broker "broker",
            pick: u64 as Dice "dice" = "0",
        }
        Unreadable "unreadable" "some sectors of broker {broker}'s disk fail until it overwrites them" {
            node: usize as Broker "broker",
            pick: u64 as Dice "dice" = "0",
        }
        /// Each batch stays whole on one broker.
        Decay "decay" "{ppm} out of a million sectors with records are damaged on all brokers (their state: {while})" {
            ppm: u64 as Ppm "ppm",
            meanwhile: Meanwhile as Choice "while" = "any",
            pick: u64 as Dice "dice" = "0",
        }
        /// Its own place has zeros.
        Misdirect "misdirect" "an old write of broker {broker} went to another place" {
            node: usize as Broker "broker",
            pick: u64 as Dice "dice" = "0",
        }
        Misread "misread" "for {for}, {ppm} out of a million reads of broker {broker} return the bytes of another place" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
            ppm: u64 as Ppm "ppm",
        }
        Wipe "lose-disk" "broker {broker} loses power and its disk (back after {for})" {
            node: usize as Broker "broker",
            down_us: u64 as Time "for",
        }
        IsolateRack "isolate-rack" "the rack of broker {broker} can't reach other racks and clients for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        /// The disks stay unless `ottla cluster what-if` would call that safe.
        LoseRack "lose-rack" "the rack of broker {broker} loses power and all disks (back after {for})" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
        }
        /// The folder has the logs whose bit is set.
        FailFolder "fail-folder" "a further data folder of broker {broker} (logs {logs}) fails for {for}" {
            node: usize as Broker "broker",
            us: u64 as Time "for",
            pick: u64 as Dice "logs" = "ffffffffffffffff",
        }
        LoseFolder "lose-folder" "the operator gives up a data folder of broker {broker} (logs {logs}, back after {for})" {
            node: usize as Broker "broker",
            down_us: u64 as Time "for",
            pick: u64 as Dice "logs" = "ffffffffffffffff",
        }
    }
}

impl FaultKind {
    /// Whether a broker loses replicas with all their records.
    #[must_use]
    pub fn is_loss(&self) -> bool {
        matches!(self, FaultKind::Wipe { .. } | FaultKind::LoseFolder { .. } | FaultKind::LoseRack { .. })
    }

    /// Whether a disk damages durable records.
    #[must_use]
    pub fn is_damage(&self) -> bool {
        matches!(
            self,
            FaultKind::Rot { .. }
                | FaultKind::RotLive { .. }
                | FaultKind::Decay { .. }
                | FaultKind::Unreadable { .. }
                | FaultKind::Misdirect { .. }
                | FaultKind::LieSync { .. }
        )
    }

    /// The broker that the fault hits, if it names just one.
    #[must_use]
    pub fn node(&self) -> Option<usize> {
        let mut copy = self.clone();
        let mut arguments = copy.arguments();
        let named: usize = arguments.iter_mut().map(|it| it.field.brokers().len()).sum();
        let node = arguments.iter().find_map(|it| if let Field::Broker(node) = &it.field { Some(**node) } else { None });
        node.filter(|_| named == 1)
    }
}
