//! Describes a disk operation for the list of a simulation's events: one sentence for its start, and one for its completion.

use super::batches;
use super::names::{Names, plural};
use crate::cluster::contiguous;
use ottla_core::disk::{DiskAction, DiskStage, FileName};
use ottla_core::ids::LogId;

/// A disk operation in words.
#[derive(Debug)]
pub(crate) struct Operation {
    /// The verb, and its past participle.
    verb: (&'static str, &'static str),
    object: String,
    is_append: bool,
    pub(crate) log_id: Option<LogId>,
}

impl Operation {
    pub(crate) fn of(action: &DiskAction, names: &Names) -> Operation {
        let some = |first: Option<FileName>, count: usize| {
            let more = if count > 1 { format!(" and {}", plural(count - 1, "more file")) } else { String::new() };
            first.map_or("no file".into(), |first| file(first, names)) + &more
        };
        let (verb, object) = match action {
            DiskAction::CreateLog { log_id, .. } => (("create", "created"), format!("the folder of {}", names.log(*log_id))),
            DiskAction::RemoveLog { log_id } => (("delete", "deleted"), format!("the folder of {}", names.log(*log_id))),
            DiskAction::Append { file: FileName::Segment { log_id, .. }, data, .. } => {
                (("write", "written"), format!("{} of {}", batches::describe(&contiguous(data.clone())), names.log(*log_id)))
            }
            DiskAction::Append { file: name, data, .. } => {
                let bytes = data.iter().map(|part| part.len()).sum();
                (("write", "written"), format!("{} of {}", plural(bytes, "byte"), file(*name, names)))
            }
            DiskAction::Read { file: name, position, length, .. } => {
                (("read", "read"), format!("{length} bytes at {position} of {}", file(*name, names)))
            }
            DiskAction::Inspect { file: name, position, length } => {
                (("inspect", "inspected"), format!("{length} bytes at {position} of {}", file(*name, names)))
            }
            DiskAction::Overwrite { file: name, position, data } => {
                (("overwrite", "overwritten"), format!("{} at {position} of {}", plural(data.len(), "byte"), file(*name, names)))
            }
            DiskAction::Truncate { file: name, length } => {
                (("truncate", "truncated"), format!("{} to {length} bytes", file(*name, names)))
            }
            DiskAction::Remove { files } => (("delete", "deleted"), some(files.first().copied(), files.len())),
            DiskAction::Rename { files } => (("rename", "renamed"), some(files.first().map(|(from, _)| *from), files.len())),
        };
        Operation { verb, object, is_append: matches!(action, DiskAction::Append { .. }), log_id: action.log_id() }
    }

    /// The sentence after the broker's name.
    pub(crate) fn begun(&self) -> String {
        format!("starts to {} {}", self.verb.0, self.object)
    }

    /// The sentence after the broker's name.
    pub(crate) fn reached(&self, stage: &DiskStage) -> String {
        let Operation { verb: (verb, done), object, .. } = self;
        match stage {
            DiskStage::Written => format!("has written {object} to the page cache"),
            DiskStage::Durable if self.is_append => format!("has fsynced {object}"),
            DiskStage::Durable | DiskStage::Read(_) => format!("has {done} {object}"),
            DiskStage::Failed(what) => format!("fails to {verb} {object}: {what}"),
            DiskStage::Abandoned => format!("can't {verb} {object}, because the data folder has failed"),
        }
    }
}

/// Describes a file.
pub(crate) fn file(name: FileName, names: &Names) -> String {
    match name {
        FileName::Meta(_) => "its meta log (terms, votes, log starts)".into(),
        FileName::Segment { log_id, base_offset, .. } => format!("segment {base_offset} of {}", names.log(log_id)),
        FileName::Copy { log_id, base_offset, .. } => format!("the copy of segment {base_offset} of {}", names.log(log_id)),
        FileName::Index { log_id, base_offset, .. } => format!("the index of segment {base_offset} of {}", names.log(log_id)),
        FileName::Archive { log_id, base_offset, .. } => format!("the compacted file {base_offset} of {}", names.log(log_id)),
        FileName::Producers { log_id, index } => format!("the snapshot of {} at index {index}", names.log(log_id)),
    }
}
