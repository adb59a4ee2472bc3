//! [`assign`]: gives each partition of the subscribed topics to one member, as Kafka's `RangeAssignor` does.
//!
//! The `range` assignor works topic by topic: each member gets a range of partitions; if they can't be shared evenly, the first
//! members get one more. Static members (KIP-345) come first, by their instance id, so that a restart does not move partitions.
//! The assignor ignores racks.

use super::Assignment;
use ottla_base::protocol::Text;
use std::collections::{BTreeMap, BTreeSet};

/// A member with its topics.
#[derive(Clone, Debug)]
pub struct Subscriber {
    /// The id of the member.
    pub id: Text,
    /// The id that a static member keeps over restarts.
    pub instance_id: Option<Text>,
    /// The topics it reads.
    pub topics: BTreeSet<Text>,
}

/// The partitions of each member. `partitions` has the number of partitions of each topic that exists.
pub fn assign(mut members: Vec<Subscriber>, partitions: &BTreeMap<Text, usize>) -> BTreeMap<Text, Assignment> {
    members.sort_by_key(|member| (member.instance_id.is_none(), member.instance_id.clone(), member.id.clone()));
    let mut assignments: BTreeMap<Text, Assignment> =
        members.iter().map(|member| (member.id.clone(), Assignment::new())).collect();
    for (topic, count) in partitions {
        let readers: Vec<&Subscriber> = members.iter().filter(|member| member.topics.contains(topic)).collect();
        let mut numbers = 0..i32::try_from(*count).expect("partition numbers are i32");
        for (at, reader) in readers.iter().enumerate() {
            let share = count / readers.len() + usize::from(at < count % readers.len());
            let range: Vec<i32> = numbers.by_ref().take(share).collect();
            if !range.is_empty() {
                assignments.entry(reader.id.clone()).or_default().insert(topic.clone(), range);
            }
        }
    }
    assignments
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members are written `id:topics` or `id=instance:topics`, topics `name*partitions`. The result names the partitions of each member.
    fn check(members: &[&str], topics: &[(&str, usize)], expected: &[(&str, &str)]) {
        let subscriber = |text: &&str| {
            let (name, topics) = text.split_once(':').expect("a member is written id:topics");
            let (id, instance_id) = name.split_once('=').map_or((name, None), |(id, instance)| (id, Some(Text::from(instance))));
            Subscriber { id: Text::from(id), instance_id, topics: topics.split(',').map(Text::from).collect() }
        };
        let partitions = topics.iter().map(|(name, count)| (Text::from(*name), *count)).collect();
        let assigned = assign(members.iter().map(subscriber).collect(), &partitions);
        let shown: Vec<(String, String)> = assigned
            .iter()
            .map(|(id, topics)| {
                let topics = topics.iter().map(|(topic, numbers)| {
                    let numbers: Vec<String> = numbers.iter().map(ToString::to_string).collect();
                    format!("{topic}{}", numbers.join(""))
                });
                (id.to_string(), topics.collect::<Vec<_>>().join(" "))
            })
            .collect();
        let shown: Vec<(&str, &str)> = shown.iter().map(|(id, topics)| (id.as_str(), topics.as_str())).collect();
        assert_eq!(shown, expected, "{members:?} {topics:?}");
    }

    #[test]
    fn each_member_gets_a_range_and_the_first_ones_get_the_rest() {
        check(&["b:t", "a:t"], &[("t", 5)], &[("a", "t012"), ("b", "t34")]);
        check(&["a:t,u", "b:t,u"], &[("t", 3), ("u", 3)], &[("a", "t01 u01"), ("b", "t2 u2")]);
        check(&["a:t"], &[("t", 2), ("u", 2)], &[("a", "t01")]);
    }

    #[test]
    fn members_without_partitions_stay_members() {
        check(&["a:t", "b:t", "c:u"], &[("t", 1)], &[("a", "t0"), ("b", ""), ("c", "")]);
    }

    #[test]
    fn static_members_come_first_by_their_instance_id() {
        check(&["a:t", "z=1:t", "m=2:t"], &[("t", 3)], &[("a", "t2"), ("m", "t1"), ("z", "t0")]);
    }
}
