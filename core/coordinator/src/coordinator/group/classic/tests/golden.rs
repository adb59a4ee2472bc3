//! Tests that the coordinator answers requests about classic groups as a real Kafka did.
//!
//! `golden.tsv` has Kafka's recorded answers. Names in angle brackets stand for ids that differ in each run.

use super::super::super::{Answer, Question};
use super::*;
use crate::protocol::messages::describe_groups::response::Groups as Described;
use crate::protocol::messages::heartbeat::HeartbeatResponse;
use crate::protocol::messages::offset_commit::OffsetCommitResponse;
use crate::protocol::{Message, Reader, Uuid, Writer};
use crate::sorted::SortedMap;

struct Probe {
    rig: Rig,
    /// Kafka's answers: case, version, answer.
    rows: Vec<(&'static str, i16, &'static str)>,
    next: usize,
    /// Ids by their names in Kafka's answers.
    ids: SortedMap<String, String>,
}

impl Probe {
    fn new() -> Probe {
        let mut rig = Rig::new(&[("group.initial.rebalance.delay.ms", "0")]);
        rig.world.create_topic("pb-gt", 2);
        let lines = include_str!("golden.tsv").lines().filter(|line| !line.starts_with('#'));
        let rows = lines.map(|line| {
            let mut columns = line.split('\t');
            let mut next = || columns.next().expect("three columns");
            (next(), next().parse().expect("a version"), next())
        });
        Probe { rig, rows: rows.collect(), next: 0, ids: SortedMap::new() }
    }

    fn id(&self, name: &str) -> Text {
        self.ids[name].as_str().into()
    }

    /// Asks, and compares the answer with the next row.
    fn check(&mut self, case: &str, question: Question) {
        let request = self.start(case, question);
        self.rig.pass(0);
        self.finish(case, request);
    }

    /// Asks the question of this case, and lets its client wait.
    fn start(&mut self, case: &str, question: Question) -> u64 {
        let version = self.rows.iter().find(|(name, ..)| *name == case).unwrap_or_else(|| panic!("no case {case}")).1;
        self.rig.ask(version, question)
    }

    /// Compares the answer with the next row.
    fn finish(&mut self, case: &str, request: u64) {
        let (name, version, expected) = self.rows[self.next];
        assert_eq!(name, case, "the order of the cases");
        self.next += 1;
        let answer = self.rig.answer(request).unwrap_or_else(|| panic!("{case} waits")).expect("no error of the coordinator");
        let actual = shown(&answer, version);
        assert!(self.is_like(expected, &actual), "{case} v{version}\n   Kafka: {expected}\nour answer: {actual}\n{:?}", self.ids);
    }

    /// Whether both answers are the same, except for ids. An id has to be the same each time.
    fn is_like(&mut self, expected: &str, actual: &str) -> bool {
        let (mut expected, mut actual) = (expected, actual);
        while let Some(at) = next_name(expected) {
            let (name, after) = expected[at..].split_at(expected[at..].find('>').expect("a name ends") + 1);
            let Some(rest) = actual.strip_prefix(&expected[..at]) else { return false };
            let stop = &after[..next_name(after).unwrap_or(after.len())];
            let Some(end) = rest.find(stop) else { return false };
            let is_free = matches!(name, "<text>" | "<host>" | "<client>");
            if !is_free && *self.ids.entry(name.to_owned()).or_insert_with(|| rest[..end].to_owned()) != rest[..end] {
                return false;
            }
            (expected, actual) = (after, &rest[end..]);
        }
        expected == actual
    }
}

/// Where the next name in angle brackets begins.
fn next_name(answer: &str) -> Option<usize> {
    answer.match_indices('<').map(|(at, _)| at).find(|at| !answer[*at..].starts_with("<null>"))
}

/// What a client of this version decodes.
fn decoded<M: Message>(message: &M, version: i16) -> M {
    let mut writer = Writer::new();
    message.encode(&mut writer, version);
    M::decode(&mut Reader::new(writer.finish_contiguous()), version).expect("our own bytes")
}

fn text(text: &str) -> &str {
    if text.is_empty() { "\"\"" } else { text }
}

