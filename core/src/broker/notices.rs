//! Collects log messages about changes of replica sets and about replica moves. The broker's state machine does no logging, so
//! the server takes the messages after each pass of the main loop.

use crate::controller::balancer::Move;
use crate::ids::BrokerId;

/// Sentences of each kind that wait for the shell. Further ones are only counted.
const WAITING_MAX: usize = 1_000;

/// What the operator should read.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Notices {
    /// Records are lost or at risk, or the operator has to act.
    pub warnings: Vec<String>,
    /// Normal changes.
    pub news: Vec<String>,
    /// How many sentences found no room.
    pub left_out: u64,
}

/// Brokers as Kafka's tools list them.
pub(super) fn listed(brokers: impl Iterator<Item = BrokerId>) -> String {
    brokers.map(|broker| broker.to_string()).collect::<Vec<_>>().join(",")
}

impl Notices {
    pub(super) fn warn(&mut self, sentence: String) {
        if self.warnings.len() < WAITING_MAX { self.warnings.push(sentence) } else { self.left_out += 1 }
    }

    pub(super) fn tell(&mut self, sentence: String) {
        if self.news.len() < WAITING_MAX { self.news.push(sentence) } else { self.left_out += 1 }
    }

    pub(super) fn balancer(&mut self, Move { from, target, reason }: &Move, is_on: bool) {
        let verb = if is_on { "moves" } else { "would move" };
        let (old, new) = (listed(from.replicas.iter().copied()), listed(target.iter().copied()));
        self.tell(format!("the balancer {verb} {}-{} from brokers {old} to {new}. {reason}", from.topic, from.partition));
    }
}
