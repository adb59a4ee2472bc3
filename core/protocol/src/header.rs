//! [`RequestHeader`] and [`ResponseHeader`]: the beginning of every frame.
//!
//! A request header of version 1 has the API key (int16), API version (int16), correlation id (int32) and client id. The client
//! id is a nullable string with an int16 length, even in version 2, which adds tagged fields. A response header of version 0
//! has only the correlation id (int32); version 1 adds tagged fields.
//!
//! The API key and API version of a request determine the version of the header ([`ApiKey::request_header_version`]). The
//! decoder keeps the client id as raw bytes, because Kafka also accepts client ids that are not valid UTF-8.

use super::{ApiKey, Bytes, DecodeError, Format, Reader, Writer};

/// The header of a request, any version.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RequestHeader {
    /// The API.
    pub api_key: ApiKey,
    /// Version of the body. Not checked here, because ApiVersions also answers unknown versions.
    pub api_version: i16,
    /// A number that the client chooses and the response repeats.
    pub correlation_id: i32,
    /// Name of the client, for logs and quotas. Not always UTF-8.
    pub client_id: Option<Bytes>,
}

/// The header of a response, any version.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ResponseHeader {
    /// The correlation id of the request.
    pub correlation_id: i32,
}

impl RequestHeader {
    /// Reads the header. The reader then stands at the body.
    pub fn decode(reader: &mut Reader) -> Result<RequestHeader, DecodeError> {
        reader.set_format(Format::Fixed);
        let code = reader.i16()?;
        let api_version = reader.i16()?;
        let api_key = ApiKey::from_code(code).ok_or(DecodeError::UnknownApi(code))?;
        let correlation_id = reader.i32()?;
        let client_id = reader.short_bytes()?;
        if api_key.request_header_version(api_version) >= 2 {
            reader.skip_tags()?;
        }
        Ok(RequestHeader { api_key, api_version, correlation_id, client_id })
    }

    /// Writes the header.
    pub fn encode(&self, writer: &mut Writer) {
        writer.set_format(Format::Fixed);
        writer.i16(self.api_key.code());
        writer.i16(self.api_version);
        writer.i32(self.correlation_id);
        writer.short_bytes(self.client_id.as_ref());
        if self.api_key.request_header_version(self.api_version) >= 2 {
            writer.unsigned_varint(0);
        }
    }

    /// The client id as text. Replaces bytes that are not UTF-8.
    #[must_use]
    pub fn client_id_lossy(&self) -> String {
        self.client_id.as_ref().map_or_else(String::new, |id| String::from_utf8_lossy(id).into_owned())
    }
}

impl ResponseHeader {
    /// Reads the header of a response to such a request.
    pub fn decode(key: ApiKey, version: i16, reader: &mut Reader) -> Result<ResponseHeader, DecodeError> {
        let correlation_id = reader.i32()?;
        if key.response_header_version(version) >= 1 {
            reader.skip_tags()?;
        }
        Ok(ResponseHeader { correlation_id })
    }

    /// Writes the header of a response to such a request.
    pub fn encode(self, key: ApiKey, version: i16, writer: &mut Writer) {
        writer.i32(self.correlation_id);
        if key.response_header_version(version) >= 1 {
            writer.unsigned_varint(0);
        }
    }
}
