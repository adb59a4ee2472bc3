//! Makes a member with the consumer protocol a thread of a Streams application (KIP-1071).
//!
//! Each topic is a subtopology of the same name, so an active task is a partition. This file only translates the heartbeats and
//! their answers, and keeps the standby tasks. Each topic is its own changelog, so the tasks have state and need no further topic.

use super::Member;
use crate::check::breach::Breach;
use crate::check::tasks::topic_id;
use crate::client::Shared;
use crate::wire::decoded;
use bytes::Bytes;
use ottla_core::ids::TopicPartition;
use ottla_core::protocol::messages::consumer_group_heartbeat as consumer;
use ottla_core::protocol::messages::streams_group_heartbeat::{Request, request};
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::sorted::SortedSet;

/// The part of a member that only the setting `members.streams` needs.
#[derive(Debug, Default)]
pub(super) struct StreamThread {
    standby: Vec<request::StandbyTasks>,
    /// The active tasks in its last heartbeat, if that named any.
    reported: Option<SortedSet<TopicPartition>>,
}

impl Member {
    /// The heartbeat of a thread that says the same as this one of a consumer. `None`: the member is a consumer.
    pub(super) fn streams_request(&mut self, shared: &Shared, sent: &consumer::Request) -> Option<Request> {
        let (thread, assigned) = (self.thread.as_mut()?, &self.consumer.as_ref()?.assigned);
        let (joins, reports) = (sent.member_epoch == 0, sent.topic_partitions.is_some());
        if joins {
            thread.standby.clear();
        }
        let partitions =
            assigned.iter().map(|key| TopicPartition { topic: shared.lives.get(key.life).id, partition: key.partition });
        thread.reported = reports.then(|| partitions.collect());
        let active = assigned.iter().map(|key| request::ActiveTasks {
            subtopology_id: Text::from(&shared.plan(*key).name),
            partitions: vec![key.partition],
        });
        let subtopologies = self.plan.topics.iter().map(|topic| subtopology(Text::from(&shared.topics[*topic].name)));
        Some(Request {
            group_id: sent.group_id.clone(),
            member_id: sent.member_id.clone(),
            member_epoch: sent.member_epoch,
            rebalance_timeout_ms: sent.rebalance_timeout_ms,
            topology: joins.then(|| request::Topology { epoch: 0, subtopologies: subtopologies.collect() }),
            process_id: joins.then(|| format!("process-{}", self.who % 2).into()),
            active_tasks: reports.then(|| active.collect()),
            standby_tasks: reports.then(|| thread.standby.clone()),
            warmup_tasks: reports.then(Vec::new),
            ..Request::default()
        })
    }

    /// The answer to a heartbeat of either kind, as a consumer would get it.
    pub(super) fn heartbeat_response(
        &mut self,
        shared: &mut Shared,
        version: i16,
        frame: Bytes,
    ) -> Result<consumer::Response, Breach> {
        let Some(thread) = &mut self.thread else { return decoded::<consumer::Request>(frame, version) };
        let response = decoded::<Request>(frame, 0)?;
        if let Some(reported) = thread.reported.take().filter(|_| response.member_epoch > 0 && response.active_tasks.is_none()) {
            // An answer without tasks confirms those of the heartbeat.
            shared.groups.holders.told(&Text::from(&self.plan.group), &response.member_id, response.member_epoch, reported);
        }
        if let Some(standby) = response.standby_tasks {
            shared.counters.standby_assignments += u64::from(!standby.is_empty());
            let standby = standby
                .into_iter()
                .map(|one| request::StandbyTasks { subtopology_id: one.subtopology_id, partitions: one.partitions });
            thread.standby = standby.collect();
        }
        let topics: Option<Option<Vec<_>>> = response.active_tasks.map(|active| {
            let topics = active.into_iter().map(|one| {
                let topic_id = topic_id(&one.subtopology_id, &shared.lives, &shared.topics)?;
                Some(consumer::response::TopicPartitions { topic_id, partitions: one.partitions })
            });
            topics.collect()
        });
        if topics == Some(None) {
            // No client has seen the topic yet. The next heartbeat reports other tasks, and gets these again.
            (self.is_stale, self.troubled_at) = (true, shared.now);
        }
        // A new cluster finalizes its level a moment after its start.
        let is_early = response.error_code == ErrorCode::UnsupportedVersion.code();
        Ok(consumer::Response {
            error_code: if is_early { ErrorCode::CoordinatorNotAvailable.code() } else { response.error_code },
            member_epoch: response.member_epoch,
            heartbeat_interval_ms: response.heartbeat_interval_ms,
            assignment: topics.flatten().map(|topic_partitions| consumer::response::Assignment { topic_partitions }),
            ..consumer::Response::default()
        })
    }
}

fn subtopology(name: Text) -> request::Subtopologies {
    request::Subtopologies {
        subtopology_id: name.clone(),
        source_topics: vec![name.clone()],
        state_changelog_topics: vec![request::StateChangelogTopics { name, ..Default::default() }],
        ..Default::default()
    }
}
