//! How a client handles the answer to its last request, or the loss of it.
//!
//! If the response to a Produce request is lost, the simulated client does not know whether the broker wrote the batch. It may
//! then send the batch again.

use super::{Batch, Client, Doing, Shared};
use crate::check::breach::{Breach, breach, without_request};
use crate::check::history::Key;
use crate::wire::{self, error};
use bytes::Bytes;

impl Client {
    pub(super) fn lost(&mut self, shared: &mut Shared, doing: Doing) {
        self.is_stale = true;
        match doing {
            Doing::Produce { batches, .. } => {
                self.last_trouble = format!("no answer to Produce to {:?}", batches.first().map(|b| b.key));
                for batch in batches {
                    self.unknown(shared, batch);
                }
            }
            Doing::Fetch { keys, .. } => self.last_trouble = format!("no answer to Fetch of {keys:?}"),
            Doing::Metadata { .. } => self.last_trouble = "no answer to Metadata".into(),
            Doing::Delete { life } => self.last_trouble = format!("no answer to DeleteTopics of life {life}"),
            Doing::Create { topic, .. } => self.last_trouble = format!("no answer to CreateTopics of topic {topic}"),
            Doing::DeleteRecords { key, .. } => self.last_trouble = format!("no answer to DeleteRecords of {key:?}"),
            Doing::Offsets { key, .. } => self.last_trouble = format!("no answer to ListOffsets of {key:?}"),
            Doing::EpochEnd { key, .. } => self.last_trouble = format!("no answer to OffsetForLeaderEpoch of {key:?}"),
            Doing::Tier { topic, .. } | Doing::EndAging { topic } => {
                self.last_trouble = format!("no answer to IncrementalAlterConfigs of topic {topic}");
            }
            Doing::Nothing => {}
        }
    }

    /// The client does not know whether the broker stored the batch. It may send it again.
    fn unknown(&mut self, shared: &mut Shared, batch: Batch) {
        shared.counters.unknown += 1;
        if let Some(retries) = batch.retries.checked_sub(1) {
            self.again.push_back(Batch { retries, ..batch });
            self.pause_us = Some(self.agenda.dice.log_between(1_000, 200_000));
        }
    }

    /// The client sends its last request again after a pause.
    fn try_again(&mut self, trouble: String) {
        self.last_trouble = trouble;
        self.pause_us = Some(self.agenda.dice.between(1_000, 50_000));
    }

    pub(super) fn replied(&mut self, shared: &mut Shared, doing: Doing, frame: Bytes) -> Result<(), Breach> {
        match doing {
            Doing::Nothing => without_request(),
            Doing::Metadata { version } => {
                self.is_stale = false;
                if let Some(trouble) = self.leaders.learn(shared, wire::metadata_answer(frame, version)?)? {
                    self.last_trouble = trouble;
                }
                Ok(())
            }
            Doing::Create { topic, version } => {
                let answer = wire::create_topic_answer(frame, version)?;
                match answer {
                    Some(error::NONE | error::TOPIC_ALREADY_EXISTS) => {
                        shared.created[topic] = true;
                        shared.counters.topics += 1;
                        (self.creating, self.is_stale) = (None, true);
                    }
                    other => self.try_again(format!("CreateTopics of topic {topic} answered {other:?}")),
                }
                Ok(())
            }
            Doing::Delete { life } => {
                let answer = wire::delete_topic_answer(frame)?;
                match answer {
                    Some(error @ (error::NONE | error::UNKNOWN_TOPIC_ID)) => {
                        self.deleting = None;
                        self.is_stale = true;
                        shared.created[shared.lives.get(life).topic] = false;
                        // After UNKNOWN_TOPIC_ID the topic is not surely gone. An earlier attempt may have deleted it, or a
                        // deposed controller answered that never knew the topic, which happens in Kafka, too. The next life will
                        // prove the deletion.
                        if error == error::NONE {
                            shared.lives.bury(life);
                            shared.counters.deleted += 1;
                        }
                    }
                    other => self.try_again(format!("DeleteTopics of life {life} answered {other:?}")),
                }
                Ok(())
            }
            Doing::Produce { batches, acks, version } => {
                let answers = wire::produce_answers(frame, version)?;
                self.produced(shared, batches, acks, &answers)
            }
            Doing::Fetch { keys, version, broker, session } => {
                let answer = wire::fetch_answers(frame, version)?;
                if answer.error != error::NONE {
                    self.is_stale = true;
                    self.last_trouble = format!("Fetch answered error {}", answer.error);
                    return Ok(());
                }
                let mut answers = answer.parts;
                if let Some(mut session) = session {
                    let silent = session.answered(answer.session, &answers);
                    shared.counters.sessions += u64::from(!silent.is_empty());
                    answers.extend(silent);
                    self.sessions.insert(broker, session);
                }
                self.fetched(shared, &keys, answers)
            }
            Doing::DeleteRecords { key, offset, version } => self.deletion_replied(shared, key, offset, version, frame),
            Doing::Offsets { key, version, which, epoch, told } => {
                self.offsets_replied(shared, (key, version, which), (epoch, told), frame)
            }
            Doing::EpochEnd { key, version } => self.epoch_end_replied(key, version, frame),
            Doing::Tier { topic, local } => super::tiering::count(shared, topic, local, frame),
            Doing::EndAging { topic } => {
                match wire::configs::outcome(frame)? {
                    error::NONE | error::UNKNOWN_TOPIC_OR_PARTITION => _ = self.aging.remove(&topic),
                    other => self.try_again(format!("IncrementalAlterConfigs of topic {topic} answered {other}")),
                }
                Ok(())
            }
        }
    }

