//! Finds the subschema that each `$ref` means: in the same document, or in a source.
//!
//! A source answers to its reference name, to that name relative to the `$id` of the referring document, and to its own `$id`.
//! `$dynamicRef` and `$recursiveRef` count as `$ref`. Sources: JSON Schema Core 2020-12, section 8.2.3, and RFC 6901.

use super::excerpt::Step;
use super::index::{Index, in_source};
use super::keyword::{Draft, Role};
use super::shape::Id;
use super::uri;
use crate::excerpt::shown;
use crate::json::Json;
use crate::{Budget, Invalid};
use std::collections::BTreeMap;
use std::ptr;

/// Stands in for a draft's meta-schema, which a schema may refer to without a source.
static META_SCHEMA: Json = Json::Bool(true);

/// The targets of the references in each subschema, by id. A target under an unknown keyword joins the index here.
pub fn resolve(index: &mut Index<'_>, budget: &mut Budget) -> Result<Vec<Vec<Id>>, Invalid> {
    let mut resolver = Resolver { index, members: BTreeMap::new(), names: BTreeMap::new() };
    let mut targets = Vec::new();
    while let Some(place) = resolver.index.places.get(targets.len()) {
        let resource = place.resource;
        let texts: Vec<_> =
            place.keywords.iter().filter(|one| one.1 == Role::Reference).filter_map(|one| one.2.as_str()).collect();
        let found: Result<Vec<Id>, Invalid> = texts.into_iter().map(|text| resolver.target(text, resource, budget)).collect();
        let document = resolver.index.resources[resource].document;
        let name = resolver.index.documents[document].0;
        targets.push(found.map_err(|error| if document == 0 { error } else { in_source(name, &error) })?);
    }
    Ok(targets)
}

struct Resolver<'i, 'a> {
    index: &'i mut Index<'a>,
    /// The members of each object that a pointer has passed, by the object's address. `Json::get` would take quadratic time.
    members: BTreeMap<*const Json, BTreeMap<&'a str, &'a Json>>,
    /// For each document that needed a source: the resources of the sources, by the URIs that their names have there.
    names: BTreeMap<usize, BTreeMap<String, usize>>,
}

impl<'a> Resolver<'_, 'a> {
    fn target(&mut self, text: &str, from: usize, budget: &mut Budget) -> Result<Id, Invalid> {
        budget.spend(2 + text.len() / 16)?;
        let (address, fragment) = uri::split_fragment(text);
        let resource = if address.is_empty() { Some(from) } else { self.resource(address, from, budget)? };
        let Some(resource) = resource else {
            if Draft::at(address).is_some() {
                return self.index.add(&META_SCHEMA, from, Step::Here, budget);
            }
            return Err(Invalid(format!(
                "the $ref {} names an unknown schema: register that schema, and list it under this name in \"references\"",
                shown(text)
            )));
        };
        let fragment = uri::percent_decoded(fragment);
        let mut found = self.inside(resource, &fragment, text, budget)?;
        if found.is_none() && address.is_empty() {
            // Some generators give every subschema an `$id`, and still write pointers from the top of the document.
            let top = self.index.documents[self.index.resources[from].document].1;
            found = self.inside(top, &fragment, text, budget)?;
        }
        found.ok_or_else(|| Invalid(format!("the $ref {} points to nothing: correct the part after the #", shown(text))))
    }

    /// The resource at `address`. The referring document comes first, then the names of the sources, then every other `$id`.
    fn resource(&mut self, address: &str, from: usize, budget: &mut Budget) -> Result<Option<usize>, Invalid> {
        let index = &*self.index;
        let (base, document) = (&index.resources[from].uri, index.resources[from].document);
        budget.spend(4 + (base.len() + address.len()) / 8)?;
        let key = (uri::resolve(base, address), document);
        if let Some(&own) = index.by_uri.get(&key) {
            return Ok(Some(own));
        }
        let names = self.names.entry(document).or_default();
        if names.is_empty() {
            for base in ["", &index.resources[index.documents[document].1].uri] {
                for &(name, resource) in index.documents.iter().skip(1) {
                    budget.spend(4 + (base.len() + name.len()) / 8)?;
                    names.entry(uri::resolve(base, uri::split_fragment(name).0)).or_insert(resource);
                }
            }
        }
        let named = names.get(&key.0).or_else(|| names.get(&uri::resolve("", address)));
        let by_id =
            || index.by_uri.range((key.0.clone(), 0)..).next().filter(|(other, _)| other.0 == key.0).map(|(_, found)| found);
        Ok(named.or_else(by_id).copied())
    }

    /// The subschema that a pointer or an anchor names in a resource.
    fn inside(&mut self, mut resource: usize, fragment: &str, text: &str, budget: &mut Budget) -> Result<Option<Id>, Invalid> {
        let root = self.index.resources[resource].root;
        if fragment.is_empty() {
            return Ok(Some(root));
        }
        let Some(pointer) = fragment.strip_prefix('/') else {
            return Ok(self.index.anchors.get(&(resource, fragment.to_owned())).copied());
        };
        let mut json = self.index.places[root].json;
        for token in pointer.split('/') {
            budget.spend(2)?;
            let Some(part) = self.part(json, &token.replace("~1", "/").replace("~0", "~"), budget)? else {
                return Ok((pointer.is_empty()).then_some(root));
            };
            json = part;
            resource = self.index.id_of(json).map_or(resource, |id| self.index.places[id].resource);
        }
        let added = self.index.add(json, resource, Step::Here, budget);
        added.map(Some).map_err(|error| Invalid(format!("in the target of the $ref {}, {error}", shown(text))))
    }

    fn part(&mut self, json: &'a Json, token: &str, budget: &mut Budget) -> Result<Option<&'a Json>, Invalid> {
        if let Json::Array(items) = json {
            return Ok(token
                .parse::<usize>()
                .ok()
                .filter(|number| number.to_string() == token)
                .and_then(|number| items.get(number)));
        }
        let (all, members) = (json.as_object().unwrap_or_default(), self.members.entry(ptr::from_ref(json)).or_default());
        if members.is_empty() {
            budget.spend(4 + all.len())?;
            members.extend(all.iter().map(|(name, value)| (name.as_str(), value)));
        }
        Ok(members.get(token).copied())
    }
}
