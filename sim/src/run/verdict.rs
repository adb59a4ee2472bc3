//! Gives the final verdict on a simulation: all replicas must be equal, every client must have finished, and every acknowledged
//! record must be there.

use super::{RECOVERY_US, Run, Waiting};
use crate::check::breach::Breach;
use crate::check::witness::Witness;
use crate::disk::SimDisk;
use crate::report::{FailureKind, Report};
use ottla_core::disk::FileName;
use ottla_core::ids::{Index, LogId};
use ottla_core::sorted::SortedMap;
use std::cmp::Ordering;

impl Run {
    /// Whether all replicas of every log are equal.
    pub(super) fn is_whole(&self) -> bool {
        self.difference().is_none()
    }

    pub(super) fn difference(&self) -> Option<String> {
        let disks: Vec<&SimDisk> = (0..self.cluster.shape.brokers).map(|node| self.cluster.disk(node)).collect();
        self.unfinished_change()
            .or_else(|| log_difference(&disks))
            .or_else(|| self.archive_difference(&disks))
            .or_else(|| self.left_behind())
    }

    /// Describes a replica of a deleted topic that a broker still has.
    pub(super) fn left_behind(&self) -> Option<String> {
        (0..self.cluster.shape.brokers).find_map(|node| {
            let cluster = self.cluster.broker(node)?.cluster();
            let is_left = |log_id: &LogId| *log_id != LogId::CONTROLLER && cluster.partition_of(*log_id).is_none();
            let log_id = self.cluster.disk(node).logs().find(is_left)?;
            Some(format!("broker {node} still has log {log_id} of a deleted topic"))
        })
    }

    pub(super) fn finish(&mut self) {
        let logs = self.cluster.compare_groups();
        let verdict = self.shared.groups.finish(logs, &self.shared.lives, &self.shared.topics, &mut self.shared.counters);
        let verdict = self.shared.history.finish(&self.shared.lives).and(verdict);
        if let Err(Breach { check, what }) = verdict.and_then(|()| Witness::check(&self.shared)) {
            self.cluster.fail(FailureKind::Safety, check, self.shared.with_names(what));
        }
    }

    pub(super) fn too_late(&mut self) {
        let seconds = RECOVERY_US / 1_000_000;
        let tallies = self.tallies.as_ref().filter(|tallies| !tallies.is_done);
        let busy = self.hosts.iter().filter(|host| host.waiting != Waiting::Done);
        // One program that is stuck makes others wait, so the report names them all.
        let troubles: Vec<String> = busy.filter_map(|host| Some(host.actor.as_ref()?.trouble(&self.shared))).collect();
        if !troubles.is_empty() {
            let trouble = self.shared.with_names(troubles.join("; and "));
            self.cluster.fail(
                FailureKind::Liveness,
                "progress",
                format!("Clients can write to and read from every partition {seconds} s after the last fault, but {trouble}."),
            );
        } else if let Some(tallies) = tallies {
            let what = format!("Coordinators answer {seconds} s after the last fault, but {}.", tallies.trouble());
            self.cluster.fail(FailureKind::Liveness, "progress", what);
        } else if let Some(work) = self.cluster.store_work_left() {
            let what = format!(
                "The remote store has all complete segments and nothing else {seconds} s after the last fault, but {work}."
            );
            self.cluster.fail(FailureKind::Liveness, "remote-progress", what);
        } else if let Some(damage) = self.cluster.damage_left() {
            self.cluster.fail(FailureKind::Liveness, "repair", format!("Brokers find and repair all damage, but {damage}."));
        } else {
            let what = self.difference().unwrap_or_else(|| "they became equal later".into());
            self.cluster.fail(
                FailureKind::Liveness,
                "replica equality",
                format!("All replicas are byte-equal {seconds} s after the last fault, but {what}."),
            );
        }
        // The trace also names a broken safety promise, if there is one.
        if let Err(Breach { check, what }) = self.shared.history.finish(&self.shared.lives) {
            self.cluster.trace.line(self.cluster.now, "X", &format!("also {check}: {}", self.shared.with_names(what)));
        }
    }

    pub(super) fn report(&self) -> Report {
        let mut counters = self.cluster.counters();
        counters.add(&self.shared.counters);
        counters.reads += self.shared.history.reads;
        Report {
            seed: self.cluster.seed,
            hash: self.cluster.trace.hash(),
            simulated_us: self.cluster.now,
            counters,
            moments: self.cluster.aims.moments.clone(),
            failure: self.cluster.failure().cloned(),
        }
    }
}

