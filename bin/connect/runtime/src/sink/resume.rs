//! Finds the position at which a sink goes on, and fails if the target and the topics don't fit together.

use super::Keeping;
use super::checkpoint::{Checkpoint, Place, REPLAY_KEY, State, key_of, partition_of};
use crate::limits::PARTITIONS_MAX;
use crate::offset_store::OffsetStore;
use crate::options::SinkJob;
use crate::partitions::{Topics, all_of, bound, bounds, high_watermark, scan};
use crate::pipeline::RawRecord;
use crate::{Error, Io, Result};
use ottla_client_core::offsets::{EARLIEST, LATEST};
use ottla_client_core::{Flow, TopicPartition};
use std::collections::BTreeMap;
use std::ops::Range;

/// An error whose remedy is to fill the target again.
pub(super) fn misfit(io: &Io, why: &str) -> Error {
    let name = &io.names().connector;
    Error::Fatal(format!(
        "{why}; to fill the target again, empty it and run `ottla connect reset {name}`, or stop the connector and choose its \
         position with `ottla connect offsets {name} --set FILE`; a reset brings back only what the topics still have"
    ))
}

pub(super) fn deleted(io: &Io, at: &TopicPartition, Range { start, end }: Range<i64>) -> Error {
    let why = format!("offsets {start} to {} of {at} were deleted before the connector has read them", end - 1);
    misfit(io, &format!("{why}, so raise the topic's retention"))
}

pub(super) struct Resume<'a> {
    pub(super) io: &'a Io,
    pub(super) job: &'a SinkJob,
    pub(super) state: &'a State,
    pub(super) topics: &'a Topics,
}

