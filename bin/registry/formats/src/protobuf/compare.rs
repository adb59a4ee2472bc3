//! Finds the changes between two Protobuf schemas that Confluent's registry refuses.
//!
//! Messages are matched by name and fields by number. Enums, options, extensions and services may change freely. This module
//! knows nothing of compatibility levels. Source: the kinds of Confluent's `SchemaDiff`, whose "update" is the reader.

use super::pool::{Field, Message, Pool};
use super::scalar::keyword;
use crate::excerpt::clipped;
use crate::{Budget, Comparison, FAULTS_MAX, Fault, Invalid};
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

/// The reasons why the latest file of `reader` can't read records of the latest file of `writer`.
pub fn faults(reader: &Pool, writer: &Pool, names: Comparison, budget: &mut Budget) -> Result<Vec<Fault>, Invalid> {
    let mut walk = Walk { reader, writer, names, budget, seen: BTreeSet::new(), waiting: VecDeque::new(), faults: Vec::new() };
    let (read, written) = (reader.full_name(reader.package, walk.budget)?, writer.full_name(writer.package, walk.budget)?);
    if read != written {
        let (read, written) = (clipped(&read), clipped(&written));
        let description = format!(
            "The package is '{read}' in the {} schema, but '{written}' in the {} schema. Keep the package, or \
             use another subject.",
            names.reader, names.writer
        );
        walk.faults.push(Fault { kind: "PACKAGE_CHANGED", path: "#/".to_owned(), description });
    }
    walk.siblings(&reader.top, &writer.top)?;
    // A queue and not recursion: a chain of types may be thousands of messages long.
    while let Some((read, written)) = walk.waiting.pop_front().filter(|_| walk.faults.len() < FAULTS_MAX) {
        walk.message(&reader.messages[read], &writer.messages[written])?;
    }
    Ok(walk.faults)
}

/// Scalar types of one family have the same encoding. Messages and groups have no family.
fn family(kind: Type) -> Option<Type> {
    match kind {
        Type::Int32 | Type::Int64 | Type::Uint32 | Type::Uint64 | Type::Bool | Type::Enum => Some(Type::Int64),
        Type::Sint32 | Type::Sint64 => Some(Type::Sint64),
        Type::Fixed32 | Type::Sfixed32 => Some(Type::Fixed32),
        Type::Fixed64 | Type::Sfixed64 => Some(Type::Fixed64),
        Type::String | Type::Bytes => Some(Type::Bytes),
        Type::Float | Type::Double => Some(kind),
        Type::Message | Type::Group => None,
    }
}

/// The parts of a message's name without its package.
fn local_name<'a>(pool: &'a Pool, message: &Message) -> Vec<&'a str> {
    pool.parts(message.symbol, pool.package_of(message.symbol))
}

fn declared(message: &Message) -> impl Iterator<Item = &Field> {
    message.fields.values().filter(|field| field.json_name.is_some())
}

/// The field of `message` that has the number of `field`.
fn twin<'a>(message: &'a Message, field: &Field) -> Option<&'a Field> {
    message.fields.get(&field.number).filter(|twin| twin.json_name.is_some())
}

fn type_name(pool: &Pool, field: &Field) -> String {
    if let Some((key, value)) = pool.map_of(field) {
        format!("map<{}, {}>", type_name(pool, key), type_name(pool, value))
    } else if field.kind == Type::Enum {
        pool.describe(pool.enums[field.target].symbol)
    } else if field.is_message() {
        format!("{} {}", keyword(field.kind), pool.describe(pool.messages[field.target].symbol))
    } else {
        keyword(field.kind)
    }
}

struct Walk<'a> {
    reader: &'a Pool,
    writer: &'a Pool,
    names: Comparison,
    budget: &'a mut Budget,
    /// Pairs of a reader's and a writer's message.
    seen: BTreeSet<(usize, usize)>,
    waiting: VecDeque<(usize, usize)>,
    faults: Vec<Fault>,
}

