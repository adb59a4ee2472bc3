//! A dead letter: the bytes of a bad record, and then Connect's headers about it. All go to partition 0, so they stay in order.

use super::checkpoint::{Checkpoint, Place, REPLAY_KEY, State, key_of};
use super::inputs::Original;
use super::resume::misfit;
use crate::bad_record::Fault;
use crate::limits::RECALLED_LETTERS_MAX;
use crate::options::DeadLetters;
use crate::partitions::{bound, describe, high_watermark, scan};
use crate::pipeline::RawRecord;
use crate::{Access, Io, Result};
use ottla_client_core::offsets::EARLIEST;
use ottla_client_core::{Flow, Found, TopicPartition};
use std::collections::BTreeMap;

const PREFIX: &str = "__connect.errors.";

impl DeadLetters {
    pub(super) fn partition(&self) -> TopicPartition {
        TopicPartition::new(&self.topic.as_str().into(), 0)
    }

    /// Creates the topic if it is missing, and returns its id.
    pub(super) async fn open(&self, io: &Io) -> Result<String> {
        io.check_right(&self.topic, Access::Write).await?;
        io.ensure_topic(&self.topic, &self.shape).await?;
        Ok(describe(io, vec![self.partition().topic]).await?[self.topic.as_str()].id.to_string())
    }

    /// The place of the first letter that no replay has had. A restored topic has a new `id`, but the last replayed letter.
    pub(super) async fn unreplayed(&self, io: &Io, id: &str, position: &Checkpoint) -> Result<Place> {
        let known = position.places.get(REPLAY_KEY).cloned().unwrap_or_default();
        if known.topic_id == id || known.offset == 0 {
            return Ok(Place { topic_id: id.to_owned(), ..known });
        }
        let (end, mut place) = (high_watermark(io, &self.partition()).await?, Place::new(id, 0));
        if let Some((offset, checksum)) = known.last {
            scan(io, &self.partition(), offset..end.min(offset + 1), &mut |found| {
                if unwrap(io, found).is_some_and(|original| original.raw.checksum() == checksum) {
                    (place.offset, place.last) = (known.offset.min(offset + 1), known.last);
                }
                Flow::Enough
            })
            .await?;
        }
        if place.offset == 0 && end > 0 {
            io.warn(&format!("topic {} was replaced, so a replay delivers all its letters, also replayed ones", self.topic));
        }
        Ok(place)
    }

    /// A restored cluster has forgotten the originals that a later replay has released.
    pub(super) async fn release_passed(&self, io: &Io, position: &Checkpoint, state: &mut State) -> Result<()> {
        if position.round <= state.round || state.lettered.is_empty() {
            return Ok(());
        }
        let start = state.position().places.get(REPLAY_KEY).map_or(0, |place| place.offset);
        let end = position.places[REPLAY_KEY].offset.min(high_watermark(io, &self.partition()).await?);
        let mut take = |found: &Found<'_>| {
            if let Some(original) = unwrap(io, found).filter(|it| !state.has_letter(REPLAY_KEY, found.offset, &it.raw)) {
                state.release(&original, position);
            }
            Flow::More
        };
        scan(io, &self.partition(), start..end, &mut take).await.map(drop)
    }

    /// A target that has fallen back gets records again. This notes those that have a letter, so that only a replay delivers them.
    pub(super) async fn recall(&self, io: &Io, position: &Checkpoint, state: &mut State) -> Result<()> {
        let Some(done) = state.done.as_ref().filter(|_| state.letters > 0 && !state.is_reset) else { return Ok(()) };
        let again = |key: &str| Some(position.places.get(key)?.offset..done.places.get(key)?.offset).filter(|it| !it.is_empty());
        if position.places.keys().all(|key| again(key).is_none()) {
            return Ok(());
        }
        let range = position.places[REPLAY_KEY].offset..high_watermark(io, &self.partition()).await?;
        let (mut replayed, mut notes) = (BTreeMap::new(), Vec::new());
        scan(io, &self.partition(), range, &mut |found| {
            let Some(Original { at, offset, raw }) = unwrap(io, found) else { return Flow::More };
            let (key, checksum) = (key_of(&at), raw.checksum());
            // A letter that has failed in a replay has a later one.
            notes.extend(
                replayed.remove(&(at.clone(), offset, checksum)).map(|earlier| (REPLAY_KEY.to_owned(), (earlier, checksum))),
            );
            if again(REPLAY_KEY).is_some_and(|range| range.contains(&found.offset)) {
                replayed.insert((at, offset, checksum), found.offset);
            }
            if !state.edits.contains_key(&key) && again(&key).is_some_and(|range| range.contains(&offset)) {
                notes.push((key, (offset, checksum)));
            }
            if notes.len().max(replayed.len()) > RECALLED_LETTERS_MAX { Flow::Enough } else { Flow::More }
        })
        .await?;
        if notes.len().max(replayed.len()) > RECALLED_LETTERS_MAX {
            return Err(misfit(io, &format!("the target has fallen back by more than {RECALLED_LETTERS_MAX} dead letters")));
        }
        for (key, note) in notes {
            state.lettered.entry(key).or_default().insert(note);
        }
        Ok(())
    }

    /// A letter comes with the marker of its transaction, so a single deleted offset was none.
    pub(super) async fn warn_of_expiry(&self, io: &Io, unreplayed: i64) -> Result<()> {
        if bound(io, &self.partition(), EARLIEST).await? - 1 > unreplayed {
            io.warn(&format!("topic {} has deleted records that no replay has had; raise its retention", self.topic));
        }
        Ok(())
    }
}

/// The letter gets the present time, so that retention does not take that of an old record at once.
pub(super) fn wrap(io: &Io, original: &Original, fault: &Fault) -> RawRecord {
    let context = [
        ("topic", original.at.topic.to_string()),
        ("partition", original.at.partition.to_string()),
        ("offset", original.offset.to_string()),
        ("connector.name", io.names().connector.clone()),
        ("task.id", "0".to_owned()),
        ("stage", fault.stage.to_owned()),
        ("class.name", fault.class.to_owned()),
        ("exception.class.name", "org.apache.kafka.connect.errors.DataException".to_owned()),
        ("exception.message", fault.reason.clone()),
        ("timestamp", original.raw.timestamp.to_string()),
    ];
    let mut letter = RawRecord { timestamp: io.now_ms(), ..original.raw.clone() };
    letter.headers.extend(context.map(|(name, value)| ([PREFIX, name].concat().into_bytes(), Some(value.into_bytes()))));
    letter
}

/// `None` if the record is no dead letter of this connector.
pub(super) fn unwrap(io: &Io, found: &Found<'_>) -> Option<Original> {
    let is_named = |header: &[u8], name: &str| header.strip_prefix(PREFIX.as_bytes()) == Some(name.as_bytes());
    let mut raw = RawRecord::of(found);
    // The original may itself be a dead letter of another connector.
    let first = raw.headers.iter().rposition(|(header, _)| is_named(header, "topic"))?;
    let context = raw.headers.split_off(first);
    let get = |name| str::from_utf8(context.iter().find(|(header, _)| is_named(header, name))?.1.as_deref()?).ok();
    raw.timestamp = get("timestamp").and_then(|text| text.parse().ok()).unwrap_or(raw.timestamp);
    let at = TopicPartition::new(&get("topic")?.into(), get("partition")?.parse().ok()?);
    let offset = get("offset")?.parse().ok().filter(|offset| *offset >= 0)?;
    (get("connector.name")? == io.names().connector).then_some(Original { at, offset, raw })
}
