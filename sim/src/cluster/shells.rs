//! Puts the real network layer (the *shell*) between each broker and the rest of the cluster, for a run under madsim.
//!
//! The cluster keeps its events, rounds, disks, faults and checks. The shell decides when its broker needs a round and with which
//! inputs, carries out the outputs, and keeps the connections. `madsim_host/broker.rs` draws one round.

use super::event::Event;
use super::pipes::Pipes;
use super::{Cluster, broker_id, n64};
use crate::dice::{Stream, draw};
use crate::madsim_host::{Handed, Madsim, Notice, Process, peer_address};
use crate::report::FailureKind;
use crate::tally::CONNECTIONS;
use bytes::Bytes;
use futures_channel::mpsc::UnboundedSender;
use ottla_core::ids::ConnectionId;
use ottla_core::input::Input;
use ottla_core::output::Output;
use ottla_core::security::SecurityNews;
use ottla_core::sorted::SortedMap;
use ottla_net::{Ended, PeerBook, Secret};
use std::collections::VecDeque;

/// All that only a cluster under madsim has.
pub(super) struct Shells {
    pub(super) madsim: Madsim,
    pub(super) pipes: Pipes,
    /// Without a secret, brokers accept only the addresses of their members, so no new one could join.
    has_secret: bool,
    /// One for each broker that runs.
    running: Vec<Option<Shell>>,
    /// The open connections of clients.
    pub(super) clients: SortedMap<ConnectionId, UnboundedSender<Bytes>>,
}

impl std::fmt::Debug for Shells {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Shells").finish_non_exhaustive()
    }
}

struct Shell {
    process: Process,
    stage: Stage,
    is_paused: bool,
    /// The outputs that the main loop gets next.
    outputs: Vec<Output>,
    /// Connections that the shell has not accepted yet, in their order.
    backlog: VecDeque<ConnectionId>,
    /// The number of each connection in the shell, and in the cluster. The broker and the checks see only the second.
    connections: Vec<(ConnectionId, ConnectionId)>,
}

/// Where a main loop is.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    BetweenRounds,
    AwaitsOutputs,
    /// It has had its last round, and writes the last answers.
    Ending,
}

impl Cluster {
    /// All brokers will run under madsim. None has started yet.
    pub(crate) fn use_madsim(&mut self, replaces_brokers: bool) {
        let has_secret = self.seed.is_multiple_of(2) || self.shape.founders < self.shape.brokers || replaces_brokers;
        let (madsim, running) = (Madsim::new(self.seed, self.nodes.len()), self.nodes.iter().map(|_| None).collect());
        self.shells = Some(Box::new(Shells { madsim, pipes: Pipes::default(), has_secret, running, clients: SortedMap::new() }));
    }

    fn shell(&mut self, node: usize) -> Option<&mut Shell> {
        self.shells.as_mut()?.running[node].as_mut()
    }

    /// Where a broker listens for the others. Empty on the event heap.
    pub(super) fn address(&self, node: usize) -> String {
        self.shells.as_ref().map_or_else(String::new, |_| peer_address(node))
    }

    /// Starts the shell of a broker that has recovered.
    pub(super) fn start_shell(&mut self, node: usize) {
        let this = &self.nodes[node];
        let (Some(broker), Some(&Shells { has_secret, .. })) = (&this.broker, self.shells.as_deref()) else { return };
        let config = self.config(node, this.life);
        let others = || (0..self.shape.brokers).filter(|other| *other != node);
        let named = others().filter(|other| !has_secret || config.voters.contains(&broker_id(*other)));
        let mut dice = draw(self.seed, Stream::Broker, &[n64(node), this.life, 1]);
        let book = PeerBook {
            peers: named.map(|other| (broker_id(other), peer_address(other))).collect(),
            bootstrap: others().filter(|_| config.voters.is_empty()).map(peer_address).collect(),
            secret: if has_secret { Secret::new("the secret of this world").expect("long enough") } else { Secret::default() },
            cluster_id: config.cluster_id,
            broker: config.broker,
            address: config.profile.address,
            birth: broker.cluster_birth(),
            boot: dice.next(),
            seed: [(); 4].map(|()| dice.next()),
        };
        let Some(shells) = &mut self.shells else { return };
        shells.running[node] = Some(Shell {
            process: shells.madsim.launch(node, this.life, this.clock, dice, book),
            stage: Stage::BetweenRounds,
            is_paused: false,
            outputs: Vec::new(),
            backlog: VecDeque::new(),
            connections: Vec::new(),
        });
    }

    /// Kills the shell of a broker. The outputs from before this moment still leave.
    pub(super) fn kill_shell(&mut self, node: usize) {
        self.hand_out(node);
        if let Some(shells) = &mut self.shells
            && shells.running[node].take().is_some()
        {
            shells.madsim.kill(node);
            shells.pipes.forget_unsent(node);
        }
    }

    // ---- time ----

