//! [`Decoder`]: turns the key and the value of a record into readable text, and says which format it found.
//!
//! The decoder tries these formats in order: a record of an internal topic, a JSON object or array, UTF-8 text, hex. The user
//! may choose a format instead. The decoder returns JSON exactly as the producer wrote it, so large numbers are not rounded.
//!
//! The decoder does not use a schema registry. If a value begins with Confluent's prefix (the byte 0 and a big-endian `i32`), it
//! only shows the schema id.

pub mod json;
mod layout;

pub use layout::Layout;
use std::borrow::Cow;

/// Bytes of Confluent's prefix.
const PREFIX_BYTES: usize = 5;

/// The form in which bytes are shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// Valid JSON.
    Json,
    /// UTF-8.
    Text,
    /// Two hex digits for each byte.
    Hex,
}

impl Format {
    /// Its name in the API and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Format::Json => "json",
            Format::Text => "text",
            Format::Hex => "hex",
        }
    }

    /// The format that the user insists on; `None` for `auto`.
    pub fn chosen(name: &str) -> Result<Option<Format>, String> {
        let format = [Format::Json, Format::Text, Format::Hex].into_iter().find(|format| format.name() == name);
        if format.is_some() || name == "auto" { Ok(format) } else { Err("expected auto, json, text or hex".to_owned()) }
    }
}

/// A key or a value, ready to be shown.
#[derive(Debug)]
pub struct Decoded<'a> {
    /// The form of [`Decoded::text`].
    pub format: Format,
    /// A remark on the decoding, unless the format says it all.
    pub note: Option<String>,
    content: Cow<'a, [u8]>,
}

impl Decoded<'_> {
    /// Decodes bytes that have no layout.
    pub fn of(bytes: &[u8], insisted: Option<Format>) -> Decoded<'_> {
        let whole = |format, note: Option<&str>| Decoded { format, note: note.map(str::to_owned), content: bytes.into() };
        let is_utf8 = || str::from_utf8(bytes).is_ok();
        match insisted {
            Some(Format::Hex) => return whole(Format::Hex, None),
            Some(Format::Text) => return whole(Format::Text, (!is_utf8()).then_some("not UTF-8: some bytes are replaced")),
            Some(Format::Json) | None => {}
        }
        let (id, payload) = (schema_id(bytes), without_prefix(bytes));
        let verdict = if json::opens(payload) || insisted.is_some() { json::check(payload) } else { Err(json::Fault::Malformed) };
        let is_control = |byte: &u8| *byte < 0x20 && !matches!(byte, b'\t' | b'\n' | b'\r' | 0x1b);
        let plain = || if !bytes.iter().any(is_control) && is_utf8() { Format::Text } else { Format::Hex };
        match (verdict, id) {
            (Ok(()), _) => {
                let note = id.map(|id| format!("after Confluent's prefix with schema id {id}"));
                Decoded { format: Format::Json, note, content: payload.into() }
            }
            (Err(json::Fault::TooDeep), _) => whole(plain(), Some(&format!("JSON with more than {} levels", json::DEPTH_MAX))),
            (Err(json::Fault::Malformed), Some(id)) => {
                whole(Format::Hex, Some(&format!("begins like Confluent's prefix with schema id {id}; Ottla can't read schemas")))
            }
            (Err(json::Fault::Malformed), None) => whole(plain(), insisted.map(|_| "not JSON")),
        }
    }

    /// The bytes that [`Decoded::text`] shows.
    pub fn content(&self) -> &[u8] {
        &self.content
    }

    /// The text of the first `bytes_max` bytes, at most.
    pub fn text(&self, bytes_max: usize) -> Cow<'_, str> {
        let mut end = self.content.len().min(bytes_max);
        if self.format == Format::Hex {
            let digit = |half: u8| char::from(b"0123456789abcdef"[usize::from(half)]);
            return self.content[..end].iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]).collect();
        }
        // A character has at most three further bytes.
        for _ in 0..3 {
            end -= usize::from(end > 0 && self.content.get(end).is_some_and(|byte| byte & 0xc0 == 0x80));
        }
        String::from_utf8_lossy(&self.content[..end])
    }
}

