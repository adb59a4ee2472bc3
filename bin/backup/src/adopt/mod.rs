//! `ottla adopt`: follows a running Kafka, the *source*, until its clients can move. It sends the source only requests that read.
//!
//! All state is in Ottla: the setting `ottla.import` of a copy names the id of its original and the source's address, and the end of
//! a partition says where to continue.

mod acl_rules;
mod acls;
mod compare;
mod copier;
mod dry_run;
mod finish;
mod follow;
mod offsets;
mod standby;
mod status;
mod survey;
mod unmarked;

use self::survey::Options;
use crate::error::Result;
use crate::host::{Host, Machine};
use crate::real;
use crate::target::Replication;
use clap::{Args, Subcommand};
use ottla_tools::cli::Print;
use std::process::ExitCode;
use std::rc::Rc;

/// The end of the command's help.
pub const ADOPT_EXAMPLES: &str = "\
Examples:
  ottla adopt --from localhost:19092 --dry-run
  ottla adopt --from localhost:19092
  ottla adopt --from localhost:19092 --standby
  ottla adopt status
  ottla adopt verify
  ottla adopt finish";

/// The arguments of `ottla adopt`.
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Adopt {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    options: Options,
    /// Change nothing. List the topics that would come along, and all that can't.
    #[arg(long)]
    dry_run: bool,
    /// Keep this cluster ready for `ottla adopt promote`, with whole transactions. The source may be an Ottla. Its users then
    /// come along, and its commits pause for a moment in each checkpoint.
    #[arg(long)]
    standby: bool,
    #[command(flatten)]
    replication: Replication,
    #[command(flatten)]
    print: Print,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show how far each partition is behind its source. The command fails if a partition has stopped, or if Ottla has another
    /// topic under the name of one.
    #[command(after_help = "Example:\n  ottla adopt status")]
    Status {
        #[command(flatten)]
        options: Options,
        #[command(flatten)]
        print: Print,
    },
    /// Read all copied records from both clusters, and compare them. The command also fails if a topic or a partition has no copy.
    #[command(after_help = "Example:\n  ottla adopt verify --topic orders")]
    Verify(Options),
    /// Copy the rest, and open the topics for producers. Stop the source's clients first.
    #[command(after_help = "Example:\n  ottla adopt finish")]
    Finish(finish::Finish),
    /// Open the topics of a standby whose source is lost, and name the missing records.
    #[command(after_help = "Example:\n  ottla adopt promote")]
    Promote(standby::Promote),
    /// After a promotion, write the records that only the old site has to files. --from names the promoted cluster, and
    /// --bootstrap-server the old site.
    #[command(after_help = "Example:\n  ottla adopt save --from localhost:19092 --to lost-records")]
    Save(standby::Save),
}

impl Adopt {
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
        match self.command {
            None if self.options.from.is_empty() => Err("name the Kafka cluster with --from HOST:PORT".into()),
            None if self.dry_run => dry_run::run(&self.options, &self.print).await,
            None => follow::run(&self.options, self.replication, self.standby).await,
            Some(Command::Status { options, print }) => status::show(options, &print).await,
            Some(Command::Verify(options)) => status::verify(&options.with_source().await?).await,
            Some(Command::Finish(command)) => command.run().await,
            Some(Command::Promote(command)) => command.run().await,
            Some(Command::Save(command)) => command.run().await,
        }
    }
}
