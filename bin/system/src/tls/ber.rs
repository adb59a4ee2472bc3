//! [`to_der`]: rewrites a value of ASN.1's basic encoding (BER) so that [`Der`] can read it.
//!
//! PKCS#12 allows BER, and Bouncy Castle and NSS write it: a value may end with two zeros instead of having a length, and a string
//! of bytes may come in pieces.
//!
//! Source: X.690, sections 8.1.3.6 and 8.7.3.

use super::der::{Der, OCTETS, encode};
use super::limits::STORE_DEPTH_MAX;

/// The bit in the tag of a value that consists of other values.
const CONSTRUCTED: u8 = 0x20;
const NO_LENGTH: u8 = 0x80;
const END: &[u8] = &[0, 0];

/// Takes the next value. The result has all lengths, and whole strings.
pub fn to_der(values: &mut Der<'_>) -> Option<Vec<u8>> {
    rewrite(values, STORE_DEPTH_MAX)
}

/// The bytes of a string that consists of these pieces.
pub fn joined(mut pieces: Der<'_>) -> Option<Vec<u8>> {
    let bytes = std::iter::from_fn(|| pieces.take(OCTETS)).flatten().copied().collect();
    pieces.is_empty().then_some(bytes)
}

fn rewrite(values: &mut Der<'_>, levels: usize) -> Option<Vec<u8>> {
    let (levels, mut content) = (levels.checked_sub(1)?, Vec::new());
    let (&[tag, length], rest) = values.0.split_first_chunk()?;
    if tag & CONSTRUCTED == 0 {
        return Some(encode(tag, values.take(tag)?));
    }
    if length == NO_LENGTH {
        values.0 = rest;
        while !values.0.starts_with(END) {
            content.extend(rewrite(values, levels)?);
        }
        values.0 = values.0.strip_prefix(END)?;
    } else {
        let mut inside = values.enter(tag)?;
        while !inside.is_empty() {
            content.extend(rewrite(&mut inside, levels)?);
        }
    }
    Some(if tag == OCTETS | CONSTRUCTED { encode(OCTETS, &joined(Der(&content))?) } else { encode(tag, &content) })
}
