//! Tests of the limits and formats of ACLs, users, tokens and quotas.

use super::*;
use crate::ids::BrokerId;
use crate::limits::{ACCESS_REQUESTS_REMEMBERED, ACLS_BYTES_MAX, QUOTAS_BYTES_MAX, USERS_BYTES_MAX};
use crate::security::testing::{acl, each_edit};
use crate::security::{DelegationToken, QuotaEntity, QuotaKind, QuotaName, QuotaValue, ScramCredential, ScramMechanism};

fn state_at(level: u16) -> ClusterState {
    let mut state = ClusterState::default();
    state.apply(&Command::Finalize { level, voters: vec![BrokerId(1)] });
    state
}

fn run(state: &mut ClusterState, number: u64, change: &AccessChange) -> Result<Vec<Vec<Acl>>, ErrorCode> {
    let (removed, command) = plan_access(state, change, RequestId { incarnation: 1, number }).map_err(|refusal| refusal.code)?;
    command.iter().for_each(|command| _ = state.apply(command));
    Ok(removed)
}

fn edit(edits: Vec<AccessEdit>) -> AccessChange {
    AccessChange { edits, ..Default::default() }
}

fn token(id: usize, requester: &str, bytes: usize) -> AccessEdit {
    let (owner, requester) = ("x".repeat(bytes), requester.to_owned());
    AccessEdit::AddToken(DelegationToken {
        id: id.to_string(),
        owner,
        requester,
        renewers: vec![],
        issued_ms: 1,
        expiry_ms: 2,
        max_ms: 3,
    })
}

#[test]
fn a_cluster_has_no_acls_before_it_has_finalized_their_level() {
    assert_eq!(run(&mut state_at(ACCESS_LEVEL - 1), 0, &edit(each_edit())), Err(ErrorCode::UnsupportedVersion));
}

#[test]
fn a_late_copy_of_a_request_does_not_bring_back_a_removed_acl() {
    let (mut state, one) = (state_at(ACCESS_LEVEL), acl("allow User:alice read topic orders"));
    let add = edit(vec![AccessEdit::AddAcl(one.clone())]);
    let remove = AccessChange { filters: vec![AclFilter::default(); 2], ..Default::default() };
    assert_eq!(run(&mut state, 0, &add), Ok(vec![]));
    assert_eq!(run(&mut state, 1, &remove), Ok(vec![vec![one.clone()]; 2]));
    let mut state = ClusterState::decode(&state.encode()).expect("a snapshot");
    assert_eq!(run(&mut state, 0, &add), Ok(vec![]));
    assert!(!state.access().acls().has(&one));
    (1..ACCESS_REQUESTS_REMEMBERED as u64).for_each(|number| _ = run(&mut state, number + 1, &edit(vec![])));
    let is_known = |number| state.has_edited_access(RequestId { incarnation: 1, number });
    assert!(!is_known(0) && is_known(1));
}

#[test]
fn the_first_users_never_replace_or_bring_back_a_user() {
    let mut state = state_at(ACCESS_LEVEL);
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"a", b"b", 4096);
    let set = |credential| vec![AccessEdit::SetCredential("admin".into(), ScramMechanism::Sha256, credential)];
    let first = AccessChange { is_first: true, ..edit(set(Some(credential))) };
    assert!(run(&mut state, 0, &first).is_ok() && state.access().logins().users.len() == 1);
    assert!(run(&mut state, 1, &edit(set(None))).is_ok() && run(&mut state, 2, &first).is_ok());
    assert!(state.access().logins().users.is_empty());
}

#[test]
fn a_snapshot_has_all_four_parts() {
    let mut state = state_at(ACCESS_LEVEL);
    assert!(run(&mut state, 0, &edit(each_edit())).is_ok());
    assert_eq!(state.access().edits().count(), 4);
    assert_eq!(ClusterState::decode(&state.encode()), Some(state));
}

