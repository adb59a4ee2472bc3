//! The tables of `kafka-streams-groups --describe`, with Kafka's columns. As there, a group without members has only a state.

use super::Table;
use super::application::Application;
use crate::client::{Client, Failure, GroupType, lag, printable};
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::streams_group_describe::response::Members;

/// A table without the columns `hidden`. Each column but the last grows with its values.
fn table(columns: &[(&str, usize)], hidden: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let shown: Vec<_> = columns.iter().copied().filter(|(name, _)| !hidden.contains(name)).collect();
    let growing: Vec<_> = shown.iter().filter(|(_, width)| *width > 0).map(|(name, _)| *name).collect();
    let mut table = Table::new(&shown);
    for row in rows {
        table.row(
            row.into_iter().zip(columns).filter(|(_, column)| shown.contains(column)).map(|(cell, _)| cell).collect(),
            &growing,
        );
    }
    table.lines().join("\n") + "\n"
}

/// The lag in each input partition. Without a committed offset, all records count.
pub fn offsets(client: &mut Client, Application { group }: &Application, is_verbose: bool) -> Result<String, Failure> {
    if group.members.is_empty() {
        return Ok(String::new());
    }
    let owners = client.group_of_type(GroupType::Streams, &group.group_id)?;
    let rows = lag::of(client, &owners)?.into_iter().map(|(at, lag)| {
        let numbers = [
            Some(at.partition.into()),
            lag.committed.map(|committed| committed.offset),
            lag.committed.map(|committed| i64::from(committed.leader_epoch)).filter(|epoch| *epoch >= 0),
            lag.log.map(|(_, end)| end),
            lag.records().or(lag.log.map(|(start, end)| end.saturating_sub(start))),
        ];
        let numbers = numbers.map(|number| number.map_or_else(|| "-".to_owned(), |number| number.to_string()));
        [group.group_id.to_string(), at.topic.to_string()].into_iter().chain(numbers).collect()
    });
    let more = ["CURRENT-OFFSET", "LEADER-EPOCH", "LOG-END-OFFSET"];
    let columns =
        [("GROUP", 15), ("TOPIC", 15), ("PARTITION", 10), (more[0], 15), (more[1], 15), (more[2], 15), ("OFFSET-LAG", 0)];
    Ok(table(&columns, if is_verbose { &[] } else { &more }, rows))
}

/// The members with their tasks.
pub fn members(Application { group }: &Application, is_verbose: bool) -> String {
    if group.members.is_empty() {
        return String::new();
    }
    let rows = group.members.iter().map(|member| {
        vec![
            group.group_id.to_string(),
            group.assignment_epoch.to_string(),
            group.topology.as_ref().map_or(0, |topology| topology.epoch).to_string(),
            member.member_id.to_string(),
            if member.is_classic { "classic" } else { "streams" }.to_owned(),
            member.member_epoch.to_string(),
            member.process_id.to_string(),
            member.client_id.to_string(),
            assignments(member, is_verbose),
        ]
    });
    let more = ["TARGET-ASSIGNMENT-EPOCH", "TOPOLOGY-EPOCH", "MEMBER-PROTOCOL", "MEMBER-EPOCH"];
    let columns = [
        ("GROUP", 15),
        (more[0], 25),
        (more[1], 14),
        ("MEMBER", 15),
        (more[2], 15),
        (more[3], 15),
        ("PROCESS", 15),
        ("CLIENT-ID", 15),
        ("ASSIGNMENTS", 0),
    ];
    table(&columns, if is_verbose { &[] } else { &more }, rows)
}

fn assignments(Members { assignment, target_assignment: target, .. }: &Members, is_verbose: bool) -> String {
    let lists: [(&str, String); 4] = [
        ("ACTIVE", assignment.active_tasks.iter().map(|one| tasks(&one.subtopology_id, &one.partitions)).collect()),
        ("STANDBY", assignment.standby_tasks.iter().map(|one| tasks(&one.subtopology_id, &one.partitions)).collect()),
        ("TARGET-ACTIVE", target.active_tasks.iter().map(|one| tasks(&one.subtopology_id, &one.partitions)).collect()),
        ("TARGET-STANDBY", target.standby_tasks.iter().map(|one| tasks(&one.subtopology_id, &one.partitions)).collect()),
    ];
    let shown = lists.iter().filter(|(role, tasks)| !tasks.is_empty() && (is_verbose || !role.starts_with("TARGET")));
    shown.flat_map(|(role, tasks)| [*role, ": ", tasks.as_str()]).collect()
}

fn tasks(subtopology: &Text, partitions: &[i32]) -> String {
    format!("{subtopology}:[{}]; ", partitions.iter().map(i32::to_string).collect::<Vec<_>>().join(","))
}

/// The coordinator and the state.
pub fn state(client: &mut Client, Application { group }: &Application, is_verbose: bool) -> Result<String, Failure> {
    let (coordinator, address) = client.group_of_type(GroupType::Streams, &group.group_id)?.coordinator;
    let row = vec![
        group.group_id.to_string(),
        format!("{address} ({coordinator})"),
        group.group_state.to_string(),
        group.group_epoch.to_string(),
        group.assignment_epoch.to_string(),
        group.members.len().to_string(),
    ];
    let more = ["GROUP-EPOCH", "TARGET-ASSIGNMENT-EPOCH"];
    let columns = [("GROUP", 15), ("COORDINATOR (ID)", 25), ("STATE", 25), (more[0], 15), (more[1], 25), ("#MEMBERS", 0)];
    let remark = group
        .members
        .is_empty()
        .then(|| format!("\nError: Streams group '{}' has no active members.\n", printable(&group.group_id)));
    Ok(remark.unwrap_or_default() + &table(&columns, if is_verbose { &[] } else { &more }, [row].into_iter()))
}
