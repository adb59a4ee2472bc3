//! Gives internal topics three replicas as soon as the cluster has three brokers. A smaller cluster creates them with fewer. They do
//! not grow to two: with `min.insync.replicas=2`, the stop of either broker would then stop them.
//!
//! The brokers with a replica ask the controller for an ordinary reassignment. The controller can't decide that, because a node that
//! is only a controller often lacks the brokers' settings.
//!
//! A replication factor that somebody chose stays. The metadata does not say who chose it, so a partition grows only if its topic
//! has the default factor (`controller/internal_topics.rs`), and one of these holds:
//! - Its replicas have not changed since its creation.
//! - This broker has seen it with a replica on every broker, or moved as a whole within a small cluster. Nobody has lowered its
//!   factor since.

use super::Broker;
use crate::config::{Change, Edit};
use crate::controller::{
    ConfigChange, ConfigTarget, ControllerRequest, Reassignment, TopicState, topics_with_default_factor, with_further_replicas,
};
use crate::security::SCHEMAS_TOPIC;
use crate::time::Now;

/// Milliseconds between two looks. A request that was lost is repeated then.
const LOOK_MS: u16 = 1_000;
const IN_SYNC_MIN: &str = "min.insync.replicas";

impl Broker {
    /// Asks for the replicas that internal topics lack, if it is time.
    pub(super) fn grow_internal_topics(&mut self, now: Now) {
        if now.monotonic < self.control.growth_at {
            return;
        }
        self.control.growth_at = now.monotonic.plus_ms(LOOK_MS.into());
        let (cluster, partitions) = (self.local.controller.state(), &mut self.local.partitions);
        let brokers = cluster.brokers().filter(|known| cluster.is_broker(known.registration.id)).count();
        let mut requests = Vec::new();
        for (topic, factor) in topics_with_default_factor(cluster, &self.settings) {
            let mut targets = Vec::new();
            for (number, partition) in (0..).zip(&topic.partitions) {
                let (log_id, changed) = (partition.log_id, cluster.changed_assignment(partition.log_id));
                let Some(before) = partitions.get(log_id).map(|here| here.growing_from) else { continue };
                let present = changed.map_or(&partition.replicas, |known| &known.target);
                let count = present.len();
                let has_moved = changed.is_some_and(|known| known.members.list.iter().all(|member| member.since > 0));
                let is_capped = count >= brokers || has_moved && brokers < factor;
                let follows = changed.is_none() || is_capped || before.is_some_and(|from| usize::from(from) <= count);
                let growing_from = u8::try_from(count).ok().filter(|_| follows && count < factor);
                if growing_from != before
                    && let Some(here) = partitions.get_mut(log_id)
                {
                    here.growing_from = growing_from;
                }
                // A move that takes a replica away ends first.
                if growing_from.is_some() && brokers >= factor && *present == partition.replicas {
                    let target = with_further_replicas(cluster, log_id, present, factor);
                    targets.extend((target.len() == factor).then_some((number, Some(target))));
                }
            }
            if !targets.is_empty() {
                requests.push(next_request(topic, Reassignment { name: topic.name.clone(), targets }));
            }
        }
        // Before its registration, a broker's metadata may be old.
        if self.local.controller.is_registered() && self.local.controller.leader().is_some() && !self.is_stopping() {
            requests.into_iter().for_each(|request| self.local.controller.submit(now, request, None));
        }
    }
}

/// The registry's topic first gets the `min.insync.replicas` that a larger cluster would have given it.
fn next_request(topic: &TopicState, reassignment: Reassignment) -> ControllerRequest {
    let is_single = topic.partitions.iter().all(|partition| partition.replicas.len() == 1);
    if topic.name == SCHEMAS_TOPIC && is_single && topic.configs.get(IN_SYNC_MIN).is_some_and(|value| value == "1") {
        let change = Change::Edit(vec![(IN_SYNC_MIN.into(), Edit::Set("2".into()))]);
        let changes = vec![ConfigChange { target: ConfigTarget::Topic(reassignment.name), change }];
        return ControllerRequest::AlterConfigs { changes, validate_only: false };
    }
    ControllerRequest::planned_moves(vec![reassignment], true, LOOK_MS.into())
}
