//! Holds the cluster metadata that level 2 of the feature `ottla.version` adds: ACLs, SCRAM users, delegation tokens and quotas.
//!
//! The cluster metadata remembers the ids of the latest requests that changed ACLs, users, tokens or quotas, so that none is
//! applied twice. Brokers repeat unanswered requests, and a late copy could otherwise restore an ACL or a password that another
//! client has removed.
//!
//! Invariant: the cluster has no ACLs, users, tokens or quotas while its feature level is below [`ACCESS_LEVEL`].

use super::super::ACCESS_LEVEL;
use super::super::access_bytes::{read_edits, write_edits};
use super::super::bytes_io::{ByteReader, ByteWriter};
use super::super::command::RequestId;
use super::{Change, ClusterState};
use crate::limits::ACCESS_REQUESTS_REMEMBERED;
use crate::security::{Access, AccessEdit, AccessPart, ScramMechanism};
use crate::sorted::SortedMap;
use std::collections::VecDeque;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct AccessState {
    access: Access,
    /// The number of applied commands.
    pub revision: u64,
    /// The number of those that concerned ACLs.
    acl_revision: u64,
    /// The oldest first.
    requests: VecDeque<RequestId>,
}

impl AccessState {
    pub(super) fn write(&self, out: &mut ByteWriter) {
        let AccessState { access, revision, acl_revision, requests } = self;
        out.u64(*revision);
        out.u64(*acl_revision);
        out.option(access.logins().decoy_key, |out, key| out.0.extend(key));
        out.each(requests.iter(), |out, request| request.write(out));
        write_edits(out, &access.edits().collect::<Vec<_>>());
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<AccessState> {
        let (revision, acl_revision) = (input.u64()?, input.u64()?);
        let decoy_key = input.option(ByteReader::take)?;
        let requests = input.list(16, RequestId::read)?.into();
        let mut access = Access::default();
        decoy_key.into_iter().for_each(|key| access.set_decoy_key(key));
        read_edits(input)?.iter().for_each(|edit| access.apply(edit));
        Some(AccessState { access, revision, acl_revision, requests })
    }
}

impl ClusterState {
    /// ACLs, users, tokens and quotas.
    #[must_use]
    pub fn access(&self) -> &Access {
        &self.access.access
    }

    /// A number that is higher after each change of [`ClusterState::access`].
    #[must_use]
    pub fn access_revision(&self) -> u64 {
        self.access.revision
    }

    /// The same for its ACLs alone.
    #[must_use]
    pub fn acl_revision(&self) -> u64 {
        self.access.acl_revision
    }

    /// Whether the cluster has or had a SCRAM user.
    #[must_use]
    pub fn has_had_users(&self) -> bool {
        self.access().logins().decoy_key.is_some()
    }

    /// Whether an earlier copy of this request has made its change.
    pub(in crate::controller) fn has_edited_access(&self, origin: RequestId) -> bool {
        self.access.requests.contains(&origin)
    }

    pub(super) fn edit_access(&mut self, edits: &[AccessEdit], origin: RequestId) -> Change {
        if self.level() < ACCESS_LEVEL {
            return Change::Ignored;
        }
        let state = &mut self.access;
        edits.iter().for_each(|edit| state.access.apply(edit));
        state.revision += 1;
        state.acl_revision += u64::from(edits.iter().any(|edit| edit.part() == AccessPart::Acls));
        let logins = state.access.logins();
        if let Some(first) = logins.users.values().flat_map(SortedMap::values).next().filter(|_| logins.decoy_key.is_none()) {
            let key = ScramMechanism::Sha256.hmac(&first.server_key, &origin.incarnation.to_le_bytes());
            state.access.set_decoy_key(key.try_into().expect("SHA-256 has 32 bytes"));
        }
        state.requests.push_back(origin);
        if state.requests.len() > ACCESS_REQUESTS_REMEMBERED {
            state.requests.pop_front();
        }
        Change::Quiet
    }
}
