//! Adds a file to a [`Pool`]: declares its names, resolves its types and validates its declarations.
//!
//! The linker of `prost-reflect` can't do this for untrusted files, because it panics on some and needs quadratic time for
//! others. This module does not load imports or interpret options. Source: <https://protobuf.com/docs/language-spec>.

use super::literal::{float_word, octal, unescape};
use super::pool::{Enum, Field, Meaning, Message, Pool, ROOT, check_name};
use super::wire::{self, NUMBER_MAX};
use super::{descriptor, scalar};
use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use std::collections::BTreeSet;

/// Levels of nested messages, and parts of a package's name. A text may declare 31 levels, and a map's entry adds one.
pub const MESSAGE_LEVELS_MAX: usize = 32;

/// The refusal of messages with more than [`MESSAGE_LEVELS_MAX`] levels.
pub fn too_deep() -> Invalid {
    Invalid::new(format!("the messages are nested more than {MESSAGE_LEVELS_MAX} levels deep"))
}

/// Adds `file` as the pool's latest file. Afterwards its type names are full, and its defaults and JSON names have one spelling.
pub fn link(pool: &mut Pool, file: &mut FileDescriptorProto, budget: &mut Budget) -> Result<(), Invalid> {
    if file.package().split('.').count() > MESSAGE_LEVELS_MAX {
        return Err(Invalid::new(format!("the package's name has more than {MESSAGE_LEVELS_MAX} parts")));
    }
    let mut package = ROOT;
    for part in file.package().split('.').filter(|_| !file.package().is_empty()) {
        package = pool.declare(package, part, Meaning::Package, budget)?;
    }
    pool.package = package;
    let mut linker = Linker { pool, budget, is_proto3: file.syntax() == "proto3" };
    let top = linker.declare_types(package, &file.message_type, &file.enum_type, 1)?;
    for (message, index) in file.message_type.iter_mut().zip(&top) {
        linker.message(message, *index)?;
    }
    linker.extensions(package, &mut file.extension, &mut file.message_type, &top)?;
    for service in &mut file.service {
        let scope = linker.pool.declare(package, service.name(), Meaning::Other, linker.budget)?;
        for method in &mut service.method {
            linker.pool.declare(scope, method.name(), Meaning::Other, linker.budget)?;
            linker.message_type(package, &mut method.input_type)?;
            linker.message_type(package, &mut method.output_type)?;
        }
    }
    pool.top = top;
    Ok(())
}

/// The name that a field has in JSON unless it sets `json_name`.
pub fn camel_case(name: &str) -> String {
    let mut out = String::with_capacity(name.len());
    for (index, word) in name.split('_').enumerate() {
        let mut letters = word.chars();
        out.extend(letters.next().map(|first| if index == 0 { first } else { first.to_ascii_uppercase() }));
        out.push_str(letters.as_str());
    }
    out
}

/// The label that a `.proto` file writes for `field`.
pub fn written_label(field: &FieldDescriptorProto, is_proto3: bool) -> Option<Label> {
    let is_implied = !field.proto3_optional() && (is_proto3 || field.oneof_index.is_some());
    Some(field.label()).filter(|label| *label != Label::Optional || !is_implied)
}

/// Whether the boolean option with this name and number is true.
fn is_set(options: &[UninterpretedOption], name: &str, number: i32, budget: &mut Budget) -> Result<bool, Invalid> {
    let mut is_set = false;
    for option in options {
        if matches!(&option.name[..], [part] if part.name_part == name && !part.is_extension) {
            is_set = scalar::boolean(option.identifier_value()) == Some(true) || option.positive_int_value == Some(1);
        }
        let mut encoded = descriptor::carried(option).unwrap_or_default();
        while !encoded.is_empty() {
            let (found, item) = wire::field(&mut encoded, budget)?;
            is_set = if found == number { item.bits() != 0 } else { is_set };
        }
    }
    Ok(is_set)
}

fn contains(sorted: &[(i32, i32)], number: i32) -> bool {
    sorted.get(sorted.partition_point(|range| range.1 < number)).is_some_and(|range| range.0 <= number)
}

