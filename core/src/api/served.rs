//! The only list of the APIs that the broker serves. A macro generates the request decoder, the handler calls and the ApiVersions
//! answer from this list.
//!
//! Each line of the list below defines one API: its handler's file, its name, the versions that the broker answers, and the ACLs
//! that a client needs. The broker closes a connection that asks for an unlisted API or version, as Kafka does. To add an API,
//! see the top of `api/mod.rs`.

use super::Need;
use super::dispatch::{Versions, serve, versions};
use crate::protocol::ApiKey;
use crate::security::Operation::{Alter, AlterConfigs, ClusterAction, Delete, Describe, DescribeConfigs, Read, Write};
use crate::security::ResourceType::{Cluster, Group, Topic, TransactionalId};

/// Each client may use the API.
const NOTHING: &[Need] = &[];
/// The ACLs depend on the request, or they filter a listing. The handler asks the authorizer.
const OWN_RULE: &[Need] = &[];

serve! {
    // `Broker::request` has an arm for each: the answer may wait for the disk, for other brokers or for time, or the request
    // changes something in the broker.
    waits_in_the_broker {
        // librdkafka up to 2.0 (Debian 12 ships it) switches compression off unless version 0 is advertised (KAFKA-18659).
        produce::Produce: versions(3, 13).advertised_as(Some((0, 13))).needs(&[(Write, TransactionalId), (Write, Topic)]);
        fetch::Fetch: versions(4, 18).needs(&[(Read, Topic)]);
        list_offsets::ListOffsets: versions(1, 11).needs(&[(Describe, Topic)]);
        metadata::Metadata: versions(0, 13).large_answer().needs(&[(Describe, Topic)]);
        api_versions::ApiVersions: versions(0, 4).needs(NOTHING);
        delete_records::DeleteRecords: versions(0, 2).needs(&[(Delete, Topic)]);
        elect_leaders::ElectLeaders: versions(0, 2).large_answer().needs(&[(Alter, Cluster)]);
        find_coordinator::FindCoordinator: versions(0, 6).needs(&[(Describe, Group), (Describe, TransactionalId)]);
        write_txn_markers::WriteTxnMarkers: versions(1, 2).needs(&[(Alter, Cluster), (ClusterAction, Cluster)]);
        alter_replica_log_dirs::AlterReplicaLogDirs: versions(1, 2).needs(&[(Alter, Cluster)]);
        share_fetch::ShareFetch: versions(1, 2).needs(&[(Read, Group), (Read, Topic)]);
        share_acknowledge::ShareAcknowledge: versions(1, 2).needs(&[(Read, Group), (Read, Topic)]);
    }
    // `respond(view, request)` answers from what this broker knows.
    answered_at_once {
        offset_for_leader_epoch::OffsetForLeaderEpoch: versions(2, 4).needs(&[(Describe, Topic)]);
        describe_configs::DescribeConfigs: versions(1, 4).large_answer().needs(OWN_RULE);
        describe_log_dirs::DescribeLogDirs: versions(1, 5).large_answer().needs(&[(Describe, Cluster)]);
        list_partition_reassignments::ListPartitionReassignments: versions(0, 0).large_answer().needs(&[(Describe, Cluster)]);
        describe_cluster::DescribeCluster: versions(0, 2).large_answer().needs(NOTHING);
        describe_producers::DescribeProducers: versions(0, 0).large_answer().needs(&[(Read, Topic)]);
        list_config_resources::ListConfigResources: versions(0, 1).large_answer().needs(&[(DescribeConfigs, Cluster)]);
        describe_topic_partitions::DescribeTopicPartitions: versions(0, 0).large_answer().needs(&[(Describe, Topic)]);
        sasl_handshake::SaslHandshake: versions(0, 1).needs(NOTHING);
        sasl_authenticate::SaslAuthenticate: versions(0, 2).needs(NOTHING);
        describe_acls::DescribeAcls: versions(1, 3).large_answer().needs(&[(Describe, Cluster)]);
        describe_user_scram_credentials::DescribeUserScramCredentials: versions(0, 0).large_answer().needs(&[(Describe, Cluster)]);
        describe_client_quotas::DescribeClientQuotas: versions(0, 1).large_answer().needs(&[(DescribeConfigs, Cluster)]);
        describe_delegation_token::DescribeDelegationToken: versions(1, 3).large_answer().needs(OWN_RULE);
        // Clients push their metrics to a broker that advertises these. Kafka does so only if it has a receiver for metrics.
        get_telemetry_subscriptions::GetTelemetrySubscriptions: versions(0, 0).advertised_as(None).needs(NOTHING);
        push_telemetry::PushTelemetry: versions(0, 0).advertised_as(None).needs(NOTHING);
    }
    // `plan(view, request)` asks the controller, `respond(view, request, response)` answers with its decision.
    decided_by_the_controller {
        create_topics::CreateTopics: versions(2, 7).large_answer().needs(OWN_RULE);
        delete_topics::DeleteTopics: versions(1, 6).needs(OWN_RULE);
        alter_configs::AlterConfigs: versions(0, 2).needs(OWN_RULE);
        create_partitions::CreatePartitions: versions(0, 3).needs(&[(Alter, Topic)]);
        incremental_alter_configs::IncrementalAlterConfigs: versions(0, 1).needs(OWN_RULE);
        alter_partition_reassignments::AlterPartitionReassignments: versions(0, 1).needs(&[(Alter, Cluster)]);
        describe_quorum::DescribeQuorum: versions(0, 2).large_answer().needs(&[(Describe, Cluster)]);
        update_features::UpdateFeatures: versions(0, 2).needs(&[(Alter, Cluster)]);
        unregister_broker::UnregisterBroker: versions(0, 0).needs(&[(Alter, Cluster)]);
        add_raft_voter::AddRaftVoter: versions(0, 1).needs(&[(Alter, Cluster)]);
        remove_raft_voter::RemoveRaftVoter: versions(0, 0).needs(&[(Alter, Cluster)]);
        create_acls::CreateAcls: versions(1, 3).needs(&[(Alter, Cluster)]);
        delete_acls::DeleteAcls: versions(1, 3).large_answer().needs(&[(Alter, Cluster)]);
        alter_user_scram_credentials::AlterUserScramCredentials: versions(0, 0).needs(&[(Alter, Cluster)]);
        alter_client_quotas::AlterClientQuotas: versions(0, 1).needs(&[(AlterConfigs, Cluster)]);
        create_delegation_token::CreateDelegationToken: versions(1, 3).needs(OWN_RULE);
        renew_delegation_token::RenewDelegationToken: versions(1, 2).needs(OWN_RULE);
        expire_delegation_token::ExpireDelegationToken: versions(1, 2).needs(OWN_RULE);
    }
    // `questions(view, request)` asks coordinators of groups or transactions, `respond(view, request, answers)` answers with what
    // they say.
    decided_by_a_coordinator {
        offset_commit::OffsetCommit: versions(2, 10).needs(&[(Read, Group), (Read, Topic)]);
        offset_fetch::OffsetFetch: versions(1, 10).large_answer().needs(&[(Describe, Group), (Describe, Topic)]);
        join_group::JoinGroup: versions(0, 9).large_answer().needs(&[(Read, Group)]);
        heartbeat::Heartbeat: versions(0, 4).needs(&[(Read, Group)]);
        leave_group::LeaveGroup: versions(0, 5).needs(&[(Read, Group)]);
        sync_group::SyncGroup: versions(0, 5).large_answer().needs(&[(Read, Group)]);
        describe_groups::DescribeGroups: versions(0, 6).large_answer().needs(&[(Describe, Group)]);
        list_groups::ListGroups: versions(0, 5).large_answer().needs(OWN_RULE);
        delete_groups::DeleteGroups: versions(0, 2).needs(&[(Delete, Group)]);
        offset_delete::OffsetDelete: versions(0, 0).needs(&[(Delete, Group), (Read, Topic)]);
        txn_offset_commit::TxnOffsetCommit: versions(0, 5).needs(&[(Write, TransactionalId), (Read, Group), (Read, Topic)]);
        consumer_group_heartbeat::ConsumerGroupHeartbeat: versions(0, 1).needs(&[(Read, Group), (Describe, Topic)]);
        consumer_group_describe::ConsumerGroupDescribe: versions(0, 1).large_answer().needs(&[(Describe, Group)]);
        describe_share_group_offsets::DescribeShareGroupOffsets: versions(0, 1).large_answer().needs(&[(Describe, Group), (Describe, Topic)]);
        alter_share_group_offsets::AlterShareGroupOffsets: versions(0, 0).needs(&[(Read, Group), (Read, Topic)]);
        delete_share_group_offsets::DeleteShareGroupOffsets: versions(0, 0).needs(&[(Delete, Group), (Read, Topic)]);
        init_producer_id::InitProducerId: versions(0, 5).needs(&[(Write, TransactionalId)]);
        add_partitions_to_txn::AddPartitionsToTxn: versions(0, 5).needs(&[(Write, TransactionalId), (Write, Topic)]);
        add_offsets_to_txn::AddOffsetsToTxn: versions(0, 4).needs(&[(Write, TransactionalId), (Read, Group)]);
        end_txn::EndTxn: versions(0, 5).needs(&[(Write, TransactionalId)]);
        describe_transactions::DescribeTransactions: versions(0, 0).large_answer().needs(&[(Describe, TransactionalId)]);
        list_transactions::ListTransactions: versions(0, 2).large_answer().needs(OWN_RULE);
        share_group_heartbeat::ShareGroupHeartbeat: versions(1, 1).needs(&[(Read, Group), (Describe, Topic)]);
        share_group_describe::ShareGroupDescribe: versions(1, 1).large_answer().needs(&[(Describe, Group)]);
        streams_group_heartbeat::StreamsGroupHeartbeat: versions(0, 0).large_answer().needs(&[(Read, Group), (Describe, Topic)]);
        streams_group_describe::StreamsGroupDescribe: versions(0, 0).large_answer().needs(&[(Describe, Group)]);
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
    /// The ACLs that the broker checks for each request.
    pub needs: &'static [Need],
}

impl Served {
    const fn new(api: Api, key: ApiKey, (versions, needs): (Versions, &'static [Need])) -> Served {
        let Versions { answered, advertised, answer_bytes } = versions;
        Served { api, key, advertised, answered, answer_bytes, needs }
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
