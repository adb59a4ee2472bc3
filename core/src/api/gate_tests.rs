//! Tests of authorization and the audit log, through a whole broker.

use super::*;
use crate::api::SERVED;
use crate::api::fetch::tests::from;
use crate::api::produce::tests::{hello, to};
use crate::broker::rig::Rig;
use crate::controller::{AccessChange, ControllerRequest};
use crate::limits::{AUDIT_DENIALS_MAX, AUDIT_EVENTS_MAX, DENIED_REQUEST_BYTES_MAX, DENIED_SESSION_PARTITIONS_MAX};
use crate::protocol::messages::*;
use crate::protocol::{Request, Text};
use crate::security::testing::acl;
use crate::security::{AccessEdit, AclFilter, Proof, ScramCredential, ScramMechanism, SecurityNews};

/// A struct with some fields set.
macro_rules! with {
    ($($path:ident)::+ { $($field:ident: $value:expr),* }) => {{
        #[allow(clippy::needless_update, clippy::useless_conversion)]
        $($path)::+ { $($field: $value.into(),)* ..Default::default() }
    }};
}

#[path = "gate_share_tests.rs"]
mod shares;

fn rig_with(security: SecuritySettings) -> Rig {
    let settings = [
        ("authorizer.class.name", "StandardAuthorizer"),
        ("delegation.token.secret.key", "key"),
        ("offsets.topic.num.partitions", "1"),
        ("transaction.state.log.num.partitions", "1"),
        ("group.initial.rebalance.delay.ms", "0"),
        ("group.consumer.assignment.interval.ms", "0"),
    ];
    let super_users = vec!["User:root".into()];
    let mut rig = Rig::with_security(&settings, SecuritySettings { has_authorizer: true, super_users, ..security });
    rig.topic("t", 1, &[]);
    for key_type in [0i8, 1] {
        ask(&mut rig, "root", &with!(find_coordinator::Request { key: "g", key_type: key_type }), 3);
    }
    rig.advance(1_000);
    rig
}

fn rig() -> Rig {
    rig_with(SecuritySettings { audits: true, ..Default::default() })
}

/// Replaces all ACLs by these of alice: `read topic t`.
fn grant(rig: &mut Rig, rules: &[&str]) {
    let edits = rules.iter().map(|rule| AccessEdit::AddAcl(acl(&format!("allow User:alice {rule}")))).collect();
    for change in
        [AccessChange { filters: vec![AclFilter::default()], ..Default::default() }, AccessChange { edits, ..Default::default() }]
    {
        rig.broker.local.controller.submit(rig.now, ControllerRequest::EditAccess(change), None);
        rig.advance(10);
    }
}

fn edit(rig: &mut Rig, edits: Vec<AccessEdit>) {
    rig.broker.local.controller.submit(
        rig.now,
        ControllerRequest::EditAccess(AccessChange { edits, ..Default::default() }),
        None,
    );
    rig.advance(10);
}

fn ask_as<R: Request>(rig: &mut Rig, identity: Identity, request: &R, version: i16) -> R::Response {
    let number = rig.send_with(request, version, |request| request.identity = Some(Arc::new(identity)));
    let answer = (0..500).find_map(|_| {
        rig.advance(10);
        rig.answer::<R>(number, version)
    });
    answer.unwrap_or_else(|| panic!("{} got no answer", R::KEY))
}

fn ask<R: Request>(rig: &mut Rig, user: &str, request: &R, version: i16) -> R::Response {
    ask_as(rig, Identity::user(user, Proof::Sasl), request, version)
}

/// A request with the ACLs that Kafka's documentation names for it. It returns its response as text.
struct Row(ApiKey, &'static [&'static str], Box<dyn Fn(&mut Rig) -> String>);

fn row<R: Request<Response: core::fmt::Debug> + 'static>(rules: &'static [&'static str], version: i16, request: R) -> Row {
    Row(R::KEY, rules, Box::new(move |rig| format!("{:?}", ask(rig, "alice", &request, version))))
}

fn is_denied(response: &str) -> bool {
    let codes = response.split("error_code: ").skip(1).filter_map(|rest| rest.split([',', ' ']).next());
    // The client may create a topic without the right to read its settings.
    codes
        .take(if response.contains("topic_config_error_code") { 1 } else { usize::MAX })
        .any(|code| ["29", "30", "31", "53", "65"].contains(&code))
}

