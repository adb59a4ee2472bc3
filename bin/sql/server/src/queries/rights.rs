//! [`Rights`]: knows whether the author of each persistent query still exists, and may still read and write the query's topics.
//!
//! A query runs with the server's login, and the server stores no password. So [`watch`] asks the brokers about each author, again
//! and again. Ottla's brokers let their authorizer decide (`ottla_core::api::rights`). For other brokers, see `acl_copy`.
//!
//! Invariant: a query with an author writes only while it has a verdict that allows it, and that is younger than [`LEASE`]. The
//! verdicts are not stored. A server that starts or takes over asks for itself, before it runs the query.

use super::Deployed;
use super::acl_copy::{Basis, Fallback};
use crate::service::Service;
use crate::threads::{Flag, lock};
use crate::user::User;
use ottla_client::protocol::ErrorCode;
use ottla_client::protocol::messages::describe_configs::DescribeConfigsRequest;
use ottla_client::{Client, Failure, Target};
use ottla_core::api::rights::{Lacks, Right, question};
use ottla_core::security::Operation;
use ottla_system::datetime::now_ms;
use slog::{info, warn};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The pause between two checks, and the time for one answer. So a frozen broker leaves time to ask another.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// A verdict allows work for so long, from the moment of its question.
const LEASE: Duration = Duration::from_secs(8);
/// Claims in one request.
const CLAIMS_PER_REQUEST: usize = 100;

/// The rights that a query needs its author to have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Claim {
    pub(super) author: String,
    pub(super) basis: Option<Basis>,
    pub(super) rights: Vec<Right>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Verdict {
    Allowed,
    /// The author lacks a right, or is deleted.
    Denied(String),
    /// Nobody can tell, for this reason.
    Unknown(String),
}

struct Known {
    verdict: Verdict,
    asked: Instant,
    /// The time at which the verdict has changed.
    since_ms: i64,
}

#[derive(Default)]
pub struct Rights {
    known: Mutex<BTreeMap<Claim, Known>>,
    /// Set when a query waits for its first verdict.
    is_wanted: Flag,
    fallback: Fallback,
}

impl Claim {
    /// `None` if the query has no author, or if the server lends its rights to all.
    pub fn of(deployed: &Deployed) -> Option<Claim> {
        let Deployed { query, deployment } = deployed;
        let reads = deployed.inputs().filter(|topic| !is_own_log(deployed, topic)).map(|topic| (Operation::Read, topic.clone()));
        let writes = query.plan.sink.iter().map(|sink| &sink.topic).chain(&deployment.dead_letter_topic);
        let rights = reads.chain(writes.map(|topic| (Operation::Write, topic.clone()))).collect();
        Some(Claim { author: deployment.author.clone()?, basis: deployment.basis, rights })
    }

    /// The query's basis explains only its own topics. For others, only an ACL or the author's login counts.
    pub(super) fn to_use(&self, operation: Operation, topic: String) -> Claim {
        Claim { author: self.author.clone(), basis: Some(Basis::LOGIN), rights: vec![(operation, topic)] }
    }

    pub(super) fn verdict(&self, is_unknown: bool, lacks: Option<&Right>) -> Verdict {
        let author = &self.author;
        match lacks {
            _ if is_unknown => Verdict::Denied(format!("The query's author, user {author}, no longer exists.")),
            Some((operation, topic)) => {
                Verdict::Denied(format!("The query's author, user {author}, has lost {operation:?} on topic {topic}."))
            }
            None => Verdict::Allowed,
        }
    }

    pub(super) fn unknown(&self, why: impl std::fmt::Display) -> Verdict {
        Verdict::Unknown(format!("The server can't check the rights of the query's author, user {}: {why}", self.author))
    }
}

impl Rights {
    /// The rights that this server checks for a query.
    pub fn claim(service: &Service, deployed: &Deployed) -> Option<Claim> {
        Claim::of(deployed).filter(|_| service.settings.needs_login())
    }

    /// The verdict with the time of its change. `None` before the first check. Does not block.
    pub fn verdict(&self, claim: &Claim) -> Option<(Verdict, i64)> {
        let known = lock(&self.known);
        let Some(Known { verdict, asked, since_ms }) = known.get(claim) else {
            self.is_wanted.set();
            return None;
        };
        Some(if *verdict == Verdict::Allowed && asked.elapsed() >= LEASE {
            (claim.unknown("the brokers don't answer."), now_ms())
        } else {
            (verdict.clone(), *since_ms)
        })
    }

