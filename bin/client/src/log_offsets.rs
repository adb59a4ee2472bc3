//! Asks partition leaders for offsets: the earliest, the latest, or the first at or after a timestamp.

use super::{Client, Failure, Retries, Target, TopicPartition};
use crate::carrier::at_once;
use ottla_base::protocol::{ErrorCode, Text};
use ottla_client_core::offsets::{Place, places_request, read_places};
use std::collections::{BTreeMap, BTreeSet};

/// Partitions by leader.
#[derive(Debug, Default)]
pub struct ByLeader {
    /// The partitions of each leader.
    pub led: BTreeMap<i32, Vec<TopicPartition>>,
    /// The partitions without a leader, with the reason.
    pub leaderless: BTreeMap<TopicPartition, Failure>,
}

impl Client {
    /// The leader of each partition of these topics; `None`: it has no leader. Topics that don't exist have no partitions.
    pub fn leaders(&mut self, topics: &BTreeSet<Text>) -> Result<BTreeMap<TopicPartition, Option<i32>>, Failure> {
        let names: Vec<&str> = topics.iter().map(Text::as_str).collect();
        let mut leaders = BTreeMap::new();
        for topic in self.metadata(Some(&names))?.topics {
            let Some(name) = topic.name else { continue };
            for partition in topic.partitions {
                let leader = Some(partition.leader_id).filter(|leader| *leader >= 0);
                leaders.insert(TopicPartition::new(&name, partition.partition_index), leader);
            }
        }
        Ok(leaders)
    }

    /// Finds the leaders of partitions.
    pub fn by_leader<'a>(&mut self, partitions: impl Iterator<Item = &'a TopicPartition> + Clone) -> Result<ByLeader, Failure> {
        let leaders = self.leaders(&partitions.clone().map(|at| at.topic.clone()).collect())?;
        let mut found = ByLeader::default();
        for at in partitions {
            let code = match leaders.get(at) {
                Some(Some(leader)) => {
                    found.led.entry(*leader).or_default().push(at.clone());
                    continue;
                }
                Some(None) => ErrorCode::LeaderNotAvailable,
                None => ErrorCode::UnknownTopicOrPartition,
            };
            found.leaderless.insert(at.clone(), Failure::Told { code, message: None, about: at.to_string() });
        }
        Ok(found)
    }

    /// The offset of each partition at a time: `LATEST`, `EARLIEST`, or milliseconds; -1 if no record is so late. Asks all leaders, and
    /// repeats the question about partitions that can't answer yet.
    pub fn log_offsets(
        &mut self,
        asked: &BTreeSet<TopicPartition>,
        time: i64,
    ) -> Result<BTreeMap<TopicPartition, Result<i64, Failure>>, Failure> {
        let mut retries = Retries::new(self, self.patience());
        let mut found = self.persist(|client| client.log_offsets_once(asked, time))?;
        loop {
            let may_pass = |answer: &Result<i64, Failure>| answer.as_ref().is_err_and(Failure::may_pass);
            let open: BTreeSet<_> = found.iter().filter(|(_, answer)| may_pass(answer)).map(|(at, _)| at.clone()).collect();
            let Some(Err(failure)) = open.first().and_then(|at| found.get(at)) else { return Ok(found) };
            if !retries.wait(failure) {
                return Ok(found);
            }
            found.extend(self.persist(|client| client.log_offsets_once(&open, time))?);
        }
    }

    /// Asks one leader once where its partitions are at a time.
    pub fn places_at(
        &mut self,
        leader: i32,
        partitions: &[TopicPartition],
        time: i64,
    ) -> Result<BTreeMap<TopicPartition, Result<Place, Failure>>, Failure> {
        at_once(self.places_at_async(leader, partitions, time))
    }

    #[doc(hidden)]
    pub async fn places_at_async(
        &mut self,
        leader: i32,
        partitions: &[TopicPartition],
        time: i64,
    ) -> Result<BTreeMap<TopicPartition, Result<Place, Failure>>, Failure> {
        Ok(read_places(self.ask_async(Target::Broker(leader), &places_request(partitions.iter().map(|at| (at, time)))).await?))
    }

    /// One answer for each partition.
    fn log_offsets_once(
        &mut self,
        asked: &BTreeSet<TopicPartition>,
        time: i64,
    ) -> Result<BTreeMap<TopicPartition, Result<i64, Failure>>, Failure> {
        let ByLeader { led, leaderless } = self.by_leader(asked.iter())?;
        let mut answers: BTreeMap<_, _> = leaderless.into_iter().map(|(at, failure)| (at, Err(failure))).collect();
        for (leader, partitions) in led {
            let places = self.places_at(leader, &partitions, time)?;
            answers.extend(places.into_iter().map(|(at, place)| (at, place.map(|place| place.offset))));
        }
        match asked.iter().find(|at| !answers.contains_key(at)) {
            Some(at) => Err(Failure::Nonsense(format!("the answer does not mention {at}"))),
            None => Ok(answers),
        }
    }
}
