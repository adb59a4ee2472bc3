//! [`SqlType`], and the columns that have one. Every type allows null.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use crate::Error;
use crate::limits::{DECIMAL_DIGITS_MAX, NESTING_MAX, TYPE_PARTS_MAX};

/// The type of a column or an expression. `Display` and `FromStr` use ksqlDB's notation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SqlType {
    /// True or false.
    Boolean,
    /// 32 bits with a sign.
    Integer,
    /// 64 bits with a sign.
    Bigint,
    /// IEEE 754 with 64 bits.
    Double,
    /// An exact number.
    Decimal {
        /// All digits, from 1 to [`DECIMAL_DIGITS_MAX`].
        precision: u32,
        /// The digits after the point, at most `precision`.
        scale: u32,
    },
    /// Unicode text.
    String,
    /// Any bytes.
    Bytes,
    /// A day.
    Date,
    /// A time of the day.
    Time,
    /// An instant.
    Timestamp,
    /// Elements of one type.
    Array(Arc<SqlType>),
    /// Keys of one type, and values of one type.
    Map(Arc<SqlType>, Arc<SqlType>),
    /// Fields with names.
    Struct(Arc<[Field]>),
}

impl SqlType {
    /// The words with which a type begins.
    pub const NAMES: &[&str] = &[
        "BOOLEAN",
        "INT",
        "INTEGER",
        "BIGINT",
        "DOUBLE",
        "DECIMAL",
        "STRING",
        "VARCHAR",
        "BYTES",
        "DATE",
        "TIME",
        "TIMESTAMP",
        "ARRAY",
        "MAP",
        "STRUCT",
    ];

    /// `ARRAY<element>`
    pub fn array(element: SqlType) -> Self {
        Self::Array(element.into())
    }

    /// `MAP<key, value>`
    pub fn map(key: SqlType, value: SqlType) -> Self {
        Self::Map(key.into(), value.into())
    }

    /// `STRUCT<fields>`
    pub fn structure(fields: impl IntoIterator<Item = Field>) -> Self {
        Self::Struct(fields.into_iter().collect())
    }

    /// `DECIMAL(precision, scale)`, if both are in range.
    pub fn decimal(precision: u32, scale: u32) -> Result<Self, Error> {
        if (1..=DECIMAL_DIGITS_MAX).contains(&precision) && scale <= precision {
            return Ok(Self::Decimal { precision, scale });
        }
        Err(Error::new(format!("DECIMAL({precision}, {scale}) is out of range."))
            .with_hint(format!("Use a precision from 1 to {DECIMAL_DIGITS_MAX}, and a scale from 0 to the precision.")))
    }

    /// The type that one word names.
    pub(crate) fn simple(name: &str) -> Option<Self> {
        use SqlType::*;
        match name {
            "INT" => Some(Integer),
            "VARCHAR" => Some(String),
            _ => [Boolean, Integer, Bigint, Double, String, Bytes, Date, Time, Timestamp]
                .into_iter()
                .find(|known| known.base_name() == name),
        }
    }

