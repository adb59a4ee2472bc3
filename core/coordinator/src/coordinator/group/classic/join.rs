//! Handles JoinGroup, with which a member joins the next generation of its group. The coordinator responds when that generation
//! begins.
//!
//! The coordinator answers a JoinGroup that has no member id with MEMBER_ID_REQUIRED and a new id (KIP-394). The client then
//! joins with that id, so its retries do not create several members. Static members, and clients with a JoinGroup version below
//! 4, skip this step.

use super::super::record::GroupMetadataValue;
use super::super::{Answer, Client, Turn};
use super::group::{ClassicGroup, Phase, State};
use super::groups::ClassicGroups;
use super::member::{Member, distinct};
use super::turn::{GroupTurn, join_error};
use crate::coordinator::{Caller, Context, Why};
use crate::limits::CLASSIC_PROTOCOLS_MAX;
use crate::mutant::Mutant;
use crate::protocol::messages::join_group::JoinGroupRequest;
use crate::protocol::{ErrorCode, Text, Uuid};

/// The first version whose clients join again with the member id that they get.
pub const MEMBER_ID_REQUIRED_FROM: i16 = 4;

/// A new member that waits so long for its first generation is removed. Its client joins again if it is alive.
pub(super) const NEW_MEMBER_TIMEOUT_MS: u64 = 5 * 60 * 1000;

/// Bytes of the name in a member id. With the UUID the id is still a legal string of the protocol.
const MEMBER_NAME_BYTES_MAX: usize = 32_000;

/// JoinGroup. `record` is the last record of the group; `None`: there is no such group yet.
pub fn join(
    record: Option<&GroupMetadataValue>,
    turn: &mut Turn<'_>,
    groups: &mut ClassicGroups,
    caller: Caller,
    client: &Client,
    mut request: JoinGroupRequest,
) {
    if client.version == 0 {
        request.rebalance_timeout_ms = request.session_timeout_ms;
    }
    let (id, has_id) = (request.group_id.clone(), !request.member_id.is_empty());
    let is_new = record.is_none() && groups.get(&id).is_none();
    let checked = check(turn.context, &request);
    if let Err(error) = checked.and(if is_new && has_id { Err(ErrorCode::UnknownMemberId) } else { Ok(()) }) {
        return turn.answer(caller, Answer::JoinGroup(join_error(error, request.member_id)));
    }
    if groups.get(&id).is_none() {
        if is_new && let Err(error) = turn.context.room {
            return turn.refuse(caller, error);
        }
        groups.load(turn, &id, record);
    }
    groups.change(turn, &id, |group, turn| {
        let empty = is_new.then(|| group.record(turn.id));
        group.join(turn, caller, client, request);
        // Every group that clients know of is in the log. A refused client creates none.
        if let Some(empty) = empty.filter(|_| !group.is_unused()) {
            turn.write(empty);
        }
    });
}

/// Whether a request can be legal at all, for groups of both protocols.
pub fn check(context: &Context<'_>, request: &JoinGroupRequest) -> Result<(), ErrorCode> {
    let session_ms = i64::from(request.session_timeout_ms);
    if session_ms < context.number("group.min.session.timeout.ms") || session_ms > context.number("group.max.session.timeout.ms")
    {
        Err(ErrorCode::InvalidSessionTimeout)
    } else if request.protocols.len() > CLASSIC_PROTOCOLS_MAX {
        Err(ErrorCode::InconsistentGroupProtocol)
    } else {
        Ok(())
    }
}

