//! The interactive shell: the prompt, the history and the shell's own commands. `rustyline` edits the lines.

use crate::background::Interrupt;
use crate::completion::{LOOKUP, Names};
use crate::failure::Failure;
use crate::limits::{HISTORY_MAX, LOOKUP_MAX};
use crate::output::print;
use crate::script::{Script, is_exit};
use crate::session::Session;
use ottla_client::sql::SqlClient;
use ottla_client::{printable, printable_lines};
use ottla_sql_language::hide_secrets;
use rustyline::completion::Completer;
use rustyline::error::ReadlineError;
use rustyline::highlight::Highlighter;
use rustyline::hint::Hinter;
use rustyline::history::DefaultHistory;
use rustyline::validate::{ValidationContext, ValidationResult, Validator};
use rustyline::{CompletionType, Config, Context, Editor, Helper};
use serde_json::json;
use std::cell::OnceCell;
use std::io;

/// The file of the history, in the user's home folder.
const HISTORY_FILE: &str = ".ottla_sql_history";
const HELP: &str = "\
End each statement with a semicolon. `ottla docs sql` has a tutorial.

  SHOW TOPICS;  SHOW STREAMS;  SHOW TABLES;  SHOW QUERIES;  SHOW FUNCTIONS;  SHOW CONNECTORS;
  DESCRIBE name;                          the columns of a stream or table
  SELECT * FROM name EMIT CHANGES;        live rows, until you press Ctrl-C
  SET 'auto.offset.reset' = 'earliest';   queries also read older records
  RUN SCRIPT 'file.sql';                  the statements of a file
  SPOOL 'file';  SPOOL OFF;               a copy of the output
  SET CLI COLUMN-WIDTH 20;  SET CLI WRAP OFF;

Commands: help, history, clear, server, output json, output tabular, exit.
Keys: Tab completes, Up and Ctrl-R search the history, Ctrl-D exits.
";

type LineEditor = Editor<Assistant, DefaultHistory>;

/// A command that only the prompt takes. It needs no semicolon.
enum Command {
    Help,
    History,
    Clear,
    Server,
}

/// Completes names, and tells the editor whether Enter ends the input.
struct Assistant {
    client: SqlClient,
    /// The first Tab at a prompt fetches them.
    names: OnceCell<Names>,
}

/// Reads and runs statements until the user exits.
pub fn run(mut session: Session) -> Result<(), Failure> {
    print_server(&session.connection.0)?;
    print("End each statement with a semicolon. Type help for more, and exit to leave.\n")?;
    session.interrupt = Interrupt::watch().map_err(io::Error::other)?;
    let config = Config::builder().completion_type(CompletionType::List).history_ignore_space(true).max_history_size(HISTORY_MAX);
    let mut editor = config.and_then(|config| LineEditor::with_config(config.build())).map_err(io::Error::other)?;
    let history = std::env::home_dir().map(|home| home.join(HISTORY_FILE));
    // The shell also works without this file, as in a read-only container.
    let _ = history.as_ref().map(|path| editor.load_history(path));
    loop {
        editor.set_helper(Some(Assistant { client: session.connection.0.clone(), names: OnceCell::new() }));
        let input = match editor.readline("sql> ") {
            Ok(input) if !is_exit(&input) => input,
            Ok(_) | Err(ReadlineError::Eof) => return Ok(()),
            Err(ReadlineError::Interrupted) => continue,
            Err(error) => return Err(Failure::Statement(format!("The terminal can't be read: {error}."))),
        };
        if hide_secrets(&input) == input {
            let _ = editor.add_history_entry(&input);
        }
        let _ = history.as_ref().map(|path| editor.append_history(path));
        // A second Ctrl-C for the last statement must not end this one.
        session.interrupt.take();
        if let Err(failure) = run_input(&input, &mut session, &mut editor) {
            let _ = failure.report();
        }
    }
}

fn run_input(input: &str, session: &mut Session, editor: &mut LineEditor) -> Result<(), Failure> {
    match Command::parse(input) {
        None => session.run(&Script::typed(input))?,
        Some(Command::Help) => print(HELP)?,
        Some(Command::History) => editor.history().iter().try_for_each(|entry| print(&(printable_lines(entry) + "\n")))?,
        Some(Command::Clear) => editor.clear_screen().map_err(io::Error::other)?,
        Some(Command::Server) => print_server(&session.connection.0)?,
    }
    Ok(())
}

fn print_server(client: &SqlClient) -> Result<(), Failure> {
    let info = client.get("/info", LOOKUP_MAX)?;
    let fact = |name: &str| printable(info["KsqlServerInfo"][name].as_str().unwrap_or("unknown"));
    Ok(print(&format!("SQL server {}, version {}, service {}\n", client.url(), fact("version"), fact("ksqlServiceId")))?)
}

impl Command {
    fn parse(input: &str) -> Option<Command> {
        let input = input.trim().trim_end_matches(';').to_lowercase();
        match Vec::from_iter(input.split_whitespace())[..] {
            ["help" | "?"] => Some(Command::Help),
            ["history"] => Some(Command::History),
            ["clear"] => Some(Command::Clear),
            ["server" | "version"] => Some(Command::Server),
            _ => None,
        }
    }
}

impl Completer for Assistant {
    type Candidate = String;

    fn complete(&self, text: &str, cursor: usize, _: &Context<'_>) -> rustyline::Result<(usize, Vec<String>)> {
        let fetch = || Names::new(&self.client.post("/ksql", &json!({ "ksql": LOOKUP }), LOOKUP_MAX).unwrap_or_default());
        Ok(self.names.get_or_init(fetch).complete(text, cursor))
    }
}

impl Validator for Assistant {
    fn validate(&self, context: &mut ValidationContext<'_>) -> rustyline::Result<ValidationResult> {
        let input = context.input();
        let is_whole = !Script::typed(input).is_open() || Command::parse(input).is_some();
        Ok(if is_whole { ValidationResult::Valid(None) } else { ValidationResult::Incomplete })
    }
}

impl Hinter for Assistant {
    type Hint = String;
}

impl Highlighter for Assistant {}

impl Helper for Assistant {}
