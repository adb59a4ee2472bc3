//! Checks that brokers repair their damaged files, at a cost in proportion to the damage.
//!
//! Damage stays until a broker repairs it. Other faults and moves may destroy the last copy of a batch, though. The simulated
//! operator then restores the file from a backup. It decides that from the disks, never because a repair takes long.
//! It restarts a broker only for such a restore.

use super::Cluster;
use super::event::Event;
use crate::check::breach::{Breach, breach};
use crate::check::damage::{Piece, pieces};
use crate::check::frame::{Message, RaftMessage, VOTE_RESPONSE, messages};
use crate::disk::CrashKind;
use crate::report::FailureKind;
use ottla_core::broker::ScrubRules;
use ottla_core::disk::{DiskAction, FileName};
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedMap;
use ottla_plan::{ClientKind, FaultKind, Plan, Setting};

/// Microseconds between two looks at damaged disks.
const LOOK_US: u64 = 250_000;
/// One process begins to copy the same file at most so often. Each pause after a damaged copy is twice as long.
const COPIES_MAX: u64 = 12;
/// One process fetches at most so many times its damaged files from each broker. It asks again while faults last.
const FETCH_FACTOR: u64 = 20;
/// And so many bytes for torn writes.
const FETCH_SLACK_BYTES: u64 = 256 * 1024;

/// How a run treats damage.
#[derive(Debug, Default)]
pub(crate) struct Repairs {
    pub(crate) scrub: ScrubRules,
    /// The brokers that start with `ottla.rebuild.lost.site`.
    pub(crate) rebuilt: Vec<usize>,
    /// Without backups, `decay` also hits entries that only the other replicas know to be durable.
    pub(super) has_backups: bool,
    /// The log that has got a batch of another partition, and that batch.
    pub(super) swapped: Option<(LogId, bytes::Bytes)>,
    is_watching: bool,
    /// How often a copy of a file began, by broker and life.
    copies: SortedMap<(usize, u64, FileName), u64>,
}

impl Repairs {
    pub(crate) fn of(plan: &Plan) -> Repairs {
        let mut scrub = ScrubRules { bytes_per_second: plan.get(Setting::ScrubRate), ..ScrubRules::default() };
        scrub.pause_ms = plan.get(Setting::ScrubPauseMs);
        scrub.first_ms = scrub.first_ms.min(scrub.pause_ms);
        let only_decays = plan.fault_count()
            == 1 + plan.count(Setting::FailsOver) + plan.count(Setting::Swaps) + plan.count(Setting::Bursts)
            && plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Decay { .. }))
            && !plan.is(Setting::Outdated)
            && !plan.clients.iter().any(|client| matches!(client.kind, ClientKind::Admin {}));
        Repairs { scrub, has_backups: !only_decays, ..Repairs::default() }
    }
}

impl Cluster {
    /// Looks at the disks regularly, until they are clean.
    pub(super) fn watch_damage(&mut self) {
        if !std::mem::replace(&mut self.repairs.is_watching, true) {
            self.schedule(self.now + LOOK_US, Event::DamageCheck);
        }
    }

    pub(super) fn look_at_damage(&mut self) {
        self.repairs.is_watching = false;
        for node in 0..self.shape.brokers {
            let Some(fetched) = self.broker(node).map(|broker| broker.healing_totals().bytes_fetched) else { continue };
            let damaged = self.disk(node).damaged_bytes;
            if fetched > FETCH_FACTOR * super::n64(self.shape.brokers) * damaged + FETCH_SLACK_BYTES {
                let what =
                    format!("A repair fetches little, but broker {node} has fetched {fetched} bytes for files of {damaged}.");
                self.fail(FailureKind::Liveness, "repair cost", what);
            }
            self.forget_missing(node);
            // An open replica serves its other records, so the operator leaves it until the faults end.
            let is_urgent = |file: &FileName| !self.is_buggy || file.log_id().is_some_and(|log_id| !self.is_open(node, log_id));
            if self.lost_files(node).iter().any(is_urgent) || self.has_deleted_lost_file(node) {
                self.end(node, CrashKind::Kill, None);
                self.start(node);
            }
        }
        if (0..self.shape.brokers).any(|node| self.disk(node).is_rotten() || self.hollow_logs(node).next().is_some()) {
            self.watch_damage();
        }
    }

