//! Makes a consumer of a story an instance of a Streams application, with one thread (KIP-1071).
//!
//! Each topic is a subtopology of the same name, so a task has the name of its partition. Each subtopology has state, and the
//! coordinator creates its changelog topic.

use super::{Consumer, Partition, names};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::consumer_group_heartbeat as consumer;
use ottla_core::protocol::messages::streams_group_heartbeat::{Request, Response, request};
use ottla_core::sorted::SortedSet;

impl Consumer {
    /// A heartbeat with all tasks of the instance. The first one has the topology.
    pub(super) fn streams_heartbeat(&self, epoch: i32) -> Request {
        let subtopology = |topic: &String| {
            let name = format!("{}-{topic}-changelog", self.settings.group).into();
            request::Subtopologies {
                subtopology_id: topic.into(),
                source_topics: vec![topic.into()],
                state_changelog_topics: vec![request::StateChangelogTopics { name, ..Default::default() }],
                ..Default::default()
            }
        };
        let subtopologies = self.settings.topics.iter().map(subtopology).collect();
        let active =
            self.positions.keys().map(|(topic, n)| request::ActiveTasks { subtopology_id: topic.into(), partitions: vec![*n] });
        let standby =
            self.standby.iter().map(|(topic, n)| request::StandbyTasks { subtopology_id: topic.into(), partitions: vec![*n] });
        Request {
            group_id: Text::from(&self.settings.group),
            member_id: self.place().0,
            member_epoch: epoch,
            rebalance_timeout_ms: self.settings.poll_interval_ms,
            topology: (epoch == 0).then_some(request::Topology { epoch: 0, subtopologies }),
            process_id: Some(Text::from(&self.name)),
            active_tasks: Some(active.collect()),
            standby_tasks: Some(standby.collect()),
            warmup_tasks: Some(Vec::new()),
            ..Default::default()
        }
    }

    /// Takes the active tasks of an answer as a consumer takes partitions, and then the standby tasks.
    pub(super) fn heard_of_tasks(&mut self, now: u64, response: &Response) -> i16 {
        let id_of = |topic: &Text| {
            self.known.iter().find(|(_, all)| all.iter().any(|(name, _)| name == topic.as_str())).map(|(id, _)| *id)
        };
        let assignment = response.active_tasks.as_ref().map(|active| {
            let topics = active.iter().filter_map(|tasks| {
                Some(consumer::response::TopicPartitions {
                    topic_id: id_of(&tasks.subtopology_id)?,
                    partitions: tasks.partitions.clone(),
                })
            });
            consumer::response::Assignment { topic_partitions: topics.collect() }
        });
        let Response { error_code, member_epoch, heartbeat_interval_ms, .. } = *response;
        let code = self.heard(
            now,
            &consumer::Response { error_code, member_epoch, heartbeat_interval_ms, assignment, ..Default::default() },
        );
        if let Some(standby) = response.standby_tasks.as_ref().filter(|_| code == 0) {
            let standby: SortedSet<Partition> = standby
                .iter()
                .flat_map(|tasks| tasks.partitions.iter().map(|n| (tasks.subtopology_id.to_string(), *n)))
                .collect();
            if standby != self.standby {
                let all: Vec<Partition> = standby.iter().cloned().collect();
                let news = if all.is_empty() { "no standby".to_string() } else { format!("standby of {}", names(&all)) };
                self.news.push(format!("{}: {news}", self.name));
                (self.standby, self.changed_at, self.heartbeat_at) = (standby, now, now);
            }
        }
        code
    }
}
