//! Big-endian integers, as the format `KAFKA` and the keys of windows have them.

use crate::syntax::when;
use crate::view::Views;

const BASE64_DIGITS: &str = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Null unless `raw` has so many bytes. Flink has no function that takes one byte, so this adds up the digits of base64.
/// The sum overflows into the sign.
pub fn read_integer(raw: &str, bytes: u32, type_name: &str, views: &mut Views) -> String {
    let text = views.share(&format!("TO_BASE64({raw})"));
    let (bits, digits) = (8 * bytes, (8 * bytes).div_ceil(6));
    let term = |place: u32| {
        let digit = format!("CAST(POSITION(SUBSTRING({text}, {place}, 1) IN '{BASE64_DIGITS}') - 1 AS {type_name})");
        match bits.checked_sub(6 * place) {
            Some(shift) => format!("{digit} * {}", 1_i64 << shift),
            None => format!("{digit} / {}", 1 << (6 * place - bits)),
        }
    };
    let sum = (1..=digits).map(term).collect::<Vec<_>>().join("\n      + ");
    views.share(&when(&format!("POSITION('=' IN {text}) = {}", digits + 1), &sum))
}

/// Sixteen hexadecimal digits.
pub fn int64_hex(number: &str) -> String {
    format!("LPAD(HEX(CAST({number} AS BIGINT)), 16, '0')")
}