impl Walk<'_> {
    /// Records a fault at `place` in the writer's `message`. `describe` gets the words for the reader's and the writer's schema.
    fn report(&mut self, kind: &'static str, message: &Message, place: &[&str], describe: impl FnOnce(&str, &str) -> String) {
        if self.faults.len() < FAULTS_MAX {
            let parts: Vec<_> = local_name(self.writer, message).iter().chain(place).map(|part| clipped(part)).collect();
            let description = describe(self.names.reader, self.names.writer);
            self.faults.push(Fault { kind, path: format!("#/{}", parts.join("/")), description });
        }
    }

    fn enqueue(&mut self, read: usize, written: usize) {
        if self.seen.insert((read, written)) {
            self.waiting.push_back((read, written));
        }
    }

    fn siblings(&mut self, read: &[usize], written: &[usize]) -> Result<(), Invalid> {
        let (reader, writer) = (self.reader, self.writer);
        let by_name: BTreeMap<_, _> = read.iter().map(|index| (reader.name(reader.messages[*index].symbol), *index)).collect();
        self.budget.spend(by_name.keys().map(|name| 1 + name.len() / 32).sum())?;
        for index in written {
            let message = &writer.messages[*index];
            let name = writer.name(message.symbol);
            self.budget.spend(2 + name.len() / 32)?;
            // A map's entry and a group's body belong to their field, and may go with it.
            if message.is_entry || message.is_group {
                continue;
            }
            match by_name.get(name) {
                Some(read) => self.enqueue(*read, *index),
                None => self.report("MESSAGE_REMOVED", message, &[], |reader, writer| {
                    let name = clipped(name);
                    format!("The {reader} schema lacks the message '{name}' of the {writer} schema. Keep the message in both.")
                }),
            }
        }
        Ok(())
    }

    fn message(&mut self, read: &Message, written: &Message) -> Result<(), Invalid> {
        let (reader, writer) = (self.reader, self.writer);
        self.budget.spend(2 + read.fields.len() + written.fields.len())?;
        let oneof_name = |pool: &Pool, field: &Field| field.oneof.map_or(0, |oneof| 1 + pool.name(oneof).len() / 32);
        self.budget.spend(declared(written).map(|field| oneof_name(writer, field)).sum())?;
        let kept_oneofs: BTreeSet<_> = declared(read).filter_map(|field| field.oneof).collect();
        // For each oneof of the reader: how many members the writer has outside a oneof, how many inside one, and in which.
        let mut oneofs = BTreeMap::<usize, (usize, usize, BTreeSet<usize>)>::new();
        for field in declared(read) {
            let before = twin(written, field);
            if let Some((oneof, before)) = field.oneof.zip(before) {
                let (moved, kept, origins) = oneofs.entry(oneof).or_default();
                origins.extend(before.oneof);
                *if before.oneof.is_none() { moved } else { kept } += 1;
            }
            if field.label == Some(Label::Required) && before.is_none_or(|before| before.oneof.is_some()) {
                self.report("REQUIRED_FIELD_ADDED", written, &[&field.number.to_string()], |reads, writes| {
                    let name = clipped(reader.name(field.symbol));
                    format!(
                        "The {reads} schema requires the field '{name}', which records of the {writes} \
                        schema may lack. Make it optional."
                    )
                });
            }
        }
        for (oneof, (moved, kept, _)) in oneofs.into_iter().filter(|(_, (moved, _, origins))| moved + origins.len() > 1) {
            let kind = if moved > 1 { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" } else { "FIELD_MOVED_TO_EXISTING_ONEOF" };
            self.report(kind, written, &[reader.name(oneof)], |reads, writes| {
                let (name, count) = (clipped(reader.name(oneof)), moved + kept);
                format!(
                    "The oneof '{name}' of the {reads} schema joins {count} fields, and a record of the {writes} schema may \
                     set several of them. Move only one field, into a oneof of its own."
                )
            });
        }
        // A oneof may go as a whole. While its name or one of its fields stays, all its fields must stay somewhere.
        let surviving: BTreeSet<_> =
            declared(written).filter(|field| twin(read, field).is_some()).filter_map(|field| field.oneof).collect();
        for field in declared(written) {
            let (after, name) = (twin(read, field), || clipped(writer.name(field.symbol)));
            let oneof = field.oneof.map(|oneof| writer.name(oneof));
            let same_oneof = oneof.and_then(|name| reader.child(read.symbol, name)).filter(|symbol| kept_oneofs.contains(symbol));
            if after.is_none() && (same_oneof.is_some() || field.oneof.is_some_and(|oneof| surviving.contains(&oneof))) {
                let oneof = oneof.unwrap_or_default();
                self.report("ONEOF_FIELD_REMOVED", written, &[oneof, &field.number.to_string()], |reads, writes| {
                    let (name, oneof) = (name(), clipped(oneof));
                    format!(
                        "The oneof '{oneof}' has the field '{name}' in the {writes} schema, but not in the \
                        {reads} schema. Keep it in both."
                    )
                });
            }
            if let Some(after) = after {
                if let Some(kind) = self.change(after, field)? {
                    let oneof = after.oneof.map(|oneof| reader.name(oneof));
                    self.report_change(kind, written, oneof, after, field);
                }
            } else if field.label == Some(Label::Required) {
                self.report("REQUIRED_FIELD_REMOVED", written, &[&field.number.to_string()], |reads, writes| {
                    format!(
                        "The {reads} schema lacks the field '{}', which the {writes} schema requires. Keep it in both.",
                        name()
                    )
                });
            }
        }
        self.siblings(&read.nested, &written.nested)
    }

    /// The kind of fault between two fields of one number. Their message types are compared later.
    fn change(&mut self, read: &Field, written: &Field) -> Result<Option<&'static str>, Invalid> {
        match (self.reader.map_of(read), self.writer.map_of(written)) {
            (Some(read), Some(written)) => return Ok(self.change(read.0, written.0)?.or(self.change(read.1, written.1)?)),
            (Some(_), None) | (None, Some(_)) => return Ok(Some("FIELD_KIND_CHANGED")),
            (None, None) => {}
        }
        if let Some((one, other)) = family(read.kind).zip(family(written.kind)) {
            let is_relabelled = one != Type::Bytes && read.label.zip(written.label).is_some_and(|(one, other)| one != other);
            return Ok(if one != other {
                Some("FIELD_SCALAR_KIND_CHANGED")
            } else {
                is_relabelled.then_some("FIELD_NUMERIC_LABEL_CHANGED")
            });
        }
        if read.kind != written.kind {
            return Ok(Some("FIELD_KIND_CHANGED"));
        }
        if !self.seen.contains(&(read.target, written.target)) {
            let one = local_name(self.reader, &self.reader.messages[read.target]);
            let other = local_name(self.writer, &self.writer.messages[written.target]);
            self.budget.spend(one.iter().chain(&other).map(|part| 1 + part.len() / 64).sum())?;
            if one != other {
                return Ok(Some("FIELD_NAMED_TYPE_CHANGED"));
            }
            self.enqueue(read.target, written.target);
        }
        Ok(None)
    }

    fn report_change(&mut self, kind: &'static str, message: &Message, oneof: Option<&str>, read: &Field, written: &Field) {
        let (reader, writer, number) = (self.reader, self.writer, read.number.to_string());
        let spell = |pool, field: &Field| {
            let label = field.label.filter(|_| kind == "FIELD_NUMERIC_LABEL_CHANGED").map(|label| label.as_str_name());
            let label = label.map(|label| label.trim_start_matches("LABEL_").to_ascii_lowercase() + " ");
            label.unwrap_or_default() + &type_name(pool, field)
        };
        let place: Vec<_> = oneof.into_iter().chain([number.as_str()]).collect();
        self.report(kind, message, &place, |reads, writes| {
            let (name, after, before) = (clipped(reader.name(read.symbol)), spell(reader, read), spell(writer, written));
            format!(
                "The field '{name}' = {number} is '{after}' in the {reads} schema, but '{before}' in the {writes} schema. \
                 Keep the field as it was, and add a field with a new number."
            )
        });
    }
}
