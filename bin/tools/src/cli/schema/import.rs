//! `ottla schema import`: copies another registry, the *source*, into this one, the *target*, with the same ids and versions.
//!
//! The steps: read and compare both, register the missing versions, soft-delete those that the source has deleted, copy the
//! settings. Each step skips what the target has, so a second run continues the first. The command writes nothing to the source.
//!
//! Only one subject at a time is in the mode IMPORT. It gets its old mode back also after a failure or Ctrl-C. If the process is
//! killed, the next run ends that mode.

use super::inventory::{Inventory, Place, Version};
use super::reach::RegistryReach;
use super::{catalog, printable};
use crate::cli::output::{Format, Report, Section};
use crate::cli::{Failed, Print, print};
use crate::client::{ClientFile, RegistryClient, RegistryFailure};
use crate::signals::Stop;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla schema import http://old-registry:8081";

/// The settings of this context apply to all contexts. Registries don't list it.
const ALL_CONTEXTS: &str = ":.__GLOBAL:";
/// The code for an id or a version that means another schema.
const ID_DIFFERS: u64 = ottla_registry::Code::IdDiffers as u64;
/// The command reports its progress after so many copied versions.
const PROGRESS_VERSIONS: usize = 100;

/// The command line of `ottla schema import`.
#[derive(Debug, clap::Args)]
pub struct Import {
    /// The address of the registry to copy. It may have a user, as in https://NAME:PASSWORD@HOST.
    #[arg(value_name = "URL")]
    source: String,
    /// A properties file for the registry to copy, with basic.auth.user.info and schema.registry.ssl.truststore.location. That
    /// registry never gets a password or a certificate from the --command-config file.
    #[arg(long, value_name = "FILE")]
    source_config: Option<PathBuf>,
    #[command(flatten)]
    reach: RegistryReach,
    #[command(flatten)]
    print: Print,
}

/// The state of an import.
struct Run {
    source: RegistryClient,
    target: RegistryClient,
    stop: Stop,
    /// The subject in the mode IMPORT, and the mode of its own that it had before.
    entered: Option<(String, Option<Value>)>,
    /// The versions that the target has as the source has them.
    present: BTreeSet<Place>,
    /// Those of them that are soft-deleted in the target.
    deleted: BTreeSet<Place>,
    /// The subjects whose versions mean other schemas in the target, or could not be compared.
    conflicts: BTreeSet<String>,
    /// Whether an id of the source means another schema in the target.
    has_id_conflict: bool,
    copied: usize,
    settings: usize,
    problems: Section,
}

type Outcome = Result<(), RegistryFailure>;

impl Import {
    pub(super) fn run(self) -> Result<ExitCode, Failed> {
        let file = self.source_config.as_deref().map(ClientFile::read).transpose().map_err(Failed)?.unwrap_or_default();
        let mut run = Run {
            source: RegistryClient::new(&self.source, "the URL to import", &file, self.reach.patience())
                .map_err(Failed)?
                .on_notice(crate::cli::print_notice),
            target: self.reach.client()?,
            stop: Stop::on_signals().map_err(Failed)?,
            entered: None,
            present: BTreeSet::new(),
            deleted: BTreeSet::new(),
            conflicts: BTreeSet::new(),
            has_id_conflict: false,
            copied: 0,
            settings: 0,
            problems: Section::new("problems", &["subject", "version", "not copied because"]),
        };
        let (outcome, left) = (run.copy_all(), run.leave());
        let mut failures = [outcome, left].into_iter().filter_map(Result::err).map(|failure| printable(&failure.message));
        let failure = failures.next().map(|first| failures.fold(first, |first, second| format!("{first}\nerror: {second}")));
        let is_complete = run.problems.is_empty();
        if failure.is_none() || run.copied > 0 || !is_complete {
            let mut totals = Section::new("imported", &["versions copied", "versions already there", "settings copied"]);
            totals.row(vec![run.copied.into(), (run.present.len() - run.copied).into(), run.settings.into()]);
            let mut report = Report::default();
            report.add(totals);
            if !is_complete || self.print.output == Format::Json {
                report.add(run.problems);
            }
            print(&report.render(self.print.output))?;
        }
        if let (Some(signal), Some(failure)) = (run.stop.signal(), &failure) {
            eprintln!("error: {failure}");
            return Ok(ExitCode::from(signal.exit_code()));
        }
        match failure {
            Some(failure) => Err(Failed(failure)),
            None if is_complete => Ok(ExitCode::SUCCESS),
            None => Err(Failed("the import is incomplete. Remove the causes, and run the command again".to_owned())),
        }
    }
}

