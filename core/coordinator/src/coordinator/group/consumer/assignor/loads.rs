//! [`Loads`] counts the partitions assigned to each member. [`Subscribers`] finds, among the members that subscribe to a topic,
//! the one with the fewest partitions.
//!
//! The assignor keeps the members with equal subscriptions in one list, sorted by their number of partitions. To find the least
//! loaded subscriber of a topic, it compares only the first member of each list. So the search stays fast when thousands of
//! members subscribe to the same thousand topics.
//!
//! If two members have equally many partitions, the assignor chooses the one that comes first in its list of members.

use super::{Owners, Problem};
use crate::sorted::SortedSet;
use core::cmp::Reverse;
use std::collections::BinaryHeap;

/// The number of partitions of each member.
#[derive(Debug)]
pub struct Loads {
    counts: Vec<usize>,
    subscriptions: Vec<usize>,
    /// Count and number of each member, by subscription.
    orders: Vec<SortedSet<(usize, usize)>>,
}

/// The subscribers of one topic.
#[derive(Debug)]
pub struct Subscribers {
    /// Count and number of the first member of each subscription, when it was last looked at.
    queue: BinaryHeap<Reverse<(usize, usize, usize)>>,
}

impl Loads {
    /// Counts the partitions of each member.
    pub fn new(problem: &Problem, owners: &Owners) -> Loads {
        let mut counts = vec![0; problem.members.len()];
        for owner in owners.iter().flatten() {
            counts[*owner] += 1;
        }
        let subscriptions: Vec<usize> = problem.members.iter().map(|member| member.subscription).collect();
        let mut orders = vec![SortedSet::new(); problem.subscriptions.len()];
        for (member, count) in counts.iter().enumerate() {
            orders[subscriptions[member]].insert((*count, member));
        }
        Loads { counts, subscriptions, orders }
    }

    /// The partitions of a member.
    pub fn of(&self, member: usize) -> usize {
        self.counts[member]
    }

    /// The member has one partition more.
    pub fn add(&mut self, member: usize) {
        self.set(member, self.counts[member] + 1);
    }

    /// The member has one partition less.
    pub fn remove(&mut self, member: usize) {
        self.set(member, self.counts[member] - 1);
    }

    fn set(&mut self, member: usize, count: usize) {
        let order = &mut self.orders[self.subscriptions[member]];
        order.remove(&(self.counts[member], member));
        order.insert((count, member));
        self.counts[member] = count;
    }

    fn first(&self, subscription: usize) -> Option<Reverse<(usize, usize, usize)>> {
        self.orders[subscription].first().map(|(count, member)| Reverse((*count, *member, subscription)))
    }
}

impl Subscribers {
    /// The members with one of these subscriptions.
    pub fn new(loads: &Loads, subscriptions: &[usize]) -> Subscribers {
        Subscribers { queue: subscriptions.iter().filter_map(|subscription| loads.first(*subscription)).collect() }
    }

    /// The member with the fewest partitions.
    pub fn least(&mut self, loads: &Loads) -> Option<usize> {
        loop {
            let seen = self.queue.pop()?;
            let Reverse((_, member, subscription)) = seen;
            let first = loads.first(subscription)?;
            self.queue.push(first);
            if first == seen {
                return Some(member);
            }
        }
    }

    /// The member has lost a partition, and may be the first of its subscription now.
    pub fn look_again(&mut self, loads: &Loads, member: usize) {
        self.queue.extend(loads.first(loads.subscriptions[member]));
    }
}
