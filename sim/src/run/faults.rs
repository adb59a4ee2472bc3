//! Injects each scheduled fault of a simulation at its time, and ends all faults before the final checks.

use super::Run;
use crate::cluster::Aim;
use crate::dice::{Stream, draw};
use crate::network::{End, Narrow};
use crate::plan::FaultKind;
use crate::report::FailureKind;
use ottla_core::ids::LogId;
use ottla_plan::Statement;

impl Run {
    pub(super) fn fault(&mut self, number: usize) {
        let Some(fault) = self.faults.get(number).cloned() else { return };
        let brokers = self.cluster.shape.brokers;
        let counters = &mut self.cluster.counters;
        counters.controllers_apart += u64::from(matches!(fault.kind, FaultKind::IsolateController { .. }));
        counters.swizzled += u64::from(matches!(fault.kind, FaultKind::Swizzle { .. }));
        counters.bridges += u64::from(matches!(fault.kind, FaultKind::Bridge { .. }));
        counters.rings += u64::from(matches!(fault.kind, FaultKind::Ring { .. }));
        let controller = || self.cluster.watch.latest_leader(LogId::CONTROLLER).map_or(0, |(node, _)| node);
        let kind = fault.kind.with_broker(brokers, |pick| self.some_leader(pick), controller);
        // An aimed fault appears in the trace when it hits.
        if !matches!(kind, FaultKind::Aim { .. }) {
            self.cluster.trace.fault(self.cluster.now, kind.node(), kind.describe(0));
        }
        match kind {
            FaultKind::Aim { after, before, blow, kind, us } => self.cluster.aim(Aim { after, before, blow, kind, us }),
            FaultKind::Crash { node, kind, down_us } => self.cluster.crash(node, kind, Some(down_us)),
            FaultKind::CrashAll { kind, down_us } => {
                for node in 0..brokers {
                    // They restart one after the other.
                    let share = u64::try_from(node + 1).expect("few") * down_us / u64::try_from(brokers).expect("few");
                    self.cluster.crash(node, kind, Some(share.max(500)));
                }
            }
            FaultKind::Pause { node, us } => self.cluster.pause(node, us),
            FaultKind::CutOneWay { .. }
            | FaultKind::CutLink { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Swizzle { .. }
            | FaultKind::Split { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::Ring { .. } => {
                let (links, us) = kind.cuts(brokers).unwrap_or_default();
                for (from, to) in links {
                    self.cluster.cut(End::Broker(from), End::Broker(to), us);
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
                if !self.cluster.wipe(node, Some(down_us)) {
                    self.spare(node);
                }
            }
            FaultKind::FailFolder { node, pick, us } => self.cluster.fail_folder(node, pick, Some(us)),
            FaultKind::LoseFolder { node, pick, down_us } => {
                if !self.cluster.lose_folder(node, pick, Some(down_us)) {
                    self.spare(node);
                }
            }
            FaultKind::IsolateRack { node, us } => self.lose_rack(node, us, false),
            FaultKind::LoseRack { node, us } => self.lose_rack(node, us, true),
            FaultKind::HangDisk { node, us } => self.cluster.hang_disk(node, us),
            FaultKind::FillDisk { node, us, is_nearly: false } => self.cluster.fill_disk(node, us),
            FaultKind::FillDisk { node, us, is_nearly: true } => self.cluster.fill_disk_nearly(node, us),
            FaultKind::SmallDisk { node, room_bytes, reserve_bytes, pick } => {
                self.cluster.shrink_disk(node, room_bytes, reserve_bytes, pick);
            }
            FaultKind::Reset { client, node } => self.cluster.reset(client, node),
            FaultKind::Rot { node, pick, down_us } => self.cluster.rot(node, pick, down_us),
            FaultKind::Decay { ppm, meanwhile, pick } => self.cluster.decay(ppm, meanwhile, pick),
            FaultKind::FlipBatch { client, pick } => self.cluster.flip_next_batch(client, pick),
            FaultKind::CutClientOneWay { client, node, to_broker: true, us } => {
                self.cluster.cut(End::Client(client), End::Broker(node), us);
            }
            FaultKind::CutClientOneWay { client, node, to_broker: false, us } => {
                self.cluster.cut(End::Broker(node), End::Client(client), us);
            }
            FaultKind::Replay { pick } => self.replay(pick),
            // Clients read everything again to meet the damage. Or they leave it to followers, compactions and the scrubber.
            FaultKind::RotLive { node, pick } => {
                self.cluster.rot_live(node, pick);
                if pick.is_multiple_of(4) {
                    self.rewind_all();
                }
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
            FaultKind::LossyLink { from, to, us, ppm } => self.cluster.lose(from, to, us, ppm),
            FaultKind::NarrowLink { from, to, us, bytes_per_s, queue_bytes } => {
                self.cluster.narrow(from, to, us, Narrow { bytes_per_s, queue_bytes });
            }
            FaultKind::SlowLink { from, to, us, extra_us } => self.cluster.slow_link(from, to, us, extra_us),
            FaultKind::CrashLeader { .. }
            | FaultKind::PauseLeader { .. }
            | FaultKind::IsolateLeader { .. }
            | FaultKind::PairLeader { .. }
            | FaultKind::IsolateController { .. } => {
                self.cluster.fail(FailureKind::Harness, "harness", "A fault of a leader has no broker.".into());
            }
        }
    }

    /// Says that a loss did not happen. It could have destroyed the last copy of a record.
    pub(super) fn spare(&mut self, node: usize) {
        self.shared.counters.spared += 1;
        let what = format!("broker {node} loses nothing, because a broker has not yet recovered what it lacks");
        self.cluster.trace.fault(self.cluster.now, Some(node), what);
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
        for actor in self.hosts.iter_mut().filter_map(|host| host.actor.as_mut()) {
            actor.rewind();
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
