//! Gives the [`Outline`] of a JSON schema. It leaves out properties that have no type, or through which an object contains itself.

use super::index::Index;
use super::shape::Id;
use crate::json::Json;
use crate::outline::{DEFAULT_PRECISION, Integer, Member, Outline, Presence};
use crate::{Budget, Invalid};
use std::collections::BTreeSet;

type Found = Result<Option<Outline>, Invalid>;

/// The outline of the main schema. `targets` has the targets of each subschema's references.
pub fn outline(main: &Json, index: &Index<'_>, targets: &[Vec<Id>], budget: &mut Budget) -> Result<Outline, Invalid> {
    Walk { index, targets, open: Vec::new() }.of(main, budget)?.ok_or_else(|| Invalid::new("the schema states no type"))
}

struct Walk<'a> {
    index: &'a Index<'a>,
    targets: &'a [Vec<Id>],
    /// The subschemas around the current one.
    open: Vec<Id>,
}

impl Walk<'_> {
    fn of(&mut self, schema: &Json, budget: &mut Budget) -> Found {
        let Some(id) = self.index.id_of(schema).filter(|id| !self.open.contains(id)) else { return Ok(None) };
        budget.spend(schema.as_object().map_or(0, |keywords| keywords.len() / 8))?;
        self.open.push(id);
        let found = budget.nested(|budget| match self.targets[id].first() {
            Some(target) => self.of(self.index.places[*target].json, budget),
            None => self.by_keywords(schema, budget),
        });
        self.open.pop();
        found
    }

    fn by_keywords(&mut self, schema: &Json, budget: &mut Budget) -> Found {
        let list = |keyword| schema.get(keyword).and_then(Json::as_array);
        let has_properties = schema.get("properties").is_some();
        let kind = schema.get("type").and_then(Json::as_str).or(has_properties.then_some("object"));
        if let Some(kinds) = list("type") {
            return union(kinds.iter().filter_map(Json::as_str).map(|kind| self.typed(kind, schema, budget)));
        }
        if let Some(branches) =
            list("oneOf").or(list("anyOf")).filter(|_| !has_properties && matches!(kind, None | Some("object")))
        {
            return union(branches.iter().map(|branch| self.of(branch, budget)));
        }
        let example = schema.get("const").or_else(|| list("enum")?.first());
        let mut found = kind.or(example.map(kind_of)).map_or(Ok(None), |kind| self.typed(kind, schema, budget))?;
        for part in list("allOf").unwrap_or_default() {
            match (&mut found, self.of(part, budget)?) {
                (Some(Outline::Record(members)), Some(Outline::Record(more))) => members.extend(more),
                (None, part) => found = part,
                (Some(_), _) => {}
            }
        }
        if let Some(Outline::Record(members)) = &mut found {
            let mut names = BTreeSet::new();
            members.retain(|member| names.insert(member.name.clone()));
        }
        Ok(found)
    }

    fn typed(&mut self, kind: &str, schema: &Json, budget: &mut Budget) -> Found {
        let text = |keyword| schema.get(keyword).and_then(Json::as_str).unwrap_or_default();
        let logical = text("title").strip_prefix("org.apache.kafka.connect.data.");
        Ok(Some(match (kind, logical.unwrap_or(text("connect.type"))) {
            ("null", _) => Outline::Null,
            ("boolean", _) => Outline::Boolean,
            ("integer" | "number", "Decimal") => decimal(schema),
            ("integer" | "number", "Date") => Outline::Date,
            ("integer" | "number", "Time") => Outline::Time,
            ("integer" | "number", "Timestamp") => Outline::Timestamp,
            ("integer" | "number", "int8" | "int16" | "int32") => Outline::Integer(Integer::Int32),
            ("integer", _) | ("number", "int64") => Outline::Integer(Integer::Int64),
            ("number", _) => Outline::Double,
            ("string", "bytes") => Outline::Bytes(None),
            ("string", _) => Outline::String,
            ("array", hint) => {
                let Some(items) = self.under("items", schema, budget)? else { return Ok(None) };
                crate::outline::as_entry(&items).filter(|_| hint == "map").unwrap_or_else(|| Outline::Array(Box::new(items)))
            }
            _ => match schema.get("properties").and_then(Json::as_object) {
                Some(properties) => self.record(properties, schema, budget)?,
                None => self.under("additionalProperties", schema, budget)?.map_or(Outline::Record(Vec::new()), Outline::map_of),
            },
        }))
    }

    fn under(&mut self, keyword: &str, schema: &Json, budget: &mut Budget) -> Found {
        schema.get(keyword).map_or(Ok(None), |inner| self.of(inner, budget))
    }

    fn record(&mut self, properties: &[(String, Json)], schema: &Json, budget: &mut Budget) -> Result<Outline, Invalid> {
        let required = schema.get("required").and_then(Json::as_array).unwrap_or_default();
        budget.spend(required.len() + properties.len())?;
        let required: BTreeSet<&str> = required.iter().filter_map(Json::as_str).collect();
        let mut members = Vec::new();
        for (name, property) in properties {
            let Some(outline) = self.of(property, budget)? else { continue };
            let presence = if required.contains(name.as_str()) { Presence::Required } else { Presence::Optional };
            let place = if let Some(Json::Number(place)) = property.get("connect.index") { place.as_u64() } else { None };
            let member = Member::paid(name, outline, property.get("default"), budget)?;
            members.push((place.unwrap_or(u64::MAX), Member { presence, ..member }));
        }
        members.sort_by_key(|(place, _)| *place);
        Ok(Outline::Record(members.into_iter().map(|(_, member)| member).collect()))
    }
}

fn union(branches: impl Iterator<Item = Found>) -> Found {
    let mut branches: Vec<Outline> = branches.filter_map(Result::transpose).collect::<Result<_, _>>()?;
    // Kafka Connect numbers the branches without null.
    branches.sort_by_key(|branch| *branch == Outline::Null);
    branches.dedup();
    let has_values = branches.first().is_some_and(|first| *first != Outline::Null);
    let named = branches.into_iter().enumerate().map(|(at, branch)| Member::new(&format!("connect_union_field_{at}"), branch));
    Ok(has_values.then(|| Outline::Union(named.collect())))
}

fn decimal(schema: &Json) -> Outline {
    let number = |name| schema.get("connect.parameters")?.get(name)?.as_str()?.parse().ok();
    let precision = number("connect.decimal.precision").unwrap_or(DEFAULT_PRECISION);
    Outline::Decimal { precision, scale: number("scale").unwrap_or(0), size: None }
}

fn kind_of(value: &Json) -> &'static str {
    match value {
        Json::Bool(_) => "boolean",
        Json::Number(_) => "number",
        Json::Null | Json::String(_) | Json::Array(_) | Json::Object(_) => "string",
    }
}
