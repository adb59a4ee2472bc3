//! Parses and validates the text of an Avro schema and of its sources.
//!
//! A text may use a name before it defines the name, as in Java since Avro 1.12. The parser does not check the defaults of
//! fields. Source: "Schema Declaration" in the Avro specification, and the behaviour of Java's `Schema.Parser`.

use super::comments::without_comments;
use super::logical::{Logical, size_of};
use super::name::{Name, check_identifier, check_length, lookup_steps};
use super::schema::{Body, Enum, Field, Named, Primitive, Properties, Record, Schema, Type};
use crate::excerpt::{clipped, shown};
use crate::json::{Json, Number};
use crate::{Budget, Invalid, Source};
use std::collections::{BTreeMap, BTreeSet};

/// These attributes of a type are never properties, even where they mean nothing.
const TYPE_ATTRIBUTES: [&str; 10] =
    ["type", "name", "namespace", "doc", "aliases", "fields", "symbols", "items", "values", "size"];

/// These attributes of a field are never properties.
const FIELD_ATTRIBUTES: [&str; 6] = ["name", "type", "doc", "default", "order", "aliases"];

/// Parses `text`, which may use the named types of `sources`.
pub fn parse(text: &str, sources: &[Source<'_>], budget: &mut Budget) -> Result<Schema, Invalid> {
    let mut parser = Parser::default();
    for source in sources {
        let in_source = |reason| Invalid(format!("in the reference {}, {reason}", shown(source.name)));
        parser.document(source.text, budget).map_err(in_source)?;
    }
    let imported = parser.slots.len();
    let root = parser.document(text, budget)?;
    // `document` has refused every empty slot, so the indexes stay right.
    Ok(Schema { root, named: parser.slots.into_iter().flatten().collect(), indexes: parser.indexes, imported })
}

#[derive(Default)]
struct Parser {
    /// A slot is empty until the definition of its name ends.
    slots: Vec<Option<Named>>,
    indexes: BTreeMap<Name, usize>,
    /// The text has used these names, and their definition has not started yet.
    undefined: BTreeSet<Name>,
    /// The current text has started a definition for these slots.
    defined_here: BTreeSet<usize>,
}

impl Parser {
    fn document(&mut self, text: &str, budget: &mut Budget) -> Result<Type, Invalid> {
        // Each of these characters can start a JSON value or a key, which needs memory.
        budget.spend(text.len() / 32 + text.bytes().filter(|byte| matches!(byte, b',' | b':' | b'[' | b'{')).count())?;
        self.defined_here.clear();
        let root = self.any(&Json::parse(&without_comments(text))?, "", budget)?;
        match self.undefined.first() {
            Some(name) => Err(Invalid(format!("the type {} is unknown: define it or add a reference", shown(name.full())))),
            None => Ok(root),
        }
    }

    fn any(&mut self, json: &Json, namespace: &str, budget: &mut Budget) -> Result<Type, Invalid> {
        budget.nested(|budget| match json {
            Json::String(name) => self.reference(name, namespace, budget),
            Json::Array(branches) => self.union(branches, namespace, budget),
            Json::Object(_) => self.object(json, namespace, budget),
            Json::Null | Json::Bool(_) | Json::Number(_) => {
                Err(Invalid(format!("{json} is not a type: write a name in quotes, an object or an array")))
            }
        })
    }

    fn reference(&mut self, text: &str, namespace: &str, budget: &mut Budget) -> Result<Type, Invalid> {
        if let Some(primitive) = Primitive::of(text) {
            return Ok(Type::Primitive(primitive, Properties::default()));
        }
        let name = Name::new(text, namespace, budget)?;
        let known = self.indexes.get(&name).copied();
        if let Some(index) = known.filter(|_| !self.undefined.contains(&name)) {
            return Ok(Type::Named(index));
        }
        // A simple name may also mean a type without a namespace.
        let bare = Name::new(text, "", budget)?;
        if let Some(index) = self.indexes.get(&bare).filter(|_| !self.undefined.contains(&bare)) {
            return Ok(Type::Named(*index));
        }
        let index = self.slot(&name, budget)?;
        self.undefined.insert(name);
        Ok(Type::Named(index))
    }

    fn slot(&mut self, name: &Name, budget: &mut Budget) -> Result<usize, Invalid> {
        budget.spend(4 + lookup_steps(name.full()))?;
        let index = *self.indexes.entry(name.clone()).or_insert(self.slots.len());
        if index == self.slots.len() {
            self.slots.push(None);
        }
        Ok(index)
    }

    fn union(&mut self, items: &[Json], namespace: &str, budget: &mut Budget) -> Result<Type, Invalid> {
        let (mut branches, mut seen) = (Vec::new(), BTreeSet::new());
        for item in items {
            let branch = self.any(item, namespace, budget)?;
            let key = match &branch {
                Type::Primitive(primitive, _) => (primitive.keyword(), 0),
                Type::Array(..) => ("array", 0),
                Type::Map(..) => ("map", 0),
                Type::Named(index) => ("named", *index),
                Type::Union(_) => return Err(Invalid::new("a union contains another union: merge the two")),
            };
            if !seen.insert(key) {
                let named = self.indexes.iter().find(|(_, index)| key == ("named", **index));
                let name = named.map_or(key.0, |(name, _)| name.full());
                return Err(Invalid(format!("a union has the type {} twice: remove one", shown(name))));
            }
            branches.push(branch);
        }
        Ok(Type::Union(branches))
    }

    fn object(&mut self, json: &Json, namespace: &str, budget: &mut Budget) -> Result<Type, Invalid> {
        let keyword = text(json, "type").ok_or_else(|| missing("the type", json, "a string", "type"))?;
        if let Some(primitive) = Primitive::of(keyword) {
            let logical = Logical::of_primitive(primitive, json);
            return Ok(Type::Primitive(primitive, Properties { logical, ..properties(json, &TYPE_ATTRIBUTES) }));
        }
        let part = |key| json.get(key).ok_or_else(|| missing("the type", json, "a type", key));
        match keyword {
            "array" => {
                Ok(Type::Array(Box::new(self.any(part("items")?, namespace, budget)?), properties(json, &TYPE_ATTRIBUTES)))
            }
            "map" => Ok(Type::Map(Box::new(self.any(part("values")?, namespace, budget)?), properties(json, &TYPE_ATTRIBUTES))),
            "record" | "error" | "enum" | "fixed" => self.definition(keyword, json, namespace, budget).map(Type::Named),
            name => self.reference(name, namespace, budget),
        }
    }

    fn definition(&mut self, keyword: &str, json: &Json, namespace: &str, budget: &mut Budget) -> Result<usize, Invalid> {
        let name = text(json, "name").ok_or_else(|| missing("the type", json, "a string", "name"))?;
        let name = Name::new(name, text(json, "namespace").unwrap_or(namespace), budget)?;
        check_identifier("name", name.simple())?;
        if Primitive::of(name.full()).is_some() {
            return Err(Invalid(format!("the name {} belongs to a primitive type: choose another name", shown(name.full()))));
        }
        let index = self.slot(&name, budget)?;
        self.undefined.remove(&name);
        let is_first_here = self.defined_here.insert(index);
        // Java lets one text repeat an enum or a fixed, but not a record.
        if !is_first_here && (self.slots[index].is_none() || matches!(keyword, "record" | "error")) {
            return Err(Invalid(format!("the type {} is defined twice: use its name the second time", shown(name.full()))));
        }
        let mut properties = properties(json, &TYPE_ATTRIBUTES);
        let body = match keyword {
            "enum" => {
                properties.members.retain(|(key, _)| key != "default");
                Body::Enum(enumeration(json, budget)?)
            }
            "fixed" => {
                let size = json.get("size").and_then(size_of);
                let size = size.ok_or_else(|| missing("the type", json, "an integer from 0 to 2147483647", "size"))?;
                properties.logical = Logical::of_fixed(size, json);
                Body::Fixed(size)
            }
            _ => Body::Record(self.record(json, &name, keyword == "error", budget)?),
        };
        let aliases = aliases(json, |alias| Name::new(alias, name.namespace(), budget))?;
        let named = Named { name, doc: text(json, "doc").map(str::to_owned), aliases, properties, body };
        match &self.slots[index] {
            None => self.slots[index] = Some(named),
            Some(earlier) => check_repetition(earlier, &named)?,
        }
        Ok(index)
    }

    fn record(&mut self, json: &Json, name: &Name, is_error: bool, budget: &mut Budget) -> Result<Record, Invalid> {
        let items = json.get("fields").and_then(Json::as_array).ok_or_else(|| missing("the type", json, "an array", "fields"))?;
        let mut record = Record { fields: Vec::new(), positions: BTreeMap::new(), is_error };
        for item in items {
            let field = self.field(item, name.namespace(), budget)?;
            if record.positions.insert(field.name.clone(), record.fields.len()).is_some() {
                let (record, field) = (shown(name.simple()), shown(&field.name));
                return Err(Invalid(format!("the record {record} has the field {field} twice: rename one")));
            }
            record.fields.push(field);
        }
        Ok(record)
    }

    fn field(&mut self, json: &Json, namespace: &str, budget: &mut Budget) -> Result<Field, Invalid> {
        let name = text(json, "name").ok_or_else(|| missing("the field", json, "a string", "name"))?;
        check_identifier("field name", name)?;
        budget.spend(lookup_steps(name))?;
        let of = self.any(json.get("type").ok_or_else(|| missing("the field", json, "a type", "type"))?, namespace, budget)?;
        Ok(Field {
            name: name.to_owned(),
            doc: text(json, "doc").map(str::to_owned),
            default: json.get("default").map(|default| number_in_text(&of, default).unwrap_or_else(|| default.clone())),
            order: order(json)?,
            aliases: aliases(json, |alias| check_length(alias).map(|()| alias.to_owned()))?,
            properties: properties(json, &FIELD_ATTRIBUTES),
            of,
        })
    }
}

/// Two sources may define the same type. The first difference ends the parse, so a comparison costs as much as the later text.
fn check_repetition(earlier: &Named, later: &Named) -> Result<(), Invalid> {
    if earlier.body == later.body && earlier.properties == later.properties {
        return Ok(());
    }
    Err(Invalid(format!("the type {} has two different definitions: rename or remove one", shown(later.name.full()))))
}

fn enumeration(json: &Json, budget: &mut Budget) -> Result<Enum, Invalid> {
    let no_symbols = || missing("the type", json, "an array of strings", "symbols");
    let (mut symbols, mut seen) = (Vec::new(), BTreeSet::new());
    for item in json.get("symbols").and_then(Json::as_array).ok_or_else(no_symbols)? {
        let symbol = item.as_str().ok_or_else(no_symbols)?;
        check_identifier("symbol", symbol)?;
        budget.spend(lookup_steps(symbol))?;
        if !seen.insert(symbol) {
            return Err(Invalid(format!("an enum has the symbol {} twice: remove one", shown(symbol))));
        }
        symbols.push(symbol.to_owned());
    }
    let default = text(json, "default");
    if let Some(default) = default.filter(|default| !seen.contains(default)) {
        return Err(Invalid(format!("the default {} of an enum is not one of its symbols: add it to them", shown(default))));
    }
    Ok(Enum { symbols, default: default.map(str::to_owned) })
}

/// Java reads the default of a float or a double from a string too.
fn number_in_text(of: &Type, default: &Json) -> Option<Json> {
    let Type::Primitive(Primitive::Float | Primitive::Double, _) = of else { return None };
    Number::from_f64(default.as_str()?.trim().parse().ok()?).map(Json::Number)
}

fn order(field: &Json) -> Result<Option<&'static str>, Invalid> {
    let Some(value) = field.get("order") else { return Ok(None) };
    match value.as_str().map(str::to_ascii_lowercase).as_deref() {
        Some("ascending") => Ok(None),
        Some("descending") => Ok(Some("descending")),
        Some("ignore") => Ok(Some("ignore")),
        Some(_) | None => Err(missing("the field", field, "ascending, descending or ignore", "order")),
    }
}