    pub fn allows(&self, claim: Option<&Claim>) -> bool {
        claim.is_none_or(|claim| matches!(self.verdict(claim), Some((Verdict::Allowed, _))))
    }

    /// Why a query must not work, and since when.
    pub fn pause(&self, deployed: &Deployed) -> Option<(String, i64)> {
        let claim = Claim::of(deployed).filter(|claim| lock(&self.known).contains_key(claim))?;
        match self.verdict(&claim)? {
            (Verdict::Allowed, _) => None,
            (Verdict::Denied(reason) | Verdict::Unknown(reason), since_ms) => Some((reason, since_ms)),
        }
    }

    /// Chooses how the server will check a query whose rights the user has just shown. Returns a warning if the check depends on
    /// the user's login.
    pub fn admit(service: &Service, user: &Arc<User>, deployed: &mut Deployed) -> Result<Option<String>, Failure> {
        let (rights, asked) = (&service.queries.rights, Instant::now());
        let deployment = Arc::make_mut(&mut deployed.deployment);
        // Brokers that answer the question need no basis. In their rolling upgrade, the query counts as an older one.
        (deployment.author, deployment.basis) = (user.name.clone(), None);
        let Some(mut claim) = Claim::of(deployed) else { return Ok(None) };
        let mut warning = None;
        if service.own.ask(|client| ask(service, client, std::slice::from_ref(&claim)))?.is_none() {
            (claim.basis, warning) =
                rights.fallback.admit(service, user, &claim).map(|(basis, warning)| (Some(basis), warning))?;
            Arc::make_mut(&mut deployed.deployment).basis = claim.basis;
        }
        rights.note(claim, Verdict::Allowed, asked);
        Ok(warning)
    }

    /// The topics among these on which the author of a query has this right now. Asks the brokers.
    pub fn allowed(
        &self,
        service: &Service,
        deployed: &Deployed,
        operation: Operation,
        topics: &[&str],
    ) -> Result<BTreeSet<String>, String> {
        let all = topics.iter().map(ToString::to_string);
        let Some(claim) = Rights::claim(service, deployed).filter(|_| !topics.is_empty()) else { return Ok(all.collect()) };
        let claims = Vec::from_iter(all.clone().map(|topic| claim.to_use(operation, topic)));
        let verdicts = service.own.ask(|client| self.judge(service, client, &claims)).map_err(|failure| failure.to_string())?;
        let allowed = all.zip(verdicts).filter_map(|(topic, verdict)| match verdict {
            Verdict::Allowed => Some(Ok(topic)),
            Verdict::Denied(_) => None,
            Verdict::Unknown(reason) => Some(Err(reason)),
        });
        allowed.collect()
    }

    /// Tells the server of a user's present login.
    pub fn meet(&self, user: &Arc<User>) {
        self.fallback.meet(user);
    }

    fn note(&self, claim: Claim, verdict: Verdict, asked: Instant) {
        let mut known = lock(&self.known);
        let since_ms = known.get(&claim).filter(|old| old.verdict == verdict).map_or_else(now_ms, |old| old.since_ms);
        known.insert(claim, Known { verdict, asked, since_ms });
    }

    fn judge(&self, service: &Service, client: &mut Client, claims: &[Claim]) -> Result<Vec<Verdict>, Failure> {
        let Some(answers) = ask(service, client, claims)? else { return self.fallback.judge(service, client, claims) };
        Ok(claims.iter().zip(answers).map(|(claim, lacks)| claim.verdict(lacks.is_unknown, lacks.rights.first())).collect())
    }

    fn check(&self, service: &Service, client: &mut Client, claims: &[Claim]) {
        let asked = Instant::now();
        match self.judge(service, client, claims) {
            Ok(verdicts) => claims.iter().zip(verdicts).for_each(|(claim, verdict)| self.note(claim.clone(), verdict, asked)),
            Err(failure) => {
                for claim in claims {
                    if !matches!(self.verdict(claim), Some((Verdict::Allowed | Verdict::Denied(_), _))) {
                        self.note(claim.clone(), claim.unknown(&failure), asked);
                    }
                }
            }
        }
    }
}

