//! [`Directory`]: tells the broker's connections whether the schema ids of produced records are registered.
//!
//! The directory answers at once if it knows all ids. Otherwise one thread catches up with `_schemas` first, once for all waiting
//! connections, because the producer may have registered the schema at another broker a moment ago. Each connection asks one
//! question at a time, which bounds the queue.

use super::Service;
use super::limits::{ID_FRESH, STALE_AFTER};
use futures_channel::oneshot;
use ottla_net::{SchemaDirectory, SchemaUse, Subjects};
use ottla_registry::Registry;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, OnceLock};
use std::time::Instant;

/// A connection's thread looks up at most so many ids itself.
const AT_ONCE_MAX: usize = 64;

/// A question of a connection. `None` only asks for a catch-up.
type Question = Option<(Vec<SchemaUse>, oneshot::Sender<Vec<bool>>)>;

/// The directory.
pub struct Directory {
    service: Arc<Service>,
    /// The queue of the thread, which starts at the first question.
    queue: OnceLock<Sender<Question>>,
    /// The queue has a request for a catch-up.
    is_refreshing: Arc<AtomicBool>,
}

impl Directory {
    /// The directory of this registry.
    pub fn new(service: Arc<Service>) -> Directory {
        Directory { service, queue: OnceLock::new(), is_refreshing: Arc::default() }
    }

    fn send(&self, question: Question) {
        let start = || {
            let ((queue, questions), service, is_refreshing) = (channel(), self.service.clone(), self.is_refreshing.clone());
            // Without the thread, the questions are dropped, and the producers retry.
            let _ = std::thread::Builder::new()
                .name("schema-ids".to_owned())
                .spawn(move || serve(&service, &questions, &is_refreshing));
            queue
        };
        let _ = self.queue.get_or_init(start).send(question);
    }
}

impl SchemaDirectory for Directory {
    fn look_up(&self, uses: Vec<SchemaUse>, answer: oneshot::Sender<Vec<bool>>) {
        let latest = self.service.store.latest().filter(|_| uses.len() <= AT_ONCE_MAX);
        let Some(latest) = latest.filter(|latest| uses.iter().all(|used| has(&latest.registry, used))) else {
            return self.send(Some((uses, answer)));
        };
        let _ = answer.send(vec![true; uses.len()]);
        // This is how the broker learns of a permanent deletion.
        if !latest.is_younger_than(ID_FRESH) && !self.is_refreshing.swap(true, Ordering::Relaxed) {
            self.send(None);
        }
    }
}

fn serve(service: &Service, questions: &Receiver<Question>, is_refreshing: &AtomicBool) {
    while let Ok(first) = questions.recv() {
        let waiting: Vec<_> = [first].into_iter().chain(questions.try_iter()).flatten().collect();
        let fresh = service.store.catch_up(Instant::now() + STALE_AFTER).ok();
        is_refreshing.store(false, Ordering::Relaxed);
        let Some(snapshot) = fresh.clone().or_else(|| service.store.latest()) else { continue };
        for (uses, answer) in waiting {
            let known: Vec<bool> = uses.iter().map(|used| has(&snapshot.registry, used)).collect();
            // An old state can tell that an id is registered, but not that it is unknown.
            if fresh.is_some() || !known.contains(&false) {
                let _ = answer.send(known);
            }
        }
    }
}

fn has(registry: &Registry, used: &SchemaUse) -> bool {
    match &used.subjects {
        Subjects::Named(name) => registry.first_subject_with_id(used.id, name) == Some(name),
        Subjects::Prefixed(prefix) => {
            registry.first_subject_with_id(used.id, prefix).is_some_and(|name| name.starts_with(prefix))
        }
    }
}
