//! [`Position`]: what the source commits with its records.

use super::arrivals::{Arrival, Proof};
use super::lsn::Lsn;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

const VERSION: u32 = 1;
/// A position remembers so many tables that it does not read.
const REMEMBERED: usize = 1000;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Position {
    version: u32,
    /// All transactions whose commit is before it are done.
    pub lsn: Lsn,
    /// The newest transaction with a change. Unless it commits before `lsn`, only some of its changes are done.
    pub transaction: Option<Transaction>,
    /// Where the stream began. Between it, or `transaction`, and `lsn`, the log has no change.
    start: Lsn,
    /// The newest snapshot from which rows were copied.
    pub snapshot: Lsn,
    pub history: Option<History>,
    /// The end of the log when the connector began, or when a user last accepted the database as it is.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub accepted: Option<Lsn>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub disk: Option<Disk>,
    /// The transaction that has last changed the publication's own options.
    pub publication: Option<u32>,
    /// The settings that have chosen `tables`. `None` until the first look at the catalog.
    pub selection: Option<String>,
    /// The tables whose changes are written, by their oids.
    pub tables: BTreeMap<u32, Progress>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed: Option<Missed>,
    /// The chosen names that tables have left, oldest first. Their topics still have the rows.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vacated: Vec<(String, String)>,
    /// The chosen tables that wait to be published, and have had rows meanwhile. Their topics will begin with a copy.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub unpublished: BTreeSet<u32>,
    /// Whether the last look has found a published table that is not fit. The log has its changes.
    #[serde(skip)]
    pub has_unfit_table: bool,
    /// The highest oid of any table at the last look.
    #[serde(skip)]
    pub newest: u32,
}

/// The oids of the tables that are older than the stream, or of which the stream has dropped a change.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Missed {
    up_to: u32,
    above: BTreeSet<u32>,
}

impl Missed {
    pub fn up_to(oid: u32) -> Missed {
        Missed { up_to: oid, above: BTreeSet::new() }
    }

    pub fn contains(&self, oid: u32) -> bool {
        oid <= self.up_to || self.above.contains(&oid)
    }

    pub fn insert(&mut self, oid: u32) {
        if oid > self.up_to && self.above.insert(oid) && self.above.len() > REMEMBERED {
            self.up_to = self.above.pop_first().unwrap_or(oid);
        }
    }
}

/// Tells an old disk from the one that was copied, while no streamed transaction does.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Disk {
    /// When the server has started.
    pub started: String,
    /// The newest snapshot that the slot has passed on the disk, so that no crash takes it back.
    pub settled: Lsn,
    pub is_doubted: bool,
}

/// Something that may have changed a table's rows without an event. It stays until a new copy, or until a user accepts it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Doubt {
    Rewritten,
    Partitions,
    Key,
}

/// A partition at the last look.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Partition {
    pub file: u32,
    /// Made of the transactions that have attached it and its parents.
    pub link: u64,
    /// From the statistics, which can be late.
    pub has_rows: bool,
}

/// The log to which the LSNs belong.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct History {
    pub system: String,
    pub timeline: u32,
    pub database: String,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Transaction {
    pub commit: Lsn,
    /// Tells it from another transaction at the same LSN, in a database that was put back.
    pub time_us: i64,
    /// The number of its changes that are done, counted before any filter.
    pub changes: u64,
}

/// How far one table is.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Progress {
    pub schema: String,
    pub name: String,
    /// The columns of its last known key, for a time when the catalog no longer has them.
    pub key: Vec<String>,
    /// The oid of what publishes it. A table that leaves the publication and returns gets another.
    pub membership: Option<u32>,
    /// Its last known file node.
    pub file: u32,
    /// Its first snapshot, which has all changes that commit before. Zero without one.
    pub since: Lsn,
    /// Present until its copy is complete.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy: Option<Bookmark>,
    /// By this LSN, it was dropped or renamed away. Its earlier changes are still to come.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub until: Option<Lsn>,
    /// Of a partitioned table, by their oids.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub partitions: Option<BTreeMap<u32, Partition>>,
    /// The partitions that looks have seen go, the latest first. The stream may still have changes in them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub departed: Vec<u32>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub doubts: BTreeSet<Doubt>,
    /// Of a table that was already published when it appeared. No copy replaces its changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub arrival: Option<Arrival>,
}

/// The place of a copy.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Bookmark {
    /// The oid of the index that orders the rows. `after` means nothing in another order.
    pub index: u32,
    /// The key of the last row that is done, or empty.
    pub after: Vec<String>,
    /// The copy waits until the stream is here. Another table may have had its name before, and those changes must come first.
    pub due: Lsn,
}

impl Progress {
    pub fn full_name(&self) -> (String, String) {
        (self.schema.clone(), self.name.clone())
    }

