//! The limits of records and schemas. A record beyond a limit is a bad record, and a statement with such a schema is refused.

use crate::Error;
use std::cell::Cell;

/// Fields, items and entries in one key or value. Each takes 24 bytes in memory, but perhaps none in the record.
pub const VALUES_MAX: usize = 1 << 20;

/// Bytes that the Avro library may allocate for one key or value.
pub const AVRO_BYTES_MAX: usize = 64 << 20;

/// Levels of structs, arrays and maps in a schema, and of JSON arrays that a `STRING` column reads. At this depth, the Avro
/// library takes about 4 MiB of stack if it is not optimised.
pub const LEVELS_MAX: usize = 32;

/// Schemas that one schema refers to, directly or not.
pub const REFERENCES_MAX: usize = 200;

/// Schemas that one reader remembers. Beyond that it forgets them, and asks the registry again.
pub const SCHEMAS_CACHED_MAX: usize = 64;

/// Steps for parsing a schema, as in the registry.
pub(crate) const PARSE_STEPS_MAX: u64 = 5_000_000;

/// Steps for writing out the named types of a schema. A field takes two to six.
pub(crate) const OUTLINE_STEPS_MAX: u64 = 200_000;

/// The values that the current key or value has taken.
#[derive(Default)]
pub(crate) struct Allowance(Cell<usize>);

impl Allowance {
    /// Counts values before they are allocated.
    #[inline]
    pub fn take(&self, values: usize) -> Result<(), Error> {
        self.0.set(self.0.get().saturating_add(values));
        if self.0.get() > VALUES_MAX {
            return Err(Error::Invalid(format!("The record has more than {VALUES_MAX} values.")));
        }
        Ok(())
    }
}
