//! Records the inputs of brokers, the changes of their replicas, and their outputs.

use super::Recorder;
use crate::cluster::contiguous;
use crate::look::files::Operation;
use crate::look::frames;
use crate::look::journal::{Kind, Lane};
use crate::look::names::{broker, node_of, plural};
use crate::look::replicas::Replica;
use crate::network::End;
use ottla_core::Broker;
use ottla_core::disk::{DiskAction, DiskStage, FileName, FolderNews};
use ottla_core::ids::LogId;
use ottla_core::input::Input;
use ottla_core::output::Output;
use ottla_core::remote::{StoreAction, StoreDone, StoreOp, StoreResult};
use ottla_core::time::Instant;

/// An event names at most so many causes. A broker that was paused gets thousands of inputs in one round.
const CAUSES_MAX: usize = 12;

/// The possible causes of a round's outputs.
#[derive(Debug, Default)]
pub(super) struct Round {
    inputs: Vec<usize>,
    /// The reason of the broker's timer, if it has fired and has no event yet. With its cause, if it was due at once.
    timer: Option<(&'static str, Option<usize>)>,
    /// The events for changes of replicas.
    changes: Vec<(LogId, usize)>,
    pub(super) has_outputs: bool,
}

impl Round {
    pub(super) fn after(event: usize) -> Round {
        Round { inputs: vec![event], ..Round::default() }
    }
}

impl Recorder {
    /// An input reaches a broker, which handles it in its next round.
    pub(crate) fn input(&mut self, node: usize, input: &Input, owner: Option<&Broker>) {
        let (mut lane, mut logs, mut causes) = (Lane::Broker(node), Vec::new(), Vec::from_iter(self.context));
        let (kind, text) = match input {
            Input::Tick => {
                let deadline = owner.and_then(Broker::next_deadline);
                let cause = self.context.filter(|_| deadline.is_some_and(|deadline| deadline.at == Instant(0)));
                self.lives.entry(node).or_default().next.timer = Some((deadline.map_or("nothing", |due| due.reason), cause));
                return;
            }
            Input::Request { connection, number, .. } => {
                let arrived = self.request_arrives(*connection, *number);
                self.lives.entry(node).or_default().next.inputs.extend(arrived);
                return;
            }
            Input::Peer { from, frame } => return self.frame_arrives(node_of(*from), node, frame),
            Input::Opened { connection } => {
                causes = self.conversations.get(connection).map_or(causes, |one| self.causes_of_client(one.client));
                (Kind::Connection, format!("accepts a connection of {}", self.client_of(*connection)))
            }
            Input::Closed { connection } => {
                (Kind::Connection, format!("notices that a connection of {} is closed", self.client_of(*connection)))
            }
            Input::PeerUp { peer } => (Kind::Connection, format!("is connected to {}", broker(node_of(*peer)))),
            Input::PeerDown { peer } => (Kind::Connection, format!("loses its connection to {}", broker(node_of(*peer)))),
            Input::Disk(done) => {
                let operations = &mut self.lives.entry(node).or_default().operations;
                let Some(operation) = operations.get(&done.id) else { return };
                let text = operation.reached(&done.stage);
                (lane, logs) = (Lane::Disk(node), Vec::from_iter(operation.log_id));
                if done.stage != DiskStage::Written {
                    operations.remove(&done.id);
                }
                (Kind::Disk, text)
            }
            Input::Store(done) => (Kind::Disk, describe_store_answer(done)),
            Input::Searched { .. } => (Kind::Disk, "has searched records by their time".into()),
            Input::Computed(compaction) => {
                logs.push(compaction.log_id());
                (Kind::Disk, format!("has computed a step of the compaction of {}", self.names.log(compaction.log_id())))
            }
            Input::DiskFull { is_full: true } => (Kind::Disk, "notices that its disk is full".into()),
            Input::DiskFull { is_full: false } => (Kind::Disk, "notices that its disk has room".into()),
            Input::Folders(FolderNews::Offline(offline)) => {
                logs.clone_from(offline);
                (Kind::Disk, format!("notices that a data folder with {} has failed", plural(offline.len(), "log")))
            }
            Input::Folders(FolderNews::Room(_) | FolderNews::Places(_)) => (Kind::Disk, "measures its free space".into()),
            Input::Folders(FolderNews::Full(full)) => {
                (Kind::Disk, format!("finds {} in full folders", plural(full.len(), "log")))
            }
            Input::Stop => (Kind::Life, "begins a graceful stop".into()),
        };
        let number = self.add(lane, kind, format!("{} {text}", broker(node)), causes, logs);
        self.lives.entry(node).or_default().next.inputs.push(number);
        if lane == Lane::Disk(node) {
            self.touched.push((node, number));
        }
    }

    /// A client of the tally, the coordinator for tests, asks a broker without a connection.
    pub(crate) fn tally_asked(&mut self, node: usize) {
        let text = format!("{} receives a request for the tally, a coordinator for tests", broker(node));
        let number = self.add(Lane::Broker(node), Kind::Request, text, vec![], vec![]);
        self.lives.entry(node).or_default().next.inputs.push(number);
    }

