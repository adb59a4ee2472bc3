//! The only list of the APIs that the broker serves. A macro generates the request decoder, the handler calls and the ApiVersions
//! answer from this list.
//!
//! A line names the file of the API, the API, and the versions that the broker answers. The broker closes a connection that asks
//! for another API or version, as Kafka does. To add an API, see the top of `api/mod.rs`.

use super::dispatch::{Versions, serve, versions};
use crate::protocol::ApiKey;

serve! {
    // `Broker::request` has an arm for each: the answer may wait for the disk, for other brokers or for time, or the request
    // changes something in the broker.
    waits_in_the_broker {
        // librdkafka up to 2.0 (Debian 12 ships it) switches compression off unless version 0 is advertised (KAFKA-18659).
        produce::Produce: versions(3, 13).advertised_as(Some((0, 13)));
        fetch::Fetch: versions(4, 18);
        list_offsets::ListOffsets: versions(1, 11);
        metadata::Metadata: versions(0, 13).large_answer();
        api_versions::ApiVersions: versions(0, 4);
        delete_records::DeleteRecords: versions(0, 2);
        elect_leaders::ElectLeaders: versions(0, 2).large_answer();
        find_coordinator::FindCoordinator: versions(0, 6);
        write_txn_markers::WriteTxnMarkers: versions(1, 2);
        alter_replica_log_dirs::AlterReplicaLogDirs: versions(1, 2);
    }
    // `respond(view, request)` answers from what this broker knows.
    answered_at_once {
        offset_for_leader_epoch::OffsetForLeaderEpoch: versions(2, 4);
        describe_configs::DescribeConfigs: versions(1, 4).large_answer();
        describe_log_dirs::DescribeLogDirs: versions(1, 5).large_answer();
        list_partition_reassignments::ListPartitionReassignments: versions(0, 0).large_answer();
        describe_cluster::DescribeCluster: versions(0, 2).large_answer();
        describe_producers::DescribeProducers: versions(0, 0).large_answer();
        list_config_resources::ListConfigResources: versions(0, 1).large_answer();
        describe_topic_partitions::DescribeTopicPartitions: versions(0, 0).large_answer();
        sasl_handshake::SaslHandshake: versions(0, 1);
        sasl_authenticate::SaslAuthenticate: versions(0, 2);
        // Clients push their metrics to a broker that advertises these. Kafka does so only if it has a receiver for metrics.
        get_telemetry_subscriptions::GetTelemetrySubscriptions: versions(0, 0).advertised_as(None);
        push_telemetry::PushTelemetry: versions(0, 0).advertised_as(None);
    }
    // `plan(view, request)` asks the controller, `respond(view, request, response)` answers with its decision.
    decided_by_the_controller {
        create_topics::CreateTopics: versions(2, 7).large_answer();
        delete_topics::DeleteTopics: versions(1, 6);
        alter_configs::AlterConfigs: versions(0, 2);
        create_partitions::CreatePartitions: versions(0, 3);
        incremental_alter_configs::IncrementalAlterConfigs: versions(0, 1);
        alter_partition_reassignments::AlterPartitionReassignments: versions(0, 1);
        describe_quorum::DescribeQuorum: versions(0, 2).large_answer();
        update_features::UpdateFeatures: versions(0, 2);
        unregister_broker::UnregisterBroker: versions(0, 0);
        add_raft_voter::AddRaftVoter: versions(0, 1);
        remove_raft_voter::RemoveRaftVoter: versions(0, 0);
    }
    // `questions(view, request)` asks coordinators of groups or transactions, `respond(view, request, answers)` answers with what
    // they say.
    decided_by_a_coordinator {
        offset_commit::OffsetCommit: versions(2, 10);
        offset_fetch::OffsetFetch: versions(1, 10).large_answer();
        join_group::JoinGroup: versions(0, 9).large_answer();
        heartbeat::Heartbeat: versions(0, 4);
        leave_group::LeaveGroup: versions(0, 5);
        sync_group::SyncGroup: versions(0, 5).large_answer();
        describe_groups::DescribeGroups: versions(0, 6).large_answer();
        list_groups::ListGroups: versions(0, 5).large_answer();
        delete_groups::DeleteGroups: versions(0, 2);
        offset_delete::OffsetDelete: versions(0, 0);
        txn_offset_commit::TxnOffsetCommit: versions(0, 5);
        consumer_group_heartbeat::ConsumerGroupHeartbeat: versions(0, 1);
        consumer_group_describe::ConsumerGroupDescribe: versions(0, 1).large_answer();
        init_producer_id::InitProducerId: versions(0, 5);
        add_partitions_to_txn::AddPartitionsToTxn: versions(0, 5);
        add_offsets_to_txn::AddOffsetsToTxn: versions(0, 4);
        end_txn::EndTxn: versions(0, 5);
        describe_transactions::DescribeTransactions: versions(0, 0).large_answer();
        list_transactions::ListTransactions: versions(0, 2).large_answer();
    }
}

/// One API.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Served {
    /// Whose handler.
    pub api: Api,
    /// Its key.
    pub key: ApiKey,
    /// Versions that ApiVersions names, both ends included; `None`: it does not name the API.
    pub advertised: Option<(i16, i16)>,
    /// Versions that the broker answers, both ends included.
    pub answered: (i16, i16),
    /// Bytes of answer that a connection expects; 0 where the answer is hardly larger than the request.
    pub answer_bytes: usize,
}

impl Served {
    const fn new(api: Api, key: ApiKey, versions: Versions) -> Served {
        let Versions { answered, advertised, answer_bytes } = versions;
        Served { api, key, advertised, answered, answer_bytes }
    }

    /// Whether the broker answers requests of this version.
    #[must_use]
    pub fn answers(&self, version: i16) -> bool {
        self.answered.0 <= version && version <= self.answered.1
    }
}

/// The entry of an API, if it is served.
#[must_use]
pub fn served(key: ApiKey) -> Option<&'static Served> {
    SERVED.iter().find(|s| s.key == key)
}

/// Sorts the table by key: clients get the list in this order.
const fn ascending<const N: usize>(mut table: [Served; N]) -> [Served; N] {
    let mut sorted = 1;
    while sorted < N {
        let mut at = sorted;
        while at > 0 && table[at - 1].key as i16 > table[at].key as i16 {
            let lower = table[at];
            table[at] = table[at - 1];
            table[at - 1] = lower;
            at -= 1;
        }
        sorted += 1;
    }
    table
}
