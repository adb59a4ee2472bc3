//! The command `ottla sql`: the shell, scripts, and tests without a broker.

#![forbid(unsafe_code)]

mod background;
mod completion;
mod connection;
mod directive;
mod entity;
mod failure;
mod limits;
mod options;
mod output;
mod replay;
mod script;
mod serve;
mod session;
mod shell;
mod table;

use std::process::ExitCode;

/// The end of the help text of `ottla sql`.
pub const EXAMPLES: &str = "\
Examples:
  ottla sql -e 'SHOW TOPICS;'                       # without -e, it opens the shell
  echo 'SHOW STREAMS;' | ottla sql --output json";

/// The command line of `ottla sql`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Sql {
    #[command(subcommand)]
    command: Option<Command>,
    #[command(flatten)]
    shell: options::ShellOptions,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Run a SQL server.
    Serve(serve::Serve),
    /// Send a query's dead letters again.
    Replay(replay::Replay),
    /// Test statements without a broker.
    #[command(after_help = "Examples:\n  ottla sql test tests.sql")]
    Test(ottla_sql_tester::Arguments),
}

impl Sql {
    /// Runs the command.
    pub fn run(self) -> ExitCode {
        let Some(command) = self.command else {
            return self.shell.run().map_or_else(|failure| failure.report(), |()| ExitCode::SUCCESS);
        };
        match command {
            Command::Serve(serve) => serve.run(),
            Command::Replay(replay) => replay.run(),
            Command::Test(arguments) => match ottla_sql_tester::run(&arguments, &mut std::io::stdout()) {
                Ok(true) => ExitCode::SUCCESS,
                Ok(false) => ExitCode::FAILURE,
                Err(reason) => failure::Failure::Usage(reason).report(),
            },
        }
    }
}
