//! [`Scope`]: selects the partitions for a command about committed offsets, such as `orders` or `orders:0,2`.

use super::{Client, Failure, TopicPartition};
use ottla_base::protocol::Text;
use std::collections::BTreeSet;

/// A topic, or some of its partitions.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Scope {
    /// Its name.
    pub topic: Text,
    /// All if empty.
    partitions: Vec<i32>,
}

impl std::str::FromStr for Scope {
    type Err = String;

    fn from_str(text: &str) -> Result<Scope, String> {
        let invalid = |_| format!("{text} is neither a topic nor a topic with partitions, such as orders:0,2");
        let Some((topic, numbers)) = text.split_once(':') else {
            return Ok(Scope::whole(text));
        };
        let partitions = numbers.split(',').map(str::parse).collect::<Result<_, _>>().map_err(invalid)?;
        Ok(Scope { topic: Text::from(topic), partitions })
    }
}

impl Scope {
    /// All partitions of a topic.
    pub fn whole(topic: &str) -> Scope {
        Scope { topic: Text::from(topic), partitions: Vec::new() }
    }

    /// All partitions of several scopes. Fails if a topic does not exist.
    pub fn partitions(client: &mut Client, scopes: &[Scope]) -> Result<BTreeSet<TopicPartition>, Failure> {
        let mut found = BTreeSet::new();
        for scope in scopes {
            let mut numbers = scope.partitions.clone();
            if numbers.is_empty() {
                let all = client.persist(|client| client.partitions(&scope.topic))?;
                numbers = all.into_iter().map(|partition| partition.partition_index).collect();
            }
            found.extend(numbers.into_iter().map(|number| TopicPartition::new(&scope.topic, number)));
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_follow_a_colon() {
        let scope = |topic: &str, partitions: &[i32]| Ok(Scope { topic: Text::from(topic), partitions: partitions.to_vec() });
        assert_eq!("orders".parse(), scope("orders", &[]));
        assert_eq!("orders:0,12".parse(), scope("orders", &[0, 12]));
        for wrong in ["orders:", "orders:x", "orders:0;1", "orders:0:1"] {
            assert!(wrong.parse::<Scope>().is_err(), "{wrong}");
        }
    }
}
