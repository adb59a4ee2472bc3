//! Makes a leader commit an entry only when voters in two racks have it. The library calls that *group commit*.
//!
//! Each rack has a number from 1 on. If all voters have the same number, a majority commits as usual.

use super::RaftGroup;
use super::membership::Contact;
use crate::ids::{BrokerId, Index};
use crate::log::majority;

impl RaftGroup {
    /// Gives each member the number of its rack, or 0 if that is unknown. `None` ends the demand. Returns whether that is news.
    pub(crate) fn demand_racks(&mut self, rack_of: Option<&dyn Fn(BrokerId) -> u8>) -> bool {
        let own = rack_of.map(|rack_of| rack_of(self.me));
        let mut is_news = core::mem::replace(&mut self.rack, own) != own;
        for contact in &mut self.membership.contacts {
            let rack = rack_of.map_or(0, |rack_of| rack_of(contact.broker));
            is_news |= core::mem::replace(&mut contact.rack, rack) != rack;
        }
        if is_news {
            self.impose_racks();
            let raft = &mut self.node.raw().raft;
            raft.enable_group_commit(own.is_some());
            // The new numbers may allow a commit.
            raft.assign_commit_groups(&[]);
        }
        is_news
    }

    /// The library forgets the racks with a snapshot, and when the replica sleeps.
    pub(super) fn impose_racks(&mut self) {
        let Some(own) = self.rack else { return };
        let tracker = self.node.raw().raft.mut_prs();
        tracker.enable_group_commit(true);
        for (broker, rack) in
            self.membership.contacts.iter().map(|contact| (contact.broker, contact.rack)).chain([(self.me, own)])
        {
            tracker.get_mut(broker.peer()).into_iter().for_each(|progress| progress.commit_group_id = rack.into());
        }
    }

    /// Whether a commit needs two racks, and this member is in another one.
    pub(super) fn is_second_rack(&self, contact: &Contact) -> bool {
        self.rack.is_some_and(|own| own != contact.rack)
    }

    /// Whether this leader would serve if one rack were enough. It may then give learners votes and settle them, or a dead rack
    /// would stay so.
    pub(super) fn lacks_only_a_rack(&self) -> bool {
        self.rack.is_some()
            && self.is_leader()
            && self.voters_holding_earlier_entries().count() >= majority(self.members.voters().count())
    }

    /// Leader only: the voters that have all entries from before the last change of the members, and one of this term.
    pub fn voters_holding_earlier_entries(&self) -> impl Iterator<Item = BrokerId> {
        let log = self.log();
        let is_of_term =
            move |last: Index| last.0 + 1 >= log.first_index().0 && log.term(last.min(log.last_index())) == self.term();
        self.members
            .voters()
            .filter(move |voter| self.matched(*voter) >= self.membership.covers && is_of_term(self.matched(*voter)))
    }
}
