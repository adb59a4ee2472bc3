//! Prints a linked file as `.proto` text, in the layout of Confluent's registry and without comments.
//!
//! The text depends only on the descriptor, so it does not show how the author spelled a type's name or ordered the options.
//! Messages keep their order, because records name their type by index. This module validates nothing.

use super::link::{camel_case, written_label};
use super::literal::{Literal, print_lines, quote, unescape};
use super::options::{self, Setting};
use super::pool::{Pool, ROOT};
use super::scalar::keyword;
use super::wire::NUMBER_MAX;
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use protox::prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto, UninterpretedOption,
};
use std::collections::{BTreeMap, BTreeSet};

/// The options of a declaration. Each kind of declaration has its own struct for them.
macro_rules! options_of {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}

/// The two texts of a schema.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// Short type names, and declarations in their order.
    Canonical,
    /// Full type names. Imports, options, fields, enum values and reserved ranges are sorted.
    Normalized,
}

/// Prints the pool's latest file, in at most `bytes_max` bytes.
pub fn print(
    pool: &Pool,
    file: &FileDescriptorProto,
    style: Style,
    bytes_max: usize,
    budget: &mut Budget,
) -> Result<String, Invalid> {
    let (is_proto3, is_sorted) = (file.syntax() == "proto3", style == Style::Normalized);
    let mut printer = Printer { pool, budget, is_proto3, is_sorted, bytes_max, level: 0, out: String::new() };
    printer.file(file)?;
    Ok(printer.out)
}

/// The messages and extensions directly in a file or a message.
struct Scope<'a> {
    symbol: usize,
    messages: &'a [DescriptorProto],
    by_name: BTreeMap<&'a str, &'a DescriptorProto>,
    /// The fields and extensions that are groups, by the name of their type.
    groups: BTreeMap<&'a str, &'a FieldDescriptorProto>,
    /// The entry messages that a `map<,>` field stands for.
    entries: BTreeSet<&'a str>,
}

impl<'a> Scope<'a> {
    fn new(symbol: usize, messages: &'a [DescriptorProto], fields: impl Iterator<Item = &'a FieldDescriptorProto>) -> Scope<'a> {
        let by_name = messages.iter().map(|message| (message.name(), message)).collect();
        let groups = fields.filter(|field| is_group(field)).map(|field| (last_part(field.type_name()), field)).collect();
        Scope { symbol, messages, by_name, groups, entries: BTreeSet::new() }
    }
}

fn is_group(field: &FieldDescriptorProto) -> bool {
    field.r#type() == Type::Group
}

fn last_part(name: &str) -> &str {
    name.rsplit('.').next().unwrap_or(name)
}

fn oneof_of(field: &FieldDescriptorProto) -> Option<usize> {
    field.oneof_index.filter(|_| !field.proto3_optional()).map(|index| index as usize)
}

fn range(first: i32, last: i32, max: i32) -> String {
    if first == last {
        first.to_string()
    } else if last >= max {
        format!("{first} to max")
    } else {
        format!("{first} to {last}")
    }
}

struct Printer<'a> {
    pool: &'a Pool,
    budget: &'a mut Budget,
    is_proto3: bool,
    is_sorted: bool,
    bytes_max: usize,
    level: usize,
    out: String,
}

