//! Finds group coordinators and transaction coordinators, and sends requests to them.

use super::{Client, Failure, Target};
use crate::carrier::at_once;
use ottla_base::protocol::Request;
use ottla_client_core::call::CoordinatorKey;

impl Client {
    /// The id of the broker that coordinates a group. Asks once: a cluster without groups must first create the topic of their offsets.
    pub fn coordinator(&mut self, group: &str) -> Result<i32, Failure> {
        at_once(self.coordinator_async(group))
    }

    #[doc(hidden)]
    pub async fn coordinator_async(&mut self, group: &str) -> Result<i32, Failure> {
        self.find_coordinator(&CoordinatorKey::Group(group.into())).await
    }

    /// The id of the broker that coordinates the transactions of a transactional id.
    pub fn transaction_coordinator(&mut self, id: &str) -> Result<i32, Failure> {
        at_once(self.transaction_coordinator_async(id))
    }

    #[doc(hidden)]
    pub async fn transaction_coordinator_async(&mut self, id: &str) -> Result<i32, Failure> {
        self.find_coordinator(&CoordinatorKey::Transaction(id.into())).await
    }

    async fn find_coordinator(&mut self, key: &CoordinatorKey) -> Result<i32, Failure> {
        let found = key.read(self.ask_async(Target::Any, &key.request()).await?)?;
        self.brokers.insert(found.node_id, self.address_for(found.node_id, &found.host, found.port));
        Ok(found.node_id)
    }

    /// Asks the coordinator of a group, and retries while `judge` finds a retriable error.
    pub fn ask_coordinator<R: Request, T>(
        &mut self,
        group: &str,
        request: &R,
        judge: impl Fn(R::Response) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        at_once(self.ask_coordinator_async(group, request, judge))
    }

    #[doc(hidden)]
    pub async fn ask_coordinator_async<R: Request, T>(
        &mut self,
        group: &str,
        request: &R,
        judge: impl Fn(R::Response) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        self.persist_async(async |client| {
            let coordinator = client.coordinator_async(group).await?;
            judge(client.ask_async(Target::Broker(coordinator), request).await?)
        })
        .await
    }
}