    /// The results of another shard's round reach shard 0. They follow from the input that it has passed on.
    pub(crate) fn shard_reported(&mut self, node: usize) {
        self.lives.entry(node).or_default().next.inputs.extend(self.context);
    }

    fn frame_arrives(&mut self, from: usize, node: usize, frame: &[u8]) {
        let frame = frames::describe(frame, &self.names);
        let text = format!("{} receives from {} {}", broker(node), broker(from), frame.text);
        let number = self.add(Lane::Broker(node), frame.kind, text, Vec::from_iter(self.context), frame.logs);
        self.lives.entry(node).or_default().next.inputs.push(number);
        if let Some(path) = &mut self.path {
            let text = format!("{} receives it from {}", broker(node), broker(from));
            for (log_id, data) in frame.entries {
                path.entries((number, self.now), log_id, data, Some(&text), &self.names);
            }
        }
    }

    /// A broker begins to handle the inputs that wait.
    pub(crate) fn round_begins(&mut self, node: usize) {
        let round = std::mem::take(&mut self.lives.entry(node).or_default().next);
        (self.context, self.latest) = (round.inputs.last().copied(), round.inputs.last().copied());
        self.round = Some((node, round));
    }

    /// A broker has handled them. Records the changes of its replicas.
    pub(crate) fn round_ended(&mut self, node: usize, owner: &Broker) {
        let life = self.lives.entry(node).or_default();
        let revision = owner.cluster().topics_revision();
        let is_new = std::mem::replace(&mut life.revision, revision) != revision;
        let mut known = std::mem::take(&mut life.replicas);
        if is_new || owner.log_views().any(|view| !known.contains_key(&view.log_id)) {
            self.names.learn(owner.cluster());
        }
        for view in owner.log_views() {
            let (log_id, before) = (view.log_id, known.get(&view.log_id));
            if before.is_some_and(|before| before.view == view) {
                continue;
            }
            let log = owner.logs().find(|(other, _)| *other == log_id).map(|(_, log)| log);
            let (replica, name) = (Replica::of(view, log, owner), self.names.log(log_id));
            let news = before.map_or_else(|| vec![replica.birth(&name)], |before| replica.news(before, log, &name));
            let mut events = Vec::new();
            for (kind, text) in news {
                events.push((kind, self.changed(node, log_id, kind, &text)));
                if events.len() == 1 {
                    self.journal.change(self.now, node, log_id, Some(replica.clone()));
                }
            }
            if events.is_empty() {
                self.journal.change(self.now, node, log_id, Some(replica.clone()));
            }
            if let (Some(path), Some(log)) = (&mut self.path, log) {
                path.replica(&events, self.now, node, &replica, before.is_none(), log, &name);
            }
            known.insert(log_id, replica);
        }
        if known.len() > owner.log_views().count() {
            let is_gone = |log_id: &LogId| owner.log_views().all(|view| view.log_id != *log_id);
            for log_id in known.keys().copied().filter(is_gone).collect::<Vec<_>>() {
                known.remove(&log_id);
                self.changed(node, log_id, Kind::Log, &format!("closes its replica of {}", self.names.log(log_id)));
                self.journal.change(self.now, node, log_id, None);
            }
        }
        self.lives.entry(node).or_default().replicas = known;
    }

    fn changed(&mut self, node: usize, log_id: LogId, kind: Kind, text: &str) -> usize {
        let causes = self.causes_in_round(&[log_id], None);
        let number = self.add(Lane::Broker(node), kind, format!("{} {text}", broker(node)), causes, vec![log_id]);
        if let Some((_, round)) = &mut self.round {
            round.changes.push((log_id, number));
        }
        number
    }