    /// Runs the shells until the cluster's next event, which they may schedule themselves.
    pub(super) fn await_event(&mut self) {
        while let (Some(shells), Some(mut until), None) = (&mut self.shells, self.agenda.next_at(), &self.failure) {
            let now = shells.madsim.now();
            if now >= until {
                return;
            }
            for (node, this) in self.nodes.iter().enumerate() {
                // A socket of madsim yields one write per millisecond, and a real one all that waits. So the readers of a broker that lacks
                // CPU time go on: its short turns would never empty the sockets.
                shells.set_paused(node, now < this.paused_until && this.starved_until < this.paused_until);
                if now < this.paused_until {
                    until = until.min(this.paused_until);
                }
            }
            let notices = shells.madsim.run_until(until);
            let now = shells.madsim.now().min(until);
            self.now = now;
            self.tell(|recorder| recorder.step(now, None));
            self.take_notices(notices);
        }
    }

    fn take_notices(&mut self, notices: Result<Vec<Notice>, String>) {
        match notices {
            Ok(notices) => notices.into_iter().for_each(|notice| self.take_notice(notice)),
            Err(what) => self.fail(FailureKind::Safety, "panic", format!("An assertion of a broker's shell failed: {what}.")),
        }
    }

    fn take_notice(&mut self, notice: Notice) {
        match notice {
            Notice::Ready { node } => {
                if self.shell(node).is_some_and(|shell| shell.stage == Stage::BetweenRounds) {
                    self.round_soon(node);
                }
            }
            Notice::Ended { node, ended } => {
                let last = Box::new(match ended {
                    Ended::Stopped => Output::Stopped,
                    Ended::Halted(fatal) => Output::Halt(fatal),
                });
                self.schedule(self.now, Event::ShellEnded { node, life: self.nodes[node].life, last });
            }
            Notice::Piped { pipe, socket } => self.open_pipe(pipe, socket),
            Notice::Wrote { pipe, slices } => self.write_pipe(pipe, slices),
            Notice::Shut { pipe } => self.shut_pipe(pipe),
            Notice::Connected { node, connection } => {
                if let Some(shell) = self.shell(node) {
                    shell.backlog.push_back(connection);
                }
                // The broker has restarted while the client connected.
                if let Some(link) = self.links.get_mut(&connection) {
                    link.life = self.nodes[node].life;
                }
            }
            Notice::Answered { connection, bytes } => _ = self.send_to_client(connection, bytes),
            Notice::HungUp { connection } => {
                self.close_at_client(connection);
                self.schedule(self.now, Event::CloseBroker { connection });
            }
        }
    }

    // ---- inputs ----

    /// Puts an input of the disk or the operator into the inbox of a shell.
    pub(super) fn post(&mut self, node: usize, input: Input) {
        if let Some(recorder) = &mut self.trace.recorder {
            recorder.input(node, &input, self.nodes[node].broker.as_ref());
        }
        if let Some(shell) = self.shell(node) {
            shell.process.inbox.send(input);
        }
    }

    /// Lets a main loop begin a round, and takes its inputs. Returns whether the broker still has rounds.
    pub(super) fn collect_inputs(&mut self, node: usize) -> bool {
        let Some(shell) = self.shell(node) else { return true };
        if shell.stage != Stage::BetweenRounds {
            return shell.stage == Stage::AwaitsOutputs;
        }
        shell.stage = Stage::AwaitsOutputs;
        let inputs = self.lend(node, Vec::new()).or_else(|| {
            // The loop sleeps, because the reason of this round has not passed its inbox. The broker does not see this tick.
            self.shell(node)?.process.inbox.send(Input::Tick);
            let mut inputs = self.take_back(node)?;
            inputs.remove(inputs.iter().rposition(|input| matches!(input, Input::Tick))?);
            Some(inputs)
        });
        let Some(inputs) = inputs else {
            self.report_stuck(node);
            return false;
        };
        inputs.into_iter().for_each(|input| self.take_from_shell(node, input));
        true
    }

    fn take_from_shell(&mut self, node: usize, mut input: Input) {
        let Some(shell) = self.shell(node) else { return };
        if shell.number_for_cluster(&mut input).is_none() {
            let what = format!("A shell reports only open connections, but that of broker {node} reports {input:?}.");
            return self.fail(FailureKind::Safety, "shell", what);
        }
        let (now, mut cause) = (self.now, None);
        if let Input::Peer { from, frame } = &input {
            cause = self.sending_of(*from, node, frame);
            self.trace_input(node, 2, frame);
        } else if let Input::Opened { connection } | Input::Closed { connection } | Input::Request { connection, .. } = &input {
            self.trace_input(node, 45, &connection.0.to_le_bytes());
        } else if let Input::PeerUp { peer } | Input::PeerDown { peer } = &input {
            self.trace_input(node, 42, &peer.0.to_le_bytes());
        } else if let Input::Tick | Input::Searched { .. } | Input::Computed(_) = &input {
            self.counters.searches += u64::from(matches!(input, Input::Searched { .. }));
            self.trace_input(node, 1, &[]);
        } else {
            // The cluster has posted and recorded it.
            self.nodes[node].inbox.push(input);
            return self.round_soon(node);
        }
        self.tell(|recorder| recorder.step(now, cause));
        self.take_in(node, input);
    }

