//! [`Peers`]: the other tasks of a windowed aggregate whose rows stay in their partitions.
//!
//! Producers with different hashes put one key into several partitions. A hash of our own would unite the key, but it would also
//! mix the stream times, and so make the rows of a slower partition late. Instead, a row looks for its window in the other tasks
//! before it opens one. It never moves their time.
//!
//! A task keeps a closed window until its peers have closed it too, so that none of them opens it again. An idle peer must not
//! make the state grow without end, so that wait has a limit.

use super::group::Grouper;
use super::row::Side;
use super::turn::Turn;
use crate::failure::Failure;
use crate::limits::{PEER_LAG_MS_MAX, PEER_LAG_WINDOWS_MAX};
use crate::plan::Window;

/// Empty unless the plan unites partitions.
#[derive(Default)]
pub struct Peers {
    /// Each other task, with its stream time.
    pub times: Vec<(u32, i64)>,
    /// The sum of their sequences. With the task's own, it orders the rows of all tasks.
    pub sequence: i64,
}

impl Peers {
    pub fn of(grouper: &Grouper, own: u32, turn: &mut Turn<'_>) -> Result<Self, Failure> {
        let mut peers = Self::default();
        if !grouper.unites_partitions || turn.space.has_one_task {
            return Ok(peers);
        }
        peers.times.reserve_exact(grouper.tasks as usize);
        for task in (0..grouper.tasks).filter(|task| *task != own) {
            let clock = turn.clock(grouper.operator, task)?;
            peers.times.push((task, clock.time()));
            peers.sequence += clock.sequence;
        }
        Ok(peers)
    }

    pub fn exist(&self) -> bool {
        !self.times.is_empty()
    }

    /// The time that all tasks have passed, before and after a row has moved the time of `task`. The right side of its clock keeps it.
    pub fn passed(
        &self,
        operator: u8,
        task: u32,
        window: &Window,
        times: [i64; 2],
        turn: &mut Turn<'_>,
    ) -> Result<[i64; 2], Failure> {
        let ([_, now], Some(slowest)) = (times, self.times.iter().map(|(_, time)| *time).min()) else { return Ok(times) };
        let lag_ms = window.advance_ms.saturating_mul(PEER_LAG_WINDOWS_MAX).min(PEER_LAG_MS_MAX);
        let clocks = turn.clock(operator, task)?.advance(Side::Right, slowest.clamp(now - lag_ms, now));
        Ok(<[_; 2]>::from(clocks).map(|clock| clock.time_of(Side::Right)))
    }
}
