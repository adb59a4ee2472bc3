//! `ottla sql test` as a program of its own, which builds in seconds after a change to the language or the engine.

use clap::Parser;
use std::process::ExitCode;

#[derive(Parser)]
struct Command {
    #[command(flatten)]
    arguments: ottla_sql_tester::Arguments,
}

fn main() -> ExitCode {
    match ottla_sql_tester::run(&Command::parse().arguments, &mut std::io::stdout()) {
        Ok(has_passed) => u8::from(!has_passed).into(),
        Err(reason) => {
            eprintln!("{reason}");
            2.into()
        }
    }
}
