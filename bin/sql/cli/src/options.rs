//! [`ShellOptions`]: the options of `ottla sql` without a subcommand. They have the names of ksqlDB's CLI.

use crate::connection::ServerOptions;
use crate::failure::Failure;
use crate::output::Format;
use crate::script::Script;
use crate::session::Session;
use crate::shell;
use std::io::{IsTerminal, stdin};
use std::path::PathBuf;
use std::time::Duration;

/// The options.
#[derive(Debug, clap::Args)]
pub struct ShellOptions {
    /// The address of the SQL server, as with --server.
    #[arg(value_name = "URL", conflicts_with = "server", value_parser = address)]
    url: Option<String>,
    /// Run these statements, and exit.
    #[arg(short, long, value_name = "SQL", conflicts_with = "file", allow_hyphen_values = true)]
    execute: Option<String>,
    /// Run the statements of this file, and exit. The first one that fails ends the run. With -, read standard input.
    #[arg(short, long)]
    file: Option<PathBuf>,
    /// Define a variable, which statements use as ${NAME}. You can repeat this option.
    #[arg(short, long, value_name = "NAME=VALUE", value_parser = definition)]
    define: Vec<(String, String)>,
    /// The format of the results.
    #[arg(long, value_name = "FORMAT", value_enum, default_value_t, ignore_case = true)]
    output: Format,
    /// End each query after this many rows.
    #[arg(long, value_name = "ROWS", value_parser = clap::value_parser!(u64).range(1..))]
    query_row_limit: Option<u64>,
    /// End each query after this many milliseconds.
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u32).range(1..))]
    query_timeout: Option<u32>,
    #[command(flatten)]
    connection: ServerOptions,
}

impl ShellOptions {
    /// Runs the statements, or opens the shell if there are none and standard input is a terminal.
    pub fn run(mut self) -> Result<(), Failure> {
        self.connection.server = self.url.or(self.connection.server);
        let mut session = Session::new(self.connection.connect()?, self.output, self.define.into_iter().collect());
        session.row_limit = self.query_row_limit;
        session.query_timeout = self.query_timeout.map(|ms| Duration::from_millis(ms.into()));
        let script = match (self.execute, self.file) {
            (Some(text), _) => Script::typed(&text),
            (None, Some(path)) if path.as_os_str() != "-" => Script::from_file(&path)?,
            (None, None) if stdin().is_terminal() => return shell::run(session),
            (None, _) => Script::from_standard_input()?,
        };
        session.run(&script)
    }
}

/// A misspelt subcommand and a statement without `-e` arrive here, too.
fn address(text: &str) -> Result<String, &'static str> {
    let advice =
        "it is neither a command nor an address such as http://127.0.0.1:8088. Give statements with -e, and a file with -f";
    text.contains("://").then(|| text.to_owned()).ok_or(advice)
}

fn definition(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}
