//! [`SchemaHeader`]: reads the record header in which a serializer names the schema of a key or a value by its GUID.
//!
//! The header has the byte 1, the 16 bytes of the GUID, and for Protobuf the message indexes. The key or value has no prefix then.
//!
//! Source: the wire format in Confluent's documentation of its serializers.

/// The first byte of a header with a GUID.
const WITH_GUID: u8 = 1;

/// The content of `__key_schema_id` or `__value_schema_id`.
#[derive(Clone, Copy, Debug)]
pub struct SchemaHeader<'a> {
    pub(super) guid: u128,
    /// The bytes after the GUID.
    pub(super) indexes: &'a [u8],
}

impl<'a> SchemaHeader<'a> {
    /// Finds both among a record's headers. The last header with a name counts.
    pub fn of_key_and_value(headers: impl Iterator<Item = (&'a [u8], Option<&'a [u8]>)>) -> [Option<SchemaHeader<'a>>; 2] {
        headers.fold([None, None], |[key, value], (name, bytes)| match name {
            b"__key_schema_id" => [bytes.and_then(SchemaHeader::parse), value],
            b"__value_schema_id" => [key, bytes.and_then(SchemaHeader::parse)],
            _ => [key, value],
        })
    }

    fn parse(bytes: &'a [u8]) -> Option<SchemaHeader<'a>> {
        let (guid, indexes) = bytes.strip_prefix(&[WITH_GUID])?.split_first_chunk()?;
        Some(SchemaHeader { guid: u128::from_be_bytes(*guid), indexes })
    }
}
