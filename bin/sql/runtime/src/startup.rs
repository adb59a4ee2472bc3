//! [`Startup`]: fences the predecessor, restores the store, and finds the offsets at which the query goes on.
//!
//! The order matters: before the fence, the predecessor can still commit. And no broker's word on the end of the changelog is
//! enough, since a deposed leader names an old one. So the runner commits a barrier record, and restores up to its offset.

use crate::changelog::{BARRIER_KEY, Position, VERSION};
use crate::interruption::Interruption;
use crate::mutant::Mutant;
use crate::origin::Origin;
use crate::restore::Restore;
use crate::settings::{Job, Offsets};
use crate::store::Host;
use crate::topics::Topics;
use ottla_base::protocol::ErrorCode;
use ottla_base::record::Draft;
use ottla_client_core::offsets::Positions;
use ottla_client_core::{Failure, TopicPartition};
use std::collections::BTreeSet;
use std::task::{Poll, ready};

/// The steps before the first record.
#[derive(Debug)]
pub(crate) enum Startup {
    Fencing,
    CommittingBarrier,
    Restoring(Box<Restore>),
    ReadingOffsets,
}

impl Startup {
    /// Ready with the offsets of the inputs. A partition without one is read from its start.
    pub(crate) fn poll(&mut self, host: &mut Host<'_>, job: &mut Job, topics: &Topics) -> Poll<Result<Offsets, Interruption>> {
        let changelog_id = topics.info(&job.changelog.topic).id;
        loop {
            *self = match self {
                Startup::Fencing if job.mutation.is(Mutant::RestoreBeforeFence) => {
                    Startup::Restoring(Box::new(Restore::new(host, job.changelog.clone(), changelog_id, None)?))
                }
                Startup::Fencing => {
                    ready!(job.producer.poll_start(host.exchange)).map_err(refused_start)?;
                    let barrier = Draft { timestamp: host.now_ms, key: Some(BARRIER_KEY), value: Some(&[VERSION]), headers: &[] };
                    job.producer.add(job.changelog.clone(), &barrier)?;
                    Startup::CommittingBarrier
                }
                Startup::CommittingBarrier => {
                    ready!(job.producer.poll_commit(host.exchange))?;
                    let barrier = Some(last_changelog_offset(job)?);
                    Startup::Restoring(Box::new(Restore::new(host, job.changelog.clone(), changelog_id, barrier)?))
                }
                Startup::Restoring(restore) => ready!(restore.poll(host)).map(|()| Startup::ReadingOffsets)?,
                Startup::ReadingOffsets => {
                    let partitions = topics.inputs(&job.plan)?.into_iter().map(|(_, at)| at).collect();
                    let of_group = ready!(job.producer.poll_committed(host.exchange, &job.settings.name, &partitions))?;
                    return Poll::Ready(start_offsets(host, job, topics, partitions, &of_group));
                }
            };
        }
    }
}

/// The offset of the producer's last record in the changelog. It may be that of an earlier batch, which only makes a restore longer.
pub(crate) fn last_changelog_offset(job: &Job) -> Result<i64, Interruption> {
    let offset = job.producer.written().get(&job.changelog).and_then(|written| written.offset_last);
    offset.ok_or_else(|| Interruption::Retriable(format!("{}: the broker did not name the offset of a record", job.changelog)))
}

fn refused_start(failure: Failure) -> Interruption {
    let is_fenced = failure.is(ErrorCode::InvalidProducerEpoch) || failure.is(ErrorCode::InvalidProducerIdMapping);
    if is_fenced { Interruption::Fenced } else { failure.into() }
}

/// The changelog's positions count. A group's offset counts only if it is further, so that an operator can skip a record.
fn start_offsets(
    host: &mut Host<'_>,
    job: &Job,
    topics: &Topics,
    partitions: BTreeSet<TopicPartition>,
    of_group: &Positions,
) -> Result<Offsets, Interruption> {
    let (mut offsets, mut has_positions, mut lacks_start) = (Offsets::new(), false, false);
    for at in partitions {
        let stored = Position::read(host.store, &at)?;
        has_positions |= stored.is_some();
        if let Some(stored) = stored.filter(|stored| stored.topic_id != topics.info(&at.topic).id) {
            if stored.offset > 0 {
                check_new_input(job, &at, of_group)?;
            }
            host.warnings.add(&format!("{at} was deleted and created again, so the query reads it from its start"));
            continue;
        }
        lacks_start |= Position::implies_start(host.store, &at)? && Origin::of(&at, topics).start().read(host.store)?.is_none();
        let own = stored.map(|stored| stored.offset).or_else(|| job.settings.start_offsets.get(&at).copied());
        offsets.extend(own.max(of_group.get(&at).map(|committed| committed.offset)).map(|offset| (at, offset)));
    }
    if job.plan.has_state() && (lacks_start || (!has_positions && !of_group.is_empty())) {
        let topic = &job.changelog.topic;
        return Err(Interruption::Fatal(format!(
            "topic {topic} has lost the state of the query; drop the query and create it again"
        )));
    }
    Ok(offsets)
}

/// Fails if the query must not read a new topic of an input's name from its start. It may be a copy with the same records.
fn check_new_input(job: &Job, at: &TopicPartition, of_group: &Positions) -> Result<(), Interruption> {
    let why = format!("topic {} has another id than the one that the query has read, so its records could count twice", at.topic);
    if job.plan.has_state() {
        return Err(Interruption::Fatal(format!("{why}; drop the query and create it again")));
    }
    // The offsets of groups go with a deleted topic, but come along with a restore or an adoption.
    if of_group.get(at).is_some_and(|committed| committed.offset > 0) {
        let group = &job.settings.name;
        return Err(Interruption::Fatal(format!(
            "{why}; drop the query and create it again, or delete group {group} with --force to read them all"
        )));
    }
    Ok(())
}
