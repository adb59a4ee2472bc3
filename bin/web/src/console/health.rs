//! Judges the health of each partition for the console, and sums up the health of the cluster in one sentence.
//!
//! The console reports the cluster's health as *ill* if some clients can't produce or consume. It reports *warning* if all
//! clients can work, but the cluster has too little redundancy or disk space.

use super::nodes::{Node, State};
use super::survey::Partition;

/// Brokers that a sentence names one by one.
const NAMED_MAX: usize = 5;

/// Health. The worst comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Level {
    /// Some clients can't work.
    Ill,
    /// An operator should look.
    Warning,
    /// There is no known problem.
    Well,
}

impl Level {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Level::Ill => "ill",
            Level::Warning => "warning",
            Level::Well => "well",
        }
    }
}

/// Counts partitions by problem.
#[derive(Clone, Copy, Debug, Default)]
pub struct Troubles {
    /// All partitions.
    pub partitions: usize,
    /// The partitions without a leader.
    pub without_leader: usize,
    /// The partitions with a leader that lack a replica in sync.
    pub under_replicated: usize,
    /// The under-replicated partitions that refuse writes with acks=all.
    pub under_min_isr: usize,
}

impl Troubles {
    /// Counts.
    pub fn of<'a>(partitions: impl IntoIterator<Item = &'a Partition>) -> Troubles {
        let mut troubles = Troubles::default();
        for partition in partitions {
            troubles.partitions += 1;
            troubles.without_leader += usize::from(partition.leader.is_none());
            troubles.under_replicated += usize::from(partition.is_under_replicated());
            troubles.under_min_isr += usize::from(partition.is_under_min_isr());
        }
        troubles
    }

    /// The health of the worst partition.
    pub fn level(self) -> Level {
        if self.without_leader + self.under_min_isr > 0 {
            Level::Ill
        } else if self.under_replicated > 0 {
            Level::Warning
        } else {
            Level::Well
        }
    }
}

/// The health of a cluster: first the causes, then their worst effect on partitions.
pub fn of_cluster(nodes: &[Node], controller: Option<i32>, troubles: Troubles) -> (Level, String) {
    let ids =
        |is_meant: &dyn Fn(&Node) -> bool| nodes.iter().filter(|node| is_meant(node)).map(|node| node.id).collect::<Vec<_>>();
    let clauses = [
        brokers(&ids(&|node| node.state == State::Down), "is down", "are down"),
        brokers(&ids(&|node| node.state == State::Fenced), "is fenced", "are fenced"),
        brokers(&ids(&|node| node.state == State::Up && node.problem.is_some()), "has a disk problem", "have disk problems"),
        controller.is_none().then(|| "no controller is active".to_owned()),
        worst(troubles),
    ];
    let mut clauses: Vec<String> = clauses.into_iter().flatten().collect();
    let Some(last) = clauses.pop() else {
        let brokers = if nodes.len() == 1 { "The broker is".to_owned() } else { format!("All {} brokers are", nodes.len()) };
        let partitions = if troubles.partitions == 0 { "" } else { ", and all replicas are in sync" };
        return (Level::Well, format!("{brokers} up{partitions}."));
    };
    let mut sentence = if clauses.is_empty() { format!("{last}.") } else { format!("{}, and {last}.", clauses.join(", ")) };
    if let Some(first) = sentence.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    (if controller.is_none() { Level::Ill } else { troubles.level().min(Level::Warning) }, sentence)
}

/// `1 topic has` or `2 topics have`.
pub fn counted(count: usize, one: &str, many: &str) -> String {
    format!("{count} {}", if count == 1 { one } else { many })
}

fn brokers(ids: &[i32], one: &str, many: &str) -> Option<String> {
    let (last, others) = ids.split_last()?;
    Some(match others.len() {
        0 => format!("broker {last} {one}"),
        1..NAMED_MAX => format!("brokers {} and {last} {many}", others.iter().map(i32::to_string).collect::<Vec<_>>().join(", ")),
        _ => format!("{} brokers {many}", ids.len()),
    })
}

fn worst(troubles: Troubles) -> Option<String> {
    let all = [
        (troubles.without_leader, "partition has", "partitions have", "no leader"),
        (troubles.under_min_isr, "partition has", "partitions have", "too few replicas in sync for writes with acks=all"),
        (troubles.under_replicated, "partition lacks", "partitions lack", "a replica"),
    ];
    all.into_iter().find(|(count, ..)| *count > 0).map(|(count, one, many, rest)| format!("{} {rest}", counted(count, one, many)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use State::{Down, Fenced, Up};

    fn check(
        states: &[State],
        controller: Option<i32>,
        [without_leader, under_min_isr, under_replicated]: [usize; 3],
        expected: &str,
    ) {
        let node =
            |(id, state): (i32, &State)| Node { id, address: None, rack: None, state: *state, problem: None, report: None };
        let nodes: Vec<Node> = (1..).zip(states).map(node).collect();
        let (level, sentence) =
            of_cluster(&nodes, controller, Troubles { partitions: 9, without_leader, under_replicated, under_min_isr });
        assert_eq!(format!("{}: {sentence}", level.name()), expected);
    }

    #[test]
    fn the_sentence_names_the_causes_and_the_worst_effect() {
        check(&[Up; 3], Some(1), [0; 3], "well: All 3 brokers are up, and all replicas are in sync.");
        check(&[Up; 3], Some(1), [0, 0, 1], "warning: 1 partition lacks a replica.");
        check(&[Up, Fenced], Some(1), [0; 3], "warning: Broker 2 is fenced.");
        check(&[Up, Up, Down], Some(1), [0, 0, 3], "warning: Broker 3 is down, and 3 partitions lack a replica.");
        check(&[Up; 3], Some(1), [0, 1, 3], "ill: 1 partition has too few replicas in sync for writes with acks=all.");
        check(
            &[Up, Down, Down],
            None,
            [9, 0, 0],
            "ill: Brokers 2 and 3 are down, no controller is active, and 9 partitions have no leader.",
        );
        check(&[Down; 6], None, [0; 3], "ill: 6 brokers are down, and no controller is active.");
    }
}