impl Run {
    fn copy_all(&mut self) -> Outcome {
        // An empty source must not hide a wrong address of the target.
        self.target.get(&["config"], &[])?;
        if self.target.is_same_as(&self.source) {
            return Err(general(
                "the URL to import is this registry itself. Name the registry to fill with --registry".to_owned(),
            ));
        }
        let (subjects, mut inventory) = (catalog::subjects(&self.source, true)?, Inventory::default());
        for subject in &subjects {
            self.attempt(Some(subject), None, |run| inventory.read(&run.source, subject))?;
            self.attempt(Some(subject), None, |run| run.compare(subject, &inventory))?;
        }
        for ((subject, number), reason) in &inventory.unread {
            self.note(Some(subject), Some(*number), reason);
        }
        let order = inventory.in_order();
        for (place, version) in &order {
            if !self.present.contains(*place) && !self.conflicts.contains(&place.0) {
                self.attempt(Some(&place.0), Some(place.1), |run| run.register(place, version, &inventory))?;
            }
        }
        // A version can't be deleted before the versions that refer to it.
        for (place, version) in order.iter().rev() {
            if version.is_deleted && self.present.contains(*place) && !self.deleted.contains(*place) {
                self.attempt(Some(&place.0), Some(place.1), |run| run.delete(place))?;
            }
        }
        self.copy_settings(&subjects)
    }

    /// Takes one step. A failure that concerns only this step becomes a row of the report.
    fn attempt(&mut self, subject: Option<&str>, version: Option<i32>, step: impl FnOnce(&mut Run) -> Outcome) -> Outcome {
        if self.stop.signal().is_some() {
            return Err(general("the import was interrupted. Run the command again to continue".to_owned()));
        }
        match step(self) {
            Err(failure) if !failure.is_general() => self.note(subject, version, &failure.message),
            outcome => outcome?,
        }
        Ok(())
    }

    fn note(&mut self, subject: Option<&str>, version: Option<i32>, reason: &str) {
        self.problems.row(vec![subject.map(printable).into(), version.into(), printable(reason).into()]);
    }

    /// Finds the versions that the target has. If one differs, the subject has another history there, and the import leaves it
    /// alone.
    fn compare(&mut self, subject: &str, inventory: &Inventory) -> Outcome {
        self.conflicts.insert(subject.to_owned());
        let mut there = Inventory::default();
        there.read(&self.target, subject)?;
        if let Some((_, reason)) = there.unread.pop() {
            return Err(RegistryFailure::nonsense(reason));
        }
        let both: Vec<_> =
            inventory.of(subject).filter_map(|(place, version)| Some((place, version, there.versions.get(place)?))).collect();
        for ((_, number), version, other) in &both {
            if version.id != other.id {
                let (ours, theirs) = (other.id, version.id);
                return Err(RegistryFailure::nonsense(format!(
                    "version {number} has the id {ours} here, and {theirs} in the source"
                )));
            }
            if !self.is_same(subject, version, other)? {
                return Err(RegistryFailure::nonsense(format!("version {number} is another schema here than in the source")));
            }
        }
        self.conflicts.remove(subject);
        self.present.extend(both.iter().map(|(place, ..)| (*place).clone()));
        self.deleted.extend(both.iter().filter(|(.., other)| other.is_deleted).map(|(place, ..)| (*place).clone()));
        Ok(())
    }

