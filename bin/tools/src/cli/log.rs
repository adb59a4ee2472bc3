//! `ottla log`: prints, verifies and repairs the data folders of brokers.
//!
//! `ottla log dump` prints each batch of a segment as one line or one JSON object. `ottla log verify` checks every segment of
//! the given data folders, and compares the replicas of a log byte by byte. Both only read, so they work while the broker runs,
//! although the last batch may then be incomplete. `ottla log repair` (for impossibly high leader epochs),
//! `ottla log give-up` (for a lost data folder) and `ottla log replay` (for a journal) need stopped brokers.
//!
//! `ottla log verify` can't tell which batches are committed, because segment files do not record that. So it compares every
//! batch that two replicas both have, even an uncommitted one.

mod archives;
mod dump;
mod dump_json;
mod repair;
mod replay;
mod segments;
mod verify;

use super::Print;
use crate::disk::OnDamage;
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
    /// Print the record batches in a segment file, in a partition's folder, or in a broker's whole data folder.
    #[command(
        after_help = "Examples:\n  ottla log dump ottla-data/broker-1\n  ottla log dump --records --output json ottla-data/broker-1"
    )]
    Dump {
        /// The segment file (`.log`) to print, or a folder that contains segment files.
        path: PathBuf,
        /// Print the records of each batch too.
        #[arg(long)]
        records: bool,
        #[command(flatten)]
        print: Print,
    },
    /// Check all segments in the data folders for damage, and check that replicas match byte for byte.
    ///
    /// If the command finds a damaged file, it prints the file's name on standard error and exits with code 1. It stops
    /// there; `ottla damage scrub` lists all damage of running brokers.
    #[command(after_help = "Example:\n  ottla log verify ottla-data/broker-1 ottla-data/broker-2 ottla-data/broker-3")]
    Verify {
        /// The data folders (log.dirs) to check. Give the folders of several brokers to compare their replicas.
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        #[command(flatten)]
        print: Print,
    },
    /// Repair brokers that refuse to start because a partition is "in a term that no election reaches". This error means that the
    /// partition's Raft term (leader epoch) is impossibly high. Earlier releases of Ottla stored such a term if a program that
    /// posed as a broker sent it.
    ///
    /// Stop all brokers of the cluster first. Then run this command on the data folder of every broker.
    #[command(after_help = "Example:\n  ottla log repair ottla-data/broker-1 ottla-data/broker-2 ottla-data/broker-3")]
    Repair {
        /// The data folders to repair. Their brokers must be stopped.
        #[arg(required = true)]
        folders: Vec<PathBuf>,
    },
    /// Copy the journals that a crash has left into the segments. Stop the broker first.
    ///
    /// A start does the same by itself. Use this command before you read the segments of a crashed broker, or if a broker refuses a
    /// damaged journal.
    #[command(after_help = "Example:\n  ottla log replay ottla-data/broker-1 ottla-data/broker-2")]
    Replay {
        /// The data folders: all of the broker's log.dirs setting, or those of several brokers.
        #[arg(required = true)]
        folders: Vec<PathBuf>,
        /// Go on without the damaged parts of a journal. This can lose acknowledged records.
        #[arg(long)]
        skip_damage: bool,
    },
    /// Mark one of a broker's data folders (log.dirs) as permanently lost, for example after a disk fails. Stop the broker first.
    ///
    /// When you restart the broker, it rebuilds the lost replicas by copying them from the partitions' leaders. A partition whose
    /// only replica was in the lost folder loses all its records.
    #[command(after_help = "Example:\n  ottla log give-up /disk1/data /disk2/data")]
    GiveUp {
        /// The first folder in the broker's log.dirs setting. The command notes here that the data folder LOST is gone for good.
        first: PathBuf,
        /// The path of the lost data folder, as listed in log.dirs. It can't be the first folder of that list.
        lost: PathBuf,
    },
}

/// Runs the command. Prints data on standard output and the first damage on standard error.
pub fn run(command: &LogCommand) -> ExitCode {
    let mut out = std::io::BufWriter::new(std::io::stdout().lock());
    let outcome = match command {
        LogCommand::Dump { path, records, print } => {
            replay::warn_of_journals(path);
            dump::dump(path, dump::Wanted { with_records: *records, format: print.output }, &mut out)
        }
        LogCommand::Verify { folders, print } => {
            folders.iter().for_each(|folder| replay::warn_of_journals(folder));
            verify::verify(folders, print.output, &mut out)
        }
        LogCommand::Replay { folders, skip_damage } => {
            replay::replay(folders, if *skip_damage { OnDamage::Skip } else { OnDamage::Refuse }, &mut out)
        }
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