    fn produced(
        &mut self,
        shared: &mut Shared,
        batches: Vec<Batch>,
        acks: i16,
        answers: &[wire::ProduceAnswer],
    ) -> Result<(), Breach> {
        for batch in batches {
            let name = &shared.plan(batch.key).name;
            let id = shared.lives.get(batch.key.life).id;
            let answer = answers
                .iter()
                .find(|a| a.partition == batch.key.partition && (a.topic == *name || (a.topic.is_empty() && a.id == id)));
            let Some(answer) = answer else {
                return breach("codec", format!("A response names every requested partition, but {:?} is missing.", batch.key));
            };
            if answer.error == error::NONE {
                self.note_write(batch.key, answer.base_offset + i64::try_from(batch.values.len()).expect("small"));
                if acks == -1 {
                    shared.counters.acked += 1;
                    shared.acked_at.insert(batch.key, shared.now);
                    for (n, value) in batch.values.iter().enumerate() {
                        shared.history.acked(*value, answer.base_offset + i64::try_from(n).expect("small"))?;
                    }
                    if let Some(list) = &mut self.to_prove {
                        list.retain(|key| *key != batch.key);
                    }
                } else {
                    shared.counters.acked_leader += 1;
                }
            } else {
                self.is_stale = true;
                self.last_trouble = format!("Produce to {:?} answered error {}", batch.key, answer.error);
                self.leaders.forget(batch.key, answer.error);
                // The broker may have stored the batch even if it answers NOT_LEADER_OR_FOLLOWER: the leader may have stepped
                // down after the append.
                if answer.error != error::UNKNOWN_TOPIC_OR_PARTITION
                    && answer.error != error::UNKNOWN_TOPIC_ID
                    && answer.error != error::NOT_ENOUGH_REPLICAS
                    && answer.error != error::KAFKA_STORAGE_ERROR
                    && answer.error != error::INVALID_TIMESTAMP
                {
                    self.unknown(shared, batch);
                } else if answer.error == error::NOT_ENOUGH_REPLICAS {
                    shared.counters.unknown += 1;
                }
                shared.counters.storage_errors += u64::from(answer.error == error::KAFKA_STORAGE_ERROR);
            }
        }
        Ok(())
    }

    fn fetched(&mut self, shared: &mut Shared, keys: &[(Key, i64)], answers: Vec<wire::FetchAnswer>) -> Result<(), Breach> {
        for answer in answers {
            let (key, position) = self.leaders.asked(keys, &answer)?;
            if answer.error != error::NONE {
                self.is_stale = true;
                self.last_trouble = format!("Fetch of {key:?} at {position} answered error {}", answer.error);
                self.leaders.forget(key, answer.error);
                if answer.error == error::OFFSET_OUT_OF_RANGE {
                    // A deposed leader may have fewer records without knowing it. The next leader has everything that consumers
                    // read.
                    self.last_trouble.push_str(" (out of range)");
                    self.out_of_range(shared, key);
                }
                continue;
            }
            let next = shared.read(self.id, key, position, &answer)?;
            if let Some(place) = self.to_read.get_mut(&key) {
                *place = next;
                if next >= answer.high_watermark && next >= shared.history.known_end(key) {
                    self.to_read.remove(&key);
                }
            } else {
                self.positions.insert(key, next);
            }
        }
        Ok(())
    }
}
