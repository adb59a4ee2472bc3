//! `ottla sql replay`: asks the server to send a query's dead letters again.

use crate::connection::ServerOptions;
use crate::failure::Failure;
use serde_json::json;
use std::io::{self, Write};
use std::process::ExitCode;

const EXAMPLES: &str = "\
The query processes each dead letter once, and the input topics stay as they are. A record that is still bad becomes a new dead letter.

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
        writeln!(io::stdout(), "Sent {count} dead letter{} again.", if count == 1 { "" } else { "s" })?;
        if let Some(skipped @ 1..) = answer["skipped"].as_u64() {
            writeln!(io::stdout(), "Skipped {skipped}: the query has had the record, or it may not be a table's newest row.")?;
        }
        Ok(())
    }
}
