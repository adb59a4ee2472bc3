//! The limits of converters and transforms.

/// Levels of a value or a schema that is read from a record.
pub const DEPTH_MAX: usize = 128;
/// Values in one key or value that is read from a record.
pub const VALUES_MAX: usize = 2_000_000;
/// Bytes of one Avro schema, when each use of a named type counts as its definition.
pub const AVRO_SCHEMA_BYTES_MAX: usize = 4 << 20;
/// Schemas to which one Avro schema refers, also through others.
pub const AVRO_REFERENCES_MAX: usize = 100;
/// Digits of a decimal, and the size of its scale. PostgreSQL's largest number has 147,455 digits.
pub const DECIMAL_DIGITS_MAX: usize = 150_000;
/// Schemas that one converter or transform remembers. Beyond that, it forgets all and learns them again.
pub const CACHED_SCHEMAS_MAX: usize = 4_096;
/// Bytes of the texts of those schemas.
pub const CACHED_SCHEMA_BYTES_MAX: usize = 16 << 20;
/// Transforms of one connector, and also its predicates.
pub const TRANSFORMS_MAX: usize = 100;
/// Bytes of a name that an error repeats.
pub const QUOTED_BYTES_MAX: usize = 200;
/// Bytes of a topic's name after a router. A sink may take it as the name of a table, an index or a key.
pub const ROUTED_BYTES_MAX: usize = 4_096;

/// Counts the values that one record becomes. A few bytes can stand for many values.
#[derive(Default)]
pub(crate) struct Allowance(usize);

impl Allowance {
    pub fn take(&mut self, values: usize) -> Result<(), crate::DataError> {
        self.0 += values;
        if self.0 > VALUES_MAX { Err(crate::DataError(format!("it has more than {VALUES_MAX} values"))) } else { Ok(()) }
    }
}
/// A sink takes a longer placeholder only from its settings, and not from a header.
pub const PLACEHOLDER_BYTES_MAX: usize = 1000;
