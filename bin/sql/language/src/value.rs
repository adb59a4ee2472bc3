//! [`Value`]: the content of one column in one row. A clone never allocates, and a value does not know its field names.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use bigdecimal::BigDecimal;

use crate::limits::VALUE_BYTES_MAX;
use crate::{Failure, decimal};

/// A string that holds up to 23 bytes inline, and shares longer ones.
pub type Text = smol_str::SmolStr;

/// A value of a [`SqlType`](crate::SqlType).
///
/// The order is total: null is first, NaN is the greatest double, and the scale of a decimal and the order of a map do not count.
#[derive(Clone, Debug, Default)]
pub enum Value {
    /// No value.
    #[default]
    Null,
    /// A `BOOLEAN`.
    Boolean(bool),
    /// An `INTEGER`.
    Integer(i32),
    /// A `BIGINT`.
    Bigint(i64),
    /// A `DOUBLE`.
    Double(f64),
    /// A `DECIMAL`, with the scale of its type.
    Decimal(Arc<BigDecimal>),
    /// A `STRING`.
    String(Text),
    /// `BYTES`.
    Bytes(Arc<[u8]>),
    /// Days since 1970.
    Date(i32),
    /// Milliseconds since midnight.
    Time(i32),
    /// Milliseconds since 1970.
    Timestamp(i64),
    /// The elements.
    Array(Arc<[Value]>),
    /// Entries with unique keys, in any order.
    Map(Arc<[(Value, Value)]>),
    /// The fields, in the order of the type.
    Struct(Arc<[Value]>),
}

const _: () = assert!(size_of::<Result<Value, Failure>>() <= 24);

impl Value {
    /// An array.
    pub fn array(elements: impl IntoIterator<Item = Value>) -> Self {
        Self::Array(elements.into_iter().collect())
    }

    /// A struct.
    pub fn structure(fields: impl IntoIterator<Item = Value>) -> Self {
        Self::Struct(fields.into_iter().collect())
    }

    /// A map. A repeated key keeps its first place and its last value.
    pub fn map(entries: impl IntoIterator<Item = (Value, Value)>) -> Self {
        let (mut places, mut unique) = (BTreeMap::new(), Vec::new());
        for entry in entries {
            let place = *places.entry(entry.0.clone()).or_insert(unique.len());
            match unique.get_mut(place) {
                Some(earlier) => *earlier = entry,
                None => unique.push(entry),
            }
        }
        Self::Map(unique.into())
    }

    /// Whether it is null.
    #[inline]
    pub fn is_null(&self) -> bool {
        matches!(self, Self::Null)
    }

    /// A boolean's value.
    #[inline]
    pub fn as_bool(&self) -> Option<bool> {
        if let Self::Boolean(value) = self { Some(*value) } else { None }
    }

    /// A whole number, or the days or milliseconds of a date, time or timestamp.
    #[inline]
    pub fn as_i64(&self) -> Option<i64> {
        match self {
            Self::Integer(value) | Self::Date(value) | Self::Time(value) => Some(i64::from(*value)),
            Self::Bigint(value) | Self::Timestamp(value) => Some(*value),
            _ => None,
        }
    }

    /// The double that is nearest to a number.
    pub fn as_f64(&self) -> Option<f64> {
        match self {
            Self::Integer(value) => Some(f64::from(*value)),
            Self::Bigint(value) => Some(*value as f64),
            Self::Double(value) => Some(*value),
            Self::Decimal(value) => Some(decimal::to_double(value)),
            _ => None,
        }
    }

    /// A decimal's value.
    pub fn as_decimal(&self) -> Option<&BigDecimal> {
        if let Self::Decimal(value) = self { Some(value) } else { None }
    }

    /// A string's text.
    #[inline]
    pub fn as_str(&self) -> Option<&str> {
        if let Self::String(value) = self { Some(value) } else { None }
    }

    /// The content of `BYTES`.
    pub fn as_bytes(&self) -> Option<&[u8]> {
        if let Self::Bytes(value) = self { Some(value) } else { None }
    }

    /// An array's elements.
    pub fn as_array(&self) -> Option<&[Value]> {
        if let Self::Array(value) = self { Some(value) } else { None }
    }

    /// A map's entries.
    pub fn as_map(&self) -> Option<&[(Value, Value)]> {
        if let Self::Map(value) = self { Some(value) } else { None }
    }

    /// A struct's fields.
    pub fn as_struct(&self) -> Option<&[Value]> {
        if let Self::Struct(value) = self { Some(value) } else { None }
    }

    /// About the memory that the value would take if it shared nothing.
    #[inline]
    pub fn size_bytes(&self) -> usize {
        let content = match self {
            Self::Null | Self::Boolean(_) | Self::Integer(_) | Self::Bigint(_) | Self::Double(_) => 0,
            Self::String(text) => text.len(),
            _ => self.shared_bytes(),
        };
        size_of::<Self>() + content
    }

