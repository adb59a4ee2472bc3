//! A dead letter: the bytes of a bad record, and then Connect's headers about it. All go to partition 0, so they stay in order.

use super::checkpoint::{Checkpoint, Place, REPLAY_KEY};
use super::inputs::Original;
use crate::bad_record::Fault;
use crate::options::DeadLetters;
use crate::partitions::{bound, describe, high_watermark, scan};
use crate::pipeline::RawRecord;
use crate::{Access, Io, Result};
use ottla_client_core::offsets::EARLIEST;
use ottla_client_core::{Flow, Found, TopicPartition};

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
