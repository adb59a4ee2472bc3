//! Describes a simulated cluster after the last recorded event, for `cargo sim replay --until`: each broker, its replicas, and
//! the active faults.

use super::journal::{Band, Lane, line};
use super::names::{self, broker, brokers, node_of, number_of};
use super::recorder::Recorder;
use crate::trace::clock;
use ottla_core::ids::LogId;
use ottla_core::sorted::SortedMap;
use std::fmt::Write as _;

/// So many of the last events come before the state.
const EVENTS_SHOWN: usize = 5;
const COLUMNS: [&str; 10] =
    ["log", "role", "term", "leader", "log start", "log end", "durable end", "high watermark", "commit index", "voters"];

pub(crate) fn describe(Recorder { journal, names, .. }: &Recorder, nodes: usize) -> String {
    let (last, mut text) = (journal.last(), String::new());
    for number in last.saturating_sub(EVENTS_SHOWN - 1)..=last {
        text.extend(journal.get(number).map(|entry| line(number, entry) + "\n"));
    }
    let at = journal.get(last).map_or(0, |entry| entry.at);
    let _ = writeln!(text, "\nThe cluster after event {last}, at {}:", clock(at).trim_start());
    let replicas: SortedMap<(usize, LogId), _> =
        journal.changes.iter().map(|one| ((one.node, one.log_id), &one.replica)).collect();
    let bands: Vec<&Band> = journal.bands.iter().filter(|band| band.covers(last, at)).collect();
    let mut tables = Vec::new();
    for node in 0..nodes {
        let mut rows = vec![COLUMNS.map(String::from)];
        for replica in replicas.iter().filter(|((of, _), _)| *of == node).filter_map(|(_, replica)| replica.as_ref()) {
            let view = &replica.view;
            rows.push([
                names.log(view.log_id),
                replica.role().to_string(),
                view.term.to_string(),
                view.leader.map_or("-".into(), |leader| number_of(node_of(leader)).to_string()),
                view.log_start.to_string(),
                view.log_end.to_string(),
                replica.durable_end.to_string(),
                view.high_watermark.to_string(),
                format!("{} of {}", view.commit, view.last_index),
                brokers(&replica.voters),
            ]);
        }
        tables.push(rows);
    }
    let width = |column: usize| tables.iter().flatten().map(|row| row[column].len()).max().unwrap_or(0);
    for (node, rows) in tables.iter().enumerate() {
        let mut states: Vec<&str> = bands.iter().filter(|band| band.lane == Lane::Broker(node)).map(|band| band.label).collect();
        states.dedup();
        let has_started = journal.entries().any(|entry| entry.lane == Lane::Broker(node));
        let state =
            if states.is_empty() { if has_started { "up" } else { "not started yet" }.into() } else { states.join(" and ") };
        let _ = writeln!(text, "\n{} is {state}", broker(node));
        for row in rows.iter().filter(|_| rows.len() > 1) {
            let cells: Vec<String> = row.iter().enumerate().map(|(column, cell)| format!("{cell:<0$}", width(column))).collect();
            let _ = writeln!(text, "  {}", cells.join("  ").trim_end());
        }
    }
    text += if bands.is_empty() { "\nNo fault is in force.\n" } else { "\nFaults in force:\n" };
    for band in bands {
        let end = if band.to > u64::MAX / 4 { String::new() } else { format!(", until {}", clock(band.to).trim_start()) };
        let _ = writeln!(text, "  {}, since event {}{end}", sentence(band), band.event);
    }
    text
}

/// `the link from broker 1 to broker 2 is cut`.
pub(crate) fn sentence(band: &Band) -> String {
    let subject = match band.lane {
        Lane::Run => "the cluster".into(),
        Lane::Broker(node) => broker(node),
        Lane::Disk(node) => format!("the disk of {}", broker(node)),
        Lane::Link(from, to) => format!("the link from {} to {}", names::end(from), names::end(to)),
        Lane::Client(client) => names::client(client),
    };
    format!("{subject} is {}", band.label)
}
