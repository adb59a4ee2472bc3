//! ShareFetch and ShareAcknowledge in one form: [`ShareRequest`] as it arrives, and [`ShareJob`] on its way to the answer.
//!
//! Source: KIP-932, and the answers of a real Kafka 4.3.1.

use super::{Endpoint, View};
use crate::controller::SHARE_LEVEL;
use crate::ids::{BrokerId, LogId, TopicPartition};
use crate::limits::SHARE_FETCH_PARTITIONS_MAX;
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::security::ResourceType;
use crate::share::Fault;
use crate::share::acknowledgement::WireBatch;
use crate::share::delivery::{Delivery, Demand};
use crate::share::sessions::{Member, TOO_MANY_PARTITIONS};
use crate::share::share_partition::SharePartition;
use crate::sorted::{SortedMap, SortedSet};

/// The length of a UUID with hyphens.
const MEMBER_ID_BYTES_MAX: usize = 36;
pub(super) const INVALID: Fault = (ErrorCode::InvalidRequest, "");

/// The partitions that a request names, each with its acknowledgements.
pub(crate) type Named = SortedMap<TopicPartition, Vec<WireBatch>>;

/// A request whose form is right.
#[derive(Debug, Default)]
pub(crate) struct ShareRequest {
    pub(crate) member: Member,
    pub(crate) epoch: i32,
    pub(crate) has_renewals: bool,
    pub(crate) named: Named,
    pub(crate) forgotten: Vec<TopicPartition>,
    /// `None` for ShareAcknowledge.
    pub(crate) demand: Option<Demand>,
    pub(crate) wait_ms: u64,
}

/// A request that waits for records, or for the coordinator.
#[derive(Debug, Default)]
pub(crate) struct ShareJob {
    pub(crate) member: Member,
    pub(crate) lock_ms: u64,
    pub(crate) demand: Demand,
    pub(crate) parts: SortedMap<TopicPartition, Part>,
    /// The logs in whose queues it has waited, in the order in which it prefers them.
    pub(crate) queues: Vec<LogId>,
    /// The number of `queues` that it has asked in turn.
    pub(crate) asked: usize,
    /// Whether it has waited for one of them in its turn.
    pub(crate) has_awaited_turn: bool,
    /// Whether the broker has dropped one of them. The fetch then ends as soon as it has asked the others.
    pub(crate) has_lost_partition: bool,
    /// In a step: whether the member's session has ended.
    pub(crate) has_lost_session: bool,
    /// Whether it has stopped waiting for records.
    pub(crate) is_due: bool,
    /// The revision that the coordinator has yet to store, for each log.
    pub(crate) unstored: SortedMap<LogId, u64>,
    /// Bytes of the reads under way that began for this request.
    pub(crate) read_bytes: u64,
    /// Whether a further read waits for the end of those.
    pub(crate) has_postponed_reads: bool,
}

/// A partition in the response.
#[derive(Debug, Default)]
pub(crate) struct Part {
    pub(crate) log_id: Option<LogId>,
    pub(crate) error: Option<Fault>,
    /// `None` without acknowledgements.
    pub(crate) acknowledged: Option<Result<(), Fault>>,
    /// The revision with the acknowledgements.
    pub(crate) acknowledged_in: u64,
    pub(crate) delivery: Delivery,
}

/// The sender of a request, if it may use its group.
pub(super) fn member(view: &View<'_>, group: Option<Text>, id: Option<Text>) -> Result<Member, Fault> {
    if view.cluster.level() < SHARE_LEVEL {
        return Err((ErrorCode::UnsupportedVersion, "Share groups need a complete upgrade: run `ottla cluster finalize`."));
    }
    let group = group.filter(|group| i16::try_from(group.len()).is_ok()).ok_or(INVALID)?;
    view.require(ResourceType::Group, &group).map_err(|error| (error, ""))?;
    Ok(Member { group, id: id.filter(|id| (1..=MEMBER_ID_BYTES_MAX).contains(&id.len())).ok_or(INVALID)? })
}

/// Adds a partition of a request. The acknowledgements of a repeated partition add up.
pub(super) fn name(
    named: &mut Named,
    topic: Uuid,
    partition: i32,
    batches: impl Iterator<Item = WireBatch>,
) -> Result<(), Fault> {
    named.entry(TopicPartition { topic: topic.into(), partition }).or_default().extend(batches);
    if named.len() > SHARE_FETCH_PARTITIONS_MAX { Err(TOO_MANY_PARTITIONS) } else { Ok(()) }
}

