//! `ottla log`: prints, verifies and repairs the data folders of brokers.
//!
//! `dump` prints the batches of segments, one line or one JSON object each. `verify` checks every segment of one or more data folders, and
//! compares the replicas of a log byte by byte. Both only read, and work while the broker runs; the last segment may then end within a batch.
//! `repair` and `give-up` need stopped brokers.
//!
//! Does not know raft: segments do not say which entries are committed, so `verify` compares all entries that two replicas share.

mod archives;
mod dump;
mod dump_json;
mod repair;
mod segments;
mod verify;

use super::Print;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla log dump --records ottla-data/broker-1
  ottla log verify ottla-data/broker-1 ottla-data/broker-2 ottla-data/broker-3";

/// A verb of `ottla log`.
#[derive(clap::Subcommand, Debug)]
pub enum LogCommand {
    /// Print the batches of a segment, of a partition or of a whole data folder.
    #[command(
        after_help = "Examples:\n  ottla log dump ottla-data/broker-1\n  ottla log dump --records --output json ottla-data/broker-1"
    )]
    Dump {
        /// A `.log` file, or a folder with `.log` files.
        path: PathBuf,
        /// Print the records of each batch too.
        #[arg(long)]
        records: bool,
        #[command(flatten)]
        print: Print,
    },
    /// Check all segments in the data folders for damage, and check that replicas match byte for byte.
    ///
    /// Exit code 1 means damage: standard error names the first damaged file.
    #[command(after_help = "Example:\n  ottla log verify ottla-data/broker-1 ottla-data/broker-2 ottla-data/broker-3")]
    Verify {
        /// Data folders of brokers.
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        #[command(flatten)]
        print: Print,
    },
    /// Repair brokers that refuse to start because a partition's Raft term (leader epoch) is impossibly high.
    ///
    /// Stop all brokers first. Then repair the data folders of all of them.
    #[command(after_help = "Example:\n  ottla log repair ottla-data/broker-1 ottla-data/broker-2 ottla-data/broker-3")]
    Repair {
        /// Data folders of stopped brokers.
        #[arg(required = true)]
        folders: Vec<PathBuf>,
    },
    /// Mark a data folder of a stopped broker as permanently lost.
    ///
    /// At its next start, the broker copies the replicas of that folder from their leaders. Partitions with one replica restart
    /// empty.
    #[command(after_help = "Example:\n  ottla log give-up /disk1/data /disk2/data")]
    GiveUp {
        /// The first folder of log.dirs.
        first: PathBuf,
        /// The lost folder.
        lost: PathBuf,
    },
}

/// Runs the command. Prints data on standard output and the first damage on standard error.
pub fn run(command: &LogCommand) -> ExitCode {
    let mut out = std::io::BufWriter::new(std::io::stdout().lock());
    let outcome = match command {
        LogCommand::Dump { path, records, print } => {
            dump::dump(path, dump::Wanted { with_records: *records, format: print.output }, &mut out)
        }
        LogCommand::Verify { folders, print } => verify::verify(folders, print.output, &mut out),
        LogCommand::Repair { folders } => repair::repair(folders, &mut out),
        LogCommand::GiveUp { first, lost } => crate::data_folders::give_up(first, lost).map(|replicas| {
            let _ = writeln!(out, "The broker has given up {} with {} replica(s). Start it again.", lost.display(), replicas);
        }),
    };
    // Print the batches before the damage, too. A closed pipe is not an error.
    let _ = out.flush();
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(damage) => {
            eprintln!("{damage}");
            ExitCode::FAILURE
        }
    }
}
