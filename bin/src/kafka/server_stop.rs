//! `kafka-server-stop`: stops the brokers on this machine.
//!
//! The tool stops a process only if it belongs to this user, runs the same executable, and was started as `ottla serve` or
//! `kafka-server-start`. The tool holds a handle of the process (pidfd) while it checks that. So the signal can't reach another
//! process that has got the same id.

use super::{Call, KafkaTool};
use crate::cli::{Failed, print};
use clap::Parser;
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::ExitCode;

const EXAMPLES: &str = "\
The brokers hand over their leaderships and end within seconds; the command does not wait for them.

Example:
  ottla kafka-server-stop";

/// Stop all brokers that you started from this program on this machine.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ServerStop {}

impl KafkaTool for ServerStop {
    fn run(self) -> Result<ExitCode, Failed> {
        let unreadable = |error: std::io::Error| Failed(format!("/proc can't be read: {error}."));
        let own = fs::read_link("/proc/self/exe").map_err(unreadable)?;
        let user = fs::metadata("/proc/self").map_err(unreadable)?.uid();
        let mut count = 0;
        for entry in fs::read_dir("/proc").map_err(unreadable)?.flatten() {
            let pid = entry.file_name().to_str().and_then(|name| name.parse().ok()).and_then(Pid::from_raw);
            let Some((pid, handle)) = pid.and_then(|pid| Some((pid, pidfd_open(pid, PidfdFlags::empty()).ok()?))) else {
                continue;
            };
            let is_mine = entry.metadata().is_ok_and(|process| process.uid() == user);
            let Some(line) = command_line(&entry.path()).filter(|line| is_mine && runs(&entry.path(), &own) && is_broker(line))
            else {
                continue;
            };
            let shown: Vec<_> = line.iter().map(|word| word.to_string_lossy()).collect();
            pidfd_send_signal(&handle, Signal::TERM)
                .map_err(|error| Failed(format!("Process {} can't be stopped: {error}.", pid.as_raw_nonzero())))?;
            print(&format!("Stopping process {}: {}\n", pid.as_raw_nonzero(), shown.join(" ")))?;
            count += 1;
        }
        if count == 0 { Err(Failed("No kafka server to stop".to_owned())) } else { Ok(ExitCode::SUCCESS) }
    }
}

/// Whether the process runs this file. Linux marks the file of a running program that was replaced by an update.
fn runs(process: &Path, program: &Path) -> bool {
    let file = fs::read_link(process.join("exe")).unwrap_or_default();
    file.as_os_str().as_bytes().strip_suffix(b" (deleted)").map_or(file.as_path(), |path| Path::new(OsStr::from_bytes(path)))
        == program
}

fn command_line(process: &Path) -> Option<Vec<OsString>> {
    let bytes = fs::read(process.join("cmdline")).ok()?;
    let words = bytes.strip_suffix(b"\0")?.split(|byte| *byte == 0);
    Some(words.map(|word| OsStr::from_bytes(word).to_owned()).collect())
}

fn is_broker(line: &[OsString]) -> bool {
    let call = Call::of(line.iter().cloned());
    call.map_or_else(|| line.get(1).is_some_and(|word| word == "serve"), |call| call.name == "kafka-server-start")
}

#[cfg(test)]
mod tests {
    use super::is_broker;

    #[test]
    fn brokers_are_known_by_their_command_line() {
        let is_broker = |line: &str| is_broker(&line.split(' ').map(Into::into).collect::<Vec<_>>());
        let brokers = ["/bin/ottla serve --config a", "bin/kafka-server-start.sh a", "ottla kafka-server-start a"];
        assert!(brokers.into_iter().all(is_broker));
        let others = ["ottla dev", "ottla topic create serve", "kafka-server-stop", "ottla", "kafka-topics serve"];
        assert!(!others.into_iter().any(is_broker));
    }
}