impl Resume<'_> {
    /// The result has a place for each partition of the topics.
    pub(super) async fn position(&self, in_target: Option<&str>, store: &mut OffsetStore) -> Result<Checkpoint> {
        let mut position = self.choose(in_target)?;
        let generation = position.generation.max(self.state.done.as_ref().map_or(0, |done| done.generation));
        position.generation = generation.saturating_add(self.state.is_edited().into());
        self.note_changes(&mut position).await?;
        self.state.apply_edits(&mut position);
        for (key, place) in &mut position.places {
            if let Some(at) = partition_of(key) {
                self.check_place(&at, place).await?;
            }
        }
        let is_new = self.state.done.is_none() && in_target.is_none() && !self.state.is_reset;
        self.add_places(&mut position, is_new, store).await?;
        Ok(position)
    }

    fn choose(&self, in_target: Option<&str>) -> Result<Checkpoint> {
        let (state, done) = (self.state, self.state.done.clone().unwrap_or_default());
        let may_lack = state.done.is_none() || self.job.connector.keeping() == Keeping::Nowhere;
        match in_target.map(Checkpoint::parse) {
            // A target that stores its checkpoint first does not know that the records have followed.
            Some(Some(found)) if (found.round, found.step) == (done.round, done.step) => Ok(done),
            Some(Some(found)) if found.round <= state.round => Ok(found),
            Some(Some(found)) if found.letters <= state.letters || state.is_edited() => Ok(doubt(found, &done)),
            Some(Some(_)) => {
                Err(misfit(self.io, "the target has passed dead letters that the cluster lacks, as after a restore"))
            }
            None if may_lack => Ok(done),
            None | Some(None) if state.is_edited() => Ok(done),
            None => Err(misfit(self.io, "the target has lost the connector's offsets, so it may have lost records too")),
            Some(None) => Err(misfit(self.io, "the connector's offsets in the target are damaged, or of a newer release")),
        }
    }

    /// Notes what has happened to the topics, before a user's edits remove the places that show it.
    async fn note_changes(&self, position: &mut Checkpoint) -> Result<()> {
        for (key, place) in &position.places {
            let Some(at) = partition_of(key) else { continue };
            let topic = self.topics.get(&at.topic);
            if (self.state.is_reset || self.state.edits.contains_key(key)) && !self.fits(&at, place).await? {
                position.incarnations.insert(at.topic.to_string(), position.generation);
            } else if let Some(topic) = topic {
                let has_grown = position.offset(&TopicPartition::new(&at.topic, topic.partitions - 1)).is_none();
                let is_same = place.last.is_some() || place.topic_id == topic.id.to_string();
                if position.grown.contains(&place.topic_id) || (has_grown && is_same && high_watermark(self.io, &at).await? > 0) {
                    position.grown.insert(topic.id.to_string());
                }
            }
        }
        Ok(())
    }

    /// A partition of another topic id counts as the same one if it has the target's last record, as a restored copy does.
    async fn fits(&self, at: &TopicPartition, place: &Place) -> Result<bool> {
        Ok(match (self.topics.get(&at.topic), place.last) {
            (Some(topic), _) if topic.id.to_string() == place.topic_id => true,
            (Some(topic), Some(last)) => at.partition < topic.partitions && self.has_record(at, last).await?,
            (None, Some(_)) => false,
            (_, None) => place.offset == 0,
        })
    }

    async fn check_place(&self, at: &TopicPartition, place: &mut Place) -> Result<()> {
        let Some(topic) = self.topics.get(&at.topic).filter(|topic| topic.id.to_string() != place.topic_id) else {
            return Ok(());
        };
        if !self.fits(at, place).await? {
            let cause = if place.topic_id.is_empty() { "restored from an older backup" } else { "deleted and created again" };
            let why = format!("the target has read {at} up to offset {}, but the topic was {cause}", place.offset);
            return Err(misfit(self.io, &why));
        }
        // What was an aborted transaction or a marker after that record may now be new records.
        place.offset = place.offset.min(place.last.map_or(0, |(offset, _)| offset + 1));
        place.topic_id = topic.id.to_string();
        Ok(())
    }

    async fn has_record(&self, at: &TopicPartition, (offset, checksum): (i64, u32)) -> Result<bool> {
        let (end, mut is_there) = (bound(self.io, at, LATEST).await?, false);
        scan(self.io, at, offset..end.min(offset + 1), &mut |found| {
            is_there = RawRecord::of(found).checksum() == checksum;
            Flow::Enough
        })
        .await?;
        Ok(is_there)
    }

    async fn add_places(&self, position: &mut Checkpoint, is_new: bool, store: &mut OffsetStore) -> Result<()> {
        let mut added = all_of(self.topics);
        added.retain(|at| position.offset(at).is_none());
        if added.is_empty() {
            return Ok(());
        }
        self.check_growth(position, &added)?;
        let mut starts = bounds(self.io, &added, if is_new { self.job.start } else { EARLIEST }).await?;
        if !is_new || self.job.start == EARLIEST {
            self.check_starts(position, &starts)?;
        }
        if is_new {
            let (group, partitions) = (self.io.names().consumer_group(), added.into_iter().collect());
            let of_group = self.io.ask(|exchange| store.producer.poll_committed(exchange, &group, &partitions)).await?;
            for (at, committed) in of_group.into_iter().filter(|(at, it)| it.offset > 0 && partitions.contains(at)) {
                self.io.warn(&format!("the connector begins at the offsets of group {group}; reset it to read all records"));
                starts.insert(at, committed.offset);
            }
        }
        position.places.extend(starts.iter().map(|(at, start)| (key_of(at), Place::new(self.topics[&at.topic].id, *start))));
        Ok(())
    }

    /// Retention may have come before the sink. In a topic that it has read before, that is a gap.
    fn check_starts(&self, position: &Checkpoint, starts: &BTreeMap<TopicPartition, i64>) -> Result<()> {
        for (at, start) in starts.iter().filter(|(_, start)| **start > 0) {
            if !self.state.is_edited() && position.offset(&TopicPartition::new(&at.topic, 0)).is_some() {
                return Err(deleted(self.io, at, 0..*start));
            }
            self.io.warn(&format!("topic {} no longer has its first records, so the connector can't deliver them", at.topic));
        }
        Ok(())
    }

    fn check_growth(&self, position: &Checkpoint, added: &[TopicPartition]) -> Result<()> {
        if position.places.len() + added.len() > PARTITIONS_MAX {
            return Err(Error::Fatal(format!(
                "a sink keeps the offsets of at most {PARTITIONS_MAX} partitions; divide the topics among several connectors, and \
                 set the offsets of topics that it no longer reads to null"
            )));
        }
        let Some(at) = added.iter().find(|at| position.grown.contains(&self.topics[&at.topic].id.to_string())) else {
            return Ok(());
        };
        let why = format!("topic {} has got more partitions, so offsets no longer order a key's records", at.topic);
        if !self.job.connector.needs_fixed_partitions() {
            self.io.warn(&why);
            return Ok(());
        }
        let name = &self.io.names().connector;
        Err(Error::Fatal(format!(
            "{why}; create and fill the topic again, empty the target and run `ottla connect reset {name}`; or, if the sink had \
             read all records from before the change, stop it and give {at} and all later ones an offset with \
             `ottla connect offsets {name} --set FILE`"
        )))
    }
}

/// Marks the places in which a target has records from beyond all that the cluster remembers.
fn doubt(mut found: Checkpoint, done: &Checkpoint) -> Checkpoint {
    found.places.retain(|key, place| {
        let known = done.places.get(key).filter(|known| known.topic_id == place.topic_id);
        match known {
            _ if key == REPLAY_KEY => {}
            Some(known) if known.last == place.last || place.last.is_none() => place.offset = place.offset.min(known.offset),
            None if place.last.is_none() => return false,
            Some(_) | None => place.topic_id.clear(),
        }
        true
    });
    found
}
