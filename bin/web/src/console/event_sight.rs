//! Hides those events of the timeline that the user's ACLs do not allow the user to see.
//!
//! A user with ALTER on the cluster sees all events in the console, because that user could create any ACL. Other users need
//! DESCRIBE on a topic or group to see its events. They need DESCRIBE_CONFIGS to see that a topic's or broker's setting has
//! changed. They never see an event's field `detail`, because its free text may name any resource.

use crate::client::Target;
use crate::http::{Call, Refusal};
use ottla_core::protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_core::protocol::messages::metadata::{MetadataRequest, request};
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Stands for a text that the reader may not see.
const HIDDEN: &str = "You need the operation ALTER on the cluster to read this event.";

/// Removes events, and texts of events.
pub fn hide(call: &mut Call, items: &mut Vec<Value>) -> Result<(), Refusal> {
    if items.is_empty() {
        return Ok(());
    }
    let operations = call.cluster_operations()?;
    if operations.contains(&Operation::Alter) {
        return Ok(());
    }
    if !operations.contains(&Operation::Describe) {
        // A stream outlives the ACL with which it began.
        return call.require(Operation::Describe).map(|()| items.clear());
    }
    let (topics, groups) = (topics(call, names(items, "topic"))?, groups(call, names(items, "group"))?);
    items.retain(|item| {
        let topic = item["fields"]["topic"].as_str().map(|topic| topics.get(topic));
        let may_see_setting = match item["kind"].as_str() {
            Some("topic_setting_changed") => topic.flatten() == Some(&true),
            Some("setting_changed") => operations.contains(&Operation::DescribeConfigs),
            Some("group_setting_changed") => false,
            _ => true,
        };
        may_see_setting && topic != Some(None) && item["fields"]["group"].as_str().is_none_or(|group| groups.contains(group))
    });
    for item in items.iter_mut().filter(|item| !item["fields"]["detail"].is_null()) {
        (item["text"], item["fields"]["detail"]) = (json!(HIDDEN), Value::Null);
    }
    Ok(())
}

fn names(items: &[Value], field: &str) -> Vec<Text> {
    let names: BTreeSet<&str> = items.iter().filter_map(|item| item["fields"][field].as_str()).collect();
    names.into_iter().map(Text::from).collect()
}

/// The topics that the reader may describe, deleted ones included, and whether it may describe their settings.
fn topics(call: &mut Call, names: Vec<Text>) -> Result<BTreeMap<String, bool>, Refusal> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }
    let request = MetadataRequest {
        topics: Some(names.into_iter().map(|name| request::Topics { name: Some(name), ..Default::default() }).collect()),
        allow_auto_topic_creation: false,
        include_topic_authorized_operations: true,
        ..Default::default()
    };
    let answer = call.client().ask(Target::Any, &request)?;
    let allowed = answer.topics.into_iter().filter(|topic| topic.error_code != ErrorCode::TopicAuthorizationFailed.code());
    let has_settings = |bits: i32| bits >> Operation::DescribeConfigs as i32 & 1 == 1;
    Ok(allowed.filter_map(|topic| Some((topic.name?.to_string(), has_settings(topic.topic_authorized_operations)))).collect())
}

/// The groups that the reader may describe.
fn groups(call: &mut Call, coordinator_keys: Vec<Text>) -> Result<BTreeSet<String>, Refusal> {
    if coordinator_keys.is_empty() {
        return Ok(BTreeSet::new());
    }
    let answer = call.client().ask(Target::Any, &FindCoordinatorRequest { coordinator_keys, ..Default::default() })?;
    let is_allowed = |code: i16| code == 0 || code == ErrorCode::CoordinatorNotAvailable.code();
    Ok(answer.coordinators.into_iter().filter(|one| is_allowed(one.error_code)).map(|one| one.key.to_string()).collect())
}
