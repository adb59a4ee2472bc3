//! DescribeShareGroupOffsets: the start offsets of share groups (KIP-932), and their lag (KIP-1226).
//!
//! The lag is the number of unfinished offsets. Only the partitions' leaders know where their logs end, so the broker asks them
//! after the coordinator has answered.

use super::SHARE_COUNTS;
use super::questions::{Answers, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use super::share_offsets::{outcome, question};
use super::{TopicKey, View};
use crate::coordinator::group::{ProgressAction, ProgressByLog};
use crate::ids::LogId;
use crate::protocol::messages::describe_share_group_offsets::{Request, Response, request, response};
use crate::protocol::{ErrorCode, Uuid};
use crate::security::{Operation, ResourceType};
use crate::share::{Progress, Standing};
use crate::sorted::SortedMap;

/// A response that lacks the lags.
#[derive(Debug, Default)]
pub(crate) struct OffsetsReport {
    pub(crate) response: Response,
    /// The entries that wait for the end of each log.
    pub(crate) open: SortedMap<LogId, Vec<OpenLag>>,
}

#[derive(Debug)]
pub(crate) struct OpenLag {
    /// The positions of its group, topic and partition in the response.
    place: [usize; 3],
    delivered_end: i64,
    unfinished: i64,
    /// Whether an administrator has set the start. As in Kafka, a start beyond the end of the log then has a negative lag.
    is_reset: bool,
}

/// Asks the coordinator of each group.
pub(crate) fn questions(view: &View<'_>, request: &Request) -> Questions {
    let questions = for_each(&request.groups, |asked| {
        // The audit log must not report a denial for a group that does not exist.
        let view = if asked.group_id == SHARE_COUNTS { &View { client: None, ..*view } } else { view };
        to_group(view, &asked.group_id, question(&asked.group_id, ProgressAction::List))
    });
    refuse_repeated(questions, request.groups.iter().map(|asked| &asked.group_id))
}

/// Answers the client in version 0, which has no lag.
pub(crate) fn respond(view: &View<'_>, request: &Request, answers: Answers) -> Response {
    OffsetsReport::new(view, request, answers).response
}

impl OffsetsReport {
    pub(crate) fn new(view: &View<'_>, request: &Request, answers: Answers) -> OffsetsReport {
        let has_counts = request.groups.iter().any(|asked| asked.group_id == SHARE_COUNTS);
        let mut report = OffsetsReport::default();
        for (asked, answer) in with_answers(&request.groups, answers).filter(|(asked, _)| asked.group_id != SHARE_COUNTS) {
            let mut group = response::Groups { group_id: asked.group_id.clone(), ..Default::default() };
            match answer.map(expect::<ProgressByLog>) {
                Ok(states) => {
                    let topics = asked.topics.clone().unwrap_or_else(|| all_topics(view, &states));
                    group.topics =
                        topics.into_iter().enumerate().map(|topic| report.topic(view, topic, &states, has_counts)).collect();
                }
                Err(error) => group.error_code = error.code(),
            }
            report.response.groups.push(group);
        }
        report
    }

    fn topic(
        &mut self,
        view: &View<'_>,
        (position, asked): (usize, request::Topics),
        states: &ProgressByLog,
        has_counts: bool,
    ) -> response::Topics {
        let topic = view.topic(TopicKey::Name(&asked.topic_name));
        let (error_code, error_message) = outcome(topic.err().filter(|error| *error == ErrorCode::TopicAuthorizationFailed));
        let unknown = response::Partitions { start_offset: -1, error_code, error_message, ..Default::default() };
        let start = |progress: &Progress| progress.late_start.filter(|_| !has_counts).unwrap_or_else(|| progress.start());
        let (mut partitions, mut seen) = (Vec::new(), crate::sorted::SortedSet::new());
        for partition_index in asked.partitions.into_iter().filter(|number| seen.insert(*number)) {
            let mut entry = response::Partitions { partition_index, ..unknown.clone() };
            let stored = topic.ok().and_then(|topic| states.get_key_value(&topic.partition(partition_index)?.log_id));
            if let Some((log_id, progress)) = stored.filter(|(_, progress)| start(progress) != -1) {
                (entry.start_offset, entry.leader_epoch) = (start(progress), progress.leader_epoch.max(0));
                let locked = progress.count(|standing| standing == Standing::Locked);
                entry.error_message = has_counts.then(|| format!("locked={locked} dead={}", progress.dead).into());
                let place = [self.response.groups.len(), position, partitions.len()];
                let lag = OpenLag {
                    place,
                    delivered_end: progress.end,
                    unfinished: progress.count(|_| true),
                    is_reset: progress.leader_epoch < 0,
                };
                self.open.entry(*log_id).or_default().push(lag);
            }
            partitions.push(entry);
        }
        response::Topics { topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id.into()), topic_name: asked.topic_name, partitions }
    }

    /// Takes the high watermark of a log. Without one, the lag stays unknown.
    pub(crate) fn settle(&mut self, log_id: LogId, end: Option<i64>) {
        for OpenLag { place: [group, topic, partition], delivered_end, unfinished, is_reset } in
            self.open.remove(&log_id).unwrap_or_default()
        {
            // A deposed leader may report an end that the group has passed.
            let end = end.map(|end| if is_reset { end } else { end.max(delivered_end) });
            let lag = end.map_or(-1, |end| end.saturating_sub(delivered_end).saturating_add(unfinished));
            self.response.groups[group].topics[topic].partitions[partition].lag = lag;
        }
    }
}

/// The partitions of a group in the topics that the client may see.
fn all_topics(view: &View<'_>, states: &ProgressByLog) -> Vec<request::Topics> {
    let mut topics: SortedMap<&str, Vec<i32>> = SortedMap::new();
    for (id, partition) in states.keys().filter_map(|log_id| view.cluster.partition_of(*log_id)) {
        if let Some(topic) = view.cluster.topic_by_id(id) {
            topics.entry(&topic.name).or_default().push(partition);
        }
    }
    let visible = topics.into_iter().filter(|(name, _)| view.may(Operation::Describe, ResourceType::Topic, name));
    visible.map(|(name, partitions)| request::Topics { topic_name: name.into(), partitions }).collect()
}
