//! Waits until all brokers know of a change of ACLs, users, quotas or tokens, because the user's next command may ask any broker.
//! Brokers learn of a change a little later than the controller. The wait has a time limit, and the change stays valid if that
//! limit passes.

use super::{Client, Failure, Target};
use std::time::Duration;

/// The client asks no further broker after this time, and waits at most this long for one answer.
const WAIT_MAX: Duration = Duration::from_secs(2);
/// Pause before the client asks a broker again.
const PAUSE: Duration = Duration::from_millis(10);

impl Client {
    /// Asks each broker until `knows` is true or fails.
    pub(super) async fn wait_for_brokers(&mut self, knows: impl AsyncFn(&mut Client, Target) -> Result<bool, Failure>) {
        let (clock, patience) = (self.clock(), self.patience());
        let deadline = clock.now() + WAIT_MAX;
        self.set_patience(patience.min(WAIT_MAX));
        for broker in self.metadata_async(Some(&[])).await.map(|metadata| metadata.brokers).unwrap_or_default() {
            while clock.now() < deadline && matches!(knows(self, Target::Broker(broker.node_id)).await, Ok(false)) {
                clock.sleep(PAUSE).await;
            }
        }
        self.set_patience(patience);
    }
}
