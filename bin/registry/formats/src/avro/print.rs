//! Prints a schema as the text that the registry stores.
//!
//! The text defines each named type at its first use, and gives only the name of a type from a source. The order of attributes is
//! that of Java's `Schema.toString`. This is not the specification's Parsing Canonical Form, which drops defaults and properties.

use super::logical::Logical;
use super::name::Name;
use super::schema::{Body, Field, Named, Primitive, Properties, Schema, Type};
use crate::excerpt::shown;
use crate::json::{Json, Number, quoted};
use crate::{Budget, Invalid};

/// [`Json::parse`] reads at most so many levels, and it must be able to read the printed text.
const LEVELS_MAX: usize = 127;

/// How much of the original text survives.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Style {
    /// Properties, aliases and defaults keep their order.
    Canonical,
    /// As Confluent's `normalize=true`: properties, aliases and the members of defaults are sorted, and `error` becomes `record`.
    Normalized,
}

/// Prints `schema` in at most `bytes_max` bytes.
pub fn print(schema: &Schema, style: Style, bytes_max: usize, budget: &mut Budget) -> Result<String, Invalid> {
    let is_defined = (0..schema.named.len()).map(|index| index < schema.imported).collect();
    let is_normalized = style == Style::Normalized;
    let mut printer = Printer { schema, is_normalized, bytes_max, is_defined, level: 0, out: String::new(), budget };
    printer.any(&schema.root, "")?;
    printer.budget.spend(printer.out.len() / 64)?;
    Ok(printer.out)
}

struct Printer<'a> {
    schema: &'a Schema,
    is_normalized: bool,
    bytes_max: usize,
    /// For each named type: a source or the text so far defines it.
    is_defined: Vec<bool>,
    /// The number of open JSON arrays and objects.
    level: usize,
    out: String,
    budget: &'a mut Budget,
}

