//! [`Fault`]: what is wrong with one record. [`Tolerance`]: whether the task goes on after it.

use crate::limits::REASON_BYTES_MAX;
use crate::{Error, Io, Level, Result};
use ottla_client_core::printable;
use ottla_connect_data::Settings;
use std::cell::Cell;
use std::fmt::Display;
use std::time::Duration;

/// Without `errors.log.enable`, one skipped record in this time gets a warning.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

#[derive(Clone, Debug)]
pub(crate) struct Fault {
    /// Connect's name of the step, such as `VALUE_CONVERTER`.
    pub(crate) stage: &'static str,
    pub(crate) class: &'static str,
    pub(crate) reason: String,
}

impl Fault {
    pub(crate) fn new(stage: &'static str, class: &'static str, reason: &dyn Display) -> Fault {
        let reason = reason.to_string();
        Fault { stage, class, reason: printable(&reason[..reason.floor_char_boundary(REASON_BYTES_MAX)]) }
    }

    /// The end of a task that tolerates no bad record.
    pub(crate) fn stop(&self, record: &str, remedy: &str) -> Error {
        Error::Fatal(format!("{}; {remedy}", self.describe(record)))
    }

    fn describe(&self, record: &str) -> String {
        format!("{} is bad ({}): {}", printable(record), self.stage, self.reason.trim_end_matches('.'))
    }
}

pub(crate) struct Tolerance {
    pub(crate) skips: bool,
    logs_each: bool,
    quiet_until: Cell<Duration>,
}

impl Tolerance {
    pub(crate) fn read(settings: &mut Settings) -> Tolerance {
        if settings.boolean("errors.log.include.messages", false) {
            settings
                .warn("errors.log.include.messages", "The log names the place of a bad record, but does not print the record.");
        }
        for name in ["errors.retry.timeout", "errors.retry.delay.max.ms"] {
            if settings.optional(name).is_some() {
                settings.warn(name, "This setting has no effect here: an outage is retried for ever.");
            }
        }
        Tolerance {
            skips: settings.choice("errors.tolerance", &[("none", false), ("all", true)]),
            logs_each: settings.boolean("errors.log.enable", false),
            quiet_until: Cell::default(),
        }
    }

    /// Logs a record that the task skips, or fails if it must not.
    pub(crate) fn judge(&self, io: &Io, fault: &Fault, record: &str, remedy: &str) -> Result<()> {
        if !self.skips {
            return Err(fault.stop(record, remedy));
        }
        let line = format!("skipped: {}", fault.describe(record));
        if io.now() >= self.quiet_until.get() {
            self.quiet_until.set(io.now() + WARNING_INTERVAL);
            io.warn(&line);
        } else if self.logs_each {
            io.log(Level::Warning, &line);
        }
        Ok(())
    }
}
