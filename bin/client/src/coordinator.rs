//! Finds group coordinators and transaction coordinators, and sends requests to them.

use super::{Client, Failure, Target};
use ottla_core::protocol::messages::find_coordinator::FindCoordinatorRequest;
use ottla_core::protocol::{Request, Text};

impl Client {
    /// The id of the broker that coordinates a group. Asks once: a cluster without groups must first create the topic of their offsets.
    pub fn coordinator(&mut self, group: &str) -> Result<i32, Failure> {
        self.find_coordinator(0, group, || format!("the coordinator of group {group}"))
    }

    /// The id of the broker that coordinates the transactions of a transactional id.
    pub fn transaction_coordinator(&mut self, id: &str) -> Result<i32, Failure> {
        self.find_coordinator(1, id, || format!("the coordinator of transactional id {id}"))
    }

    fn find_coordinator(&mut self, key_type: i8, key: &str, about: impl Fn() -> String) -> Result<i32, Failure> {
        let request = FindCoordinatorRequest { key_type, coordinator_keys: vec![Text::from(key)], ..Default::default() };
        let answer = self.ask(Target::Any, &request)?;
        let found = answer.coordinators.into_iter().find(|found| found.key == key);
        let found = found.ok_or_else(|| Failure::Nonsense(format!("the answer does not mention {}", about())))?;
        Failure::check(found.error_code, found.error_message.as_ref(), &about)?;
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
