//! [`PathError`]: an I/O error with the path of its file, so that a starting broker can tell which data folder has failed.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// The content of an [`io::Error`].
#[derive(Debug)]
pub struct PathError {
    path: PathBuf,
    text: String,
}

impl PathError {
    /// An error that reads as the path, followed by this text.
    pub(super) fn with_text(path: &Path, kind: io::ErrorKind, text: String) -> io::Error {
        io::Error::new(kind, PathError { path: path.to_path_buf(), text })
    }

    /// Adds a path to an error.
    pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> io::Error {
        move |error| PathError::with_text(path, error.kind(), format!("can't be read: {error}"))
    }

    /// The file of an error, if it remembers one.
    #[must_use]
    pub fn path_of(error: &io::Error) -> Option<&Path> {
        Some(&error.get_ref()?.downcast_ref::<PathError>()?.path)
    }
}

impl fmt::Display for PathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.path.display(), self.text)
    }
}

impl std::error::Error for PathError {}