impl Printer<'_> {
    fn line(&mut self, text: &str) -> Result<(), Invalid> {
        self.budget.spend(1 + (2 * self.level + text.len()) / 64)?;
        self.out.extend(std::iter::repeat_n("  ", self.level));
        self.out.extend([text, "\n"]);
        if self.out.len() > self.bytes_max {
            let limit = self.bytes_max;
            return Err(Invalid::new(format!("the schema grows to more than {limit} bytes when printed: use shorter names")));
        }
        Ok(())
    }

    /// Prints some lines, after an empty line unless they are the first of their block.
    fn section(&mut self, print: impl FnOnce(&mut Self) -> Result<(), Invalid>) -> Result<(), Invalid> {
        let before = self.out.len();
        if !self.out.ends_with("{\n") {
            self.out.push('\n');
        }
        let start = self.out.len();
        print(self)?;
        if self.out.len() == start {
            self.out.truncate(before);
        }
        Ok(())
    }

    fn block(&mut self, head: &str, print: impl FnOnce(&mut Self) -> Result<(), Invalid>) -> Result<(), Invalid> {
        self.line(&format!("{head} {{"))?;
        let start = self.out.len();
        self.level += 1;
        print(self)?;
        self.level -= 1;
        if self.out.len() > start {
            return self.line("}");
        }
        self.out.pop();
        self.out.push_str("}\n");
        Ok(())
    }

    fn file(&mut self, file: &FileDescriptorProto) -> Result<(), Invalid> {
        self.line(if self.is_proto3 { "syntax = \"proto3\";" } else { "syntax = \"proto2\";" })?;
        if !file.package().is_empty() {
            self.line(&format!("package {};", file.package()))?;
        }
        let mut imports: Vec<_> = file.dependency.iter().map(|name| ("", name)).collect();
        for (kind, indexes) in [("weak ", &file.weak_dependency), ("public ", &file.public_dependency)] {
            indexes.iter().for_each(|index| imports[*index as usize].0 = kind);
        }
        imports.sort_by_key(|(kind, name)| (*kind, self.is_sorted.then_some(*name)));
        imports.dedup();
        self.section(|this| {
            imports.iter().try_for_each(|(kind, name)| this.line(&format!("import {kind}{};", quote(name.as_bytes()))))
        })?;
        let scope = Scope::new(self.pool.package, &file.message_type, file.extension.iter());
        self.section(|this| this.option_lines("FileOptions", scope.symbol, options_of!(file)))?;
        self.section(|this| this.types(&scope, &file.enum_type))?;
        self.section(|this| this.extensions(&scope, &file.extension))?;
        self.section(|this| file.service.iter().try_for_each(|service| this.service(service)))
    }

    fn types(&mut self, scope: &Scope<'_>, enums: &[EnumDescriptorProto]) -> Result<(), Invalid> {
        for message in scope.messages.iter().filter(|message| !scope.entries.contains(message.name())) {
            // A group declares a message, so it stands at the place of that message.
            match scope.groups.get(message.name()) {
                None => self.block(&format!("message {}", message.name()), |this| this.body(scope.symbol, message))?,
                Some(group) if group.extendee.is_some() => self.extend(scope, &[group])?,
                Some(group) if oneof_of(group).is_none() => self.field(scope, group)?,
                Some(_) => {}
            }
        }
        enums.iter().try_for_each(|declared| self.enumeration(scope.symbol, declared))
    }

    fn body(&mut self, outer: usize, message: &DescriptorProto) -> Result<(), Invalid> {
        let symbol = self.pool.child(outer, message.name()).unwrap_or(outer);
        let mut scope = Scope::new(symbol, &message.nested_type, message.field.iter().chain(&message.extension));
        scope.entries = self.entries(&scope, &message.field)?;
        let mut fields: Vec<_> = message.field.iter().collect();
        if self.is_sorted {
            fields.sort_by_key(|field| field.number());
        }
        let ranges = message.reserved_range.iter().map(|range| (range.start(), range.end() - 1)).collect();
        self.reserved(ranges, NUMBER_MAX, &message.reserved_name)?;
        self.section(|this| this.option_lines("MessageOptions", outer, options_of!(message)))?;
        let mut plain = fields.iter().filter(|field| oneof_of(field).is_none() && !is_group(field));
        self.section(|this| plain.try_for_each(|field| this.field(&scope, field)))?;
        self.section(|this| this.oneofs(&scope, message, &fields))?;
        self.section(|this| this.extension_ranges(outer, message))?;
        self.section(|this| this.types(&scope, &message.enum_type))?;
        self.section(|this| this.extensions(&scope, &message.extension))
    }

    /// The entry messages that `map<,>` can stand for. That form puts an entry after all declared messages, so the canonical text
    /// keeps an earlier entry as a message. Otherwise the indexes of the messages after it would change.
    fn entries<'a>(&mut self, scope: &Scope<'a>, fields: &[FieldDescriptorProto]) -> Result<BTreeSet<&'a str>, Invalid> {
        let used: BTreeSet<_> =
            fields.iter().filter_map(|field| self.entry_of(scope, field)).map(DescriptorProto::name).collect();
        let mut entries = BTreeSet::new();
        for nested in scope.messages.iter().rev() {
            if used.contains(nested.name()) && self.is_plain_entry(scope.symbol, nested)? {
                entries.insert(nested.name());
            } else if !self.is_sorted && scope.groups.get(nested.name()).is_none_or(|group| oneof_of(group).is_none()) {
                break;
            }
        }
        Ok(entries)
    }

    /// Whether `message` is a map entry that has nothing but its key and its value.
    fn is_plain_entry(&mut self, scope: usize, message: &DescriptorProto) -> Result<bool, Invalid> {
        let pool = self.pool;
        let linked =
            pool.child(scope, message.name()).and_then(|symbol| pool.message_of(symbol)).map(|index| &pool.messages[index]);
        let is_plain = |field: &FieldDescriptorProto| {
            matches!((field.number(), field.name()), (1, "key") | (2, "value"))
                && (field.label(), field.oneof_index, &field.json_name, &field.default_value)
                    == (Label::Optional, None, &None, &None)
                && options_of!(field).is_empty()
        };
        Ok(linked.is_some_and(|entry| entry.is_entry && pool.symbols[entry.symbol].children.len() == 2)
            && message.field.iter().all(is_plain)
            && (message.reserved_name.len(), message.reserved_range.len(), message.extension_range.len()) == (0, 0, 0)
            && self.settings("MessageOptions", scope, options_of!(message))?.len() <= 1)
    }

    /// The type of a repeated field, if it has the name and the place of the field's map entry.
    fn entry_of<'a>(&self, scope: &Scope<'a>, field: &FieldDescriptorProto) -> Option<&'a DescriptorProto> {
        let name = last_part(field.type_name());
        let is_map = (field.label(), field.r#type(), &field.extendee) == (Label::Repeated, Type::Message, &None)
            && name == camel_case(&format!("_{}_Entry", field.name()))
            && self.pool.descend(ROOT, field.type_name().trim_start_matches('.')) == self.pool.child(scope.symbol, name);
        scope.by_name.get(name).copied().filter(|_| is_map)
    }

    fn oneofs(&mut self, scope: &Scope<'_>, message: &DescriptorProto, fields: &[&FieldDescriptorProto]) -> Result<(), Invalid> {
        let mut oneofs: Vec<_> = message.oneof_decl.iter().map(|oneof| (oneof, Vec::new())).collect();
        for (index, field) in fields.iter().filter_map(|field| Some((oneof_of(field)?, *field))) {
            oneofs[index].1.push(field);
        }
        oneofs.retain(|(_, members)| !members.is_empty());
        if self.is_sorted {
            oneofs.sort_by_key(|(_, members)| members.first().map(|field| field.number()));
        }
        oneofs.iter().try_for_each(|(oneof, members)| {
            self.block(&format!("oneof {}", oneof.name()), |this| {
                this.option_lines("OneofOptions", scope.symbol, options_of!(oneof))?;
                this.section(|this| members.iter().try_for_each(|field| this.field(scope, field)))
            })
        })
    }

    fn extension_ranges(&mut self, outer: usize, message: &DescriptorProto) -> Result<(), Invalid> {
        let mut ranges: Vec<_> = message.extension_range.iter().collect();
        if self.is_sorted {
            ranges.sort_by_key(|range| range.start());
        }
        ranges.iter().try_for_each(|each| {
            let settings = self.settings("ExtensionRangeOptions", outer, options_of!(each))?;
            self.line(&format!("extensions {}{};", range(each.start(), each.end() - 1, NUMBER_MAX), self.brackets(&settings)))
        })
    }

    fn reserved(&mut self, mut ranges: Vec<(i32, i32)>, max: i32, names: &[String]) -> Result<(), Invalid> {
        let mut names: Vec<_> = names.iter().map(|name| quote(name.as_bytes())).collect();
        if self.is_sorted {
            ranges.sort_unstable();
            names.sort_unstable();
        }
        let ranges: Vec<_> = ranges.iter().map(|(first, last)| range(*first, *last, max)).collect();
        let per_line = if self.is_sorted { 1 } else { usize::MAX };
        ranges
            .chunks(per_line)
            .chain(names.chunks(per_line))
            .try_for_each(|line| self.line(&format!("reserved {};", line.join(", "))))
    }

    fn field(&mut self, scope: &Scope<'_>, field: &FieldDescriptorProto) -> Result<(), Invalid> {
        let mut settings = self.settings("FieldOptions", scope.symbol, options_of!(field))?;
        if let Some(default) = &field.default_value {
            let bytes = if field.r#type() == Type::Bytes { unescape(default) } else { None };
            let text = bytes.or((field.r#type() == Type::String).then(|| default.clone().into_bytes()));
            settings.push(("default".to_owned(), text.map_or_else(|| Literal::Word(default.clone()), Literal::Text)));
        }
        settings.extend(field.json_name.iter().map(|name| ("json_name".to_owned(), Literal::Text(name.clone().into_bytes()))));
        self.sort(&mut settings);
        let (name, number, brackets) = (field.name(), field.number(), self.brackets(&settings));
        if let Some(entry) = self.entry_of(scope, field).filter(|entry| scope.entries.contains(entry.name())) {
            let inner = self.pool.child(scope.symbol, entry.name()).unwrap_or(scope.symbol);
            let mut types = BTreeMap::new();
            for part in &entry.field {
                types.insert(part.number(), self.field_type(inner, part)?);
            }
            let types: Vec<_> = types.into_values().collect();
            return self.line(&format!("map<{}> {name} = {number}{brackets};", types.join(", ")));
        }
        let label = written_label(field, self.is_proto3).map_or("", |label| match label {
            Label::Optional => "optional ",
            Label::Required => "required ",
            Label::Repeated => "repeated ",
        });
        if let Some(body) = is_group(field).then(|| scope.by_name.get(last_part(field.type_name()))).flatten() {
            return self
                .block(&format!("{label}group {} = {number}{brackets}", body.name()), |this| this.body(scope.symbol, body));
        }
        let kind = self.field_type(scope.symbol, field)?;
        self.line(&format!("{label}{kind} {name} = {number}{brackets};"))
    }

    fn field_type(&mut self, scope: usize, field: &FieldDescriptorProto) -> Result<String, Invalid> {
        field.type_name.as_ref().map_or_else(|| Ok(keyword(field.r#type())), |name| self.type_name(scope, name))
    }

    fn type_name(&mut self, scope: usize, full_name: &str) -> Result<String, Invalid> {
        let symbol = (!self.is_sorted).then(|| self.pool.descend(ROOT, full_name.trim_start_matches('.'))).flatten();
        symbol.map_or_else(|| Ok(full_name.to_owned()), |symbol| self.pool.short_name(scope, symbol, self.budget))
    }

    fn extensions(&mut self, scope: &Scope<'_>, fields: &[FieldDescriptorProto]) -> Result<(), Invalid> {
        let mut fields: Vec<_> = fields.iter().filter(|field| !is_group(field)).collect();
        if self.is_sorted {
            fields.sort_by_key(|field| (field.extendee(), field.number()));
        }
        fields.chunk_by(|one, other| one.extendee == other.extendee).try_for_each(|fields| self.extend(scope, fields))
    }

    fn extend(&mut self, scope: &Scope<'_>, fields: &[&FieldDescriptorProto]) -> Result<(), Invalid> {
        let extendee = self.type_name(scope.symbol, fields.first().map_or("", |field| field.extendee()))?;
        self.block(&format!("extend {extendee}"), |this| fields.iter().try_for_each(|field| this.field(scope, field)))
    }

    fn enumeration(&mut self, scope: usize, declared: &EnumDescriptorProto) -> Result<(), Invalid> {
        let mut values: Vec<_> = declared.value.iter().collect();
        if self.is_sorted {
            // In proto3 the value 0 must stay before the negative ones.
            values.sort_by_key(|value| (self.is_proto3 && value.number() != 0, value.number(), value.name()));
        }
        self.block(&format!("enum {}", declared.name()), |this| {
            let ranges = declared.reserved_range.iter().map(|range| (range.start(), range.end())).collect();
            this.reserved(ranges, i32::MAX, &declared.reserved_name)?;
            this.section(|this| {
                this.option_lines("EnumOptions", scope, options_of!(declared))?;
                values.iter().try_for_each(|value| {
                    let settings = this.settings("EnumValueOptions", scope, options_of!(value))?;
                    this.line(&format!("{} = {}{};", value.name(), value.number(), this.brackets(&settings)))
                })
            })
        })
    }

    fn service(&mut self, service: &ServiceDescriptorProto) -> Result<(), Invalid> {
        let package = self.pool.package;
        let scope = self.pool.child(package, service.name()).unwrap_or(package);
        let stream = |is_stream| if is_stream { "stream " } else { "" };
        self.block(&format!("service {}", service.name()), |this| {
            this.option_lines("ServiceOptions", package, options_of!(service))?;
            this.section(|this| {
                service.method.iter().try_for_each(|method| {
                    let (input, output) =
                        (this.type_name(scope, method.input_type())?, this.type_name(scope, method.output_type())?);
                    let (up, down) = (stream(method.client_streaming()), stream(method.server_streaming()));
                    let head = format!("rpc {} ({up}{input}) returns ({down}{output})", method.name());
                    this.block(&head, |this| this.option_lines("MethodOptions", package, options_of!(method)))?;
                    this.out.truncate(this.out.len() - if this.out.ends_with(" {}\n") { 4 } else { 1 });
                    this.out.push_str(";\n");
                    Ok(())
                })
            })
        })
    }

    fn settings(&mut self, kind: &str, scope: usize, options: &[UninterpretedOption]) -> Result<Vec<Setting>, Invalid> {
        let mut settings = options::settings(self.pool, kind, scope, options, self.budget)?;
        self.budget.spend(settings.len() * self.level / 16)?;
        self.sort(&mut settings);
        Ok(settings)
    }

    fn sort(&self, settings: &mut [Setting]) {
        if self.is_sorted {
            settings.sort_by(|one, other| one.0.trim_start_matches('(').cmp(other.0.trim_start_matches('(')));
            settings.iter_mut().for_each(|(_, value)| value.sort());
        }
    }

    fn option_lines(&mut self, kind: &str, scope: usize, options: &[UninterpretedOption]) -> Result<(), Invalid> {
        self.settings(kind, scope, options)?.iter().try_for_each(|setting| {
            let mut text = String::from("option ");
            assignment(setting, self.level, &mut text);
            self.line(&(text + ";"))
        })
    }

    /// The options after a field or an enum value, with a space before them.
    fn brackets(&self, settings: &[Setting]) -> String {
        let mut out = String::new();
        match settings {
            [] => {}
            [only] => {
                out.push_str(" [");
                assignment(only, self.level, &mut out);
                out.push(']');
            }
            _ => {
                out.push(' ');
                print_lines(['[', ']'], settings, self.level, &mut out, |setting, out| assignment(setting, self.level + 1, out));
            }
        }
        out
    }
}

fn assignment((name, value): &Setting, level: usize, out: &mut String) {
    out.extend([name, " = "]);
    value.print(level, out);
}
