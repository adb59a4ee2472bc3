//! [`User`]: the identity with which the server asks the brokers, for one HTTP user or for itself.
//!
//! The server has no copy of the ACLs. It asks the brokers, with the user's own login, for the *authorized operations* of each
//! topic (KIP-430). So the answer is right for any authorizer, also on Apache Kafka.
//!
//! A broker keeps a connection open when its user is deleted, or gets another password. So long work calls [`User::confirm`].

use crate::error::{Code, Error};
use crate::limits::SERVER_IDLE_CLIENTS_MAX;
use crate::threads::lock;
use ottla_client::protocol::ErrorCode;
use ottla_client::topics::Topic;
use ottla_client::{Client, Failure, Security};
use ottla_core::security::Operation;
use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// A client retries so long.
pub const PATIENCE: Duration = Duration::from_secs(30);
/// One attempt waits so long, so that a frozen broker leaves time to ask another.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Work that goes on logs in again after so long, and checks its rights.
pub const CONFIRM_EVERY: Duration = Duration::from_secs(4);

pub struct User {
    /// `None` for the server itself, which also acts for clients without a login.
    pub name: Option<String>,
    client_id: String,
    pub(crate) bootstrap: Vec<String>,
    security: Security,
    idle: Mutex<Vec<Client>>,
    /// The start of the last login that the brokers have accepted.
    confirmed: Mutex<Instant>,
}

impl User {
    pub fn new(name: Option<String>, client_id: String, bootstrap: &[String], security: Security) -> User {
        User {
            name,
            client_id,
            bootstrap: bootstrap.to_vec(),
            security,
            idle: Mutex::default(),
            confirmed: Mutex::new(Instant::now()),
        }
    }

    pub fn security(&self) -> &Security {
        &self.security
    }

    /// Fails unless the brokers still accept the user's password. It asks them at most once in [`CONFIRM_EVERY`]. While they
    /// don't answer, it blocks, so the caller delivers nothing.
    pub fn confirm(&self) -> Result<(), Error> {
        let Some(name) = &self.name else { return Ok(()) };
        let mut confirmed = lock(&self.confirmed);
        if confirmed.elapsed() < CONFIRM_EVERY {
            return Ok(());
        }
        let login = self.client().persist(|client| {
            let start = Instant::now();
            client.metadata(Some(&[])).map(|_| start)
        });
        *confirmed = login.map_err(|failure| {
            if is_wrong_login(&failure) {
                Code::Unauthorized.error(format!("The login has ended: user {name} is deleted, or has another password."))
            } else {
                Code::Unavailable.error(format!("The brokers can't check the login: {failure}"))
            }
        })?;
        Ok(())
    }

    /// A new client, for long work.
    pub fn client(&self) -> Client {
        Client::new(self.bootstrap.clone(), self.security.clone(), PATIENCE)
            .named(&self.client_id)
            .with_request_timeout(REQUEST_TIMEOUT)
    }

    /// Does short work with a client that may be connected already.
    pub fn ask<T>(&self, work: impl FnOnce(&mut Client) -> Result<T, Failure>) -> Result<T, Failure> {
        let idle = lock(&self.idle).pop();
        let mut client = idle.unwrap_or_else(|| self.client());
        let answer = work(&mut client)?;
        let mut idle = lock(&self.idle);
        if idle.len() < SERVER_IDLE_CLIENTS_MAX {
            idle.push(client);
        }
        Ok(answer)
    }

    /// These topics, or all that the user may describe.
    pub fn topics(&self, names: Option<&[&str]>) -> Result<Vec<Topic>, Failure> {
        self.ask(|client| Ok(client.persist(|client| client.topics(names))?.0))
    }

    /// `None` if the topic does not exist.
    pub fn topic(&self, name: &str) -> Result<Option<Topic>, Failure> {
        self.ask(|client| {
            client.persist(|client| {
                let mut topic = client.topics(Some(&[name]))?.0.pop().ok_or_else(|| Failure::unmentioned(name))?;
                match topic.failure.take() {
                    None => Ok(Some(topic)),
                    Some(failure) if failure.is_unknown_topic() => Ok(None),
                    Some(failure) => Err(failure),
                }
            })
        })
    }

    /// The topics among these on which the user may do this. They need not exist.
    pub fn allowed(&self, operation: Operation, topics: &[&str]) -> Result<BTreeSet<String>, Failure> {
        let topics: BTreeSet<&str> = topics.iter().copied().collect();
        if self.name.is_none() || topics.is_empty() {
            return Ok(topics.into_iter().map(str::to_owned).collect());
        }
        let described = self.topics(Some(&Vec::from_iter(topics)))?.into_iter();
        Ok(described.filter(|topic| topic.operations.contains(&operation)).map(|topic| topic.name.to_string()).collect())
    }

    /// Fails unless the user can still log in, and may do this on all these topics.
    pub fn require<'a>(&self, operation: Operation, topics: impl IntoIterator<Item = &'a String>) -> Result<(), Error> {
        self.confirm()?;
        let topics: Vec<&str> = topics.into_iter().map(String::as_str).collect();
        let allowed = self.allowed(operation, &topics)?;
        let Some(denied) = topics.into_iter().find(|topic| !allowed.contains(*topic)) else { return Ok(()) };
        let user = self.name.as_deref().unwrap_or_default();
        Err(Code::TopicDenied
            .error(format!("Authorization denied to {operation:?} on topic {denied}: user {user} needs an ACL for it.")))
    }
}

pub fn is_wrong_login(failure: &Failure) -> bool {
    matches!(failure, Failure::Mistaken(mistake) if mistake.code == ErrorCode::SaslAuthenticationFailed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_keeps_only_some_of_the_clients_that_worked_at_once() {
        fn nest(user: &User, depth: usize) -> Result<(), Failure> {
            user.ask(|_| depth.checked_sub(1).map_or(Ok(()), |depth| nest(user, depth)))
        }
        let user = User::new(None, String::new(), &[], Security::default());
        nest(&user, SERVER_IDLE_CLIENTS_MAX + 1).expect("no request");
        assert_eq!(lock(&user.idle).len(), SERVER_IDLE_CLIENTS_MAX);
    }
}
