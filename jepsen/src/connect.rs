//! `cargo jepsen connect`: runs `connectors.py`, which shares its servers with the lanes of Connect.

use crate::tool::Doing;
use crate::{Result, binary, fresh_seed, minutes};
use clap::Args;
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode};

/// The options.
#[derive(Args)]
pub struct Connect {
    /// Draw the faults from this number. The default is a new one.
    #[arg(long)]
    seed: Option<u64>,
    /// Minutes of faults.
    #[arg(long, default_value_t = 2.0, value_parser = minutes)]
    minutes: f64,
}

impl Connect {
    /// The script replaces this process.
    pub fn run(&self) -> Result<ExitCode> {
        let mut script = Command::new("python3");
        script.arg("-B").arg(binary::root().join("jepsen/connectors.py")).env("OTTLA", binary::real()?);
        script.args([format!("--seed={}", self.seed.unwrap_or_else(fresh_seed)), format!("--minutes={}", self.minutes)]);
        Err(script.exec()).doing("run python3")
    }
}
