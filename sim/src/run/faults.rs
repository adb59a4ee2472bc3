//! Injects the faults of the plan when their time comes, and ends all of them at the end.

use super::Run;
use crate::dice::{Stream, draw};
use crate::network::End;
use crate::plan::FaultKind;
use crate::report::FailureKind;
use ottla_core::ids::LogId;

impl Run {
    pub(super) fn fault(&mut self, number: usize) {
        let Some(fault) = self.faults.get(number).cloned() else { return };
        let brokers = self.cluster.shape.brokers;
        let kind = match fault.kind {
            FaultKind::CrashLeader { pick, kind, down_us } => FaultKind::Crash { node: self.some_leader(pick), kind, down_us },
            FaultKind::PauseLeader { pick, us } => FaultKind::Pause { node: self.some_leader(pick), us },
            FaultKind::IsolateLeader { pick, us } => FaultKind::Isolate { node: self.some_leader(pick), us },
            FaultKind::PairLeader { pick, us } => {
                let node = self.some_leader(pick);
                FaultKind::Split { side: vec![node, (node + 1) % brokers], us }
            }
            FaultKind::IsolateController { us } => {
                self.cluster.counters.controllers_apart += 1;
                let leader = self.cluster.watch.latest_leader(LogId::CONTROLLER);
                FaultKind::Isolate { node: leader.map_or(0, |(node, _)| node), us }
            }
            FaultKind::Swizzle { node, us } => {
                self.cluster.counters.swizzled += 1;
                FaultKind::Isolate { node, us }
            }
            kind @ (FaultKind::Crash { .. }
            | FaultKind::CrashAll { .. }
            | FaultKind::Pause { .. }
            | FaultKind::CutOneWay { .. }
            | FaultKind::CutLink { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Split { .. }
            | FaultKind::CutClient { .. }
            | FaultKind::StepWall { .. }
            | FaultKind::SlowDisk { .. }
            | FaultKind::FailSync { .. }
            | FaultKind::Stop { .. }
            | FaultKind::Wipe { .. }
            | FaultKind::FailFolder { .. }
            | FaultKind::LoseFolder { .. }
            | FaultKind::HangDisk { .. }
            | FaultKind::FillDisk { .. }
            | FaultKind::Reset { .. }
            | FaultKind::Rot { .. }
            | FaultKind::RotLive { .. }
            | FaultKind::FlipBatch { .. }
            | FaultKind::CutClientOneWay { .. }
            | FaultKind::Replay { .. }
            | FaultKind::Unreadable { .. }
            | FaultKind::Misdirect { .. }
            | FaultKind::Misread { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::Ring { .. }
            | FaultKind::LossyLink { .. }
            | FaultKind::NarrowLink { .. }
            | FaultKind::LieSync { .. }) => kind,
        };
        self.cluster.trace.fault(self.cluster.now, kind.node(), kind.to_string());
        match kind {
            FaultKind::Crash { node, kind, down_us } => self.cluster.crash(node, kind, Some(down_us)),
            FaultKind::CrashAll { kind, down_us } => {
                for node in 0..brokers {
                    // They restart one after the other.
                    let share = u64::try_from(node + 1).expect("few") * down_us / u64::try_from(brokers).expect("few");
                    self.cluster.crash(node, kind, Some(share.max(500)));
                }
            }
            FaultKind::Pause { node, us } => self.cluster.pause(node, us),
            FaultKind::CutOneWay { from, to, us } => self.cluster.cut(End::Broker(from), End::Broker(to), us),
            FaultKind::CutLink { a, b, us } => self.cut_both(a, b, us),
            FaultKind::Isolate { node, us } => {
                for other in (0..brokers).filter(|n| *n != node) {
                    self.cut_both(node, other, us);
                }
            }
            FaultKind::Split { side, us } => {
                for a in &side {
                    for b in (0..brokers).filter(|n| !side.contains(n)) {
                        self.cut_both(*a, b, us);
                    }
                }
            }
            FaultKind::CutClient { client, node, us } => {
                self.cluster.cut(End::Client(client), End::Broker(node), us);
                self.cluster.cut(End::Broker(node), End::Client(client), us);
            }
            FaultKind::StepWall { node, ms } => self.cluster.step_wall(node, ms),
            FaultKind::SlowDisk { node, us, extra_us } => self.cluster.slow_disk(node, us, extra_us),
            FaultKind::FailSync { node } => self.cluster.fail_next_sync(node),
            FaultKind::Stop { node, down_us } => self.cluster.stop(node, down_us),
            FaultKind::Wipe { node, down_us } => {
                self.cluster.wipe(node, Some(down_us));
            }
            FaultKind::FailFolder { node, pick, us } => self.cluster.fail_folder(node, pick, Some(us)),
            FaultKind::LoseFolder { node, pick, down_us } => {
                self.cluster.lose_folder(node, pick, Some(down_us));
            }
            FaultKind::HangDisk { node, us } => self.cluster.hang_disk(node, us),
            FaultKind::FillDisk { node, us } => self.cluster.fill_disk(node, us),
            FaultKind::Reset { client, node } => self.cluster.reset(client, node),
            FaultKind::Rot { node, pick, down_us } => self.cluster.rot(node, pick, down_us),
            FaultKind::FlipBatch { client, pick } => self.cluster.flip_next_batch(client, pick),
            FaultKind::CutClientOneWay { client, node, to_broker: true, us } => {
                self.cluster.cut(End::Client(client), End::Broker(node), us);
            }
            FaultKind::CutClientOneWay { client, node, to_broker: false, us } => {
                self.cluster.cut(End::Broker(node), End::Client(client), us);
            }
            FaultKind::Replay { pick } => self.replay(pick),
            // Only reads of old records meet damage on the disk of a running broker, so clients read everything again.
            FaultKind::RotLive { node, pick } => {
                self.cluster.rot_live(node, pick);
                self.rewind_all();
            }
            FaultKind::Unreadable { node, pick } => {
                self.cluster.make_unreadable(node, pick);
                self.rewind_all();
            }
            FaultKind::Misdirect { node, pick } => {
                self.cluster.misdirect(node, pick);
                self.rewind_all();
            }
            FaultKind::Misread { node, us, ppm } => {
                self.cluster.misread(node, us, ppm);
                self.rewind_all();
            }
            FaultKind::LieSync { node, us, down_us } => self.cluster.lie(node, us, down_us),
            FaultKind::Bridge { node, side, us } => {
                self.cluster.counters.bridges += 1;
                for (a, b) in side.iter().flat_map(|a| (0..brokers).map(move |b| (*a, b))) {
                    if b != node && !side.contains(&b) {
                        self.cut_both(a, b, us);
                    }
                }
            }
            FaultKind::Ring { order, us } => {
                self.cluster.counters.rings += 1;
                for (place, a) in order.iter().enumerate() {
                    // Cut each pair that is not adjacent in the ring, once.
                    for (other, b) in order.iter().enumerate().skip(place + 2) {
                        if (other + 1) % brokers != place {
                            self.cut_both(*a, *b, us);
                        }
                    }
                }
            }
            FaultKind::LossyLink { from, to, us, ppm } => self.cluster.lose(from, to, us, ppm),
            FaultKind::NarrowLink { from, to, us, narrow } => self.cluster.narrow(from, to, us, narrow),
            FaultKind::CrashLeader { .. }
            | FaultKind::PauseLeader { .. }
            | FaultKind::IsolateLeader { .. }
            | FaultKind::PairLeader { .. }
            | FaultKind::IsolateController { .. }
            | FaultKind::Swizzle { .. } => {
                self.cluster.fail(FailureKind::Harness, "harness", "A fault of a leader has no broker.".into());
            }
        }
    }

    /// Sends some old requests of idempotent producers again, to any broker. Their records must not be written twice.
    fn replay(&mut self, pick: u64) {
        let mut dice = draw(pick, Stream::Net, &[9]);
        for _ in 0..dice.between(1, 6) {
            let count = u64::try_from(self.volleys.len()).expect("few");
            let Some((client, broker, frame)) = self.volleys.get(usize::try_from(dice.below(count)).expect("an index")).cloned()
            else {
                return;
            };
            let any = usize::try_from(dice.below(u64::try_from(self.cluster.shape.brokers).expect("few"))).expect("an index");
            self.cluster.replay(client, if dice.below(3) == 0 { any } else { broker }, &frame);
        }
    }

    fn rewind_all(&mut self) {
        for host in &mut self.hosts {
            host.actor.rewind();
        }
    }

    fn cut_both(&mut self, a: usize, b: usize, us: u64) {
        if a != b {
            self.cluster.cut(End::Broker(a), End::Broker(b), us);
            self.cluster.cut(End::Broker(b), End::Broker(a), us);
        }
    }

    fn some_leader(&self, pick: u64) -> usize {
        let logs: Vec<LogId> =
            (0..self.cluster.shape.brokers).flat_map(|node| self.cluster.watch.mirror(node).logs().collect::<Vec<_>>()).collect();
        let count = u64::try_from(logs.len().max(1)).expect("few");
        let chosen = logs.get(usize::try_from(pick % count).expect("an index"));
        chosen.and_then(|log_id| self.cluster.watch.latest_leader(*log_id)).map_or(0, |(node, _)| node)
    }

    pub(super) fn heal(&mut self) {
        self.cluster.trace.fault(self.cluster.now, None, "all faults end".into());
        self.cluster.heal();
        self.shared.is_final = true;
        if let Some(tallies) = &mut self.tallies {
            tallies.heal();
        }
        self.begin_quiet();
    }
}
