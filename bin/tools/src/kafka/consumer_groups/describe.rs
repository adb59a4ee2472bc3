//! The tables of `kafka-consumer-groups --describe`, with Kafka's columns and widths.

use super::Trouble;
use super::table::Table;
use crate::cli::group::partitions;
use crate::cli::{Failed, print};
use crate::client::{Assignment, Client, Group, GroupMember, TopicPartition, lag, printable};
use std::cmp::Reverse;
use std::fmt::Write;

/// Stands for a value that does not exist.
const MISSING: &str = "-";

fn known(value: Option<impl ToString>) -> String {
    value.map_or_else(|| MISSING.to_owned(), |value| value.to_string())
}

/// Says if the group has no members or is rebalancing.
fn remark(group: &Group) {
    match group.state.as_str() {
        "Empty" => eprintln!("\nConsumer group '{}' has no active members.", printable(&group.id)),
        "PreparingRebalance" | "CompletingRebalance" | "Assigning" | "Reconciling" => {
            eprintln!("\nWarning: Consumer group '{}' is rebalancing.", printable(&group.id));
        }
        _ => {}
    }
}

/// Offsets and lag: the partitions of members first, then those without a member.
pub fn offsets(client: &mut Client, group: &Group, is_verbose: bool) -> Result<(), Trouble> {
    remark(group);
    let mut lags = lag::of(client, group).map_err(Failed::from)?;
    let mut members: Vec<&GroupMember> = group.members.iter().collect();
    members.sort_by_key(|member| Reverse(member.partitions.values().map(Vec::len).sum::<usize>()));
    let owned = members.into_iter().flat_map(|member| own(member).into_iter().map(move |at| (at, Some(member))));
    let mut rows = Vec::new();
    for (at, member) in owned.collect::<Vec<_>>() {
        // A partition that moves belongs to two members for a moment.
        rows.extend(lags.remove(&at).map(|lag| (at, lag, member)));
    }
    rows.extend(lags.into_iter().map(|(at, lag)| (at, lag, None)));
    if rows.is_empty() {
        return Ok(());
    }
    let mut columns = vec![
        ("GROUP", 15),
        ("TOPIC", 15),
        ("PARTITION", 10),
        ("LEADER-EPOCH", 15),
        ("CURRENT-OFFSET", 15),
        ("LOG-END-OFFSET", 15),
        ("LAG", 15),
        ("CONSUMER-ID", 15),
        ("HOST", 15),
        ("CLIENT-ID", 0),
    ];
    if !is_verbose {
        columns.remove(3);
    }
    let mut table = Table::new(&columns);
    for (at, lag, member) in rows {
        let epoch = lag.committed.map(|committed| committed.leader_epoch).filter(|epoch| *epoch >= 0);
        let mut cells = vec![
            group.id.to_string(),
            at.topic.to_string(),
            at.partition.to_string(),
            known(epoch),
            known(lag.committed.map(|committed| committed.offset)),
            known(lag.log.map(|(_, end)| end)),
            known(lag.records()),
            known(member.map(|member| &member.id)),
            known(member.map(|member| &member.host)),
            known(member.map(|member| &member.client_id)),
        ];
        if !is_verbose {
            cells.remove(3);
        }
        table.row(cells, &["GROUP", "TOPIC", "CONSUMER-ID", "HOST"]);
    }
    Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
}

fn own(member: &GroupMember) -> Vec<TopicPartition> {
    let mut own: Vec<TopicPartition> = TopicPartition::all_of(&member.partitions).collect();
    own.sort();
    own
}

/// Members with their numbers of partitions.
pub fn members(group: &Group, is_verbose: bool) -> Result<(), Trouble> {
    remark(group);
    let has_instances = group.members.iter().any(|member| member.instance_id.is_some());
    let is_migrating = [true, false].iter().all(|kind| group.members.iter().any(|member| member.is_upgraded == Some(*kind)));
    let mut columns = vec![("GROUP", 15), ("CONSUMER-ID", 15), ("GROUP-INSTANCE-ID", 17), ("HOST", 15), ("CLIENT-ID", 15)];
    columns.push(("#PARTITIONS", 15));
    if !has_instances {
        columns.remove(2);
    }
    if is_verbose {
        columns.extend([("CURRENT-EPOCH", 15), ("CURRENT-ASSIGNMENT", 20), ("TARGET-EPOCH", 15), ("TARGET-ASSIGNMENT", 20)]);
        columns.extend(is_migrating.then_some(("UPGRADED", 0)));
    }
    let mut table = Table::new(&columns);
    for member in &group.members {
        let count = member.partitions.values().map(Vec::len).sum::<usize>();
        let mut cells = vec![
            group.id.to_string(),
            member.id.to_string(),
            member.instance_id.as_ref().map(ToString::to_string).unwrap_or_default(),
            member.host.to_string(),
            member.client_id.to_string(),
            count.to_string(),
        ];
        if !has_instances {
            cells.remove(2);
        }
        if is_verbose {
            let assigned = |assignment: &Assignment| known(Some(partitions(assignment)).filter(|text| !text.is_empty()));
            cells.extend([
                known(member.target.as_ref().map(|(epoch, _)| epoch)),
                assigned(&member.partitions),
                known(group.epochs.map(|(_, assignment)| assignment)),
                member.target.as_ref().map_or_else(|| MISSING.to_owned(), |(_, target)| assigned(target)),
            ]);
            cells.extend(is_migrating.then(|| known(member.is_upgraded)));
        }
        let fits = ["CURRENT-ASSIGNMENT", "TARGET-ASSIGNMENT", "GROUP", "CONSUMER-ID", "GROUP-INSTANCE-ID", "HOST", "CLIENT-ID"];
        table.row(cells, &fits);
    }
    let mut text = String::new();
    for line in table.lines() {
        // Without the wide columns, Kafka ends each line with a space.
        let _ = writeln!(text, "{line}{}", if is_verbose { "" } else { " " });
    }
    Ok(print(&format!("\n{text}"))?)
}

/// Coordinator, assignor and state.
pub fn state(group: &Group, is_verbose: bool) -> Result<(), Trouble> {
    remark(group);
    let mut columns = vec![
        ("GROUP", 15),
        ("COORDINATOR (ID)", 25),
        ("ASSIGNMENT-STRATEGY", 20),
        ("STATE", 20),
        ("GROUP-EPOCH", 15),
        ("TARGET-ASSIGNMENT-EPOCH", 25),
        ("#MEMBERS", 0),
    ];
    let (id, address) = &group.coordinator;
    let mut cells = vec![
        group.id.to_string(),
        format!("{address}  ({id})"),
        known(Some(&group.assignor).filter(|name| !name.is_empty())),
        group.state.to_string(),
        known(group.epochs.map(|(epoch, _)| epoch)),
        known(group.epochs.map(|(_, assignment)| assignment)),
        group.members.len().to_string(),
    ];
    if !is_verbose {
        columns.drain(4..6);
        cells.drain(4..6);
    }
    let mut table = Table::new(&columns);
    table.row(cells, &["GROUP", "COORDINATOR (ID)"]);
    Ok(print(&format!("\n{}\n", table.lines().join("\n")))?)
}
