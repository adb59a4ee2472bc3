//! Ottla extends two APIs for `ottla backup`. This file has the encoding for both sides. Each extension needs a super user.
//!
//! A DescribeConfigs request for the broker setting `ottla.backup` carries a [`BackupOrder`] in its further keys, as in `damage.rs`.
//! The first setting of the response is `ottla.backup` again; Kafka and older releases answer with an empty list. Each further
//! setting is a SCRAM credential under the name of its user:
//!
//! ```text
//! mechanism$iterations$salt$keys        in base64: the salt; the stored key and then the server key
//! ```
//!
//! AlterUserScramCredentials takes such a credential back. The mechanism's number then has the bit [`STORED`], and the keys
//! stand in the place of the salted password.

use super::View;
use super::describe_configs::BROKER;
use crate::controller::Refusal;
use crate::limits::COMMIT_PAUSE_MS_MAX;
use crate::protocol::messages::alter_user_scram_credentials::request::Upsertions;
use crate::protocol::messages::describe_configs::DescribeConfigsRequest;
use crate::protocol::messages::describe_configs::request::Resources;
use crate::protocol::messages::describe_configs::response::Configs;
use crate::protocol::{ErrorCode, Text};
use crate::security::{Audited, ScramCredential, ScramMechanism};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;

const KEY: &str = "ottla.backup";
/// Marks an upsertion that has a stored credential.
pub(super) const STORED: i8 = 64;

/// While all brokers have this setting, a backup trusts no earlier copy of the partition. All releases store a setting that they
/// don't know, unless its name begins with `ottla.`.
#[doc(hidden)]
#[must_use]
pub fn read_again_setting(topic: &str, partition: i32) -> String {
    format!("backup.read.again.{topic}-{partition}")
}

/// Brokers set this with each such setting, which an operator deletes for the sake of backups. This one stays, and makes
/// `ottla adopt finish` compare all partitions.
#[doc(hidden)]
pub const COMPARE_ALL_SETTING: &str = "adopt.compare.all";

/// While all brokers have this setting, the partition's leader may serve a batch of another one. Only the operator deletes it.
#[doc(hidden)]
#[must_use]
pub fn replicas_differ_setting(topic: &str, partition: i32) -> String {
    format!("backup.replicas.differ.{topic}-{partition}")
}

/// A request of `ottla backup` to one broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum BackupOrder {
    /// Only check that the client is a super user.
    Check,
    /// List the SCRAM credentials. Even without an authorizer, the client must be in `super.users` if there are any.
    Credentials,
    /// Answer each commit of a transaction with CONCURRENT_TRANSACTIONS for so many milliseconds, at most
    /// [`COMMIT_PAUSE_MS_MAX`]. 0 ends the pause.
    PauseCommits(u64),
}

impl BackupOrder {
    /// The request that carries it.
    #[must_use]
    pub fn request(self) -> DescribeConfigsRequest {
        let order = match self {
            BackupOrder::Check => "check".to_owned(),
            BackupOrder::Credentials => "credentials".to_owned(),
            BackupOrder::PauseCommits(ms) => format!("pause {ms}"),
        };
        let configuration_keys = Some(vec![KEY.into(), order.into()]);
        let resources = vec![Resources { resource_type: BROKER, resource_name: Text::default(), configuration_keys }];
        DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() }
    }

    /// `None` for an ordinary request.
    pub(crate) fn of(request: &DescribeConfigsRequest) -> Option<BackupOrder> {
        let [Resources { resource_type: BROKER, configuration_keys: Some(keys), .. }] = &request.resources[..] else {
            return None;
        };
        let [key, order] = &keys[..] else { return None };
        match (key.as_str(), order.as_str()) {
            (KEY, "check") => Some(BackupOrder::Check),
            (KEY, "credentials") => Some(BackupOrder::Credentials),
            (KEY, other) => Some(BackupOrder::PauseCommits(COMMIT_PAUSE_MS_MAX.min(other.strip_prefix("pause ")?.parse().ok()?))),
            _ => None,
        }
    }

    /// The settings of the response, if the client may give this order.
    pub(crate) fn rows(self, view: &View<'_>) -> Result<Vec<Configs>, Refusal> {
        view.require_super_user()?;
        let row = |name: &str, value: String| Configs { name: name.into(), value: Some(value.into()), ..Configs::default() };
        let (mut rows, users) = (vec![row(KEY, String::new())], &view.cluster.access().logins().users);
        if self != BackupOrder::Credentials || users.is_empty() {
            return Ok(rows);
        }
        view.require_listed_super_user()?;
        if !view.audit(|| Audited::Change("read all SCRAM credentials for a backup".to_owned())) {
            return Err(Refusal::new(ErrorCode::PolicyViolation, "The audit log can't take more events now."));
        }
        for (user, credentials) in users {
            rows.extend(credentials.iter().map(|(mechanism, credential)| row(user, credential_text(*mechanism, credential))));
        }
        Ok(rows)
    }
}

fn credential_text(mechanism: ScramMechanism, credential: &ScramCredential) -> String {
    let ScramCredential { salt, iterations, stored_key, server_key } = credential;
    let keys = [stored_key.as_slice(), server_key].concat();
    format!("{}${iterations}${}${}", mechanism.name(), STANDARD.encode(salt), STANDARD.encode(keys))
}

/// The upsertion that gives a user a credential from [`BackupOrder::Credentials`]. `None` if the text is no credential.
#[must_use]
pub fn stored_upsertion(user: &str, credential: &str) -> Option<Upsertions> {
    let mut parts = credential.splitn(4, '$');
    Some(Upsertions {
        name: user.into(),
        mechanism: ScramMechanism::of_name(parts.next()?)? as i8 | STORED,
        iterations: parts.next()?.parse().ok()?,
        salt: STANDARD.decode(parts.next()?).ok()?.into(),
        salted_password: STANDARD.decode(parts.next()?).ok()?.into(),
    })
}

/// The credential in such an upsertion.
pub(super) fn stored_credential(
    view: &View<'_>,
    mechanism: ScramMechanism,
    new: &Upsertions,
) -> Result<ScramCredential, Refusal> {
    view.require_super_user()?;
    let key_bytes = mechanism.hash(&[]).len();
    if new.salted_password.len() != 2 * key_bytes {
        return Err(Refusal::new(
            ErrorCode::UnacceptableCredential,
            format!("A stored credential has two keys of {key_bytes} bytes."),
        ));
    }
    let (stored_key, server_key) = new.salted_password.split_at(key_bytes);
    Ok(ScramCredential {
        salt: new.salt.to_vec(),
        iterations: new.iterations,
        stored_key: stored_key.to_vec(),
        server_key: server_key.to_vec(),
    })
}
