//! The names in the catalog: their rules, `DROP`, and custom types.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;

use ottla_sql_formats::Part;
use ottla_sql_language::ast::{Name, SourceKind, TypeName};
use ottla_sql_language::{Column, Error, SqlType};

use super::{Change, Planned, Planner};
use crate::catalog::Edit;
use crate::insert::check_writable;
use crate::limits::{DEFINITIONS_MAX, FIELDS_MAX, NAME_LENGTH_MAX};
use crate::source::{Source, listed, noun};

impl Planner<'_, '_> {
    /// The source that has the name of a `CREATE` already. Without one, checks that the catalog can take the name.
    pub(super) fn existing(&self, name: &Name) -> Result<Option<Arc<Source>>, Error> {
        let existing = self.catalog.source(name).cloned();
        if existing.is_none() {
            if let Some(query) = self.catalog.readers(name).first() {
                let error = name.error(format!("The query {} reads the built-in stream {name}.", query.id));
                return Err(error.with_hint("Choose another name."));
            }
            check_name(name)?;
            check_room(name, self.catalog.sources().len(), "streams and tables")?;
        }
        Ok(existing)
    }

    pub(super) fn check_fields<'c>(&self, mut columns: impl Iterator<Item = &'c Column>) -> Result<(), Error> {
        let count = Cell::new(0);
        let is_excess = |_: &SqlType| count.replace(count.get() + 1) >= FIELDS_MAX;
        if self.resolver.is_live() && columns.any(|column| column.sql_type.contains(&is_excess)) {
            let error = Error::new(format!("The columns have more than {FIELDS_MAX} fields and elements together."));
            return Err(error.with_hint("Leave out the fields that no query reads."));
        }
        Ok(())
    }

    pub(super) fn source_of_kind(&self, kind: SourceKind, name: &Name) -> Result<&Arc<Source>, Error> {
        let source = self.catalog.find_source(name)?;
        if self.catalog.is_built_in(name) {
            return Err(name.error(format!("{name} is built in.")).with_hint("Only the server's settings change it."));
        }
        if source.kind != kind {
            let hint = format!("Write {} in the place of {kind}.", source.kind);
            return Err(name.error(format!("{name} is a {}.", noun(source.kind))).with_hint(hint));
        }
        Ok(source)
    }

    pub(super) fn drop_source(&self, kind: SourceKind, name: &Name) -> Result<Change, Error> {
        let source = self.source_of_kind(kind, name)?;
        let users = self.catalog.readers(name).into_iter().chain(self.catalog.writers(name));
        let others: BTreeSet<_> =
            users.filter(|query| query.creates.as_ref() != Some(&name.node)).map(|query| &query.id).collect();
        if !others.is_empty() {
            let error = name.error(format!("These queries still use {name}: {}.", listed(others)));
            return Err(error.with_hint("Terminate them, or drop their results first."));
        }
        let message = format!("Source `{name}` (topic: {}) was dropped.", source.topic);
        let mut change = self.change(format!("{}/`{name}`/drop", noun(kind)), message);
        change.reads.push(source.topic.clone());
        if let Some(query) = self.catalog.creator(name) {
            change.require_rights_of(&query.plan);
            change.applied.terminated.push(query.clone());
        }
        change.edit = Some(Edit::DropSource(name.node.clone()));
        Ok(change)
    }

    pub(super) fn drop_with_topic(&self, kind: SourceKind, name: &Name) -> Result<Planned, Error> {
        let mut change = self.drop_source(kind, name)?;
        let source = self.catalog.find_source(name)?;
        check_writable(source).map_err(|error| error.or_at(name.position).with_hint("Remove DELETE TOPIC."))?;
        if let Some(other) = self.catalog.sources().find(|other| other.topic == source.topic && other.name != source.name) {
            let error = name.error(format!("{} uses the topic '{}' too.", other.name, source.topic));
            return Err(error.with_hint(format!("Drop {} first, or remove DELETE TOPIC.", other.name)));
        }
        change.delete_topics.push(source.topic.clone());
        let registered = [Part::Key, Part::Value].into_iter().filter(|part| source.part(*part).0.format.uses_registry());
        change.delete_subjects.extend(registered.map(|part| part.subject(&source.topic)));
        Ok(change.into())
    }

    pub(super) fn create_type(&self, name: &Name, definition: &TypeName) -> Result<Planned, Error> {
        if self.catalog.custom_type(name).is_some() {
            return Err(name
                .error(format!("The type {name} already exists."))
                .with_hint("Drop it first, or choose another name."));
        }
        check_room(name, self.catalog.types().len(), "types")?;
        let definition = definition.resolve(&|name| self.catalog.custom_type(name))?;
        let mut change = self.change(format!("type/{name}/create"), format!("Created the type {name} as {definition}."));
        change.edit = Some(Edit::PutType(name.node.clone(), definition));
        Ok(change.into())
    }

    pub(super) fn drop_type(&self, name: &Name) -> Result<Planned, Error> {
        if self.catalog.custom_type(name).is_none() {
            let error = name.error(format!("The type {name} does not exist.")).with_hint("SHOW TYPES lists the names.");
            return Err(error.suggest(name, self.catalog.types().map(|(name, _)| name)));
        }
        let mut change = self.change(format!("type/{name}/drop"), format!("Dropped the type {name}."));
        change.edit = Some(Edit::DropType(name.node.clone()));
        Ok(change.into())
    }
}

/// The names of sources and queries become parts of the names of topics and files.
pub fn check_name(name: &Name) -> Result<(), Error> {
    if !(1..=NAME_LENGTH_MAX).contains(&name.len()) || !name.chars().all(|c| c.is_ascii_alphanumeric() || "_-".contains(c)) {
        let hint = format!("Use up to {NAME_LENGTH_MAX} letters from A to Z, digits, '_' and '-'.");
        return Err(name.error(format!("'{name}' is not a valid name.")).with_hint(hint));
    }
    Ok(())
}

fn check_room(name: &Name, count: usize, things: &str) -> Result<(), Error> {
    if count >= DEFINITIONS_MAX {
        return Err(name
            .error(format!("The server has {DEFINITIONS_MAX} {things}, which is its limit."))
            .with_hint("Drop one first."));
    }
    Ok(())
}
