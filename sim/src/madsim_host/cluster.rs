//! Runs each broker as a simulated machine (a *node*) of madsim, a deterministic async runtime, and injects faults into these
//! machines.

use super::world::SharedWorld;
use crate::disk::CrashKind;
use crate::network::HEALED_DELAY_US_MAX;
use crate::plan::FaultKind;
use madsim::net::NetSim;
use madsim::plugin::simulator;
use madsim::runtime::{Handle, NodeHandle};
use madsim::task::NodeId;
use madsim::time::{Duration, sleep};
use ottla_core::input::Input;
use ottla_plan::Statement;

/// The brokers as madsim nodes.
pub(super) struct Cluster {
    pub(super) world: SharedWorld,
    pub(super) handle: Handle,
    pub(super) nodes: Vec<NodeHandle>,
    pub(super) clients: Vec<NodeHandle>,
}

impl Cluster {
    fn id(&self, node: usize) -> NodeId {
        self.nodes[node].id()
    }

    fn crash(&self, node: usize, kind: CrashKind, down_us: u64) {
        {
            let mut guard = self.world.lock();
            let inner = &mut *guard;
            if !inner.machines[node].is_up {
                return;
            }
            let machine = &mut inner.machines[node];
            machine.is_up = false;
            let loss = machine.disk.crash(kind);
            inner.counters.crashes += 1;
            inner.counters.torn += loss.torn;
            let disk = &inner.machines[node].disk;
            let found = disk.found();
            let files = found.iter().map(|(name, data, durable)| (*name, data.as_ref(), *durable));
            // The checks run when the broker restarts.
            drop(inner.watch.looked(node, disk.inventory().logs.into_iter(), files));
        }
        self.handle.kill(self.id(node));
        let (handle, id, world) = (self.handle.clone(), self.id(node), self.world.clone());
        drop(madsim::task::spawn(async move {
            sleep(Duration::from_micros(down_us)).await;
            if !world.lock().machines[node].is_up {
                handle.restart(id);
            }
        }));
    }

    /// Starts a graceful stop. The broker restarts `down_us` after its end.
    fn stop(&self, node: usize, down_us: u64) {
        let mut inner = self.world.lock();
        let machine = &mut inner.machines[node];
        if let Some(inbox) = machine.inbox.as_ref().filter(|_| machine.is_up) {
            machine.down_us = down_us;
            inbox.send(Input::Stop);
        }
    }

    fn cut(&self, from: NodeId, to: NodeId, us: u64) {
        simulator::<NetSim>().clog_link(from, to);
        self.world.lock().counters.cuts += 1;
        drop(madsim::task::spawn(async move {
            sleep(Duration::from_micros(us)).await;
            simulator::<NetSim>().unclog_link(from, to);
        }));
    }

    fn pause(&self, node: usize, us: u64) {
        self.world.lock().counters.pauses += 1;
        let (handle, id) = (self.handle.clone(), self.id(node));
        handle.pause(id);
        drop(madsim::task::spawn(async move {
            sleep(Duration::from_micros(us)).await;
            handle.resume(id);
        }));
    }

