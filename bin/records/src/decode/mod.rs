//! [`Decoder`]: turns the key and the value of a record into readable text, and says which format it found.
//!
//! The decoder tries these formats in order: a record of an internal topic, a JSON object or array, UTF-8 text, hex. The user
//! may choose a format instead. The decoder returns JSON exactly as the producer wrote it, so large numbers are not rounded.
//!
//! If a key or value begins with Confluent's prefix (the byte 0 and a big-endian schema id), [`Decoder::decode_with`] first tries
//! the schema with that id. A [`SchemaHeader`] can name the schema instead. The caller sends the requests to the schema registry.

mod group_layout;
mod header;
pub mod json;
mod layout;
mod schemas;

pub use header::SchemaHeader;
pub use layout::Layout;
use ottla_formats::SchemaType;
use ottla_net::{SCHEMA_PREFIX_BYTES, schema_id};
use schemas::SchemaId;
pub use schemas::{Ask, Schemas};
use std::borrow::Cow;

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
    /// The reason why the schema of its id did not decode it. The note has this reason too.
    pub fault: Option<String>,
    /// Whether the bytes may fit their schema only by chance. The note says so too.
    pub is_doubtful: bool,
    content: Cow<'a, [u8]>,
}

impl Decoded<'_> {
    /// Decodes bytes that have no layout.
    pub fn of(bytes: &[u8], insisted: Option<Format>) -> Decoded<'_> {
        let whole = |format, note: Option<&str>| Decoded {
            format,
            note: note.map(str::to_owned),
            fault: None,
            is_doubtful: false,
            content: bytes.into(),
        };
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
                Decoded { format: Format::Json, note, fault: None, is_doubtful: false, content: payload.into() }
            }
            (Err(json::Fault::TooDeep), _) => whole(plain(), Some(&format!("JSON with more than {} levels", json::DEPTH_MAX))),
            (Err(json::Fault::Malformed), Some(id)) => {
                whole(Format::Hex, Some(&format!("begins like Confluent's prefix with schema id {id}")))
            }
            (Err(json::Fault::Malformed), None) => whole(plain(), insisted.map(|_| "not JSON")),
        }
    }

    /// Decodes the bytes after Confluent's prefix to one line of JSON, with the schema of this id.
    fn with_schema(payload: &[u8], id: SchemaId, schema: &ottla_formats::Parsed) -> Result<Decoded<'static>, String> {
        let name = match schema.schema_type() {
            SchemaType::Avro => "Avro",
            SchemaType::Json => "JSON Schema",
            SchemaType::Protobuf => "Protobuf",
        };
        let misfit = |reason: &str| schemas::shortened(&format!("the bytes do not fit the schema ({name}): {reason}"));
        let mut content = schema.decode(payload).map_err(|invalid| misfit(&invalid.0))?.into_bytes();
        let (format, note) = match json::check(&content) {
            Ok(()) => (Format::Json, format!("{name}, {id}")),
            Err(json::Fault::TooDeep) => (Format::Text, format!("{name}, {id}: JSON with more than {} levels", json::DEPTH_MAX)),
            Err(json::Fault::Malformed) => return Err(misfit("they are not JSON")),
        };
        // Valid JSON has these bytes only as white space.
        content.iter_mut().filter(|byte| **byte < b' ').for_each(|byte| *byte = b' ');
        Ok(Decoded { format, note: Some(note), fault: None, is_doubtful: false, content: content.into() })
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
    /// The key and the value of an internal topic's record.
    fn by_layout<'a>(&self, key: Option<&'a [u8]>, value: Option<&'a [u8]>) -> [Option<Decoded<'a>>; 2] {
        let unpacked = self.layout.and_then(|layout| layout.unpack(key, value));
        let note = unpacked.as_ref().map(|unpacked| format!("Kafka's layout {}", unpacked.kind));
        let (key_json, value_json) = unpacked.map_or((None, None), |unpacked| (Some(unpacked.key), unpacked.value));
        [(key, key_json, self.key), (value, value_json, self.value)].map(|(bytes, json, insisted)| match (json, insisted) {
            (Some(json), None | Some(Format::Json)) => Some(Decoded {
                format: Format::Json,
                note: note.clone(),
                fault: None,
                is_doubtful: false,
                content: json.into_bytes().into(),
            }),
            _ => bytes.map(|bytes| Decoded::of(bytes, insisted)),
        })
    }

    /// The key and the value; null stays `None`. A part with a schema id becomes JSON by its schema, or its note says why not.
    pub fn decode_with<'a>(
        &self,
        schemas: &mut Schemas,
        topic: &str,
        ask: Ask<'_>,
        key: Option<&'a [u8]>,
        value: Option<&'a [u8]>,
    ) -> [Option<Decoded<'a>>; 2] {
        self.decode_with_headers(schemas, topic, ask, [key, value], [None, None])
    }

    /// The same for a record whose headers may name the schemas. A header counts before a prefix.
    pub fn decode_with_headers<'a>(
        &self,
        schemas: &mut Schemas,
        topic: &str,
        ask: Ask<'_>,
        [key, value]: [Option<&'a [u8]>; 2],
        headers: [Option<SchemaHeader<'_>>; 2],
    ) -> [Option<Decoded<'a>>; 2] {
        if self.layout.is_some() {
            return self.by_layout(key, value);
        }
        [("key", key, headers[0], self.key), ("value", value, headers[1], self.value)].map(|(part, bytes, header, insisted)| {
            let bytes = bytes?;
            let id = header.map(|header| SchemaId::Guid(header.guid)).or_else(|| schema_id(bytes).map(SchemaId::Number));
            let Some(id) = id.filter(|_| matches!(insisted, None | Some(Format::Json))) else {
                return Some(Decoded::of(bytes, insisted));
            };
            let decoded = schemas.get(format!("{topic}-{part}"), id, ask).and_then(|schema| match header {
                None => Decoded::with_schema(without_prefix(bytes), id, schema),
                Some(_) if schema.schema_type() != SchemaType::Protobuf => Decoded::with_schema(bytes, id, schema),
                Some(header) => Decoded::with_schema(&[header.indexes, bytes].concat(), id, schema),
            });
            // Many numbers of Kafka's `LongSerializer` begin like a prefix with a small id.
            let decoded = decoded.map(|decoded| {
                if header.is_some() || bytes.len() != size_of::<i64>() || !schemas.is_foreign(&format!("{topic}-{part}"), id, ask)
                {
                    return decoded;
                }
                let note = format!("decoded with {id} of an unrelated subject, not of {topic}-{part}: it may be a 64-bit number");
                Decoded { note: Some(note), is_doubtful: true, ..decoded }
            });
            Some(decoded.unwrap_or_else(|reason| {
                let note = Some(format!("not decoded with {id}: {reason}"));
                Decoded { note, fault: Some(reason), ..Decoded::of(bytes, insisted) }
            }))
        })
    }
}

