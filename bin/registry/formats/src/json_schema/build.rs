//! Makes the [`Graph`] from the checked subschemas and the targets of their references.
//!
//! A schema without `type` gets a shape for each type that its keywords restrict. Before draft 2019-09, `$ref` hides the keywords
//! beside it. This module does not check keywords, and does not recurse.

use super::index::{Index, Place};
use super::keyword::{Draft, Role};
use super::pattern::Pattern;
use super::scalar::BOUNDS;
use super::shape::{Array, Combination, Graph, Id, Limits, Member, Node, Numeric, Object, Property, Rest, Rule, Shape};
use crate::excerpt::shown;
use crate::json::{Json, Number};
use crate::{Budget, Invalid};
use std::collections::{BTreeMap, BTreeSet};

/// The graph. A subschema keeps its id, and the implied members of combinations follow.
pub fn graph(index: &Index<'_>, targets: &[Vec<Id>], budget: &mut Budget) -> Result<Graph, Invalid> {
    let mut builder = Builder { index, ends: ends(index, targets)?, implied: Vec::new(), budget };
    let mut nodes = Vec::with_capacity(index.places.len());
    for (id, (place, targets)) in index.places.iter().zip(targets).enumerate() {
        let shape = if builder.ends[id] == id { builder.shape(place, targets)? } else { Shape::Anything };
        nodes.push(Node { shape, is_connect_bytes: place.json.get("connect.type").and_then(Json::as_str) == Some("bytes") });
    }
    nodes.append(&mut builder.implied);
    Ok(Graph { nodes, root: builder.ends[0] })
}

/// For each subschema, the end of its chain of pure references. The time is linear.
fn ends(index: &Index<'_>, targets: &[Vec<Id>]) -> Result<Vec<Id>, Invalid> {
    let next = |id: Id| {
        let place = &index.places[id];
        let is_pure = place.keywords.len() == 1 || index.resources[place.resource].draft < Draft::Of2019;
        targets[id].first().copied().filter(|_| is_pure)
    };
    let mut ends: Vec<Id> = (0..targets.len()).collect();
    let mut chain = Vec::new();
    for start in 0..ends.len() {
        let mut id = start;
        while let Some(target) = next(id).filter(|_| ends[id] == id) {
            if chain.len() > ends.len() {
                let text = index.places[id].keywords.iter().find(|one| one.1 == Role::Reference).and_then(|one| one.2.as_str());
                let text = shown(text.unwrap_or_default());
                return Err(Invalid(format!(
                    "the $ref {text} leads back to itself: one schema in the circle must be more than a $ref"
                )));
            }
            chain.push(id);
            id = target;
        }
        let end = ends[id];
        chain.drain(..).for_each(|link| ends[link] = end);
    }
    Ok(ends)
}

struct Builder<'b, 'a> {
    index: &'b Index<'a>,
    ends: Vec<Id>,
    implied: Vec<Node>,
    budget: &'b mut Budget,
}

impl Builder<'_, '_> {
    fn shape(&mut self, place: &Place<'_>, targets: &[Id]) -> Result<Shape, Invalid> {
        if *place.json == Json::Bool(false) {
            return Ok(Shape::Nothing);
        }
        let mut parts = self.typed_parts(place)?;
        if let Some(values) = get(place, "enum").and_then(Json::as_array) {
            parts.push(Shape::Enum(values.iter().map(|value| self.text(value)).collect::<Result<_, _>>()?));
        }
        if let Some(value) = get(place, "const") {
            parts.push(Shape::Const(self.text(value)?));
        }
        for rule in [Rule::All, Rule::Any, Rule::One] {
            if let Some(members) = get(place, rule.keyword()).and_then(Json::as_array) {
                parts.push(self.written(rule, members)?);
            }
        }
        parts.extend(get(place, "not").map(|schema| Shape::Not(self.id(schema))));
        if ["if", "then", "else"].iter().any(|keyword| get(place, keyword).is_some()) {
            parts.push(Shape::Conditional);
        }
        if targets.is_empty() && parts.len() <= 1 {
            return Ok(parts.pop().unwrap_or(Shape::Anything));
        }
        let mut members = self.imply(parts)?;
        members.extend(targets.iter().map(|&target| Member { schema: self.ends[target], written: None }));
        Ok(Shape::Combination(Combination { rule: Rule::All, members }))
    }