fn nullable(value: Option<&Text>) -> &str {
    value.map_or("<null>", |value| text(value))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold("0x".to_owned(), |all, byte| format!("{all}{byte:02x}"))
}

fn list(entries: impl Iterator<Item = String>) -> String {
    format!("[{}]", entries.map(|entry| format!("{{{entry}}}")).collect::<Vec<_>>().join(" "))
}

/// An answer as the probe prints it.
fn shown(answer: &Answer, version: i16) -> String {
    match answer {
        Answer::JoinGroup(response) => shown_join(&decoded(response, version), version),
        Answer::SyncGroup(response) => {
            let SyncGroupResponse { error_code, protocol_type, protocol_name, assignment, .. } = decoded(response, version);
            let (kind, name) = (nullable(protocol_type.as_ref()), nullable(protocol_name.as_ref()));
            let protocol = if version >= 5 { format!(" ProtocolType={kind} ProtocolName={name}") } else { String::new() };
            format!("ErrorCode={error_code}{protocol} Assignment={}", hex(&assignment))
        }
        Answer::Heartbeat(HeartbeatResponse { error_code, .. }) => format!("ErrorCode={error_code}"),
        Answer::LeaveGroup(LeaveGroupResponse { error_code, members, .. }) => {
            let members = members.iter().map(|member| {
                let (id, instance) = (text(&member.member_id), nullable(member.group_instance_id.as_ref()));
                format!("MemberId={id} GroupInstanceId={instance} ErrorCode={}", member.error_code)
            });
            format!("ErrorCode={error_code}{}", if version >= 3 { format!(" Members={}", list(members)) } else { String::new() })
        }
        Answer::OffsetCommit(OffsetCommitResponse { topics, .. }) => {
            let topics = topics.iter().map(|topic| {
                let partitions = topic.partitions.iter();
                let partitions =
                    partitions.map(|one| format!("PartitionIndex={} ErrorCode={}", one.partition_index, one.error_code));
                let name = if version >= 10 { format!("TopicId={}", topic.topic_id) } else { format!("Name={}", topic.name) };
                format!("{name} Partitions={}", list(partitions))
            });
            format!("Topics={}", list(topics))
        }
        Answer::DescribeGroup(described) => format!("Groups={}", list(core::iter::once(shown_group(described, version)))),
        other => panic!("{other:?}"),
    }
}

fn shown_join(response: &JoinGroupResponse, version: i16) -> String {
    let JoinGroupResponse { error_code, generation_id, protocol_type, protocol_name, leader, member_id, members, .. } = response;
    let kind = if version >= 7 { format!(" ProtocolType={}", nullable(protocol_type.as_ref())) } else { String::new() };
    let skip = if version >= 9 { format!(" SkipAssignment={}", response.skip_assignment) } else { String::new() };
    let mut members = members.clone();
    members.sort_by(|a, b| a.metadata.cmp(&b.metadata));
    let members = members.iter().map(|member| {
        let instance = nullable(member.group_instance_id.as_ref());
        let instance = if version >= 5 { format!(" GroupInstanceId={instance}") } else { String::new() };
        format!("MemberId={}{instance} Metadata={}", member.member_id, hex(&member.metadata))
    });
    format!(
        "ErrorCode={error_code} GenerationId={generation_id}{kind} ProtocolName={} Leader={}{skip} MemberId={} Members={}",
        nullable(protocol_name.as_ref()),
        text(leader),
        text(member_id),
        list(members)
    )
}

fn shown_group(described: &Described, version: i16) -> String {
    let message = nullable(described.error_message.as_ref());
    let message = if version >= 6 { format!(" ErrorMessage={message}") } else { String::new() };
    let operations = described.authorized_operations;
    let operations = if version >= 3 { format!(" AuthorizedOperations={operations}") } else { String::new() };
    let members = described.members.iter().map(|member| {
        let instance = nullable(member.group_instance_id.as_ref());
        let instance = if version >= 4 { format!(" GroupInstanceId={instance}") } else { String::new() };
        let (metadata, assignment) = (hex(&member.member_metadata), hex(&member.member_assignment));
        let (client, host) = (&member.client_id, &member.client_host);
        let id = &member.member_id;
        format!(
            "MemberId={id}{instance} ClientId={client} ClientHost={host} MemberMetadata={metadata} MemberAssignment={assignment}"
        )
    });
    format!(
        "ErrorCode={}{message} GroupId={} GroupState={} ProtocolType={} ProtocolData={} Members={}{operations}",
        described.error_code,
        text(&described.group_id),
        described.group_state,
        text(&described.protocol_type),
        text(&described.protocol_data),
        list(members)
    )
}

