//! [`Object`]: reads the members of a JSON object into columns or the fields of a struct.
//!
//! A field takes the member of exactly its name, or else the last one whose upper case is its name. Of two members with one
//! name, the last counts. Other members are skipped.

use super::reading::Reading;
use super::shape::{Seed, Shape};
use super::{parse, pass};
use crate::Error;
use crate::error::excerpt;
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
}

impl Object {
    /// Prepares these fields.
    pub fn of(fields: &[Field]) -> Object {
        let places: BTreeMap<String, usize> = fields.iter().enumerate().map(|(at, field)| (field.name.clone(), at)).collect();
        let is_alone = |(at, field): (usize, &Field)| places.get(&field.name.to_uppercase()).is_none_or(|upper| *upper == at);
        let slot = |field: &Field| {
            let lower =
                Some(field.name.to_lowercase()).filter(|lower| *lower != field.name && lower.to_uppercase() == field.name);
            Slot { name: field.name.clone(), lower, shape: Shape::of(&field.sql_type) }
        };
        Object { is_unambiguous: fields.iter().enumerate().all(is_alone), slots: fields.iter().map(slot).collect(), places }
    }

    /// Saves work on the fields that are not `used`.
    pub fn keep_only(&mut self, used: &[bool]) {
        self.slots
            .iter_mut()
            .enumerate()
            .filter(|(at, _)| used.get(*at) != Some(&true))
            .for_each(|(_, slot)| slot.shape.disuse());
    }

    /// Reads the text of a record into `values`, which are null. Gives false if the text is `null`.
    pub fn read(&self, text: &str, values: &mut [Value]) -> Result<bool, Error> {
        Reading::first_value(text, |json, reading| parse(json, self.seed(values, reading)))
    }

    /// The same, as version 1 of the stored commands did it.
    pub fn read_version_1(&self, text: &str, values: &mut [Value]) -> Result<bool, Error> {
        Reading::of_version_1(text, |json, reading| parse(json, self.seed(values, reading)))
    }

    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(super) fn shape(&self, at: usize) -> &Shape {
        &self.slots[at].shape
    }

    pub(super) fn seed<'a>(&'a self, values: &'a mut [Value], reading: &'a Reading) -> Members<'a> {
        Members { object: self, values, reading }
    }

    /// Members mostly come in the order of the fields, so the search begins at `expected`.
    #[inline]
    fn find(&self, name: &str, expected: usize) -> Option<usize> {
        for at in (expected..self.len()).chain(0..expected).take(SEARCHED_FIELDS_MAX) {
            let known = &self.slots[at].name;
            if known.len() == name.len()
                && (self.slots[at].lower.as_deref() == Some(name)
                    || known == name
                    || known.bytes().zip(name.bytes()).all(|(known, byte)| known == byte.to_ascii_uppercase()))
            {
                return Some(at);
            }
        }
        if self.len() <= SEARCHED_FIELDS_MAX && name.is_ascii() {
            return None;
        }
        self.places.get(name).or_else(|| self.places.get(&name.to_uppercase())).copied()
    }
}

/// Reads an object or null, and says whether it was an object.
pub(super) struct Members<'a> {
    object: &'a Object,
    values: &'a mut [Value],
    reading: &'a Reading,
}

impl Members<'_> {
    /// In version 1, a member of exactly the field's name replaces its value, and another one only replaces null.
    #[cold]
    fn take_as_version_1(&mut self, name: &str, json: &str) -> Result<(), Error> {
        let Object { slots, places, .. } = self.object;
        let (exact, upper) = (places.get(name).copied(), places.get(&name.to_uppercase()).copied());
        let Some(at) = exact.or(upper) else { return Ok(()) };
        let read = |at: usize| parse(json, Seed(&slots[at].shape, self.reading));
        let value = read(at).map_err(|error| error.within(&slots[at].name))?;
        if exact.is_some() || self.values[at].is_null() {
            self.values[at] = value;
        }
        if let Some(other) = upper.filter(|other| *other != at && self.values[*other].is_null()) {
            self.values[other] = read(other).unwrap_or_default();
        }
        Ok(())
    }

    /// Chooses a member for each field, and converts only those.
    #[cold]
    fn choose(self, members: &[(String, &str)]) -> Result<(), Error> {
        let places = &self.object.places;
        let by_upper = members.iter().filter_map(|(name, json)| Some((*places.get(&name.to_uppercase())?, (name, *json))));
        let mut chosen = BTreeMap::new();
        chosen.extend(by_upper);
        chosen.extend(members.iter().filter_map(|(name, json)| Some((*places.get(name)?, (name, *json)))));
        for (at, (name, json)) in chosen {
            let slot = &self.object.slots[at];
            self.values[at] = match parse(json, Seed(&slot.shape, self.reading)) {
                // With the fields `id` and `ID`, the member `id` need not fit both.
                Err(_) if *name != slot.name && places.contains_key(name) => Value::Null,
                value => value.map_err(|error| error.within(&slot.name))?,
            };
        }
        Ok(())
    }
}

/// The fields that have had a member. The first 128 need no memory.
#[derive(Default)]
struct Seen(u128, Vec<bool>);

impl Seen {
    /// Notes a field, and says whether it was noted before.
    #[inline]
    fn repeats(&mut self, at: usize) -> bool {
        let Some(beyond) = at.checked_sub(u128::BITS as usize) else {
            let before = self.0;
            self.0 |= 1 << at;
            return self.0 == before;
        };
        self.1.resize(self.1.len().max(beyond + 1), false);
        std::mem::replace(&mut self.1[beyond], true)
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
        if self.reading.is_careful || !self.object.is_unambiguous {
            if self.reading.is_version_1 {
                self.values.fill(Value::Null);
                while let Some((name, json)) = input.next_entry::<String, &RawValue>()? {
                    self.take_as_version_1(&name, json.get()).map_err(pass)?;
                }
                return Ok(true);
            }
            return self.choose(&Reading::distinct_members(input)?).map(|()| true).map_err(pass);
        }
        let (object, mut expected, mut seen) = (self.object, 0, Seen::default());
        while let Some(found) = input.next_key_seed(Name { object, expected })? {
            let Some(at) = found else {
                input.next_value::<IgnoredAny>()?;
                continue;
            };
            let slot = &object.slots[at];
            expected = at + 1;
            if seen.repeats(at) {
                self.reading.doubt();
            }
            self.values[at] =
                input.next_value_seed(Seed(&slot.shape, self.reading)).map_err(|error| within(&slot.name, &error))?;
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
    type Value = Option<usize>;

    #[inline]
    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Option<usize>, D::Error> {
        input.deserialize_str(self)
    }
}

impl Visitor<'_> for Name<'_> {
    type Value = Option<usize>;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a name")
    }

    #[inline]
    fn visit_str<E>(self, name: &str) -> Result<Option<usize>, E> {
        Ok(self.object.find(name, self.expected))
    }
}
