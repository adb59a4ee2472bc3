//! [`Failure`]: the reasons why a command ends early, with their messages and exit codes.

use ottla_client::printable_lines;
use ottla_client::sql::SqlFailure;
use ottla_system::signals::Signal;
use std::io;
use std::process::ExitCode;

/// A failure. Its text is whole sentences.
#[derive(Debug)]
pub enum Failure {
    /// An option is wrong: exit code 2.
    Usage(String),
    /// A statement or its file is wrong: exit code 1.
    Statement(String),
    /// The server refuses a request, or does not answer: exit code 1.
    Server(SqlFailure),
    /// Standard output takes no more text: exit code 1.
    Output(io::Error),
    /// The user has pressed Ctrl-C.
    Interrupted,
}

impl Failure {
    /// Prints the message on standard error, and returns the exit code.
    pub fn report(&self) -> ExitCode {
        let (message, code) = match self {
            Failure::Usage(message) => (message.clone(), 2),
            Failure::Statement(message) => (message.clone(), 1),
            Failure::Server(failure) => (format!("{}{}", failure.message, hint(failure)), 1),
            // A shell gives this code to a program that SIGPIPE has ended.
            Failure::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => return ExitCode::from(141),
            Failure::Output(error) => (format!("The output can't be written: {error}."), 1),
            Failure::Interrupted => return Signal::Interrupt.exit_code().into(),
        };
        eprintln!("error: {}", printable_lines(message.trim_end()));
        ExitCode::from(code)
    }
}

fn hint(failure: &SqlFailure) -> &'static str {
    match failure.status {
        None if failure.message.contains("certificate") => "\nSet ssl.truststore.location in the file of --config-file.",
        None if failure.message.contains("refused") => {
            "\nStart one with `ottla dev` or `ottla sql serve`, or name another one with --server."
        }
        Some(401) => "\nLog in with --user and the environment variable OTTLA_SQL_PASSWORD.",
        Some(_) | None => "",
    }
}

impl From<SqlFailure> for Failure {
    fn from(failure: SqlFailure) -> Failure {
        Failure::Server(failure)
    }
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Failure {
        Failure::Output(error)
    }
}
