//! [`Here`]: the facts about its own broker that an HTTP handler can read directly, without a Kafka request. No ACL protects
//! these reads, so the handler must first check the user's permission with [`super::Call::require`].

use super::limits::LOOK_MAX;
use super::{Caller, ConnectWorker, SqlServer};
use crate::history::History;
use ottla_net::{Lookout, NodeMetrics, OpenControllers};
use ottla_registry::{Answer, Error, Request};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{Duration, Instant};
use tokio::runtime::Handle;
use tokio::time::timeout;

/// A look stays valid for one millisecond per so many partitions and groups.
const ITEMS_PER_MS: usize = 10;
/// The longest time for which it stays valid.
const VALID_MAX: Duration = Duration::from_secs(1);

/// Returns how many fsyncs the broker has done.
pub type Fsyncs = Arc<dyn Fn() -> u64 + Send + Sync>;

/// Answers a request of the schema registry's API for a user. The flag says that the user may only read. Blocks the thread.
pub type AskRegistry = Box<dyn Fn(&Caller, bool, &Request) -> Result<Answer, Error> + Send + Sync>;

/// This broker.
pub struct Here {
    /// Its `node.id`.
    pub id: i32,
    /// When it started.
    pub started: Instant,
    /// Its events and its figures of the last hour.
    pub history: History,
    /// Grows while producers write to it or to its leaders.
    pub fsyncs: Fsyncs,
    /// Its schema registry, which checks ACLs itself. It is set before the first request.
    pub(super) registry: OnceLock<AskRegistry>,
    /// The SQL server of its console, if the settings name one.
    pub(crate) sql: Option<SqlServer>,
    /// The Connect worker of its console, if the settings name one.
    pub(crate) connect: Option<ConnectWorker>,
    /// The controllers that undo its logins and ACLs.
    pub(crate) open_controllers: OpenControllers,
    lookout: Lookout,
    runtime: Handle,
    latest: Latest<Option<Arc<NodeMetrics>>>,
}

/// The last result of some costly work, and the end of its validity.
struct Latest<T>(Mutex<Option<(T, Instant)>>);

impl Here {
    /// The broker with this id. The runtime is that of the HTTP thread.
    pub fn new(id: i32, history: History, fsyncs: Fsyncs, lookout: Lookout, runtime: Handle) -> Here {
        Here {
            id,
            started: Instant::now(),
            history,
            fsyncs,
            registry: OnceLock::new(),
            sql: None,
            connect: None,
            open_controllers: OpenControllers::default(),
            lookout,
            runtime,
            latest: Latest(Mutex::new(None)),
        }
    }

    /// The broker's figures; `None` if its loop has ended or does not answer within [`LOOK_MAX`]. Blocks the thread.
    ///
    /// The loop visits all partitions for a look, and no quota counts that. So all callers share one look.
    pub fn metrics(&self) -> Option<Arc<NodeMetrics>> {
        self.latest.get(|| {
            let node = self.runtime.block_on(async { timeout(LOOK_MAX, self.lookout.look()).await.ok().flatten() });
            let items = node.as_ref().map_or(0, |node| node.broker.cluster_partitions + node.broker.groups.len());
            (node.map(Arc::new), Duration::from_millis((items / ITEMS_PER_MS) as u64).min(VALID_MAX))
        })
    }
}

impl<T: Clone> Latest<T> {
    /// Does the work, unless it runs already or its result is still valid.
    fn get(&self, work: impl FnOnce() -> (T, Duration)) -> T {
        let asked = Instant::now();
        let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((result, _)) = latest.as_ref().filter(|(_, end)| asked < *end) {
            return result.clone();
        }
        let (result, validity) = work();
        *latest = Some((result.clone(), Instant::now() + validity));
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn callers_share_a_result_while_it_is_valid() {
        let latest = Latest(Mutex::new(None));
        let results = [(1, Duration::ZERO), (2, Duration::from_secs(3600)), (3, Duration::ZERO)].map(|next| latest.get(|| next));
        assert_eq!(results, [1, 2, 2]);
    }
}
