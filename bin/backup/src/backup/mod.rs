//! `ottla backup`: its commands, and the three that need no cluster.

mod away;
mod copy;
mod create;
pub(crate) mod cut;
mod deletion;
mod import;
pub(crate) mod job;
mod keep;
mod lock;
mod manifest;
mod misread;
mod owner;
pub(crate) mod queries;
pub(crate) mod repository;
mod restore;

use self::repository::{PATIENCE, Source};
use crate::error::Result;
use crate::host::{self, Host, Machine, say};
use crate::parallel::Threads;
use crate::progress::{Progress, size, warn};
use crate::real;
use clap::{Args, Subcommand};
use ottla_store::StoreError;
use ottla_tools::cli::Print;
use ottla_tools::cli::output::{Report, Section};
use std::process::ExitCode;
use std::rc::Rc;

/// The end of the command's help.
pub const BACKUP_EXAMPLES: &str = "\
Examples:
  ottla backup create --to /mnt/backups
  ottla backup list --from /mnt/backups
  ottla backup verify --from /mnt/backups
  ottla backup restore --from /mnt/backups --topic orders --as orders-restored";

/// A command of `ottla backup`.
#[derive(Debug, Subcommand)]
#[non_exhaustive]
pub enum BackupCommand {
    /// Back up a running cluster. The command writes only records that the place does not have yet, and prints the backup's id.
    #[command(after_help = "Example:\n  ottla backup create --to /mnt/backups")]
    Create(create::Create),
    /// List the backups in a place, oldest first.
    #[command(after_help = "Example:\n  ottla backup list --from /mnt/backups")]
    List(List),
    /// Read a whole backup, and name each missing or damaged object.
    #[command(after_help = "Example:\n  ottla backup verify --from /mnt/backups")]
    Verify(Verify),
    /// Restore a cluster or some topics. The command never overwrites a topic. If it is interrupted, run it again.
    #[command(after_help = "Example:\n  ottla backup restore --from /mnt/backups")]
    Restore(restore::Restore),
    /// Delete a backup, and the objects that no other backup needs.
    #[command(after_help = "Example:\n  ottla backup delete --from /mnt/backups --backup 20261229-020000-000")]
    Delete(Delete),
}

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    source: Source,
    #[command(flatten)]
    print: Print,
}

#[derive(Debug, Args)]
pub struct Verify {
    #[command(flatten)]
    source: Source,
    /// The id of the backup. The default is the newest one.
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    #[command(flatten)]
    threads: Threads,
}

#[derive(Debug, Args)]
pub struct Delete {
    #[command(flatten)]
    source: Source,
    /// The id of the backup.
    #[arg(long, value_name = "ID")]
    backup: String,
}

impl BackupCommand {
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
            BackupCommand::Create(command) => command.run().await,
            BackupCommand::List(command) => command.run().await,
            BackupCommand::Verify(command) => command.run().await,
            BackupCommand::Restore(command) => command.run().await,
            BackupCommand::Delete(command) => command.run().await,
        }
    }
}

impl List {
    async fn run(self) -> Result<()> {
        let repository = self.source.open(PATIENCE)?;
        let (mut section, mut outcome) =
            (Section::new("backups", &["id", "cluster", "topics", "groups", "users", "bytes", "owner", "partial"]), Ok(()));
        for id in repository.ids().await? {
            match repository.read(&id).await {
                Ok(it) => {
                    if !it.gaps().is_empty() {
                        warn(format!("backup {id} has gaps; `ottla backup verify --backup {id}` names them"));
                    }
                    let bytes = i64::try_from(it.bytes()).ok().into();
                    section.row(vec![
                        id.into(),
                        it.cluster.into(),
                        it.topics.len().into(),
                        it.groups.len().into(),
                        it.users.len().into(),
                        bytes,
                        it.owner.into(),
                        it.is_partial.into(),
                    ]);
                }
                Err(error) => std::mem::replace(&mut outcome, Err(error)).unwrap_or_else(|earlier| say!("error: {earlier}")),
            }
        }
        let mut report = Report::default();
        report.add(section);
        host::report(&self.print, &report)?;
        outcome
    }
}

impl Verify {
    async fn run(self) -> Result<()> {
        let repository = self.source.open(PATIENCE)?;
        let ids = repository.ids().await?;
        let id = repository.choose(&ids, self.backup.as_deref())?;
        if self.backup.is_none() {
            repository.doubt(&ids).await?.into_iter().for_each(warn);
        }
        let (manifest, progress) = (repository.read(&id).await?, Progress::new("verified"));
        let objects: Vec<_> = manifest.objects().collect();
        progress.expect(manifest.bytes());
        let verdicts = self
            .threads
            .map(
                &objects,
                || (),
                async |(), (folder, object)| {
                    let outcome = repository.batches(folder, object).await;
                    progress.advance(object.length, object.length);
                    match outcome {
                        Err(error @ StoreError::Failed(_)) => Err(error.into()),
                        outcome => Ok(outcome.inspect_err(|error| say!("error: {error}")).is_ok()),
                    }
                },
            )
            .await?;
        let gaps = manifest.gaps();
        print_gaps(&gaps);
        match verdicts.iter().filter(|is_whole| !**is_whole).count() {
            0 if !gaps.is_empty() => Err(format!("backup {id} has {} gap(s); its objects are whole", gaps.len()).into()),
            0 => host::print(&format!("Backup {id} is whole: {} objects, {}.\n", objects.len(), size(manifest.bytes()))),
            bad => Err(format!(
                "backup {id} has {bad} missing or damaged object(s); `ottla backup create --full` makes a backup without them"
            )
            .into()),
        }
    }
}

impl Delete {
    async fn run(self) -> Result<()> {
        let repository = self.source.open(PATIENCE)?;
        let id = repository.choose(&repository.ids().await?, Some(&self.backup))?;
        repository.locked("`ottla backup delete`", async |repository| repository.delete(&[id]).await).await
    }
}

fn print_gaps(gaps: &[String]) {
    gaps.iter().for_each(|gap| say!("error: {}", ottla_client::printable(gap)));
}