/// The bytes after Confluent's prefix, or all if they have none.
pub fn without_prefix(bytes: &[u8]) -> &[u8] {
    if schema_id(bytes).is_some() { &bytes[SCHEMA_PREFIX_BYTES..] } else { bytes }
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
    fn a_schema_gives_one_line_of_json_or_a_reason() {
        let mut ask = |request: &ottla_registry::Request| match request.path[2].as_str() {
            "1" => Ok(serde_json::json!({ "schema": "\"int\"" })),
            "2" => Ok(serde_json::json!({ "schema": "{}", "schemaType": "JSON" })),
            _ => Err("Schema\x1b not found.".to_owned()),
        };
        let mut shown = |id: u8, payload: &[u8], insisted| {
            let (decoder, bytes) = (Decoder { layout: None, key: None, value: insisted }, [&[0, 0, 0, 0, id], payload].concat());
            let [_, value] = decoder.decode_with(&mut Schemas::new(), "orders", &mut ask, None, Some(&bytes));
            let value = value.expect("a value");
            format!("{} {} | {}", value.format.name(), value.text(12), value.note.as_deref().unwrap_or_default())
        };
        assert_eq!(shown(1, b"\x54", None), "json 42 | Avro, schema id 1");
        assert_eq!(shown(1, b"\x54", Some(Format::Hex)), "hex 000000000154 | ");
        assert_eq!(shown(2, b"[\r\n1]", None), "json [  1] | JSON Schema, schema id 2");
        assert!(shown(2, ("[".repeat(65) + &"]".repeat(65)).as_bytes(), None).starts_with("text [[["));
        assert!(shown(1, b"\xff", None).starts_with("hex 0000000001ff | not decoded with schema id 1: the bytes do not fit"));
        assert_eq!(shown(3, b"{}", None), "json {} | not decoded with schema id 3: Schema  not found");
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

    #[test]
    fn a_long_that_fits_the_schema_of_another_subject_gets_a_note() {
        let mut ask = |request: &ottla_registry::Request| {
            Ok(if request.path.len() == 4 {
                serde_json::json!([":.eu:ids-value"])
            } else {
                serde_json::json!({ "schema": "\"int\"" })
            })
        };
        let (decoder, long) = (Decoder { layout: None, key: None, value: None }, 25_264_643_i64.to_be_bytes());
        let [key, value] =
            decoder.decode_with(&mut Schemas::new(), "ids", &mut ask, Some(&long), Some(&long)).map(|part| part.expect("given"));
        assert!(key.is_doubtful && key.note.is_some_and(|note| note.contains("unrelated subject")));
        assert_eq!((value.is_doubtful, value.note.as_deref()), (false, Some("Avro, schema id 1")));
    }
}