/// Describes the first difference between replicas of a log, or a folder that has another log on another broker.
fn log_difference(disks: &[&SimDisk]) -> Option<String> {
    let mut labels: SortedMap<&str, (LogId, usize)> = SortedMap::new();
    for (node, disk) in disks.iter().enumerate() {
        for log_id in disk.logs() {
            let label = disk.label(log_id).unwrap_or_default();
            let (other, place) = *labels.entry(label).or_insert((log_id, node));
            if other != log_id {
                return Some(format!("{label} is log {other} on broker {place} and log {log_id} on broker {node}"));
            }
        }
    }
    let mut logs: SortedMap<LogId, (usize, Segments<'_>)> = SortedMap::new();
    for (node, disk) in disks.iter().enumerate() {
        let mut mine: SortedMap<LogId, Segments<'_>> = disk.logs().map(|log_id| (log_id, Segments::default())).collect();
        for file in disk.files() {
            if let FileName::Segment { log_id, base_index, .. } = file
                && let Some((data, _)) = disk.content(file)
            {
                let log = mine.entry(log_id).or_default();
                if log.length == 0 {
                    log.first = base_index;
                }
                log.length += data.len();
                log.files.push(data);
            }
        }
        for (log_id, ours) in mine {
            match logs.get(&log_id) {
                None => {
                    logs.insert(log_id, (node, ours));
                }
                Some((_, theirs)) if theirs.agrees_with(&ours) => {}
                Some((other, theirs)) => {
                    let (theirs, ours) = (theirs.files.concat(), ours.files.concat());
                    let at = theirs.iter().zip(&ours).take_while(|(a, b)| a == b).count();
                    return Some(format!(
                        "log {log_id} has {} bytes on broker {other} and {} on broker {node}, equal up to byte {at}",
                        theirs.len(),
                        ours.len()
                    ));
                }
            }
        }
    }
    None
}

/// The segments of one replica, in order.
#[derive(Default)]
struct Segments<'a> {
    /// The index of the first entry.
    first: Index,
    /// The bytes of all files.
    length: usize,
    files: Vec<&'a [u8]>,
}

impl Segments<'_> {
    /// Each replica deletes its old segments by itself, so one may have more at its start.
    fn agrees_with(&self, other: &Segments<'_>) -> bool {
        match self.first.cmp(&other.first) {
            Ordering::Less => self.ends_with(other),
            Ordering::Equal => self.length == other.length && self.ends_with(other),
            Ordering::Greater => other.ends_with(self),
        }
    }

    /// Compares the bytes, wherever the files begin and end.
    fn ends_with(&self, end: &Segments<'_>) -> bool {
        let (mut files, mut ours): (_, &[u8]) = (self.files.iter().rev(), &[]);
        for mut theirs in end.files.iter().rev().copied() {
            while !theirs.is_empty() {
                if ours.is_empty() {
                    let Some(file) = files.next() else { return false };
                    ours = file;
                }
                let common = ours.len().min(theirs.len());
                let (our_rest, our_end) = ours.split_at(ours.len() - common);
                let (their_rest, their_end) = theirs.split_at(theirs.len() - common);
                if our_end != their_end {
                    return false;
                }
                (ours, theirs) = (our_rest, their_rest);
            }
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segments(first: u64, files: &[&'static str]) -> Segments<'static> {
        Segments { first: Index(first), length: files.concat().len(), files: files.iter().map(|file| file.as_bytes()).collect() }
    }

    #[test]
    fn replicas_agree_on_bytes_whatever_their_files() {
        let whole = segments(2, &["ab", "", "cde"]);
        for (other, agrees) in [
            (segments(2, &["a", "bcd", "e", ""]), true),
            (segments(4, &["d", "e"]), true),
            (segments(7, &[]), true),
            (segments(2, &["bcde"]), false),
            (segments(2, &["xb", "cde"]), false),
            (segments(4, &["cd"]), false),
            (segments(4, &["aabcde"]), false),
        ] {
            assert_eq!((whole.agrees_with(&other), other.agrees_with(&whole)), (agrees, agrees), "{:?}", other.files);
        }
    }
}
