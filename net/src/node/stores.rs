//! [`Stores`]: lets the owner of the listeners' key stores and trust stores check and follow their dynamic settings.

use super::{Machine, Node};
use crate::host::Host;
use ottla_core::broker::StoreChange;
use ottla_core::config::Values;
use ottla_core::time::Now;

/// The stores of a broker's listeners. The main loop waits for both calls.
pub trait Stores {
    /// Tries a change before the controller gets it.
    ///
    /// # Errors
    /// A sentence for the client.
    fn check(&self, change: &StoreChange) -> Result<(), String>;

    /// Gets the broker's dynamic settings in each round, before any answer of that round goes out.
    fn follow(&mut self, settings: &Values);
}

impl<H: Host, M: Machine> Node<H, M> {
    /// Gives the node its stores. A node without them has no TLS, and refuses no change.
    #[must_use]
    pub fn with_stores(self, stores: impl Stores + 'static) -> Self {
        Node { stores: Some(Box::new(stores)), ..self }
    }

    /// Checks the requests that wait for it, and returns whether there were any.
    pub(super) fn check_stores(&mut self, now: Now) -> bool {
        let mut has_checked = false;
        while let Some(mut check) = self.broker.take_store_check() {
            self.tell_stores();
            for change in check.changes.iter_mut().filter(|change| change.refusal.is_none()) {
                change.refusal = self.stores.as_ref().and_then(|stores| stores.check(change).err());
            }
            self.broker.stores_checked(now, check, &mut self.outputs);
            has_checked = true;
        }
        has_checked
    }

    pub(super) fn tell_stores(&mut self) {
        if let Some((stores, settings)) = self.stores.as_mut().zip(self.broker.dynamic_settings()) {
            stores.follow(settings);
        }
    }
}
