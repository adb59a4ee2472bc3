//! Limits the memory that this broker's followers together use for entries that they have received and not yet fsynced.
//!
//! A follower keeps the entries that it receives in memory until they are fsynced. Each partition's leader sends up to 32 append
//! messages without waiting for a response. Without a limit, a broker with 10,000 partitions would run out of memory when its
//! disk hangs or is full.
//!
//! A broker limits the memory for entries that its follower replicas have received and not yet fsynced. At that limit, it drops
//! further appends, and reports this in its responses to Raft's heartbeats. The leader then sends no records until a later
//! response says that there is room again. After that, it sends the missing entries.
//!
//! Invariant: the entries that this broker's follower replicas have received and not fsynced take at most
//! `APPENDS_UNSYNCED_BYTES_MAX` bytes, unless a single append is larger.

use crate::limits::{APPENDS_UNSYNCED_BYTES_MAX, PEER_APPEND_BYTES_MAX};

/// Bytes of appends in memory.
#[derive(Debug, Default)]
pub(crate) struct Intake {
    /// In the logs of followers on this broker, not fsynced.
    held: usize,
    /// Arrived since the engine visited the groups last.
    arrived: usize,
    /// Size of the largest append that was dropped. Smaller appends leave room for it, or they would keep it out for ever.
    wanted: usize,
    pub(super) shard: ottla_base::shard_place::ShardPlace,
}

impl Intake {
    /// Takes an append of `bytes` bytes. False if the broker must drop it.
    pub(crate) fn take_in(&mut self, bytes: usize) -> bool {
        let before = self.held + self.arrived;
        // One append always fits, because an entry may be larger than any bound.
        let others = if bytes < self.wanted { self.wanted } else { 0 };
        let fits = before == 0 || before + bytes + others <= self.shard.part_of(APPENDS_UNSYNCED_BYTES_MAX);
        if !fits {
            self.wanted = self.wanted.max(bytes);
            return false;
        }
        self.arrived += bytes;
        if bytes >= self.wanted {
            self.wanted = 0;
        }
        true
    }

    /// Whether leaders should pause, because there is no room for a full append.
    pub(crate) fn is_full(&self) -> bool {
        self.held > 0 && self.held + PEER_APPEND_BYTES_MAX.max(self.wanted) > self.shard.part_of(APPENDS_UNSYNCED_BYTES_MAX)
    }

    /// Updates the bytes of one group from `before` to `now`.
    pub(crate) fn recount(&mut self, before: usize, now: usize) {
        self.held = self.held - before + now;
    }

    /// The engine has visited all groups. Arrived appends are in their logs, or raft dropped them.
    pub(crate) fn end_round(&mut self) {
        self.arrived = 0;
        if self.held == 0 {
            // The leader of the large append may never send it again.
            self.wanted = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1024 * 1024;

    /// The disk writes one MiB per round. The leaders send whenever there is room.
    #[test]
    fn a_large_append_gets_its_turn_while_small_ones_keep_coming() {
        let mut intake = Intake::default();
        let (mut held, mut told_of_room) = (0, 0);
        for round in 0..10_000 {
            let before = held;
            let has_room = !intake.is_full();
            for _ in 0..8 {
                if has_room && intake.take_in(MIB / 2) {
                    held += MIB / 2;
                }
            }
            if has_room && round > 1_000 {
                told_of_room += 1;
                if intake.take_in(10 * MIB) {
                    return;
                }
            }
            held -= MIB.min(held);
            intake.recount(before, held);
            intake.end_round();
        }
        panic!("there was room {told_of_room} times, but the broker never took the large append");
    }
}
