//! The operations of a client that change topics: create, delete and create again, delete records, move replicas.

use super::client::{Client, Outcome, Setback, other};
use super::library::Library;
use super::metadata::{TopicId, topic_id};
use super::scene::RETRY_TIME_MIN;
use super::topics::{Place, is_mortal, words};
use crate::tool::locked;
use ottla_history::{Action, Details, Key, Type};
use ottla_plan::Topic;
use std::time::{Duration, Instant};

/// The rest between two looks at the brokers.
const REST: Duration = Duration::from_millis(100);

impl Client<'_> {
    /// Deletes a topic if it exists, creates it, and waits until every broker knows it. Only `gives_up` ends the attempts.
    pub fn renew(&mut self, topic: &Topic, gives_up: &dyn Fn() -> bool) -> Outcome {
        let (scene, process) = (self.scene, self.scene.new_process());
        let keys = |first: Key| (first..first + topic.partitions).collect::<Vec<_>>();
        let named = Details { topic: topic.name.clone(), ..Details::default() };
        let (old_key, old_ids) = {
            let mut topics = locked(&scene.topics);
            let lives = topics.entry(topic.name.clone()).or_default();
            if std::mem::replace(&mut lives.is_changing, true) {
                return Err(Setback::Skipped("another client was changing the topic"));
            }
            (lives.first_key.take(), lives.ids.clone())
        };
        let deletion = old_key.map(|first| Action::DeleteTopic(keys(first)));
        deletion.iter().for_each(|deletion| scene.record(process, Type::Invoke, deletion.clone(), named.clone()));
        let renewed = self.replace(topic, &old_ids, gives_up);
        let outcome = if renewed.is_ok() { Type::Ok } else { Type::Info };
        deletion.into_iter().for_each(|deletion| scene.record(process, outcome, deletion, named.clone()));
        let first_key = renewed.is_ok().then(|| scene.new_keys(topic.partitions));
        first_key
            .into_iter()
            .for_each(|first| scene.record_whole(process, Type::Ok, Action::CreateTopic(keys(first)), named.clone()));
        let mut topics = locked(&scene.topics);
        let lives = topics.entry(topic.name.clone()).or_default();
        (lives.is_changing, lives.first_key) = (false, first_key);
        lives.ids.push(renewed?);
        Ok(())
    }

    /// Decides each step by the ids that the brokers report, because the answer to a repeated request says little.
    fn replace(&mut self, topic: &Topic, old_ids: &[TopicId], gives_up: &dyn Fn() -> bool) -> Outcome<TopicId> {
        let configs = words(topic.configs.iter().map(|(name, value)| format!("{name}={value}")));
        let create = format!("create {} {} {}{configs}", topic.name, topic.partitions, topic.replicas);
        let (mut is_deleted, mut is_created, mut problem) = (false, false, "not every broker knows it".to_string());
        while !gives_up() {
            let ids: Vec<_> = self.scene.bootstrap.split(',').map(|address| topic_id(address, &topic.name)).collect();
            let new = ids.iter().flatten().find(|id| **id != 0 && !old_ids.contains(id));
            if let Some(new) = new.filter(|new| ids.iter().all(|id| *id == Some(**new))) {
                return Ok(*new);
            }
            let is_old = ids.iter().flatten().any(|id| old_ids.contains(id));
            let answer = if new.is_some() || std::mem::take(&mut is_created) {
                std::thread::sleep(REST);
                continue;
            } else if is_old && !is_deleted {
                let began = Instant::now();
                let answer = self.need("admin").and_then(|_| self.call(&format!("delete {}", topic.name)));
                is_deleted = answer.is_ok();
                if !is_deleted || began.elapsed() >= RETRY_TIME_MIN {
                    locked(&self.scene.topics).entry(topic.name.clone()).or_default().is_doubtful = true;
                }
                answer
            } else {
                let answer = self.need("admin").and_then(|_| self.call(&create));
                is_created = answer.is_ok();
                answer
            };
            if let Err(error) = answer {
                problem = error;
                self.crash(&problem);
                std::thread::sleep(5 * REST);
            }
        }
        Err(Setback::Error(format!("can't create the topic {}: {problem}", topic.name)))
    }

    /// Deletes this share of the records that clients have seen.
    pub fn delete_records(&mut self, place: &Place, percent: u64) -> Outcome {
        if is_mortal(&self.scene.plan, &place.topic) {
            return Err(Setback::Skipped("a late request could hit the next life of the topic"));
        }
        let key = self.keys(std::slice::from_ref(place))?[0];
        let end = locked(&self.scene.highest).get(&key).map_or(0, |highest| highest + 1);
        let offset = end.saturating_mul(percent.min(1000).cast_signed()) / 100;
        self.need("admin")?;
        Ok(self.attempt(
            &format!("delete-records {place}:{offset}"),
            Action::DeleteRecords(vec![(key, offset)]),
            Details::default(),
        )?)
    }

    /// Moves a partition to the brokers at these places. Without brokers, cancels its move.
    pub fn reassign(&mut self, place: &Place, to: &[usize]) -> Outcome {
        if self.scene.libraries.of(0) != Library::Java {
            return Err(Setback::Skipped("librdkafka can't move partitions, and Java is missing"));
        }
        self.library = Library::Java;
        self.need("admin")?;
        let command = format!("move {place}{}", words(to.iter().map(|place| place + 1)));
        Ok(self.attempt(&command, other("move", &command["move ".len()..]), Details::default())?)
    }
}
