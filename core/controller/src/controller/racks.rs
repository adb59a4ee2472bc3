//! The controller refuses each change after which a partition would be in fewer racks than its `min.insync.racks`.

use super::config_resource::ConfigResource;
use super::plan_cluster::not_finalized;
use super::request::Refusal;
use super::state::{ClusterState, TopicState};
use crate::config::{LEADER_RACK, MIN_INSYNC_RACKS, TOPIC_BALANCER, Values, racks_min};
use crate::ids::{BrokerId, LogId};
use crate::protocol::ErrorCode;
use ottla_base::levels::SITES_LEVEL;

impl ClusterState {
    /// The rack of a broker.
    #[must_use]
    pub fn rack_of(&self, broker: BrokerId) -> Option<&str> {
        self.broker(broker)?.registration.rack.as_deref()
    }

    /// Whether one of several racks may have a majority of the controllers.
    #[doc(hidden)]
    pub fn can_one_rack_decide(&self) -> bool {
        let mut racks = self.brokers().filter_map(|broker| broker.registration.rack.as_deref());
        let has_several = racks.next().is_some_and(|first| racks.any(|rack| rack != first));
        has_several
            && self.assignment(LogId::CONTROLLER).is_some_and(|controllers| {
                let racks = || controllers.members.voters().map(|voter| self.rack_of(voter));
                let (_, fullest) = super::outage::spread(racks().flatten());
                2 * (fullest + racks().filter(Option::is_none).count()) > racks().count()
            })
    }

    /// In how many racks these brokers are. One without a rack may be in any of them, and adds none.
    pub fn racks_among(&self, brokers: impl IntoIterator<Item = BrokerId>) -> usize {
        super::outage::spread(brokers.into_iter().filter_map(|broker| self.rack_of(broker))).0.max(1)
    }

    /// The `min.insync.racks` of a topic with these overrides.
    #[must_use]
    pub fn racks_min(&self, overrides: &Values) -> usize {
        racks_min(overrides, self.configs(&ConfigResource::AllBrokers))
    }
}

/// Checks the replicas that a partition of this topic is to have.
pub(super) fn check_spread(state: &ClusterState, topic: &str, replicas: &[BrokerId], min: usize) -> Result<(), Refusal> {
    if min <= 1 || state.racks_among(replicas.iter().copied()) >= min {
        return Ok(());
    }
    let ids = Vec::from_iter(replicas.iter().map(|broker| broker.0));
    let message = format!(
        "{MIN_INSYNC_RACKS}={min} needs more racks than a partition of {topic} has on the brokers {ids:?}. Set broker.rack, give \
         the topic replicas in sync in more racks (`ottla cluster balance`), or give it a lower value."
    );
    Err(Refusal::new(ErrorCode::InvalidConfig, message))
}

/// Checks a topic whose `min.insync.racks` becomes `min`.
pub(super) fn check_demand(state: &ClusterState, topic: &TopicState, min: usize) -> Result<(), Refusal> {
    let partitions = topic.partitions.iter().take(if min > state.racks_min(&topic.configs) { usize::MAX } else { 0 });
    partitions.filter_map(|it| state.assignment(it.log_id)).try_for_each(|it| {
        check_spread(state, &topic.name, &it.target, min)?;
        check_spread(state, &topic.name, &Vec::from_iter(it.members.settled_voters()), min)?;
        let Some(BrokerId(away)) = it.members.voters().find(|voter| !state.is_live(*voter)) else { return Ok(()) };
        let message = format!(
            "Broker {away} is away, and might go on to lead {} without {MIN_INSYNC_RACKS}={min}. Start or drain it first.",
            topic.name
        );
        Err(Refusal::new(ErrorCode::InvalidConfig, message))
    })
}

/// Whether a partition needs the vote of this broker for its racks. Its leader may not have heard of the setting yet.
pub(super) fn needs_vote(state: &ClusterState, log_id: LogId, broker: BrokerId) -> bool {
    state.place_of(log_id).zip(state.assignment(log_id)).is_some_and(|((topic, ..), known)| {
        let others = state.racks_among(known.members.voters().filter(|voter| *voter != broker));
        others < state.racks_min(&topic.configs).min(state.racks_among(known.members.settled_voters()))
    })
}

/// Checks the new settings of a topic, or of all brokers. Earlier releases would ignore them.
pub(super) fn check_settings(state: &ClusterState, before: &Values, after: &Values) -> Result<(), Refusal> {
    let new = |name: &str| after.get(name).filter(|value| before.get(name) != Some(value));
    if state.level() < SITES_LEVEL && [MIN_INSYNC_RACKS, LEADER_RACK, TOPIC_BALANCER].into_iter().any(|name| new(name).is_some())
    {
        return Err(not_finalized(ErrorCode::InvalidConfig));
    }

    match new(LEADER_RACK).filter(|rack| !state.brokers().any(|broker| broker.registration.rack.as_ref() == Some(rack))) {
        Some(rack) => {
            Err(Refusal::new(ErrorCode::InvalidConfig, format!("{LEADER_RACK}: no broker has the broker.rack {rack:?}.")))
        }
        None => Ok(()),
    }
}
