//! A user's requests about the position of a sink. They change only its state in the cluster; the next task tells the target.

use super::checkpoint::{Place, State, key_of, partition_of};
use super::dead_letter;
use super::inputs::{find_topics, lag_between};
use crate::offset_store::OffsetStore;
use crate::options::{DEAD_LETTER_TOPIC, SinkJob};
use crate::partitions::{Topics, all_of, bound, bounds, high_watermark, scan};
use crate::{Access, Error, Io, Offset, Result};
use ottla_client_core::offsets::{EARLIEST, LATEST};
use ottla_client_core::{Flow, TopicPartition};
use serde_json::{Value as Json, json};

pub(crate) fn list(stored: Option<Json>) -> Result<Vec<Offset>> {
    let places = State::read(stored)?.position().places;
    let mut offsets = Vec::from_iter(places.iter().filter_map(|(key, place)| Some((partition_of(key)?, place.offset))));
    offsets.sort();
    Ok(offsets.iter().map(|(at, offset)| entry(at, *offset)).collect())
}

pub(super) fn entry(at: &TopicPartition, offset: i64) -> Offset {
    Offset {
        partition: json!({"kafka_topic": at.topic.as_str(), "kafka_partition": at.partition}),
        offset: json!({"kafka_offset": offset}),
    }
}

pub(crate) async fn measure(io: &Io, job: &SinkJob, stored: Option<Json>) -> Result<()> {
    let (position, partitions) = (State::read(stored)?.position(), all_of(&find_topics(io, job, &Topics::new()).await?));
    let (starts, ends) = (bounds(io, &partitions, EARLIEST).await?, bounds(io, &partitions, LATEST).await?);
    let lags = partitions.iter().map(|at| lag_between(position.offset(at).unwrap_or(starts[at]), ends[at]));
    let lag = lags.fold(0, u64::saturating_add);
    io.status(|status| status.lag = Some(lag));
    Ok(())
}

pub(crate) fn reset(stored: Option<Json>) -> Result<Json> {
    let State { round, done, letters, .. } = State::read(stored)?;
    Ok(State { round, done, letters, is_reset: true, ..State::default() }.json())
}

pub(crate) async fn alter(io: &Io, job: &SinkJob, stored: Option<Json>, offsets: &[Offset]) -> Result<Json> {
    const FORM: &str = r#"{"partition": {"kafka_topic": "NAME", "kafka_partition": 0}, "offset": {"kafka_offset": 0}}"#;
    let wishes = offsets.iter().map(parse).collect::<Option<Vec<_>>>().filter(|wishes| !wishes.is_empty());
    let wishes = wishes.ok_or_else(|| Error::Fatal(format!("send a list of offsets, each in the form {FORM}")))?;
    let (mut state, topics) = (State::read(stored)?, find_topics(io, job, &Topics::new()).await?);
    let position = state.position();
    state.copied.clear();
    for (at, wish) in wishes {
        let place = match topics.get(&at.topic).filter(|topic| (0..topic.partitions).contains(&at.partition)) {
            Some(topic) => Some(Place::new(topic.id, within_log(io, &at, wish).await?)),
            None if wish.is_none() && position.offset(&at).is_some() => None,
            None => return Err(Error::Fatal(format!("the connector does not read {at}; name a partition of its topics"))),
        };
        state.lettered.remove(&key_of(&at));
        state.released.remove(&key_of(&at));
        state.edits.insert(key_of(&at), place);
    }
    Ok(state.json())
}

/// As in Connect, a number may be a string.
fn parse(Offset { partition, offset }: &Offset) -> Option<(TopicPartition, Option<i64>)> {
    let number = |value: &Json| value.as_i64().or_else(|| value.as_str()?.parse().ok());
    let at =
        TopicPartition::new(&partition["kafka_topic"].as_str()?.into(), number(&partition["kafka_partition"])?.try_into().ok()?);
    Some((at, if offset.is_null() { None } else { Some(number(&offset["kafka_offset"])?) }))
}

async fn within_log(io: &Io, at: &TopicPartition, wish: Option<i64>) -> Result<i64> {
    let (start, end) = (bound(io, at, EARLIEST).await?, bound(io, at, LATEST).await?);
    let offset = Some(wish.unwrap_or(start)).filter(|offset| (start..=end).contains(offset));
    offset.ok_or_else(|| Error::Fatal(format!("choose an offset from {start} to {end} for {at}")))
}

pub(crate) async fn order_replay(io: &Io, job: &SinkJob, store: &mut OffsetStore) -> Result<u64> {
    let Some(letters) = &job.dead_letters else {
        return Err(Error::Fatal(format!(
            "the connector keeps no dead letters; set errors.tolerance=all and {DEAD_LETTER_TOPIC}"
        )));
    };
    io.check_right(&letters.topic, Access::Read).await?;
    let mut state = State::read(store.take_over().await?)?;
    if state.is_reset {
        return Ok(0);
    }
    let (at, id) = (letters.partition(), letters.open(io).await?);
    let start = letters.unreplayed(io, &id, &state.position()).await?.offset;
    let (range, mut count) = (start..high_watermark(io, &at).await?, 0);
    scan(io, &at, range, &mut |found| {
        if dead_letter::unwrap(io, found).is_some() {
            state.replay_end = Some(Place::new(&id, found.offset + 1));
            count += 1;
        }
        Flow::More
    })
    .await?;
    let missing = state.letters.wrapping_sub(state.position().passed_letters).wrapping_sub(count).cast_signed();
    let expired = missing.saturating_sub(std::mem::replace(&mut state.missing_letters, missing));
    store.commit(&state.json()).await?;
    if expired > 0 {
        return Err(Error::Fatal(format!(
            "topic {} has lost {expired} of the dead letters before a replay, so raise its retention; the connector now replays \
             the other {count}; to deliver the lost records, write them again, or empty the target and run \
             `ottla connect reset {}`",
            letters.topic,
            io.names().connector
        )));
    }
    Ok(count)
}