const ALTER: &[&str] = &["alter cluster kafka-cluster"];
const DESCRIBE: &[&str] = &["describe cluster kafka-cluster"];
const DESCRIBE_CONFIGS: &[&str] = &["describe_configs cluster kafka-cluster"];
const MEMBER: &[&str] = &["read group g"];
const WRITER: &[&str] = &["write transactional_id x"];

fn rows_of_records(id: crate::protocol::Uuid) -> Vec<Row> {
    let (mut produce, mut fetch) = (to("t", 1, &[(0, Some(hello()))]), from("t", &[(0, 0)]));
    (produce.topic_data[0].topic_id, fetch.topics[0].topic_id) = (id, id);
    let offsets = with!(list_offsets::request::Topics { name: "t", partitions: vec![Default::default()] });
    let epochs = with!(offset_for_leader_epoch::request::Topics { topic: "t", partitions: vec![Default::default()] });
    let deleted = with!(delete_records::request::Topics { name: "t", partitions: vec![Default::default()] });
    let producers = with!(describe_producers::request::Topics { name: "t", partition_indexes: vec![0] });
    let named =
        |name: &str| with!(metadata::Request { topics: vec![with!(metadata::request::Topics { name: Text::from(name) })] });
    let marked = with!(write_txn_markers::request::Topics { name: "t", partition_indexes: vec![0] });
    vec![
        row(&["write topic t"], 9, produce.clone()),
        row(&["write topic t"], 13, produce),
        row(&["read topic t"], 12, fetch.clone()),
        row(&["read topic t"], 17, fetch.clone()),
        row(&["read topic t", "cluster_action cluster kafka-cluster"], 12, fetch::Request { replica_id: 2, ..fetch }),
        row(&["describe topic t"], 7, with!(list_offsets::Request { topics: vec![offsets] })),
        row(&["describe topic t"], 4, with!(offset_for_leader_epoch::Request { topics: vec![epochs] })),
        row(&["delete topic t"], 2, with!(delete_records::Request { topics: vec![deleted] })),
        row(&["read topic t"], 0, with!(describe_producers::Request { topics: vec![producers] })),
        row(&["describe topic t"], 12, named("t")),
        row(&["describe topic auto", "create topic auto"], 12, named("auto")),
        row(
            &["describe topic t"],
            12,
            with!(metadata::Request { topics: vec![with!(metadata::request::Topics { topic_id: id })] }),
        ),
        row(
            &["describe topic t"],
            0,
            with!(describe_topic_partitions::Request {
                topics: vec![describe_topic_partitions::request::Topics { name: "t".into() }]
            }),
        ),
        row(&["write topic any"], 4, with!(init_producer_id::Request { transactional_id: None::<Text> })),
        row(
            ALTER,
            1,
            with!(write_txn_markers::Request {
                markers: vec![with!(write_txn_markers::request::Markers { topics: vec![marked] })]
            }),
        ),
    ]
}

