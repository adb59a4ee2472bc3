//! Finds the repository's folder, and writes the files that the simulator's commands produce for a person. A simulation itself
//! reads and writes no real file.

use std::io::Write as _;
use std::path::{Path, PathBuf};

/// The repository that has the current folder. Outside of one, the current folder.
#[must_use]
pub fn root() -> PathBuf {
    let here = std::env::current_dir().unwrap_or_default();
    here.ancestors().find(|folder| folder.join("sim/plan/Cargo.toml").is_file()).unwrap_or(&here).to_path_buf()
}

/// Writes a file, and creates its folder.
///
/// # Errors
/// A sentence with the name of the file.
pub fn write(path: &Path, text: &str) -> Result<(), String> {
    let written = path.parent().map_or(Ok(()), std::fs::create_dir_all).and_then(|()| std::fs::write(path, text));
    written.map_err(|error| format!("{} can't be written: {error}", shown(path)))
}

/// Prints a line. A reader such as `head` may close the pipe early, which is no failure.
pub fn say(line: impl std::fmt::Display) {
    let _closed = writeln!(std::io::stdout(), "{line}");
}

/// A path as one word of a shell in the current folder.
#[must_use]
pub fn shown(path: &Path) -> String {
    let here = std::env::current_dir().unwrap_or_default();
    let text = path.strip_prefix(here).unwrap_or(path).to_string_lossy();
    if text.chars().all(|c| c.is_alphanumeric() || "/._-+".contains(c)) {
        text.into_owned()
    } else {
        format!("'{}'", text.replace('\'', "'\\''"))
    }
}
