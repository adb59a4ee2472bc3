//! AlterUserScramCredentials: sets and removes the passwords of SCRAM users. A request changes each user at most once.
//!
//! The client sends the salted password. The broker derives the SCRAM credential from it, and passes only that credential to
//! the controller. So the salted password never reaches the metadata log.
//!
//! The behaviour follows KIP-554. Tests compare with the recorded answers of a real Kafka: the cases `scram-*` in `tests/golden`.

use super::alter_configs::tell;
use super::backup::{STORED, stored_credential};
use super::{Plan, View};
use crate::controller::{ControllerResponse, Refusal};
use crate::limits::ACCESS_NAME_BYTES_MAX;
use crate::protocol::messages::alter_user_scram_credentials::request::Upsertions;
use crate::protocol::messages::alter_user_scram_credentials::response::Results;
use crate::protocol::messages::alter_user_scram_credentials::{Request, Response};
use crate::protocol::{ErrorCode, Text};
use crate::security::{AccessEdit, ScramCredential, ScramMechanism};
use crate::sorted::SortedMap;

/// A mechanism's number, and the new credential unless the client deletes it.
type Asked<'a> = (i8, Option<&'a Upsertions>);

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &Request) -> Plan<Response> {
    Plan::edit_access(by_user(request).into_iter().map(|(user, asked)| match asked.as_slice() {
        [one] => edit(view, user, *one).map(|edit| vec![edit]),
        _ => Err(Refusal::new(ErrorCode::DuplicateResource, "A user credential cannot be altered twice in the same request")),
    }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request, response: ControllerResponse) -> Response {
    let failure = response.access_edited().err();
    let results = by_user(request).into_keys().enumerate().map(|(place, user)| {
        let (error_code, error_message) = tell(view.refused(place).or(failure.as_ref()).cloned());
        Results { user: user.clone(), error_code, error_message }
    });
    Response { throttle_time_ms: 0, results: results.collect() }
}

fn by_user(request: &Request) -> SortedMap<&Text, Vec<Asked<'_>>> {
    let mut users: SortedMap<_, Vec<_>> = SortedMap::new();
    request.deletions.iter().for_each(|one| users.entry(&one.name).or_default().push((one.mechanism, None)));
    request.upsertions.iter().for_each(|one| users.entry(&one.name).or_default().push((one.mechanism, Some(one))));
    users
}

fn edit(view: &View<'_>, user: &str, (mechanism, upsertion): Asked<'_>) -> Result<AccessEdit, Refusal> {
    let unacceptable = |message: &str| Err(Refusal::new(ErrorCode::UnacceptableCredential, message));
    if user.is_empty() {
        return unacceptable("Username must not be empty");
    }
    let unknown = || Refusal::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism");
    let is_stored = upsertion.is_some() && mechanism & STORED != 0;
    let mechanism = ScramMechanism::of_code(if is_stored { mechanism ^ STORED } else { mechanism }).ok_or_else(unknown)?;
    let Some(new) = upsertion else {
        let edit = AccessEdit::SetCredential(user.to_owned(), mechanism, None);
        let missing = || Refusal::new(ErrorCode::ResourceNotFound, "Attempt to delete a user credential that does not exist");
        return view.cluster.access().has_entry(&edit).then_some(edit).ok_or_else(missing);
    };
    if new.iterations < *ScramMechanism::ITERATIONS.start() {
        unacceptable("Too few iterations")
    } else if new.iterations > *ScramMechanism::ITERATIONS.end() {
        unacceptable("Too many iterations")
    } else if user.len().max(new.salt.len()).max(new.salted_password.len()) > ACCESS_NAME_BYTES_MAX {
        unacceptable(&format!("A name, a salt or a salted password has at most {ACCESS_NAME_BYTES_MAX} bytes."))
    } else {
        let credential = if is_stored {
            stored_credential(view, mechanism, new)?
        } else {
            ScramCredential::new(mechanism, &new.salted_password, &new.salt, new.iterations)
        };
        Ok(AccessEdit::SetCredential(user.to_owned(), mechanism, Some(credential)))
    }
}