impl ClassicGroup {
    fn join(&mut self, turn: &mut GroupTurn<'_, '_>, caller: Caller, client: &Client, request: JoinGroupRequest) {
        let JoinGroupRequest { member_id, protocol_type, .. } = request;
        let member = Member {
            instance: request.group_instance_id,
            client_id: client.id(),
            client_host: client.host(),
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            protocols: distinct(request.protocols),
            is_new: true,
            ..Member::default()
        };
        let restarted =
            member.instance.as_ref().filter(|_| member_id.is_empty()).and_then(|instance| self.instances.get(instance));
        let restarted = restarted.cloned();
        let known = restarted.as_ref().unwrap_or(&member_id);
        if !self.accepts(turn, known) || !self.has_space(known, &member) {
            turn.refuse_join(caller, ErrorCode::GroupMaxSizeReached, Text::default());
            return self.drop_refused(turn, &member_id);
        }
        if !self.supports(&protocol_type, &member.protocols) {
            return turn.refuse_join(caller, ErrorCode::InconsistentGroupProtocol, member_id);
        }
        if member_id.is_empty() {
            let id = new_member_id(member.instance.as_ref().unwrap_or(&member.client_id), turn.context().uuid(0));
            return match restarted {
                Some(old) => self.restart(turn, caller, client.version, &old, id, member),
                None if member.instance.is_none() && client.version >= MEMBER_ID_REQUIRED_FROM => {
                    turn.start_session(&id, member.session_ms());
                    self.pending.insert(id.clone());
                    turn.refuse_join(caller, ErrorCode::MemberIdRequired, id);
                }
                None => self.join_as_new(turn, caller, id, &protocol_type, member),
            };
        }
        if member.instance.is_none() && self.pending.contains(&member_id) {
            return self.join_as_new(turn, caller, member_id, &protocol_type, member);
        }
        match self.check_member(&member_id, member.instance.as_deref()) {
            Ok(()) => self.join_again(turn, caller, member_id, member),
            Err(error) => turn.refuse_join(caller, error, member_id),
        }
    }

    /// Whether `group.max.size` leaves a place. While members join again, the first ones get the places.
    fn accepts(&self, turn: &GroupTurn<'_, '_>, id: &str) -> bool {
        let (is_inside, taken) = match self.state {
            State::Empty => return true,
            State::PreparingRebalance(_) => (self.members.get(id).is_some_and(|member| member.is_ready), self.ready),
            State::CompletingRebalance | State::Stable => (self.members.contains_key(id), self.members.len()),
        };
        is_inside || u64::try_from(taken).is_ok_and(|taken| taken < turn.setting("group.max.size"))
    }

    /// The group has no place for a client that had a member id. The others need not wait for it.
    fn drop_refused(&mut self, turn: &mut GroupTurn<'_, '_>, id: &Text) {
        if self.members.contains_key(id) {
            self.remove_member(turn, id, Why::NoPlace);
            self.members_left(turn);
        } else if self.drop_pending(turn, id) {
            self.complete_join_if_all_joined(turn);
        }
    }

    fn join_as_new(&mut self, turn: &mut GroupTurn<'_, '_>, caller: Caller, id: Text, protocol_type: &Text, member: Member) {
        if let State::PreparingRebalance(Phase::Initial { has_newcomer, .. }) = &mut self.state {
            *has_newcomer = true;
        }
        self.put(id.clone(), protocol_type, member);
        turn.start_session(&id, NEW_MEMBER_TIMEOUT_MS);
        self.join_next(turn, &id, caller);
    }

    /// A member joins again. It gets the present generation if its protocols are the same. The leader of a stable group always
    /// starts a rebalance, because it may know of a change that its metadata does not show, such as more partitions.
    fn join_again(&mut self, turn: &mut GroupTurn<'_, '_>, caller: Caller, id: Text, news: Member) {
        let Some(member) = self.members.get(&id) else { return };
        let is_same = member.protocols == news.protocols;
        let is_current = match self.state {
            State::CompletingRebalance => is_same,
            State::Stable => is_same && !self.is_leader(&id),
            State::PreparingRebalance(_) | State::Empty => false,
        };
        if is_current {
            return turn.answer_join(caller, self.generation_for(&id));
        }
        let (session_timeout_ms, rebalance_timeout_ms) = (news.session_timeout_ms, news.rebalance_timeout_ms);
        let forgets_owned = turn.context().mutant.is(Mutant::OwnedPartitionsForgotten);
        let protocols = if forgets_owned { member.protocols.clone() } else { news.protocols };
        let member = Member { session_timeout_ms, rebalance_timeout_ms, protocols, ..member.clone() };
        let protocol_type = self.protocol_type.clone();
        self.put(id.clone(), &protocol_type, member);
        self.join_next(turn, &id, caller);
    }
}

/// As Kafka: the client's id or the instance id, a dash, and a random UUID in hexadecimal digits.
fn new_member_id(name: &str, random: Uuid) -> Text {
    let name = &name[..name.floor_char_boundary(MEMBER_NAME_BYTES_MAX)];
    let digits = format!("{:032x}", random.0);
    format!("{name}-{}-{}-{}-{}-{}", &digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]).into()
}