    /// Whether its copy has not begun.
    pub fn awaits_copy(&self) -> bool {
        self.copy.is_some() && self.since == Lsn(0)
    }

    /// Whether a copy will replace all that has happened to it so far.
    pub fn starts_afresh(&self) -> bool {
        self.awaits_copy() && self.arrival.is_none()
    }

    /// Whether its copy has, or will have, the changes of this commit.
    pub fn copy_covers(&self, commit: Lsn) -> bool {
        self.arrival.is_none() && (self.copy.is_some() || commit < self.since)
    }

    /// Whether its topic may have some of its rows.
    pub fn has_records(&self) -> bool {
        !self.awaits_copy() || self.arrival.as_ref().is_some_and(|arrival| arrival.first.is_some())
    }

    /// Whether its copy can run when the stream is at `lsn`.
    pub fn is_due(&self, lsn: Lsn) -> bool {
        self.until.is_none() && self.copy.as_ref().is_some_and(|copy| copy.due <= lsn)
    }
}

impl Position {
    pub fn new() -> Position {
        Position { version: VERSION, ..Position::default() }
    }

    pub fn of(stored: &Json) -> Result<Position, String> {
        if stored["version"] != VERSION {
            return Err("the offset is not one that this version of Ottla writes. Use a newer worker, or reset it".into());
        }
        Position::deserialize(stored).map_err(|error| format!("the offset can't be read: {error}. Correct it, or reset it"))
    }

    /// A user sends either a whole position, or only an LSN. The second accepts the database as it is, with any gap.
    pub fn altered(stored: Option<&Json>, offset: &Json) -> Result<Position, String> {
        if offset.get("version").is_some() {
            return Position::of(offset);
        }
        let lsn = offset["lsn"].as_u64().map(Lsn).or_else(|| offset["lsn"].as_str()?.parse().ok());
        let Some(lsn) = lsn.filter(|_| offset.as_object().is_some_and(|fields| fields.len() == 1)) else {
            return Err(r#"send an offset as this worker shows it, or only an LSN, as in {"lsn": "0/16B3748"}"#.into());
        };
        let mut position = stored.map_or(Ok(Position::new()), Position::of)?;
        for table in position.tables.values_mut() {
            (table.since, table.membership) = (table.since.min(lsn), None);
            (table.partitions, table.doubts) = (None, BTreeSet::new());
            table.copy.iter_mut().for_each(|copy| copy.due = copy.due.min(lsn));
        }
        if lsn != position.lsn {
            position.missed = None;
            position.tables.values_mut().flat_map(|table| &mut table.arrival).for_each(|arrival| arrival.proof = Proof::Missing);
        }
        let unfinished = position.transaction.filter(|last| lsn == position.lsn && lsn <= last.commit);
        position.begin_at(lsn);
        Ok(Position { transaction: unfinished, snapshot: Lsn(0), history: None, disk: None, publication: None, ..position })
    }

    pub fn vacate(&mut self, name: (String, String)) {
        if !self.vacated.contains(&name) {
            self.vacated.push(name);
        }
        if self.vacated.len() > REMEMBERED {
            self.vacated.remove(0);
        }
    }

    /// Whether a user has accepted what this commit did to the tables.
    pub fn accepts(&self, commit: Lsn) -> bool {
        self.accepted.is_some_and(|accepted| commit < accepted)
    }

    pub fn begin_at(&mut self, lsn: Lsn) {
        (self.lsn, self.start, self.transaction) = (lsn, lsn, None);
    }

    /// From here to `lsn`, the position knows what the log has. A database that was put back has something else.
    pub fn known_since(&self) -> Lsn {
        self.transaction.map_or(self.start, |last| last.commit).min(self.lsn)
    }

    /// The end of the log that the position depends on.
    pub fn reach(&self) -> Lsn {
        let after_commit = self.transaction.map_or(0, |transaction| transaction.commit.0.saturating_add(1));
        self.lsn.max(self.snapshot).max(Lsn(after_commit))
    }

    /// The next table whose copy is due.
    pub fn next_copy(&mut self) -> Option<(&u32, &mut Progress)> {
        self.tables.iter_mut().find(|(_, table)| table.is_due(self.lsn))
    }

    /// Passes the log that all copies already have. A slot that is older than its publication can't decode that log.
    pub fn pass_copied_log(&mut self) {
        if self.has_unfit_table || self.tables.values().any(|table| table.arrival.is_some()) {
            return;
        }
        let copied = self.tables.values().filter(|table| table.copy.is_none());
        if let Some(since) = copied.map(|table| table.since).min().filter(|since| *since > self.lsn) {
            self.begin_at(since);
            self.missed = Some(Missed::up_to(self.newest));
        }
    }
}
