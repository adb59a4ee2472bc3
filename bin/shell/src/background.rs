//! [`Background`]: a low-priority thread for work that is not urgent, such as compaction.
//!
//! The background thread has a low priority, so the broker's other threads get a processor at once when they need one. Even on a
//! busy machine, the background thread gets about a tenth of a processor. So compaction, which runs there, still makes progress.
//!
//! The broker starts its low-priority background thread only when the first task for that thread arrives.

use futures_channel::oneshot;
use std::future::Future;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, OnceLock};
use std::thread;

/// How much the thread's nice value is above that of the broker.
const NICE: i32 = 10;

type Work = Box<dyn FnOnce() + Send>;

/// The thread, shared by all copies.
#[derive(Clone, Debug, Default)]
pub struct Background(Arc<OnceLock<Sender<Work>>>);

impl Background {
    /// Queues work and returns its result.
    pub fn run<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
        let (done, result) = oneshot::channel();
        // The receiver has gone if the broker is stopping.
        let work: Work = Box::new(move || _ = done.send(work()));
        self.0.get_or_init(start).send(work).expect("the thread ends with the last sender, or by a bug in its work");
        async move { result.await.expect("the work ended without a panic") }
    }
}

fn start() -> Sender<Work> {
    let (sender, works) = channel::<Work>();
    let run = move || {
        crate::platform::lower_thread_priority(NICE);
        works.into_iter().for_each(|work| work());
    };
    thread::Builder::new().name("background".to_owned()).spawn(run).expect("the system has room for a thread");
    sender
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use rustix::process::getpriority_process;

    #[test]
    fn work_is_done_in_order_on_one_thread_with_low_priority() {
        let background = Background::default();
        let work = |number| move || (number, thread::current().id(), getpriority_process(None));
        let runtime = tokio::runtime::Builder::new_current_thread().build().expect("a runtime");
        let done = runtime.block_on(join_all((0..3).map(|number| background.run(work(number)))));
        assert_eq!(done.iter().map(|(number, ..)| *number).collect::<Vec<_>>(), [0, 1, 2]);
        assert!(done.iter().all(|(_, thread, _)| *thread == done[0].1 && *thread != thread::current().id()));
        assert!(!cfg!(target_os = "linux") || done[0].2.is_ok_and(|nice| nice >= NICE));
    }
}
