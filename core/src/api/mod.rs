//! Kafka's APIs: one file for each, with the handler and its tests.
//!
//! # To add an API
//!
//! 1. Write `api/<name>.rs`, named after Kafka's API in snake case, and declare the module below. The messages exist already:
//!    `crate::protocol::messages::<name>` has every request and response of Kafka 4.3.
//! 2. Add one line to the table in `api/served.rs`, with the ACLs that the API needs (see `api/gate.rs`), and a request to
//!    the test in `api/gate_tests.rs`. The sections of the table say where the answer comes from:
//!    - `answered_at_once`: the file has `respond(&View, &Request) -> Response`. Example: `describe_cluster.rs`.
//!    - `decided_by_the_controller`: `plan(&View, &Request) -> Plan<Response>` asks the controller, and
//!      `respond(&View, &Request, ControllerResponse) -> Response` answers the client. Example: `create_partitions.rs`.
//!    - `decided_by_a_coordinator`: `questions(&View, &Request) -> Questions` asks coordinators of groups or
//!      transactions, and `respond(&View, &Request, Answers) -> Response` answers the client. Example: `offset_commit.rs`.
//!    - `waits_in_the_broker`: the file has a job that the broker keeps until the answer is complete. This costs more than a
//!      line: a variant of `Work` in `broker/work.rs`, and an arm wherever the compiler then asks for one in
//!      `broker/requests.rs`. Example: `delete_records.rs`.
//!
//!    If the handler reads or writes replicas, name its partitions in `api/parts.rs`. Otherwise it sees only those of shard 0.
//! 3. If no request to the controller makes the change yet, add one: see `controller/mod.rs`.
//! 4. Compare the answers with a real Kafka. `tests/lanes/probe.py` sends the same requests to both, and `tests/golden/` keeps
//!    Kafka's answers.
//!
//! The compiler notices if you add an API only in part. An entry in the API table (`api/served.rs`) without a handler is an
//! error, and a handler without an entry is a warning. A handler sees the broker's state only through the read-only [`View`].
//!
//! # From frames to requests
//!
//! [`decode`] parses a request and checks its record batches. It runs on the task of the client's connection, because CRCs and
//! decompression would delay the broker's main loop. That task can't see a topic's `compression.type`, so `decode` does not
//! recompress batches. A later step, [`ClientRequest::recode_plan`], decides which batches need recompression.
//!
//! The broker closes a connection whose request it can't parse or does not support, as Kafka does. There is one exception: the
//! broker answers an ApiVersions request of an unknown version in version 0 (KIP-511).

mod acl_filter;
pub(crate) mod add_offsets_to_txn;
pub(crate) mod add_partitions_to_txn;
pub(crate) mod add_raft_voter;
pub(crate) mod alter_client_quotas;
pub(crate) mod alter_configs;
pub(crate) mod alter_partition_reassignments;
pub(crate) mod alter_replica_log_dirs;
pub(crate) mod alter_share_group_offsets;
pub(crate) mod alter_user_scram_credentials;
pub(crate) mod api_versions;
pub mod backup;
mod batches;
pub mod conditional;
pub(crate) mod consumer_group_describe;
pub(crate) mod consumer_group_heartbeat;
pub(crate) mod create_acls;
pub(crate) mod create_delegation_token;
pub(crate) mod create_partitions;
pub(crate) mod create_topics;
pub mod damage;
mod dead_letter_settings;
pub(crate) mod delete_acls;
pub(crate) mod delete_groups;
pub(crate) mod delete_records;
pub(crate) mod delete_share_group_offsets;
pub(crate) mod delete_topics;
mod denied;
pub(crate) mod describe_acls;
pub(crate) mod describe_client_quotas;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_delegation_token;
pub(crate) mod describe_groups;
pub(crate) mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_quorum;
pub(crate) mod describe_share_group_offsets;
pub(crate) mod describe_topic_partitions;
pub(crate) mod describe_transactions;
pub(crate) mod describe_user_scram_credentials;
mod described_groups;
mod dispatch;
pub(crate) mod elect_leaders;
pub(crate) mod end_txn;
pub(crate) mod expire_delegation_token;
pub(crate) mod fetch;
pub(crate) mod fetch_session;
pub(crate) mod find_coordinator;
mod gate;
pub(crate) mod get_telemetry_subscriptions;
#[cfg(test)]
mod groups_tests;
pub(crate) mod heartbeat;
pub mod import;
#[doc(hidden)]
pub mod import_fence;
pub(crate) mod in_sync;
pub(crate) mod incremental_alter_configs;
pub(crate) mod init_producer_id;
mod intake;
pub(crate) mod join_group;
pub(crate) mod leave_group;
pub(crate) mod list_config_resources;
pub(crate) mod list_groups;
pub(crate) mod list_offsets;
pub(crate) mod list_partition_reassignments;
pub(crate) mod list_transactions;
pub(crate) mod metadata;
pub(crate) mod offset_commit;
pub(crate) mod offset_delete;
pub(crate) mod offset_fetch;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod parts;
mod plan;
pub(crate) mod produce;
pub(crate) mod push_telemetry;
pub(crate) mod questions;
#[cfg(test)]
mod read_committed_tests;
pub(crate) mod remove_raft_voter;
pub(crate) mod renew_delegation_token;
#[doc(hidden)]
pub mod rights;
pub(crate) mod sasl_authenticate;
pub(crate) mod sasl_handshake;
mod served;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;
mod share_group_describe;
mod share_group_heartbeat;
pub(crate) mod share_job;
mod share_offsets;
mod streams_group_describe;
mod streams_group_heartbeat;
pub(crate) mod sync_group;
mod tokens;
#[cfg(test)]
mod transaction_coordinator_tests;
pub(crate) mod txn_offset_commit;
pub(crate) mod unregister_broker;
pub(crate) mod update_features;
pub(crate) mod verification;
mod view;
pub(crate) mod write_txn_markers;

