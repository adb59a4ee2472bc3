//! The requests of share groups and streams groups, with the ACLs that they need.

use super::*;

pub(super) fn rows(id: crate::protocol::Uuid) -> Vec<Row> {
    const READER: &[&str] = &["read group s", "read topic t"];
    let (s, m, t) = (|| Text::from("s"), || Text::from("m"), || vec![Text::from("t")]);
    let fetched = with!(share_fetch::request::Topics { topic_id: id, partitions: vec![Default::default()] });
    let acknowledged = with!(share_acknowledge::request::Topics { topic_id: id, partitions: vec![Default::default()] });
    let fetch = with!(share_fetch::Request { group_id: s(), member_id: m(), max_records: 1, topics: vec![fetched] });
    let acknowledge = with!(share_acknowledge::Request { group_id: s(), member_id: m(), topics: vec![acknowledged] });
    let (open, acknowledge) = (fetch.clone(), share_acknowledge::Request { share_session_epoch: 1, ..acknowledge });
    let in_session = move |rig: &mut Rig| {
        ask(rig, "root", &open, 2);
        format!("{:?}", ask(rig, "alice", &acknowledge, 2))
    };
    let altered = with!(alter_share_group_offsets::request::Topics { topic_name: "t", partitions: vec![Default::default()] });
    let deleted = with!(delete_share_group_offsets::request::Topics { topic_name: "t" });
    let described = with!(describe_share_group_offsets::request::Topics { topic_name: "t", partitions: vec![0] });
    let described = with!(describe_share_group_offsets::request::Groups { group_id: "s", topics: vec![described] });
    let letters = with!(incremental_alter_configs::request::Configs { name: "errors.deadletterqueue.topic.name", value: m() });
    let letters =
        with!(incremental_alter_configs::request::Resources { resource_type: 32i8, resource_name: "s", configs: vec![letters] });
    let subtopology = with!(streams_group_heartbeat::request::Subtopologies { source_topics: t() });
    let topology = with!(streams_group_heartbeat::request::Topology { subtopologies: vec![subtopology] });
    vec![
        row(READER, 0, with!(alter_share_group_offsets::Request { group_id: "s", topics: vec![altered] })),
        row(READER, 2, fetch),
        Row(ApiKey::ShareAcknowledge, READER, Box::new(in_session)),
        row(
            &["describe group s", "describe topic t"],
            1,
            with!(describe_share_group_offsets::Request { groups: vec![described] }),
        ),
        row(
            &["delete group s", "read topic t"],
            0,
            with!(delete_share_group_offsets::Request { group_id: "s", topics: vec![deleted] }),
        ),
        row(
            &["alter_configs group s", "write topic m"],
            1,
            with!(incremental_alter_configs::Request { resources: vec![letters] }),
        ),
        row(&["describe group s"], 1, with!(share_group_describe::Request { group_ids: vec![s()] })),
        row(&["describe group s"], 0, with!(streams_group_describe::Request { group_ids: vec![s()] })),
        row(
            &["read group s", "describe topic t"],
            1,
            with!(share_group_heartbeat::Request { group_id: "s", member_id: "m", subscribed_topic_names: t() }),
        ),
        row(
            &["read group s", "describe topic t"],
            0,
            with!(streams_group_heartbeat::Request { group_id: "s", topology: topology }),
        ),
    ]
}