/// Decodes the records of one topic.
#[derive(Clone, Copy, Debug)]
pub struct Decoder {
    /// The topic's layout.
    pub layout: Option<Layout>,
    /// The format of keys, if the user insists on one.
    pub key: Option<Format>,
    /// The same for values.
    pub value: Option<Format>,
}

impl Decoder {
    /// The key and the value; null stays `None`.
    pub fn decode<'a>(&self, key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> [Option<Decoded<'a>>; 2] {
        let unpacked = self.layout.and_then(|layout| layout.unpack(key, value));
        let note = unpacked.as_ref().map(|unpacked| format!("Kafka's layout {}", unpacked.kind));
        let (key_json, value_json) = unpacked.map_or((None, None), |unpacked| (Some(unpacked.key), unpacked.value));
        [(key, key_json, self.key), (value, value_json, self.value)].map(|(bytes, json, insisted)| match (json, insisted) {
            (Some(json), None | Some(Format::Json)) => {
                Some(Decoded { format: Format::Json, note: note.clone(), content: json.into_bytes().into() })
            }
            _ => bytes.map(|bytes| Decoded::of(bytes, insisted)),
        })
    }
}

/// The bytes after Confluent's prefix, or all if they have none.
pub fn without_prefix(bytes: &[u8]) -> &[u8] {
    if schema_id(bytes).is_some() { &bytes[PREFIX_BYTES..] } else { bytes }
}

fn schema_id(bytes: &[u8]) -> Option<i32> {
    let [0, id @ ..] = *bytes.first_chunk::<PREFIX_BYTES>()? else { return None };
    Some(i32::from_be_bytes(id)).filter(|id| *id > 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(bytes: &[u8], insisted: Option<Format>, (format, text, note): (Format, &str, &str)) {
        let decoded = Decoded::of(bytes, insisted);
        assert_eq!((decoded.format, &*decoded.text(usize::MAX)), (format, text));
        assert!(decoded.note.as_ref().map_or(note.is_empty(), |said| !note.is_empty() && said.contains(note)), "{decoded:?}");
    }

    #[test]
    fn the_first_format_that_fits_is_taken() {
        let (big, deep) = ("{\"id\": 123456789012345678901234567890}", "[".repeat(1000) + &"]".repeat(1000));
        check(big.as_bytes(), None, (Format::Json, big, ""));
        check(deep.as_bytes(), None, (Format::Text, &deep, "more than 64 levels"));
        check("[INFO] grüß".as_bytes(), None, (Format::Text, "[INFO] grüß", ""));
        check(b"", None, (Format::Text, "", ""));
        check(b"\xff\x01", None, (Format::Hex, "ff01", ""));
        check(b"\0\0\0\0\0\0\0\x05", None, (Format::Hex, "0000000000000005", ""));
        check(b"\0\0\0\0\x0c{}", None, (Format::Json, "{}", "schema id 12"));
        check(b"\0\0\0\0\x0c\x02a", None, (Format::Hex, "000000000c0261", "schema id 12"));
    }

    #[test]
    fn the_user_can_insist() {
        check(b"{}", Some(Format::Hex), (Format::Hex, "7b7d", ""));
        check(b"a\xff", Some(Format::Text), (Format::Text, "a\u{fffd}", "not UTF-8"));
        check(b"42", Some(Format::Json), (Format::Json, "42", ""));
        check(b"{", Some(Format::Json), (Format::Text, "{", "not JSON"));
    }

    #[test]
    fn text_is_cut_between_characters() {
        let decoded = Decoded::of("a€b".as_bytes(), None);
        assert_eq!([0, 1, 3, 4, 9].map(|bytes| decoded.text(bytes).into_owned()), ["", "a", "a", "a€", "a€b"]);
    }
}
