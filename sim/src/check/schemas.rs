//! Checks the schema registries of a simulation, and the conditional appends with which they write to `_schemas`.
//!
//! - `conditional-append`: of the appends for one offset, at most one succeeds, and that one begins at this offset. The log has
//!   no record of a refused append, and none at another offset than its append expected.
//! - `schema-id`: an id never means two schemas, in any answer, record or state. That also holds after a permanent deletion.
//! - `lost-schema`: the final state has every version that a user got as an answer, unless a later deletion may have removed it.
//! - `registry-equality`: all registries end with the same versions. So does one that reads the compacted topic from its start.
//!
//! The checks parse no record. They know the meaning of each record from the answer that its registry decided on.

use super::breach::{Breach, breach};
use ottla_core::sorted::SortedMap;
use ottla_registry::{Record, Write};
use std::fmt;

/// One version of a subject.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Version {
    pub(crate) subject: String,
    pub(crate) number: i64,
    pub(crate) id: i64,
    pub(crate) schema: String,
}

/// The meaning of a write.
#[derive(Clone, Debug)]
pub(crate) enum Change {
    Adds(Version),
    /// Deletes one version, or without a number all versions of the subject.
    Deletes {
        subject: String,
        number: Option<i64>,
        is_permanent: bool,
    },
}

/// The versions of a registry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct State {
    pub(crate) live: Vec<Version>,
    /// With the soft-deleted ones.
    pub(crate) all: Vec<Version>,
}

/// One Produce request.
#[derive(Debug)]
struct Append {
    who: usize,
    write: Write,
    change: Change,
    is_refused: bool,
}

/// All that the registries of a run have sent, read and answered.
#[derive(Debug, Default)]
pub(crate) struct Schemas {
    /// Number of registries that have not made their last write.
    pub(crate) writers: usize,
    /// Number of registries that have not shown their final state.
    readers: usize,
    appends: Vec<Append>,
    /// For each offset with an acknowledged append, its registry.
    acked: SortedMap<i64, usize>,
    /// The records that were read or acknowledged. Compaction removes none of these.
    log: SortedMap<i64, Record>,
    ids: SortedMap<i64, String>,
    /// The answers to registrations, each with the offset at which it was true.
    registered: Vec<(i64, Version)>,
    /// The first final state, and its registry.
    end: Option<(usize, State)>,
}

impl Schemas {
    pub(crate) fn new(registries: usize) -> Schemas {
        Schemas { writers: registries, readers: registries, ..Schemas::default() }
    }

    /// The offset after the last record that was read or acknowledged.
    pub(crate) fn log_end(&self) -> i64 {
        self.log.last_key_value().map_or(0, |(offset, _)| offset + 1)
    }

    /// A registry is about to send a write. Returns the number of this append.
    pub(crate) fn sending(&mut self, who: usize, write: &Write, change: &Change) -> usize {
        self.appends.push(Append { who, write: write.clone(), change: change.clone(), is_refused: false });
        self.appends.len() - 1
    }

    /// The leader answered that it has not appended the batch.
    pub(crate) fn refused(&mut self, append: usize) {
        self.appends[append].is_refused = true;
    }

    /// The leader acknowledged an append.
    pub(crate) fn acked(&mut self, append: usize, base_offset: i64) -> Result<(), Breach> {
        let (who, Write { offset, records }) = (self.appends[append].who, self.appends[append].write.clone());
        if let Some(other) = self.acked.insert(offset, who) {
            let what = format!(
                "At most one conditional append for an offset succeeds, but registries {other} and {who} both got an \
                 acknowledgement for offset {offset} of _schemas."
            );
            return breach("conditional-append", what);
        }
        if base_offset != offset {
            let what = format!(
                "A conditional append begins at the offset that it expects, but registry {who} expected offset {offset} of \
                 _schemas and got {base_offset}."
            );
            return breach("conditional-append", what);
        }
        (offset..).zip(&records).try_for_each(|(offset, record)| self.in_log(offset, record))
    }

