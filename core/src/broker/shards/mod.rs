//! Divides a broker's partitions among *shards*: state machines that share no mutable memory, and can each have a thread.
//!
//! ```text
//!           Input            ToShard
//!   host  --------> shard 0 ---------> shard 1, 2, ...
//!         <--------         <---------
//!           Output          FromShard
//! ```
//!
//! Each shard runs the code of a whole [`Broker`] for its own logs. Only shard 0 talks to the host, and has the controller, the
//! coordinators, the meta log, sessions and quotas. Its [`Hub`] passes all messages on.
//!
//! | file | what |
//! |---|---|
//! | `owners` | which shard has a log |
//! | `message` | the orders of shard 0, and the reports of the others |
//! | `hub` | shard 0 takes reports, and watches the others |
//! | `shard` | another shard's round |
//! | `inputs` | deals out the host's inputs |
//! | `requests` | deals out requests, and joins their answers |
//! | `fetching` | lets a fetch wait for several shards |
//! | `figures` | sums up metrics and news |
//!
//! Invariant: the host delivers the messages between two shards in order, and loses none. All of them pass shard 0. So a shard has
//! applied each change of the metadata before it gets a later request, and hears of a broken connection before a later frame.
//!
//! Source: `core/decisions/2026-12-31-a-broker-has-shards.md`.

mod fetching;
mod figures;
mod hub;
mod inputs;
mod message;
mod owners;
mod requests;
mod shard;
#[cfg(test)]
mod tests;

pub(super) use figures::HealingPart;
pub(super) use hub::Hub;
pub use message::{FromShard, ToShard};
pub(super) use message::{Order, Report, Surroundings};
pub(super) use owners::Owners;
pub(super) use requests::{Checked, Part};
pub use shard::Shard;

use super::Broker;
use crate::ids::LogId;
use crate::sorted::SortedSet;
use ottla_base::shard_place::ShardPlace;

/// The numbers of operations and questions have their shard from this bit on.
pub(super) const SHARD_BIT: u32 = 56;

/// The shard of such a number.
pub(super) fn shard_in(number: u64) -> u8 {
    (number >> SHARD_BIT).to_le_bytes()[0]
}

/// Each shard's ties to the others.
#[derive(Debug, Default)]
pub(super) struct Ties {
    pub owners: Owners,
    /// They wait for the end of the round. Shard 0 takes its own in its next pass, so that no answer interrupts its question.
    pub reports: Vec<Report>,
    /// The logs whose next news shard 0 wants to hear of, for its fetches.
    pub watched: SortedSet<LogId>,
    /// As shard 0 has last sent them.
    pub surroundings: Surroundings,
    /// Whether this round ends with a report of the shard's standing.
    pub has_news: bool,
}

impl Broker {
    pub(super) fn place(&self) -> ShardPlace {
        self.local.replicas.shard()
    }

    /// Whether this is shard 0 of several.
    pub(super) fn is_hub(&self) -> bool {
        !self.control.hub.others.is_empty()
    }

    pub(super) fn owns(&self, log_id: LogId) -> bool {
        self.shard_of(log_id) == self.place().number
    }

    /// The shard that has a log. 0 if this broker has no replica.
    #[doc(hidden)]
    #[must_use]
    pub fn shard_of(&self, log_id: LogId) -> u8 {
        self.ties.owners.of(log_id)
    }

    /// Takes out shard 1, 2 and so on, to run them on threads. The methods for checkers then see only the logs of shard 0.
    pub fn take_shards(&mut self) -> Vec<Shard> {
        core::mem::take(&mut self.control.hub.held)
    }

    /// The same shards, for a host that runs all on one thread.
    pub fn shards_mut(&mut self) -> &mut [Shard] {
        &mut self.control.hub.held
    }

    /// Shard 0, and those that it still holds.
    pub(crate) fn held_shards(&self) -> impl Iterator<Item = &Broker> {
        core::iter::once(self).chain(self.control.hub.held.iter().map(|shard| &shard.broker))
    }

    /// Changes each of them.
    pub(super) fn set_in_all(&mut self, mut set: impl FnMut(&mut Broker)) {
        set(self);
        self.control.hub.held.iter_mut().for_each(|shard| set(&mut shard.broker));
    }

    /// The one of them that has a log.
    pub(super) fn holder(&self, log_id: LogId) -> &Broker {
        let held = &self.control.hub.held;
        if held.is_empty() { self } else { self.shard_of(log_id).checked_sub(1).map_or(self, |at| &held[usize::from(at)].broker) }
    }

    /// The same to change it, unless it is this one.
    pub(super) fn held_owner(&mut self, log_id: LogId) -> Option<&mut Broker> {
        let at = usize::from(self.shard_of(log_id).checked_sub(1)?);
        Some(&mut self.control.hub.held.get_mut(at)?.broker)
    }

    pub(super) fn report(&mut self, report: Report) {
        self.ties.reports.push(report);
    }
}
