//! Keeps the controllers that `kafka-storage format` names for a new cluster (KIP-853), in the file `first-controllers` of the
//! first data folder. Its one line stands in for `controller.quorum.voters`, and has that setting's form.

use std::path::Path;
use std::{fs, io};

const FILE: &str = "first-controllers";

/// Turns the value of `--initial-controllers`, `ID@HOST:PORT:DIRECTORY_ID,...`, into that of the setting.
pub fn as_voters(controllers: &str) -> String {
    let is_port = |text: &str| text.parse::<u16>().is_ok();
    let voters = controllers.split(',').map(str::trim).map(|controller| match controller.rsplit_once(':') {
        Some((voter, last)) if !is_port(last) => voter,
        Some(_) | None => controller,
    });
    voters.collect::<Vec<_>>().join(",")
}

/// Writes the file. The error is a sentence.
pub fn write(folder: &Path, voters: &str) -> Result<(), String> {
    let path = folder.join(FILE);
    let written = fs::create_dir_all(folder).and_then(|()| crate::private_file::replace(&path, voters));
    written.map_err(|error| format!("{} can't be written: {error}.", path.display()))
}

/// The line; empty if there is no file. The error is a sentence.
pub(super) fn read(folder: &Path) -> Result<String, String> {
    let path = folder.join(FILE);
    let text: io::Result<String> = if path.exists() { fs::read_to_string(&path) } else { Ok(String::new()) };
    text.map_err(|error| format!("{} can't be read: {error}.", path.display()))
}