    /// A registry may store a schema with other white space, so the target decides.
    fn is_same(&self, subject: &str, version: &Version, other: &Version) -> Result<bool, RegistryFailure> {
        if version.schema == other.schema {
            return Ok(true);
        }
        match self.target.send("POST", &["subjects", subject], catalog::deleted(true), version.schema.json().into()) {
            Err(failure) if failure.is_general() => Err(failure),
            found => Ok(found.is_ok_and(|found| found["id"] == version.id)),
        }
    }

    fn register(&mut self, place: &Place, version: &Version, inventory: &Inventory) -> Outcome {
        // The target may have another schema in that place, which would change the meaning of this one.
        if let Some((subject, number)) = inventory.references(place, version).iter().find(|it| !self.present.contains(*it)) {
            return Err(RegistryFailure::nonsense(format!("it refers to version {number} of {subject}, which is not copied")));
        }
        let mut body = version.schema.json();
        body.extend([("id".to_owned(), version.id.into()), ("version".to_owned(), place.1.into())]);
        body.extend(version.guid.clone().map(|guid| ("guid".to_owned(), guid.into())));
        self.enter(&place.0)?;
        let answer = self.target.send("POST", &["subjects", &place.0, "versions"], &[], body.into());
        let answer = answer.inspect_err(|failure| self.has_id_conflict |= failure.code == ID_DIFFERS)?;
        if answer["id"] != version.id {
            return Err(RegistryFailure::nonsense(format!("the registry gave it the id {}, not {}", answer["id"], version.id)));
        }
        self.present.insert(place.clone());
        self.copied += 1;
        if self.copied.is_multiple_of(PROGRESS_VERSIONS) {
            eprintln!("The registry has {} of {} versions.", self.present.len(), inventory.versions.len());
        }
        Ok(())
    }

    fn delete(&mut self, (subject, number): &Place) -> Outcome {
        self.enter(subject)?;
        let deleted = self.target.send("DELETE", &["subjects", subject, "versions", &number.to_string()], &[], Value::Null);
        deleted.map(drop).map_err(|failure| about("its soft deletion", failure))
    }

    /// Subjects come first, because a read-only context would refuse their settings.
    fn copy_settings(&mut self, subjects: &BTreeSet<String>) -> Outcome {
        let mut wholes: Vec<Option<String>> = catalog::contexts(&self.source)?.into_iter().map(Some).collect();
        wholes.extend([None, Some(ALL_CONTEXTS.to_owned())]);
        let mut is_all_writable = true;
        for whole in &wholes {
            is_all_writable &= own_mode(&self.source, whole.as_deref()).ok().flatten().is_none_or(|mode| mode == "READWRITE");
        }
        for subject in subjects.difference(&self.conflicts.clone()) {
            self.attempt(Some(subject), None, |run| run.copy_config(Some(subject), true))?;
            self.attempt(Some(subject), None, |run| run.copy_mode(Some(subject), is_all_writable))?;
        }
        if self.has_id_conflict || !self.conflicts.is_empty() {
            self.note(None, None, "the global level and mode stay as they are until the conflicts are gone");
            return Ok(());
        }
        for whole in wholes.iter().map(Option::as_deref) {
            self.attempt(whole, None, |run| run.copy_config(whole, false))?;
            self.attempt(whole, None, |run| run.copy_mode(whole, is_all_writable))?;
        }
        Ok(())
    }

    /// Sends the settings one by one, so that a setting which the target lacks does not stop the others.
    fn copy_config(&mut self, subject: Option<&str>, is_subject: bool) -> Outcome {
        let path = catalog::path("config", subject);
        let Some(Value::Object(wanted)) = own(&self.source, "config", subject)? else { return Ok(()) };
        let there = self.target.find(&path, &[])?.unwrap_or_default();
        // Some registries write out every default.
        let is_default =
            |name: &str, value: &Value| value.is_null() || (*value == false && there[name].is_null() && name != "normalize");
        for (name, value) in wanted.iter().filter(|(name, value)| there[name.as_str()] != **value && !is_default(name, value)) {
            self.attempt(subject, None, |run| {
                subject.filter(|_| is_subject).map_or(Ok(()), |subject| run.enter(subject))?;
                let body = json!({ if name == "compatibilityLevel" { "compatibility" } else { name }: value });
                run.target.send("PUT", &path, &[], body).map_err(|failure| about(&format!("the setting {name}"), failure))?;
                run.settings += 1;
                Ok(())
            })?;
        }
        Ok(())
    }

