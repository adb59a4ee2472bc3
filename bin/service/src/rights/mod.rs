//! [`Rights`]: knows whether the author of each job still exists, and may still use its topics. A job is a query or a connector.
//!
//! A job runs with the server's login, and the server stores no password. So [`Rights::watch`] asks the brokers about each author, again
//! and again. Ottla's brokers let their authorizer decide (`ottla_core::api::rights`). For other brokers, see `acl_copy`.
//!
//! Invariant: a job with an author writes only while it has a verdict that allows it, and that is younger than [`LEASE`]. The
//! verdicts are not stored. A server that starts or takes over asks for itself, before it runs the job.

mod acl_copy;

pub use acl_copy::Basis;

use crate::threads::{Flag, lock};
use crate::user::User;
use acl_copy::Fallback;
use ottla_client::protocol::ErrorCode;
use ottla_client::protocol::messages::describe_configs::DescribeConfigsRequest;
use ottla_client::{Client, Failure, Target};
use ottla_core::api::rights::{Lacks, Right, question};
use ottla_core::security::Operation;
use ottla_system::datetime::now_ms;
use slog::Logger;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// The pause between two checks, and the time for one answer. So a frozen broker leaves time to ask another.
const CHECK_EVERY: Duration = Duration::from_secs(2);
/// A verdict allows work for so long, from the moment of its question.
const LEASE: Duration = Duration::from_secs(8);
/// Claims in one request.
const CLAIMS_PER_REQUEST: usize = 100;

/// The rights that a job needs its author to have.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Claim {
    /// The word for the job in messages.
    pub job: &'static str,
    pub author: String,
    pub basis: Option<Basis>,
    pub rights: Vec<Right>,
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

/// The server that asks.
pub struct Asker {
    pub own: Arc<User>,
    /// The topic and transactional id on which the brokers check the server's right to ask.
    pub topic: String,
    /// How a user gives an older job a basis.
    pub renewal: &'static str,
    pub log: Logger,
}

pub struct Rights {
    asker: Asker,
    known: Mutex<BTreeMap<Claim, Known>>,
    /// Set when a job waits for its first verdict.
    is_wanted: Flag,
    fallback: Fallback,
}

impl Claim {
    /// The job's basis explains only its own topics. For others, only an ACL or the author's login counts.
    pub fn to_use(&self, operation: Operation, topic: String) -> Claim {
        Claim { job: self.job, author: self.author.clone(), basis: Some(Basis::LOGIN), rights: vec![(operation, topic)] }
    }

    fn verdict(&self, is_unknown: bool, lacks: Option<&Right>) -> Verdict {
        let Claim { job, author, .. } = self;
        match lacks {
            _ if is_unknown => Verdict::Denied(format!("The {job}'s author, user {author}, no longer exists.")),
            Some((operation, topic)) => {
                Verdict::Denied(format!("The {job}'s author, user {author}, has lost {operation:?} on topic {topic}."))
            }
            None => Verdict::Allowed,
        }
    }

    fn unknown(&self, why: impl std::fmt::Display) -> Verdict {
        Verdict::Unknown(format!("The server can't check the rights of the {}'s author, user {}: {why}", self.job, self.author))
    }
}