#[test]
fn the_formats_of_access_keep_their_bytes() {
    use crate::controller::message::Message;
    use crate::controller::{ControllerRequest, ControllerResponse, ProposalId};
    let id = RequestId { incarnation: 1, number: 2 };
    let filter = AclFilter {
        name: Some("a".into()),
        is_match: true,
        operation: Some(crate::security::Operation::Read),
        ..Default::default()
    };
    let request = ControllerRequest::EditAccess(AccessChange { filters: vec![filter], ..edit(each_edit()) });
    let response = ControllerResponse::AccessEdited(vec![vec![acl("deny User:a all group g+")]]);
    for message in [Message::Request { id, request }, Message::Response { id, index: crate::ids::Index(9), response }] {
        crate::golden::check("controller", &message.encode(), |bytes| Message::decode(&bytes).is_some());
        assert_eq!(Message::decode(&message.encode()), Some(message));
    }
    let (command, mut state) = (Command::EditAccess { edits: each_edit(), origin: id }, state_at(ACCESS_LEVEL));
    state.apply(&command);
    crate::golden::check("command", &command.encode(ProposalId::default()), |bytes| Command::decode(&bytes).is_some());
    crate::golden::check("state", &state.encode(), |bytes| ClusterState::decode(&bytes).is_some());
}

#[test]
fn each_part_has_its_own_limit_and_a_full_one_still_takes_replacements() {
    let name = |number: usize| format!("{number:01000}");
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"a", b"b", 4096);
    let entity = |number| QuotaEntity { user: QuotaName::Named(name(number)), ..Default::default() };
    let parts: [(usize, &dyn Fn(usize) -> AccessEdit); 3] = [
        (ACLS_BYTES_MAX, &|number| AccessEdit::AddAcl(acl(&format!("allow User:a read topic {}", name(number))))),
        (USERS_BYTES_MAX, &|number| AccessEdit::SetCredential(name(number), ScramMechanism::Sha256, Some(credential.clone()))),
        (QUOTAS_BYTES_MAX, &|number| AccessEdit::SetQuota(entity(number), QuotaKind::Fetch, QuotaValue::new(1.0))),
    ];
    let mut state = state_at(ACCESS_LEVEL);
    for (number, (bytes_max, make)) in (0..).step_by(3).zip(parts) {
        let room = bytes_max / make(0).bytes();
        assert_eq!(run(&mut state, number, &edit((0..room).map(make).collect())), Ok(vec![]));
        assert_eq!(run(&mut state, number + 1, &edit(vec![make(room)])), Err(ErrorCode::PolicyViolation));
        assert_eq!(run(&mut state, number + 2, &edit(vec![make(0)])), Ok(vec![]));
    }
    let nothing = AclFilter { principal: Some("User:b".into()), ..Default::default() };
    let filters = vec![nothing; ACL_VISITS_MAX / state.access().acls().iter().count() + 1];
    assert_eq!(run(&mut state, 10, &AccessChange { filters, ..Default::default() }), Err(ErrorCode::InvalidRequest));
}

#[test]
fn one_user_may_ask_for_a_tenth_of_all_tokens() {
    let (mut state, bytes) = (state_at(ACCESS_LEVEL), TOKENS_BYTES_MAX / 10 - 200);
    let mut create = |id: usize, user: usize| run(&mut state, id as u64, &edit(vec![token(id, &user.to_string(), bytes)]));
    assert_eq!((create(0, 0), create(100, 0)), (Ok(vec![]), Err(ErrorCode::PolicyViolation)));
    assert!((1..10).all(|user| create(user, user).is_ok()));
    assert_eq!(create(10, 10), Err(ErrorCode::PolicyViolation));
    let replacing = edit(vec![AccessEdit::ExpireToken("0".into(), None), token(11, "0", bytes)]);
    assert_eq!(run(&mut state, 11, &replacing), Ok(vec![]), "expired tokens make room in the same change");
}
