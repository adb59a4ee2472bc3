//! The sink loop: find the position, replay dead letters if a user has asked for it, and then deliver round after round.

use super::checkpoint::{Place, REPLAY_KEY, State};
use super::delivery::Delivery;
use super::inputs::{Inputs, Round, find_topics};
use super::resume::Resume;
use super::{Keeping, compaction, dead_letter, notices};
use crate::offset_store::OffsetStore;
use crate::options::{DeadLetters, SinkJob};
use crate::partitions::{Topics, high_watermark, scan};
use crate::{Access, Error, Io, Result, outage};
use ottla_client_core::{Flow, Found};
use std::collections::BTreeSet;
use std::time::Duration;

/// The task looks for new topics and partitions, and for its checkpoint, so often. Without any topic, it looks after each read.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);

/// One attempt. `Ok` asks for another one, because the topics have changed.
pub(crate) async fn run(io: &Io, job: &SinkJob, store: &mut OffsetStore) -> Result<()> {
    let mut state = State::read(store.take_over().await?)?;
    let topics = &find_topics(io, job, &Topics::new()).await?;
    let mut sink = job.connector.open(io).await?;
    let in_target = sink.checkpoint().await?;
    let mut position = Resume { io, job, state: &state, topics }.position(in_target.as_deref(), store).await?;
    if state.is_reset {
        position.passed_letters = state.letters;
    }
    if let Some(letters) = &job.dead_letters {
        let id = letters.open(io).await?;
        // After a reset, the originals of all dead letters come again.
        let place = if state.is_reset {
            Place::new(id, high_watermark(io, &letters.partition()).await?)
        } else {
            letters.unreplayed(io, &id, &position).await?
        };
        if state.letters > 0 {
            letters.warn_of_expiry(io, place.offset).await?;
        }
        position.places.insert(REPLAY_KEY.to_owned(), place);
        letters.release_passed(io, &position, &mut state).await?;
        letters.recall(io, &position, &mut state).await?;
    }
    let (pipeline, claims) = (job.pipeline.clone(), BTreeSet::new());
    let mut delivery = Delivery { io, job, topics, store, sink, pipeline, state, position, in_target, claims };
    delivery.begin().await?;
    let missing = job.topics.iter().find(|topic| !topics.contains_key(topic.as_str()));
    let activity = missing.map(|topic| format!("waits for topic {topic}, which does not exist"));
    let activity = activity.or_else(|| topics.is_empty().then(|| "waits for a topic that matches topics.regex".to_owned()));
    io.status(|status| status.activity.clone_from(&activity));
    if let Some(letters) = &job.dead_letters {
        replay(&mut delivery, letters).await?;
    }
    let ended = follow(&mut delivery).await;
    if ended == Err(Error::Stopped) {
        delivery.settle().await?;
    }
    ended
}

async fn replay(delivery: &mut Delivery<'_>, letters: &DeadLetters) -> Result<()> {
    let (io, start) = (delivery.io, delivery.position.places[REPLAY_KEY].clone());
    // The order stays in the state, so a target that falls back gets these letters again.
    let end = delivery.state.replay_end.as_ref().filter(|end| end.topic_id == start.topic_id).map_or(0, |end| end.offset);
    let (key, mut next) = (REPLAY_KEY.into(), start.offset);
    while next < end {
        io.status(|status| (status.is_open, status.is_replaying) = (true, true));
        io.check_right(&letters.topic, Access::Read).await?;
        let mut round = Round::default();
        let mut take = |found: &Found<'_>| {
            dead_letter::unwrap(io, found).map_or(Flow::More, |original| round.add(&key, found.offset, Some(original)))
        };
        next = scan(io, &letters.partition(), next..end, &mut take).await?;
        round.add(&key, next - 1, None);
        delivery.deliver(round).await?;
        delivery.settle().await?;
    }
    Ok(())
}

async fn follow(delivery: &mut Delivery<'_>) -> Result<()> {
    let (io, job, topics) = (delivery.io, delivery.job, delivery.topics);
    let lost_topic = notices::lost_topic(delivery)?;
    let (mut inputs, mut refreshed) = (Inputs::new(topics, &delivery.position, io.now_ms()), io.now());
    loop {
        io.status(|status| (status.is_open, status.is_replaying) = (true, delivery.awaits_originals()));
        if job.connector.deletes_by_key() {
            let is_unsettled = delivery.state.done.as_ref() != Some(&delivery.position);
            inputs.stamp(&mut delivery.position, is_unsettled || io.is_stopping());
        }
        io.check_stop()?;
        let round = inputs.read(io).await?;
        if job.connector.deletes_by_key() {
            compaction::check(delivery, &round.gaps).await?;
        }
        let has_records = round.items.iter().any(|item| item.original.is_some());
        let is_idle = round.items.is_empty();
        if is_idle {
            delivery.settle().await?;
        } else {
            let lag = inputs.lag().map(|lag| lag.saturating_add(round.items.len() as u64));
            io.status(|status| status.lag = lag.or(status.lag));
            delivery.deliver(round).await?;
        }
        io.status(|status| status.lag = inputs.lag().or(status.lag));
        match inputs.outage().or_else(|| lost_topic.clone()) {
            Some(cause) => outage::note(io, &cause),
            None if has_records || inputs.lag() == Some(0) => outage::end(io),
            None => {}
        }
        if topics.is_empty() || io.now() >= refreshed + REFRESH_INTERVAL {
            if find_topics(io, job, topics).await? != *topics {
                return Ok(());
            }
            if job.connector.keeping() != Keeping::Nowhere && delivery.sink.checkpoint().await? != delivery.in_target {
                return Err(Error::Outage("the connector's offsets in the target have changed".to_owned()));
            }
            if is_idle {
                delivery.check_group().await?
            } else {
                delivery.settle().await?
            }
            refreshed = io.now();
        }
    }
}