    fn is_open(&self, node: usize, log_id: LogId) -> bool {
        self.broker(node).is_some_and(|broker| broker.logs().any(|(other, _)| other == log_id))
    }

    fn forget_missing(&mut self, node: usize) {
        let this = &mut self.nodes[node];
        let is_open = |log_id| this.broker.iter().flat_map(|broker| broker.logs()).any(|(other, _)| other == log_id);
        for change in this.disk.forget_missing(is_open) {
            self.disk_changed(node, change);
        }
    }

    /// Before a start: restores the files that no broker can repair.
    pub(super) fn restore_lost(&mut self, node: usize) {
        self.nodes[node].disk.miss_deleted();
        if self.disk(node).is_rotten() {
            self.watch_damage();
        }
        for file in self.lost_files(node) {
            self.trace.fault(self.now, Some(node), format!("the operator restores {file:?} of broker {node}"));
            self.nodes[node].disk.restore(file);
            self.counters.restored += 1;
        }
    }

    fn lost_files(&self, node: usize) -> Vec<FileName> {
        let disk = self.disk(node);
        let is_lost = |piece: &Piece<'_>| piece.is_damaged(disk) && !self.is_repairable(node, piece);
        disk.damaged_files().filter(|file| self.repairs.has_backups && pieces(disk, *file).iter().any(is_lost)).collect()
    }

    /// Whether a replica has deleted its damaged producer state, and waits for a snapshot that no leader can send.
    fn has_deleted_lost_file(&self, node: usize) -> bool {
        let is_lost = |(file, bytes): (FileName, &[u8])| {
            self.hollow_logs(node).any(|log_id| file.log_id() == Some(log_id))
                && !self.is_repairable(node, &Piece { file, position: 0, bytes, index: None })
        };
        self.repairs.has_backups && self.disk(node).deleted_files().any(is_lost)
    }

    /// Whether a broker has a piece in memory, or can get it from a replica, or the others can elect a leader to send a snapshot.
    fn is_repairable(&self, node: usize, piece: &Piece<'_>) -> bool {
        let Some((log_id, own)) = piece.file.log_id().and_then(|log_id| Some((log_id, self.watch.promised(node, log_id)?)))
        else {
            return true;
        };
        let is_open = self.is_open(node, log_id);
        let is_derived = matches!(piece.file, FileName::Index { .. })
            || matches!(piece.file, FileName::Producers { .. }) && (is_open || own.start.0 <= 2);
        if is_derived || self.is_swapped(log_id) || own.install.is_some() || piece.index.is_some_and(|index| index < own.start) {
            return true;
        }
        // Without its log, a replica can only be sure of an entry that both know as committed.
        let is_proven = |other: usize| {
            piece
                .index
                .is_none_or(|index| is_open || index <= self.provable_end(node, log_id).min(self.provable_end(other, log_id)))
        };
        let is_replaced = piece.is_replaced(self.disk(node));
        let donates = |other: usize| !is_replaced && is_proven(other) && self.watch.has_whole(other, self.disk(other), piece);
        own.voters.len() + own.learners > 1 && ((0..self.shape.brokers).any(donates) || self.has_sound_majority(log_id))
    }

    /// Whether the voters without damage can elect a leader, and commit.
    fn has_sound_majority(&self, log_id: LogId) -> bool {
        self.watch.can_elect(log_id, |other: usize| {
            self.watch.promised(other, log_id).is_some_and(|promised| !promised.is_forgetful)
                && self.disk(other).damaged_files().all(|file| file.log_id() != Some(log_id))
                && self.hollow_logs(other).all(|hollow| hollow != log_id)
        })
    }

    /// Replicas that wait for a snapshot. They have deleted their damaged producer state, so their disk may look clean.
    fn hollow_logs(&self, node: usize) -> impl Iterator<Item = LogId> {
        let replicas = self.broker(node).into_iter().flat_map(|broker| broker.revised_replicas());
        replicas.filter(|(_, raft)| raft.is_hollow()).map(|(_, raft)| raft.id())
    }

