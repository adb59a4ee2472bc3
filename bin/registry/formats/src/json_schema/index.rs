//! [`Index`]: numbers every subschema of a schema and its sources, checks its keywords, and notes its `$id` and anchors.
//!
//! The index does not follow references. Source: JSON Schema Core 2020-12, sections 8.2 and 9.

use super::excerpt::{self, Step};
use super::keyword::{self, Draft, Form, Role};
use super::pattern::Pattern;
use super::shape::Id;
use super::uri;
use crate::excerpt::shown;
use crate::json::Json;
use crate::{Budget, Invalid};
use std::collections::BTreeMap;
use std::ptr;

/// All subschemas. The main schema has the id 0.
#[derive(Default)]
pub struct Index<'a> {
    /// The subschemas, by id.
    pub places: Vec<Place<'a>>,
    /// The documents, and the subschemas that have a URI of their own.
    pub resources: Vec<Resource>,
    /// The name and the resource of each document. The main schema is the first, and has no name.
    pub documents: Vec<(&'a str, usize)>,
    /// The resources by URI and document.
    pub by_uri: BTreeMap<(String, usize), usize>,
    /// The subschemas by resource and anchor.
    pub anchors: BTreeMap<(usize, String), Id>,
    /// The subschemas by address. The order of this map is never used.
    ids: BTreeMap<*const Json, Id>,
    /// The way to the subschema that is being checked, for errors.
    trail: Vec<Step<'a>>,
}

/// One subschema.
pub struct Place<'a> {
    /// The subschema as written.
    pub json: &'a Json,
    /// The resource that contains the subschema.
    pub resource: usize,
    /// The keywords that restrict values or refer to schemas.
    pub keywords: Vec<(&'a str, Role, &'a Json)>,
}

/// A schema with a URI of its own.
pub struct Resource {
    /// The base for relative references.
    pub uri: String,
    /// The schema.
    pub root: Id,
    /// The document that contains the schema.
    pub document: usize,
    /// The draft of the schema.
    pub draft: Draft,
}

/// `error`, with the name of the source that has it.
pub fn in_source(name: &str, error: &Invalid) -> Invalid {
    Invalid(format!("in the reference {}, {error}", shown(name)))
}