fn joining(change: impl FnOnce(&mut JoinGroupRequest)) -> Question {
    let mut request = JoinGroupRequest {
        group_id: "pb-g1".into(),
        session_timeout_ms: 30_000,
        rebalance_timeout_ms: 30_000,
        protocol_type: "consumer".into(),
        protocols: vec![Protocols { name: "range".into(), metadata: subscription(&["pb-gt"]) }],
        ..JoinGroupRequest::default()
    };
    change(&mut request);
    Question::JoinGroup(request)
}

fn syncing(member: &Text, generation: i32, change: impl FnOnce(&mut SyncGroupRequest)) -> Question {
    let mut request = SyncGroupRequest {
        group_id: "pb-g1".into(),
        generation_id: generation,
        member_id: member.clone(),
        protocol_type: Some("consumer".into()),
        protocol_name: Some("range".into()),
        assignments: vec![Assignments { member_id: member.clone(), assignment: Bytes::from_static(b"\0\0abc") }],
        ..SyncGroupRequest::default()
    };
    change(&mut request);
    Question::SyncGroup(request)
}

fn beating(group: &str, member: &str, generation: i32, instance: Option<&str>) -> Question {
    Question::Heartbeat(HeartbeatRequest {
        group_id: group.into(),
        generation_id: generation,
        member_id: member.into(),
        group_instance_id: instance.map(Text::from),
    })
}

fn committing(member: &str, generation: i32, change: impl FnOnce(&mut OffsetCommitRequest)) -> Question {
    let partition =
        commit::Partitions { committed_offset: 5, committed_metadata: Some(Text::default()), ..commit::Partitions::default() };
    let mut request = OffsetCommitRequest {
        group_id: "pb-g1".into(),
        generation_id_or_member_epoch: generation,
        member_id: member.into(),
        topics: vec![commit::Topics { name: "pb-gt".into(), partitions: vec![partition], ..commit::Topics::default() }],
        ..OffsetCommitRequest::default()
    };
    change(&mut request);
    Question::OffsetCommit(request)
}

fn leaving(group: &str, member: &str, instance: Option<&str>) -> Question {
    let members = vec![Leaving { member_id: member.into(), group_instance_id: instance.map(Text::from), reason: None }];
    Question::LeaveGroup(LeaveGroupRequest { group_id: group.into(), members, member_id: member.into() })
}

#[test]
fn clients_get_the_answers_of_a_real_kafka() {
    let mut probe = Probe::new();
    one_member(&mut probe);
    commits(&mut probe);
    descriptions_and_leaving(&mut probe);
    static_member(&mut probe);
    two_members(&mut probe);
    assert_eq!(probe.next, probe.rows.len(), "every row has its question");
}

