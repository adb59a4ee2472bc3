//! `kafka-server-stop`: stops the brokers on this machine.
//!
//! The tool stops a process only if it belongs to this user, runs the same executable, and was started as `ottla serve` or
//! `kafka-server-start`.

use super::{Call, KafkaTool};
use crate::cli::{Failed, print};
use crate::platform::processes_of_program;
use clap::Parser;
use std::ffi::OsString;
use std::process::ExitCode;

const EXAMPLES: &str = "\
The brokers hand over their leaderships and end within seconds; the command does not wait for them.

Example:
  ottla kafka-server-stop";

/// Stop all brokers that you started from this program on this machine.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ServerStop {}

impl KafkaTool for ServerStop {
    fn run(self) -> Result<ExitCode, Failed> {
        let processes = processes_of_program().map_err(|error| Failed(format!("The processes can't be listed: {error}.")))?;
        let mut count = 0;
        for broker in processes.iter().filter(|process| is_broker(&process.command_line)) {
            let shown: Vec<_> = broker.command_line.iter().map(|word| word.to_string_lossy()).collect();
            broker.terminate().map_err(|error| Failed(format!("Process {} can't be stopped: {error}.", broker.id())))?;
            print(&format!("Stopping process {}: {}\n", broker.id(), shown.join(" ")))?;
            count += 1;
        }
        if count == 0 { Err(Failed("No kafka server to stop".to_owned())) } else { Ok(ExitCode::SUCCESS) }
    }
}

fn is_broker(line: &[OsString]) -> bool {
    let call = Call::of(line.iter().cloned());
    call.map_or_else(|| line.get(1).is_some_and(|word| word == "serve"), |call| call.name == "kafka-server-start")
}

#[cfg(test)]
mod tests {
    use super::is_broker;

    #[test]
    fn brokers_are_known_by_their_command_line() {
        let is_broker = |line: &str| is_broker(&line.split(' ').map(Into::into).collect::<Vec<_>>());
        let brokers = ["/bin/ottla serve --config a", "bin/kafka-server-start.sh a", "ottla kafka-server-start a"];
        assert!(brokers.into_iter().all(is_broker));
        let others = ["ottla dev", "ottla topic create serve", "kafka-server-stop", "ottla", "kafka-topics serve"];
        assert!(!others.into_iter().any(is_broker));
    }
}
