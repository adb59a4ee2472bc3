//! [`Member`]: a member of a consumer group, in either protocol.
//!
//! A member joins, receives partitions, and keeps them until the coordinator starts a rebalance. Then the caller commits and
//! joins again: the member releases all its partitions first. The other members of the group may use any Kafka client library.
//!
//! `Member` handles only the membership in a consumer group. Its caller fetches the records, and decides which offsets to
//! commit.

use super::{Assignment, Client, Committed, Failure, TopicPartition};
use ottla_base::protocol::Text;
use std::collections::{BTreeMap, BTreeSet};

/// Whether a member still owns its partitions.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// It does.
    Stable,
    /// It must join again.
    Rebalance,
}

/// A member of a group.
pub trait Member {
    /// Changes the topics; true if they differ. The member must join again then.
    fn subscribe(&mut self, topics: BTreeSet<Text>) -> bool;

    /// Joins the group, or joins it again. Returns the partitions that the member now owns.
    fn join(&mut self, client: &mut Client) -> Result<Assignment, Failure>;

    /// Whether the member still owns its partitions. Call it often: this is how the member learns of a rebalance.
    fn standing(&mut self, client: &mut Client) -> Result<Standing, Failure>;

    /// Commits offsets. After [`Standing::Rebalance`] they may not be committed, and the next owner reads the records again.
    fn commit(&mut self, client: &mut Client, offsets: &BTreeMap<TopicPartition, Committed>) -> Result<Standing, Failure>;

    /// Leaves the group, so that the other members receive the partitions at once.
    fn leave(&mut self, client: &mut Client) -> Result<(), Failure>;
}