fn rows_of_coordinators(id: crate::protocol::Uuid) -> Vec<Row> {
    let (g, t, x) = (|| vec![Text::from("g")], || vec![Text::from("t")], || vec![Text::from("x")]);
    let commit = with!(offset_commit::request::Topics { name: "t", topic_id: id, partitions: vec![Default::default()] });
    let commit = with!(offset_commit::Request { group_id: "g", topics: vec![commit] });
    let fetched = with!(offset_fetch::request::GroupsTopics { name: "t", topic_id: id, partition_indexes: vec![0] });
    let fetch = with!(offset_fetch::Request {
        groups: vec![with!(offset_fetch::request::Groups { group_id: "g", topics: vec![fetched] })]
    });
    let old = with!(offset_fetch::request::Topics { name: "t", partition_indexes: vec![0] });
    let deleted = with!(offset_delete::request::Topics { name: "t", partitions: vec![Default::default()] });
    let added = with!(add_partitions_to_txn::request::V3AndBelowTopics { name: "t", partitions: vec![0] });
    let pending = with!(txn_offset_commit::request::Topics { name: "t", partitions: vec![Default::default()] });
    let pending = with!(txn_offset_commit::Request { transactional_id: "x", group_id: "g", topics: vec![pending] });
    let in_transaction = move |rig: &mut Rig| {
        let init = with!(init_producer_id::Request { transactional_id: Text::from("x"), transaction_timeout_ms: 60_000 });
        let producer = (0..9).map(|_| ask(rig, "root", &init, 4)).find(|answer| answer.error_code == 0).expect("a producer");
        let request = txn_offset_commit::Request {
            producer_id: producer.producer_id,
            producer_epoch: producer.producer_epoch,
            ..pending.clone()
        };
        format!("{:?}", ask(rig, "alice", &request, 5))
    };
    vec![
        row(&["describe group g"], 4, with!(find_coordinator::Request { coordinator_keys: g() })),
        row(&["describe transactional_id x"], 3, with!(find_coordinator::Request { key: "x", key_type: 1i8 })),
        row(&["read group g", "read topic t"], 8, commit.clone()),
        row(&["read group g", "read topic t"], 10, commit),
        row(&["describe group g", "describe topic t"], 8, fetch.clone()),
        row(&["describe group g", "describe topic t"], 10, fetch),
        row(&["describe group g", "describe topic t"], 1, with!(offset_fetch::Request { group_id: "g", topics: vec![old] })),
        row(&["delete group g", "read topic t"], 0, with!(offset_delete::Request { group_id: "g", topics: vec![deleted] })),
        Row(ApiKey::TxnOffsetCommit, &["write transactional_id x", "read group g", "read topic t"], Box::new(in_transaction)),
        row(MEMBER, 5, with!(join_group::Request { group_id: "g" })),
        row(MEMBER, 3, with!(sync_group::Request { group_id: "g" })),
        row(MEMBER, 3, with!(heartbeat::Request { group_id: "g" })),
        row(MEMBER, 2, with!(leave_group::Request { group_id: "g" })),
        row(
            &["read group g", "describe topic t"],
            1,
            with!(consumer_group_heartbeat::Request { group_id: "g", subscribed_topic_names: t() }),
        ),
        row(&["describe group g"], 5, with!(describe_groups::Request { groups: g() })),
        row(&["describe group g"], 1, with!(consumer_group_describe::Request { group_ids: g() })),
        row(&["delete group g"], 2, with!(delete_groups::Request { groups_names: g() })),
        row(WRITER, 4, with!(init_producer_id::Request { transactional_id: Text::from("x") })),
        row(WRITER, 3, with!(end_txn::Request { transactional_id: "x" })),
        row(
            &["write transactional_id x", "read group g"],
            3,
            with!(add_offsets_to_txn::Request { transactional_id: "x", group_id: "g" }),
        ),
        row(
            &["write transactional_id x", "write topic t"],
            3,
            with!(add_partitions_to_txn::Request { v3_and_below_transactional_id: "x", v3_and_below_topics: vec![added] }),
        ),
        row(&["cluster_action cluster kafka-cluster"], 4, add_partitions_to_txn::Request::default()),
        row(&["describe transactional_id x"], 0, with!(describe_transactions::Request { transactional_ids: x() })),
    ]
}

