//! Checks who may send the dead letters of a group to a topic. The broker writes them without a principal, so the client that
//! changes the group's settings must be allowed to write there itself.

use super::View;
use super::alter_configs::{Asked, SET};
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_TOPIC};
use crate::controller::{ConfigResource, Refusal, SHARE_LEVEL, check_topic_name, not_finalized};
use crate::protocol::ErrorCode;
use crate::security::{Operation, ResourceType, SCHEMAS_TOPIC};

/// Checks a change of a group's settings.
pub(super) fn check(view: &View<'_>, group: &str, configs: &[Asked<'_>]) -> Result<(), Refusal> {
    let new = |name: &str| configs.iter().find(|asked| asked.name == name && asked.operation == SET)?.value.map(str::trim);
    if new(DEAD_LETTER_TOPIC).or(new(DEAD_LETTER_COPY)).is_none() {
        return Ok(());
    }
    if view.cluster.level() < SHARE_LEVEL {
        return Err(not_finalized(ErrorCode::InvalidConfig));
    }
    let present = view.cluster.configs(&ConfigResource::Group(group.to_owned())).get(DEAD_LETTER_TOPIC).map(String::as_str);
    let Some(topic) = new(DEAD_LETTER_TOPIC).or(present).filter(|topic| !topic.is_empty()) else { return Ok(()) };
    check_topic_name(topic).map_err(|message| Refusal::new(ErrorCode::InvalidConfig, message))?;
    if topic.starts_with("__") || topic == SCHEMAS_TOPIC {
        return Err(Refusal::new(
            ErrorCode::InvalidConfig,
            format!("{topic} is the name of an internal topic, which takes no dead letters."),
        ));
    }
    view.allow(Operation::Write, ResourceType::Topic, topic)
        .map_err(|error| Refusal::new(error, format!("Dead letters need the ACL Write on the topic {topic}.")))
}
