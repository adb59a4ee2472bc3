//! `ottla tiered`: works on the objects of tiered storage without the cluster that wrote them.
//!
//! | file | what |
//! |---|---|
//! | `folders`, `segments` | the partitions in a place; the uploads of one partition |
//! | `walk` | reads the objects of a partition in order, and finds its gaps |
//! | `recover`, `import` | brings a topic back |
//! | `verify`, `orphans` | finds damage; deletes what a lost cluster has left |
//! | `life` | finds out whether a cluster still runs |
//!
//! Invariant: only `orphans --delete` changes the place.

mod folders;
mod import;
mod life;
mod orphans;
mod recover;
mod segments;
mod verify;
mod walk;

use self::folders::{Source, selected};
use self::segments::Segments;
use crate::backup::repository::PATIENCE;
use crate::error::Result;
use crate::host::{self, Host, Machine};
use crate::parallel::Threads;
use crate::real;
use crate::topics::Selection;
use clap::{Args, Subcommand};
use ottla_system::datetime;
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Report, Section};
use std::process::ExitCode;
use std::rc::Rc;
use std::time::{Duration, UNIX_EPOCH};

/// The end of the command's help.
pub const TIERED_EXAMPLES: &str = "\
Examples:
  ottla tiered list --from s3://my-bucket/production
  ottla tiered verify --from s3://my-bucket/production
  ottla tiered recover --from s3://my-bucket/production --topic orders
  ottla tiered orphans --from s3://my-bucket/production";

/// A command of `ottla tiered`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum TieredCommand {
    /// List the partitions that have objects in a place, of all clusters. The command needs no cluster.
    #[command(after_help = "Example:\n  ottla tiered list --from s3://my-bucket/production")]
    List(Survey),
    /// Read all objects in a place, and name each missing or damaged one. The command needs no cluster.
    ///
    /// It exits with code 1 if it finds damage, or no object at all.
    #[command(after_help = "Example:\n  ottla tiered verify --from s3://my-bucket/production --topic orders")]
    Verify(Survey),
    /// Bring a topic of a lost cluster back from its objects, with the same offsets.
    ///
    /// The command never overwrites a topic, and never changes the objects. If it is interrupted, run it again. Records that were
    /// only on the brokers' disks stay lost, and a transaction that ended among them counts as aborted.
    #[command(after_help = "Examples:\n  ottla tiered recover --from s3://my-bucket/production --topic orders\n  \
        ottla tiered recover --from /mnt/tiers --topic orders --as orders-old --partitions 6 --config local.retention.ms=3600000")]
    Recover(Box<recover::Recover>),
    /// Show which objects the running cluster uses or has recovered, and delete those that a lost cluster has left behind.
    ///
    /// The command compares the records of the objects with those of the running cluster. With --delete, it exits with code 1 if
    /// objects of the chosen topics stay. It first watches the place, and deletes nothing if the lost cluster still runs.
    #[command(after_help = "Examples:\n  ottla tiered orphans --from s3://my-bucket/production\n  \
        ottla tiered orphans --from s3://my-bucket/production --lost-cluster 5f0c9a1e7b3d2c48 --delete")]
    Orphans(Box<orphans::Orphans>),
}

// The arguments of the commands that only read a place.
#[derive(Debug, Args)]
pub struct Survey {
    #[command(flatten)]
    source: Source,
    /// Take only the cluster with this birth number, which `ottla tiered list` shows.
    #[arg(long, value_name = "BIRTH")]
    cluster: Option<String>,
    #[command(flatten)]
    selection: Selection,
    #[command(flatten)]
    threads: Threads,
    #[command(flatten)]
    print: Print,
}

impl TieredCommand {
    /// Runs it.
    #[must_use]
    pub fn run(self) -> ExitCode {
        real::exit_code(self.perform())
    }

    /// The command for a simulator.
    #[doc(hidden)]
    pub fn machine(self, host: Rc<dyn Host>) -> Machine<'static> {
        Machine::of_command(host, self.perform())
    }

    async fn perform(self) -> Result<()> {
        match self {
            TieredCommand::List(command) => command.list().await,
            TieredCommand::Verify(command) => command.verify().await,
            TieredCommand::Recover(command) => command.run().await,
            TieredCommand::Orphans(command) => command.run().await,
        }
    }
}

impl Survey {
    async fn list(self) -> Result<()> {
        let store = self.source.open(PATIENCE)?;
        let folders = selected(&store, self.cluster.as_deref(), &self.selection).await?;
        let rows = self
            .threads
            .map(
                &folders,
                || (),
                async |(), folder| {
                    let mut segments = Segments::list(&store, folder).await?;
                    // The last upload may have no index yet.
                    for segment in segments.current.iter_mut().rev().take(2) {
                        segment.read_index(&store).await?;
                    }
                    let rows = segments.current.iter().flat_map(|segment| &segment.index).flat_map(|index| &index.rows);
                    let newest =
                        rows.filter_map(|(_, ms)| UNIX_EPOCH.checked_add(Duration::from_millis((*ms).try_into().ok()?))).max();
                    Ok((!segments.is_empty()).then(|| {
                        vec![
                            folder.cluster.as_str().into(),
                            folder.topic.as_str().into(),
                            i64::try_from(folder.generation).ok().into(),
                            folder.partition.into(),
                            segments.offsets().next().into(),
                            segments.offsets().next_back().into(),
                            i64::try_from(segments.bytes()).ok().into(),
                            newest.map(|time| datetime::format(time, "yyyy-MM-ddTHH:mm:ssZ")).into(),
                        ]
                    }))
                },
            )
            .await?;
        let columns = &["cluster", "topic", "generation", "partition", "first offset", "last offset", "bytes", "last timestamp"];
        let (mut section, mut report) = (Section::new("partitions", columns), Report::default());
        rows.into_iter().flatten().for_each(|row| section.row(row));
        report.add(section);
        host::report(&self.print, &report)
    }
}