fn one_member(probe: &mut Probe) {
    probe.check("join-session-too-short", joining(|r| r.session_timeout_ms = 1));
    probe.check("join-session-too-long", joining(|r| r.session_timeout_ms = 86_400_000));
    probe.check("join-unknown-member", joining(|r| r.member_id = "nobody".into()));
    probe.check("join-unknown-member-v0", joining(|r| r.member_id = "nobody".into()));
    probe.check("join-no-protocols", joining(|r| r.protocols.clear()));
    probe.check("join-no-protocol-type", joining(|r| r.protocol_type = Text::default()));
    probe.check("join-v9-first", joining(|_| ()));
    probe.check("join-v4-first", joining(|r| r.group_id = "pb-g-v4".into()));
    let m = probe.id("<member2>");
    probe.check("join-v9", joining(|r| r.member_id = m.clone()));
    probe.check("heartbeat-before-sync", beating("pb-g1", &m, 1, None));
    probe.check("commit-before-sync", committing(&m, 1, |_| ()));
    probe.check("sync-wrong-generation", syncing(&m, 6, |_| ()));
    probe.check("sync-unknown-member", syncing(&"nobody".into(), 1, |_| ()));
    probe.check("sync-wrong-protocol", syncing(&m, 1, |r| r.protocol_name = Some("other".into())));
    probe.check("sync-wrong-type", syncing(&m, 1, |r| r.protocol_type = Some("other".into())));
    probe.check("sync-v5", syncing(&m, 1, |_| ()));
    probe.check("sync-v0-again", syncing(&m, 1, |_| ()));
    for version in 0..5 {
        probe.check(&format!("heartbeat-v{version}"), beating("pb-g1", &m, 1, None));
    }
    probe.check("heartbeat-wrong-generation", beating("pb-g1", &m, 2, None));
    probe.check("heartbeat-unknown-member", beating("pb-g1", "nobody", 1, None));
    probe.check("heartbeat-unknown-group", beating("pb-g-none", &m, 1, None));
    probe.check("heartbeat-unknown-instance", beating("pb-g1", &m, 1, Some("i")));
    probe.check("join-other-type", joining(|r| r.protocol_type = "connect".into()));
    probe.check("join-other-protocols", joining(|r| r.protocols[0].name = "sticky".into()));
    probe.check("join-same-leader-again", joining(|r| r.member_id = m.clone()));
    probe.check("sync-again", syncing(&m, 2, |_| ()));
}

fn commits(probe: &mut Probe) {
    let m = probe.id("<member2>");
    let id = Uuid(probe.rig.world.topic_id("pb-gt").0);
    for version in [2, 5, 6, 7, 8, 9, 10] {
        probe.check(&format!("commit-v{version}"), committing(&m, 2, |r| r.topics[0].topic_id = id));
    }
    probe.check("commit-unknown-topic", committing(&m, 2, |r| r.topics[0].name = "pb-absent".into()));
    probe.check("commit-unknown-id", committing(&m, 2, |r| r.topics[0].topic_id = Uuid(9)));
    probe.check("commit-unknown-partition", committing(&m, 2, |r| r.topics[0].partitions[0].partition_index = 9));
    let second = |offset: i64| {
        move |r: &mut OffsetCommitRequest| {
            let partition = &mut r.topics[0].partitions[0];
            (partition.partition_index, partition.committed_offset) = (1, offset);
        }
    };
    probe.check("commit-beyond-end", committing(&m, 2, second(1_000_000)));
    probe.check("commit-negative", committing(&m, 2, second(-5)));
    let metadata = |metadata: Option<String>| {
        move |r: &mut OffsetCommitRequest| r.topics[0].partitions[0].committed_metadata = metadata.map(Text::from)
    };
    probe.check("commit-meta-4096", committing(&m, 2, metadata(Some("m".repeat(4096)))));
    probe.check("commit-meta-4097", committing(&m, 2, metadata(Some("m".repeat(4097)))));
    probe.check("commit-meta-null", committing(&m, 2, metadata(None)));
    probe.check("commit-wrong-generation", committing(&m, 3, |_| ()));
    probe.check("commit-unknown-member", committing("nobody", 2, |_| ()));
    probe.check("commit-simple-on-live", committing("", -1, |_| ()));
    probe.check("commit-simple-new-group", committing("", -1, |r| r.group_id = "pb-g2".into()));
    probe.check("commit-generation-new-group", committing("", 3, |r| r.group_id = "pb-g3".into()));
    probe.check("commit-empty-group", committing("", -1, |r| r.group_id = Text::default()));
    probe.check("commit-instance", committing(&m, 2, |r| r.group_instance_id = Some("i".into())));
}

