//! The names of files, as the operator sees them in a data folder.

use super::FileName;
use crate::ids::LogId;

impl FileName {
    /// The last part of its path.
    #[must_use]
    pub fn base_name(self) -> String {
        let (offset, index, end) = match self {
            FileName::Meta(number) => return format!("{number:010}.meta"),
            FileName::Producers { log_id: LogId::CONTROLLER, index } => return format!("{:016x}.state", index.0),
            FileName::Producers { index, .. } => return format!("{:016x}.producers", index.0),
            FileName::Segment { base_offset, base_index, .. } => (base_offset, base_index, "log"),
            FileName::Index { base_offset, base_index, .. } => (base_offset, base_index, "idx"),
            FileName::Copy { base_offset, base_index, .. } => (base_offset, base_index, "copy"),
            FileName::Archive { base_offset, made_by, pass: 0, .. } => (base_offset, made_by, "archive.log"),
            FileName::Archive { base_offset, made_by, pass, .. } => {
                return format!("{:020}.{:016x}.{pass}.draft", base_offset.0, made_by.0);
            }
        };
        format!("{:020}.{:016x}.{end}", offset.0, index.0)
    }
}
