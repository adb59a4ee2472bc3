//! Infers faults, such as crashes and network cuts, from the events of a real cluster, so that the simulator can replay them.
//!
//! A cluster's events show that a broker crashed, but not whether it lost unflushed data. So the console assumes the worse case,
//! a power cut, for each crash. It treats a lost connection between two brokers as a network cut, unless one of them was down or
//! paused meanwhile.

use ottla_net::limits::PEER_SILENCE_MS_MAX;
use ottla_plan::{CrashKind, FaultKind};
use serde_json::Value;

/// The kinds of events that tell of a fault.
pub const KINDS: [&str; 14] = [
    "broker_started",
    "broker_stopping",
    "broker_halted",
    "damage_found",
    "broker_paused",
    "broker_gone",
    "broker_back",
    "disk_slow",
    "disk_silent",
    "disk_full",
    "disk_room",
    "folder_full",
    "folder_room",
    "folder_empty",
];
/// The clocks of two brokers differ by at most so many milliseconds, as far as this file can tell.
const SKEW_MS: i64 = 500;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Crash,
    Stop,
    LostDisk,
    Pause,
    HungDisk,
    FullDisk,
    /// The broker can't reach this one.
    Cut(i64),
}

/// A fault of a real broker. Its times are milliseconds since 1970.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Seen {
    kind: Kind,
    broker: i64,
    /// Its beginning.
    pub from: i64,
    /// Its end.
    pub to: i64,
}

impl Seen {
    /// The ids of the brokers that it hits.
    pub fn brokers(&self) -> Vec<i64> {
        if let Kind::Cut(peer) = self.kind { vec![self.broker, peer] } else { vec![self.broker] }
    }

    /// The same in a plan, where it lasts `us`. `place` gives the place of a broker's id.
    pub fn fault(&self, us: u64, place: &dyn Fn(i64) -> usize) -> FaultKind {
        let node = place(self.broker);
        match self.kind {
            Kind::Crash => FaultKind::Crash { node, kind: CrashKind::PowerCut, down_us: us },
            Kind::Stop => FaultKind::Stop { node, down_us: us },
            Kind::LostDisk => FaultKind::Wipe { node, down_us: us },
            Kind::Pause => FaultKind::Pause { node, us },
            Kind::HungDisk => FaultKind::HangDisk { node, us },
            Kind::FullDisk => FaultKind::FillDisk { node, us, is_nearly: true },
            Kind::Cut(peer) => FaultKind::CutOneWay { from: node, to: place(peer), us },
        }
    }

    fn is_down(&self) -> bool {
        matches!(self.kind, Kind::Crash | Kind::Stop | Kind::LostDisk)
    }
}

/// One broker's report of an event.
#[derive(Clone, Copy, Debug)]
struct Report<'a> {
    time: i64,
    broker: i64,
    kind: &'a str,
    peer: Option<i64>,
    took_ms: i64,
}

/// The faults behind these events. Those that have not ended last until `until`.
pub fn explain(items: &[Value], until: i64) -> Vec<Seen> {
    let mut reports: Vec<Report<'_>> = items.iter().flat_map(reports_of).collect();
    reports.sort_by_key(|report| report.time);
    let (mut seen, mut cuts) = (Vec::<Seen>::new(), Vec::new());
    for (place, &Report { time, broker, kind, peer, took_ms }) in reports.iter().enumerate() {
        // The time of the next report of a broker that has one of these kinds.
        let next = |by: i64, kinds: &[&str], about: Option<i64>| {
            let is_it = |later: &&Report<'_>| later.broker == by && kinds.contains(&later.kind) && later.peer.or(about) == about;
            reports[place + 1..].iter().find(is_it).map(|later| later.time)
        };
        let lasting = |kind, broker, to: Option<i64>| Seen { kind, broker, from: time, to: to.unwrap_or(until).max(time) };
        let past = |kind| Seen { kind, broker, from: time.saturating_sub(took_ms), to: time };
        let is_down = |seen: &[Seen], id| seen.iter().any(|fault| fault.is_down() && fault.broker == id && time <= fault.to);
        match (kind, peer) {
            ("broker_stopping" | "broker_halted" | "damage_found", _) if !is_down(&seen, broker) => {
                let how = if kind == "broker_stopping" { Kind::Stop } else { Kind::Crash };
                seen.push(lasting(how, broker, next(broker, &["broker_started"], None)));
            }
            ("broker_gone", Some(peer)) if peer != broker && !is_down(&seen, peer) => {
                let back = next(broker, &["broker_back", "broker_started"], Some(peer));
                let start = next(peer, &["broker_started"], None);
                let is_mute = reports[place..].iter().all(|later| later.broker != peer);
                // The peer's process has ended if it started again before it was back, or if it never reported anything again.
                if start.is_some_and(|start| back.is_none_or(|back| start <= back.saturating_add(SKEW_MS)))
                    || back.is_none() && is_mute
                {
                    seen.push(lasting(Kind::Crash, peer, start));
                } else {
                    cuts.push(lasting(Kind::Cut(peer), broker, back));
                }
            }
            ("folder_empty", _) => {
                let down = seen.iter_mut().rfind(|fault| fault.is_down() && fault.broker == broker);
                down.into_iter().for_each(|fault| fault.kind = Kind::LostDisk);
            }
            ("broker_paused", _) => seen.push(past(Kind::Pause)),
            ("disk_slow" | "disk_silent", _) => seen.push(past(Kind::HungDisk)),
            ("disk_full" | "folder_full", _) => {
                seen.push(lasting(Kind::FullDisk, broker, next(broker, &["disk_room", "folder_room", "broker_started"], None)));
            }
            _ => {}
        }
    }
    let explains = |fault: &Seen, cut: &Seen| {
        let is_away = (fault.is_down() || fault.kind == Kind::Pause) && cut.brokers().contains(&fault.broker);
        is_away && (fault.from.saturating_sub(SKEW_MS)..=fault.to.saturating_add(SKEW_MS)).contains(&cut.from)
    };
    cuts.retain(|cut| !seen.iter().any(|fault| explains(fault, cut)));
    // A broker notices a cut only after a time of silence.
    seen.extend(cuts.into_iter().map(|cut| Seen { from: cut.from.saturating_sub(PEER_SILENCE_MS_MAX.cast_signed()), ..cut }));
    seen.retain(|fault| fault.from < fault.to);
    seen
}

/// A merged event has one report for each broker that saw it.
fn reports_of(item: &Value) -> Vec<Report<'_>> {
    let (Some(time), Some(kind)) = (item["time"].as_i64(), item["kind"].as_str()) else { return Vec::new() };
    let (peer, took_ms) = (item["fields"]["peer"].as_i64(), item["fields"]["took_ms"].as_i64().unwrap_or(0).max(0));
    let brokers = item["seen_by"].as_array().map_or(std::slice::from_ref(&item["broker"]), Vec::as_slice);
    brokers.iter().filter_map(Value::as_i64).map(|broker| Report { time, broker, kind, peer, took_ms }).collect()
}
