//! [`Content`]: the fields that an encoded message sets, by Protobuf's rules for repeated tags, oneofs and packed numbers.
//!
//! Nested messages stay encoded. Source: <https://protobuf.dev/programming-guides/encoding/#last-one-wins>.

use super::pool::{Field, Message};
use super::scalar;
use super::wire::{self, Item};
use crate::{Budget, Invalid};
use std::collections::BTreeMap;

/// One level of a decoded message.
pub struct Content<'a> {
    /// The fields by number, each with one value or more. The values of a single message are pieces that must be merged.
    pub fields: BTreeMap<i32, (&'a Field, Vec<Item<'a>>)>,
    /// The number of a field that the type does not have, or has with another encoding.
    pub unknown: Option<i32>,
}

impl<'a> Content<'a> {
    /// Merges the `pieces` of one message. A plain proto3 field with an empty value counts as not set.
    pub fn read(message: &'a Message, pieces: &[Item<'a>], budget: &mut Budget) -> Result<Content<'a>, Invalid> {
        let mut content = Content { fields: BTreeMap::new(), unknown: None };
        let mut chosen = BTreeMap::new();
        for mut input in pieces.iter().map(|piece| piece.bytes()) {
            while !input.is_empty() {
                let (number, item) = wire::field(&mut input, budget)?;
                let known = message.fields.get(&number).map(|field| (field, scalar::item(field.kind, 0)));
                let fits = |(field, empty): &(&Field, Item)| {
                    item.wire_type() == empty.wire_type() || (field.is_repeated() && !field.is_message() && item.wire_type() == 2)
                };
                let Some((field, empty)) = known.filter(fits) else {
                    content.unknown = Some(number);
                    continue;
                };
                budget.spend(2)?;
                if let Some(other) = field.oneof.and_then(|oneof| chosen.insert(oneof, number)).filter(|other| *other != number) {
                    content.fields.remove(&other);
                }
                let (_, values) = content.fields.entry(number).or_insert((field, Vec::new()));
                if !field.is_repeated() && !field.is_message() {
                    values.clear();
                }
                if item.wire_type() != empty.wire_type() {
                    let mut packed = item.bytes();
                    while !packed.is_empty() {
                        budget.spend(1)?;
                        values.push(wire::value(empty.wire_type(), &mut packed)?);
                    }
                } else if item != empty || field.label.is_some() || field.oneof.is_some() || field.is_message() {
                    values.push(item);
                }
            }
        }
        content.fields.retain(|_, (_, values)| !values.is_empty());
        Ok(content)
    }

    /// The values of a field. A field that is not set has none.
    pub fn values(&self, number: i32) -> &[Item<'a>] {
        self.fields.get(&number).map_or(&[], |(_, values)| values)
    }

    /// The last value of a field, or an empty one.
    pub fn last(&self, number: i32) -> Item<'a> {
        self.values(number).last().copied().unwrap_or(Item::Varint(0))
    }
}