fn rows_of_admins(id: crate::protocol::Uuid) -> Vec<Row> {
    let describe = |kind: i8, name: &str| {
        with!(describe_configs::Request {
            resources: vec![with!(describe_configs::request::Resources { resource_type: kind, resource_name: name })]
        })
    };
    let alter = |kind: i8, name: &str| {
        with!(incremental_alter_configs::Request {
            resources: vec![with!(incremental_alter_configs::request::Resources { resource_type: kind, resource_name: name })]
        })
    };
    let new = |name: &str| {
        with!(create_topics::Request {
            topics: vec![with!(create_topics::request::Topics { name: name, num_partitions: 1, replication_factor: 1i16 })],
            timeout_ms: 1000
        })
    };
    let moved = with!(alter_replica_log_dirs::request::Dirs {
        topics: vec![with!(alter_replica_log_dirs::request::Topics { partitions: vec![0] })]
    });
    let token = with!(create_delegation_token::Request {
        owner_principal_type: Text::from("User"),
        owner_principal_name: Text::from("bob")
    });
    vec![
        row(&["describe_configs topic t"], 4, describe(2, "t")),
        row(&["describe_configs group g"], 4, describe(32, "g")),
        row(DESCRIBE_CONFIGS, 4, describe(4, "1")),
        row(&["alter_configs topic t"], 1, alter(2, "t")),
        row(&["alter_configs group g"], 1, alter(32, "g")),
        row(&["alter_configs cluster kafka-cluster"], 1, alter(4, "")),
        row(
            &["alter_configs topic t"],
            2,
            with!(alter_configs::Request {
                resources: vec![with!(alter_configs::request::Resources { resource_type: 2i8, resource_name: "t" })]
            }),
        ),
        row(&["create topic u"], 7, new("u")),
        row(&["create cluster kafka-cluster"], 7, new("v")),
        row(
            &["alter topic t"],
            3,
            with!(create_partitions::Request { topics: vec![with!(create_partitions::request::Topics { name: "t", count: 2 })] }),
        ),
        row(DESCRIBE, 4, describe_log_dirs::Request::default()),
        row(DESCRIBE, 0, list_partition_reassignments::Request::default()),
        row(DESCRIBE, 2, describe_quorum::Request::default()),
        row(DESCRIBE, 3, describe_acls::Request::default()),
        row(DESCRIBE, 0, describe_user_scram_credentials::Request::default()),
        row(DESCRIBE_CONFIGS, 1, list_config_resources::Request::default()),
        row(DESCRIBE_CONFIGS, 1, describe_client_quotas::Request::default()),
        row(ALTER, 2, elect_leaders::Request::default()),
        row(ALTER, 2, with!(alter_replica_log_dirs::Request { dirs: vec![moved] })),
        row(ALTER, 0, alter_partition_reassignments::Request::default()),
        row(ALTER, 1, update_features::Request::default()),
        row(ALTER, 0, unregister_broker::Request::default()),
        row(ALTER, 0, add_raft_voter::Request::default()),
        row(ALTER, 0, remove_raft_voter::Request::default()),
        row(ALTER, 3, with!(create_acls::Request { creations: vec![Default::default()] })),
        row(ALTER, 3, with!(delete_acls::Request { filters: vec![Default::default()] })),
        row(ALTER, 0, with!(alter_user_scram_credentials::Request { deletions: vec![Default::default()] })),
        row(
            &["alter_configs cluster kafka-cluster"],
            1,
            with!(alter_client_quotas::Request { entries: vec![Default::default()] }),
        ),
        row(&["create_tokens user User:bob"], 3, token),
        row(&["delete topic u"], 5, with!(delete_topics::Request { topic_names: vec![Text::from("u")], timeout_ms: 1000 })),
        row(
            &["delete topic t"],
            6,
            with!(delete_topics::Request {
                topics: vec![with!(delete_topics::request::Topics { topic_id: id })],
                timeout_ms: 1000
            }),
        ),
    ]
}

/// CVE-2023-50976, CVE-2018-17196, CVE-2018-1288.
#[test]
fn each_api_needs_exactly_the_acls_that_kafka_names() {
    use ApiKey::*;
    let mut rig = rig();
    let id = rig.view().cluster.topic("t").expect("created").id.into();
    let rows: Vec<Row> =
        [rows_of_records(id), rows_of_coordinators(id), shares::rows(id), rows_of_admins(id)].into_iter().flatten().collect();
    let open = [ApiVersions, SaslHandshake, SaslAuthenticate, GetTelemetrySubscriptions, PushTelemetry, DescribeCluster];
    let tested_below = [ListGroups, ListTransactions, DescribeDelegationToken, RenewDelegationToken, ExpireDelegationToken];
    for api in SERVED.iter().map(|served| served.key).filter(|api| !open.contains(api) && !tested_below.contains(api)) {
        assert!(rows.iter().any(|row| row.0 == api), "{api} has no row");
    }
    for Row(api, rules, send) in &rows {
        for missing in *rules {
            // All other operations on that resource don't help, except those that imply the missing one.
            let words: Vec<&str> = missing.split(' ').collect();
            let implies =
                |other: &&Operation| words[0].starts_with("describe") || words[2] == "any" && **other == Operation::Write;
            let kind = ResourceType::of_name(words[1]).expect("a type");
            let others =
                kind.operations().iter().filter(|other| Some(**other) != Operation::of_name(words[0]) && !implies(other));
            let others =
                others.filter(|other| (*api, **other) != (WriteTxnMarkers, Operation::ClusterAction) && *api != Metadata);
            let others: Vec<String> = others.map(|other| format!("{} {} {}", other.name(), words[1], words[2])).collect();
            let rest: Vec<&str> =
                rules.iter().copied().filter(|rule| rule != missing).chain(others.iter().map(String::as_str)).collect();
            grant(&mut rig, &rest);
            let before = (rig.view().cluster.clone(), rig.broker.logs().nth(1).map(|(_, log)| log.log_end()));
            let response = send(&mut rig);
            assert!(is_denied(&response), "{api} without `{missing}`: {response}");
            assert!(
                before == (rig.view().cluster.clone(), rig.broker.logs().nth(1).map(|(_, log)| log.log_end())),
                "{api} changed something"
            );
        }
        grant(&mut rig, rules);
        let response = send(&mut rig);
        assert!(!is_denied(&response), "{api} with {rules:?}: {response}");
    }
}

