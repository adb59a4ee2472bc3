//! [`Courier`]: takes the inputs of one thread's connections to the node, in their order.
//!
//! A network thread gathers the requests of all connections that are ready, and so wakes the node once for them.

use crate::bell::Bell;
use crate::inbox::Inbox;
use core::cell::RefCell;
use core::future::poll_fn;
use core::task::Poll;
use ottla_core::input::Input;

/// With so many inputs the node begins, while the thread reads on.
const GATHERED_MAX: usize = 64;

/// One thread's way to the node.
pub(super) struct Courier {
    inbox: Inbox,
    /// `None` unless [`Courier::gather`] runs.
    gathered: RefCell<Option<Vec<Input>>>,
    bell: Bell,
}

impl Courier {
    pub(super) fn new(inbox: Inbox) -> Courier {
        Courier { inbox, gathered: RefCell::new(None), bell: Bell::default() }
    }

    pub(super) fn send(&self, input: Input) {
        let Some(gathered) = &mut *self.gathered.borrow_mut() else { return self.inbox.send(input) };
        gathered.push(input);
        if gathered.len() < GATHERED_MAX { self.bell.ring() } else { self.inbox.send_all(std::mem::take(gathered)) }
    }

    /// A task that never ends. It gets its turn after the connections that were ready together with the first one.
    pub(super) async fn gather(&self) {
        poll_fn(|context| {
            self.bell.listen(context);
            if let Some(inputs) = self.gathered.replace(Some(Vec::new())).filter(|inputs| !inputs.is_empty()) {
                self.inbox.send_all(inputs);
            }
            Poll::<()>::Pending
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inbox::Fact;
    use futures_util::FutureExt;
    use ottla_core::ids::ConnectionId;

    #[test]
    fn the_inputs_of_one_poll_arrive_together_and_in_order() {
        let (inbox, mut node) = Inbox::new();
        let courier = Courier::new(inbox);
        courier.gather().now_or_never();
        (0..70).for_each(|id| courier.send(Input::Closed { connection: ConnectionId(id) }));
        courier.gather().now_or_never();
        for expected in [0..64, 64..70] {
            let Ok(Fact::Inputs(inputs)) = node.0.try_recv() else { panic!("they come together") };
            let ids = inputs.iter().map(|input| if let Input::Closed { connection } = input { Some(connection.0) } else { None });
            assert!(ids.eq(expected.map(Some)));
        }
    }
}
