//! Puts the result of a *piece* of a compaction into the archive, in the place of the files that the piece has read.
//!
//! Between two pieces, a log has the new files, then the rest of the old archive, then the segments. The last new file is *open*:
//! the next piece appends to it. So it has no index file, and it may be longer on the disk than the meta log says.

use crate::disk::FileName;
use crate::ids::{Index, LogId, Offset};
use crate::log::archive::{Archive, ArchivedFile};
use crate::log::archive_list::Progress;
use crate::log::manifest::FileRange;

/// The result of a piece.
#[derive(Debug)]
pub(crate) struct Piece {
    /// The Compact entry.
    pub made_by: Index,
    /// The files that it wrote to.
    pub files: Vec<ArchivedFile>,
    /// The part of the first file that earlier pieces wrote.
    pub continued: Option<FileRange>,
    /// Old archived files stay from this offset on.
    pub rest: Offset,
    /// The first entry that stays in the live part. `None` if the piece ends within the archive.
    pub live: Option<Index>,
    /// `None` for the last piece of a Compact entry of version 1.
    pub progress: Option<Progress>,
}

impl Piece {
    /// Whether it completes the compaction.
    pub(crate) fn is_last(&self) -> bool {
        self.progress.is_none_or(|progress| progress.is_complete)
    }

    /// False if retention has deleted the file that the piece continues.
    pub(crate) fn fits(&self, archive: &Archive) -> bool {
        self.continued.is_none_or(|range| archive.files.iter().any(|file| file.range == range))
    }

    /// The files that it began.
    pub(crate) fn new_files(&self, log_id: LogId) -> Vec<FileName> {
        Archive::names(&self.files[usize::from(self.continued.is_some())..], log_id)
    }

    /// A copy without the rows of the indexes.
    pub(crate) fn outline(&self) -> Piece {
        Piece { files: outlines(&self.files), ..*self }
    }
}

impl Archive {
    /// Takes in a piece. Returns the files that it replaces.
    pub(crate) fn replace(&mut self, piece: Piece) -> Vec<ArchivedFile> {
        self.files.retain(|file| Some(file.range) != piece.continued);
        self.progress = piece.progress;
        let first = self.count_made_by(piece.made_by);
        let count = self.files[first..].iter().take_while(|file| file.range.base_offset < piece.rest).count();
        self.files.splice(first..first + count, piece.files).collect()
    }

    /// How many files, from the first, the compaction of this Compact entry has written.
    pub(crate) fn count_made_by(&self, entry: Index) -> usize {
        self.files.iter().take_while(|file| file.range.base_index == entry).count()
    }

    /// The file to which the next piece appends.
    pub(crate) fn open_file(&self) -> Option<&ArchivedFile> {
        let progress = self.progress.filter(|progress| !progress.is_complete)?;
        self.files[..self.count_made_by(progress.entry)].last()
    }

    /// A copy without the rows of the indexes.
    pub(crate) fn outline(&self) -> Archive {
        Archive { files: outlines(&self.files), ..*self }
    }
}

fn outlines(files: &[ArchivedFile]) -> Vec<ArchivedFile> {
    files.iter().map(|file| ArchivedFile { rows: Vec::new(), ..*file }).collect()
}
