//! [`Bell`]: wakes another task of the same thread, as a condition variable does between threads.
//!
//! A task that waits for a condition calls [`Bell::listen`] each time its future is polled, and then checks the condition. The
//! task that changes the condition calls [`Bell::ring`] to wake it. Only one task can wait on a bell: a second one would replace
//! the first.

use core::cell::Cell;
use core::future::poll_fn;
use core::task::{Context, Poll, Waker};

/// One waiter's bell.
#[derive(Default)]
pub(crate) struct Bell(Cell<Option<Waker>>);

impl Bell {
    /// Makes the next ring wake the task of `cx`.
    pub(crate) fn listen(&self, cx: &Context<'_>) {
        let known = self.0.take().filter(|waker| waker.will_wake(cx.waker()));
        self.0.set(Some(known.unwrap_or_else(|| cx.waker().clone())));
    }
    /// Wakes the waiter, if there is one.
    pub(crate) fn ring(&self) {
        if let Some(waker) = self.0.take() {
            waker.wake();
        }
    }
}

/// Lets all other ready tasks run first.
pub(crate) async fn yield_once() {
    let mut has_yielded = false;
    poll_fn(|cx| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}
