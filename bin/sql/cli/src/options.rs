//! [`ShellOptions`]: the options of `ottla sql` without a subcommand.

use crate::connection::ServerOptions;
use crate::failure::Failure;

/// The options.
#[derive(Debug, clap::Args)]
pub struct ShellOptions {
    /// Run these statements, and exit.
    #[arg(short, long, value_name = "SQL")]
    execute: Option<String>,
    #[command(flatten)]
    server: ServerOptions,
}

impl ShellOptions {
    /// Runs the statements.
    pub fn run(self) -> Result<(), Failure> {
        println!("{}", self.server.connect()?.post("/ksql", &serde_json::json!({ "ksql": self.execute }))?);
        Ok(())
    }
}