fn aliases<T: Clone + Ord>(json: &Json, mut read: impl FnMut(&str) -> Result<T, Invalid>) -> Result<Vec<T>, Invalid> {
    let Some(value) = json.get("aliases") else { return Ok(Vec::new()) };
    let wrong = || missing("the definition", json, "an array of strings", "aliases");
    let (mut aliases, mut seen) = (Vec::new(), BTreeSet::new());
    for item in value.as_array().ok_or_else(wrong)? {
        let alias = read(item.as_str().ok_or_else(wrong)?)?;
        if seen.insert(alias.clone()) {
            aliases.push(alias);
        }
    }
    Ok(aliases)
}

fn properties(json: &Json, reserved: &[&str]) -> Properties {
    let members = json.as_object().unwrap_or_default().iter().filter(|(key, _)| !reserved.contains(&key.as_str()));
    Properties { members: members.cloned().collect(), logical: None }
}

fn text<'a>(json: &'a Json, key: &str) -> Option<&'a str> {
    json.get(key)?.as_str()
}

fn missing(role: &str, json: &Json, value: &str, key: &str) -> Invalid {
    let owner = text(json, "name").map_or_else(|| clipped(&json.to_string()), shown);
    Invalid(format!("{role} {owner} needs {value} as its attribute \"{key}\""))
}
