//! Starts, crashes, pauses and stops simulated broker processes, and ends their faults when the cluster must recover.

use super::event::Event;
use super::{Cluster, STOP_US_MAX, broker_id, n64};
use crate::dice::{Stream, draw};
use crate::disk::{CrashKind, SimDisk};
use crate::look::{Lane, Recorder, STOPPING};
use crate::panics::catch;
use crate::report::FailureKind;
use ottla_core::controller::{LEVEL_MAX, ListenerEndpoint, Profile};
use ottla_core::disk::FileName;
use ottla_core::ids::ConnectionId;
use ottla_core::input::Input;
use ottla_core::invariants::Checked;
use ottla_core::output::Outputs;
use ottla_core::record::Intakes;
use ottla_core::{Broker, BrokerConfig, Recovery, RecoveryStep};

/// After the faults end, no broker is slower than this to handle its inputs, in microseconds.
const HEALED_ROUND_US_MAX: u64 = 500;

impl Cluster {
    /// Whether a broker runs.
    pub(crate) fn is_up(&self, node: usize) -> bool {
        self.nodes[node].broker.is_some()
    }

    /// A running broker.
    pub(crate) fn broker(&self, node: usize) -> Option<&Broker> {
        self.nodes[node].broker.as_ref()
    }

    /// A running broker, for a command of its operator.
    pub(crate) fn broker_mut(&mut self, node: usize) -> Option<&mut Broker> {
        self.nodes[node].broker.as_mut()
    }

    /// Whether a broker hands over its leaderships and then ends.
    pub(crate) fn is_stopping(&self) -> bool {
        self.nodes.iter().any(|node| node.stop_down_us.is_some())
    }

    /// The disk of a broker.
    pub(crate) fn disk(&self, node: usize) -> &SimDisk {
        &self.nodes[node].disk
    }

    /// Starts a broker with its disk.
    pub(crate) fn start(&mut self, node: usize) {
        if self.nodes[node].broker.is_some() {
            return;
        }
        self.restore_lost(node);
        let brokers = self.shape.brokers;
        let this = &mut self.nodes[node];
        this.life += 1;
        this.rounds = 0;
        this.intakes = Intakes::default();
        this.inbox.clear();
        this.tally_inbox.clear();
        this.is_round_due = false;
        this.paused_until = 0;
        this.aimed.last = Some(ottla_plan::Step::Start);
        this.aimed.held.clear();
        this.stop_down_us = None;
        this.timer_at = u64::MAX;
        this.checked = Checked::default();
        this.views.clear();
        this.clock.boot(self.now, this.life);
        let life = this.life;
        let inventory = this.disk.start();
        let (config, shards) = (self.config(node, life), self.draw_shards(node));
        let this = &mut self.nodes[node];
        self.trace.event(self.now, n64(node), 50);
        let now = this.clock.now(self.now);
        let disk = &mut this.disk;
        let mut outputs = Outputs::default();
        let mut met = Vec::new();
        self.counters.unsaved += u64::from(disk.has_failed_syncs());
        let (mut passed_over, mut recovery_points) = (0, 0);
        let mut is_after_index = false;
        let born = catch(|| {
            let mut recovery = Recovery::new(config, inventory).with_shards(shards);
            loop {
                match recovery.poll() {
                    RecoveryStep::Read { file, position, length, is_from_disk } => {
                        recovery_points += u64::from(is_after_index && position > 0);
                        is_after_index = matches!(file, FileName::Index { .. });
                        passed_over += u64::from(is_after_index);
                        met.extend(disk.is_damaged(file, position, length).then_some((file, position)));
                        recovery.read_done(if is_from_disk {
                            disk.read_from_disk(file, position, length)?
                        } else {
                            disk.read_now(file, position, length)?
                        });
                    }
                    RecoveryStep::Done => return Ok(recovery.finish(now, &mut outputs)),
                    RecoveryStep::Halt(fatal) => return Err(format!("refuses to start: {fatal}")),
                }
            }
        });
        // The kernel may evict pages after recovery has read them.
        disk.evict();
        self.look_at_disk(node);
        self.counters.passed_over += passed_over;
        self.counters.recovery_points += recovery_points;
        match born {
            Ok(Ok(mut broker)) => {
                broker.set_scrub_rules(self.repairs.scrub);
                if self.repairs.rebuilt.contains(&node) {
                    broker.rebuild_lost_site();
                }
                self.processors.crowd.into_iter().for_each(|replicas| broker.set_crowd(replicas));
                if let Some(timeline) = &mut self.trace.timeline {
                    timeline.started(self.now, node, &mut broker);
                }
                self.tell(|recorder| recorder.started(node, &broker));
                self.nodes[node].broker = Some(broker);
                self.start_shards(node, shards);
                self.check_start(node, &met);
                self.start_shell(node);
                self.outputs = outputs;
                self.perform(node);
                self.arm_timer(node);
                for peer in 0..brokers {
                    self.sessions_soon(node, peer, 2_000);
                }
                // The first round performs the outputs of recovery.
                self.round_soon(node);
                self.attend_disk(node);
                if self.now < self.nodes[node].full_until {
                    self.tell_room(node);
                }
            }
            Ok(Err(what)) => self.fail(
                FailureKind::Safety,
                "recovery",
                format!(
                    "A broker starts with damaged logs, and with any unsynced writes that a crash left, but broker {node} {what}."
                ),
            ),
            Err(what) => {
                self.fail(FailureKind::Safety, "panic", format!("An assertion of broker {node} failed during recovery: {what}."))
            }
        }
    }

