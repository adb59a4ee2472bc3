//! [`Product`]: the names and words in which one kind of server differs from another.

use std::io;
use std::thread::{Builder, JoinHandle};

pub struct Product {
    /// Part of the names of threads, clients and records, such as `sql`.
    pub key: &'static str,
    /// Such as `SQL server`.
    pub title: &'static str,
    /// What a user sends, such as `statement`.
    pub request: &'static str,
    /// What the server runs, such as `query`.
    pub job: &'static str,
    /// What the command topic defines.
    pub definitions: &'static str,
    /// How a user defines them again.
    pub redo: &'static str,
    /// The start of the name of a variable that is a setting.
    pub variable_prefix: &'static str,
    /// The setting with the address at which the other servers reach this one.
    pub advertised_setting: &'static str,
    /// Bytes of the stack of each thread.
    pub stack_bytes: usize,
}

impl Product {
    pub fn client_id(&self) -> String {
        format!("ottla-{}", self.key)
    }

    pub fn spawn(&self, name: &str, work: impl FnOnce() + Send + 'static) -> io::Result<JoinHandle<()>> {
        Builder::new().name(format!("{}-{name}", self.key)).stack_size(self.stack_bytes).spawn(work)
    }
}
