//! Translates a change of the cluster metadata into actions for this broker.

use super::Controller;
use crate::config::TopicSettings;
use crate::controller::config_resource::ConfigResource;
use crate::controller::output::ClusterChange;
use crate::controller::state::{Change, TopicState};
use crate::ids::{LeaderEpoch, LogId};
use crate::limits::GROUP_LABEL_BYTES_MAX;
use std::sync::Arc;

impl Controller {
    pub(super) fn translate(&self, change: Change, changes: &mut Vec<ClusterChange>) {
        let me = self.registration.id;
        match change {
            Change::Ignored | Change::Quiet => {}
            Change::Begun(birth) => changes.push(ClusterChange::ClusterBegun(birth)),
            Change::Finalized => changes.push(ClusterChange::Finalized),
            Change::Profiles => changes.push(ClusterChange::ProfilesChanged),
            Change::Assigned(logs) => changes.extend(logs.into_iter().filter_map(|log_id| self.assigned(log_id, None))),
            Change::Broker(broker) => {
                changes.push(ClusterChange::BrokerChanged { broker });
                changes.extend(self.lost_epoch_max().filter(|_| broker == me).map(|epoch| ClusterChange::LostEpochMax { epoch }));
            }
            Change::TopicCreated(id) => {
                let topic = self.state.topic_by_id(id).expect("it was just created");
                self.assign_replicas(topic, 0, changes);
            }
            Change::PartitionsAdded { topic, first } => {
                let topic = self.state.topic_by_id(topic).expect("it was just grown");
                self.assign_replicas(topic, first, changes);
            }
            Change::TopicConfigs(id) => {
                self.tell_settings(self.state.topic_by_id(id).expect("it was just changed"), changes);
            }
            Change::Configs(ConfigResource::Broker(broker)) if broker != me => {}
            Change::Configs(ConfigResource::Broker(_) | ConfigResource::AllBrokers) => {
                for topic in self.state.topics() {
                    self.tell_settings(topic, changes);
                }
            }
            Change::Configs(ConfigResource::ClientMetrics(_) | ConfigResource::Group(_)) => {}
            Change::TopicDeleted(topic) => {
                let own = topic.partitions.iter().filter(|partition| partition.replicas.contains(&me));
                changes.extend(own.map(|partition| ClusterChange::ReplicaRemoved { log_id: partition.log_id }));
                let logs = topic.partitions.iter().map(|partition| partition.log_id).collect();
                changes.push(ClusterChange::TopicDeleted { topic: topic.id, logs });
            }
        }
    }

    /// Reports the settings of a topic for each of its replicas on this broker, because they may have changed.
    fn tell_settings(&self, topic: &TopicState, changes: &mut Vec<ClusterChange>) {
        let mut own = topic.partitions.iter().filter(|partition| partition.replicas.contains(&self.registration.id)).peekable();
        if own.peek().is_some() {
            let settings = Arc::new(self.topic_settings(topic));
            changes.extend(own.map(|p| ClusterChange::SettingsChanged { log_id: p.log_id, settings: settings.clone() }));
        }
    }

    /// The highest leader epoch in the data folders that this broker lost; `None` until the controller knows of the present one.
    fn lost_epoch_max(&self) -> Option<LeaderEpoch> {
        let known = self.state.broker(self.registration.id)?;
        (known.registration.directory == self.registration.directory).then_some(known.lost_epoch_max)
    }

    /// What the present assignment of a log means for this broker. A caller that knows the topic's settings saves their look-up.
    #[must_use]
    pub fn assigned(&self, log_id: LogId, settings: Option<&Arc<TopicSettings>>) -> Option<ClusterChange> {
        let (me, assignment) = (self.registration.id, self.state.assignment(log_id)?);
        let members = assignment.members.clone();
        let Some((topic, number, _)) = self.state.place_of(log_id) else {
            return Some(ClusterChange::ControllersChanged(members));
        };
        let Some(own) = members.get(me) else { return Some(ClusterChange::ReplicaElsewhere { log_id, epoch: members.epoch }) };
        Some(ClusterChange::ReplicaAssigned {
            log_id,
            topic: topic.id,
            partition: number,
            label: label(&topic.name, number),
            factor: assignment.factor(),
            preferred: members.epoch == 0 && assignment.target.first() == Some(&me),
            is_forgotten: u128::from(own.folder) != self.registration.directory,
            members,
            earlier_epoch_max: topic.earlier_epoch_max,
            settings: settings.cloned().unwrap_or_else(|| Arc::new(self.topic_settings(topic))),
        })
    }

    /// The partitions from `first` on are new.
    fn assign_replicas(&self, topic: &TopicState, first: usize, changes: &mut Vec<ClusterChange>) {
        let me = self.registration.id;
        let own = topic.partitions.iter().skip(first).filter(|partition| partition.replicas.contains(&me));
        let mut settings = None;
        for partition in own {
            let settings = settings.get_or_insert_with(|| Arc::new(self.topic_settings(topic)));
            changes.extend(self.assigned(partition.log_id, Some(settings)));
        }
        let logs = topic.partitions.iter().skip(first).map(|partition| partition.log_id).collect();
        changes.push(ClusterChange::PartitionsCreated { logs });
    }
}

/// The name of a partition in the names of folders. A long topic's name is cut.
#[doc(hidden)]
pub fn label(topic: &str, partition: i32) -> String {
    let number = partition.to_string();
    let room = GROUP_LABEL_BYTES_MAX - number.len() - 1;
    // Topic names are ASCII, so any byte is a place to cut.
    format!("{}-{number}", &topic[..topic.len().min(room)])
}