    /// The recursive part of [`Value::size_bytes`], which the compiler can't inline.
    fn shared_bytes(&self) -> usize {
        match self {
            Self::Decimal(value) => size_of::<BigDecimal>() + value.as_bigint_and_scale().0.bits() as usize / 8,
            Self::Bytes(bytes) => bytes.len(),
            Self::Array(values) | Self::Struct(values) => values.iter().map(Self::size_bytes).sum(),
            Self::Map(entries) => entries.iter().map(|(key, value)| key.size_bytes() + value.size_bytes()).sum(),
            _ => 0,
        }
    }

    fn rank(&self) -> u8 {
        match self {
            Self::Null => 0,
            Self::Boolean(_) => 1,
            Self::Integer(_) => 2,
            Self::Bigint(_) => 3,
            Self::Double(_) => 4,
            Self::Decimal(_) => 5,
            Self::String(_) => 6,
            Self::Bytes(_) => 7,
            Self::Date(_) => 8,
            Self::Time(_) => 9,
            Self::Timestamp(_) => 10,
            Self::Array(_) => 11,
            Self::Map(_) => 12,
            Self::Struct(_) => 13,
        }
    }
}

/// Fails for a result of more than [`VALUE_BYTES_MAX`].
#[inline]
pub(crate) fn check_bytes(bytes: usize) -> Result<(), Failure> {
    if bytes > VALUE_BYTES_MAX { Err(Failure::new(format!("The result has more than {VALUE_BYTES_MAX} bytes."))) } else { Ok(()) }
}

/// Collects values, and stops as soon as they are too large together.
pub(crate) fn collect_bounded(values: &mut dyn Iterator<Item = Result<Value, Failure>>) -> Result<Vec<Value>, Failure> {
    let (mut all, mut bytes) = (Vec::with_capacity(values.size_hint().0.min(1024)), 0);
    for value in values {
        let value = value?;
        bytes += value.size_bytes();
        check_bytes(bytes)?;
        all.push(value);
    }
    Ok(all)
}

/// An array of `elements`, unless they are too large together.
pub(crate) fn bounded_array(elements: impl Iterator<Item = Value>) -> Result<Value, Failure> {
    Ok(Value::Array(collect_bounded(&mut elements.map(Ok))?.into()))
}

/// The entries of a map, by key.
pub(crate) fn sorted(entries: &[(Value, Value)]) -> Vec<&(Value, Value)> {
    let mut sorted = Vec::from_iter(entries);
    sorted.sort();
    sorted
}

/// Processors differ in the sign and the payload of a NaN.
fn one_nan(value: f64) -> f64 {
    if value.is_nan() { f64::NAN.abs() } else { value }
}

impl Ord for Value {
    fn cmp(&self, other: &Self) -> Ordering {
        use Value::*;
        match (self, other) {
            (Boolean(a), Boolean(b)) => a.cmp(b),
            (Integer(a), Integer(b)) | (Date(a), Date(b)) | (Time(a), Time(b)) => a.cmp(b),
            (Bigint(a), Bigint(b)) | (Timestamp(a), Timestamp(b)) => a.cmp(b),
            (Double(a), Double(b)) => one_nan(*a).total_cmp(&one_nan(*b)),
            (Decimal(a), Decimal(b)) => a.cmp(b),
            (String(a), String(b)) => a.cmp(b),
            (Bytes(a), Bytes(b)) => a.cmp(b),
            (Array(a), Array(b)) | (Struct(a), Struct(b)) => a.cmp(b),
            (Map(a), Map(b)) => sorted(a).cmp(&sorted(b)),
            _ => self.rank().cmp(&other.rank()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Value {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Value {}

impl Hash for Value {
    fn hash<H: Hasher>(&self, state: &mut H) {
        match self {
            Self::Boolean(value) => value.hash(state),
            Self::Double(value) => one_nan(*value).to_bits().hash(state),
            Self::Decimal(value) => value.hash(state),
            Self::String(value) => value.hash(state),
            Self::Bytes(value) => value.hash(state),
            Self::Array(values) | Self::Struct(values) => values.hash(state),
            Self::Map(entries) => sorted(entries).hash(state),
            _ => self.as_i64().hash(state),
        }
    }
}

macro_rules! conversions {
    ($($source:ty => $variant:ident),*) => {$(
        impl From<$source> for Value {
            #[inline]
            fn from(value: $source) -> Self {
                Self::$variant(value.into())
            }
        }
    )*};
}

conversions!(bool => Boolean, i32 => Integer, i64 => Bigint, f64 => Double, BigDecimal => Decimal);
conversions!(&str => String, String => String, Vec<u8> => Bytes, &[u8] => Bytes);

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}