pub use gate::{Gate, Need};
pub use intake::{RecodePlan, ToValidate};
pub use ottla_base::request_values::{ANY, MATCH, SHARE_COUNTS, WHY, WHY_ALLOWED};
pub use plan::{Notes, Plan};
pub use served::{Api, Ask, AtOnce, ControllerJob, CoordinatorJob, SERVED, Served, served};
pub(crate) use view::CONTROLLER_LISTENER;
use view::READ_COMMITTED;
pub use view::{Endpoint, TopicKey, View, check_epoch};

use crate::disk::Folder;
use crate::ids::{ConnectionId, ListenerId, RequestNumber};
use crate::limits::FETCH_BYTES_MAX;
use crate::output::{Output, Outputs};
use crate::protocol::messages::api_versions::ApiVersionsRequest;
use crate::protocol::{ApiKey, DecodeError, Message, Reader, RequestHeader, encode_throttled_response};
use crate::security::Identity;
use bytes::{Bytes, BytesMut};
use core::net::IpAddr;
use std::sync::Arc;

/// A decoded and checked request.
#[derive(Debug)]
pub struct ClientRequest {
    /// Who asks which API at which version.
    pub header: RequestHeader,
    /// By which listener it came: the first one, unless the shell says otherwise.
    pub listener: ListenerId,
    /// The client's address, if the shell says it.
    pub address: Option<IpAddr>,
    /// The client's identity; `None` if it has not authenticated.
    pub identity: Option<Arc<Identity>>,
    /// The data folders, if the API needs them and the shell describes them.
    pub folders: Box<[Folder]>,
    /// Bytes of its frame.
    pub bytes: usize,
    /// The body.
    pub ask: Ask,
}

/// The core moves each request several times. Box a new variant that makes [`Ask`] larger than a Fetch needs.
const _: () = assert!(size_of::<Ask>() <= size_of::<crate::protocol::messages::fetch::Request>() + 8);

impl ClientRequest {
    fn new(header: RequestHeader, ask: Ask) -> ClientRequest {
        ClientRequest {
            header,
            listener: ListenerId::default(),
            address: None,
            identity: None,
            folders: Box::default(),
            bytes: 0,
            ask,
        }
    }

    /// Adds the data folders if the answer depends on them; looks only then.
    pub fn tell_folders(&mut self, look: impl FnOnce() -> Vec<Folder>) {
        if let Ask::AtOnce(AtOnce::DescribeLogDirs(_)) | Ask::AlterReplicaLogDirs(_) = &self.ask {
            self.folders = look().into();
        } else if let Ask::AtOnce(AtOnce::DescribeConfigs(request)) = &self.ask
            && damage::DamageOrder::of(request).is_some()
        {
            self.folders = look().into();
        }
    }

    /// Bytes of answer that a connection expects. A client that asks for much and does not read the answers has to wait. 0 where
    /// the answer is hardly larger than the request.
    #[must_use]
    pub fn answer_bytes_expected(&self) -> usize {
        if let Ask::Fetch(request) = &self.ask {
            return usize::try_from(request.max_bytes.min(FETCH_BYTES_MAX)).unwrap_or(0);
        }
        if let Ask::ShareFetch(request) = &self.ask {
            return usize::try_from(request.max_bytes.min(FETCH_BYTES_MAX)).unwrap_or(0);
        }
        served(self.header.api_key).map_or(0, |served| served.answer_bytes)
    }
}

/// Why a frame is not answered: the connection is closed, as Kafka does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// No such API, or one that this broker does not serve.
    UnknownApi,
    /// The API is served, but not at this version.
    UnsupportedVersion,
    /// Header or body can't be read.
    Malformed,
}

impl Refusal {
    /// For the log and [`crate::output::Output::Close`].
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            Refusal::UnknownApi => "unknown API key",
            Refusal::UnsupportedVersion => "unsupported API version",
            Refusal::Malformed => "malformed request",
        }
    }
}

impl From<DecodeError> for Refusal {
    fn from(error: DecodeError) -> Refusal {
        match error {
            DecodeError::Truncated { .. } | DecodeError::Invalid(_) | DecodeError::TooLarge => Refusal::Malformed,
            DecodeError::UnknownApi(_) => Refusal::UnknownApi,
            DecodeError::UnsupportedVersion { .. } => Refusal::UnsupportedVersion,
        }
    }
}