#[test]
fn a_transactional_batch_needs_an_acl_on_its_transactional_id() {
    let mut rig = rig();
    let init = with!(init_producer_id::Request { transactional_id: Text::from("x"), transaction_timeout_ms: 60_000 });
    let producer = ask(&mut rig, "root", &init, 4);
    let mut builder = crate::record::BatchBuilder::new().in_transaction(producer.producer_id, producer.producer_epoch, 0);
    builder.push(rig.now.wall.0, None, Some(b"a"));
    let request = produce::Request { transactional_id: Some("x".into()), ..to("t", 1, &[(0, Some(builder.build().freeze()))]) };
    for (rules, error, state) in
        [(&["write topic t"][..], 53, "Empty"), (WRITER, 29, "Empty"), (&["write topic t", WRITER[0]], 0, "Ongoing")]
    {
        grant(&mut rig, rules);
        assert_eq!(ask(&mut rig, "alice", &request, 12).responses[0].partition_responses[0].error_code, error);
        let described =
            ask(&mut rig, "root", &with!(describe_transactions::Request { transactional_ids: vec![Text::from("x")] }), 0);
        assert_eq!(described.transaction_states[0].transaction_state, *state);
    }
}

#[test]
fn listings_show_only_what_the_client_may_describe() {
    let mut rig = rig();
    let topics = vec![with!(offset_commit::request::Topics { name: "t", partitions: vec![Default::default()] })];
    ask(&mut rig, "root", &with!(offset_commit::Request { group_id: "g", topics: topics }), 8);
    ask(
        &mut rig,
        "root",
        &with!(init_producer_id::Request { transactional_id: Text::from("x"), transaction_timeout_ms: 1000 }),
        4,
    );
    let all_offsets =
        with!(offset_fetch::Request { groups: vec![with!(offset_fetch::request::Groups { group_id: "g", topics: None })] });
    let mut seen = |rules: &[&str]| {
        grant(&mut rig, rules);
        [
            ask(&mut rig, "alice", &with!(metadata::Request { topics: None }), 12).topics.len(),
            ask(&mut rig, "alice", &describe_topic_partitions::Request::default(), 0).topics.len(),
            ask(&mut rig, "alice", &list_groups::Request::default(), 4).groups.len(),
            ask(&mut rig, "alice", &list_transactions::Request::default(), 0).transaction_states.len(),
            ask(&mut rig, "alice", &all_offsets, 8).groups[0].topics.len(),
        ]
    };
    assert_eq!(seen(&[]), [0; 5]);
    assert_eq!(seen(&["read group g"]), [0, 0, 1, 0, 0]);
    assert_eq!(seen(&["read group g", "read topic t", "write transactional_id x"]), [1; 5]);
    let operations = with!(metadata::Request { topics: None, include_topic_authorized_operations: true });
    assert_eq!(
        ask(&mut rig, "alice", &operations, 12).topics[0].topic_authorized_operations,
        1 << 3 | 1 << 8,
        "READ and DESCRIBE"
    );
}

#[test]
fn a_revoked_acl_ends_a_running_fetch_session() {
    let mut rig = rig();
    grant(&mut rig, &["read topic t"]);
    let session_id = ask(&mut rig, "alice", &fetch::Request { session_epoch: 0, ..from("t", &[(0, 0)]) }, 12).session_id;
    grant(&mut rig, &[]);
    let answer = ask(&mut rig, "alice", &with!(fetch::Request { session_id: session_id, session_epoch: 1 }), 12);
    assert_eq!(answer.responses[0].partitions[0].error_code, 29);
}

