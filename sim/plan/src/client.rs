//! A client of a plan: `client 0 producer idempotent`.

use crate::arguments::Arguments;
use crate::statement::{self, Statement};

/// A program that talks to the brokers.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Client {
    /// Its number. The numbers of a plan may have gaps, so that a client keeps its number when another one is removed.
    pub id: usize,
    /// Its kind and options.
    pub kind: ClientKind,
}

statements! {
    /// A kind of client.
    pub enum ClientKind {
        Producer "producer" "a producer" {
            is_idempotent: bool as Flag "idempotent" = "no",
        }
    }
}

impl Client {
    pub(crate) fn read(id: usize, name: &str, arguments: Arguments<'_>) -> Result<Client, String> {
        Ok(Client { id, kind: statement::read("kind of client", name, arguments)? })
    }

    /// Its line. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        format!("client {} {}", self.id, self.kind.write(first_id))
    }
}
