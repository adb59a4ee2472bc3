//! Kafka's wire protocol: a bounded codec and all messages of Kafka 4.3. `core/protocol/build/` generates the messages from
//! `core/protocol/layouts/`.
//!
//! This crate does not know what the messages mean. `ottla_core::api` decides which versions the broker serves, and handles the
//! requests. The memory that the decoder allocates for a message is at most a constant multiple of its size.
//!
//! Source: layouts and codes as printed from Apache Kafka 4.3.1 (`core/protocol/README.md`); KIP-482 for flexible versions.

#![forbid(unsafe_code)]

mod api_key;
mod consumer_protocol;
mod decode_error;
mod error_code;
mod header;
pub mod messages;
mod reader;
mod records;
mod text;
mod uuid;
mod writer;

pub use api_key::ApiKey;
pub use bytes::Bytes;
pub use decode_error::DecodeError;
pub use error_code::ErrorCode;
pub use header::{RequestHeader, ResponseHeader};
pub use messages::{RequestBody, ResponseBody};
pub use reader::{DECODED_BYTES_MAX, Reader};
pub use records::Records;
pub use text::Text;
pub use uuid::Uuid;
pub use writer::{SLICE_BYTES_MIN, Writer};

/// The format of lengths and structs in a version of a message (KIP-482).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Format {
    /// Lengths of fixed size, no tagged fields.
    Fixed,
    /// Lengths are unsigned varints of length + 1, and every struct ends with tagged fields. Kafka calls this *flexible*.
    Compact,
}

impl Format {
    /// The format of a version, if `flexible_first` is the first flexible one.
    #[must_use]
    pub fn of(version: i16, flexible_first: i16) -> Format {
        if version >= flexible_first { Format::Compact } else { Format::Fixed }
    }
}

/// A whole request or response body.
pub trait Message: Sized {
    /// The API of the body.
    const KEY: ApiKey;
    /// Reads the body of a version that [`ApiKey::versions`] names.
    fn decode(reader: &mut Reader, version: i16) -> Result<Self, DecodeError>;
    /// Writes the body.
    fn encode(&self, writer: &mut Writer, version: i16);
}

/// A request body with a known type of response.
pub trait Request: Message {
    /// The type of the response.
    type Response: Message;
}

/// Encodes a request: header and body, without the size field.
#[must_use]
pub fn encode_request<R: Request>(request: &R, version: i16, correlation_id: i32, client_id: &str) -> Vec<Bytes> {
    let mut writer = Writer::new();
    let client_id = Some(Bytes::copy_from_slice(client_id.as_bytes()));
    RequestHeader { api_key: R::KEY, api_version: version, correlation_id, client_id }.encode(&mut writer);
    request.encode(&mut writer, version);
    writer.finish()
}

/// Encodes a response: header and body, without the size field.
#[must_use]
pub fn encode_response<M: Message>(response: &M, version: i16, correlation_id: i32) -> Vec<Bytes> {
    encode_throttled_response(response, version, correlation_id, 0)
}

/// The same for a client that has exceeded a quota.
#[must_use]
pub fn encode_throttled_response<M: Message>(response: &M, version: i16, correlation_id: i32, throttle_ms: i32) -> Vec<Bytes> {
    let mut writer = Writer::throttled(throttle_ms);
    ResponseHeader { correlation_id }.encode(M::KEY, version, &mut writer);
    response.encode(&mut writer, version);
    writer.finish()
}

/// Decodes a response without its size field. The caller checks the correlation id.
pub fn decode_response<M: Message>(frame: Bytes, version: i16) -> Result<(i32, M), DecodeError> {
    let mut reader = Reader::new(frame);
    let header = ResponseHeader::decode(M::KEY, version, &mut reader)?;
    Ok((header.correlation_id, M::decode(&mut reader, version)?))
}
