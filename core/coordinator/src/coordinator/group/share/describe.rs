//! Answers ShareGroupDescribe with a group's members and their partitions.

use super::assignor;
use crate::coordinator::Context;
use crate::coordinator::group::consumer::describe::named;
use crate::coordinator::group::{Groups, admission};
use crate::protocol::Text;
use crate::protocol::messages::share_group_describe::response::{Assignment, Groups as Described, Members, TopicPartitions};

/// ShareGroupDescribe.
pub fn describe(groups: &Groups, context: &Context<'_>, group_id: Text) -> Described {
    let Some(group) = groups.share(&group_id) else {
        let refusal = admission::not_found(groups, &group_id, "share");
        let (error_code, error_message) = (refusal.error.code(), refusal.message.map(Text::from));
        return Described { error_code, error_message, group_id, ..Described::default() };
    };
    let members = group.members.iter().map(|(id, member)| {
        let topics = named(context.cluster, member.assigned.iter());
        let topics = topics.map(|(topic_id, topic_name, partitions)| TopicPartitions { topic_id, topic_name, partitions });
        Members {
            member_id: id.clone(),
            rack_id: member.rack.clone(),
            member_epoch: member.epoch,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            subscribed_topic_names: member.subscription.topics.clone(),
            assignment: Assignment { topic_partitions: topics.collect() },
        }
    });
    Described {
        group_id,
        group_state: group.state().into(),
        group_epoch: group.epoch(),
        assignment_epoch: group.assignment_epoch(),
        assignor_name: assignor::NAME.into(),
        members: members.collect(),
        ..Described::default()
    }
}
