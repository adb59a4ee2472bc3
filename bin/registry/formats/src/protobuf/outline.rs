//! Gives the [`Outline`] of a Protobuf message. It leaves out extensions, groups, and fields through which a message contains itself.

use super::literal::Literal;
use super::pool::{Field, Pool, ROOT};
use crate::outline::{DEFAULT_PRECISION, Integer, Member, Outline, Presence, as_entry, enum_of};
use crate::{Budget, Invalid};
use protox::prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use std::collections::BTreeMap;

/// The indexes by which a record names the message `name`. The name may lack the package.
pub fn indexes(pool: &Pool, name: &str) -> Option<Vec<usize>> {
    let symbol = pool.descend(ROOT, name).or_else(|| pool.descend(pool.package, name))?;
    let around: Vec<usize> = pool.outwards(symbol).map_while(|outer| pool.message_of(outer)).collect();
    let (mut among, mut indexes) = (&pool.top, Vec::new());
    for message in around.into_iter().rev() {
        indexes.push(among.iter().position(|known| *known == message)?);
        among = &pool.messages[message].nested;
    }
    (!indexes.is_empty()).then_some(indexes)
}

/// The outline of the message with these indexes. No index means the first message.
pub fn outline(pool: &Pool, indexes: &[usize], budget: &mut Budget) -> Result<Outline, Invalid> {
    let (first, rest) = indexes.split_first().unwrap_or((&0, &[]));
    let message =
        pool.top.get(*first).and_then(|top| rest.iter().try_fold(top, |outer, at| pool.messages[*outer].nested.get(*at)));
    let message = message.ok_or_else(|| Invalid(format!("the schema has no message with the indexes {indexes:?}")))?;
    Walk { pool, open: Vec::new() }.members(*message, budget).map(Outline::Record)
}

struct Walk<'a> {
    pool: &'a Pool,
    /// The messages around the current field.
    open: Vec<usize>,
}

impl Walk<'_> {
    /// As in Kafka Connect, each `oneof` is one member, and they come first.
    fn members(&mut self, message: usize, budget: &mut Budget) -> Result<Vec<Member>, Invalid> {
        let mut fields: Vec<&Field> = self.pool.messages[message].fields.values().collect();
        budget.spend(fields.len())?;
        fields.sort_by_key(|field| field.symbol);
        let (mut oneofs, mut plain) = (BTreeMap::<usize, Vec<Member>>::new(), Vec::new());
        self.open.push(message);
        for field in fields.into_iter().filter(|field| field.json_name.is_some()) {
            let member = budget.nested(|budget| self.member(field, budget))?;
            field.oneof.map_or(&mut plain, |oneof| oneofs.entry(oneof).or_default()).extend(member);
        }
        self.open.pop();
        let oneofs = oneofs.into_iter().enumerate().map(|(index, (symbol, branches))| Member {
            presence: Presence::Optional,
            ..Member::new(&format!("{}_{index}", self.pool.name(symbol)), Outline::Union(branches))
        });
        Ok(oneofs.chain(plain).collect())
    }

    fn member(&mut self, field: &Field, budget: &mut Budget) -> Result<Option<Member>, Invalid> {
        let Some(mut outline) = self.item(field, budget)? else { return Ok(None) };
        if field.is_repeated() {
            let is_map = field.is_message() && self.pool.name(self.pool.messages[field.target].symbol).ends_with("Entry");
            outline = is_map.then(|| as_entry(&outline)).flatten().unwrap_or_else(|| Outline::Array(Box::new(outline)));
        }
        let presence = match field.label {
            Some(Label::Required) => Presence::Required,
            Some(Label::Optional) => Presence::Optional,
            None if field.oneof.is_some() || field.is_message() => Presence::Optional,
            Some(Label::Repeated) | None => Presence::Implicit,
        };
        let member = Member::paid(self.pool.name(field.symbol), outline, None, budget)?;
        Ok(Some(Member { number: field.number.unsigned_abs(), presence, ..member }))
    }

    fn item(&mut self, field: &Field, budget: &mut Budget) -> Result<Option<Outline>, Invalid> {
        Ok(Some(match field.kind {
            Type::Bool => Outline::Boolean,
            Type::Int32 => Outline::Integer(Integer::Int32),
            Type::Int64 => Outline::Integer(Integer::Int64),
            Type::Uint32 => Outline::Integer(Integer::Uint32),
            Type::Uint64 => Outline::Integer(Integer::Uint64),
            Type::Sint32 => Outline::Integer(Integer::Sint32),
            Type::Sint64 => Outline::Integer(Integer::Sint64),
            Type::Fixed32 => Outline::Integer(Integer::Fixed32),
            Type::Fixed64 => Outline::Integer(Integer::Fixed64),
            Type::Sfixed32 => Outline::Integer(Integer::Sfixed32),
            Type::Sfixed64 => Outline::Integer(Integer::Sfixed64),
            Type::Float => Outline::Float,
            Type::Double => Outline::Double,
            Type::String => Outline::String,
            Type::Bytes => Outline::Bytes(None),
            Type::Enum => enum_of(self.pool.enums[field.target].names.iter().map(|(number, name)| (*number, name)), budget)?,
            Type::Message if !self.open.contains(&field.target) => self.message(field, budget)?,
            Type::Message | Type::Group => return Ok(None),
        }))
    }

    fn message(&mut self, field: &Field, budget: &mut Budget) -> Result<Outline, Invalid> {
        let symbol = self.pool.messages[field.target].symbol;
        Ok(match self.pool.full_name(symbol, budget)?.as_str() {
            "google.protobuf.Timestamp" => Outline::Timestamp,
            "google.type.Date" => Outline::Date,
            "google.type.TimeOfDay" => Outline::Time,
            "confluent.type.Decimal" => {
                let meta = field.meta.as_ref().map(|option| Literal::of(option, budget)).transpose()?;
                let number = |name| parameter(meta.as_ref()?, name);
                let precision = number("precision").unwrap_or(DEFAULT_PRECISION);
                Outline::Decimal { precision, scale: number("scale").unwrap_or(0), size: None }
            }
            _ => {
                let mut members = self.members(field.target, budget)?;
                let is_wrapper = self.pool.well_known(symbol).is_some() && matches!(&members[..], [only] if only.name == "value");
                if is_wrapper { Outline::Wrapper(Box::new(members.remove(0))) } else { Outline::Record(members) }
            }
        })
    }
}

/// Finds `{ key: "NAME", value: "NUMBER" }` in an option's value.
fn parameter(literal: &Literal, name: &str) -> Option<u32> {
    match literal {
        Literal::List(items) => items.iter().find_map(|item| parameter(item, name)),
        Literal::Message(fields) => {
            let text = |wanted: &str| {
                let (_, Literal::Text(bytes)) = fields.iter().find(|(known, _)| known == wanted)? else { return None };
                str::from_utf8(bytes).ok()
            };
            if text("key") == Some(name) {
                return text("value")?.parse().ok();
            }
            fields.iter().find_map(|(_, inner)| parameter(inner, name))
        }
        Literal::Word(_) | Literal::Text(_) => None,
    }
}
