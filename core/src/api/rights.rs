//! Ottla extends DescribeConfigs, so that a SQL server can ask for the rights of a query's author without the author's password.
//! This file has the encoding for both sides.
//!
//! ```text
//! resource   the topic `_ottla-sql-SERVICE-commands` or `_ottla-connect-GROUP-commands`
//! keys       `ottla.rights`, the user's name, and one key such as `READ orders` for each right on a topic
//! settings   `ottla.rights` with the value `known` or `unknown` for the user; then the key of each right that the user lacks
//! ```
//!
//! Kafka and older releases answer with an empty list. The authorizer decides as if the user had logged in with a password, from
//! the address of the client that asks. That client needs WRITE on the command topic and on the transactional id of the same
//! name, as each SQL server does. So a server needs no right to read all ACLs.

use super::View;
use super::describe_configs::TOPIC;
use crate::controller::Refusal;
use crate::protocol::messages::describe_configs::request::Resources;
use crate::protocol::messages::describe_configs::response::Configs;
use crate::protocol::{ErrorCode, Text};
use crate::security::{Identity, Operation, Proof, Requester, ResourceType};

const KEY: &str = "ottla.rights";
const KNOWN: &str = "known";

/// Whether this is the name of an own topic of a SQL server or a Connect worker.
pub(super) fn is_of_server(topic: &str) -> bool {
    ["_ottla-sql-", "_ottla-connect-"].iter().any(|prefix| topic.starts_with(prefix))
}

/// An operation on the topic with this name.
pub type Right = (Operation, String);

/// A broker's answer about one user.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Lacks {
    /// The user has no password.
    pub is_unknown: bool,
    /// The rights of the question that the user does not have.
    pub rights: Vec<Right>,
}

/// The resource of a request that asks for these rights of a user.
#[must_use]
pub fn question(command_topic: &str, user: &str, rights: &[Right]) -> Resources {
    let rights = rights.iter().map(|(operation, topic)| Text::from(format!("{} {topic}", operation.name())));
    let configuration_keys = Some([KEY.into(), user.into()].into_iter().chain(rights).collect());
    Resources { resource_type: TOPIC, resource_name: command_topic.into(), configuration_keys }
}

impl Lacks {
    /// Reads the settings of a response. `None` if the broker does not know the question.
    #[must_use]
    pub fn of(settings: &[Configs]) -> Option<Lacks> {
        let (head, rights) = settings.split_first().filter(|(head, _)| head.name.as_str() == KEY)?;
        let rights = rights.iter().map(|row| read(&row.name).map(|(operation, topic)| (operation, topic.to_owned())));
        Some(Lacks { is_unknown: head.value.as_deref() != Some(KNOWN), rights: rights.collect::<Option<_>>()? })
    }
}

fn read(key: &str) -> Option<(Operation, &str)> {
    let (operation, topic) = key.split_once(' ')?;
    Some((Operation::of_name(operation)?, topic))
}

/// The settings of the response. `None` for an ordinary resource.
pub(super) fn answer(view: &View<'_>, resource: &Resources) -> Option<Result<Vec<Configs>, Refusal>> {
    let [key, user, rights @ ..] = resource.configuration_keys.as_deref()? else { return None };
    (resource.resource_type == TOPIC && key.as_str() == KEY).then(|| decide(view, &resource.resource_name, user, rights))
}

fn decide(view: &View<'_>, command_topic: &str, user: &str, rights: &[Text]) -> Result<Vec<Configs>, Refusal> {
    let may_write = |kind| view.allow(Operation::Write, kind, command_topic).is_ok();
    let is_command_topic = is_of_server(command_topic) && command_topic.ends_with("-commands");
    if !is_command_topic || !may_write(ResourceType::Topic) || !may_write(ResourceType::TransactionalId) {
        let message =
            "This needs WRITE on the command topic of a SQL server or Connect worker, and on the transactional id of that name.";
        return Err(Refusal::new(ErrorCode::ClusterAuthorizationFailed, message));
    }
    let (access, identity) = (view.cluster.access(), Identity::user(user, Proof::Sasl));
    let requester = Requester::new(view.gate.settings().clone(), access.acls(), Some(&identity), view.address());
    let may = |operation, topic: &str| {
        !view.has_authorizer() || requester.decide(access.acls(), operation, ResourceType::Topic, topic).is_allowed()
    };
    let is_known = view.has_password(Some(&identity));
    let row = |name: Text, value: &str| Configs { name, value: Some(value.into()), ..Configs::default() };
    let mut rows = vec![row(KEY.into(), if is_known { KNOWN } else { "unknown" })];
    for key in rights {
        let malformed = || Refusal::new(ErrorCode::InvalidRequest, "A right is an operation, a space and a topic.");
        let (operation, topic) = read(key).ok_or_else(malformed)?;
        // A client that may not describe a topic can't find its leaders.
        if !may(operation, topic) || !may(Operation::Describe, topic) {
            rows.push(row(key.clone(), "denied"));
        }
    }
    Ok(rows)
}
