//! Share sessions: the partitions that a member fetches from this broker, and the order of its requests.
//!
//! A session ends when its member closes it, or with the connection that opened it.
//!
//! Invariants: all sessions together have at most [`SHARE_SESSIONS_PARTITIONS_MAX`] partitions. A connection has at most
//! [`SHARE_SESSIONS_PER_CONNECTION_MAX`] sessions; Kafka limits only those of the whole broker.
//!
//! Source: KIP-932, and the answers of a real Kafka 4.3.1.

use super::Fault;
use crate::ids::{ConnectionId, TopicPartition};
use crate::limits::{SHARE_FETCH_PARTITIONS_MAX, SHARE_SESSIONS_PARTITIONS_MAX, SHARE_SESSIONS_PER_CONNECTION_MAX};
use crate::protocol::{ErrorCode, Text};
use crate::sorted::{SortedMap, SortedSet};

/// The epoch that opens a session.
pub(crate) const OPEN: i32 = 0;
/// The epoch that closes it.
pub(crate) const CLOSE: i32 = -1;

const NOT_FOUND: Fault = (ErrorCode::ShareSessionNotFound, "");
pub(crate) const WRONG_EPOCH: Fault = (ErrorCode::InvalidShareSessionEpoch, "");
pub(crate) const TOO_MANY_PARTITIONS: Fault =
    (ErrorCode::ShareSessionLimitReached, "The share sessions have too many partitions.");

/// A member of a share group.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Member {
    pub(crate) id: Text,
    pub(crate) group: Text,
}

#[derive(Debug)]
pub(crate) struct Session {
    connection: ConnectionId,
    /// Of the next request.
    epoch: i32,
    pub(crate) partitions: SortedSet<TopicPartition>,
    /// Its last fetch, which may still wait.
    pub(crate) fetch: Option<u64>,
}

/// The sessions of a broker.
#[derive(Debug, Default)]
pub(crate) struct Sessions {
    by_member: SortedMap<Member, Session>,
    by_connection: SortedSet<(ConnectionId, Member)>,
    partitions: usize,
}

impl Sessions {
    pub(crate) fn len(&self) -> usize {
        self.by_member.len()
    }

    pub(crate) fn get_mut(&mut self, member: &Member) -> Option<&mut Session> {
        self.by_member.get_mut(member)
    }

    /// Opens a session without partitions, in place of the member's previous one.
    pub(crate) fn open(&mut self, member: &Member, connection: ConnectionId, sessions_max: usize) -> Result<(), Fault> {
        if self.members_of(connection).filter(|other| *other != member).count() >= SHARE_SESSIONS_PER_CONNECTION_MAX {
            return Err((ErrorCode::ShareSessionLimitReached, "The connection has too many share sessions."));
        }
        let fetch = self.close(member).and_then(|previous| previous.fetch);
        if self.len() >= sessions_max {
            return Err((ErrorCode::ShareSessionLimitReached, "The broker has reached group.share.max.share.sessions."));
        }
        self.by_connection.insert((connection, member.clone()));
        self.by_member.insert(member.clone(), Session { connection, epoch: 1, partitions: SortedSet::new(), fetch });
        Ok(())
    }

    /// Counts a request of an open session.
    pub(crate) fn advance(&mut self, member: &Member, epoch: i32) -> Result<(), Fault> {
        let session = self.get_mut(member).ok_or(NOT_FOUND)?;
        if epoch != session.epoch && epoch != CLOSE {
            return Err(WRONG_EPOCH);
        }
        session.epoch = session.epoch.checked_add(1).unwrap_or(1);
        Ok(())
    }

    /// Adds and removes partitions. Returns the new ones. After an error, the caller must close the session.
    pub(crate) fn update(
        &mut self,
        member: &Member,
        named: impl Iterator<Item = TopicPartition>,
        forgotten: &[TopicPartition],
    ) -> Result<SortedSet<TopicPartition>, Fault> {
        let partitions = &mut self.by_member.get_mut(member).ok_or(NOT_FOUND)?.partitions;
        let added: SortedSet<_> = named.filter(|place| partitions.insert(*place)).collect();
        self.partitions += added.len();
        self.partitions -= forgotten.iter().filter(|place| partitions.remove(place)).count();
        let is_within = partitions.len() <= SHARE_FETCH_PARTITIONS_MAX && self.partitions <= SHARE_SESSIONS_PARTITIONS_MAX;
        if is_within { Ok(added) } else { Err(TOO_MANY_PARTITIONS) }
    }

    pub(crate) fn close(&mut self, member: &Member) -> Option<Session> {
        let session = self.by_member.remove(member)?;
        self.by_connection.remove(&(session.connection, member.clone()));
        self.partitions -= session.partitions.len();
        Some(session)
    }

    /// A member whose session this connection has opened.
    pub(crate) fn member_of(&self, connection: ConnectionId) -> Option<Member> {
        self.members_of(connection).next().cloned()
    }

    fn members_of(&self, connection: ConnectionId) -> impl Iterator<Item = &Member> {
        let from_here = self.by_connection.range((connection, Member::default())..);
        from_here.take_while(move |(found, _)| *found == connection).map(|(_, member)| member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::TopicId;

    #[test]
    fn the_partitions_of_one_session_and_of_all_have_limits() {
        let (mut sessions, member) = (Sessions::default(), Member::default());
        let most = SHARE_FETCH_PARTITIONS_MAX;
        for (of_others, own, is_ok) in [(0, most, true), (0, most + 1, false), (SHARE_SESSIONS_PARTITIONS_MAX - 1, 2, false)] {
            sessions.partitions = of_others;
            sessions.open(&member, ConnectionId(1), 1).expect("there is room");
            let named = (0..).take(own).map(|partition| TopicPartition { topic: TopicId(1), partition });
            assert_eq!(sessions.update(&member, named, &[]).is_ok(), is_ok);
            sessions.close(&member);
            assert_eq!((sessions.partitions, sessions.member_of(ConnectionId(1))), (of_others, None));
        }
    }
}
