//! [`Service`]: answers one request of the registry's API for one user. The registry's listener and the console both use it.
//!
//! The service catches up with `_schemas` before it answers, so a client reads at one broker what it has registered at another. If
//! the topic can't be read, the service still serves the schemas that it has. But it never says "not found" then, because a
//! deserializer would give up on that answer.

use super::acls::UserRights;
use super::audit::Audit;
use super::limits::{ID_FRESH, REQUEST_MAX, STALE_AFTER, WRITERS_MAX};
use super::store::{Snapshot, Store};
use crate::http::limits::LOOK_MAX;
use crate::http::{Caller, Gateway};
use ottla_core::protocol::Uuid;
use ottla_core::security::Authorizer;
use ottla_net::Lookout;
use ottla_registry::{Answer, Code, Decision, Error, Freshness, Registry, Request, decide};
use serde_json::json;
use slog::Logger;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::timeout;

/// The registry of this broker.
pub struct Service {
    pub(super) store: Store,
    /// The last copy of the ACLs.
    authorizer: Mutex<Option<Arc<Authorizer>>>,
    /// The time at which the last catch-up failed.
    gave_up: Mutex<Option<Instant>>,
    /// Places for the requests that wait for the topic beyond [`STALE_AFTER`].
    patient: Semaphore,
    lookout: Lookout,
    runtime: Handle,
    cluster_id: String,
    audit: Audit,
}

impl Service {
    /// A service that has read nothing yet. The runtime is that of the HTTP thread.
    pub fn new(
        gateway: &Gateway,
        (lookout, runtime): (Lookout, Handle),
        cluster_id: &str,
        (log, audit): (Logger, Logger),
    ) -> Service {
        let (authorizer, gave_up, audit) = (Mutex::default(), Mutex::default(), Audit::new(audit));
        Service {
            store: Store::new(gateway, log),
            authorizer,
            gave_up,
            patient: Semaphore::new(WRITERS_MAX - 1),
            lookout,
            runtime,
            cluster_id: cluster_id.to_owned(),
            audit,
        }
    }

    /// Answers a request, and blocks the thread meanwhile. A caller with `is_read_only` can't change anything.
    pub fn answer(&self, caller: &Caller, is_read_only: bool, request: &Request) -> Result<Answer, Error> {
        if let Some(answer) = self.about_cluster(request) {
            return Ok(answer);
        }
        let rights = UserRights::of(caller, self.authorizer()?);
        let decide = |registry: &Registry| decide(registry, request, &rights);
        let outcome = self.decide(request, &decide).and_then(|(topic_id, decision)| match decision.write {
            None => Ok((decision.answer, false)),
            Some(_) if is_read_only => {
                Err(Error::new(Code::Forbidden, "Users without a login may only read: ottla.console.anonymous is read."))
            }
            Some(_) => self.store.write((topic_id, decision), decide),
        });
        self.audit.note(caller, request, outcome.as_ref().map(|(_, has_written)| *has_written));
        outcome.map(|(answer, _)| answer)
    }

    /// Decides on the newest state that the broker can get. Returns the id of the topic too.
    fn decide(
        &self,
        request: &Request,
        decide: &impl Fn(&Registry) -> Result<Decision, Error>,
    ) -> Result<(Option<Uuid>, Decision), Error> {
        let on = |snapshot: Snapshot| decide(&snapshot.registry).map(|decision| (snapshot.topic_id, decision));
        let began = Instant::now();
        let freshness = request.freshness();
        let gave_up = || self.gave_up.lock().unwrap_or_else(PoisonError::into_inner);
        let is_down = gave_up().is_some_and(|at| at.elapsed() < STALE_AFTER);
        let is_good = |snapshot: &Snapshot| is_down || (freshness == Freshness::ById && snapshot.is_younger_than(ID_FRESH));
        let from_memory = |snapshot: Option<Snapshot>| {
            on(snapshot.filter(|_| freshness != Freshness::Latest)?).ok().filter(|(_, decision)| decision.write.is_none())
        };
        if let Some(decided) = from_memory(self.store.latest().filter(is_good)) {
            return Ok(decided);
        }
        let error = match self.store.catch_up(began + STALE_AFTER) {
            Ok(snapshot) => return on(snapshot),
            Err(error) => error,
        };
        *gave_up() = Some(Instant::now());
        match from_memory(self.store.latest()) {
            Some(decided) => Ok(decided),
            // A reader does not hold its thread any longer, so that readers of known schemas get one.
            None if request.method == "GET" => Err(error),
            // For the same reason, the other requests leave one of their threads free.
            None => {
                let _place = self.patient.try_acquire().map_err(|_| error)?;
                on(self.store.catch_up(began + REQUEST_MAX)?)
            }
        }
    }

    /// The present ACLs. The broker's loop copies them only if they have changed.
    fn authorizer(&self) -> Result<Arc<Authorizer>, Error> {
        let cached = || self.authorizer.lock().unwrap_or_else(PoisonError::into_inner);
        let known = cached().clone();
        if let Some(known) = known.as_ref().filter(|known| !known.settings.has_authorizer) {
            return Ok(known.clone());
        }
        let end = Instant::now() + STALE_AFTER;
        loop {
            let asked = async { timeout(LOOK_MAX, self.lookout.authorizer(known.clone())).await };
            match self.runtime.block_on(asked).ok().flatten() {
                Some(present) => return Ok(cached().insert(present).clone()),
                None if Instant::now() < end => std::thread::sleep(super::limits::PAUSE),
                None => {
                    return Err(Error::new(Code::Store, "The broker has not reached a controller yet, or is busy. Try again."));
                }
            }
        }
    }

    /// The answer that names the cluster.
    pub(super) fn cluster(&self) -> serde_json::Value {
        let clusters = json!({ "kafka-cluster": self.cluster_id, "schema-registry-cluster": "schema-registry" });
        json!({ "scope": { "path": [], "clusters": clusters }, "id": "" })
    }

    /// The paths under `/v1/metadata`, which need no state.
    fn about_cluster(&self, request: &Request) -> Option<Answer> {
        let path: Vec<&str> = request.split_path().1.iter().map(String::as_str).collect();
        match (request.method.as_str(), &path[..]) {
            ("GET", ["v1", "metadata", "id"]) => Some(self.cluster().into()),
            ("GET", ["v1", "metadata", "version"]) => {
                Some(json!({ "version": env!("CARGO_PKG_VERSION"), "commitId": "ottla" }).into())
            }
            _ => None,
        }
    }
}
