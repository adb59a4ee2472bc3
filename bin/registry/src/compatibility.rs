//! Compares a new schema with the versions of a subject, as the subject's compatibility level demands.
//!
//! The formats compare two schemas. This file chooses the versions and the directions, and words the reasons.

use crate::config::Config;
use crate::registry::Version;
use crate::{Code, Error, Registry, Schema, Subject};
use ottla_formats::{Budget, Comparison, Fault, Parsed};

impl Registry {
    /// The versions that a new version of the subject must fit, the latest first.
    pub(crate) fn predecessors(&self, subject: &Subject, schema: &Schema, config: &Config) -> Vec<(i32, &Version)> {
        let group = |schema: &Schema| config.group().map(|name| schema.metadata["properties"][name].clone());
        let ours = group(schema).filter(|group| !group.is_null());
        let in_group = self.live(subject).rev().filter(|(_, version)| ours.is_none() || group(&version.stored.schema) == ours);
        in_group.take(if config.level().is_transitive { usize::MAX } else { 1 }).collect()
    }

    /// The reasons why `new` does not fit these versions; none if it does. They are about the first version that does not fit.
    pub(crate) fn incompatibilities(
        &self,
        subject: &Subject,
        new: &Parsed,
        versions: &[(i32, &Version)],
        budget: &mut Budget,
    ) -> Result<Vec<String>, Error> {
        let config = self.config(subject);
        let (level, is_lenient) = (config.level(), config.is_lenient());
        for (number, version) in versions.iter().filter(|_| level.is_backward || level.is_forward) {
            let failed = |error: Error| {
                let reason = error.message.strip_prefix("Invalid schema: ").unwrap_or(&error.message);
                let advice = "Delete old versions, or choose a compatibility level that checks fewer of them.";
                Error::new(
                    Code::InvalidSchema,
                    format!("The registry can't compare the schema with version {number}: {reason} {advice}"),
                )
            };
            let old = self.parse(&version.stored.schema, &subject.context, budget).map_err(failed)?;
            let directions = [
                (
                    level.is_backward,
                    new,
                    &old,
                    Comparison::BACKWARD,
                    format!("The new schema can't read records of version {number}"),
                ),
                (
                    level.is_forward,
                    &old,
                    new,
                    Comparison::FORWARD,
                    format!("Version {number} can't read records of the new schema"),
                ),
            ];
            let mut reasons = Vec::new();
            for (_, reader, writer, comparison, verdict) in directions.into_iter().filter(|(is_checked, ..)| *is_checked) {
                let faults =
                    reader.faults(writer, Comparison { is_lenient, ..comparison }, budget).map_err(|it| failed(it.into()))?;
                if !faults.is_empty() {
                    reasons.push(format!("{verdict}, but the level {} requires that.", level.name));
                    reasons.extend(
                        faults.iter().map(|Fault { kind, path, description }| format!("{description} ({kind} at {path})")),
                    );
                }
            }
            if !reasons.is_empty() {
                return Ok(reasons);
            }
        }
        Ok(Vec::new())
    }
}
