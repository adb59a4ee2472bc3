//! [`RemoteStore`]: the main loop's way to the objects of tiered storage.

use super::{Machine, Node};
use crate::host::Host;
use crate::inbox::Inbox;
use ottla_core::broker::RemoteMetrics;
use ottla_core::input::Input;
use ottla_core::remote::{StoreDone, StoreOp, StoreResult};

/// Performs the operations of [`ottla_core::remote`], and answers each one through the node's [`Inbox`].
pub trait RemoteStore {
    /// Accepts an operation. Does not wait for the store.
    fn submit(&mut self, operation: StoreOp);

    /// Gets the broker's figures before each scrape of its metrics.
    fn show(&mut self, _metrics: RemoteMetrics) {}
}

/// Stands in on a broker without a store, which may still come to lead a tiered partition.
pub(super) struct NoStore(pub Inbox);

impl RemoteStore for NoStore {
    fn submit(&mut self, StoreOp { id, .. }: StoreOp) {
        let result = StoreResult::Failed("this broker has no remote store".to_string());
        self.0.send(Input::Store(Box::new(StoreDone { id, result })));
    }
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Gives the node its remote store. Without one, all operations fail.
    #[must_use]
    pub fn with_remote_store(self, store: impl RemoteStore + 'static) -> Self {
        Node { remote: Box::new(store), ..self }
    }
}
