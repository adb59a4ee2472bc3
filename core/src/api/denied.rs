//! Some APIs need an ACL on the cluster resource. This file builds the error responses for clients that lack that ACL. The
//! API's handler never sees such a request.

use super::gate::denied;
use super::{Ask, AtOnce, ReplyTo, View};
use crate::controller::ControllerResponse;
use crate::limits::DENIED_REQUEST_BYTES_MAX;
use crate::output::{Output, Outputs};
use crate::protocol::messages::{
    alter_replica_log_dirs, describe_acls, describe_client_quotas, describe_log_dirs, describe_user_scram_credentials,
    elect_leaders, list_config_resources, list_partition_reassignments, write_txn_markers,
};
use crate::protocol::{ErrorCode, Text};

impl Ask {
    /// Answers with CLUSTER_AUTHORIZATION_FAILED. Closes the connection for a large request, and for an API that has no such
    /// answer here.
    pub(crate) fn deny(&self, view: &View<'_>, bytes: usize, reply: ReplyTo, out: &mut Outputs) {
        const ERROR: ErrorCode = ErrorCode::ClusterAuthorizationFailed;
        let (error_code, error_message) = (ERROR.code(), Some(Text::from(denied(ERROR).message)));
        let close = Output::Close {
            connection: reply.connection,
            number: reply.number,
            reason: "the client lacks an ACL on the cluster",
        };
        match self {
            _ if bytes > DENIED_REQUEST_BYTES_MAX => out.push(close),
            Ask::Controller(job) => job.respond(view, ControllerResponse::Failed(ERROR), reply, out),
            Ask::AtOnce(AtOnce::DescribeAcls(_)) => {
                reply.answer(&describe_acls::Response { error_code, error_message, ..Default::default() }, out);
            }
            Ask::AtOnce(AtOnce::DescribeClientQuotas(_)) => {
                reply.answer(
                    &describe_client_quotas::Response { error_code, error_message: None, entries: None, throttle_time_ms: 0 },
                    out,
                );
            }
            Ask::AtOnce(AtOnce::DescribeLogDirs(_)) => {
                reply.answer(&describe_log_dirs::Response { error_code, ..Default::default() }, out)
            }
            Ask::AtOnce(AtOnce::ListConfigResources(_)) => {
                reply.answer(&list_config_resources::Response { error_code, ..Default::default() }, out);
            }
            Ask::AtOnce(AtOnce::ListPartitionReassignments(_)) => {
                reply.answer(&list_partition_reassignments::Response { error_code, error_message, ..Default::default() }, out);
            }
            Ask::AtOnce(AtOnce::DescribeUserScramCredentials(request)) => {
                use describe_user_scram_credentials::{Response, response::Results};
                let results = request.users.iter().flatten();
                let results = results.map(|_| Results { error_code, error_message: None, ..Results::default() }).collect();
                reply.answer(&Response { error_code, error_message: None, results, throttle_time_ms: 0 }, out);
            }
            Ask::ElectLeaders(request) => {
                use elect_leaders::response::{PartitionResult, ReplicaElectionResults};
                let failed =
                    |number: &i32| PartitionResult { partition_id: *number, error_code, error_message: error_message.clone() };
                let topics = request.topic_partitions.iter().flatten().map(|asked| ReplicaElectionResults {
                    topic: asked.topic.clone(),
                    partition_result: asked.partitions.iter().map(failed).collect(),
                });
                reply.answer(
                    &elect_leaders::Response { error_code, replica_election_results: topics.collect(), throttle_time_ms: 0 },
                    out,
                );
            }
            Ask::AlterReplicaLogDirs(request) => {
                use alter_replica_log_dirs::response::{Partitions, Results};
                let results = request.dirs.iter().flat_map(|dir| &dir.topics).map(|topic| Results {
                    topic_name: topic.name.clone(),
                    partitions: topic
                        .partitions
                        .iter()
                        .map(|number| Partitions { partition_index: *number, error_code })
                        .collect(),
                });
                reply.answer(&alter_replica_log_dirs::Response { results: results.collect(), throttle_time_ms: 0 }, out);
            }
            Ask::WriteTxnMarkers(request) => {
                use write_txn_markers::{
                    request as asked,
                    response::{Markers, Partitions, Topics},
                };
                let topic = |topic: &asked::Topics| Topics {
                    name: topic.name.clone(),
                    partitions: topic
                        .partition_indexes
                        .iter()
                        .map(|number| Partitions { partition_index: *number, error_code })
                        .collect(),
                };
                let markers = request
                    .markers
                    .iter()
                    .map(|one| Markers { producer_id: one.producer_id, topics: one.topics.iter().map(topic).collect() });
                reply.answer(&write_txn_markers::Response { markers: markers.collect() }, out);
            }
            Ask::AtOnce(_)
            | Ask::Coordinators(_)
            | Ask::Produce { .. }
            | Ask::Import(_)
            | Ask::Fetch(_)
            | Ask::ShareFetch(_)
            | Ask::ShareAcknowledge(_)
            | Ask::ListOffsets(_)
            | Ask::Metadata(_)
            | Ask::ApiVersions(_)
            | Ask::DeleteRecords(_)
            | Ask::FindCoordinator(_) => out.push(close),
        }
    }
}
