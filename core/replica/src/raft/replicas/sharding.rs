//! Connects the engines of a broker's shards. Each has its own logs, and they share the meta log, the pulses and the limits.

use super::{ControlMessage, Replicas};
use crate::ids::{BrokerId, Index};
use crate::limits::TAILS_BYTES_MAX;
use crate::log::MetaRound;
use crate::mutant::Mutant;
use crate::output::Outputs;
use crate::raft::FramePart;
use crate::raft::pace::CROWD;
use crate::sorted::SortedMap;
use crate::time::Now;
use ottla_base::shard_place::ShardPlace;

/// The steps after which a shard forgets the logs that it has removed.
#[derive(Debug, Clone, Copy)]
#[doc(hidden)]
pub enum Removals {
    /// A snapshot of the cluster's state has all removals so far.
    Covered,
    /// The meta log names that snapshot.
    Recorded,
}

/// The work of some shards on the disks that all share.
#[derive(Debug, Default, Clone, PartialEq, Eq)]
#[doc(hidden)]
#[non_exhaustive]
pub struct DiskUse {
    /// For each data folder, the bytes that snapshots still have to copy.
    claims: SortedMap<usize, u64>,
    compactions: u64,
    damage_found: u64,
}

impl DiskUse {
    /// With the work of further shards.
    #[must_use]
    pub fn join(mut self, other: &DiskUse) -> DiskUse {
        other.claims.iter().for_each(|(place, bytes)| self.claim(*place, *bytes));
        DiskUse {
            compactions: self.compactions + other.compactions,
            damage_found: self.damage_found + other.damage_found,
            ..self
        }
    }

    fn claim(&mut self, place: usize, bytes: u64) {
        let sum = self.claims.entry(place).or_default();
        *sum = sum.saturating_add(bytes);
    }
}

#[doc(hidden)]
impl Replicas {
    pub(crate) fn take_place(&mut self, shard: ShardPlace) {
        (self.shard, self.intake.shard) = (shard, shard);
        self.tails.total_max = shard.part_of(TAILS_BYTES_MAX);
        self.sleepers.is_mute = !shard.is_first();
        self.set_crowd(CROWD);
        self.set_scrub_rules(Default::default());
        self.set_cleaner_limits(Default::default());
        if !self.config.mutant.is(Mutant::ShardsSpendReserve) {
            self.disk.room.rivals = u64::from(shard.count - 1);
        }
    }

    /// The shard that this engine belongs to.
    #[inline]
    pub fn shard(&self) -> ShardPlace {
        self.shard
    }

    /// As [`Replicas::peer_frame`].
    pub fn frame_part(&mut self, now: Now, from: BrokerId, part: &FramePart) -> Vec<ControlMessage> {
        self.peer_messages(now, from, part.decode(from, self.config.broker).ok())
    }

    /// Takes the records that shard 0 has to write for this shard.
    pub fn take_meta_rounds(&mut self) -> impl Iterator<Item = MetaRound> {
        self.meta.take_rounds()
    }

    /// Writes them with the next append.
    pub fn record_meta_round(&mut self, shard: u8, round: &MetaRound) {
        self.meta.record_round(shard, round, self.config.mutant);
    }

    /// A shard, and its next round that has become durable.
    pub fn take_durable_round(&mut self) -> Option<(u8, u64)> {
        self.meta.take_durable_round()
    }

    /// Shard 0 has made this round durable, and all before it.
    pub fn meta_round_durable(&mut self, round: u64, out: &mut Outputs) {
        self.meta.set_round_durable(round);
        self.meta_durable(out);
    }

    /// Takes the steps that the other shards have to follow.
    pub fn take_removals(&mut self) -> Vec<Removals> {
        core::mem::take(&mut self.removals)
    }

    /// Follows one.
    pub fn follow_removals(&mut self, step: Removals) {
        match step {
            Removals::Covered => self.covered = Some((Index(0), self.meta.state().removed.clone())),
            Removals::Recorded => self.forget_covered(),
        }
    }

    /// Bytes of all its appends since the start.
    pub fn appended_bytes(&self) -> u64 {
        self.disk.room.appended_bytes
    }

    /// Returns this shard's snapshot copies, compactions and findings of damage.
    pub fn disk_use(&self) -> DiskUse {
        let (room, compactions) = (&self.disk.room, self.cleaner.is_busy().into());
        let mut own = DiskUse { compactions, damage_found: self.healing_totals().found, ..DiskUse::default() };
        let claims = room.claims.iter().filter(|(log_id, _)| self.copies.contains(log_id));
        claims.for_each(|(log_id, bytes)| own.claim(room.place(*log_id), *bytes));
        own
    }

    /// Tells this shard how all other shards use the disks.
    pub fn set_rival_disk_use(&mut self, rivals: DiskUse) {
        (self.disk.room.rival_claims, self.cleaner.rivals) = (rivals.claims, rivals.compactions);
        self.note_damage_elsewhere(rivals.damage_found);
    }

    /// Stops or resumes the pulses.
    pub fn hold_pulses(&mut self, is_held: bool) {
        self.sleepers.is_mute = is_held;
    }

    /// Whether this shard lacks CPU time. In shard 0: whether any does.
    pub fn is_strained(&self, now: Now) -> bool {
        self.pace.is_strained(now.monotonic)
    }

    /// Another shard says so.
    pub fn share_strain(&mut self, now: Now) {
        if self.shard.is_first() { self.pace.strain(now.monotonic) } else { self.pace.note_pulse(now.monotonic, Some(true)) }
    }
}