    /// The configuration of a new life of a broker.
    pub(super) fn config(&self, node: usize, life: u64) -> BrokerConfig {
        BrokerConfig {
            cluster_id: "c2ltdWxhdGVkLWNsdXN0ZXI".to_string(),
            broker: broker_id(node),
            voters: (0..self.shape.founders).map(broker_id).filter(|_| !self.nodes[node].is_replaced).collect(),
            profile: Profile {
                level_max: if self.is_outdated(node) { 0 } else { LEVEL_MAX },
                address: self.address(node),
                ..Profile::default()
            },
            upkeep: self.shape.upkeep,
            security: self.shape.security.clone(),
            listeners: ListenerEndpoint::alone(format!("broker-{node}"), 9092),
            rack: self.shape.racks.get(node).cloned(),
            seed: draw(self.seed, Stream::Broker, &[n64(node), life]).next(),
            raft: self.shape.raft,
            settings: self.shape.settings.iter().filter(|(name, _)| name != crate::check::apart::PLACE).cloned().collect(),
            first_producer_epoch: self.shape.first_producer_epoch,
            mutant: self.shape.mutant,
        }
    }

    /// The time of the wall clock that is furthest behind, in milliseconds.
    pub(crate) fn earliest_wall_ms(&self) -> i64 {
        self.nodes.iter().map(|node| node.clock.now(self.now).wall.0).min().unwrap_or(0)
    }

    /// Whether a broker starts with a release that knows only level 0.
    pub(crate) fn is_outdated(&self, node: usize) -> bool {
        self.shape.is_outdated && !self.nodes[node].is_upgraded
    }

    /// Whether a new broker has taken this one's id.
    pub(crate) fn is_replaced(&self, node: usize) -> bool {
        self.nodes[node].is_replaced
    }

    /// Restarts a broker with the present release.
    pub(crate) fn upgrade(&mut self, node: usize) {
        self.nodes[node].is_upgraded = true;
        self.end(node, CrashKind::Kill, Some(5_000));
    }

    /// An unregistered broker has stopped. A new one with an empty disk takes its id.
    pub(super) fn replace(&mut self, node: usize) {
        self.trace.fault(self.now, Some(node), format!("broker {node} is unregistered, and a new one takes its id"));
        self.end(node, CrashKind::PowerCut, Some(20_000));
        self.nodes[node].disk.wipe();
        self.nodes[node].is_replaced = true;
        self.watch.replaced(node);
        self.counters.brokers_replaced += 1;
    }