impl<'a> Index<'a> {
    /// Checks and numbers the subschemas of all documents.
    pub fn of(main: &'a Json, sources: &'a [(&'a str, Json)], budget: &mut Budget) -> Result<Index<'a>, Invalid> {
        let mut index = Index::default();
        index.add_document("", main, budget)?;
        for (name, json) in sources {
            index.add_document(name, json, budget).map_err(|error| in_source(name, &error))?;
        }
        Ok(index)
    }

    /// The id of a value, if it is a known subschema.
    pub fn id_of(&self, json: &Json) -> Option<Id> {
        self.ids.get(&ptr::from_ref(json)).copied()
    }

    fn add_document(&mut self, name: &'a str, json: &'a Json, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(4 + name.len() / 4)?;
        let (resource, document) = (self.resources.len(), self.documents.len());
        let uri = uri::resolve("", uri::split_fragment(name).0);
        self.resources.push(Resource { uri, root: self.places.len(), document, draft: draft_of(json).unwrap_or(Draft::Seven) });
        let root = self.add(json, resource, Step::Here, budget)?;
        self.documents.push((name, self.places[root].resource));
        Ok(())
    }

    /// Checks and numbers a subschema of `resource` and all below it, unless that is done already.
    pub fn add(&mut self, json: &'a Json, resource: usize, step: Step<'a>, budget: &mut Budget) -> Result<Id, Invalid> {
        budget.spend(3)?;
        let id = self.places.len();
        let known = *self.ids.entry(ptr::from_ref(json)).or_insert(id);
        if known != id {
            return Ok(known);
        }
        self.trail.push(step);
        if !matches!(json, Json::Object(_) | Json::Bool(_)) {
            return Err(self.misshapen(Step::Here, json, "a schema: an object, true or false"));
        }
        let resource = self.identify(json, id, resource, budget)?;
        self.places.push(Place { json, resource, keywords: Vec::new() });
        for (name, value) in json.as_object().unwrap_or_default() {
            let Some((form, role)) = keyword::known(name, self.resources[resource].draft) else { continue };
            form.check(value).map_err(|wanted| self.misshapen(Step::Key(name), value, wanted))?;
            budget.nested(|budget| self.add_parts(name, form, value, resource, budget))?;
            if role != Role::Note {
                self.places[id].keywords.push((name, role, value));
            }
        }
        self.trail.pop();
        Ok(id)
    }

    /// Checks the schemas and patterns in the value of a keyword.
    fn add_parts(
        &mut self,
        key: &'a str,
        form: Form,
        value: &'a Json,
        resource: usize,
        budget: &mut Budget,
    ) -> Result<(), Invalid> {
        if let (Form::Schemas | Form::SchemaOrSchemas, Json::Array(items)) = (form, value) {
            for (number, item) in items.iter().enumerate() {
                self.add(item, resource, Step::Numbered(key, number), budget)?;
            }
        } else if matches!(form, Form::Schema | Form::SchemaOrSchemas) {
            self.add(value, resource, Step::Key(key), budget)?;
        } else if let (Form::SchemaByName | Form::SchemaByPattern | Form::Dependencies, Json::Object(members)) = (form, value) {
            for (name, member) in members {
                if form == Form::SchemaByPattern {
                    self.check_pattern(key, name, budget)?;
                }
                if form != Form::Dependencies || member.as_array().is_none() {
                    self.add(member, resource, Step::Named(key, name), budget)?;
                }
            }
        } else if let (Form::Pattern, Json::String(text)) = (form, value) {
            self.check_pattern(key, text, budget)?;
        }
        Ok(())
    }

    fn check_pattern(&self, key: &str, text: &str, budget: &mut Budget) -> Result<(), Invalid> {
        budget.spend(1 + text.len() / 4)?;
        Pattern::parse(text).map(drop).map_err(|reason| {
            Invalid(format!("the pattern {} at {} is not valid: {reason}", shown(text), self.path(Step::Key(key))))
        })
    }

    /// Notes the `$id` and the anchors of a subschema, and returns its resource. Of two equal names, the first counts.
    fn identify(&mut self, json: &Json, id: Id, mut resource: usize, budget: &mut Budget) -> Result<usize, Invalid> {
        let text = |keyword| json.get(keyword).and_then(Json::as_str).unwrap_or_default();
        let outer = &self.resources[resource];
        let (address, fragment) = uri::split_fragment(text(if outer.draft == Draft::Four { "id" } else { "$id" }));
        if !address.is_empty() {
            budget.spend(6 + (outer.uri.len() + address.len()) / 4)?;
            let (uri, document) = (uri::resolve(&outer.uri, address), outer.document);
            let is_new = uri != outer.uri;
            let draft = draft_of(json).unwrap_or(outer.draft);
            if is_new {
                resource = self.resources.len();
                self.resources.push(Resource { uri: uri.clone(), root: id, document, draft });
            }
            self.by_uri.entry((uri, document)).or_insert(resource);
        }
        for anchor in [fragment, text("$anchor"), text("$dynamicAnchor")] {
            if !anchor.is_empty() && !anchor.starts_with('/') {
                budget.spend(2)?;
                self.anchors.entry((resource, uri::percent_decoded(anchor))).or_insert(id);
            }
        }
        Ok(resource)
    }

    fn misshapen(&self, step: Step<'_>, value: &Json, wanted: &str) -> Invalid {
        Invalid(format!("the value at {} is {}, but must be {wanted}", self.path(step), excerpt::value(value)))
    }

    fn path(&self, last: Step<'_>) -> String {
        let mut path = "#".to_owned();
        self.trail.iter().for_each(|step| step.append_to(&mut path));
        last.append_to(&mut path);
        path
    }
}

fn draft_of(json: &Json) -> Option<Draft> {
    Draft::at(json.get("$schema")?.as_str()?)
}
