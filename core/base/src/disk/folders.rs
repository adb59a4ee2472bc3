//! Defines the data types for multiple data folders (`log.dirs`). The storage layer (the *host*) decides which folder holds a
//! log, and moves logs between folders.
//!
//! The broker's state machine knows only which logs are offline, and how much space each has. The first data folder has the
//! Raft state of all logs (the *meta log*) and the controller's log. So the broker stops if that folder fails.
//!
//! Source: KIP-112, KIP-113, KIP-1066; `core/decisions/2026-12-25-a-broker-has-several-data-folders.md`.

use crate::ids::LogId;
use crate::sorted::{SortedMap, SortedSet};

/// The volume with a data folder.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Volume {
    /// Its size.
    pub total_bytes: u64,
    /// Bytes that the broker may still write.
    pub usable_bytes: u64,
}

/// One data folder, as the host describes it for a request.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Folder {
    /// Its path in `log.dirs`.
    pub path: String,
    /// Whether it has failed.
    pub is_offline: bool,
    /// Its volume, if the system says.
    pub volume: Option<Volume>,
    /// Its logs. `None` if it is the only folder, and so has all.
    pub logs: Option<SortedSet<LogId>>,
    /// The logs that move here, with the bytes that have arrived.
    pub arriving: SortedMap<LogId, u64>,
}

/// The host reports the logs of folders that have failed or are full.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FolderNews {
    /// The folder of these logs has failed. They stay offline until the broker starts again.
    Offline(Vec<LogId>),
    /// These are all logs whose folder has less free space than its reserve.
    Full(SortedSet<LogId>),
    /// The host has measured the free space.
    Room(super::RoomReport),
    /// The folder of each log, by its place in a [`super::RoomReport`]. All other logs count as logs of the first folder.
    Places(SortedMap<LogId, usize>),
}

/// The operator moves a log to another folder, or changes the settings of folders.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum FolderOrder {
    /// Move a log to the folder at this place in the host's description. Its present folder cancels a move.
    Move(LogId, usize),
    /// The settings have changed.
    Rules(FolderRules),
    /// The log is removed: complete its operations that wait for space as abandoned.
    Abandon(LogId),
    /// The meta log has this format level durably. The host may use its forms, once it has marked the folders against earlier releases.
    Level(u16),
}

/// The settings that concern folders.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FolderRules {
    /// `cordoned.log.dirs`: paths that get no new logs, or `*`.
    pub cordoned: SortedSet<String>,
    /// `replica.alter.log.dirs.io.max.bytes.per.second`.
    pub move_bytes_per_second: Option<u64>,
}

impl FolderRules {
    /// Whether a folder gets no new logs.
    #[must_use]
    pub fn is_cordoned(&self, path: &str) -> bool {
        self.cordoned.contains("*") || self.cordoned.contains(path)
    }
}
