//! How a member reads its partitions.

use super::{Doing, Member};
use crate::action::Action;
use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::client::Shared;
use crate::dice::Choices;
use crate::wire::groups::Named;
use crate::wire::{self, FetchAnswers, FetchPart, OffsetTold, SessionAsk, error};
use std::collections::BTreeSet;

impl Member {
    /// The assigned partition with this name. Unless the coordinator has named its topic id, that in the newest life of its
    /// topic.
    pub(super) fn key_of(&self, shared: &Shared, (topic, partition): &Named) -> Option<Key> {
        let is_it = |key: &Key| key.partition == *partition && shared.plan(*key).name == *topic;
        if let Some(consumer) = &self.consumer {
            return consumer.assigned.iter().copied().find(is_it);
        }
        self.leaders.iter().map(|(key, _)| key).filter(is_it).max()
    }

    /// All partitions of the group's topics, as Metadata shows them.
    pub(super) fn known_partitions(&self, shared: &Shared) -> BTreeSet<Named> {
        let of_group = self.leaders.iter().filter(|(key, _)| self.plan.topics.contains(&shared.lives.get(key.life).topic));
        of_group.map(|(key, seen)| (seen.topic.clone(), key.partition)).collect()
    }

    /// Fetches from one leader. In the end, only partitions that the member has not read to their end.
    pub(super) fn fetch(&mut self, shared: &Shared) -> Option<Action> {
        let is_due = |key: Key, next: i64| !self.is_final || next < shared.history.known_end(key);
        let positions = self.positions.values().flatten().map(|position| (position.key, position.next));
        let mut keys: Vec<(Key, i64)> = positions.filter(|(key, next)| is_due(*key, *next)).collect();
        let (first, _) = *keys.get(self.random.index(keys.len()))?;
        let Some(broker) = self.leaders.broker(first).filter(|broker| *broker < self.brokers) else {
            self.is_stale = true;
            return None;
        };
        keys.retain(|(key, _)| self.leaders.broker(*key) == Some(broker));
        let part = |(key, offset): &(Key, i64)| FetchPart {
            topic: shared.plan(*key).name.clone(),
            id: shared.lives.get(key.life).id,
            partition: key.partition,
            offset: *offset,
            epoch: -1,
            bytes_max: 20_000,
        };
        let parts: Vec<FetchPart> = keys.iter().map(part).collect();
        // A request by name would reach any life of the topic.
        let is_mortal = keys.iter().any(|(key, _)| shared.plan(*key).is_mortal);
        let version = self.random.version(if is_mortal { 13 } else { 4 }, 17);
        let frame = wire::fetch(&parts, &SessionAsk::none(), 0, version, self.correlation());
        Some(self.ask(broker, frame, Doing::Fetch { keys, version }))
    }

    pub(super) fn fetched(&mut self, shared: &mut Shared, keys: &[(Key, i64)], answer: FetchAnswers) -> Result<(), Breach> {
        self.is_stale |= answer.error != error::NONE;
        for part in answer.parts {
            let (key, offset) = self.leaders.asked(keys, &part)?;
            if part.error != error::NONE {
                self.last_trouble = format!("Fetch of {key:?} at {offset} answered error {}", part.error);
                self.is_stale = true;
                self.leaders.forget(key, part.error);
                if part.error == error::OFFSET_OUT_OF_RANGE && shared.plan(key).may_begin_later() {
                    self.to_restart = Some(key);
                }
                continue;
            }
            let next = shared.read(self.who, key, offset, &part)?;
            shared.groups.delivery.delivered(&self.plan.id, key, offset, next);
            self.go_to(key, next);
        }
        Ok(())
    }

    fn go_to(&mut self, key: Key, next: i64) {
        for position in self.positions.values_mut().flatten().filter(|position| position.key == key) {
            position.next = next;
        }
    }

    /// The position of the member is not in the log. Asks for the start of the log.
    pub(super) fn ask_log_start(&mut self, shared: &Shared) -> Option<Action> {
        let key = self.to_restart.take()?;
        let broker = self.leaders.broker(key).filter(|broker| *broker < self.brokers)?;
        let (version, correlation) = (self.random.version(1, 10), self.correlation());
        let epoch = if version >= 4 { self.leaders.get(key).map_or(-1, |seen| seen.epoch) } else { -1 };
        let frame = wire::list_offsets(&shared.plan(key).name, key.partition, -2, epoch, version, correlation);
        let told = shared.history.earliest_told(key);
        Some(self.ask(broker, frame, Doing::LogStart { key, version, epoch, told }))
    }

    pub(super) fn restarted(
        &mut self,
        shared: &mut Shared,
        key: Key,
        epoch: i32,
        told: usize,
        answer: Option<OffsetTold>,
    ) -> Result<(), Breach> {
        let Some(OffsetTold { error: error::NONE, offset, .. }) = answer else {
            self.last_trouble = format!("ListOffsets of {key:?} answered {answer:?}");
            self.is_stale = true;
            return Ok(());
        };
        shared.log_starts(key, told, epoch, offset)?;
        shared.groups.delivery.delivered(&self.plan.id, key, 0, offset);
        self.go_to(key, offset);
        Ok(())
    }

    /// Whether the member has read all partitions of the group's topics.
    pub(super) fn is_at_end(&mut self, shared: &Shared) -> bool {
        let mut is_at_end = true;
        for topic in &self.plan.topics {
            let plan = &shared.topics[*topic];
            let life = shared.lives.current(*topic);
            for partition in 0..plan.partitions {
                let position = self.positions.get_mut(&(plan.name.clone(), partition));
                let Some(position) = position else {
                    is_at_end = false;
                    continue;
                };
                // The topic was created again.
                *position = position.filter(|position| Some(position.key.life) == life);
                is_at_end &= position.is_some_and(|position| position.next >= shared.history.known_end(position.key));
            }
        }
        self.is_stale |= !is_at_end && self.random.chance(1, 20);
        is_at_end
    }
}
