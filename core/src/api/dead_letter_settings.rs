//! Checks who may send the dead letters of a group to a topic. A client that sets the topic or the copy becomes their user
//! (`user`). The controller checks the topic itself (`controller::plan_dead_letters`).
//!
//! A super user may read that user, and give it to a group in another cluster. Backups need that.

pub(super) mod user;

use super::View;
use super::alter_configs::{Asked, SET};
use crate::config::share::{DEAD_LETTER_COPY, DEAD_LETTER_RESTORE, DEAD_LETTER_TOPIC, DEAD_LETTER_USER};
use crate::config::{Change, Edit, Source, Values};
use crate::controller::{ConfigResource, LETTER_USER_LEVEL, Refusal, SHARE_LEVEL, check_topic_name, not_finalized};
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_configs::response::Configs;
use crate::security::{Operation, ResourceType, SCHEMAS_TOPIC};

/// Checks a change of a group's settings.
pub(super) fn check(view: &View<'_>, group: &str, configs: &[Asked<'_>]) -> Result<(), Refusal> {
    if configs.iter().any(|asked| asked.name == DEAD_LETTER_USER) {
        return Err(Refusal::new(ErrorCode::InvalidConfig, format!("Only the broker sets {DEAD_LETTER_USER}.")));
    }
    if let Some(asked) = configs.iter().find(|asked| asked.name == DEAD_LETTER_RESTORE) {
        check_restore(view, asked)?;
    }
    let new = |name: &str| configs.iter().find(|asked| asked.name == name && asked.operation == SET)?.value.map(str::trim);
    if new(DEAD_LETTER_TOPIC).or(new(DEAD_LETTER_COPY)).is_none() {
        return Ok(());
    }
    if view.cluster.level() < SHARE_LEVEL {
        return Err(not_finalized(ErrorCode::InvalidConfig));
    }
    let own = view.cluster.configs(&ConfigResource::Group(group.to_owned()));
    let present = own.get(DEAD_LETTER_TOPIC).map(String::as_str);
    let Some(topic) = new(DEAD_LETTER_TOPIC).or(present).filter(|topic| !topic.is_empty()) else { return Ok(()) };
    check_topic_name(topic).map_err(|message| Refusal::new(ErrorCode::InvalidConfig, message))?;
    if topic.starts_with("__") || super::rights::is_of_server(topic) || topic == SCHEMAS_TOPIC {
        return Err(Refusal::new(
            ErrorCode::InvalidConfig,
            format!("{topic} is the name of an internal topic, which takes no dead letters."),
        ));
    }
    view.allow(Operation::Write, ResourceType::Topic, topic)
        .map_err(|error| Refusal::new(error, format!("Dead letters need the ACL Write on the topic {topic}.")))?;
    let begins_copies = new(DEAD_LETTER_COPY).is_some_and(|copy| copy.eq_ignore_ascii_case("true"))
        && own.get(DEAD_LETTER_COPY).is_none_or(|copy| copy != "true");
    // A setting without a user is never checked again, so it must be that of a user who may do everything.
    let is_unlimited =
        || !view.has_authorizer() || view.gate.settings().super_users.contains(&view.letter_user().identity.principal);
    if view.cluster.level() < LETTER_USER_LEVEL && (Some(topic) != present || begins_copies) && !is_unlimited() {
        return Err(not_finalized(ErrorCode::InvalidConfig));
    }
    Ok(())
}

fn check_restore(view: &View<'_>, asked: &Asked<'_>) -> Result<(), Refusal> {
    view.require_super_user()?;
    if view.cluster.level() < LETTER_USER_LEVEL {
        return Err(not_finalized(ErrorCode::InvalidConfig));
    }
    let is_user = |text: &str| text.is_empty() || user::LetterUser::decode(text).is_some();
    if asked.operation == SET && asked.value.is_some_and(is_user) {
        return Ok(());
    }
    Err(Refusal::new(ErrorCode::InvalidConfig, format!("{DEAD_LETTER_RESTORE} takes only the user from a backup.")))
}

/// The user in a group's settings, for DescribeConfigs. Only a super user gets the value.
pub(super) fn describe_user(view: &View<'_>, group: &Values) -> Option<Configs> {
    let user = group.get(DEAD_LETTER_USER)?;
    let value = view.require_super_user().ok().map(|()| user.as_str().into());
    let (name, config_source) = (DEAD_LETTER_USER.into(), Source::Group.code());
    Some(Configs { name, is_sensitive: value.is_none(), value, read_only: true, config_source, ..Configs::default() })
}

/// Adds the client to a change of a group's settings, if it sets the topic or the copy.
pub(super) fn add_user(view: &View<'_>, configs: &[Asked<'_>], change: &mut Change) {
    let is_set =
        configs.iter().any(|asked| asked.operation == SET && [DEAD_LETTER_TOPIC, DEAD_LETTER_COPY].contains(&asked.name));
    let is_restored = configs.iter().any(|asked| asked.name == DEAD_LETTER_RESTORE);
    if is_set && !is_restored && view.cluster.level() >= LETTER_USER_LEVEL {
        let (name, user) = (DEAD_LETTER_USER.to_owned(), view.letter_user().encode());
        match change {
            Change::Replace(values) => values.push((name, user)),
            Change::Edit(edits) => edits.push((name, Edit::Set(user))),
        }
    }
}
