//! Compares two objects: their properties, content models and dependencies.
//!
//! A content model is the rule for unlisted properties: open allows all, closed allows none, partially open allows those that fit
//! a schema. Tuples have content models too. Like Confluent, the comparison uses `patternProperties` only for added and removed
//! properties.

use super::change::{Change, Part};
use super::compare::{Findings, Pair, Walk};
use super::excerpt::Step;
use super::scalar::{self, first_missing};
use super::shape::{Object, Rest, Shape};
use crate::{Budget, Invalid};

impl<'a> Walk<'a> {
    /// Notes why the reader's object does not allow every object of the writer.
    pub fn objects(
        &mut self,
        pair: Pair,
        writer: &'a Object,
        reader: &'a Object,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        for (name, read) in &reader.properties {
            budget.spend(1 + name.len() / 32)?;
            let (part, step) = (Part::Property(name), Step::Named("properties", name));
            let is_needed = read.is_required && !read.has_default;
            if let Some(written) = writer.properties.get(name) {
                if is_needed && !written.is_required {
                    found.add(Step::Named("required", name), Change::Required(name));
                }
                self.descend(pair.with(written.schema, read.schema), step, found, budget)?;
                continue;
            }
            if writer.rest == Rest::Open && writer.patterns.is_empty() {
                if !matches!(self.nodes(pair.with(pair.writer, read.schema)).1.shape, Shape::Anything) {
                    found.add(step, Change::AddedToOpen(name, read));
                }
                continue;
            }
            // Confluent finds no fault when an object with patterns allows the name only as an additional property.
            for rest in rules_for(writer, name, budget)? {
                self.added(pair.with(pair.writer, read.schema), rest, (part, step), found, budget)?;
            }
            if is_needed {
                found.add(step, Change::RequiredAdded(name));
            }
        }
        self.removed_properties(pair, writer, reader, found, budget)?;
        self.dependencies(pair, writer, reader, found, budget)?;
        let step = Step::Key(reader.rest_keyword);
        match (writer.rest, reader.rest) {
            (Rest::Closed, _) | (_, Rest::Open) => {}
            (Rest::Fitting(written), Rest::Fitting(read)) => self.descend(pair.with(written, read), step, found, budget)?,
            (_, read) => {
                found.add(step, Change::FurtherProperties { keyword: reader.rest_keyword, is_closed: read == Rest::Closed })
            }
        }
        scalar::limits(&writer.limits, &reader.limits, found);
        Ok(())
    }

    fn removed_properties(
        &mut self,
        pair: Pair,
        writer: &'a Object,
        reader: &'a Object,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        for (name, written) in &writer.properties {
            budget.spend(1 + name.len() / 32)?;
            if reader.properties.contains_key(name) {
                continue;
            }
            let place = (Part::Property(name), Step::Named("properties", name));
            for rest in rules_for(reader, name, budget)? {
                // Confluent counts an object with patterns as closed for the names that match none of them.
                if rest != Rest::Open || reader.patterns.is_empty() {
                    self.removed(pair.with(written.schema, pair.reader), rest, place, found, budget)?;
                } else if !matches!(self.nodes(pair.with(written.schema, pair.reader)).0.shape, Shape::Nothing) {
                    found.add(place.1, Change::RemovedBesidePatterns(name));
                }
            }
        }
        Ok(())
    }

    /// Judges a property or item that only the reader lists. `pair.reader` is its schema, and `rest` is the writer's rule for it.
    pub fn added(
        &mut self,
        pair: Pair,
        rest: Rest,
        (part, step): (Part<'a>, Step<'a>),
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        if let Rest::Fitting(written) = rest {
            if !self.fits(pair.with(written, pair.reader), budget)? {
                found.add(step, Change::AddedNotCovered(part));
                self.descend(pair.with(written, pair.reader), step, found, budget)?;
            }
        } else if let (Rest::Open, Part::Item(position)) = (rest, part)
            && !matches!(self.nodes(pair).1.shape, Shape::Anything)
        {
            found.add(step, Change::AddedToOpenTuple(position));
        }
        Ok(())
    }

    /// Judges a property or item that only the writer lists. `pair.writer` is its schema, and `rest` is the reader's rule for it.
    pub fn removed(
        &mut self,
        pair: Pair,
        rest: Rest,
        (part, step): (Part<'a>, Step<'a>),
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        if let Rest::Fitting(read) = rest {
            if !self.fits(pair.with(pair.writer, read), budget)? {
                found.add(step, Change::RemovedNotCovered(part));
                self.descend(pair.with(pair.writer, read), step, found, budget)?;
            }
        } else if rest == Rest::Closed && !matches!(self.nodes(pair).0.shape, Shape::Nothing) {
            found.add(step, Change::RemovedFromClosed(part));
        }
        Ok(())
    }

    fn dependencies(
        &mut self,
        pair: Pair,
        writer: &'a Object,
        reader: &'a Object,
        found: &mut Findings<'a>,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        for (name, (keyword, read)) in &reader.dependent_names {
            budget.spend(1 + name.len() / 32)?;
            let (other, kind) = match writer.dependent_names.get(name) {
                None => (read.first().map(String::as_str), "DEPENDENCY_ARRAY_ADDED"),
                Some((_, written)) => {
                    let is_extended = first_missing(written, read, budget)?.is_none();
                    let kind = if is_extended { "DEPENDENCY_ARRAY_EXTENDED" } else { "DEPENDENCY_ARRAY_CHANGED" };
                    (first_missing(read, written, budget)?, kind)
                }
            };
            if let Some(other) = other {
                found.add(Step::Named(keyword, name), Change::DependentName { kind, name, other });
            }
        }
        for (name, &(keyword, read)) in &reader.dependent_schemas {
            budget.spend(1 + name.len() / 32)?;
            match writer.dependent_schemas.get(name) {
                Some(&(_, written)) => self.descend(pair.with(written, read), Step::Named(keyword, name), found, budget)?,
                None => found.add(Step::Named(keyword, name), Change::DependentSchema(name)),
            }
        }
        Ok(())
    }
}

/// The rule for an unlisted property: the first pattern that matches, or else `additionalProperties`.
/// A pattern that the matcher does not understand may match, so its rule must hold as well.
fn rules_for(object: &Object, name: &str, budget: &mut Budget) -> Result<Vec<Rest>, Invalid> {
    let mut rules = Vec::new();
    for (pattern, schema) in &object.patterns {
        let answer = pattern.finds(name, budget)?;
        if answer != Some(false) {
            rules.push(Rest::Fitting(*schema));
        }
        if answer == Some(true) {
            return Ok(rules);
        }
    }
    rules.push(object.rest);
    Ok(rules)
}
