//! Sends the requests that list SCRAM users and change their passwords. The broker receives only salted passwords.

use super::admin::only;
use super::{Client, Failure, Target};
use crate::carrier::at_once;
use crate::entropy::salt;
use ottla_base::protocol::messages::alter_user_scram_credentials::{self as alter, request};
use ottla_base::protocol::messages::describe_user_scram_credentials as describe;
use ottla_base::protocol::{ErrorCode, Text};
use ottla_base::security::{AclFilter, ScramMechanism};
use std::collections::BTreeMap;

/// A user's mechanisms, each with the iterations of its credential.
pub type Mechanisms = BTreeMap<ScramMechanism, i32>;

/// A new password for one mechanism.
pub struct Password<'a> {
    /// The password.
    pub text: &'a str,
    /// Rounds of hashing, within [`ScramMechanism::ITERATIONS`].
    pub iterations: i32,
}

/// The things that still name a deleted user. A count is `None` if the cluster does not show them.
#[derive(Clone, Copy, Debug)]
pub struct Remains {
    /// Its ACLs.
    pub acls: Option<usize>,
    /// Its delegation tokens.
    pub tokens: Option<usize>,
    /// Whether the cluster shows tokens only to a client with a login.
    pub needs_login: bool,
}

impl Client {
    /// All SCRAM users by name.
    pub fn users(&mut self) -> Result<BTreeMap<String, Mechanisms>, Failure> {
        at_once(self.users_async())
    }

    #[doc(hidden)]
    pub async fn users_async(&mut self) -> Result<BTreeMap<String, Mechanisms>, Failure> {
        self.persist_async(async |client| client.describe_users(Target::Any).await).await
    }

    /// Sets a user's password for all mechanisms.
    pub fn set_password(&mut self, user: &str, text: &str) -> Result<(), Failure> {
        let iterations = *ScramMechanism::ITERATIONS.start();
        self.alter_user(user, &ScramMechanism::ALL.map(|mechanism| (mechanism, Some(Password { text, iterations }))))
    }

    /// Deletes all credentials of a user. `None` if it has none.
    pub fn delete_user(&mut self, name: &str) -> Result<Option<Remains>, Failure> {
        let Some(mechanisms) = self.users()?.remove(name) else { return Ok(None) };
        let principal = format!("User:{name}");
        // A cluster may have ACLs and tokens turned off, and answers with an error then.
        let acls =
            self.acls(&[AclFilter { principal: Some(principal.clone()), ..AclFilter::default() }]).ok().map(|acls| acls.len());
        let tokens = self.tokens(std::slice::from_ref(&principal));
        let needs_login = tokens.as_ref().is_err_and(|failure| failure.is(ErrorCode::DelegationTokenRequestNotAllowed));
        let tokens = tokens.ok().map(|tokens| tokens.iter().filter(|token| token.facts.owner == principal).count());
        self.alter_user(name, &mechanisms.into_keys().map(|mechanism| (mechanism, None)).collect::<Vec<_>>())?;
        Ok(Some(Remains { acls, tokens, needs_login }))
    }

    /// Sets a user's passwords, and deletes the credentials without one. Each takes a request: a request may name a user only once.
    pub fn alter_user(&mut self, user: &str, edits: &[(ScramMechanism, Option<Password<'_>>)]) -> Result<(), Failure> {
        let about = || format!("user {user}");
        for (mechanism, password) in edits {
            let mut request = alter::Request::default();
            match password {
                Some(password) => request.upsertions.push(upsertion(user, *mechanism, password)?),
                None => request.deletions.push(request::Deletions { name: Text::from(user), mechanism: *mechanism as i8 }),
            }
            self.persist(|client| {
                let altered = only(client.ask(Target::Any, &request)?.results, about)?;
                Failure::check(altered.error_code, altered.error_message.as_ref(), about)
            })?;
        }
        at_once(self.wait_for_brokers(async |client, broker| {
            let known = client.describe_users(broker).await?.remove(user).unwrap_or_default();
            Ok(edits.iter().all(|(mechanism, new)| known.get(mechanism) == new.as_ref().map(|new| &new.iterations)))
        }));
        Ok(())
    }

    async fn describe_users(&mut self, target: Target) -> Result<BTreeMap<String, Mechanisms>, Failure> {
        let answer = self.ask_async(target, &describe::Request { users: None }).await?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "users".to_owned())?;
        let users = answer.results.iter().map(|user| {
            Failure::check(user.error_code, user.error_message.as_ref(), || format!("user {}", user.user))?;
            let infos = user.credential_infos.iter();
            let mechanisms = infos.filter_map(|info| Some((ScramMechanism::of_code(info.mechanism)?, info.iterations)));
            Ok((user.user.to_string(), mechanisms.collect()))
        });
        users.collect()
    }
}

fn upsertion(user: &str, mechanism: ScramMechanism, password: &Password<'_>) -> Result<request::Upsertions, Failure> {
    let salt = salt().map_err(Failure::Nonsense)?;
    Ok(request::Upsertions {
        name: Text::from(user),
        mechanism: mechanism as i8,
        iterations: password.iterations,
        salted_password: mechanism.salted_password(password.text.as_bytes(), &salt, password.iterations).into(),
        salt: salt.into(),
    })
}
