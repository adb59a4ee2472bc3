//! The tables of `kafka-share-groups --describe`, with Kafka's columns and widths.

use crate::cli::group::partitions;
use crate::client::{Group, ShareOffsets, printable};
use crate::kafka::consumer_groups::table::Table;

/// The columns that grow with their values.
const GROWING: [&str; 6] = ["GROUP", "TOPIC", "CONSUMER-ID", "HOST", "CLIENT-ID", "COORDINATOR (ID)"];

/// A described group.
pub struct View<'a> {
    pub group: &'a Group,
    /// Whether the tables have their columns of epochs.
    pub is_verbose: bool,
}

impl View<'_> {
    /// Start offsets and lag.
    pub fn offsets(&self, offsets: &ShareOffsets) -> String {
        if offsets.is_empty() {
            return format!("\nShare group '{}' has no offset information.\n", printable(&self.group.id));
        }
        let rows = offsets.iter().map(|(at, offset)| {
            [at.topic.to_string(), at.partition.to_string(), known(offset.leader_epoch), known(offset.start), known(offset.lag)]
        });
        self.table([("TOPIC", 15), ("PARTITION", 10), ("LEADER-EPOCH", 13), ("START-OFFSET", 13), ("LAG", 0)], rows)
    }

    /// Members with their partitions.
    pub fn members(&self) -> String {
        self.remark();
        if self.group.members.is_empty() {
            return String::new();
        }
        let rows = self.group.members.iter().map(|member| {
            [
                member.id.to_string(),
                member.host.to_string(),
                member.client_id.to_string(),
                member.partitions.values().map(Vec::len).sum::<usize>().to_string(),
                known(member.target.as_ref().map(|(epoch, _)| epoch)),
                partitions(&member.partitions),
            ]
        });
        self.table(
            [("CONSUMER-ID", 15), ("HOST", 15), ("CLIENT-ID", 15), ("#PARTITIONS", 12), ("MEMBER-EPOCH", 13), ("ASSIGNMENT", 0)],
            rows,
        )
    }

    /// Coordinator and state.
    pub fn state(&self) -> String {
        self.remark();
        let Group { coordinator: (id, address), state, epochs, members, .. } = self.group;
        let (epoch, assignment_epoch) = epochs.unzip();
        let row =
            [format!("{address}  ({id})"), state.to_string(), known(epoch), known(assignment_epoch), members.len().to_string()];
        self.table(
            [("COORDINATOR (ID)", 25), ("STATE", 15), ("GROUP-EPOCH", 12), ("ASSIGNMENT-EPOCH", 17), ("#MEMBERS", 0)],
            [row],
        )
    }

    fn remark(&self) {
        if self.group.members.is_empty() {
            eprintln!("\nShare group '{}' has no active members.", printable(&self.group.id));
        }
    }

    /// A table with the group's name before these columns.
    fn table<const N: usize>(&self, columns: [(&str, usize); N], rows: impl IntoIterator<Item = [String; N]>) -> String {
        let shown = || (0..N).filter(|at| self.is_verbose || !columns[*at].0.ends_with("EPOCH"));
        let mut table = Table::new(&std::iter::once(("GROUP", 15)).chain(shown().map(|at| columns[at])).collect::<Vec<_>>());
        for row in rows {
            table.row(std::iter::once(self.group.id.to_string()).chain(shown().map(|at| row[at].clone())).collect(), &GROWING);
        }
        format!("\n{}\n", table.lines().join("\n"))
    }
}

fn known(value: Option<impl ToString>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}
