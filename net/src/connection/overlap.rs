//! [`Overlap`]: which requests of one connection the broker may work on at the same time.
//!
//! Kafka begins a request when it has answered the one before, so each request sees the effects of all earlier ones. Ottla begins
//! a request earlier only if that keeps the order of their effects.

use ottla_core::protocol::ApiKey;

/// A request may begin while earlier ones of the same kind have no answer yet.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Overlap {
    /// A partition appends batches in the order of their arrival.
    Produce,
    /// A coordinator decides the requests of members in the order of their arrival.
    Member,
    /// Reads don't affect each other.
    Read,
    /// The request runs alone.
    Never,
}

impl Overlap {
    /// The kind of an API's requests.
    pub(super) fn of(api: ApiKey) -> Overlap {
        use ApiKey::{ApiVersions, Fetch, FindCoordinator, ListOffsets, Metadata, OffsetFetch, OffsetForLeaderEpoch};
        use ApiKey::{ConsumerGroupHeartbeat, Heartbeat, JoinGroup, LeaveGroup, OffsetCommit, Produce, SyncGroup};
        if api == Produce {
            Overlap::Produce
        } else if matches!(
            api,
            Fetch | ListOffsets | OffsetForLeaderEpoch | OffsetFetch | Metadata | FindCoordinator | ApiVersions
        ) {
            Overlap::Read
        } else if matches!(api, OffsetCommit | Heartbeat | JoinGroup | SyncGroup | LeaveGroup | ConsumerGroupHeartbeat)
            || matches!(api, ApiKey::ShareGroupHeartbeat | ApiKey::StreamsGroupHeartbeat)
        {
            Overlap::Member
        } else {
            Overlap::Never
        }
    }

    /// Whether a request of this kind may begin while requests of the kind `open` have no answer.
    pub(super) fn may_join(self, open: Overlap) -> bool {
        self == open && self != Overlap::Never
    }
}

#[cfg(test)]
mod tests {
    use crate::connection::Connection;
    use bytes::BufMut;
    use ottla_core::protocol::messages::{
        create_topics, delete_records, delete_topics, describe_configs, end_txn, fetch, incremental_alter_configs, list_offsets,
        metadata, offset_commit, offset_fetch, produce,
    };
    use ottla_core::protocol::{Request, encode_request};

    fn send<R: Request + Default>(connection: &mut Connection) {
        let version = ottla_core::api::served(R::KEY).expect("served").answered.1;
        let frame = encode_request(&R::default(), version, 1, "test").concat();
        connection.space().put_u32(u32::try_from(frame.len()).expect("small"));
        connection.space().put_slice(&frame);
    }

    /// Whether the second request begins only when the first has its answer.
    fn waits<First: Request + Default, Second: Request + Default>() -> bool {
        let mut connection = Connection::default();
        send::<First>(&mut connection);
        send::<Second>(&mut connection);
        let (first, _) = connection.next_request().expect("well-formed").expect("nothing is open");
        let waits = connection.next_request().expect("well-formed").is_none();
        connection.reply(first, None);
        assert_eq!(connection.next_request().expect("well-formed").is_some(), waits, "the second request begins once");
        waits
    }

    #[test]
    fn no_request_overtakes_a_change_and_no_change_overtakes_a_read() {
        assert!(waits::<delete_records::Request, list_offsets::Request>());
        assert!(waits::<list_offsets::Request, delete_records::Request>());
        assert!(waits::<produce::Request, list_offsets::Request>());
        assert!(waits::<produce::Request, fetch::Request>());
        assert!(waits::<produce::Request, end_txn::Request>());
        assert!(waits::<create_topics::Request, metadata::Request>());
        assert!(waits::<create_topics::Request, produce::Request>());
        assert!(waits::<delete_topics::Request, create_topics::Request>());
        assert!(waits::<incremental_alter_configs::Request, describe_configs::Request>());
        assert!(waits::<offset_commit::Request, offset_fetch::Request>());
    }

    #[test]
    fn writes_commits_and_reads_stay_pipelined_among_themselves() {
        assert!(!waits::<produce::Request, produce::Request>());
        assert!(!waits::<offset_commit::Request, offset_commit::Request>());
        assert!(!waits::<fetch::Request, list_offsets::Request>());
    }
}
