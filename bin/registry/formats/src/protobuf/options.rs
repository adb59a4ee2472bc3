//! Gives options one spelling, whether they came as text or in a descriptor.
//!
//! [`interpret`] encodes the options of a text as `protoc` does, and [`settings`] reads encoded options back. An option without a
//! definition stays as it was written, because Confluent accepts it. This module does not know what any option means.

use super::content::Content;
use super::descriptor::{carried, carrier};
use super::imports;
use super::literal::{LEVELS_MAX, Literal, float_word, too_deep};
use super::pool::{Field, Meaning, Pool, ROOT};
use super::scalar::{self, Scalar};
use super::wire::Item;
use crate::excerpt::clipped;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::field_descriptor_proto::Type;
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

/// An option's name, with the parentheses of a custom one, and its value.
pub type Setting = (String, Literal);

/// The pool that defines a kind of options, such as `FieldOptions`, and the index of that message.
fn definition<'a>(pool: &'a Pool, kind: &str) -> Result<(&'a Pool, usize), Invalid> {
    let find = |pool: &'a Pool| Some((pool, pool.message_of(pool.child(pool.descend(ROOT, "google.protobuf")?, kind)?)?));
    find(pool).or_else(|| find(imports::standard()?)).ok_or_else(|| Invalid::new(format!("the type '{kind}' is not defined")))
}