/// Decodes one frame (without its size field) and checks the records in it. The frame should be the only owner of its memory:
/// then record batches are checked, patched and written without a copy.
///
/// # Errors
/// The connection must be closed without an answer.
pub fn decode(frame: BytesMut) -> Result<ClientRequest, Refusal> {
    // After a split, the frame keeps one reference count for its whole life. Otherwise it would allocate a second one.
    let frame = { frame }.split().freeze();
    let mut reader = Reader::new(frame.clone());
    let mut header = RequestHeader::decode(&mut reader)?;
    // A slice would keep the frame from being patched in place and alive as long as the request.
    header.client_id = header.client_id.as_deref().map(Bytes::copy_from_slice);
    let version = header.api_version;
    let served = served(header.api_key).ok_or(Refusal::UnknownApi)?;
    if !served.answers(version) {
        return if served.api == Api::ApiVersions {
            Ok(ClientRequest::new(header, Ask::ApiVersions(ApiVersionsRequest::default())))
        } else {
            Err(Refusal::UnsupportedVersion)
        };
    }
    let bytes = frame.len();
    let ask = Ask::decode(served.api, &header, frame, reader)?;
    Ok(ClientRequest { bytes, ..ClientRequest::new(header, ask) })
}

/// Where an answer goes and how it is written.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReplyTo {
    /// The connection.
    pub connection: ConnectionId,
    /// The request's number on it.
    pub number: RequestNumber,
    /// The API of the request.
    pub api: ApiKey,
    /// Milliseconds for which the client must wait because of a quota.
    pub throttle_ms: i32,
    /// Version of the answer.
    pub version: i16,
    /// The client's name for the request.
    pub correlation_id: i32,
    /// By which listener it came.
    pub listener: ListenerId,
}

impl ReplyTo {
    /// The same for one shard's part of the request. Only the whole answer has a throttle time, so a negative one marks a part.
    pub(crate) fn for_part(self) -> ReplyTo {
        ReplyTo { throttle_ms: -1, ..self }
    }

    pub(crate) fn is_part(&self) -> bool {
        self.throttle_ms < 0
    }

    /// Sends an answer. Closes the connection instead if the answer is too large for the size field of a frame.
    pub fn answer<M: Message>(&self, body: &M, out: &mut Outputs) {
        let frame = encode_throttled_response(body, self.version, self.correlation_id, self.throttle_ms);
        if i32::try_from(frame.iter().map(bytes::Bytes::len).sum::<usize>()).is_err() {
            let reason = "the answer has more than 2 GiB";
            return out.push(Output::Close { connection: self.connection, number: self.number, reason });
        }
        out.push(Output::Reply { connection: self.connection, number: self.number, frame: Some(frame) });
    }

    /// Says that there is no answer, so that later ones need not wait.
    pub fn skip(&self, out: &mut Outputs) {
        out.push(Output::Reply { connection: self.connection, number: self.number, frame: None });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::ANSWER_BYTES_EXPECTED;
    use crate::protocol::messages::delete_records::DeleteRecordsRequest;
    use crate::protocol::messages::describe_groups::{DescribeGroupsResponse, response};
    use crate::protocol::messages::fetch::FetchRequest;
    use crate::protocol::messages::metadata::MetadataRequest;

    #[test]
    fn what_an_answer_may_take_is_known_before_it_is_made() {
        let request = |api_key, ask| {
            let header = RequestHeader { api_key, api_version: 12, correlation_id: 1, client_id: None };
            ClientRequest::new(header, ask).answer_bytes_expected()
        };
        let fetch = |max_bytes| request(ApiKey::Fetch, Ask::Fetch(FetchRequest { max_bytes, ..FetchRequest::default() }));
        assert_eq!(fetch(1000), 1000);
        assert_eq!(fetch(i32::MAX), usize::try_from(FETCH_BYTES_MAX).expect("positive"));
        assert_eq!(fetch(-1), 0);
        assert_eq!(request(ApiKey::Metadata, Ask::Metadata(MetadataRequest::default())), ANSWER_BYTES_EXPECTED);
        assert_eq!(request(ApiKey::DeleteRecords, Ask::DeleteRecords(DeleteRecordsRequest::default())), 0);
    }

    #[test]
    fn an_answer_that_is_too_large_for_its_size_field_closes_the_connection() {
        let member = response::Members { member_metadata: vec![0; 1 << 20].into(), ..Default::default() };
        let groups = vec![response::Groups { members: vec![member; 2048], ..Default::default() }];
        let (connection, number, mut out) = (ConnectionId(1), RequestNumber(0), Outputs::default());
        let reply = ReplyTo {
            connection,
            number,
            api: ApiKey::DescribeGroups,
            throttle_ms: 0,
            version: 0,
            correlation_id: 0,
            listener: ListenerId(0),
        };
        reply.answer(&DescribeGroupsResponse { throttle_time_ms: 0, groups }, &mut out);
        assert!(matches!(out.drain().next(), Some(Output::Close { .. })));
    }
}