    /// The log has this record.
    pub(crate) fn in_log(&mut self, offset: i64, record: &Record) -> Result<(), Breach> {
        match self.log.get(&offset) {
            Some(known) if known == record => return Ok(()),
            Some(_) => {
                let what = format!("An offset has one record, but registries saw two at offset {offset} of _schemas.");
                return breach("conditional-append", what);
            }
            None => self.log.insert(offset, record.clone()),
        };
        let Append { who, change, .. } = self.source(offset, record)?;
        match change.clone() {
            Change::Adds(version) => self.has_id(*who, &version),
            Change::Deletes { .. } => Ok(()),
        }
    }

    /// A user got this version as the answer to a registration. The answer was true at `offset`.
    pub(crate) fn registered(&mut self, who: usize, offset: i64, version: Version) -> Result<(), Breach> {
        self.has_id(who, &version)?;
        self.registered.push((offset, version));
        Ok(())
    }

    /// A registry has written, answered or listed this version.
    pub(crate) fn has_id(&mut self, who: usize, version: &Version) -> Result<(), Breach> {
        let known = self.ids.entry(version.id).or_insert_with(|| version.schema.clone());
        if *known == version.schema {
            return Ok(());
        }
        breach(
            "schema-id",
            format!("An id means one schema, but registry {who} has {version}, and that id meant {known} before."),
        )
    }

    /// A registry has read the whole log, and no registry writes any more. Returns whether it is the last one to get here.
    pub(crate) fn finish(&mut self, who: usize, state: State) -> Result<bool, Breach> {
        state.all.iter().try_for_each(|version| self.has_id(who, version))?;
        if let Some((other, first)) = &self.end {
            let lists =
                [(&first.all, &state.all), (&state.all, &first.all), (&first.live, &state.live), (&state.live, &first.live)];
            if let Some(version) = lists.into_iter().find_map(|(one, two)| one.iter().find(|version| !two.contains(version))) {
                let how = if self.readers == 0 { ", which has read the topic again," } else { "" };
                let what = format!(
                    "All registries end with the same state, but registry {who}{how} and registry {other} differ in {version}."
                );
                return breach("registry-equality", what);
            }
        } else {
            // A refusal may have come after the record was read.
            self.log.iter().try_for_each(|(offset, record)| self.source(*offset, record).map(drop))?;
            self.check_kept(who, &state)?;
            self.end = Some((who, state));
        }
        let is_last = self.readers == 1;
        self.readers = self.readers.saturating_sub(1);
        Ok(is_last)
    }

    /// An append that may have put this record at this offset.
    fn source(&self, offset: i64, record: &Record) -> Result<&Append, Breach> {
        let has_it =
            |write: &Write| usize::try_from(offset - write.offset).ok().and_then(|n| write.records.get(n)) == Some(record);
        self.appends.iter().find(|append| !append.is_refused && has_it(&append.write)).ok_or_else(|| Breach {
            check: "conditional-append",
            what: format!(
                "The log has a conditional batch only at the offset that it expects, but offset {offset} of _schemas has the key \
                 {} from an append that expected another offset or was refused.",
                String::from_utf8_lossy(&record.key)
            ),
        })
    }

    fn check_kept(&self, who: usize, state: &State) -> Result<(), Breach> {
        for (from, version) in &self.registered {
            let later = self.appends.iter().filter(|Append { write, is_refused, .. }| {
                write.offset >= *from
                    && !is_refused
                    && self.log.get(&write.offset).is_none_or(|it| Some(it) == write.records.first())
            });
            let deletions = later.filter_map(|append| match &append.change {
                Change::Deletes { subject, number, is_permanent } => {
                    (*subject == version.subject && number.is_none_or(|number| number == version.number)).then_some(*is_permanent)
                }
                Change::Adds(_) => None,
            });
            let is_kept = match deletions.max() {
                None => state.live.contains(version),
                Some(false) => state.all.contains(version),
                Some(true) => true,
            };
            if !is_kept {
                let what = format!(
                    "A registered schema stays until a user deletes it, but registry {who} ends without {version}, which a user \
                     got at offset {from} of _schemas."
                );
                return breach("lost-schema", what);
            }
        }
        Ok(())
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "version {} of the subject {} with the id {} for {}", self.number, self.subject, self.id, self.schema)
    }
}
