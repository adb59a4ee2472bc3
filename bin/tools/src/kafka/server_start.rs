//! `kafka-server-start`: runs a broker, in the foreground or in the background. It is `ottla serve` with other options.

use crate::cli::{Failed, key_and_value, print};
use clap::{ArgMatches, FromArgMatches, Parser};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

const EXAMPLES: &str = "\
With -daemon, the broker writes its log to logs/kafkaServer.out; the variable LOG_DIR names another folder.

Examples:
  ottla kafka-server-start server.properties
  ottla kafka-server-start -daemon server.properties --override log.retention.ms=86400000";

/// How long the tool waits until a broker in the background is ready. With a large log, the broker may take longer.
const READY_MAX: Duration = Duration::from_secs(5);

/// Parts of the sentences with which a broker says that clients can connect, on standard output and in its log.
const READY: [&str; 2] = [" is ready: ", "ready: the broker accepts connections"];

/// Run a broker.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct ServerStart {
    /// Run the broker in the background. Kafka writes this option with one dash.
    #[arg(long)]
    daemon: bool,
    /// The broker's configuration.
    #[arg(value_name = "FILE")]
    config: PathBuf,
    /// Override a setting. Repeat the option for more settings.
    #[arg(long = "override", value_name = "KEY=VALUE", value_parser = key_and_value)]
    overrides: Vec<(String, String)>,
}

/// Runs a broker in this process, with a configuration file and overrides.
pub type Serve = fn(PathBuf, Vec<(String, String)>) -> ExitCode;

pub(super) fn run(matches: &ArgMatches, serve: Serve) -> Result<ExitCode, Failed> {
    let tool = ServerStart::from_arg_matches(matches).expect("the matches are of this command");
    if tool.daemon { tool.start() } else { Ok(serve(tool.config, tool.overrides)) }
}

impl ServerStart {
    fn start(self) -> Result<ExitCode, Failed> {
        let folder = std::env::var_os("LOG_DIR").map_or_else(|| PathBuf::from("logs"), PathBuf::from);
        let path = folder.join("kafkaServer.out");
        let failed = |error: std::io::Error| Failed(format!("{} can't be written: {error}.", path.display()));
        std::fs::create_dir_all(&folder).map_err(failed)?;
        let log = File::options().create(true).append(true).open(&path).map_err(failed)?;
        let start = log.metadata().map_err(failed)?.len();
        let program =
            crate::platform::program().map_err(|error| Failed(format!("The program does not find its own file: {error}.")))?;
        let mut command = Command::new(program);
        command.arg("serve").arg("--config").arg(&self.config);
        for (name, value) in &self.overrides {
            command.arg("--set").arg(format!("{name}={value}"));
        }
        // In a process group of its own, the broker does not receive the signals of this terminal.
        command.stdin(Stdio::null()).stdout(log.try_clone().map_err(failed)?).stderr(log).process_group(0);
        let mut broker = command.spawn().map_err(|error| Failed(format!("The broker can't be started: {error}.")))?;
        let end = Instant::now() + READY_MAX;
        let is_ready = || READY.iter().any(|sentence| written(&path, start).contains(sentence));
        while Instant::now() < end && !is_ready() {
            if broker.try_wait().is_ok_and(|status| status.is_some()) {
                return Err(Failed(format!("The broker ended:\n{}", written(&path, start).trim_end())));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        print(&format!("The broker runs in the background: process {}, log {}.\n", broker.id(), path.display()))?;
        Ok(ExitCode::SUCCESS)
    }
}

/// The log from this byte on.
fn written(path: &Path, start: u64) -> String {
    let read = || {
        let mut file = File::open(path)?;
        file.seek(SeekFrom::Start(start))?;
        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes).map(|_| bytes)
    };
    String::from_utf8_lossy(&read().unwrap_or_default()).into_owned()
}
