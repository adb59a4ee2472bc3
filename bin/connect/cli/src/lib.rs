//! The command `ottla connect`. All but `serve` and `replay` also work with Apache's workers.

#![doc(hidden)]
#![forbid(unsafe_code)]

mod changes;
mod connection;
mod file;
mod serve;
mod views;

use clap::{Args, Subcommand};
use connection::WorkerOptions;
use ottla_client::printable_lines;
use ottla_tools::cli::{Failed, Print};
use std::path::PathBuf;
use std::process::ExitCode;

pub const EXAMPLES: &str = "\
Examples:
  ottla connect plugins
  ottla connect create lines.json
  ottla connect list";

/// The command line of `ottla connect`.
#[derive(Debug, Args)]
pub struct Connect {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    worker: WorkerOptions,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Run a worker, which runs the connectors and has Kafka Connect's REST API.
    #[command(after_help = serve::EXAMPLES)]
    Serve(serve::Serve),
    /// List the classes of connectors, converters and transforms.
    #[command(after_help = "Example:\n  ottla connect plugins")]
    Plugins(Print),
    /// Check connectors against their databases and the ACLs, and create nothing.
    #[command(after_help = "Example:\n  ottla connect validate lines.json")]
    Validate(Files),
    /// Create connectors, and wait until they have started.
    #[command(after_help = "Example:\n  ottla connect create lines.json")]
    Create(Files),
    /// Replace the settings of connectors, and create those that don't exist.
    #[command(after_help = "Example:\n  ottla connect update lines.json")]
    Update(Files),
    /// List the connectors with their state and lag.
    #[command(after_help = "Example:\n  ottla connect list")]
    List(Print),
    /// Show a connector's state, problems, topics and settings.
    #[command(alias = "status", after_help = "Example:\n  ottla connect describe lines")]
    Describe {
        #[command(flatten)]
        connector: Named,
        #[command(flatten)]
        print: Print,
    },
    /// Pause a connector.
    #[command(after_help = "Example:\n  ottla connect pause lines")]
    Pause(Named),
    /// Stop a connector, so that you can change its offsets.
    #[command(after_help = "Example:\n  ottla connect stop lines")]
    Stop(Named),
    /// Let a paused or stopped connector go on.
    #[command(after_help = "Example:\n  ottla connect resume lines")]
    Resume(Named),
    /// Start a connector again at its offsets, such as after a failure.
    #[command(after_help = "Example:\n  ottla connect restart lines")]
    Restart(Named),
    /// Print a connector's offsets as JSON, or change those of a stopped one.
    #[command(after_help = "Example:\n  ottla connect offsets lines")]
    Offsets {
        #[command(flatten)]
        connector: Named,
        /// Take new offsets from this file, in the form that the command prints. With -, read standard input.
        #[arg(long, value_name = "FILE")]
        set: Option<PathBuf>,
    },
    /// Forget a connector's offsets, so that it copies everything again.
    #[command(after_help = "Example:\n  ottla connect reset lines --yes")]
    Reset {
        #[command(flatten)]
        connector: Named,
        /// Do it. Without this option, the command only tells the consequences.
        #[arg(long)]
        yes: bool,
    },
    /// Deliver a sink's dead letters again. An old record can then replace a newer one with the same key.
    #[command(after_help = "Example:\n  ottla connect replay search")]
    Replay(Named),
    /// Delete a connector. Its topics and its offsets stay.
    #[command(after_help = "Example:\n  ottla connect delete lines")]
    Delete(Named),
}

#[derive(Debug, Args)]
struct Named {
    /// The connector's name.
    name: String,
}

#[derive(Debug, Args)]
struct Files {
    /// A file for each connector: JSON as for the REST API, or properties. With -, read standard input.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
}

impl Connect {
    pub fn run(self) -> ExitCode {
        let Err(Failed(reason)) = self.execute() else { return ExitCode::SUCCESS };
        eprintln!("error: {}", printable_lines(&reason));
        ExitCode::FAILURE
    }

    fn execute(self) -> Result<(), Failed> {
        let worker = || self.worker.connect();
        match self.command {
            Command::Serve(_) if self.worker != WorkerOptions::default() => Err(Failed(
                "A worker takes its login from its own file, and its address from --listen: ottla connect serve FILE".to_owned(),
            )),
            Command::Serve(serve) => serve.run().map_err(|reason| Failed(format!("{}.", reason.trim_end_matches('.')))),
            Command::Plugins(print) => print.report(&views::plugins(&worker()?)?),
            Command::Validate(Files { files }) => changes::validate(&file::read_all(&files)?, &worker()?),
            Command::Create(Files { files }) => changes::create(&file::read_all(&files)?, &worker()?),
            Command::Update(Files { files }) => changes::update(&file::read_all(&files)?, &worker()?),
            Command::List(print) => print.report(&views::list(&worker()?)?),
            Command::Describe { connector, print } => print.report(&views::describe(&worker()?, &connector.name)?),
            Command::Pause(Named { name }) => changes::halt(&worker()?, &name, "pause", "PAUSED"),
            Command::Stop(Named { name }) => changes::halt(&worker()?, &name, "stop", "STOPPED"),
            Command::Resume(Named { name }) => changes::resume(&worker()?, &name),
            Command::Restart(Named { name }) => changes::restart(&worker()?, &name),
            Command::Offsets { connector, set } => changes::offsets(&worker()?, &connector.name, set.as_deref()),
            Command::Reset { connector, yes } => changes::reset(&worker()?, &connector.name, yes),
            Command::Replay(Named { name }) => changes::replay(&worker()?, &name),
            Command::Delete(Named { name }) => changes::delete(&worker()?, &name),
        }
    }
}
