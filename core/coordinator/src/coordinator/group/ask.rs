//! [`Ask`] is a client's request to the group coordinator, and [`Answer`] is the coordinator's response.
//!
//! Requests and responses carry the messages of Kafka's protocol unchanged. If a request names several groups, the broker splits
//! it, and asks the coordinator about each group separately.

use crate::coordinator::answers::answers;
use crate::protocol::messages::{
    consumer_group_describe, consumer_group_heartbeat, describe_groups, heartbeat, join_group, leave_group, list_groups,
    offset_commit, offset_delete, offset_fetch, share_group_describe, share_group_heartbeat, streams_group_describe,
    streams_group_heartbeat, sync_group, txn_offset_commit,
};
use crate::protocol::{Bytes, Text};
use crate::security::Requester;
use core::net::IpAddr;
use std::sync::Arc;

/// A question with the client that asks.
#[derive(Clone, Debug)]
pub struct Ask {
    /// The client.
    pub client: Client,
    /// The question.
    pub question: Question,
}

/// The client of a request.
#[derive(Clone, Debug)]
pub struct Client {
    /// The version of the request.
    pub version: i16,
    /// The client id, if it has one.
    pub id: Option<Bytes>,
    /// Its address.
    pub address: Option<IpAddr>,
    /// Its principals, if the broker has an authorizer.
    pub requester: Option<Arc<Requester>>,
}

impl Client {
    /// The client id as text, empty if it has none.
    #[must_use]
    pub fn id(&self) -> Text {
        self.id.as_deref().map_or_else(Text::default, |id| Text::from(&*String::from_utf8_lossy(id)))
    }

    /// The address as Kafka shows it: `/127.0.0.1`.
    #[must_use]
    pub fn host(&self) -> Text {
        self.address.map_or_else(Text::default, |address| Text::from(format!("/{address}")))
    }
}

/// A question.
#[expect(missing_docs, reason = "the names are Kafka's")]
#[derive(Clone, Debug)]
pub enum Question {
    JoinGroup(join_group::JoinGroupRequest),
    SyncGroup(sync_group::SyncGroupRequest),
    Heartbeat(heartbeat::HeartbeatRequest),
    LeaveGroup(leave_group::LeaveGroupRequest),
    OffsetCommit(offset_commit::OffsetCommitRequest),
    OffsetFetch(offset_fetch::request::Groups),
    /// The same, with an error for each partition that has an offset in an open transaction. Its answer is an `OffsetFetch`.
    StableOffsetFetch(offset_fetch::request::Groups),
    TxnOffsetCommit(txn_offset_commit::TxnOffsetCommitRequest),
    OffsetDelete(offset_delete::OffsetDeleteRequest),
    DescribeGroup(Text),
    ListGroups(list_groups::ListGroupsRequest),
    DeleteGroup(Text),
    ConsumerGroupHeartbeat(consumer_group_heartbeat::ConsumerGroupHeartbeatRequest),
    ConsumerGroupDescribe(Text),
    ShareGroupHeartbeat(share_group_heartbeat::ShareGroupHeartbeatRequest),
    ShareGroupDescribe(Text),
    StreamsGroupHeartbeat(Box<streams_group_heartbeat::StreamsGroupHeartbeatRequest>),
    StreamsGroupDescribe(Text),
    Progress(super::ProgressQuestion),
}

answers! {
    /// The answer to the question of the same name. An error of the coordinator as a whole, such as NOT_COORDINATOR, comes
    /// instead.
    #[expect(missing_docs, reason = "the names are Kafka's")]
    {
        JoinGroup(join_group::JoinGroupResponse),
        SyncGroup(sync_group::SyncGroupResponse),
        Heartbeat(heartbeat::HeartbeatResponse),
        LeaveGroup(leave_group::LeaveGroupResponse),
        OffsetCommit(offset_commit::OffsetCommitResponse),
        OffsetFetch(offset_fetch::response::Groups),
        TxnOffsetCommit(txn_offset_commit::TxnOffsetCommitResponse),
        OffsetDelete(offset_delete::OffsetDeleteResponse),
        DescribeGroup(describe_groups::response::Groups),
        ListGroups(Vec<list_groups::response::Groups>),
        ConsumerGroupHeartbeat(consumer_group_heartbeat::ConsumerGroupHeartbeatResponse),
        ConsumerGroupDescribe(consumer_group_describe::response::Groups),
        ShareGroupHeartbeat(share_group_heartbeat::ShareGroupHeartbeatResponse),
        ShareGroupDescribe(share_group_describe::response::Groups),
        StreamsGroupHeartbeat(Box<super::StreamsAnswer>),
        StreamsGroupDescribe(streams_group_describe::response::Groups),
        Progress(super::ProgressByLog),
    }
    DeleteGroup,
}
