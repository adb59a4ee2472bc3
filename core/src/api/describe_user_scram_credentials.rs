//! DescribeUserScramCredentials: the SCRAM users, with the mechanism and the iterations of each credential.
//!
//! The behaviour follows KIP-554. Tests compare with the recorded answers of a real Kafka: the cases `scram-describe-*` in
//! `tests/golden`.

use super::View;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_user_scram_credentials::response::{CredentialInfos, Results};
use crate::protocol::messages::describe_user_scram_credentials::{Request, Response};
use crate::sorted::SortedMap;

/// Answers a request. One without users asks for all.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request) -> Response {
    let users = &view.cluster.access().logins().users;
    let mut mentions: SortedMap<&str, usize> = SortedMap::new();
    request.users.iter().flatten().for_each(|user| *mentions.entry(&user.name).or_default() += 1);
    if mentions.is_empty() {
        mentions.extend(users.keys().map(|user| (user.as_str(), 1)));
    }
    let results = mentions.into_iter().map(|(user, count)| {
        let failed = |error: ErrorCode, why: &str| Results {
            user: user.into(),
            error_code: error.code(),
            error_message: Some(format!("{why}: {user}").into()),
            credential_infos: Vec::new(),
        };
        match users.get(user) {
            _ if count > 1 => failed(
                ErrorCode::DuplicateResource,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
            None => failed(ErrorCode::ResourceNotFound, "Attempt to describe a user credential that does not exist"),
            Some(credentials) => {
                let infos = credentials
                    .iter()
                    .map(|(mechanism, one)| CredentialInfos { mechanism: *mechanism as i8, iterations: one.iterations });
                Results { user: user.into(), error_code: 0, error_message: Some("".into()), credential_infos: infos.collect() }
            }
        }
    });
    Response { throttle_time_ms: 0, error_code: 0, error_message: Some("".into()), results: results.collect() }
}