    fn copy_mode(&mut self, subject: Option<&str>, is_all_writable: bool) -> Outcome {
        self.leave()?;
        // Some registries answer READWRITE for every subject, also without a mode of its own.
        let wanted = own_mode(&self.source, subject)?.filter(|mode| !is_all_writable || mode != "READWRITE" || subject.is_none());
        let there = own_mode(&self.target, subject)?;
        let is_left_over = wanted.is_none() && subject.is_some() && there.as_ref().is_some_and(|mode| mode == "IMPORT");
        if is_left_over || (wanted.is_some() && wanted != there) {
            self.set_mode(subject, wanted.as_ref()).map_err(|failure| about("the mode", failure))?;
            self.settings += usize::from(wanted.is_some());
            if let (None, Some(mode)) = (subject, wanted.as_ref().and_then(Value::as_str).filter(|mode| *mode != "READWRITE")) {
                eprintln!(
                    "The registry has the source's mode {} now. `ottla schema mode --set READWRITE` opens it.",
                    printable(mode)
                );
            }
        }
        Ok(())
    }

    /// Puts this subject into the mode IMPORT, instead of the one before.
    fn enter(&mut self, subject: &str) -> Outcome {
        if self.entered.as_ref().is_some_and(|(entered, _)| entered == subject) {
            return Ok(());
        }
        self.leave()?;
        // A request without an answer may still have its effect.
        self.entered = Some((subject.to_owned(), own_mode(&self.target, Some(subject))?));
        self.set_mode(Some(subject), Some(&"IMPORT".into())).map_err(|failure| {
            self.entered.take_if(|_| failure.status.is_some());
            let is_for_all = failure.status == Some(403) || failure.is_missing();
            if is_for_all { general(format!("the registry refuses the mode IMPORT: {}", failure.message)) } else { failure }
        })
    }

    fn leave(&mut self) -> Outcome {
        let Some((subject, before)) = self.entered.take() else { return Ok(()) };
        self.set_mode(Some(&subject), before.as_ref()).map_err(|failure| {
            general(format!(
                "the subject {subject} may stay in the mode IMPORT until you run the command again: {}",
                failure.message
            ))
        })
    }

    /// `None` removes the mode.
    fn set_mode(&self, subject: Option<&str>, mode: Option<&Value>) -> Outcome {
        let path = catalog::path("mode", subject);
        let Some(mode) = mode else {
            let deleted = self.target.send("DELETE", &path, &[], Value::Null);
            return deleted.map(drop).or_else(|failure| if failure.status == Some(404) { Ok(()) } else { Err(failure) });
        };
        self.target.send("PUT", &path, &[("force", "true")], json!({ "mode": mode })).map(drop)
    }
}

/// The `config` or the `mode` that a subject has itself. Older registries refuse the name of [`ALL_CONTEXTS`].
fn own(registry: &RegistryClient, kind: &str, subject: Option<&str>) -> Result<Option<Value>, RegistryFailure> {
    match registry.find(&catalog::path(kind, subject), &[]) {
        Err(failure) if subject == Some(ALL_CONTEXTS) && !failure.is_general() => Ok(None),
        found => found,
    }
}

fn own_mode(registry: &RegistryClient, subject: Option<&str>) -> Result<Option<Value>, RegistryFailure> {
    Ok(own(registry, "mode", subject)?.map(|answer| answer["mode"].clone()).filter(Value::is_string))
}

/// A failure that ends the import.
fn general(message: String) -> RegistryFailure {
    RegistryFailure { status: None, code: 0, message }
}

fn about(part: &str, failure: RegistryFailure) -> RegistryFailure {
    RegistryFailure { message: format!("{part}: {}", failure.message), ..failure }
}