    pub(super) fn look_at_disk(&mut self, node: usize) {
        let disk = &self.nodes[node].disk;
        let found = disk.found();
        let files = found.iter().map(|(name, data, durable)| (*name, data.as_ref(), *durable));
        let verdict = self.watch.looked(node, disk.logs(), files);
        self.judge(verdict);
    }

    /// Crashes a broker. It restarts after `down_us`, if given.
    pub(crate) fn crash(&mut self, node: usize, kind: CrashKind, down_us: Option<u64>) {
        self.counters.crashes += u64::from(self.nodes[node].broker.is_some());
        self.end(node, kind, down_us);
    }

    /// A broker loses power and its disk. It restarts with an empty disk after `down_us`, if given. Does nothing and returns
    /// false while another broker has not recovered its promises yet: a record on two disks would be lost for good.
    pub(crate) fn wipe(&mut self, node: usize, down_us: Option<u64>) -> bool {
        let others = (0..self.shape.brokers).filter(|other| *other != node);
        if !others.clone().all(|other| self.watch.is_whole(other)) || others.clone().count() == 0 {
            return false;
        }
        self.destroy(node, down_us);
        true
    }

    /// The same for a caller that knows that other disks have all records.
    pub(crate) fn destroy(&mut self, node: usize, down_us: Option<u64>) {
        self.crash(node, CrashKind::PowerCut, down_us);
        self.nodes[node].disk.wipe();
        self.watch.wiped(node);
        self.counters.wipes += 1;
    }

    pub(super) fn end(&mut self, node: usize, kind: CrashKind, down_us: Option<u64>) {
        self.kill_shell(node);
        if self.nodes[node].broker.take().is_none() {
            return;
        }
        if let Some(timeline) = &mut self.trace.timeline {
            timeline.ended(self.now, node, kind);
        }
        self.tell(|recorder| recorder.ended(node, kind));
        let this = &mut self.nodes[node];
        let loss = this.disk.crash(kind);
        this.life += 1;
        this.inbox.clear();
        this.tally_inbox.clear();
        this.sessions.fill(0);
        let life = this.life;
        self.counters.torn += loss.torn;
        self.counters.vanished += loss.vanished;
        self.attend_journal(node);
        self.look_at_disk(node);
        if kind == CrashKind::PowerCut {
            self.lose_lies(node);
        }
        self.trace.event(self.now, n64(node), 51);
        self.trace.number(loss.torn ^ (loss.lost << 16) ^ (loss.vanished << 32));
        for peer in 0..self.shape.brokers {
            self.sessions_soon(peer, node, 5_000);
        }
        let gone: Vec<ConnectionId> = self.links.iter().filter(|(_, l)| l.node == node).map(|(c, _)| *c).collect();
        // Under madsim, the sockets of the process close by themselves.
        if self.shells.is_none() {
            gone.into_iter().for_each(|connection| self.close_at_client(connection));
        }
        if let Some(down) = down_us {
            self.schedule(self.now + down, Event::Restart { node, life });
        }
    }

    /// Pauses a broker, while all others go on.
    pub(crate) fn pause(&mut self, node: usize, us: u64) {
        self.nodes[node].paused_until = self.nodes[node].paused_until.max(self.now + us);
        self.band(Lane::Broker(node), "paused", us);
        self.counters.pauses += 1;
    }

    /// Starts a graceful stop. The broker restarts `down_us` after its end.
    pub(crate) fn stop(&mut self, node: usize, down_us: u64) {
        let this = &mut self.nodes[node];
        if this.broker.is_none() || this.stop_down_us.is_some() {
            return;
        }
        this.stop_down_us = Some(down_us);
        let life = this.life;
        self.band(Lane::Broker(node), STOPPING, u64::MAX);
        self.input(node, Input::Stop, 46, &[]);
        self.schedule(self.now + STOP_US_MAX, Event::StopCheck { node, life, asked_at: self.now });
    }