    // ---- outputs ----

    /// Checks an output, and keeps it for the broker's shell.
    pub(super) fn perform_in_shell(&mut self, node: usize, output: Output) {
        if let Output::Reply { connection, number, frame } = &output {
            let is_severed = self.links.get(connection).is_some_and(|link| link.is_severed);
            if connection.0 < CONNECTIONS && !is_severed {
                self.keep_for_shell(node, Output::Reply { connection: *connection, number: *number, frame: frame.clone() });
            }
            self.perform_one(node, output);
        } else if let Output::Peer { .. } = output {
            self.perform_one(node, output);
        } else {
            // The shell passes these on, and the cluster records and performs them then.
            if !matches!(output, Output::Disk(_) | Output::Store(_) | Output::Folders(_) | Output::Halt(_) | Output::Stopped) {
                self.tell(|recorder| recorder.output(node, &output));
            }
            self.keep_for_shell(node, output);
        }
    }

    pub(super) fn keep_for_shell(&mut self, node: usize, output: Output) {
        if let Some(shell) = self.shell(node) {
            let output = shell.number_for_shell(output);
            shell.outputs.extend(output);
        }
    }

    /// Lets a main loop carry out the outputs so far, which ends its round.
    pub(super) fn hand_out(&mut self, node: usize) {
        let is_due = self.shell(node).is_some_and(|shell| shell.stage == Stage::AwaitsOutputs || !shell.outputs.is_empty());
        if !is_due || self.failure.is_some() || !self.collect_inputs(node) {
            return;
        }
        let Some(shell) = self.shell(node) else { return };
        let outputs = std::mem::take(&mut shell.outputs);
        let is_last = outputs.iter().any(|output| matches!(output, Output::Halt(_) | Output::Stopped));
        shell.stage = if is_last { Stage::Ending } else { Stage::BetweenRounds };
        if self.lend(node, outputs).is_none() {
            self.report_stuck(node);
        }
        self.note_unsent(node);
        while let Some(output) = self.shell(node).and_then(|shell| shell.process.disk.try_recv().ok()) {
            self.perform_one(node, output);
        }
    }

    /// Gives a main loop its broker for half a round. `None` if the loop has not given it back.
    fn lend(&mut self, node: usize, outputs: Vec<Output>) -> Option<Vec<Input>> {
        self.shells.as_mut()?.set_paused(node, false);
        let handed: Handed<Output> = (Box::new(self.nodes[node].broker.take()?), outputs);
        self.shell(node)?.process.lend.unbounded_send(handed).ok()?;
        self.take_back(node)
    }

    fn take_back(&mut self, node: usize) -> Option<Vec<Input>> {
        let notices = self.shells.as_mut()?.madsim.run_until(0);
        self.take_notices(notices);
        let (broker, inputs) = self.shell(node)?.process.returned.try_recv().ok()?;
        self.nodes[node].broker = Some(*broker);
        Some(inputs)
    }

    fn report_stuck(&mut self, node: usize) {
        let what =
            format!("A main loop takes each input at once and waits for nothing in a round, but not that of broker {node}.");
        self.fail(FailureKind::Liveness, "shell", what);
    }
}

impl Shells {
    fn set_paused(&mut self, node: usize, is_paused: bool) {
        if self.running[node].as_mut().is_some_and(|shell| std::mem::replace(&mut shell.is_paused, is_paused) != is_paused) {
            self.madsim.set_paused(node, is_paused);
        }
    }
}

impl Shell {
    /// Gives the connection of an input the cluster's number. `None` if there is no such connection.
    fn number_for_cluster(&mut self, input: &mut Input) -> Option<()> {
        if let Input::Opened { connection } = input {
            self.connections.push((*connection, self.backlog.pop_front()?));
        }
        if let Input::Opened { connection } | Input::Closed { connection } | Input::Request { connection, .. } = input {
            *connection = self.connections.iter().find(|(own, _)| own == connection)?.1;
        }
        if let Input::Closed { connection } = input {
            self.connections.retain(|(_, known)| known != connection);
        }
        Some(())
    }

    /// Gives the connection of an output the shell's number. `None` if it is closed.
    fn number_for_shell(&self, mut output: Output) -> Option<Output> {
        if let Output::Reply { connection, .. }
        | Output::Close { connection, .. }
        | Output::Security(SecurityNews::Pause { connection, .. }) = &mut output
        {
            *connection = self.connections.iter().find(|(_, known)| known == connection)?.0;
        }
        Some(output)
    }
}
