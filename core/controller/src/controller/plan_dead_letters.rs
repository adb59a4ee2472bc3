//! The controller keeps the dead-letter topics of share groups usable. It refuses a group a topic that takes no letters, and it
//! refuses to delete or spoil a topic that a group uses.
//!
//! Settings of an earlier release may name any topic, and brokers' files may differ. So a leader checks again for each batch.

use super::config_resource::ConfigResource;
use super::request::Refusal;
use super::state::{ClusterState, TopicState};
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_RESTORE, DEAD_LETTER_TOPIC, DEAD_LETTER_USER, TAKES_DEAD_LETTERS};
use crate::config::{BrokerLayers, Change, Edit, TopicSettings, Values};
use crate::protocol::ErrorCode;

/// The topic with this name.
///
/// # Errors
/// A sentence that says why it can't have dead letters.
pub fn dead_letter_topic<'a>(state: &'a ClusterState, name: &str, layers: BrokerLayers<'_>) -> Result<&'a TopicState, String> {
    let topic = state.topic(name).ok_or_else(|| format!("The dead-letter topic {name} does not exist."))?;
    fault(&topic.configs, layers).map_or(Ok(topic), |fault| Err(format!("The dead-letter topic {name} {fault}.")))
}

fn fault(overrides: &Values, layers: BrokerLayers<'_>) -> Option<&'static str> {
    if !is_enabled(overrides) {
        return Some("lacks the setting errors.deadletterqueue.group.enable=true");
    }
    let settings = TopicSettings::resolve(layers, overrides);
    if settings.cleanup_policy.compact {
        return Some("is compacted, so it can't keep letters");
    }
    settings.schemas.is_on().then_some("validates schemas, which letters don't follow")
}

fn is_enabled(overrides: &Values) -> bool {
    overrides.get(TAKES_DEAD_LETTERS).is_some_and(|value| value == "true")
}

/// Checks the `values` that a change gives a group. Their user goes with the dead-letter topic.
pub(super) fn check_group(
    state: &ClusterState,
    change: &Change,
    current: &Values,
    values: &mut Values,
    layers: BrokerLayers<'_>,
) -> Result<(), Refusal> {
    let restored = values.remove(DEAD_LETTER_RESTORE);
    let Some(topic) = values.get(DEAD_LETTER_TOPIC).filter(|name| !name.is_empty()) else {
        values.remove(DEAD_LETTER_USER);
        return Ok(());
    };
    if let Some(user) = restored {
        values.remove(DEAD_LETTER_USER);
        values.extend((!user.is_empty()).then(|| (DEAD_LETTER_USER.to_owned(), user)));
        return Ok(());
    }
    let sets = |setting: &str| match change {
        Change::Replace(all) => all.iter().any(|(name, _)| name == setting),
        Change::Edit(edits) => edits.iter().any(|(name, edit)| name == setting && matches!(edit, Edit::Set(_))),
    };
    // Only a broker that has not heard of the finalized level sends such a change.
    if current.contains_key(DEAD_LETTER_USER) && !sets(DEAD_LETTER_USER) && (sets(DEAD_LETTER_TOPIC) || sets(DEAD_LETTER_COPY)) {
        return Err(Refusal::new(ErrorCode::RequestTimedOut, "The broker's metadata is out of date. Try again."));
    }
    if sets(DEAD_LETTER_TOPIC) {
        dead_letter_topic(state, topic, layers).map_err(|why| Refusal::new(ErrorCode::InvalidConfig, why))?;
    }
    Ok(())
}

/// Checks the overrides that a topic is to get.
pub(super) fn check_topic(
    state: &ClusterState,
    topic: &TopicState,
    after: &Values,
    layers: BrokerLayers<'_>,
) -> Result<(), Refusal> {
    let Some(fault) = fault(&topic.configs, layers).is_none().then(|| fault(after, layers)).flatten() else { return Ok(()) };
    uses(state).find(|(_, name)| *name == topic.name).map_or(Ok(()), |(group, name)| Err(spoils(group, name, fault)))
}

/// Checks a change of the brokers' defaults.
pub(super) fn check_defaults(state: &ClusterState, before: BrokerLayers<'_>, after: BrokerLayers<'_>) -> Result<(), Refusal> {
    let spoiled = uses(state).find_map(|(group, name)| {
        let topic = state.topic(name).filter(|topic| fault(&topic.configs, before).is_none())?;
        Some(spoils(group, name, fault(&topic.configs, after)?))
    });
    spoiled.map_or(Ok(()), Err)
}

/// Checks that no group needs this topic.
pub(super) fn check_deletion(state: &ClusterState, topic: &TopicState) -> Result<(), Refusal> {
    let user = is_enabled(&topic.configs).then(|| uses(state).find(|(_, name)| *name == topic.name)).flatten();
    user.map_or(Ok(()), |(group, name)| Err(Refusal::new(ErrorCode::PolicyViolation, in_use(group, name, ""))))
}

/// Each group with a dead-letter topic, and that topic.
fn uses(state: &ClusterState) -> impl Iterator<Item = (&str, &str)> {
    state.config_resources().filter_map(|resource| {
        let ConfigResource::Group(group) = resource else { return None };
        Some((group.as_str(), state.configs(resource).get(DEAD_LETTER_TOPIC)?.as_str()))
    })
}

fn spoils(group: &str, topic: &str, fault: &str) -> Refusal {
    Refusal::new(ErrorCode::InvalidConfig, in_use(group, topic, &format!(" After this change, the topic {fault}.")))
}

fn in_use(group: &str, topic: &str, harm: &str) -> String {
    // A group's name may be as long as a whole message.
    let group = &group[..group.floor_char_boundary(super::TOPIC_NAME_BYTES_MAX)];
    format!(
        "The share group {group} writes its dead letters to {topic}.{harm} First change or delete the group's setting {DEAD_LETTER_TOPIC}."
    )
}
