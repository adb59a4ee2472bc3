//! [`Recorder`] turns all that happens in a simulated cluster into numbered events of the [`Journal`], each with the events that
//! caused it.
//!
//! The recorder takes the causes of an event from the simulator, and does not guess them from times:
//! - Each event in the simulator's queue carries the number of the event that scheduled it. So an arrival names its sending, and
//!   the completion of a disk operation names its start.
//! - The outputs of one pass of a broker's main loop name all inputs of that pass. The first cause is the one about the same
//!   partition or request.
//! - A lost message names the fault of its network link.
//!
//! The recorder lists a broker's timer as an event only if the broker does something when the timer fires. A timer event usually
//! names no earlier event as its cause. The exception is a timer that the previous pass of the broker's main loop set to fire at
//! once.
//!
//! The recorder of events only reads: a simulation runs the same, and has the same trace hash, with and without it.
//! `recorder/clients.rs` records the clients' side, and `recorder/rounds.rs` the brokers' side.

mod clients;
mod rounds;

use self::clients::Conversation;
use self::rounds::Round;
use super::files::{self, Operation};
use super::journal::{Band, Entry, Journal, Kind, Lane};
use super::names::{Names, broker};
use super::path::Path;
use super::replicas::Replica;
use crate::check::log_mirror::NodeMirror;
use crate::disk::{CrashKind, SimDisk};
use crate::network::End;
use ottla_core::Broker;
use ottla_core::disk::FileName;
use ottla_core::ids::{ConnectionId, DiskId, LogId};
use ottla_core::sorted::SortedMap;

/// The recorder's knowledge about one life of a broker.
#[derive(Debug, Default)]
struct Life {
    /// The inputs that wait for its next round.
    next: Round,
    /// Its last round. A pause between two outputs keeps the others for a later step.
    last: Round,
    replicas: SortedMap<LogId, Replica>,
    operations: SortedMap<DiskId, Operation>,
    /// The revision of its topics when the names were read.
    revision: (LogId, usize),
    /// Whether the broker itself ends its process.
    is_exiting: bool,
}

/// Records one run.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    pub(crate) journal: Journal,
    pub(crate) names: Names,
    /// Only for `why`.
    pub(crate) path: Option<Path>,
    now: u64,
    /// The cause of the next events of this step.
    context: Option<usize>,
    /// The last event of this step, or else its cause. It causes the events that the cluster schedules.
    latest: Option<usize>,
    /// The event that set the caller's timer, if this step is one.
    sleeper: Option<usize>,
    /// The round of this step, and its broker.
    round: Option<(usize, Round)>,
    lives: SortedMap<usize, Life>,
    conversations: SortedMap<ConnectionId, Conversation>,
    /// The brokers whose disks may have changed in this step, each with the event.
    touched: Vec<(usize, usize)>,
}

impl Recorder {
    /// A recorder that prints each event.
    pub(crate) fn printing() -> Recorder {
        let mut recorder = Recorder::default();
        recorder.journal.is_printing = true;
        recorder
    }

    /// The cluster takes an event from its heap, which the event `cause` has scheduled.
    pub(crate) fn step(&mut self, now: u64, cause: Option<usize>) {
        if let Some((node, round)) = self.round.take()
            && let Some(life) = self.lives.get_mut(&node)
        {
            life.last = round;
        }
        (self.now, self.context, self.latest, self.sleeper) = (now, cause, cause, None);
    }

    /// The event of this step is a timer of the caller: a line of the plan, or the end of a client's wait.
    pub(crate) fn woken(&mut self) {
        (self.sleeper, self.latest) = (self.context.take(), None);
    }

    /// The cause of an event that the cluster schedules now.
    pub(crate) fn latest(&self) -> Option<usize> {
        self.latest
    }

    /// The next event follows from this earlier one.
    pub(crate) fn return_to(&mut self, event: Option<usize>) {
        self.latest = event;
    }

    /// A fault strikes one broker or the cluster.
    pub(crate) fn fault(&mut self, node: Option<usize>, what: &str) {
        let causes = if self.round.is_some() { self.latest } else { self.context };
        let number =
            self.add(node.map_or(Lane::Run, Lane::Broker), Kind::Fault, what.to_string(), Vec::from_iter(causes), vec![]);
        self.context = Some(number);
    }

    /// A check fails.
    pub(crate) fn broken(&mut self, check: &str, what: &str) {
        let latest = self.latest;
        let mut causes = Vec::from_iter(latest);
        if self.round.as_ref().is_some_and(|(_, round)| !round.has_outputs) {
            let inputs = self.causes_in_round(&[], None);
            causes.extend(inputs.into_iter().filter(|input| Some(*input) != latest));
        }
        self.add(Lane::Run, Kind::Broken, format!("Check {check} failed. {what}"), causes, vec![]);
    }