struct Linker<'a> {
    pool: &'a mut Pool,
    budget: &'a mut Budget,
    is_proto3: bool,
}

impl Linker<'_> {
    fn refuse<T>(&self, symbol: usize, reason: &str) -> Result<T, Invalid> {
        Err(Invalid::new(format!("'{}' {reason}", self.pool.describe(symbol))))
    }

    /// Sorts ranges that include both ends, and merges those that overlap.
    fn ranges(&mut self, owner: usize, least: i32, ranges: impl Iterator<Item = (i32, i32)>) -> Result<Vec<(i32, i32)>, Invalid> {
        let mut ranges: Vec<_> = ranges.collect();
        self.budget.spend(ranges.len())?;
        if let Some((first, last)) = ranges.iter().find(|(first, last)| first > last || *first < least) {
            return self.refuse(owner, &format!("has the invalid range {first} to {last}"));
        }
        ranges.sort_unstable();
        ranges.dedup_by(|next, kept| {
            let overlaps = next.0 <= kept.1;
            kept.1 = if overlaps { kept.1.max(next.1) } else { kept.1 };
            overlaps
        });
        Ok(ranges)
    }

    fn declare_types(
        &mut self,
        scope: usize,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        level: usize,
    ) -> Result<Vec<usize>, Invalid> {
        let mut indexes = Vec::new();
        for message in messages {
            if level > MESSAGE_LEVELS_MAX {
                return Err(too_deep());
            }
            self.budget.spend(8)?;
            let index = self.pool.messages.len();
            let symbol = self.pool.declare(scope, message.name(), Meaning::Message(index), self.budget)?;
            let ranges = message.extension_range.iter().map(|range| (range.start(), range.end().saturating_sub(1)));
            let extension_ranges = self.ranges(symbol, 1, ranges)?;
            if self.is_proto3 && !extension_ranges.is_empty() {
                return self.refuse(symbol, "has an extension range, which needs proto2");
            }
            let is_entry = match &message.options {
                Some(options) => options.map_entry() || is_set(&options.uninterpreted_option, "map_entry", 7, self.budget)?,
                None => false,
            };
            self.pool.messages.push(Message { symbol, extension_ranges, is_entry, ..Message::default() });
            self.pool.messages[index].nested = self.declare_types(symbol, &message.nested_type, &message.enum_type, level + 1)?;
            indexes.push(index);
        }
        enums.iter().try_for_each(|declared| self.declare_enum(scope, declared))?;
        Ok(indexes)
    }

    fn declare_enum(&mut self, scope: usize, declared: &EnumDescriptorProto) -> Result<(), Invalid> {
        self.budget.spend(16)?;
        let symbol = self.pool.declare(scope, declared.name(), Meaning::Enum(self.pool.enums.len()), self.budget)?;
        match declared.value.first() {
            None => return self.refuse(symbol, "has no values: add one"),
            Some(first) if self.is_proto3 && first.number() != 0 => {
                return self.refuse(symbol, "must begin with the value 0 in proto3");
            }
            Some(_) => {}
        }
        let options = declared.options.as_ref().map(|options| options.uninterpreted_option.as_slice());
        let allows_alias = is_set(options.unwrap_or_default(), "allow_alias", 2, self.budget)?;
        let reserved = self.ranges(symbol, i32::MIN, declared.reserved_range.iter().map(|range| (range.start(), range.end())))?;
        let reserved_names = reserved_names(&declared.reserved_name)?;
        let mut result = Enum { symbol, ..Enum::default() };
        for value in &declared.value {
            let (name, number) = (value.name(), value.number());
            self.budget.spend(2)?;
            let symbol = self.pool.declare(scope, name, Meaning::Other, self.budget)?;
            if contains(&reserved, number) || reserved_names.contains(name) {
                return self.refuse(symbol, &format!("= {number} uses a reserved name or number: choose another"));
            }
            if result.names.entry(number).or_insert_with(|| name.to_owned()) != name && !allows_alias {
                return self.refuse(symbol, &format!("repeats the number {number}: choose another, or set allow_alias"));
            }
            result.numbers.insert(name.to_owned(), number);
        }
        self.pool.enums.push(result);
        Ok(())
    }

    fn message(&mut self, message: &mut DescriptorProto, index: usize) -> Result<(), Invalid> {
        let scope = self.pool.messages[index].symbol;
        let ranges = message.reserved_range.iter().map(|range| (range.start(), range.end().saturating_sub(1)));
        let reserved = self.ranges(scope, 1, ranges)?;
        let reserved_names = reserved_names(&message.reserved_name)?;
        let mut oneofs = vec![None; message.oneof_decl.len()];
        for field in &mut message.field {
            field.extendee = None;
            let mut linked = self.field(scope, index, field)?;
            let (symbol, number) = (linked.symbol, linked.number);
            let is_taken = contains(&reserved, number) || contains(&self.pool.messages[index].extension_ranges, number);
            if is_taken || reserved_names.contains(field.name()) {
                return self.refuse(symbol, &format!("= {number} uses a reserved name or number: choose another"));
            }
            if let Some(place) = field.oneof_index.filter(|_| !field.proto3_optional()) {
                let place = usize::try_from(place).ok().filter(|place| *place < oneofs.len() && linked.label.is_none());
                let Some(place) = place else { return self.refuse(symbol, "is not a valid member of a oneof") };
                if oneofs[place].is_none() {
                    oneofs[place] =
                        Some(self.pool.declare(scope, message.oneof_decl[place].name(), Meaning::Other, self.budget)?);
                }
                linked.oneof = oneofs[place];
            }
            linked.json_name = Some(field.json_name.clone().unwrap_or_else(|| camel_case(field.name())));
            self.add(index, linked)?;
        }
        let Message { fields, is_entry, nested, .. } = &self.pool.messages[index];
        let is_key =
            |key: &Field| !key.is_message() && !matches!(key.kind, Type::Float | Type::Double | Type::Bytes | Type::Enum);
        let is_pair =
            || fields.keys().eq(&[1, 2]) && fields.get(&1).is_some_and(is_key) && !fields.values().any(Field::is_repeated);
        if *is_entry && !is_pair() {
            return self.refuse(scope, "is a map entry, so it needs exactly a key = 1 and a value = 2");
        }
        let nested = nested.clone();
        message.nested_type.iter_mut().zip(nested).try_for_each(|(message, index)| self.message(message, index))
    }

    /// Links the extensions in `scope` and in all messages below it. The fields of all messages must be linked before.
    fn extensions(
        &mut self,
        scope: usize,
        fields: &mut [FieldDescriptorProto],
        messages: &mut [DescriptorProto],
        indexes: &[usize],
    ) -> Result<(), Invalid> {
        for field in fields {
            let owner = self.message_type(scope, &mut field.extendee)?;
            (field.oneof_index, field.json_name) = (None, None);
            let mut linked = self.field(scope, owner, field)?;
            if !contains(&self.pool.messages[owner].extension_ranges, linked.number) {
                return self.refuse(linked.symbol, &format!("has the number {}, which is in no extension range", linked.number));
            }
            linked.label = Some(field.label());
            self.add(owner, linked)?;
        }
        for (message, index) in messages.iter_mut().zip(indexes) {
            let Message { symbol, nested, .. } = &self.pool.messages[*index];
            self.extensions(*symbol, &mut message.extension, &mut message.nested_type, &nested.clone())?;
        }
        Ok(())
    }

    fn add(&mut self, owner: usize, field: Field) -> Result<(), Invalid> {
        let (symbol, number) = (field.symbol, field.number);
        match self.pool.messages[owner].fields.insert(number, field) {
            Some(_) => self.refuse(symbol, &format!("has the number {number}, which another field has: choose another")),
            None => Ok(()),
        }
    }

    fn field(&mut self, scope: usize, owner: usize, field: &mut FieldDescriptorProto) -> Result<Field, Invalid> {
        let number = field.number();
        let symbol = self.pool.declare(scope, field.name(), Meaning::Field(owner, number), self.budget)?;
        if !(1..=NUMBER_MAX).contains(&number) || (19_000..20_000).contains(&number) {
            return self.refuse(symbol, &format!("has the number {number}: use 1 to {NUMBER_MAX}, but not 19000 to 19999"));
        }
        let mut target = 0;
        let kind = field.r#type.and_then(|kind| Type::try_from(kind).ok());
        if matches!(kind, None | Some(Type::Message | Type::Group | Type::Enum)) {
            let found = self.named_type(scope, &mut field.type_name)?;
            if let Meaning::Enum(index) = self.pool.symbols[found].meaning {
                target = index;
                field.set_type(Type::Enum);
            } else if let Some(index) = self.pool.message_of(found) {
                target = index;
                field.set_type(kind.filter(|kind| *kind == Type::Group).unwrap_or(Type::Message));
            }
            if field.r#type() == Type::Group {
                if self.pool.symbols[found].parent != scope || self.pool.name(found).to_ascii_lowercase() != field.name() {
                    return self.refuse(symbol, "is a group, so its type must be declared beside it, with the same name");
                }
                self.pool.messages[target].is_group = true;
            }
        } else {
            field.type_name = None;
        }
        if let Some(default) = &field.default_value {
            let Some(spelled) = self.spell_default(field.r#type(), target, default) else {
                return self.refuse(symbol, &format!("has the default '{}', which does not fit its type", clipped(default)));
            };
            field.default_value = Some(spelled);
        }
        field.json_name = field.json_name.take().filter(|name| !name.is_empty() && *name != camel_case(field.name()));
        let label = written_label(field, self.is_proto3);
        let mut options = field.options.iter().flat_map(|options| &options.uninterpreted_option);
        let meta = options.find(|option| option.name.iter().any(|part| part.name_part.ends_with("confluent.field_meta")));
        let meta = meta.cloned().map(Box::new);
        Ok(Field { symbol, number, json_name: None, kind: field.r#type(), target, label, oneof: None, meta })
    }

    fn spell_default(&self, kind: Type, target: usize, default: &str) -> Option<String> {
        if let Some(range) = scalar::integer_range(kind).filter(|_| kind != Type::Enum) {
            return default.parse().ok().filter(|number| range.contains(number)).map(|number: i128| number.to_string());
        }
        if kind == Type::Bytes {
            let mut out = String::new();
            for byte in unescape(default)? {
                if byte.is_ascii_alphanumeric() { out.push(byte.into()) } else { octal(byte, &mut out) }
            }
            return Some(out);
        }
        if matches!(kind, Type::Float | Type::Double) {
            return if kind == Type::Float {
                default.parse::<f32>().ok().map(float_word)
            } else {
                default.parse::<f64>().ok().map(float_word)
            };
        }
        let fits = kind == Type::String
            || (kind == Type::Bool && matches!(default, "true" | "false"))
            || (kind == Type::Enum && self.pool.enums[target].numbers.contains_key(default));
        fits.then(|| default.to_owned())
    }

    /// Resolves the name of a type, and replaces it with the full name.
    fn named_type(&mut self, scope: usize, name: &mut Option<String>) -> Result<usize, Invalid> {
        let written = name.as_deref().unwrap_or_default();
        let is_type = |meaning| matches!(meaning, Meaning::Message(_) | Meaning::Enum(_));
        let symbol = self.pool.resolve(scope, written, is_type, self.budget)?.ok_or_else(|| {
            Invalid::new(format!("the type '{}' is not defined: declare it, or import the file that does", clipped(written)))
        })?;
        *name = Some(format!(".{}", self.pool.full_name(symbol, self.budget)?));
        Ok(symbol)
    }

    fn message_type(&mut self, scope: usize, name: &mut Option<String>) -> Result<usize, Invalid> {
        let symbol = self.named_type(scope, name)?;
        self.pool.message_of(symbol).map_or_else(|| self.refuse(symbol, "is an enum, but a message is needed here"), Ok)
    }
}

fn reserved_names(names: &[String]) -> Result<BTreeSet<&str>, Invalid> {
    names.iter().map(|name| check_name(name).map(|()| name.as_str())).collect()
}