#[test]
fn a_regular_expression_matches_only_topics_that_the_member_may_describe() {
    let mut rig = rig();
    rig.topic("tt", 1, &[]);
    let mut request = with!(consumer_group_heartbeat::Request {
        group_id: "g",
        member_id: "m",
        rebalance_timeout_ms: 1000,
        subscribed_topic_regex: Text::from("t.*"),
        topic_partitions: vec![]
    });
    for (rule, topics) in [("read topic t", 1), ("read topic t+", 2)] {
        grant(&mut rig, &["read group g", rule]);
        let answers = (0..5).map(|_| {
            rig.advance(5_000);
            let answer = ask(&mut rig, "alice", &request, 1);
            request.member_epoch = answer.member_epoch;
            answer.assignment.map(|assignment| assignment.topic_partitions.len())
        });
        assert_eq!(answers.collect::<Vec<_>>().pop(), Some(Some(topics)));
    }
}

#[test]
fn an_open_connection_loses_a_revoked_role_and_the_groups_of_its_earlier_login() {
    let mut rig = rig();
    let member = Identity { groups: vec!["Group:sales".into()], ..Identity::user("alice", Proof::Sasl) };
    let write = |rig: &mut Rig, identity: &Identity| {
        ask_as(rig, identity.clone(), &to("t", 1, &[(0, Some(hello()))]), 9).responses[0].partition_responses[0].error_code
    };
    let membership = acl("allow Group:sales all user Role:writers");
    edit(&mut rig, vec![AccessEdit::AddAcl(acl("allow Role:writers write topic t")), AccessEdit::AddAcl(membership.clone())]);
    assert_eq!(
        [write(&mut rig, &member), write(&mut rig, &Identity::user("alice", Proof::Sasl)), write(&mut rig, &member)],
        [0, 29, 0]
    );
    edit(&mut rig, vec![AccessEdit::RemoveAcl(membership)]);
    assert_eq!(write(&mut rig, &member), 29);
}

#[test]
fn a_request_with_an_allowed_and_a_denied_topic_reveals_and_changes_nothing_of_the_denied_one() {
    let mut rig = rig();
    rig.topic("u", 1, &[]);
    let partitions = vec![with!(offset_commit::request::Partitions { committed_offset: 42 })];
    let topics = vec![with!(offset_commit::request::Topics { name: "u", partitions: partitions })];
    ask(&mut rig, "root", &with!(offset_commit::Request { group_id: "g", topics: topics }), 8);
    let join = with!(consumer_group_heartbeat::Request {
        group_id: "g",
        member_id: "m",
        rebalance_timeout_ms: 1000,
        subscribed_topic_names: vec![Text::from("u")],
        topic_partitions: vec![]
    });
    ask(&mut rig, "root", &join, 1);
    grant(&mut rig, &["all topic t", "all group g", "all transactional_id x"]);
    let topics = vec![with!(offset_fetch::request::Topics { name: "u", partition_indexes: vec![0] })];
    let fetched = ask(&mut rig, "alice", &with!(offset_fetch::Request { group_id: "g", topics: topics }), 7);
    assert_eq!(fetched.topics[0].partitions[0].committed_offset, -1);
    let group =
        ask(&mut rig, "alice", &with!(consumer_group_describe::Request { group_ids: vec![Text::from("g")] }), 1).groups.remove(0);
    assert_eq!((group.error_code, group.members.len()), (29, 0));
    let topics =
        ["t", "u"].map(|name| with!(add_partitions_to_txn::request::V3AndBelowTopics { name: name, partitions: vec![0] }));
    let added = ask(
        &mut rig,
        "alice",
        &with!(add_partitions_to_txn::Request { v3_and_below_transactional_id: "x", v3_and_below_topics: topics }),
        3,
    );
    let errors = added.results_by_topic_v3_and_below.iter().map(|topic| topic.results_by_partition[0].partition_error_code);
    assert_eq!(errors.collect::<Vec<_>>(), [55, 29]);
    // The controller may know an id that this broker does not know yet.
    let unknown = with!(delete_topics::Request {
        topics: vec![with!(delete_topics::request::Topics { topic_id: crate::protocol::Uuid(77) })]
    });
    let view = View { client: Some((ConnectionId(1), ApiKey::DeleteTopics)), version: 6, ..rig.view() };
    assert!(matches!(crate::api::delete_topics::plan(&view, &unknown), crate::api::Plan::AskNoting(None, _)));
}

