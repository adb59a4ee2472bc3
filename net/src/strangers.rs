//! [`Strangers`]: a bounded set of connections that have not authenticated yet. When the set is full, the broker closes the
//! oldest.
//!
//! An attacker can't keep other brokers from connecting by opening many connections that send nothing. At the limit of
//! unauthenticated connections, the broker closes the oldest one. A real broker begins its handshake at once, so it authenticates
//! before its connection becomes the oldest.

use crate::bell::Bell;
use core::cell::{Cell, RefCell};
use core::future::{Future, poll_fn};
use core::pin::pin;
use core::task::{Context, Poll};
use futures_util::future::{Either, select};
use std::collections::VecDeque;
use std::rc::Rc;

/// The places, oldest first; cheap to clone.
#[derive(Clone)]
pub(crate) struct Strangers {
    places: Rc<RefCell<VecDeque<Rc<Taken>>>>,
    max: usize,
}

#[derive(Default)]
struct Taken {
    is_lost: Cell<bool>,
    bell: Bell,
}

/// A stranger's place, free again when this is dropped.
pub(crate) struct Place {
    strangers: Strangers,
    taken: Rc<Taken>,
}

impl Strangers {
    pub(crate) fn new(max: usize) -> Strangers {
        Strangers { places: Rc::default(), max }
    }

    /// Takes a place for a new connection. If all are taken, the oldest connection loses its place.
    pub(crate) fn enter(&self) -> Place {
        let mut places = self.places.borrow_mut();
        if places.len() >= self.max
            && let Some(oldest) = places.pop_front()
        {
            oldest.is_lost.set(true);
            oldest.bell.ring();
        }
        let taken = Rc::new(Taken::default());
        places.push_back(taken.clone());
        Place { strangers: self.clone(), taken }
    }
}

impl Place {
    /// Ready as soon as the connection has lost its place.
    pub(crate) fn poll_lost(&self, cx: &Context<'_>) -> Poll<()> {
        self.taken.bell.listen(cx);
        if self.taken.is_lost.get() { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Runs `task` until it ends or the connection loses its place.
    pub(crate) async fn hold<T>(&self, task: impl Future<Output = Result<T, String>>) -> Result<T, String> {
        let lost = poll_fn(|cx| self.poll_lost(cx));
        match select(pin!(task), pin!(lost)).await {
            Either::Left((done, _)) => done,
            Either::Right(_) => Err("too many connections have not authenticated yet, and this is the oldest".to_string()),
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.strangers.places.borrow_mut().retain(|taken| !Rc::ptr_eq(taken, &self.taken));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::pending;

    fn is_lost(place: &Place) -> bool {
        place.hold(pending::<Result<(), String>>()).now_or_never().is_some()
    }

    #[test]
    fn at_the_bound_the_oldest_stranger_loses_its_place() {
        let strangers = Strangers::new(2);
        let (first, second) = (strangers.enter(), strangers.enter());
        assert!(!is_lost(&first) && !is_lost(&second));
        let third = strangers.enter();
        assert!(is_lost(&first) && !is_lost(&second) && !is_lost(&third));
        drop(second);
        let _fourth = strangers.enter();
        assert!(!is_lost(&third), "a place was free");
        drop(first);
        assert_eq!(strangers.places.borrow().len(), 2);
    }
}