impl Printer<'_> {
    fn any(&mut self, of: &Type, namespace: &str) -> Result<(), Invalid> {
        self.budget.spend(1)?;
        match of {
            Type::Primitive(primitive, properties) if properties.members.is_empty() => self.string(primitive.keyword()),
            Type::Primitive(primitive, properties) => self.unnamed(primitive.keyword(), None, properties, namespace),
            Type::Array(items, properties) => self.unnamed("array", Some(("items", items)), properties, namespace),
            Type::Map(values, properties) => self.unnamed("map", Some(("values", values)), properties, namespace),
            Type::Union(branches) => self.list(branches, |printer, branch| printer.any(branch, namespace)),
            Type::Named(index) => {
                let named = &self.schema.named[*index];
                if std::mem::replace(&mut self.is_defined[*index], true) {
                    self.reference(&named.name, namespace)
                } else {
                    self.definition(named, namespace)
                }
            }
        }
    }

    fn unnamed(&mut self, keyword: &str, part: Option<(&str, &Type)>, rest: &Properties, namespace: &str) -> Result<(), Invalid> {
        self.open("{\"type\":")?;
        self.string(keyword)?;
        if let Some((key, of)) = part {
            self.key(key)?;
            self.any(of, namespace)?;
        }
        self.properties(rest)?;
        self.close("}")
    }

    fn reference(&mut self, name: &Name, namespace: &str) -> Result<(), Invalid> {
        if name.namespace().is_empty() && !namespace.is_empty() {
            let rival = Name::new(name.simple(), namespace, self.budget);
            if rival.ok().and_then(|rival| self.schema.indexes.get(&rival)).is_some_and(|index| self.is_defined[*index]) {
                let name = shown(name.simple());
                return Err(Invalid(format!("the name {name} means a type with a namespace and one without: rename one")));
            }
        }
        self.string(relative(name, namespace))
    }

    fn definition(&mut self, named: &Named, outer: &str) -> Result<(), Invalid> {
        let namespace = named.name.namespace();
        let is_error = matches!(&named.body, Body::Record(record) if record.is_error && !self.is_normalized);
        self.open("{\"type\":")?;
        self.string(if is_error { "error" } else { named.body.keyword() })?;
        self.attribute("name", Some(named.name.simple()))?;
        self.attribute("namespace", (namespace != outer).then_some(namespace))?;
        self.attribute("doc", named.doc.as_deref().filter(|doc| !(self.is_normalized && doc.is_empty())))?;
        match &named.body {
            Body::Record(record) => {
                self.key("fields")?;
                self.list(&record.fields, |printer, field| printer.field(field, namespace))?;
            }
            Body::Enum(content) => {
                self.key("symbols")?;
                self.list(&content.symbols, |printer, symbol| printer.string(symbol))?;
                self.attribute("default", content.default.as_deref())?;
            }
            Body::Fixed(size) => self.push(&format!(",\"size\":{size}"))?,
        }
        self.properties(&named.properties)?;
        self.aliases(&named.aliases, |alias| {
            // Without the dot, the alias would move into the type's namespace.
            let dot = if alias.namespace().is_empty() && !namespace.is_empty() { "." } else { "" };
            [dot, relative(alias, namespace)].concat()
        })?;
        self.close("}")
    }

    fn field(&mut self, field: &Field, namespace: &str) -> Result<(), Invalid> {
        self.open("{\"name\":")?;
        self.string(&field.name)?;
        self.key("type")?;
        self.any(&field.of, namespace)?;
        self.attribute("doc", field.doc.as_deref())?;
        if let Some(default) = &field.default {
            let float = if self.is_normalized { as_float(&field.of, default) } else { None };
            self.key("default")?;
            self.json(float.as_ref().unwrap_or(default))?;
        }
        self.attribute("order", field.order)?;
        self.aliases(&field.aliases, String::clone)?;
        self.properties(&field.properties)?;
        self.close("}")
    }

    fn aliases<T: Ord>(&mut self, aliases: &[T], spell: impl Fn(&T) -> String) -> Result<(), Invalid> {
        if aliases.is_empty() {
            return Ok(());
        }
        self.budget.spend(aliases.len())?;
        let mut aliases: Vec<&T> = aliases.iter().collect();
        if self.is_normalized {
            aliases.sort();
        }
        self.key("aliases")?;
        self.list(&aliases, |printer, alias| printer.string(&spell(alias)))
    }

    fn properties(&mut self, properties: &Properties) -> Result<(), Invalid> {
        let mut members: Vec<_> = properties.members.iter().collect();
        if self.is_normalized {
            let first: &[&str] = match properties.logical {
                Some(Logical::Decimal(0)) => &["logicalType", "precision"],
                Some(Logical::Decimal(_)) => &["logicalType", "precision", "scale"],
                Some(_) => &["logicalType"],
                None => &[],
            };
            members.sort_by_key(|(key, _)| (!first.contains(&key.as_str()), key));
        }
        members.into_iter().try_for_each(|(key, value)| {
            self.key(key)?;
            self.json(value)
        })
    }

    fn json(&mut self, value: &Json) -> Result<(), Invalid> {
        self.budget.spend(1)?;
        match value {
            Json::Array(items) => self.list(items, Self::json),
            Json::Object(members) => {
                let mut members: Vec<_> = members.iter().collect();
                if self.is_normalized {
                    members.sort_by_key(|(key, _)| key);
                }
                self.open("{")?;
                for (index, (key, value)) in members.into_iter().enumerate() {
                    self.push(if index == 0 { "" } else { "," })?;
                    self.string(key)?;
                    self.push(":")?;
                    self.json(value)?;
                }
                self.close("}")
            }
            Json::Null | Json::Bool(_) | Json::Number(_) | Json::String(_) => self.push(&value.to_string()),
        }
    }

    fn list<T>(&mut self, items: &[T], mut print: impl FnMut(&mut Self, &T) -> Result<(), Invalid>) -> Result<(), Invalid> {
        self.open("[")?;
        for (index, item) in items.iter().enumerate() {
            self.push(if index == 0 { "" } else { "," })?;
            print(self, item)?;
        }
        self.close("]")
    }

    fn attribute(&mut self, key: &str, value: Option<&str>) -> Result<(), Invalid> {
        let Some(value) = value else { return Ok(()) };
        self.key(key)?;
        self.string(value)
    }

    /// Starts a member that is not the first of its object.
    fn key(&mut self, key: &str) -> Result<(), Invalid> {
        self.push(",")?;
        self.string(key)?;
        self.push(":")
    }

    fn string(&mut self, text: &str) -> Result<(), Invalid> {
        self.push(&quoted(text))
    }

    fn open(&mut self, text: &str) -> Result<(), Invalid> {
        if self.level == LEVELS_MAX {
            return Err(Invalid(format!(
                "the schema has more than {LEVELS_MAX} levels in its stored form: define each type before its first use"
            )));
        }
        self.level += 1;
        self.push(text)
    }

    fn close(&mut self, text: &str) -> Result<(), Invalid> {
        self.level -= 1;
        self.push(text)
    }

    fn push(&mut self, text: &str) -> Result<(), Invalid> {
        if self.out.len() + text.len() > self.bytes_max {
            return Err(Invalid(format!(
                "the schema grows beyond {} bytes in its stored form: use shorter names",
                self.bytes_max
            )));
        }
        self.out.push_str(text);
        Ok(())
    }
}

/// The shortest spelling of `name` inside `namespace` that does not look like a keyword.
fn relative<'a>(name: &'a Name, namespace: &str) -> &'a str {
    let simple = name.simple();
    let is_keyword = Primitive::of(simple).is_some() || ["record", "enum", "fixed", "array", "map", "union"].contains(&simple);
    if name.namespace() == namespace && !is_keyword { simple } else { name.full() }
}

/// The default `1` of a float or a double becomes `1.0`. In a union, the first branch decides.
fn as_float(of: &Type, default: &Json) -> Option<Json> {
    let first = if let Type::Union(branches) = of { branches.first()? } else { of };
    let (Type::Primitive(Primitive::Float | Primitive::Double, _), Json::Number(number)) = (first, default) else { return None };
    Number::from_f64(number.as_f64()?).map(Json::Number)
}