    /// A broker has started, and has read these damaged files from these positions on.
    pub(super) fn check_start(&mut self, node: usize, met: &[(FileName, u64)]) {
        self.forget_missing(node);
        for &(file, position) in met {
            let FileName::Segment { log_id, .. } = file else { continue };
            let (disk, end) = (self.disk(node), self.provable_end(node, log_id));
            let is_met = |piece: &Piece<'_>| piece.position >= position && piece.index <= Some(end) && piece.is_damaged(disk);
            if !self.is_open(node, log_id) {
                self.counters.refusals += 1;
            } else if !self.is_swapped(log_id) && pieces(disk, file).iter().any(is_met) {
                let what =
                    format!("A start repairs the damage that it reads before it uses a log, but broker {node} uses {file:?}.");
                self.fail(FailureKind::Safety, "bit-rot", what);
            }
        }
    }

    /// A broker starts a disk operation.
    pub(super) fn check_repair(&mut self, node: usize, action: &DiskAction) {
        if let DiskAction::Overwrite { file, position, data } = action {
            self.counters.repaired += 1;
            self.trace.bytes(data);
            self.judge(self.check_swap(node, data));
            self.judge(self.watch.may_overwrite(node, self.disk(node), (*file, *position), data));
        } else if let DiskAction::Remove { files } = action {
            files.iter().for_each(|file| self.nodes[node].disk.note_deleted(*file));
        } else if let DiskAction::Append { file: file @ FileName::Copy { .. }, position: 0, .. } = action
            && self.repairs.is_watching
        {
            let copies = self.repairs.copies.entry((node, self.nodes[node].life, *file)).or_default();
            *copies += 1;
            if *copies > COPIES_MAX {
                let what = format!("Damage causes few copies, but broker {node} has begun {file:?} {copies} times.");
                self.fail(FailureKind::Liveness, "repair cost", what);
            }
        }
    }

    /// A broker with damage sends a frame.
    pub(super) fn check_votes(&self, node: usize, frame: &[u8]) -> Result<(), Breach> {
        for (message, _) in messages(frame) {
            let Message::Raft(RaftMessage { kind: VOTE_RESPONSE, is_rejected: false, log_id, .. }) = message else { continue };
            if self.hollow_logs(node).any(|hollow| hollow == log_id) {
                return breach(
                    "I19",
                    format!("A replica that can't read its log does not vote, but broker {node} does in log {log_id}."),
                );
            }
        }
        Ok(())
    }

    /// Describes damage that a disk has, or that a broker still reports.
    pub(crate) fn damage_left(&self) -> Option<String> {
        (0..self.shape.brokers).find_map(|node| {
            let (file, known) =
                (self.disk(node).damaged_files().next(), self.broker(node).and_then(|broker| broker.damage().next()));
            let is_busy = self.broker(node).is_some_and(|broker| broker.healing_totals().replicas_damaged > 0);
            (file.is_some() || is_busy).then(|| format!("broker {node} has damage in {file:?}, and reports {known:?}"))
        })
    }

    /// Returns whether all damage is repaired. If the scrubbers would not come by in time, the operator starts them.
    pub(crate) fn scrub_until_clean(&mut self) -> bool {
        let ScrubRules { bytes_per_second, pause_ms, .. } = self.repairs.scrub;
        let is_slow = bytes_per_second < ScrubRules::default().bytes_per_second || pause_ms > crate::RECOVERY_US / 5_000;
        for node in self.nodes.iter_mut().filter(|node| is_slow && node.disk.is_rotten()) {
            // A slow pass that damage has begun makes way for the operator's.
            let is_first = !std::mem::replace(&mut node.is_scrubbed, true);
            if let Some(broker) = node.broker.as_mut().filter(|broker| is_first || broker.healing_totals().scrubbing.is_none()) {
                broker.scrub_now();
            }
        }
        self.damage_left().is_none()
    }
}