    pub(super) fn check_stop(&mut self, node: usize, life: u64, asked_at: u64) {
        let this = &self.nodes[node];
        if this.life == life && this.broker.is_some() && this.paused_until < asked_at {
            self.fail(
                FailureKind::Liveness,
                "stop",
                format!("A graceful stop takes at most {STOP_US_MAX} us, but broker {node} still runs."),
            );
        }
    }

    /// Makes a wall clock jump.
    pub(crate) fn step_wall(&mut self, node: usize, ms: i64) {
        self.nodes[node].clock.step_wall(ms);
        self.counters.clock_steps += 1;
    }

    /// Makes the next fsync of a disk fail.
    pub(crate) fn fail_next_sync(&mut self, node: usize) {
        self.nodes[node].disk.fail_next_sync();
    }

    /// Makes a disk hang for a while.
    pub(crate) fn hang_disk(&mut self, node: usize, us: u64) {
        let until = self.now + us;
        self.nodes[node].disk.hang(until);
        self.band(Lane::Disk(node), "hanging", us);
        self.counters.hangs += 1;
    }

    /// Leaves a disk without any space for a while.
    pub(crate) fn fill_disk(&mut self, node: usize, us: u64) {
        self.nodes[node].disk.fill(self.now + us);
        self.fill_disk_nearly(node, us);
    }

    /// Fills a disk beyond its broker's reserve for a while.
    pub(crate) fn fill_disk_nearly(&mut self, node: usize, us: u64) {
        let until = self.now + us;
        self.nodes[node].full_until = until;
        self.band(Lane::Disk(node), "full", us);
        self.tell_room(node);
        self.schedule(until, Event::Room { node });
    }

    /// Tells a running broker whether its disk has space.
    pub(super) fn tell_room(&mut self, node: usize) {
        let is_full = self.now < self.nodes[node].full_until || self.nodes[node].disk.is_full();
        if self.nodes[node].broker.is_some() {
            self.input(node, Input::DiskFull { is_full }, 47, &[u8::from(is_full)]);
        }
    }

    /// Makes a disk slow for a while.
    pub(crate) fn slow_disk(&mut self, node: usize, us: u64, extra_us: u64) {
        let until = self.now + us;
        self.nodes[node].disk.slow_down(until, extra_us);
        self.band(Lane::Disk(node), "slow", us);
    }

    /// Ends all faults and starts all brokers that are down.
    pub(crate) fn heal(&mut self) {
        self.is_buggy = false;
        self.net.calm();
        self.store.calm();
        self.watch.tiers.apart.merge();
        self.tell(Recorder::healed);
        self.shape.round_us_max = self.shape.round_us_max.min(HEALED_ROUND_US_MAX);
        for node in 0..self.shape.brokers {
            if self.nodes[node].disk.has_failed_folder() {
                self.mend_folder(node);
                self.crash(node, CrashKind::Kill, None);
            }
        }
        let (mut down, mut woken, mut roomy) = (Vec::new(), Vec::new(), Vec::new());
        for (n, node) in self.nodes.iter_mut().enumerate() {
            node.disk.calm();
            node.clock.correct_wall();
            if node.full_until > self.now {
                node.full_until = self.now;
                roomy.push(n);
            }
            if node.paused_until > self.now {
                node.paused_until = self.now;
                woken.push((n, node.life));
            }
            if node.broker.is_none() {
                down.push(n);
            }
        }
        for (node, life) in woken {
            self.schedule(self.now, Event::Round { node, life });
        }
        for node in roomy {
            self.tell_room(node);
        }
        for node in down {
            self.start(node);
        }
        for node in 0..self.shape.brokers {
            self.resume_shards(node);
            for peer in 0..self.shape.brokers {
                self.sessions_soon(node, peer, 1_000);
            }
        }
    }
}