    /// An output leaves a broker.
    pub(crate) fn output(&mut self, node: usize, output: &Output) {
        if self.round.is_none() {
            self.round = self.lives.get_mut(&node).map(|life| (node, std::mem::take(&mut life.last)));
        }
        let (mut lane, mut logs) = (Lane::Broker(node), Vec::new());
        let (kind, text) = match output {
            Output::Reply { connection, number, frame: Some(frame), .. } => {
                return self.response_leaves(*connection, *number, contiguous(frame.clone()));
            }
            Output::Peer { to, frame, .. } => return self.frame_leaves(node, node_of(*to), &contiguous(frame.clone())),
            Output::Close { connection, reason, .. } => {
                (Kind::Connection, format!("closes a connection of {}: {reason}", self.client_of(*connection)))
            }
            Output::Disk(op) => {
                let operation = Operation::of(&op.action, &self.names);
                let text = operation.begun();
                (lane, logs) = (Lane::Disk(node), Vec::from_iter(operation.log_id));
                self.lives.entry(node).or_default().operations.insert(op.id, operation);
                if let (Some(path), DiskAction::Append { file: FileName::Segment { log_id, .. }, data, .. }) =
                    (&mut self.path, &op.action)
                {
                    path.entries((0, self.now), *log_id, &contiguous(data.clone()), None, &self.names);
                }
                (Kind::Disk, text)
            }
            Output::Store(operation) => (Kind::Disk, describe_store_operation(operation)),
            Output::Search { .. } => (Kind::Disk, "starts to search records by their time".into()),
            Output::Compact(compaction) => {
                logs.push(compaction.log_id());
                (Kind::Disk, format!("starts a step of the compaction of {}", self.names.log(compaction.log_id())))
            }
            Output::Halt(_) | Output::Stopped => {
                self.lives.entry(node).or_default().is_exiting = true;
                (Kind::Life, if matches!(output, Output::Stopped) { "completes its graceful stop" } else { "halts" }.into())
            }
            Output::Reply { frame: None, .. }
            | Output::Folders(_)
            | Output::Intakes(_)
            | Output::ClusterBegun(_)
            | Output::Peers(_)
            | Output::Security(_) => return,
        };
        self.add_output(lane, kind, format!("{} {text}", broker(node)), logs, None);
    }

    fn frame_leaves(&mut self, node: usize, to: usize, frame: &[u8]) {
        let frame = frames::describe(frame, &self.names);
        let text = format!("{} sends {} {}", broker(node), broker(to), frame.text);
        let number = self.add_output(Lane::Link(End::Broker(node), End::Broker(to)), frame.kind, text, frame.logs, None);
        if let Some(path) = &mut self.path {
            let text = format!("{} sends it to {}", broker(node), broker(to));
            for (log_id, data) in frame.entries {
                path.entries((number, self.now), log_id, data, Some(&text), &self.names);
            }
        }
    }

    /// Adds the event of an output. `request` is the arrival of the request that it answers.
    pub(super) fn add_output(&mut self, lane: Lane, kind: Kind, text: String, logs: Vec<LogId>, request: Option<usize>) -> usize {
        let causes = self.causes_in_round(&logs, request);
        let number = self.add(lane, kind, text, causes, logs);
        if let Some((_, round)) = &mut self.round {
            round.has_outputs = true;
        }
        if kind == Kind::Life {
            self.context = Some(number);
        }
        number
    }

    /// The causes of something that this round does about these logs.
    pub(super) fn causes_in_round(&mut self, logs: &[LogId], request: Option<usize>) -> Vec<usize> {
        let Some((node, round)) = &mut self.round else { return Vec::from_iter(self.context) };
        if let Some((reason, cause)) = round.timer.take() {
            let node = *node;
            let text = format!("the timer of {} fires for {reason}", broker(node));
            let number = self.add(Lane::Broker(node), Kind::Timer, text, Vec::from_iter(cause), vec![]);
            self.round.iter_mut().for_each(|(_, round)| round.inputs.insert(0, number));
        }
        let Some((_, round)) = &self.round else { return Vec::new() };
        let is_about =
            |event: &usize| self.journal.get(*event).is_some_and(|entry| entry.logs.iter().any(|id| logs.contains(id)));
        let is_timer = |event: &usize| self.journal.get(*event).is_some_and(|entry| entry.kind == Kind::Timer);
        let inputs = || round.inputs.iter().rev().copied();
        let fresh_request = request.filter(|request| round.inputs.contains(request));
        // A request to a coordinator or to the controller names no partition, but its response waits for a commit.
        let has_waited = logs.is_empty() && request != fresh_request;
        let is_commit = |event: usize| self.journal.get(event).is_some_and(|entry| entry.kind == Kind::Commit);
        let mut changes = round.changes.iter().rev();
        let change = changes.find(|(log_id, event)| logs.contains(log_id) || has_waited && is_commit(*event)).map(|one| one.1);
        let first = change.or(fresh_request).or_else(|| inputs().find(is_about)).or_else(|| inputs().find(is_timer));
        // A change has named the inputs already.
        let others = inputs().filter(|_| change.is_none());
        let mut causes = Vec::new();
        for cause in first.or_else(|| inputs().next()).into_iter().chain(request).chain(others.take(CAUSES_MAX)) {
            if !causes.contains(&cause) && causes.len() < CAUSES_MAX {
                causes.push(cause);
            }
        }
        causes
    }
}

fn describe_store_operation(StoreOp { id, name, action }: &StoreOp) -> String {
    let verb = match action {
        StoreAction::Put(_) => "write",
        StoreAction::Get(_) => "read",
        StoreAction::List => "list",
        StoreAction::Delete => "delete",
    };
    format!("asks the store to {verb} {name} (operation {id})")
}

fn describe_store_answer(StoreDone { id, result }: &StoreDone) -> String {
    let has_failed = matches!(result, StoreResult::Failed(_) | StoreResult::Missing);
    format!("hears that operation {id} of the store {}", if has_failed { "has failed" } else { "is complete" })
}
