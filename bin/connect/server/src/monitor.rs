//! The worker's regular chores: it checks the authors' rights, and stores the topics that connectors have used.

use crate::limits::WORKER_USED_TOPICS_MAX;
use crate::metastore::Entry;
use crate::worker::Worker;
use ottla_service::commands::CommandWriter;
use ottla_service::threads::lock;
use slog::warn;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The brokers forget a transactional id that commits nothing for long.
const LOOKS_PER_COMMIT: u64 = 300;

pub fn watch_rights(worker: &Arc<Worker>) {
    let claims = || worker.node.metastore().connectors.values().filter_map(|stored| worker.claim(&stored.definition)).collect();
    worker.rights.watch(&worker.node.stopping, &claims, &mut || {});
}

pub fn watch_tasks(worker: &Arc<Worker>) {
    for look in (1..).take_while(|_| !worker.node.stopping.wait(LOOK_EVERY)) {
        let view = worker.node.view();
        let Some(writer) = view.active_writer().filter(|_| view.problem().is_none()) else { continue };
        if look % LOOKS_PER_COMMIT == 0 && !writer.is_current() {
            continue;
        }
        view.metastore.connectors.keys().for_each(|name| store_topics(worker, &writer, name));
    }
}

fn store_topics(worker: &Worker, writer: &CommandWriter, name: &str) {
    let _adding = lock(&worker.adding);
    let Some(stored) = worker.find(name) else { return };
    let (used, room) = (worker.tasks.report(name).status.topics, WORKER_USED_TOPICS_MAX.saturating_sub(stored.used.len()));
    let topics: BTreeSet<String> = used.difference(&stored.used).take(room).cloned().collect();
    if !topics.is_empty()
        && let Err(error) = worker.node.commit(writer, &Entry::Used { name: name.to_owned(), topics })
    {
        warn!(worker.node.log, "the worker can't store the topics of a connector"; "connector" => name, "reason" => %error);
    }
}