/// Replaces the options of each declaration with one carrier, followed by the options that have no definition.
pub fn interpret(pool: &Pool, file: &mut FileDescriptorProto, budget: &mut Budget) -> Result<(), Invalid> {
    let (mut all, scope) = (Interpreter { pool, budget }, pool.package);
    all.options("FileOptions", scope, file.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
    for service in &mut file.service {
        all.options("ServiceOptions", scope, service.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
        for method in &mut service.method {
            all.options("MethodOptions", scope, method.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
        }
    }
    all.fields(scope, &mut file.extension)?;
    all.types(scope, &mut file.message_type, &mut file.enum_type)
}

struct Interpreter<'a> {
    pool: &'a Pool,
    budget: &'a mut Budget,
}

impl Interpreter<'_> {
    fn types(
        &mut self,
        scope: usize,
        messages: &mut [DescriptorProto],
        enums: &mut [EnumDescriptorProto],
    ) -> Result<(), Invalid> {
        for message in messages {
            let inner = self.pool.child(scope, message.name()).unwrap_or(scope);
            self.options("MessageOptions", scope, message.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
            for options in message.oneof_decl.iter_mut().filter_map(|oneof| oneof.options.as_mut()) {
                self.options("OneofOptions", inner, Some(&mut options.uninterpreted_option))?;
            }
            for options in message.extension_range.iter_mut().filter_map(|range| range.options.as_mut()) {
                self.options("ExtensionRangeOptions", scope, Some(&mut options.uninterpreted_option))?;
            }
            self.fields(inner, &mut message.field)?;
            self.fields(inner, &mut message.extension)?;
            self.types(inner, &mut message.nested_type, &mut message.enum_type)?;
        }
        for declared in enums {
            self.options("EnumOptions", scope, declared.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
            for options in declared.value.iter_mut().filter_map(|value| value.options.as_mut()) {
                self.options("EnumValueOptions", scope, Some(&mut options.uninterpreted_option))?;
            }
        }
        Ok(())
    }

    fn fields(&mut self, scope: usize, fields: &mut [FieldDescriptorProto]) -> Result<(), Invalid> {
        let mut all = fields.iter_mut().filter_map(|field| field.options.as_mut());
        all.try_for_each(|options| self.options("FieldOptions", scope, Some(&mut options.uninterpreted_option)))
    }

    fn options(&mut self, kind: &str, scope: usize, options: Option<&mut Vec<UninterpretedOption>>) -> Result<(), Invalid> {
        let Some(options) = options.filter(|options| !options.is_empty()) else { return Ok(()) };
        let (pool, message) = definition(self.pool, kind)?;
        let scope = if std::ptr::eq(pool, self.pool) { scope } else { ROOT };
        let (mut encoded, mut undefined) = (Vec::new(), Vec::new());
        for option in options.drain(..) {
            if let Some(bytes) = carried(&option) {
                encoded.extend(bytes);
                continue;
            }
            if option.name.len() > LEVELS_MAX / 2 {
                return Err(too_deep());
            }
            if kind == "FieldOptions" && matches!(written_name(&option).as_str(), "default" | "json_name") {
                return Err(Invalid::new("a field sets 'default' or 'json_name' twice: remove one"));
            }
            // `(a).b = 1` means `{ [a] { b: 1 } }`.
            let value = option.name.iter().rev().fold(Literal::of(&option, self.budget)?, |value, part| {
                let name = if part.is_extension { format!("[{}]", part.name_part) } else { part.name_part.clone() };
                Literal::Message(vec![(name, value)])
            });
            match (Encoder { pool, scope, budget: self.budget }).message(message, &value)? {
                Some(bytes) => encoded.extend(bytes),
                None => undefined.push(option),
            }
        }
        options.push(carrier(encoded));
        options.append(&mut undefined);
        Ok(())
    }
}

struct Encoder<'a> {
    pool: &'a Pool,
    scope: usize,
    budget: &'a mut Budget,
}

impl<'a> Encoder<'a> {
    /// Encodes a message. `None` means that a name in it has no definition.
    fn message(&mut self, message: usize, value: &Literal) -> Result<Option<Vec<u8>>, Invalid> {
        let Literal::Message(fields) = value else { return Err(self.mismatch(self.pool.messages[message].symbol)) };
        let mut out = Vec::new();
        for (name, value) in fields {
            let Some(field) = self.field(message, name)? else { return Ok(None) };
            let values = if let (Literal::List(values), true) = (value, field.is_repeated()) {
                values
            } else {
                std::slice::from_ref(value)
            };
            for value in values {
                self.budget.spend(2)?;
                if !field.is_message() {
                    self.scalar(field, value).ok_or_else(|| self.mismatch(field.symbol))?.write(field.number, &mut out);
                    continue;
                }
                let Some(bytes) = self.message(field.target, value)? else { return Ok(None) };
                self.budget.spend(bytes.len() / 64)?;
                if field.kind == Type::Group { Item::Group(&bytes) } else { Item::Bytes(&bytes) }.write(field.number, &mut out);
            }
        }
        Ok(Some(out))
    }

    fn mismatch(&self, symbol: usize) -> Invalid {
        Invalid::new(format!("the value of an option does not fit the type of '{}'", self.pool.describe(symbol)))
    }

    fn field(&mut self, message: usize, name: &str) -> Result<Option<&'a Field>, Invalid> {
        let (pool, owner) = (self.pool, &self.pool.messages[message]);
        let of = |symbol: Option<usize>| {
            let Meaning::Field(found, number) = pool.symbols[symbol?].meaning else { return None };
            owner.fields.get(&number).filter(|_| found == message)
        };
        let Some(extension) = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')) else {
            let group = || of(pool.child(owner.symbol, &name.to_ascii_lowercase())).filter(|field| field.kind == Type::Group);
            let field = of(pool.child(owner.symbol, name)).or_else(group);
            return Ok(field.filter(|field| field.json_name.is_some() && pool.name(field.symbol) != "uninterpreted_option"));
        };
        let is_field = |meaning| matches!(meaning, Meaning::Field(..));
        let near = of(pool.resolve(self.scope, extension, is_field, self.budget)?);
        Ok(near.or(of(pool.resolve(ROOT, extension, is_field, self.budget)?)).filter(|field| field.json_name.is_none()))
    }

    fn scalar<'v>(&self, field: &Field, value: &'v Literal) -> Option<Item<'v>> {
        match value {
            Literal::Text(bytes) => matches!(field.kind, Type::String | Type::Bytes).then_some(Item::Bytes(bytes)),
            Literal::Word(word) => {
                let named = (field.kind == Type::Enum).then(|| self.pool.enums[field.target].numbers.get(word)).flatten();
                named.map(|number| Item::Varint(i64::from(*number) as u64)).or_else(|| scalar::encode(field.kind, word))
            }
            Literal::Message(_) | Literal::List(_) => None,
        }
    }
}

