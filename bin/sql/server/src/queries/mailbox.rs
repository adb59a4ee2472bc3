//! [`Mailbox`]: carries dead letters from the thread of a request to the thread of a query, and the query's progress back.

use crate::store::QueryStore;
use crate::threads::lock;
use crate::user::PATIENCE;
use ottla_sql_runtime::dead_letter::Letter;
use ottla_sql_runtime::{Replayed, Runner};
use std::sync::Mutex;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Instant;

/// Holds one batch, because the server runs one replay at a time.
#[derive(Default)]
pub struct Mailbox(Mutex<Option<(Vec<Letter>, Delivery)>>);

/// A batch for whose result a request waits.
pub struct Delivery {
    count: usize,
    deadline: Instant,
    answer: Sender<Replayed>,
}

impl Mailbox {
    /// The query works on the letters for at most [`PATIENCE`].
    pub fn send(&self, letters: Vec<Letter>) -> Receiver<Replayed> {
        let (answer, answered) = channel();
        let delivery = Delivery { count: letters.len(), deadline: Instant::now() + PATIENCE, answer };
        *lock(&self.0) = Some((letters, delivery));
        answered
    }

    /// Gives a waiting batch to the runner.
    pub fn deliver(&self, runner: &mut Runner<QueryStore>) -> Option<Delivery> {
        let (letters, delivery) = lock(&self.0).take().filter(|(_, delivery)| Instant::now() < delivery.deadline)?;
        runner.replay(letters);
        Some(delivery)
    }
}

impl Delivery {
    pub fn is_over(&self, runner: &Runner<QueryStore>) -> bool {
        runner.replayed().finished == self.count || Instant::now() >= self.deadline
    }

    /// Answers the request, unless it has stopped waiting, and takes the letters back.
    pub fn end(self, runner: &mut Runner<QueryStore>) {
        let _ = self.answer.send(runner.replayed());
        runner.replay(Vec::new());
    }
}