    /// A fault lasts until this time, or until the cluster ends it.
    pub(crate) fn band(&mut self, lane: Lane, label: &'static str, to: u64) {
        let event = self.context.unwrap_or(self.journal.last());
        self.journal.band(Band { lane, label, event, from: self.now, to, ended_by: 0 });
    }

    /// The cluster ends a fault.
    pub(crate) fn end_band(&mut self, lane: Lane, label: &'static str) {
        self.journal.end_bands(self.now, &|band| (band.lane, band.label) == (lane, label));
    }

    /// The cluster ends all faults. Brokers that are down or stop have their own events.
    pub(crate) fn healed(&mut self) {
        self.journal.end_bands(self.now, &|band| !matches!(band.label, DOWN | STOPPING));
    }

    /// A broker has recovered its logs. The outputs of the recovery follow.
    pub(crate) fn started(&mut self, node: usize, owner: &Broker) {
        let text = format!("{} starts", broker(node));
        let number = self.add(Lane::Broker(node), Kind::Life, text, Vec::from_iter(self.context), vec![]);
        self.end_band(Lane::Broker(node), DOWN);
        self.touched.push((node, number));
        self.round = Some((node, Round::after(number)));
        self.round_ended(node, owner);
        self.lives.entry(node).or_default().next = Round::after(number);
    }

    /// The process of a broker ends.
    pub(crate) fn ended(&mut self, node: usize, kind: CrashKind) {
        let life = self.lives.remove(&node).unwrap_or_default();
        let how = match kind {
            CrashKind::PowerCut => "loses power",
            CrashKind::Kill if life.is_exiting => "exits",
            CrashKind::Kill => "is killed",
        };
        let text = format!("{} {how}", broker(node));
        let event = self.add(Lane::Broker(node), Kind::Life, text, Vec::from_iter(self.context), vec![]);
        self.journal.end_bands(self.now, &|band| band.lane == Lane::Broker(node));
        self.journal.band(Band { lane: Lane::Broker(node), label: DOWN, event, from: self.now, to: u64::MAX, ended_by: 0 });
        for log_id in life.replicas.into_keys() {
            self.journal.change(self.now, node, log_id, None);
        }
        if let Some(path) = &mut self.path {
            path.ended(node);
        }
        self.touched.push((node, event));
    }

    /// A fault damages a file.
    pub(crate) fn damaged(&mut self, node: usize, name: FileName, what: &str) {
        let text = format!("on the disk of {}, {what} in {}", broker(node), files::file(name, &self.names));
        self.add(Lane::Disk(node), Kind::Fault, text, Vec::from_iter(self.context), Vec::from_iter(name.log_id()));
    }

    /// A frame between brokers does not arrive.
    pub(crate) fn frame_lost(&mut self, from: usize, to: usize, why: &str) {
        let text = format!("the frame from {} to {} is lost: {why}", broker(from), broker(to));
        self.lost(End::Broker(from), End::Broker(to), text);
    }

    /// The network loses something between two ends. The fault of that link, if it has one, is a cause.
    fn lost(&mut self, from: End, to: End, text: String) {
        let (lane, last) = (Lane::Link(from, to), self.journal.last());
        let faults = self.journal.bands.iter().rev().filter(|band| band.lane == lane && band.covers(last, self.now));
        let causes: Vec<usize> = self.latest.into_iter().chain(faults.map(|band| band.event).take(1)).collect();
        let logs = self.latest.and_then(|sent| self.journal.get(sent)).map_or(Vec::new(), |sent| sent.logs.clone());
        let number = self.add(lane, Kind::Lost, text, causes.clone(), logs);
        if let (Some(path), Some(sent)) = (&mut self.path, causes.first()) {
            path.lost(*sent, number, self.now);
        }
    }

    /// The brokers whose disks the path of a record must look at again.
    pub(crate) fn take_touched(&mut self) -> Vec<(usize, usize)> {
        std::mem::take(&mut self.touched)
    }

    /// Lets the path of a record look at a disk.
    pub(crate) fn look_at_disk(&mut self, node: usize, event: usize, disk: &SimDisk, mirror: &NodeMirror) {
        if let Some(path) = &mut self.path {
            let at = self.journal.get(event).map_or(self.now, |entry| entry.at);
            path.disk((event, at), node, self.lives.contains_key(&node), disk, mirror, &self.names);
        }
    }

    fn add(&mut self, lane: Lane, kind: Kind, text: String, mut causes: Vec<usize>, logs: Vec<LogId>) -> usize {
        causes.dedup();
        let number = self.journal.add(Entry { at: self.now, lane, kind, text, causes, logs });
        self.latest = Some(number);
        number
    }
}

/// The label of a broker without a process.
pub(crate) const DOWN: &str = "down";
/// The label of a broker that hands over its leaderships.
pub(crate) const STOPPING: &str = "stopping";
