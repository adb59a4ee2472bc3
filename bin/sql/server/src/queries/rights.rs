//! [`Rights`]: the rights that each persistent query needs its author to have. `ottla_service::rights` asks the brokers for them.

pub use ottla_service::rights::Verdict;

use super::Deployed;
use crate::commands::Metastore;
use crate::service::Service;
use crate::settings::SQL;
use crate::user::User;
use ottla_client::Failure;
use ottla_core::security::Operation;
use ottla_service::node::Node;
use ottla_service::rights::{self, Asker, Claim};
use slog::{info, warn};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

pub struct Rights(rights::Rights);

impl Deref for Rights {
    type Target = rights::Rights;

    fn deref(&self) -> &rights::Rights {
        &self.0
    }
}

impl Rights {
    pub fn new(node: &Node<Metastore>) -> Rights {
        let (topic, renewal) = (node.command_topic.clone(), "repeat the statement with CREATE OR REPLACE");
        Rights(rights::Rights::new(Asker { own: node.own.clone(), topic, renewal, log: node.log.clone() }))
    }

    /// The rights that this server checks for a query.
    pub fn claim(service: &Service, deployed: &Deployed) -> Option<Claim> {
        claim_of(deployed).filter(|_| service.settings.needs_login())
    }

    /// Why a query must not work, and since when.
    pub fn pause(&self, deployed: &Deployed) -> Option<(String, i64)> {
        self.0.pause(&claim_of(deployed)?)
    }

    /// Makes the user the author of a query. Returns a warning if the check of the rights depends on the user's login.
    pub fn admit(service: &Service, user: &Arc<User>, deployed: &mut Deployed) -> Result<Option<String>, Failure> {
        let deployment = Arc::make_mut(&mut deployed.deployment);
        (deployment.author, deployment.basis) = (user.name.clone(), None);
        let Some(mut claim) = claim_of(deployed) else { return Ok(None) };
        let warning = service.queries.rights.0.admit(user, &mut claim)?;
        Arc::make_mut(&mut deployed.deployment).basis = claim.basis;
        Ok(warning)
    }
}

/// `None` if the query has no author, or if the server lends its rights to all.
fn claim_of(deployed: &Deployed) -> Option<Claim> {
    let Deployed { query, deployment } = deployed;
    let reads = deployed.inputs().filter(|topic| !is_own_log(deployed, topic)).map(|topic| (Operation::Read, topic.clone()));
    let writes = query.plan.sink.iter().map(|sink| &sink.topic).chain(&deployment.dead_letter_topic);
    let rights = reads.chain(writes.map(|topic| (Operation::Write, topic.clone()))).collect();
    Some(Claim { job: SQL.job, author: deployment.author.clone()?, basis: deployment.basis, rights })
}

/// Whether this is the processing log of the query's service. Its gate checks the author's right to each entry.
fn is_own_log(deployed: &Deployed, topic: &str) -> bool {
    // The name of a deployment is the service's prefix, and then at least this start of the query's id.
    let id: String = deployed.query.id.chars().take(64).collect();
    topic.strip_suffix("-processing-log").is_some_and(|prefix| deployed.deployment.name.starts_with(&format!("{prefix}-{id}")))
}

/// Checks all queries until the server stops, and logs each pause.
pub fn watch(service: &Arc<Service>) {
    let (rights, mut logged) = (&service.queries.rights, BTreeMap::<String, String>::new());
    let claims = || service.metastore().queries().filter_map(|deployed| Rights::claim(service, &deployed)).collect();
    rights.watch(&service.stopping, &claims, &mut || {
        let metastore = service.metastore();
        let paused: BTreeMap<String, String> =
            metastore.queries().filter_map(|one| Some((one.query.id.clone(), rights.pause(&one)?.0))).collect();
        for (id, reason) in paused.iter().filter(|(id, reason)| logged.get(*id) != Some(*reason)) {
            warn!(service.log, "the query pauses"; "query" => id, "reason" => reason);
        }
        for id in logged.keys().filter(|id| !paused.contains_key(*id) && metastore.catalog.query(id).is_some()) {
            info!(service.log, "the query's author has the rights again"; "query" => id);
        }
        logged = paused;
    });
}
