//! Creates the internal topics of a streams group, with the rights and the quota of the member whose heartbeat found them missing.
//!
//! The heartbeat does not wait for the controller: the next one finds the topics, or asks for them again. So this broker tells the
//! application from its own metadata why the controller would refuse a topic.

use super::Broker;
use crate::api::ReplyTo;
use crate::controller::check_new_topic;
use crate::coordinator::group::StreamsAnswer;
use crate::security::{Operation, ResourceType};
use crate::time::Now;

impl Broker {
    /// As in Kafka, the broker creates no topic unless the client may create all.
    pub(super) fn create_streams_topics(&mut self, now: Now, reply: ReplyTo, answer: &mut StreamsAnswer) {
        let mut topics = core::mem::take(&mut answer.missing_topics);
        if topics.is_empty() {
            return;
        }
        let view = self.local.view_of(now, reply);
        let is_denied = |name: &str| view.allow_or_on_cluster(Operation::Create, ResourceType::Topic, name).is_err();
        if let Some(topic) = topics.iter().find(|topic| is_denied(&topic.name)) {
            return answer.explain(&topic.name, "The client lacks the ACL CREATE on it.");
        }
        let mut first_refusal = None;
        topics.retain(|topic| match check_new_topic(view.cluster, topic, view.settings) {
            Ok(()) => view.cluster.topic(&topic.name).is_none(),
            Err(refusal) => {
                first_refusal.get_or_insert((topic.name.clone(), refusal.message));
                false
            }
        });
        if let Some((topic, why)) = first_refusal {
            answer.explain(&topic, &why);
        }
        let partitions = topics.iter().map(|topic| u64::from(topic.partitions.unsigned_abs())).sum();
        if self.charge_new_partitions(now, reply.connection, partitions) {
            self.submit_topics(now, topics);
        }
    }
}
