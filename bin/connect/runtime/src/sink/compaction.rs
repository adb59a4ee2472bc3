//! Notices that compaction may have removed a tombstone before a sink has read it.
//!
//! A tombstone stays for `delete.retention.ms` after its first compaction, which also removes the older records of its key. So a
//! sink has that long from the start of its first pass, and from each moment whose records it has all read.

use super::checkpoint::{Place, key_of};
use super::delivery::Delivery;
use super::resume::misfit;
use crate::{Error, Io, Result};
use ottla_client_core::TopicPartition;
use std::collections::BTreeMap;

/// How far a sink is behind one partition. Times are milliseconds since 1970; those of records can't be trusted.
pub(super) struct Pace {
    /// As [`Place::current_ms`], for the records that are read.
    pub(super) current_ms: i64,
    /// The next answer belongs to a later request.
    answered_ms: i64,
    /// A time, and the offset before which the partition had all its decided records then.
    goal: Option<(i64, i64)>,
}

impl Pace {
    pub(super) fn new(place: &Place, now_ms: i64) -> Pace {
        let has_begun = place.offset > 0 || place.last.is_some();
        Pace { current_ms: place.current_ms.filter(|_| has_begun).unwrap_or(now_ms), answered_ms: now_ms, goal: None }
    }

    pub(super) fn note_end(&mut self, end: i64, now_ms: i64) {
        self.goal.get_or_insert((self.answered_ms, end));
        self.answered_ms = now_ms;
    }

    pub(super) fn note_position(&mut self, next: i64) {
        if let Some((time_ms, _)) = self.goal.take_if(|(_, end)| next >= *end) {
            self.current_ms = time_ms;
        }
    }
}

/// An offset that has neither a record nor a marker.
pub(super) struct Gap {
    pub(super) at: TopicPartition,
    pub(super) offset: i64,
    /// [`Pace::current_ms`] before the gap.
    pub(super) current_ms: i64,
}

/// Fails if one of the gaps may have had the tombstone of a key in the target.
pub(super) async fn check(delivery: &mut Delivery<'_>, gaps: &[Gap]) -> Result<()> {
    let (io, now_ms, mut retentions) = (delivery.io, delivery.io.now_ms(), BTreeMap::new());
    for Gap { at, offset, current_ms } in gaps {
        if !retentions.contains_key(&at.topic) {
            retentions.insert(&at.topic, delete_retention_ms(io, &at.topic).await?);
        }
        if retentions[&at.topic].is_some_and(|ms| now_ms.saturating_sub(*current_ms) >= ms) {
            // A longer retention brings no tombstone back, so the next task must fail too.
            delivery.position.places.entry(key_of(at)).and_modify(|place| place.current_ms = Some(i64::MIN));
            delivery.settle().await?;
            let why = format!(
                "compaction has removed offset {offset} of {at}, and the connector may have missed deletes: it was behind for \
                 longer than the topic's delete.retention.ms, so raise that"
            );
            return Err(misfit(io, &why));
        }
    }
    Ok(())
}

/// `None` if the topic is not compacted.
async fn delete_retention_ms(io: &Io, topic: &str) -> Result<Option<i64>> {
    let configs = io.topic_configs(topic).await.map_err(|error| {
        let Error::Fatal(why) = error else { return error };
        Error::Outage(format!("{why}; the worker's own user needs the right DescribeConfigs on topic {topic}"))
    })?;
    let get = |wanted| configs.iter().find(|(name, _)| name == wanted).map_or("", |(_, value)| value);
    Ok(get("cleanup.policy").contains("compact").then(|| get("delete.retention.ms").parse().unwrap_or(0)))
}
