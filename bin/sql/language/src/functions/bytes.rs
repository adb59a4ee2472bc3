//! The functions between bytes and other types.

use base64::engine::{GeneralPurpose, general_purpose::NO_PAD};
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD, Engine};
use md5::{Digest, Md5};
use rand_chacha::rand_core::RngCore;

use super::{Call, Function, Outcome, strict};
use crate::Failure;

const ENCODINGS: &str = "hex, utf8, ascii or base64";

pub(super) const FUNCTIONS: &[Function] = &[
    strict("BIGINT_FROM_BYTES", "bytes BYTES, order STRING? -> BIGINT", "Like INT_FROM_BYTES, from 8 bytes.", |call| {
        Ok(i64::from_be_bytes(ordered(call)?).into())
    }),
    strict(
        "DOUBLE_FROM_BYTES",
        "bytes BYTES, order STRING? -> DOUBLE",
        "Like INT_FROM_BYTES, from 8 bytes of IEEE 754.",
        |call| Ok(f64::from_be_bytes(ordered(call)?).into()),
    ),
    strict("ENCODE", "text STRING, from STRING, to STRING -> STRING", "Converts between the encodings of TO_BYTES.", |call| {
        Ok(encode(&decode(call)?, call.text(2))?.into())
    }),
    strict("FROM_BYTES", "bytes BYTES, encoding STRING -> STRING", "Writes bytes in an encoding of TO_BYTES.", |call| {
        let text = encode(call.bytes(0), call.text(1))?;
        Ok(if call.text(1).eq_ignore_ascii_case("hex") { text.to_uppercase() } else { text }.into())
    }),
    strict(
        "INT_FROM_BYTES",
        "bytes BYTES, order STRING? -> INT",
        "Reads 4 bytes: 'BIG_ENDIAN' (the default) or 'LITTLE_ENDIAN'.",
        |call| Ok(i32::from_be_bytes(ordered(call)?).into()),
    ),
    strict("MD5", "text STRING -> STRING", "The MD5 hash, in hex.", |call| Ok(hex(&Md5::digest(call.bytes(0))).into())),
    strict("TO_BYTES", "text STRING, encoding STRING -> BYTES", "Reads a text as 'hex', 'utf8', 'ascii' or 'base64'.", |call| {
        Ok(decode(call)?.into())
    }),
    strict("UUID", "bytes BYTES? -> STRING", "A random UUID of version 4, or the UUID of 16 bytes.", uuid),
];

/// The bytes of the first argument, the most significant first.
fn ordered<const N: usize>(call: &Call) -> Result<[u8; N], Failure> {
    let given = call.bytes(0);
    let mut bytes: [u8; N] =
        given.try_into().map_err(|_| Failure::new(format!("The value has {} bytes, not {N}.", given.len())))?;
    match call.text_or(1, "BIG_ENDIAN").to_uppercase().as_str() {
        "BIG_ENDIAN" => {}
        "LITTLE_ENDIAN" => bytes.reverse(),
        other => return Err(Failure::is_not(other, "BIG_ENDIAN or LITTLE_ENDIAN")),
    }
    Ok(bytes)
}

fn uuid(call: &mut Call) -> Outcome {
    let mut bytes = [0; 16];
    if call.values.is_empty() {
        call.context.random.fill_bytes(&mut bytes);
        // The version and the variant of RFC 9562.
        (bytes[6], bytes[8]) = (bytes[6] & 0x0f | 0x40, bytes[8] & 0x3f | 0x80);
    } else {
        bytes = ordered(call)?;
    }
    Ok([0..4, 4..6, 6..8, 8..10, 10..16].map(|group| hex(&bytes[group])).join("-").into())
}

fn encode(bytes: &[u8], encoding: &str) -> Result<String, Failure> {
    Ok(match encoding.to_lowercase().as_str() {
        "hex" => hex(bytes),
        "utf8" => String::from_utf8_lossy(bytes).into_owned(),
        "ascii" => bytes.iter().map(|byte| if byte.is_ascii() { char::from(*byte) } else { '\u{fffd}' }).collect(),
        "base64" => BASE64_STANDARD.encode(bytes),
        _ => return Err(Failure::is_not(encoding, ENCODINGS)),
    })
}

fn decode(call: &Call) -> Result<Vec<u8>, Failure> {
    let (text, encoding) = (call.text(0), call.text(1));
    let bytes = match encoding.to_lowercase().as_str() {
        "hex" => from_hex(text),
        "utf8" => Some(text.into()),
        "ascii" => Some(text.chars().map(|letter| if letter.is_ascii() { letter as u8 } else { b'?' }).collect()),
        "base64" if call.is_version_1 => BASE64_STANDARD_NO_PAD.decode(text.replace(['\r', '\n'], "").trim_end_matches('=')).ok(),
        "base64" => from_base64(text),
        _ => return Err(Failure::is_not(encoding, ENCODINGS)),
    };
    bytes.ok_or_else(|| Failure::is_not(text, encoding))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 0x0f]).filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

/// Reads both alphabets, with white space, and with or without padding.
fn from_base64(text: &str) -> Option<Vec<u8>> {
    const ENGINE: GeneralPurpose = GeneralPurpose::new(&base64::alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));
    let standard = text.replace(|letter: char| letter.is_ascii_whitespace(), "").replace('-', "+").replace('_', "/");
    ENGINE.decode(standard.trim_end_matches('=')).ok()
}

/// Reads `0a1b`, `X'0a1b'` or `0xa1b`.
fn from_hex(text: &str) -> Option<Vec<u8>> {
    let quoted = text.strip_prefix(['x', 'X']).and_then(|rest| rest.strip_prefix('\'')?.strip_suffix('\''));
    let padded = text.strip_prefix("0x").map(|digits| "0".repeat(digits.len() % 2) + digits);
    let digit = |byte: &u8| char::from(*byte).to_digit(16);
    let pairs = quoted.or(padded.as_deref()).unwrap_or(text).as_bytes().chunks(2);
    pairs.map(|pair| Some((digit(&pair[0])? * 16 + digit(pair.get(1)?)?) as u8)).collect()
}