    pub(super) fn fault(&self, kind: FaultKind) {
        let brokers = self.nodes.len();
        // This host does not see the leaders, so faults of a leader hit a random broker.
        let some = |pick: u64| usize::try_from(pick % u64::try_from(brokers).expect("few")).expect("an index");
        let kind = kind.with_broker(brokers, some, || some(self.world.lock().seed));
        if !matches!(kind, FaultKind::Aim { .. }) {
            self.world.note_fault(kind.describe(0));
        }
        match kind {
            FaultKind::Crash { node, kind, down_us } => self.crash(node, kind, down_us),
            FaultKind::CrashAll { kind, down_us } => {
                for node in 0..brokers {
                    self.crash(node, kind, down_us);
                }
            }
            FaultKind::Pause { node, us } => self.pause(node, us),
            FaultKind::CutOneWay { .. }
            | FaultKind::CutLink { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Swizzle { .. }
            | FaultKind::Split { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::Ring { .. } => {
                let (links, us) = kind.cuts(brokers).unwrap_or_default();
                for (from, to) in links {
                    self.cut(self.id(from), self.id(to), us);
                }
            }
            FaultKind::CutClient { client, node, us } => {
                self.cut(self.clients[client].id(), self.id(node), us);
                self.cut(self.id(node), self.clients[client].id(), us);
            }
            FaultKind::StepWall { node, ms } => {
                let mut inner = self.world.lock();
                inner.machines[node].clock.step_wall(ms);
                inner.counters.clock_steps += 1;
            }
            FaultKind::SlowDisk { node, us, extra_us } => {
                let until = self.world.now_us() + us;
                self.world.lock().machines[node].disk.slow_down(until, extra_us);
            }
            FaultKind::FailSync { node } => self.world.lock().machines[node].disk.fail_next_sync(),
            FaultKind::Stop { node, down_us } => self.stop(node, down_us),
            FaultKind::HangDisk { node, us } => {
                let until = self.world.now_us() + us;
                self.world.lock().machines[node].disk.hang(until);
            }
            FaultKind::FillDisk { node, us, is_nearly } => {
                let until = self.world.now_us() + us;
                {
                    let mut inner = self.world.lock();
                    let machine = &mut inner.machines[node];
                    if !is_nearly {
                        machine.disk.fill(until);
                    }
                    machine.full_until = until;
                }
                self.world.tell_room(node);
                let world = self.world.clone();
                drop(madsim::task::spawn(async move {
                    sleep(Duration::from_micros(us)).await;
                    world.tell_room(node);
                }));
            }
            // madsim has no resets. Damaged disks are tested on the event heap.
            FaultKind::Reset { client, node } => self.cut(self.clients[client].id(), self.id(node), 1_000),
            FaultKind::Rot { node, down_us, .. } | FaultKind::LieSync { node, down_us, .. } => {
                self.crash(node, CrashKind::PowerCut, down_us);
            }
            FaultKind::CutClientOneWay { client, node, to_broker: true, us } => {
                self.cut(self.clients[client].id(), self.id(node), us);
            }
            FaultKind::CutClientOneWay { client, node, to_broker: false, us } => {
                self.cut(self.id(node), self.clients[client].id(), us);
            }
            FaultKind::CrashLeader { .. }
            | FaultKind::PauseLeader { .. }
            | FaultKind::IsolateLeader { .. }
            | FaultKind::PairLeader { .. }
            | FaultKind::IsolateController { .. } => unreachable!("the fault has got its broker above"),
            // madsim has only one loss rate and one delay for all links, and no bandwidth.
            FaultKind::LossyLink { .. } | FaultKind::NarrowLink { .. } | FaultKind::SlowLink { .. } => {}
            // The real shell performs the outputs, so this host has no moment between two of them.
            FaultKind::Aim { .. } => {}
            // These machines never lose their disks.
            FaultKind::Wipe { node, down_us } | FaultKind::LoseFolder { node, down_us, .. } => {
                self.crash(node, CrashKind::PowerCut, down_us)
            }
            FaultKind::FailFolder { .. } | FaultKind::FlipBatch { .. } | FaultKind::Replay { .. } => {}
            FaultKind::RotLive { .. }
            | FaultKind::Unreadable { .. }
            | FaultKind::Misdirect { .. }
            | FaultKind::Misread { .. } => {}
        }
    }

    /// Restarts brokers that halted or stopped, some time later.
    pub(super) fn restart_ended(&self) {
        for node in 0..self.nodes.len() {
            let down_us = {
                let inner = self.world.lock();
                let machine = &inner.machines[node];
                (machine.has_ended && machine.is_up).then_some(machine.down_us)
            };
            if let Some(down_us) = down_us {
                self.crash(node, CrashKind::PowerCut, down_us);
            }
        }
    }

    pub(super) fn heal(&self) {
        self.world.note_fault("the world healed".into());
        let net = simulator::<NetSim>();
        let all: Vec<NodeId> = self.nodes.iter().chain(&self.clients).map(NodeHandle::id).collect();
        for from in &all {
            for to in &all {
                if from != to {
                    net.unclog_link(*from, *to);
                }
            }
        }
        net.update_config(|config| {
            let least = config.send_latency.start;
            let most = least.max(Duration::from_micros(HEALED_DELAY_US_MAX)) + Duration::from_micros(1);
            config.send_latency = least..config.send_latency.end.min(most);
        });
        let mut down = Vec::new();
        {
            let mut inner = self.world.lock();
            inner.shared.is_final = true;
            for (node, machine) in inner.machines.iter_mut().enumerate() {
                machine.disk.calm();
                machine.clock.correct_wall();
                machine.full_until = 0;
                if !machine.is_up {
                    down.push(node);
                }
            }
        }
        for node in 0..self.nodes.len() {
            self.handle.resume(self.id(node));
            self.world.tell_room(node);
            if down.contains(&node) {
                self.handle.restart(self.id(node));
            }
        }
    }
}
