//! [`Reading`]: one pass over a JSON text.
//!
//! The quick pass converts each member when it meets it. That is right unless a later member replaces it, so the careful pass
//! first chooses the members of each object. It runs only if the quick pass fails or has doubts.

use crate::Error;
use crate::limits::{Allowance, VALUES_MAX};
use serde::de::{Error as _, MapAccess};
use serde_json::value::RawValue;
use std::cell::Cell;
use std::collections::BTreeMap;

/// The state of a pass.
#[derive(Default)]
pub(super) struct Reading {
    allowance: Allowance,
    pub is_careful: bool,
    /// It has the results of version 1 of the stored commands.
    pub is_version_1: bool,
    has_doubts: Cell<bool>,
}

impl Reading {
    /// Reads the first value of a record. As in ksqlDB, what follows it does not count.
    #[inline]
    pub fn first_value<T>(text: &str, mut read: impl FnMut(&str, &Reading) -> Result<T, Error>) -> Result<T, Error> {
        Self::passes(text, || ottla_sql_language::json_text::first_value(text), &mut read)
    }

    /// Reads a record as version 1 did: it has one value and nothing else.
    pub fn of_version_1<T>(text: &str, mut read: impl FnMut(&str, &Reading) -> Result<T, Error>) -> Result<T, Error> {
        let quick = Reading { is_version_1: true, ..Reading::default() };
        let value = read(text, &quick)?;
        if quick.has_doubts.get() {
            read(text, &Reading { is_careful: true, is_version_1: true, ..Reading::default() })
        } else {
            Ok(value)
        }
    }

    /// Reads a text that has one value and nothing else.
    pub fn whole<T>(text: &str, mut read: impl FnMut(&str, &Reading) -> Result<T, Error>) -> Result<T, Error> {
        Self::passes(text, || Some(text), &mut read)
    }

    #[inline]
    fn passes<'a, T>(
        text: &str,
        value: impl FnOnce() -> Option<&'a str>,
        read: &mut impl FnMut(&str, &Reading) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let quick = Reading::default();
        let result = read(text, &quick);
        if result.is_ok() && !quick.has_doubts.get() {
            return result;
        }
        let Some(value) = value() else { return result };
        match (read(value, &Reading { is_careful: true, ..Reading::default() }), result) {
            // The quick pass knows the place in the whole text.
            (Err(_), Err(error)) if !quick.has_doubts.get() => Err(error),
            (careful, _) => careful,
        }
    }

    /// Asks for the careful pass.
    pub fn doubt(&self) {
        self.has_doubts.set(true);
    }

    /// Counts values before they are allocated.
    #[inline]
    pub fn take(&self, values: usize) -> Result<(), Error> {
        self.allowance.take(values)
    }

    /// The members of an object. Of two with one name, the first gives the place and the last the value.
    pub fn distinct_members<'de, A: MapAccess<'de>>(mut input: A) -> Result<Vec<(String, &'de str)>, A::Error> {
        let (mut members, mut places) = (Vec::<(String, &str)>::new(), BTreeMap::new());
        while let Some((name, json)) = input.next_entry::<String, &RawValue>()? {
            let place = *places.entry(name.clone()).or_insert(members.len());
            match members.get_mut(place) {
                Some(member) => member.1 = json.get(),
                None if place == VALUES_MAX => {
                    return Err(A::Error::custom(format_args!("An object has more than {VALUES_MAX} members")));
                }
                None => members.push((name, json.get())),
            }
        }
        Ok(members)
    }
}
