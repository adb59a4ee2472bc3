//! `ottla sql replay`: asks the server to send a query's dead letters again.

use crate::connection::ServerOptions;
use crate::failure::Failure;
use serde_json::json;
use std::io::{self, Write};
use std::process::ExitCode;

const EXAMPLES: &str = "\
The server writes each dead letter once to the partition from which it came. A record that is still bad becomes a new dead letter.

Examples:
  ottla sql replay CSAS_PAID_ORDERS_1";

/// The command line of `ottla sql replay`.
#[derive(Debug, clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Replay {
    /// The id of the query, as SHOW QUERIES prints it.
    query_id: String,
    #[command(flatten)]
    server: ServerOptions,
}

impl Replay {
    /// Runs the command.
    pub fn run(self) -> ExitCode {
        self.replay().map_or_else(|failure| failure.report(), |()| ExitCode::SUCCESS)
    }

    fn replay(self) -> Result<(), Failure> {
        let answer = self.server.connect()?.post("/dead-letters/replay", &json!({ "queryId": self.query_id }))?;
        let count = &answer["replayed"];
        Ok(writeln!(io::stdout(), "Sent {count} dead letter{} again.", if count == 1 { "" } else { "s" })?)
    }
}
