//! Requests that change the cluster: its controllers, its brokers, its feature level, and the assignment of replicas.

use super::{Client, Failure, Target};
use ottla_base::levels::{LEVEL_FEATURE, LEVEL_MAX};
use ottla_base::moves::Move;
use ottla_base::protocol::messages::add_raft_voter::AddRaftVoterRequest;
use ottla_base::protocol::messages::alter_partition_reassignments::AlterPartitionReassignmentsRequest;
use ottla_base::protocol::messages::alter_partition_reassignments::request::{Partitions, Topics};
use ottla_base::protocol::messages::describe_quorum::{self, DescribeQuorumRequest};
use ottla_base::protocol::messages::list_partition_reassignments::{self, ListPartitionReassignmentsRequest};
use ottla_base::protocol::messages::remove_raft_voter::RemoveRaftVoterRequest;
use ottla_base::protocol::messages::unregister_broker::UnregisterBrokerRequest;
use ottla_base::protocol::messages::update_features::UpdateFeaturesRequest;
use ottla_base::protocol::messages::update_features::request::FeatureUpdates;

/// Partitions in one request for reassignments.
const MOVES_PER_REQUEST: usize = 500;

impl Client {
    /// The leader and the voters of the controller's log. Only the active controller can tell.
    pub fn controllers(&mut self) -> Result<describe_quorum::response::Partitions, Failure> {
        let topic =
            describe_quorum::request::Topics { topic_name: "__cluster_metadata".into(), partitions: vec![Default::default()] };
        let request = DescribeQuorumRequest { topics: vec![topic] };
        self.persist(|client| {
            let answer = client.ask(Target::Any, &request)?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || "the controllers".into())?;
            Ok(answer.topics.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default())
        })
    }

    /// Makes a running process a controller.
    pub fn add_controller(&mut self, voter_id: i32) -> Result<(), Failure> {
        let request = AddRaftVoterRequest { cluster_id: None, timeout_ms: self.timeout_ms(), voter_id, ..Default::default() };
        self.persist(|client| {
            let answer = client.ask(Target::Any, &request)?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("node {voter_id}"))
        })
    }

    /// Takes the vote from a controller.
    pub fn remove_controller(&mut self, voter_id: i32) -> Result<(), Failure> {
        self.persist(|client| {
            let answer = client.ask(Target::Any, &RemoveRaftVoterRequest { cluster_id: None, voter_id, ..Default::default() })?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("node {voter_id}"))
        })
    }

    /// Removes a broker for good. Asks another broker if there is one, because that broker itself stops.
    pub fn unregister(&mut self, broker_id: i32) -> Result<(), Failure> {
        self.persist(|client| {
            let other = client.metadata(Some(&[]))?.brokers.iter().map(|broker| broker.node_id).find(|id| *id != broker_id);
            let answer = client.ask(other.map_or(Target::Any, Target::Broker), &UnregisterBrokerRequest { broker_id })?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || format!("broker {broker_id}"))
        })
    }

    /// Raises the cluster's level to that of this program.
    pub fn finalize(&mut self) -> Result<(), Failure> {
        let update =
            FeatureUpdates { feature: LEVEL_FEATURE.into(), max_version_level: LEVEL_MAX.cast_signed(), ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        let answer = self.persist(|client| client.ask(Target::Any, &request))?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "the cluster".into())
    }

    /// Starts reassignments.
    pub fn reassign(&mut self, moves: &[Move]) -> Result<(), Failure> {
        self.send_moves(moves, None)
    }

    /// The same for moves that no person has chosen, so that the balancer may move these partitions again.
    #[doc(hidden)]
    pub fn reassign_as_planned(&mut self, moves: &[Move]) -> Result<(), Failure> {
        self.send_moves(moves, Some(&Topics { name: ottla_base::moves::PLANNED_MOVES.into(), partitions: Vec::new() }))
    }

    fn send_moves(&mut self, moves: &[Move], mark: Option<&Topics>) -> Result<(), Failure> {
        for moves in moves.chunks(MOVES_PER_REQUEST) {
            let topic = |planned: &Move| {
                let replicas = Some(planned.target.iter().map(|broker| broker.0).collect());
                Topics {
                    name: (&planned.from.topic).into(),
                    partitions: vec![Partitions { partition_index: planned.from.partition, replicas }],
                }
            };
            let topics = moves.iter().map(topic).chain(mark.cloned()).collect();
            let request = AlterPartitionReassignmentsRequest { timeout_ms: self.timeout_ms(), topics, ..Default::default() };
            self.persist(|client| {
                for topic in client.ask(Target::Any, &request)?.responses {
                    for one in &topic.partitions {
                        Failure::check(one.error_code, one.error_message.as_ref(), || {
                            format!("{}-{}", topic.name, one.partition_index)
                        })?;
                    }
                }
                Ok(())
            })?;
        }
        Ok(())
    }

    /// The partitions that are moving.
    pub fn reassignments(&mut self) -> Result<Vec<list_partition_reassignments::response::Topics>, Failure> {
        self.persist(|client| {
            let answer = client.ask(Target::Any, &ListPartitionReassignmentsRequest::default())?;
            Failure::check(answer.error_code, answer.error_message.as_ref(), || "the reassignments".into())?;
            Ok(answer.topics)
        })
    }
}