impl Rights {
    pub fn new(asker: Asker) -> Rights {
        Rights { asker, known: Mutex::default(), is_wanted: Flag::default(), fallback: Fallback::default() }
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

    /// Why a job must not work, and since when.
    pub fn pause(&self, claim: &Claim) -> Option<(String, i64)> {
        lock(&self.known).get(claim)?;
        match self.verdict(claim)? {
            (Verdict::Allowed, _) => None,
            (Verdict::Denied(reason) | Verdict::Unknown(reason), since_ms) => Some((reason, since_ms)),
        }
    }

    /// Chooses how the server will check a job whose rights the user has just shown. Returns a warning if the check depends on
    /// the user's login.
    pub fn admit(&self, user: &Arc<User>, claim: &mut Claim) -> Result<Option<String>, Failure> {
        let (asked, mut warning) = (Instant::now(), None);
        // Brokers that answer the question need no basis. In their rolling upgrade, the job counts as an older one.
        claim.basis = None;
        if self.asker.own.ask(|client| ask(&self.asker, client, std::slice::from_ref(claim)))?.is_none() {
            (claim.basis, warning) =
                self.fallback.admit(&self.asker, user, claim).map(|(basis, warning)| (Some(basis), warning))?;
        }
        self.note(claim.clone(), Verdict::Allowed, asked);
        Ok(warning)
    }

    /// Checks the present claims again and again, until the server stops. A standby does it too, so that its takeover need not wait.
    pub fn watch(&self, stopping: &Flag, present: &dyn Fn() -> BTreeSet<Claim>, after_check: &mut dyn FnMut()) {
        let mut client = self.asker.own.client().with_request_timeout(CHECK_EVERY);
        client.set_patience(2 * CHECK_EVERY);
        while !stopping.is_set() {
            self.is_wanted.clear();
            let claims = present();
            // The metastore may not have a job yet that has just been admitted.
            lock(&self.known).retain(|claim, known| claims.contains(claim) || known.asked.elapsed() < LEASE);
            self.fallback.keep_only(&claims);
            Vec::from_iter(claims).chunks(CLAIMS_PER_REQUEST).for_each(|claims| self.check(&mut client, claims));
            after_check();
            // A job that the metastore does not have yet must not make the checks follow each other without a pause.
            stopping.wait(CHECK_EVERY / 10);
            self.is_wanted.wait(CHECK_EVERY - CHECK_EVERY / 10);
        }
    }

    /// The topics among these on which the author of a job has this right now. Asks the brokers.
    pub fn allowed(&self, claim: Option<&Claim>, operation: Operation, topics: &[&str]) -> Result<BTreeSet<String>, String> {
        let all = topics.iter().map(ToString::to_string);
        let Some(claim) = claim.filter(|_| !topics.is_empty()) else { return Ok(all.collect()) };
        let claims = Vec::from_iter(all.clone().map(|topic| claim.to_use(operation, topic)));
        let verdicts = self.asker.own.ask(|client| self.judge(client, &claims)).map_err(|failure| failure.to_string())?;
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

    fn judge(&self, client: &mut Client, claims: &[Claim]) -> Result<Vec<Verdict>, Failure> {
        let Some(answers) = ask(&self.asker, client, claims)? else { return self.fallback.judge(&self.asker, client, claims) };
        Ok(claims.iter().zip(answers).map(|(claim, lacks)| claim.verdict(lacks.is_unknown, lacks.rights.first())).collect())
    }

    fn check(&self, client: &mut Client, claims: &[Claim]) {
        let asked = Instant::now();
        match self.judge(client, claims) {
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

/// One answer for each claim. `None` if the broker does not know the question.
fn ask(asker: &Asker, client: &mut Client, claims: &[Claim]) -> Result<Option<Vec<Lacks>>, Failure> {
    let resources = claims.iter().map(|claim| question(&asker.topic, &claim.author, &claim.rights)).collect();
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
    fn a_job_works_only_with_a_young_verdict_that_allows_it() {
        let claim = Claim { job: "query", author: "ann".into(), basis: None, rights: vec![(Operation::Read, "pay".into())] };
        let own = Arc::new(User::new(None, String::new(), &[], ottla_client::Security::default()));
        let rights = Rights::new(Asker { own, topic: String::new(), renewal: "", log: Logger::root(slog::Discard, slog::o!()) });
        assert!(rights.allows(None) && !rights.allows(Some(&claim)) && rights.is_wanted.is_set());
        rights.note(claim.clone(), Verdict::Allowed, Instant::now() + 100 * LEASE);
        assert!(rights.allows(Some(&claim)));
        rights.note(claim.clone(), Verdict::Allowed, Instant::now() - LEASE);
        assert!(matches!(rights.verdict(&claim), Some((Verdict::Unknown(_), _))) && !rights.allows(Some(&claim)));
    }
}
