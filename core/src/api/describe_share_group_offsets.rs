//! DescribeShareGroupOffsets: the start offsets of share groups (KIP-932), and their lag (KIP-1226).
//!
//! The lag is the number of unfinished offsets. Only the partitions' leaders know where their logs begin and end, so the broker
//! asks them after the coordinator has answered.

use super::SHARE_COUNTS;
use super::questions::{Answers, Questions, expect, for_each, refuse_repeated, to_group, with_answers};
use super::share_offsets::{outcome, question};
use super::{TopicKey, View};
use crate::config::share::{ShareSettings, Start};
use crate::controller::ConfigResource;
use crate::coordinator::group::{ProgressAction, ProgressByLog};
use crate::ids::LogId;
use crate::protocol::messages::describe_share_group_offsets::{Request, Response, request, response};
use crate::protocol::{ErrorCode, Uuid};
use crate::security::{Operation, ResourceType};
use crate::share::backlog::Backlog;
use crate::share::{Progress, Standing};
use crate::sorted::SortedMap;
use core::ops::Range;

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
    progress: Progress,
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

/// Answers the client without the help of leaders.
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
                    let states = with_known_starts(view, &asked.group_id, states);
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
        let (mut partitions, mut seen) = (Vec::new(), crate::sorted::SortedSet::new());
        for partition_index in asked.partitions.into_iter().filter(|number| seen.insert(*number)) {
            let mut entry = response::Partitions { partition_index, ..unknown.clone() };
            let stored = topic.ok().and_then(|topic| states.get_key_value(&topic.partition(partition_index)?.log_id));
            if let Some((log_id, progress)) = stored.filter(|(_, progress)| progress.end >= 0) {
                (entry.start_offset, entry.leader_epoch) = (progress.start(), progress.leader_epoch.max(0));
                let locked = progress.count(|standing| standing == Standing::Locked);
                entry.error_message = has_counts.then(|| format!("locked={locked} dead={}", progress.dead).into());
                let place = [self.response.groups.len(), position, partitions.len()];
                self.open.entry(*log_id).or_default().push(OpenLag { place, progress: progress.clone() });
            }
            partitions.push(entry);
        }
        response::Topics { topic_id: topic.map_or(Uuid::ZERO, |topic| topic.id.into()), topic_name: asked.topic_name, partitions }
    }

    /// Takes the offsets of a log. Without them, the lag stays unknown. So does that of a start beyond the end, because the group
    /// skips records there.
    pub(crate) fn settle(&mut self, log_id: LogId, log: Option<Range<i64>>) {
        for OpenLag { place: [group, topic, partition], progress } in self.open.remove(&log_id).unwrap_or_default() {
            let unknown = Backlog { start: progress.start(), lag: -1 };
            let known = log.as_ref().filter(|log| !progress.is_unchecked_reset() || progress.end <= log.end);
            let Backlog { start, lag } = known.map_or(unknown, |log| Backlog::of(&progress, log));
            let entry = &mut self.response.groups[group].topics[topic].partitions[partition];
            (entry.start_offset, entry.lag) = (start, lag);
        }
    }
}

/// A group that begins with the earliest record has its start before any member fetches.
fn with_known_starts(view: &View<'_>, group: &str, mut states: ProgressByLog) -> ProgressByLog {
    if ShareSettings::of(view.cluster.configs(&ConfigResource::Group(group.to_owned())), view.settings).start == Start::Earliest {
        states.values_mut().for_each(|progress| progress.end = progress.end.max(0));
    }
    states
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
