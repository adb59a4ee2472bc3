//! [`Gate`]: lets a connector use only the topics that its author may use right now.
//!
//! The task runs with the worker's login. The worker checks the topics of the definition in the background. For a topic that a
//! pattern or a router has chosen, the task itself asks the brokers. A missing right is an outage, so no record is skipped.

use super::Leash;
use crate::limits::WORKER_LEASE_MAX;
use crate::metastore::Definition;
use crate::task::Report;
use crate::worker::Worker;
use ottla_client::internal;
use ottla_connect_runtime::{Access, Error, Result};
use ottla_core::security::Operation;
use ottla_service::rights::{Claim, Verdict};
use ottla_service::threads::lock;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

const FIRST_VERDICT_PAUSE: Duration = Duration::from_millis(50);
const TOPICS_PER_REQUEST: usize = 100;

pub struct Gate {
    worker: Arc<Worker>,
    claim: Option<Claim>,
    report: Arc<Mutex<Report>>,
    granted: RefCell<Granted>,
}

/// The rights that were confirmed since a moment.
struct Granted {
    since: Instant,
    rights: BTreeSet<(Operation, String)>,
}

pub fn operation_of(access: Access) -> Operation {
    match access {
        Access::Read => Operation::Read,
        Access::Write => Operation::Write,
    }
}

/// The command topic has the settings of all connectors, and a foreign record would harm the other internal topics.
pub fn refuse_internal(topic: &str) -> Result<()> {
    let refusal = |_| Err(Error::Fatal(format!("topic {topic} is internal, so no connector may use it; choose another topic")));
    internal::topic(topic).map_or(Ok(()), refusal)
}

impl Gate {
    pub fn new(worker: &Arc<Worker>, definition: &Definition, report: Arc<Mutex<Report>>) -> Gate {
        let granted = RefCell::new(Granted { since: Instant::now(), rights: BTreeSet::new() });
        Gate { worker: worker.clone(), claim: worker.claim(definition), report, granted }
    }

    pub fn has_author(&self) -> bool {
        self.claim.is_some()
    }

    pub fn check(&self, operation: Operation, topic: &str, leash: &Leash) -> Result<()> {
        refuse_internal(topic)?;
        let Some(claim) = &self.claim else { return Ok(()) };
        let (right, mut granted) = ((operation, topic.to_owned()), self.granted.borrow_mut());
        if granted.since.elapsed() >= WORKER_LEASE_MAX {
            *granted = Granted { since: Instant::now(), rights: BTreeSet::new() };
        }
        if granted.rights.contains(&right) {
            return Ok(());
        }
        self.check_definition(leash)?;
        let is_denied = !claim.rights.contains(&right) && self.allowed(operation, &[topic])?.is_empty();
        lock(&self.report).is_denied = is_denied;
        if is_denied {
            let author = &claim.author;
            return Err(Error::Outage(format!(
                "The connector's author, user {author}, needs an ACL for {operation:?} on topic {topic}."
            )));
        }
        granted.rights.insert(right);
        Ok(())
    }

    /// The topics among these that the author may read.
    pub fn readable(&self, topics: &[&str], leash: &Leash) -> Result<Vec<String>> {
        self.check_definition(leash)?;
        let parts: Result<Vec<_>> = topics.chunks(TOPICS_PER_REQUEST).map(|part| self.allowed(Operation::Read, part)).collect();
        Ok(parts?.into_iter().flatten().collect())
    }

    fn allowed(&self, operation: Operation, topics: &[&str]) -> Result<BTreeSet<String>> {
        self.worker.rights.allowed(self.claim.as_ref(), operation, topics).map_err(Error::Outage)
    }

    fn check_definition(&self, leash: &Leash) -> Result<()> {
        let Some(claim) = &self.claim else { return Ok(()) };
        loop {
            match self.worker.rights.verdict(claim) {
                Some((Verdict::Allowed, _)) => return Ok(()),
                Some((Verdict::Denied(why) | Verdict::Unknown(why), _)) => return Err(Error::Outage(why)),
                None => leash.sleep(FIRST_VERDICT_PAUSE)?,
            }
        }
    }
}