/// Whether this is the processing log of the query's service. Its gate checks the author's right to each entry.
fn is_own_log(deployed: &Deployed, topic: &str) -> bool {
    // The name of a deployment is the service's prefix, and then at least this start of the query's id.
    let id: String = deployed.query.id.chars().take(64).collect();
    topic.strip_suffix("-processing-log").is_some_and(|prefix| deployed.deployment.name.starts_with(&format!("{prefix}-{id}")))
}

/// Checks all queries until the server stops. A standby does it too, so that its takeover need not wait.
pub fn watch(service: &Arc<Service>) {
    let (rights, mut logged) = (&service.queries.rights, BTreeMap::<String, String>::new());
    let mut client = service.own.client().with_request_timeout(CHECK_EVERY);
    client.set_patience(2 * CHECK_EVERY);
    while !service.stopping.is_set() {
        rights.is_wanted.clear();
        let metastore = service.metastore();
        let claims: BTreeSet<Claim> = metastore.queries().filter_map(|deployed| Rights::claim(service, &deployed)).collect();
        // The metastore may not have a query yet that has just been admitted.
        lock(&rights.known).retain(|claim, known| claims.contains(claim) || known.asked.elapsed() < LEASE);
        rights.fallback.keep_only(&claims);
        Vec::from_iter(claims).chunks(CLAIMS_PER_REQUEST).for_each(|claims| rights.check(service, &mut client, claims));
        let paused: BTreeMap<String, String> =
            metastore.queries().filter_map(|one| Some((one.query.id.clone(), rights.pause(&one)?.0))).collect();
        for (id, reason) in paused.iter().filter(|(id, reason)| logged.get(*id) != Some(*reason)) {
            warn!(service.log, "the query pauses"; "query" => id, "reason" => reason);
        }
        for id in logged.keys().filter(|id| !paused.contains_key(*id) && metastore.catalog.query(id).is_some()) {
            info!(service.log, "the query's author has the rights again"; "query" => id);
        }
        logged = paused;
        // A query that the metastore does not have yet must not make the checks follow each other without a pause.
        service.stopping.wait(CHECK_EVERY / 10);
        rights.is_wanted.wait(CHECK_EVERY - CHECK_EVERY / 10);
    }
}

/// One answer for each claim. `None` if the broker does not know the question.
fn ask(service: &Service, client: &mut Client, claims: &[Claim]) -> Result<Option<Vec<Lacks>>, Failure> {
    let topic = service.settings.command_topic();
    let resources = claims.iter().map(|claim| question(&topic, &claim.author, &claim.rights)).collect();
    let request = DescribeConfigsRequest { resources, ..DescribeConfigsRequest::default() };
    let results = client.persist(|client| client.ask(Target::Any, &request))?.results;
    // Only a broker that takes the question for an ordinary one gives these errors.
    let ordinary = [ErrorCode::TopicAuthorizationFailed, ErrorCode::UnknownTopicOrPartition].map(ErrorCode::code);
    for result in results.iter().filter(|result| !ordinary.contains(&result.error_code)) {
        Failure::check(result.error_code, result.error_message.as_ref(), || "the rights of users".to_owned())?;
    }
    let answers: Option<Vec<Lacks>> = results.iter().map(|result| Lacks::of(&result.configs)).collect();
    Ok(answers.filter(|answers| answers.len() == claims.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_works_only_with_a_young_verdict_that_allows_it() {
        let claim = Claim { author: "ann".into(), basis: None, rights: vec![(Operation::Read, "pay".into())] };
        let rights = Rights::default();
        assert!(rights.allows(None) && !rights.allows(Some(&claim)) && rights.is_wanted.is_set());
        rights.note(claim.clone(), Verdict::Allowed, Instant::now() + 100 * LEASE);
        assert!(rights.allows(Some(&claim)));
        rights.note(claim.clone(), Verdict::Allowed, Instant::now() - LEASE);
        assert!(matches!(rights.verdict(&claim), Some((Verdict::Unknown(_), _))) && !rights.allows(Some(&claim)));
    }
}
