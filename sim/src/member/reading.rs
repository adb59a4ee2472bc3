//! How a member reads its partitions.

use super::{Doing, Member};
use crate::action::Action;
use crate::agenda::Purpose;
use crate::check::breach::Breach;
use crate::check::history::Key;
use crate::client::Shared;
use crate::wire::groups::Named;
use crate::wire::{self, FetchAnswers, FetchPart, OffsetTold, SessionAsk, error};
use ottla_core::sorted::SortedSet;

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
    pub(super) fn known_partitions(&self, shared: &Shared) -> SortedSet<Named> {
        let of_group = self.leaders.iter().filter(|(key, _)| self.plan.topics.contains(&shared.lives.get(key.life).topic));
        of_group.map(|(key, seen)| (seen.topic.clone(), key.partition)).collect()
    }

    /// Whether one of its topics exists, and Metadata has not shown it yet.
    pub(super) fn lacks_topic(&self, shared: &Shared) -> bool {
        let is_known = |topic: usize| self.leaders.iter().any(|(key, _)| shared.lives.get(key.life).topic == topic);
        self.plan.topics.iter().any(|topic| shared.created[*topic] && !is_known(*topic))
    }

    /// Fetches from one leader of the partitions that the member has not read to their end.
    pub(super) fn fetch_rest(&mut self, shared: &Shared) -> Option<Action> {
        let behind = self.positions.values().flatten().filter(|position| position.next < shared.history.known_end(position.key));
        self.to_poll = behind.map(|position| position.key).collect();
        self.poll(shared)
    }

    /// Fetches from the next leader of the present poll.
    pub(super) fn poll(&mut self, shared: &Shared) -> Option<Action> {
        let positions = self.positions.values().flatten().map(|position| (position.key, position.next));
        let mut keys: Vec<(Key, i64)> = positions.filter(|(key, _)| self.to_poll.contains(key)).collect();
        let leader = |key: Key| self.leaders.broker(key).filter(|broker| *broker < self.brokers);
        let brokers: Vec<usize> = keys.iter().filter_map(|(key, _)| leader(*key)).collect();
        self.is_stale |= brokers.len() < keys.len();
        if brokers.is_empty() {
            self.to_poll.clear();
            return None;
        }
        let broker = *self.agenda.dice.pick(&brokers);
        keys.retain(|(key, _)| leader(*key) == Some(broker));
        self.to_poll.retain(|key| leader(*key).is_some_and(|other| other != broker));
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
        let version = self.agenda.dice.version(if is_mortal { 13 } else { 4 }, 17);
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
            shared.groups.delivery.delivered(&self.plan.group, key, offset, next);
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
        let (version, correlation) = (self.agenda.background(Purpose::Offsets).version(1, 10), self.correlation());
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
        shared.groups.delivery.delivered(&self.plan.group, key, 0, offset);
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
        self.is_stale |= !is_at_end && self.agenda.dice.chance(1, 20);
        is_at_end
    }
}