    /// The shape that `type` names. Without `type`, the shapes that the other keywords suggest.
    fn typed_parts(&mut self, place: &Place<'_>) -> Result<Vec<Shape>, Invalid> {
        let Some(named) = get(place, "type") else {
            let is_suggested = |name: &&'static str| place.keywords.iter().any(|one| one.1 == Role::Of(name));
            return ["array", "object", "number", "string"]
                .into_iter()
                .filter(is_suggested)
                .map(|name| self.typed(name, place))
                .collect();
        };
        if let Some(name) = named.as_str() {
            return Ok(vec![self.typed(name, place)?]);
        }
        let parts = names(Some(named)).into_iter().map(|name| self.typed(name, place)).collect::<Result<_, _>>()?;
        Ok(vec![Shape::Combination(Combination { rule: Rule::Any, members: self.imply(parts)? })])
    }

    fn typed(&mut self, name: &str, place: &Place<'_>) -> Result<Shape, Invalid> {
        self.budget.spend(1)?;
        Ok(match name {
            "null" => Shape::Null,
            "boolean" => Shape::Boolean,
            "string" => Shape::String(limits(place, "string"), get(place, "pattern").and_then(Json::as_str).map(str::to_owned)),
            "array" => Shape::Array(Box::new(self.array(place))),
            "object" => Shape::Object(Box::new(self.object(place)?)),
            _ => Shape::Number(Box::new(Numeric {
                is_integer: name == "integer",
                limits: limits(place, "number"),
                multiple_of: get(place, "multipleOf").and_then(number),
            })),
        })
    }

    fn array(&self, place: &Place<'_>) -> Array {
        let is_2020 = self.index.resources[place.resource].draft == Draft::Of2020;
        let (tuple_keyword, further) = if is_2020 { ("prefixItems", "items") } else { ("items", "additionalItems") };
        let tuple = get(place, tuple_keyword).and_then(Json::as_array);
        let items = get(place, "items").filter(|items| tuple.is_none() && !(is_2020 && matches!(items, Json::Bool(_))));
        let (rest_keyword, rest) = self.rest(place, further, "unevaluatedItems");
        Array {
            items: items.map(|schema| self.id(schema)),
            tuple: tuple.unwrap_or_default().iter().map(|schema| self.id(schema)).collect(),
            rest: if is_2020 && items.is_some() { Rest::Open } else { rest },
            tuple_keyword,
            rest_keyword,
            is_unique: get(place, "uniqueItems") == Some(&Json::Bool(true)),
            limits: limits(place, "array"),
        }
    }

    fn object(&mut self, place: &Place<'_>) -> Result<Object, Invalid> {
        let members = |keyword| get(place, keyword).and_then(Json::as_object).unwrap_or_default();
        let required = names(get(place, "required"));
        self.budget.spend(4 + required.len() + members("properties").len())?;
        let property = |(name, schema): &(String, Json)| {
            let (is_required, has_default) = (required.contains(name.as_str()), schema.get("default").is_some());
            (name.clone(), Property { schema: self.id(schema), is_required, has_default })
        };
        let (rest_keyword, rest) = self.rest(place, "additionalProperties", "unevaluatedProperties");
        let mut object = Object {
            properties: members("properties").iter().map(property).collect(),
            patterns: Vec::new(),
            rest,
            rest_keyword,
            dependent_names: BTreeMap::new(),
            dependent_schemas: BTreeMap::new(),
            limits: limits(place, "object"),
        };
        for (text, schema) in members("patternProperties") {
            self.budget.spend(2 + text.len())?;
            object.patterns.push((Pattern::parse(text).map_err(Invalid::new)?, self.id(schema)));
        }
        for keyword in ["dependencies", "dependentRequired", "dependentSchemas"] {
            for (name, value) in members(keyword) {
                self.budget.spend(4 + value.as_array().map_or(0, <[Json]>::len))?;
                if value.as_array().is_some() {
                    let others = names(Some(value)).into_iter().map(str::to_owned).collect();
                    object.dependent_names.insert(name.clone(), (keyword, others));
                } else {
                    object.dependent_schemas.insert(name.clone(), (keyword, self.id(value)));
                }
            }
        }
        Ok(object)
    }