#[test]
fn a_token_belongs_to_its_owner_and_its_renewers_and_makes_no_further_tokens() {
    let mut rig = rig();
    let renewers =
        vec![create_delegation_token::request::Renewers { principal_type: "User".into(), principal_name: "bob".into() }];
    let create = with!(create_delegation_token::Request { renewers: renewers, max_lifetime_ms: 60_000 });
    let token = ask(&mut rig, "alice", &create, 3);
    assert_eq!((token.error_code, token.max_timestamp_ms - token.issue_timestamp_ms), (0, 60_000));
    assert!(matches!(rig.security.last(), Some(SecurityNews::Logins(logins)) if logins.tokens.contains_key(&*token.token_id)));
    assert_eq!(ask_as(&mut rig, Identity::user("alice", Proof::DelegationToken), &create, 3).error_code, 64);
    let renew = renew_delegation_token::Request { hmac: token.hmac.clone(), renew_period_ms: i64::MAX };
    let expire = expire_delegation_token::Request { hmac: token.hmac.clone(), expiry_time_period_ms: -1 };
    let seen = |rig: &mut Rig, user| ask(rig, user, &with!(describe_delegation_token::Request { owners: None }), 3).tokens.len();
    assert_eq!(
        (seen(&mut rig, "eve"), ask(&mut rig, "eve", &renew, 2).error_code, ask(&mut rig, "eve", &expire, 2).error_code),
        (0, 63, 63)
    );
    assert_eq!((seen(&mut rig, "bob"), ask(&mut rig, "bob", &renew, 2).expiry_timestamp_ms), (1, token.max_timestamp_ms));
    for (owner, count) in [("eve", 0), ("alice", 1)] {
        edit(&mut rig, vec![AccessEdit::AddAcl(acl(&format!("allow User:eve describe_tokens user User:{owner}")))]);
        assert_eq!(seen(&mut rig, "eve"), count);
    }
    rig.advance(61_000);
    assert_eq!((seen(&mut rig, "alice"), ask(&mut rig, "bob", &renew, 2).error_code), (0, 66));
    assert_eq!((ask(&mut rig, "alice", &expire, 2).error_code, ask(&mut rig, "alice", &expire, 2).error_code), (0, 62));
    assert_eq!(rig.view().cluster.access().bytes(crate::security::AccessPart::Tokens), 0);
}

#[test]
fn a_client_does_not_escape_a_deny_of_its_oauth_group_with_a_token() {
    let mut rig = rig();
    let alice = Identity { groups: vec!["Group:interns".into()], ..Identity::user("alice", Proof::Sasl) };
    assert_eq!(ask_as(&mut rig, alice.clone(), &create_delegation_token::Request::default(), 3).error_code, 0);
    for deny in ["deny Group:interns all topic t", "deny Role:temps all topic t"].map(acl) {
        edit(&mut rig, vec![AccessEdit::AddAcl(deny.clone())]);
        assert_eq!(ask_as(&mut rig, alice.clone(), &create_delegation_token::Request::default(), 3).error_code, 64);
        edit(&mut rig, vec![AccessEdit::RemoveAcl(deny)]);
    }
}

#[test]
fn the_audit_log_gets_each_change_and_a_connections_first_use_of_a_topic() {
    let mut rig = rig();
    grant(&mut rig, &["all topic t"]);
    rig.broker.take_audit(rig.now);
    let deleted = with!(delete_records::request::Topics { name: "t", partitions: vec![Default::default(); 3] });
    let mut events = Vec::new();
    for _ in 0..2 {
        ask(&mut rig, "alice", &to("t", 1, &[(0, Some(hello()))]), 9);
        ask(&mut rig, "alice", &with!(delete_records::Request { topics: vec![deleted.clone()] }), 2);
        ask(&mut rig, "alice", &unregister_broker::Request::default(), 0);
        events.extend(rig.broker.take_audit(rig.now).events);
    }
    assert_eq!(
        events.iter().map(|event| event.api).collect::<Vec<_>>(),
        [ApiKey::Produce, ApiKey::DeleteRecords, ApiKey::UnregisterBroker, ApiKey::DeleteRecords, ApiKey::UnregisterBroker]
    );
    let (resource, rule) = ("t".into(), "ALLOW User:alice ALL on TOPIC t".into());
    let decision =
        Audited::Decision { operation: Operation::Write, resource_type: ResourceType::Topic, resource, is_allowed: true, rule };
    assert_eq!((events[0].principal.as_str(), &events[0].what), ("User:alice", &decision));
}

