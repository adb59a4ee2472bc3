//! Tracks the session of a simulated group member: when the group coordinator last accepted one of its requests, which restarts
//! the session timeout. Also handles the errors that the coordinator returns to the member.

use super::Member;
use crate::agenda::{Agenda, Purpose};
use crate::check::breach::{Breach, breach};
use crate::client::Shared;
use crate::wire::error;

/// The last sign of life that the coordinator accepted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Heard {
    broker: usize,
    pub(super) sent_at: u64,
    elections: u64,
}

/// The time until the next heartbeat: the interval, and up to half of it more.
pub(super) fn spread(agenda: &mut Agenda, interval_us: u64) -> u64 {
    interval_us + agenda.background(Purpose::Heartbeat).below(interval_us / 2)
}

impl Member {
    /// The coordinator accepted a request of this member, and restarted its session.
    pub(super) fn is_alive(&mut self, shared: &Shared, sent_at: u64) {
        let elections = shared.elections;
        self.heard = self.coordinator.map(|broker| Heard { broker, sent_at, elections });
        if let Some(classic) = &mut self.classic {
            classic.heartbeat_at = shared.now + spread(&mut self.agenda, self.plan.session_us / 3);
        }
    }

    /// The coordinator answered with an error.
    pub(super) fn refused(&mut self, shared: &mut Shared, what: &str, code: i16) -> Result<(), Breach> {
        self.last_trouble = format!("{what} answered error {code}");
        match code {
            error::COORDINATOR_NOT_AVAILABLE | error::NOT_COORDINATOR => {
                (self.coordinator, self.turned_away_at) = (None, shared.now);
                self.back_off(10_000, 150_000);
            }
            error::COORDINATOR_LOAD_IN_PROGRESS => {
                shared.counters.coordinators_loading += 1;
                self.turned_away_at = shared.now;
                self.back_off(5_000, 50_000);
            }
            error::REBALANCE_IN_PROGRESS => {
                // Before it gives up its partitions, the consumer commits.
                let mut dice = self.agenda.background(Purpose::Rebalance);
                self.commits_first = what == "Heartbeat" && dice.chance(1, 2);
                if dice.chance(1, 4) {
                    self.remember_late();
                }
                self.join_again();
            }
            error::ILLEGAL_GENERATION | error::FENCED_MEMBER_EPOCH => {
                shared.counters.members_fenced += 1;
                self.lose_partitions(shared);
            }
            error::UNKNOWN_MEMBER_ID | error::GROUP_ID_NOT_FOUND => {
                self.check_expiry(shared)?;
                shared.counters.members_expired += u64::from(self.heard.is_some());
                self.restart(shared);
            }
            error::FENCED_INSTANCE_ID => {
                shared.counters.members_fenced += 1;
                self.restart(shared);
            }
            // The member gets its new epoch with the next heartbeat.
            error::STALE_MEMBER_EPOCH => self.hurry(),
            // Its former process has not left, so the member has to wait for the end of that session.
            error::UNRELEASED_INSTANCE_ID => self.back_off(50_000, 500_000),
            _ => return breach("group", format!("A well-formed request of a member gets no error {code}, but {what} did.")),
        }
        Ok(())
    }

    /// A member stays in the group as long as it shows a sign of life within each session timeout.
    fn check_expiry(&self, shared: &Shared) -> Result<(), Breach> {
        let Some(heard) = self.heard else { return Ok(()) };
        // A member with the consumer protocol that has to give up partitions has only its rebalance timeout.
        let session_us =
            if self.classic.is_some() { self.plan.session_us } else { self.plan.consumer_session_us.min(self.plan.rebalance_us) };
        let silent_us = shared.now - heard.sent_at;
        // Another coordinator may have removed the member in the meantime. A member that has missed answers may have held up a
        // rebalance.
        let is_same = Some(heard.broker) == self.coordinator && heard.elections == shared.elections;
        // A deposed coordinator answers with an error although its successor may still commit the member's new assignment.
        let missed_at = self.troubled_at.max(self.turned_away_at);
        let is_punctual = shared.now >= missed_at + session_us + self.plan.rebalance_us;
        // A commit is a sign of life, but it succeeds during a rebalance, too.
        let has_missed_rebalance = self.classic.is_some() && shared.now - self.stable_at >= self.plan.rebalance_us / 100 * 99;
        // A clock may be a little fast.
        if !is_same || !is_punctual || has_missed_rebalance || silent_us >= session_us / 100 * 99 {
            return Ok(());
        }
        breach(
            "early-expiry",
            format!(
                "A member stays in its group for {} ms after a sign of life, but broker {} forgot client {} after {} ms.",
                session_us / 1_000,
                heard.broker,
                self.who,
                silent_us / 1_000
            ),
        )
    }
}
