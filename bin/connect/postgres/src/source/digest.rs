//! The sum of the hashes of some rows. PostgreSQL computes it for a table, and the connector for the inserts of the stream.

use super::layout::Cell;
use crate::quote_identifier;
use sha2::{Digest, Sha256};

/// So many bytes of a row's hash count. The sum then stays exact as a number in JSON.
const BYTES: usize = 6;
const MODULUS: u64 = 1 << (8 * BYTES);

/// The aggregate for rows with these columns. `concat` gives the text that the stream has, which a cast does not.
pub(super) fn aggregate<'a>(columns: impl Iterator<Item = &'a String>) -> String {
    let cells = String::from_iter(columns.map(|name| quote_identifier(name)).map(|name| {
        format!(" || CASE WHEN num_nulls({name}) = 1 THEN decode('ff', 'hex') ELSE convert_to(concat({name}), 'UTF8') || decode('00', 'hex') END")
    }));
    format!("coalesce(sum(('x' || encode(sha256(''::bytea{cells}), 'hex'))::bit({})::int8) % {MODULUS}, 0)", 8 * BYTES)
}

/// The sum without this row.
pub(super) fn without(sum: u64, row: &[Cell<'_>]) -> u64 {
    let mut hash = Sha256::new();
    for cell in row {
        if let Cell::Text(text) = cell {
            hash.update(text);
            hash.update([0]);
        } else {
            hash.update([0xff]);
        }
    }
    sum.wrapping_sub(hash.finalize().iter().take(BYTES).fold(0, |number, byte| (number << 8) | u64::from(*byte))) % MODULUS
}