/// The [`Named`] partitions of a request, or a [`Fault`]. The two APIs have the same fields in different generated types.
macro_rules! named_partitions {
    ($topics:expr) => {
        $topics.into_iter().try_fold($crate::api::share_job::Named::new(), |mut named, topic| {
            for one in topic.partitions {
                let batches = one.acknowledgement_batches.into_iter();
                let batches = batches.map(|it| (it.first_offset, it.last_offset, it.acknowledge_types));
                $crate::api::share_job::name(&mut named, topic.topic_id, one.partition_index, batches)?;
            }
            Ok::<_, $crate::share::Fault>(named)
        })
    };
}

/// The response of the API with this module name. `$entry` builds the entry of a partition, as in [`ShareJob::entries`].
macro_rules! share_response {
    ($api:ident, $view:ident, $outcome:ident, $entry:expr) => {{
        use $crate::protocol::messages::$api as message;
        let (error_code, error_message) = $crate::api::share_job::error_fields($outcome.as_ref().err().copied());
        let job = $outcome.unwrap_or_default();
        let acquisition_lock_timeout_ms = job.lock_ms.try_into().unwrap_or(i32::MAX);
        let (topics, leaders) = job.entries($view, $entry);
        let topics = topics.into_iter().map(|(topic_id, partitions)| message::response::Responses { topic_id, partitions });
        let leaders = leaders.into_iter().map(|at| message::response::NodeEndpoints {
            node_id: at.broker.0,
            host: at.host.into(),
            port: at.port.into(),
            rack: at.rack.map(Into::into),
        });
        message::Response {
            throttle_time_ms: 0,
            error_code,
            error_message,
            acquisition_lock_timeout_ms,
            responses: topics.collect(),
            node_endpoints: leaders.collect(),
        }
    }};
}

pub(super) use {named_partitions, share_response};

/// The code and the message of an outcome.
pub(super) fn error_fields(fault: Option<Fault>) -> (i16, Option<Text>) {
    fault.map_or((0, None), |(error, message)| (error.code(), (!message.is_empty()).then(|| message.into())))
}

impl Part {
    /// Fails the acknowledgements, unless this revision has them.
    pub(crate) fn fail_unstored(&mut self, stored: u64, fault: Fault) {
        if core::mem::take(&mut self.acknowledged_in) > stored {
            self.acknowledged = Some(Err(fault));
        }
    }
}

impl ShareJob {
    /// The only log that may give it records now. `None`: any may.
    pub(crate) fn turn(&self) -> Option<LogId> {
        self.queues.get(self.asked).copied()
    }

    /// The entry of a partition in the response.
    pub(crate) fn part(&mut self, place: TopicPartition, log_id: LogId) -> &mut Part {
        self.parts.entry(place).or_insert_with(|| Part { log_id: Some(log_id), ..Part::default() })
    }

    /// The request with this number has changed a window. Its response waits until that revision is stored.
    pub(crate) fn await_revision(&mut self, number: u64, log_id: LogId, share: &mut SharePartition, revision: u64) {
        share.writers.insert(number);
        if revision > share.storage.revision {
            if let Some(earlier) = self.unstored.insert(log_id, revision) {
                share.unstored.remove(&(earlier, number));
            }
            share.unstored.insert((revision, number));
        }
    }

    /// The entries of the response by topic, and the leaders that they name (KIP-951). `entry` gets the partition's number, and
    /// the id and epoch of its leader.
    pub(super) fn entries<T>(
        self,
        view: &View<'_>,
        entry: impl Fn(i32, (i32, i32), Part) -> T,
    ) -> (SortedMap<Uuid, Vec<T>>, Vec<Endpoint>) {
        let (mut topics, mut leaders) = (SortedMap::<Uuid, Vec<T>>::new(), SortedSet::<BrokerId>::new());
        for (place, part) in self.parts {
            let mut faults = part.error.into_iter().chain(part.acknowledged.and_then(Result::err));
            let mut leader = (0, 0);
            if faults.any(|(error, _)| error == ErrorCode::NotLeaderOrFollower) {
                let hint = part.log_id.and_then(|log_id| view.hint(log_id));
                leaders.extend(hint.map(|(broker, _)| broker));
                leader = hint.map_or((-1, -1), |(broker, epoch)| (broker.0, epoch.0));
            }
            topics.entry(place.topic.into()).or_default().push(entry(place.partition, leader, part));
        }
        (topics, leaders.into_iter().filter_map(|leader| view.endpoint(leader)).collect())
    }
}