    /// A combination as the user wrote it. Members with the same text count once.
    fn written(&mut self, rule: Rule, schemas: &[Json]) -> Result<Shape, Invalid> {
        let (mut seen, mut members) = (BTreeSet::new(), Vec::new());
        for (position, schema) in schemas.iter().enumerate() {
            let text = self.text(schema)?;
            // FNV-1a. The hash only suggests which members to compare first.
            let hash = text
                .bytes()
                .fold(0xcbf2_9ce4_8422_2325, |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3));
            if seen.insert(text) {
                members.push(Member { schema: self.id(schema), written: Some((position, hash)) });
            }
        }
        Ok(Shape::Combination(Combination { rule, members }))
    }

    /// Gives each shape a node of its own.
    fn imply(&mut self, shapes: Vec<Shape>) -> Result<Vec<Member>, Invalid> {
        self.budget.spend(2 * shapes.len())?;
        let first = self.ends.len() + self.implied.len();
        let members = (first..first + shapes.len()).map(|schema| Member { schema, written: None }).collect();
        self.implied.extend(shapes.into_iter().map(|shape| Node { shape, is_connect_bytes: false }));
        Ok(members)
    }

    /// A text that is the same for equal values: members are sorted, and `1.0` is `1`.
    fn text(&mut self, value: &Json) -> Result<String, Invalid> {
        let mut value = value.sorted();
        let (mut waiting, mut count) = (vec![&mut value], 0);
        while let Some(part) = waiting.pop() {
            count += 1;
            match part {
                Json::Array(items) => waiting.extend(items),
                Json::Object(members) => waiting.extend(members.iter_mut().map(|member| &mut member.1)),
                Json::Number(number) => {
                    if let Some(whole) = number.as_f64().filter(|float| float.fract() == 0.0 && float.abs() < 9e15) {
                        *number = Number::from(whole as i64);
                    }
                }
                Json::Null | Json::Bool(_) | Json::String(_) => {}
            }
        }
        let text = value.to_string();
        self.budget.spend(count + 1 + text.len() / 32)?;
        Ok(text)
    }

    /// The rule for unlisted parts, and its keyword. As in Confluent, the keyword `unevaluated` stands in for a missing `usual`.
    fn rest(&self, place: &Place<'_>, usual: &'static str, unevaluated: &'static str) -> (&'static str, Rest) {
        match [usual, unevaluated].into_iter().find_map(|keyword| Some((keyword, get(place, keyword)?))) {
            None | Some((_, Json::Bool(true))) => (usual, Rest::Open),
            Some((keyword, Json::Bool(false))) => (keyword, Rest::Closed),
            Some((keyword, schema)) => (keyword, Rest::Fitting(self.id(schema))),
        }
    }

    /// The node of a subschema. The index has every subschema under a known keyword.
    fn id(&self, schema: &Json) -> Id {
        self.ends[self.index.id_of(schema).unwrap_or_default()]
    }
}

fn get<'a>(place: &Place<'a>, keyword: &str) -> Option<&'a Json> {
    place.keywords.iter().find(|one| one.0 == keyword).map(|one| one.2)
}

fn names(list: Option<&Json>) -> BTreeSet<&str> {
    list.and_then(Json::as_array).unwrap_or_default().iter().filter_map(Json::as_str).collect()
}

fn number(value: &Json) -> Option<Number> {
    if let Json::Number(number) = value { Some(number.clone()) } else { None }
}

fn limits(place: &Place<'_>, of: &'static str) -> Limits {
    let own = place.keywords.iter().filter(|one| one.1 == Role::Of(of));
    own.filter_map(|one| Some((BOUNDS.iter().find(|bound| bound.keyword == one.0)?, number(one.2)?))).collect()
}