fn written_name(option: &UninterpretedOption) -> String {
    let parts =
        option.name.iter().map(|part| if part.is_extension { format!("({})", part.name_part) } else { part.name_part.clone() });
    parts.collect::<Vec<_>>().join(".")
}

/// The interpreted `options` of one declaration in `scope`: by field number, then those without a definition.
pub fn settings(
    pool: &Pool,
    kind: &str,
    scope: usize,
    options: &[UninterpretedOption],
    budget: &mut Budget,
) -> Result<Vec<Setting>, Invalid> {
    let mut settings = Vec::new();
    for option in options {
        let Some(encoded) = carried(option) else {
            settings.push((written_name(option), Literal::of(option, budget)?));
            continue;
        };
        let (pool, message) = definition(pool, kind)?;
        for (field, values) in read(pool, message, &[Item::Bytes(encoded)], 0, budget)? {
            let name = match field.json_name {
                Some(_) => pool.name(field.symbol).to_owned(),
                None => format!("({})", pool.short_name(scope, field.symbol, budget)?),
            };
            budget.spend(values.len().saturating_mul(1 + name.len() / 32))?;
            settings.extend(values.into_iter().map(|value| (name.clone(), value)));
        }
    }
    Ok(settings)
}

fn read<'a>(
    pool: &'a Pool,
    message: usize,
    pieces: &[Item<'a>],
    level: usize,
    budget: &mut Budget,
) -> Result<Vec<(&'a Field, Vec<Literal>)>, Invalid> {
    if level > LEVELS_MAX / 2 {
        return Err(too_deep());
    }
    let content = Content::read(&pool.messages[message], pieces, budget)?;
    if let Some(number) = content.unknown.or(content.fields.get(&999).filter(|_| level == 0).map(|_| 999)) {
        let owner = clipped(pool.name(pool.messages[message].symbol));
        return Err(Invalid::new(format!(
            "an option sets the unknown field {number} of '{owner}': import the file that defines it"
        )));
    }
    let mut fields = Vec::new();
    for (field, items) in content.fields.into_values() {
        let each = items.chunks(if field.is_repeated() { 1 } else { items.len() });
        let mut values = each.map(|pieces| literal(pool, field, pieces, level, budget)).collect::<Result<Vec<_>, _>>()?;
        if pool.map_of(field).is_some() {
            // Compilers write the entries of a map in any order.
            values.sort();
        }
        fields.push((field, values));
    }
    Ok(fields)
}

fn literal<'a>(
    pool: &'a Pool,
    field: &Field,
    pieces: &[Item<'a>],
    level: usize,
    budget: &mut Budget,
) -> Result<Literal, Invalid> {
    if field.is_message() {
        let mut fields = Vec::new();
        for (field, mut values) in read(pool, field.target, pieces, level + 1, budget)? {
            let name = match field.json_name {
                Some(_) if field.kind == Type::Group => pool.name(pool.messages[field.target].symbol).to_owned(),
                Some(_) => pool.name(field.symbol).to_owned(),
                None => format!("[{}]", pool.full_name(field.symbol, budget)?),
            };
            budget.spend(1 + name.len() / 32)?;
            let value = if field.is_repeated() { Some(Literal::List(values)) } else { values.pop() };
            fields.extend(value.map(|value| (name, value)));
        }
        return Ok(Literal::Message(fields));
    }
    let word = match Scalar::of(field.kind, pieces.last().copied().unwrap_or(Item::Varint(0))) {
        Scalar::Bytes(bytes) => return budget.spend(1 + bytes.len() / 16).map(|()| Literal::Text(bytes.to_vec())),
        Scalar::Bool(value) => value.to_string(),
        Scalar::Short(number) => {
            let name = (field.kind == Type::Enum).then(|| pool.enums[field.target].names.get(&(number as i32))).flatten();
            name.cloned().unwrap_or_else(|| number.to_string())
        }
        Scalar::Long(number) => number.to_string(),
        Scalar::Float(number) => float_word(number),
        Scalar::Double(number) => float_word(number),
    };
    budget.spend(1 + level / 2 + word.len() / 32).map(|()| Literal::Word(word))
}
