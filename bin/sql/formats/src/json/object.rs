//! [`Object`]: reads the members of a JSON object into columns or the fields of a struct.
//!
//! A field takes the member of exactly its name, or else the first one whose upper case is its name. Other members are skipped.

use super::shape::{Seed, Shape};
use super::{parse, pass};
use crate::Error;
use crate::error::excerpt;
use crate::limits::Allowance;
use ottla_sql_language::{Field, Value, quote_name};
use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Unexpected, Visitor};
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::fmt;

/// Up to so many fields, a linear search for a name is faster than a map.
const SEARCHED_FIELDS_MAX: usize = 32;

/// Fields, prepared for reading.
pub struct Object {
    slots: Vec<Slot>,
    places: BTreeMap<String, usize>,
    /// No name is the upper case of another, so the first match is the only one.
    is_unambiguous: bool,
}

struct Slot {
    name: String,
    /// The usual spelling of a member for a name in upper case.
    lower: Option<String>,
    shape: Shape,
    /// The other field whose name is the upper case of this one.
    upper: Option<usize>,
}

/// The field that a member's name means.
enum Match {
    Exact(usize),
    Upper(usize),
    None,
}

impl Object {
    /// Prepares these fields.
    pub fn of(fields: &[Field]) -> Object {
        let places: BTreeMap<String, usize> = fields.iter().enumerate().map(|(at, field)| (field.name.clone(), at)).collect();
        let slot = |(at, field): (usize, &Field)| {
            let upper = places.get(&field.name.to_uppercase()).copied().filter(|upper| *upper != at);
            let lower =
                Some(field.name.to_lowercase()).filter(|lower| *lower != field.name && lower.to_uppercase() == field.name);
            Slot { name: field.name.clone(), lower, shape: Shape::of(&field.sql_type), upper }
        };
        let slots: Vec<Slot> = fields.iter().enumerate().map(slot).collect();
        Object { is_unambiguous: slots.iter().all(|slot| slot.upper.is_none()), slots, places }
    }

    /// Saves work on the fields that are not `used`.
    pub fn keep_only(&mut self, used: &[bool]) {
        self.slots
            .iter_mut()
            .enumerate()
            .filter(|(at, _)| used.get(*at) != Some(&true))
            .for_each(|(_, slot)| slot.shape.disuse());
    }

    /// Reads a whole text into `values`, which are null. Gives false if the text is `null`.
    pub fn read(&self, text: &str, values: &mut [Value]) -> Result<bool, Error> {
        parse(text, self.seed(values, &Allowance::default()))
    }

    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn shape(&self, at: usize) -> &Shape {
        &self.slots[at].shape
    }

    pub(super) fn seed<'a>(&'a self, values: &'a mut [Value], allowance: &'a Allowance) -> Members<'a> {
        Members { object: self, values, allowance }
    }

    /// Members mostly come in the order of the fields, so the search begins at `expected`.
    #[inline]
    fn find(&self, name: &str, expected: usize) -> Match {
        if self.is_unambiguous {
            for at in (expected..self.len()).chain(0..expected).take(SEARCHED_FIELDS_MAX) {
                let known = &self.slots[at].name;
                if known.len() != name.len() {
                    continue;
                }
                if self.slots[at].lower.as_deref() == Some(name) {
                    return Match::Upper(at);
                }
                if known == name {
                    return Match::Exact(at);
                }
                if known.bytes().zip(name.bytes()).all(|(known, byte)| known == byte.to_ascii_uppercase()) {
                    return Match::Upper(at);
                }
            }
            if self.len() <= SEARCHED_FIELDS_MAX && name.is_ascii() {
                return Match::None;
            }
        }
        let exact = self.places.get(name).copied().map(Match::Exact);
        exact.or_else(|| self.places.get(&name.to_uppercase()).copied().map(Match::Upper)).unwrap_or(Match::None)
    }
}

/// Reads an object or null, and says whether it was an object.
pub(super) struct Members<'a> {
    object: &'a Object,
    values: &'a mut [Value],
    allowance: &'a Allowance,
}

impl Members<'_> {
    /// Reads one member for two fields, such as `id` and `ID`.
    fn read_twice(&mut self, json: &str, exact: usize, upper: usize) -> Result<(), Error> {
        self.values[exact] = parse(json, Seed(self.object.shape(exact), self.allowance))?;
        if self.values[upper].is_null() {
            // The other field may have another type, and a member of its own.
            self.values[upper] = parse(json, Seed(self.object.shape(upper), self.allowance)).unwrap_or_default();
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Members<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<bool, D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Members<'_> {
    type Value = bool;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON object")
    }

    fn visit_unit<E>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<bool, E> {
        // The default message has the whole text, however long.
        Err(E::invalid_type(Unexpected::Other(&excerpt(text)), &self))
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut input: A) -> Result<bool, A::Error> {
        let (object, mut expected) = (self.object, 0);
        while let Some(found) = input.next_key_seed(Name { object, expected })? {
            let (Match::Exact(at) | Match::Upper(at)) = found else {
                input.next_value::<IgnoredAny>()?;
                continue;
            };
            let slot = &object.slots[at];
            expected = at + 1;
            if let Some(upper) = slot.upper {
                self.read_twice(input.next_value::<&RawValue>()?.get(), at, upper).map_err(pass)?;
                continue;
            }
            let value = input.next_value_seed(Seed(&slot.shape, self.allowance)).map_err(|error| within(&slot.name, &error))?;
            if matches!(found, Match::Exact(_)) || self.values[at].is_null() {
                self.values[at] = value;
            }
        }
        Ok(true)
    }
}

#[cold]
fn within<E: de::Error>(name: &str, error: &E) -> E {
    E::custom(format_args!("{}: {error}", quote_name(name)))
}

/// Reads a member's name without a copy.
struct Name<'a> {
    object: &'a Object,
    expected: usize,
}

impl<'de> DeserializeSeed<'de> for Name<'_> {
    type Value = Match;

    #[inline]
    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Match, D::Error> {
        input.deserialize_str(self)
    }
}

impl Visitor<'_> for Name<'_> {
    type Value = Match;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a name")
    }

    #[inline]
    fn visit_str<E>(self, name: &str) -> Result<Match, E> {
        Ok(self.object.find(name, self.expected))
    }
}
