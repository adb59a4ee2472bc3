//! The source loop: read, commit the records with the position, and only then confirm it to the database.

use super::batch::{Batch, Summary};
use super::offsets::State;
use super::outputs::{Outputs, acceptance};
use crate::limits::BATCH_RECORDS_MAX;
use crate::offset_store::OffsetStore;
use crate::options::SourceJob;
use crate::partitions::Topics;
use crate::{Error, Io, Mutant, Result, outage};
use serde_json::json;
use std::time::Duration;

/// A small batch takes at least this time, so that a steady trickle does not cost a transaction for each record.
const SMALL_BATCH_TIME: Duration = Duration::from_millis(50);
const SMALL_BATCH_RECORDS: usize = BATCH_RECORDS_MAX / 20;
/// The task looks for added partitions and replaced topics so often.
const REFRESH_INTERVAL: Duration = Duration::from_secs(5);
/// A source without records counts as healthy when it has been open for this time.
const PROBATION: Duration = Duration::from_secs(2);
/// An error after a longer time is a new one.
const RELAPSE_TIME: Duration = Duration::from_secs(15 * 60);

/// One attempt. It ends only with an error.
///
/// `lasted` is how long a retry without records was open. The next one must outlast it, or a late error would look new each time.
pub(crate) async fn run(io: &Io, job: &SourceJob, store: &mut OffsetStore, lasted: &mut Duration) -> Result<()> {
    let (probation, mut is_retry) = (PROBATION + std::mem::take(lasted) * 5 / 4, false);
    io.status(|status| is_retry = status.outage.is_some());
    let State { position: stored, topic_ids, offsets_topic_id: stored_id } = State::read(store.take_over().await?)?;
    let own_id = store.topic_id().await?;
    if stored_id.is_some() && stored_id != own_id {
        return Err(restored_alone(io));
    }
    let mut committed = stored.clone().unwrap_or_default();
    let mut source = job.connector.open(io, stored).await?;
    io.status(|status| status.is_open = true);
    let (mut pipeline, mut outputs) = (job.pipeline.clone(), Outputs { topics: Topics::new(), ids: topic_ids });
    let (opened, mut refreshed) = (io.now(), io.now());
    loop {
        io.check_stop()?;
        let began = io.now();
        if began >= refreshed + REFRESH_INTERVAL {
            outputs.refresh(io).await?;
            refreshed = io.now();
        }
        let mut batch = Batch::new(io, job, &mut pipeline, &mut outputs, &mut store.producer);
        source.read(&mut batch).await?;
        let (is_full, position) = (batch.is_full(), source.position());
        let summary = batch.finish().await?;
        if io.has(Mutant::ConfirmBeforeCommit) {
            source.confirm().await?;
        }
        if summary.records > 0 || position != committed {
            let (topic_ids, offsets_topic_id) = (outputs.ids.clone(), own_id.clone());
            store.commit(&json!(State { position: Some(position.clone()), topic_ids, offsets_topic_id })).await?;
            committed = position;
            count(io, &summary);
        }
        source.confirm().await?;
        let age = io.now().saturating_sub(opened);
        is_retry &= summary.records == 0 && age < RELAPSE_TIME;
        *lasted = if is_retry { age } else { Duration::ZERO };
        if summary.records > 0 || age >= probation {
            outage::end(io);
        }
        if !is_full && summary.records < SMALL_BATCH_RECORDS {
            io.sleep((began + SMALL_BATCH_TIME).saturating_sub(io.now())).await?;
        }
    }
}

fn restored_alone(io: &Io) -> Error {
    Error::Fatal(format!(
        "the topic with the connector's position was restored alone, so records since the backup would come twice; to accept \
         that, {}, or send a later one; `ottla connect reset {}` writes all again",
        acceptance(io),
        io.names().connector
    ))
}

fn count(io: &Io, summary: &Summary) {
    let now_ms = io.now_ms();
    io.status(|status| {
        status.count_batch(&summary.counters, now_ms);
        summary.topics.iter().for_each(|topic| status.add_topic(topic));
    });
}