fn descriptions_and_leaving(probe: &mut Probe) {
    let m = probe.id("<member2>");
    for version in [0, 4, 5, 6] {
        probe.check(&format!("describe-group-v{version}"), Question::DescribeGroup("pb-g1".into()));
    }
    for version in [0, 5, 6] {
        probe.check(&format!("describe-group-unknown-v{version}"), Question::DescribeGroup("pb-g-none".into()));
    }
    probe.check("describe-group-empty-id", Question::DescribeGroup(Text::default()));
    probe.check("describe-group-offsets-only", Question::DescribeGroup("pb-g2".into()));
    probe.check("leave-unknown-member", leaving("pb-g1", "nobody", None));
    probe.check("leave-unknown-member-v0", leaving("pb-g1", "nobody", None));
    probe.check("leave-unknown-instance", leaving("pb-g1", "", Some("i")));
    probe.check("leave-unknown-group", leaving("pb-g-none", "x", None));
    let nobody = LeaveGroupRequest { group_id: "pb-g1".into(), ..LeaveGroupRequest::default() };
    probe.check("leave-no-members", Question::LeaveGroup(nobody));
    probe.check("leave-ok", leaving("pb-g1", &m, None));
    probe.check("heartbeat-after-leave", beating("pb-g1", &m, 2, None));
    probe.check("describe-group-empty", Question::DescribeGroup("pb-g1".into()));
}

fn static_member(probe: &mut Probe) {
    let group = "pb-g-static";
    let start = |r: &mut JoinGroupRequest| (r.group_id, r.group_instance_id) = (group.into(), Some("i1".into()));
    probe.check("static-join-1", joining(start));
    let first = probe.id("<member4>");
    let instance = |r: &mut SyncGroupRequest| (r.group_id, r.group_instance_id) = (group.into(), Some("i1".into()));
    probe.check("static-sync-1", syncing(&first, 1, instance));
    probe.check("static-join-2", joining(start));
    let second = probe.id("<member5>");
    probe.check("static-fenced-heartbeat", beating(group, &first, 1, Some("i1")));
    probe.check("static-old-id-heartbeat", beating(group, &first, 1, None));
    probe.check("static-new-heartbeat", beating(group, &second, 1, Some("i1")));
    probe.check("static-join-v9", joining(start));
    probe.check("static-leave", leaving(group, "", Some("i1")));
}

fn two_members(probe: &mut Probe) {
    let two = |member: &Text, protocols: &[(&'static str, &'static [u8])]| {
        let protocols = protocols.iter();
        let protocols = protocols.map(|(name, bytes)| Protocols { name: (*name).into(), metadata: Bytes::from_static(bytes) });
        let (member, protocols) = (member.clone(), protocols.collect());
        joining(|r| (r.group_id, r.member_id, r.protocols) = ("pb-g-two".into(), member, protocols))
    };
    let sync = |member: &Text, generation, assignment: &[(&Text, &'static [u8])]| {
        let assignments = assignment
            .iter()
            .map(|(member, bytes)| Assignments { member_id: (*member).clone(), assignment: Bytes::from_static(bytes) });
        let assignments = assignments.collect();
        syncing(member, generation, |r| (r.group_id, r.assignments) = ("pb-g-two".into(), assignments))
    };
    let commit = |member: &Text, generation| committing(member, generation, |r| r.group_id = "pb-g-two".into());
    probe.check("two-first-join", two(&Text::default(), &[("range", b"one")]));
    let a = probe.id("<memberA>");
    probe.rig.call(3, sync(&a, 1, &[(&a, b"A")]));
    let b_joins = probe.start("two-join-follower", two(&Text::default(), &[("sticky", b"s"), ("range", b"two")]));
    probe.check("two-heartbeat-rebalancing", beating("pb-g-two", &a, 1, None));
    probe.check("two-commit-rebalancing", commit(&a, 1));
    probe.check("two-sync-rebalancing", sync(&a, 1, &[]));
    probe.check("two-rejoin-leader", two(&a, &[("range", b"one")]));
    probe.finish("two-join-follower", b_joins);
    let b = probe.id("<memberB>");
    probe.check("two-commit-before-sync", commit(&a, 2));
    let b_syncs = probe.start("two-sync-follower", sync(&b, 2, &[]));
    probe.check("two-sync-leader", sync(&a, 2, &[(&a, b"A")]));
    probe.finish("two-sync-follower", b_syncs);
}