    /// The name without parameters, such as `ARRAY`.
    pub fn base_name(&self) -> &'static str {
        match self {
            Self::Boolean => "BOOLEAN",
            Self::Integer => "INTEGER",
            Self::Bigint => "BIGINT",
            Self::Double => "DOUBLE",
            Self::Decimal { .. } => "DECIMAL",
            Self::String => "STRING",
            Self::Bytes => "BYTES",
            Self::Date => "DATE",
            Self::Time => "TIME",
            Self::Timestamp => "TIMESTAMP",
            Self::Array(_) => "ARRAY",
            Self::Map(..) => "MAP",
            Self::Struct(_) => "STRUCT",
        }
    }

    /// Whether arithmetic takes it.
    pub fn is_number(&self) -> bool {
        matches!(self, Self::Integer | Self::Bigint | Self::Double | Self::Decimal { .. })
    }

    /// Whether it is a date, a time or a timestamp.
    pub fn is_temporal(&self) -> bool {
        matches!(self, Self::Date | Self::Time | Self::Timestamp)
    }

    /// Whether it is an array, a map or a struct.
    pub fn is_compound(&self) -> bool {
        matches!(self, Self::Array(_) | Self::Map(..) | Self::Struct(_))
    }

    /// Whether `test` holds for this type or any type in it.
    pub fn contains(&self, test: &dyn Fn(&SqlType) -> bool) -> bool {
        test(self) || self.parts().into_iter().any(|part| part.contains(test))
    }

    /// Refuses a type beyond [`NESTING_MAX`] or [`TYPE_PARTS_MAX`]. Types share their parts, so a short text can name a huge type.
    pub fn check_size(&self) -> Result<(), Error> {
        self.count_parts().map(drop)
    }

    /// The number of types in this one, with itself. It fails as [`SqlType::check_size`] does.
    pub(crate) fn count_parts(&self) -> Result<usize, Error> {
        let (mut pending, mut count) = (vec![(self, 0)], 0);
        while let Some((next, depth)) = pending.pop() {
            if depth > NESTING_MAX || count > TYPE_PARTS_MAX {
                return Err(Error::new(format!("The type has more than {NESTING_MAX} levels or {TYPE_PARTS_MAX} parts."))
                    .with_hint("Leave out the fields that no query reads."));
            }
            count += 1;
            pending.extend(next.parts().into_iter().map(|part| (part, depth + 1)));
        }
        Ok(count)
    }

    /// The types directly in this one.
    pub(crate) fn parts(&self) -> Vec<&SqlType> {
        match self {
            Self::Array(element) => vec![element],
            Self::Map(key, value) => vec![key, value],
            _ => self.fields().iter().map(|field| &field.sql_type).collect(),
        }
    }

    /// The fields of a struct. Other types have none.
    pub(crate) fn fields(&self) -> &[Field] {
        if let Self::Struct(fields) = self { fields } else { &[] }
    }

    /// The index and the type of a struct's field.
    pub(crate) fn field(&self, name: &str) -> Option<(usize, &SqlType)> {
        self.fields().iter().enumerate().find(|(_, field)| field.name == name).map(|(index, field)| (index, &field.sql_type))
    }

    /// The index of each field, for a caller that looks up many names.
    pub(crate) fn field_places(&self) -> BTreeMap<&str, usize> {
        self.fields().iter().enumerate().map(|(index, field)| (field.name.as_str(), index)).collect()
    }

    /// The precision and scale that hold every value of an exact number type.
    pub(crate) fn digits(&self) -> Option<(u32, u32)> {
        match self {
            Self::Integer => Some((10, 0)),
            Self::Bigint => Some((19, 0)),
            Self::Decimal { precision, scale } => Some((*precision, *scale)),
            _ => None,
        }
    }
}

impl fmt::Display for SqlType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal { precision, scale } => write!(f, "DECIMAL({precision}, {scale})"),
            Self::Array(element) => write!(f, "ARRAY<{element}>"),
            Self::Map(key, value) => write!(f, "MAP<{key}, {value}>"),
            Self::Struct(fields) if fields.is_empty() => f.write_str("STRUCT< >"),
            Self::Struct(fields) => write!(f, "STRUCT<{}>", listed(fields.iter())),
            _ => f.pad(self.base_name()),
        }
    }
}

/// The items, with commas between them.
pub(crate) fn listed(items: impl IntoIterator<Item = impl fmt::Display>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}

/// A field of a struct.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Field {
    /// The name, with its case.
    pub name: String,
    /// The type.
    pub sql_type: SqlType,
}

/// A column of a row.
pub type Column = Field;

impl Field {
    /// `name sql_type`
    pub fn new(name: impl Into<String>, sql_type: SqlType) -> Self {
        Self { name: name.into(), sql_type }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "`{}` {}", self.name.replace('`', "``"), self.sql_type)
    }
}

/// The columns of a record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Schema {
    /// The columns in its key.
    pub key: Vec<Column>,
    /// The columns in its value.
    pub value: Vec<Column>,
}

impl Schema {
    /// The columns of the key, then those of the value.
    pub fn columns(&self) -> impl Iterator<Item = &Column> + Clone {
        self.key.iter().chain(&self.value)
    }
}

impl fmt::Display for Schema {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&listed(self.key.iter().map(|key| format!("{key} KEY")).chain(self.value.iter().map(Column::to_string))))
    }
}
