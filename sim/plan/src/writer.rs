//! Writes a plan (the description of a test run) as text. Reading this text gives the same plan, if the plan is sorted.

use crate::statement::Statement;
use crate::{Fault, Plan, VERSION, time};
use std::fmt;

impl Fault {
    /// Its line. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        format!("at {} {}", time::write(self.at), self.kind.write(first_id))
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let first_id = self.first_id();
        writeln!(f, "ottla-plan {VERSION}")?;
        for comment in self.comments.iter().flat_map(|comment| comment.split('\n')) {
            writeln!(f, "{}", format!("# {comment}").trim_end())?;
        }
        if let Some(bug) = self.bug {
            writeln!(f, "bug {bug}")?;
        }
        if let Some(check) = &self.breaks {
            writeln!(f, "breaks {check}")?;
        }
        writeln!(f, "seed {}", self.seed)?;
        for (setting, value) in &self.settings {
            writeln!(f, "set {} {}", setting.row().name, setting.write(*value))?;
        }
        for (name, value) in &self.configs {
            writeln!(f, "config {name} {value}")?;
        }
        for topic in &self.topics {
            writeln!(f, "{}", topic.write())?;
        }
        for client in &self.clients {
            writeln!(f, "{}", client.write(first_id))?;
        }
        let mut faults = self.faults.iter().peekable();
        for operation in &self.operations {
            while let Some(fault) = faults.next_if(|fault| fault.at <= operation.at) {
                writeln!(f, "{}", fault.write(first_id))?;
            }
            writeln!(f, "{}", operation.write(first_id))?;
        }
        for fault in faults {
            writeln!(f, "{}", fault.write(first_id))?;
        }
        writeln!(f, "heal {}", time::write(self.heal_at))
    }
}
