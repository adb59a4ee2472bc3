//! [`Subscription`]: tracks the partitions that a consumer group assigns to `ottla consume`, and commits their offsets.
//!
//! `ottla consume` commits only the offsets of records that it has printed, so it prints each record at least once. If it exits
//! between printing a record and committing its offset, the next run prints that record again.

use super::super::Failed;
use crate::client::{ClassicMember, Client, Committed, EARLIEST, LATEST, Member, Reader, Standing, TopicPartition};
use ottla_core::protocol::Text;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

/// Time between two commits. Kafka's consumers take 5 s; a shorter time repeats fewer records after a crash.
const COMMIT_EVERY: Duration = Duration::from_secs(1);
/// How often it looks for new topics that match.
const LOOK_EVERY: Duration = Duration::from_secs(10);

/// The topics of a subscription.
pub enum Topics {
    /// These.
    Named(BTreeSet<Text>),
    /// All whose names match, except internal ones.
    Matching(Box<NameTest>),
}

type NameTest = dyn Fn(&str) -> Result<bool, Failed>;

/// A membership in a group.
pub struct Subscription {
    member: Box<dyn Member>,
    group: String,
    topics: Topics,
    looked: Option<Instant>,
    /// The time at which partitions without a committed offset start.
    start: i64,
    has_joined: bool,
    /// The offsets that were committed last; `None`: this subscription commits none.
    committed: Option<BTreeMap<TopicPartition, Committed>>,
    committed_at: Instant,
}

impl Subscription {
    /// A subscription that joins the group with the first [`Subscription::keep_up`]. Partitions without a committed offset start at `start`.
    pub fn new(group: &str, topics: Topics, start: i64) -> Subscription {
        assert!([EARLIEST, LATEST].contains(&start), "{start}");
        Subscription {
            member: Box::new(ClassicMember::new(group)),
            group: group.to_owned(),
            topics,
            looked: None,
            start,
            has_joined: false,
            committed: Some(BTreeMap::new()),
            committed_at: Instant::now(),
        }
    }

    /// The same subscription, in another protocol.
    pub fn with_member(self, member: Box<dyn Member>) -> Subscription {
        Subscription { member, ..self }
    }

    /// The same subscription, which commits no offsets.
    pub fn without_commits(self) -> Subscription {
        Subscription { committed: None, ..self }
    }

    /// Takes part in a rebalance if there is one, and gives the reader its partitions. All records that the reader gave must be printed.
    pub fn keep_up(&mut self, client: &mut Client, reader: &mut Reader) -> Result<(), Failed> {
        let has_new_topics = self.look_for_topics(client)?;
        if self.has_joined && !has_new_topics && self.member.standing(client)? == Standing::Stable {
            return Ok(());
        }
        if self.has_joined {
            self.commit(client, reader)?;
        }
        reader.assign(BTreeMap::new());
        let assignment = self.member.join(client)?;
        self.has_joined = true;
        let partitions: BTreeSet<TopicPartition> = TopicPartition::all_of(&assignment).collect();
        let mut positions = client.committed(&self.group, Some(&partitions))?;
        if let Some(committed) = &mut self.committed {
            committed.clone_from(&positions);
        }
        let new = partitions.into_iter().filter(|at| !positions.contains_key(at)).collect();
        for (at, offset) in client.log_offsets(&new, self.start)? {
            positions.insert(at, Committed { offset: offset?, leader_epoch: -1 });
        }
        reader.assign(positions);
        Ok(())
    }

    /// Whether the topics of the subscription differ from those before.
    fn look_for_topics(&mut self, client: &mut Client) -> Result<bool, Failed> {
        if self.looked.is_some_and(|looked| looked.elapsed() < LOOK_EVERY) {
            return Ok(false);
        }
        self.looked = Some(Instant::now());
        let topics = match &self.topics {
            Topics::Named(topics) => topics.clone(),
            Topics::Matching(matches) => {
                let topics = client.persist(|client| client.metadata(None))?.topics.into_iter();
                let mut names = BTreeSet::new();
                for name in topics.filter(|topic| !topic.is_internal).filter_map(|topic| topic.name) {
                    if matches(&name)? {
                        names.insert(name);
                    }
                }
                names
            }
        };
        Ok(self.member.subscribe(topics))
    }

    /// Commits from time to time. All records that the reader gave must be printed.
    pub fn commit_now_and_then(&mut self, client: &mut Client, reader: &Reader) -> Result<(), Failed> {
        if self.committed_at.elapsed() < COMMIT_EVERY { Ok(()) } else { self.commit(client, reader) }
    }

    fn commit(&mut self, client: &mut Client, reader: &Reader) -> Result<(), Failed> {
        self.committed_at = Instant::now();
        let Some(committed) = &mut self.committed else { return Ok(()) };
        let changed = reader.positions().iter().filter(|(at, position)| committed.get(at) != Some(position));
        let changed: BTreeMap<TopicPartition, Committed> = changed.map(|(at, position)| (at.clone(), *position)).collect();
        // During a rebalance, the next owner of a partition reads the records again.
        if !changed.is_empty() && self.member.commit(client, &changed)? == Standing::Stable {
            committed.extend(changed);
        }
        Ok(())
    }

    /// Commits, if everything was printed, and leaves the group.
    pub fn end(mut self, client: &mut Client, printed: Option<&Reader>) -> Result<(), Failed> {
        let committed = printed.map_or(Ok(()), |reader| self.commit(client, reader));
        self.member.leave(client)?;
        committed
    }
}