#[test]
fn a_client_without_rights_fills_neither_the_memory_nor_the_audit_log() {
    let mut rig = rig();
    rig.broker.take_audit(rig.now);
    let count = DECISIONS_BYTES_MAX / ACCESS_NAME_BYTES_MAX;
    let coordinator_keys: Vec<Text> = (0..count).map(|number| format!("{number:0ACCESS_NAME_BYTES_MAX$}").into()).collect();
    for keys in coordinator_keys.chunks(count / 2) {
        let answer = ask(&mut rig, "alice", &with!(find_coordinator::Request { coordinator_keys: keys.to_vec() }), 4);
        assert!(answer.coordinators.iter().all(|one| one.error_code == 30));
    }
    assert!((1..=DECISIONS_BYTES_MAX).contains(&rig.broker.local.gate.memory.borrow().bytes));
    rig.advance(10_000);
    let audit = rig.broker.take_audit(rig.now);
    assert_eq!((audit.events.len() as u64, audit.lost), (AUDIT_DENIALS_MAX.into(), count as u64 - u64::from(AUDIT_DENIALS_MAX)));
    let mut session = |count: usize| {
        let places: Vec<_> = (0..).take(count).map(|partition| (partition, 0)).collect();
        ask(&mut rig, "alice", &fetch::Request { session_epoch: 0, ..from("t", &places) }, 12).session_id
    };
    assert!(session(DENIED_SESSION_PARTITIONS_MAX) != 0 && session(DENIED_SESSION_PARTITIONS_MAX + 1) == 0);
    assert_eq!(ask(&mut rig, "alice", &from(&"x".repeat(30_000), &[(0, 0)]), 12).responses[0].topic.len(), 250);
    let topic = elect_leaders::request::TopicPartitions { topic: "t".into(), partitions: vec![0; DENIED_REQUEST_BYTES_MAX / 4] };
    let number = rig.send(&with!(elect_leaders::Request { topic_partitions: vec![topic] }), 2);
    assert!(rig.closed.contains(&number));
    rig.close();
    assert_eq!(rig.broker.local.gate.memory.borrow().bytes, 0);
}

#[test]
fn the_broker_makes_no_change_that_the_audit_log_does_not_get() {
    let mut rig = rig();
    rig.broker.take_audit(rig.now);
    let filter = |number: usize| delete_acls::request::Filters {
        resource_name_filter: Some(number.to_string().into()),
        ..with!(delete_acls::request::Filters { resource_type_filter: 1i8, operation: 1i8, permission_type: 1i8 })
    };
    for (count, error_code) in [(AUDIT_EVENTS_MAX, 44), (1, 0)] {
        let answer = ask(&mut rig, "root", &delete_acls::Request { filters: (0..count).map(filter).collect() }, 3);
        assert_eq!(answer.filter_results[0].error_code, error_code);
        let events = rig.broker.take_audit(rig.now).events;
        assert!(
            matches!(&events[1].what, Audited::Change(text) if text.starts_with("remove ACLs that match")),
            "{:?}",
            events[1]
        );
    }
}

#[test]
fn the_host_hears_of_no_logins_before_the_first_users_exist() {
    let credential = ScramCredential::new(ScramMechanism::Sha256, b"a", b"b", 4096);
    let rig = rig_with(SecuritySettings {
        first_users: vec![("root".into(), ScramMechanism::Sha256, credential)],
        ..Default::default()
    });
    assert!(
        matches!(&rig.security[..], [SecurityNews::Logins(logins)] if logins.users.contains_key("root")),
        "{:?}",
        rig.security
    );
}
