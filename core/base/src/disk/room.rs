//! [`RoomWatch`]: decides when a host measures the free space of its volumes, and what it then tells the broker. The server and the
//! simulator both run it.
//!
//! A volume is *full* when less than the reserve is free, and has room again at 1.25 times the reserve.
//!
//! Source: `core/decisions/2026-12-29-a-full-disk-harms-only-writes-to-it.md`.

use super::{DiskAction, FolderNews};
use crate::ids::LogId;
use crate::sorted::{SortedMap, SortedSet};

/// One measurement of the volume with a data folder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Space {
    /// Bytes that the broker may still write, with the reserve.
    pub usable_bytes: u64,
    /// Whether operations wait in a [`super::Backlog`].
    pub is_waiting: bool,
}

/// The free space of all data folders at one moment.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct RoomReport {
    /// Bytes of all appends that the host had received by then. The broker subtracts the later ones itself.
    pub appended_bytes: u64,
    /// `ottla.disk.reserve.bytes`.
    pub reserve_bytes: u64,
    /// Each folder, or `None` if it has failed.
    pub folders: Vec<Option<Space>>,
}

/// The free space that a host has reported to its broker.
#[derive(Debug, Default)]
pub struct RoomWatch {
    told: RoomReport,
    appended_bytes: u64,
    /// The next measurement is due at this value of `appended_bytes`.
    due_bytes: u64,
    full_folders: SortedSet<usize>,
    places: SortedMap<LogId, usize>,
    full_logs: SortedSet<LogId>,
}

impl RoomWatch {
    /// Counts an operation. The host passes each one, once, from the broker's start on.
    pub fn count(&mut self, action: &DiskAction) {
        self.appended_bytes += action.appended_bytes();
    }

    /// Whether the broker has written so much that the host should measure now.
    #[must_use]
    pub fn is_due(&self) -> bool {
        self.appended_bytes >= self.due_bytes
    }

    /// Whether the folder at this place is full.
    #[must_use]
    pub fn is_full(&self, place: usize) -> bool {
        self.full_folders.contains(&place)
    }

    /// Whether all folders that work are full.
    #[must_use]
    pub fn are_all_full(&self) -> bool {
        !self.full_folders.is_empty() && self.full_folders.len() == self.told.folders.iter().flatten().count()
    }

    /// Takes a measurement, and returns the news for the broker. A host with several folders passes the folder of each log as
    /// `places`, if they may have changed.
    pub fn measured(
        &mut self,
        reserve_bytes: u64,
        folders: Vec<Option<Space>>,
        places: Option<SortedMap<LogId, usize>>,
    ) -> Vec<FolderNews> {
        let mut news = Vec::new();
        if let Some(places) = places.filter(|places| *places != self.places) {
            self.places.clone_from(&places);
            news.push(FolderNews::Places(places));
        }
        let is_full = |place: &usize| {
            let wanted = reserve_bytes.saturating_add(if self.is_full(*place) { reserve_bytes / 4 } else { 0 });
            folders[*place].is_some_and(|space| space.is_waiting || space.usable_bytes < wanted)
        };
        let full: SortedSet<usize> = (0..folders.len()).filter(is_full).collect();
        if full != self.full_folders || !news.is_empty() {
            let logs: SortedSet<LogId> = self.places.iter().filter(|(_, at)| full.contains(*at)).map(|(id, _)| *id).collect();
            if logs != self.full_logs {
                self.full_logs.clone_from(&logs);
                news.push(FolderNews::Full(logs));
            }
            self.full_folders = full;
        }
        let least = folders.iter().flatten().map(|space| space.usable_bytes).min().unwrap_or(u64::MAX);
        self.due_bytes = self.appended_bytes.saturating_add(1 + least.saturating_sub(reserve_bytes) / 8 + reserve_bytes / 64);
        let report = RoomReport { appended_bytes: self.appended_bytes, reserve_bytes, folders };
        if report != self.told {
            self.told.clone_from(&report);
            news.push(FolderNews::Room(report));
        }
        news
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn space(usable_bytes: u64) -> Option<Space> {
        Some(Space { usable_bytes, is_waiting: false })
    }

    #[test]
    fn there_is_room_again_when_a_quarter_more_than_the_reserve_is_free() {
        let mut watch = RoomWatch::default();
        for (usable, is_full) in [(100, false), (99, true), (124, true), (125, false), (100, false)] {
            watch.measured(100, vec![space(usable), None], None);
            assert_eq!(watch.are_all_full(), is_full, "{usable}");
        }
    }

    #[test]
    fn only_the_logs_of_a_full_folder_are_full_and_the_broker_hears_it_once() {
        let mut watch = RoomWatch::default();
        let places: SortedMap<LogId, usize> = [(LogId(1), 0), (LogId(2), 1)].into_iter().collect();
        let mut measure = || watch.measured(100, vec![space(500), space(50)], Some(places.clone()));
        assert!(measure().contains(&FolderNews::Full([LogId(2)].into())));
        assert_eq!(measure(), []);
        assert!(!watch.are_all_full());
    }
}
