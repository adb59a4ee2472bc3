//! Finds group coordinators and transaction coordinators, and sends requests to them.

use super::{Client, Failure, Target};
use ottla_base::protocol::Request;
use ottla_client_core::call::CoordinatorKey;

impl Client {
    /// The id of the broker that coordinates a group. Asks once: a cluster without groups must first create the topic of their offsets.
    pub fn coordinator(&mut self, group: &str) -> Result<i32, Failure> {
        self.find_coordinator(&CoordinatorKey::Group(group.into()))
    }

    /// The id of the broker that coordinates the transactions of a transactional id.
    pub fn transaction_coordinator(&mut self, id: &str) -> Result<i32, Failure> {
        self.find_coordinator(&CoordinatorKey::Transaction(id.into()))
    }

    fn find_coordinator(&mut self, key: &CoordinatorKey) -> Result<i32, Failure> {
        let found = key.read(self.ask(Target::Any, &key.request())?)?;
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
        self.persist(|client| {
            let coordinator = client.coordinator(group)?;
            judge(client.ask(Target::Broker(coordinator), request)?)
        })
    }
}
