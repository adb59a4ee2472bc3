//! FindCoordinator: the broker that coordinates a group or a transactional id. Creates `__consumer_offsets` or
//! `__transaction_state` when a client first needs it.
//!
//! While there is no coordinator yet, clients get COORDINATOR_NOT_AVAILABLE and ask again.
//!
//! Source: KIP-699 (several groups or transactional ids in one request), and the answers of a real Kafka 4.3.1.

use super::View;
use crate::coordinator::{group, transaction};
use crate::limits::GROUPS_PER_REQUEST_MAX;
use crate::protocol::messages::find_coordinator::{FindCoordinatorRequest, FindCoordinatorResponse, response};
use crate::protocol::{ErrorCode, Text};
use crate::security::ResourceType;

/// The key is a group's id.
const GROUP: i8 = 0;
/// The key is a transactional id.
const TRANSACTION: i8 = 1;
/// The key is a partition of a share group. Kafka's response has no message if the key is malformed.
const SHARE: i8 = 2;
/// The first version with several keys.
const KEYS_FROM: i16 = 4;
/// From here to version 3, Kafka's response says `NONE` where there is no error.
const MESSAGE_FROM: i16 = 1;

/// The response, and the topic to create.
#[derive(Debug)]
pub struct Answer {
    /// The response.
    pub response: FindCoordinatorResponse,
    /// The topic does not exist yet.
    pub create: Option<&'static str>,
}

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &FindCoordinatorRequest) -> Answer {
    let mut missing = None;
    let mut find = |(number, key): (usize, &Text)| {
        let found = if number < GROUPS_PER_REQUEST_MAX {
            find(view, request.key_type, key)
        } else {
            Err(Fault::Error(ErrorCode::CoordinatorLoadInProgress, ""))
        };
        let (found, message) = match found {
            Ok(found) => (Ok(found), Text::default()),
            Err(Fault::NoTopic(topic)) => {
                missing = Some(topic);
                (Err(ErrorCode::CoordinatorNotAvailable), Text::default())
            }
            Err(Fault::Error(error, message)) => (Err(error), message.into()),
        };
        let (node_id, host, port) =
            found.as_ref().map_or((-1, Text::default(), -1), |(id, host, port)| (*id, host.clone(), *port));
        let error_code = found.err().map_or(0, ErrorCode::code);
        response::Coordinators { key: key.clone(), node_id, host, port, error_code, error_message: Some(message) }
    };
    let response = if view.version >= KEYS_FROM {
        let coordinators = request.coordinator_keys.iter().enumerate().map(&mut find).collect();
        FindCoordinatorResponse { coordinators, ..FindCoordinatorResponse::default() }
    } else {
        let response::Coordinators { node_id, host, port, error_code, error_message, .. } = find((0, &request.key));
        let is_fine = error_code == 0 && view.version >= MESSAGE_FROM;
        let error_message = if is_fine { Some("NONE".into()) } else { error_message };
        let denial =
            ErrorCode::from_code(error_code).map(|error| super::gate::denied(error).message).filter(|text| !text.is_empty());
        let error_message = denial.map(Text::from).or(error_message);
        FindCoordinatorResponse { error_code, error_message, node_id, host, port, ..FindCoordinatorResponse::default() }
    };
    Answer { response, create: missing }
}

enum Fault {
    NoTopic(&'static str),
    Error(ErrorCode, &'static str),
}

fn find(view: &View<'_>, key_type: i8, key: &str) -> Result<(i32, Text, i32), Fault> {
    let (topic, kind) = match key_type {
        GROUP => (group::TOPIC, ResourceType::Group),
        TRANSACTION => (transaction::TOPIC, ResourceType::TransactionalId),
        SHARE => return Err(Fault::Error(ErrorCode::InvalidRequest, "")),
        _ => return Err(Fault::Error(ErrorCode::InvalidRequest, "There is no such type of key.")),
    };
    view.require(kind, key).map_err(|error| Fault::Error(error, ""))?;
    if view.cluster.topic(topic).is_none() {
        return Err(Fault::NoTopic(topic));
    }
    let endpoint = view.coordinator_broker(topic, key).and_then(|broker| view.endpoint(broker));
    let endpoint = endpoint.ok_or(Fault::Error(ErrorCode::CoordinatorNotAvailable, ""))?;
    Ok((endpoint.broker.0, endpoint.host.into(), i32::from(endpoint.port)))
}
