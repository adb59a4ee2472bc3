//! [`DecodeError`]: the broker has received bytes that are no valid message. It closes the connection without a response. The
//! errors that it returns to clients are `ErrorCode`s.

use super::ApiKey;
use core::fmt;

/// Why bytes are not a message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DecodeError {
    /// The frame ends within a field, or a length reaches beyond the end of the frame.
    Truncated {
        /// Size of the field.
        wanted: usize,
        /// Bytes that are left.
        remaining: usize,
    },
    /// No encoder writes this value. Described in one sentence.
    Invalid(&'static str),
    /// Decoding would exceed the memory bound [`crate::reader::DECODED_BYTES_MAX`].
    TooLarge,
    /// There is no API with this key.
    UnknownApi(i16),
    /// The API does not have this version.
    UnsupportedVersion {
        /// The API.
        key: ApiKey,
        /// The requested version.
        version: i16,
    },
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Truncated { wanted, remaining } => {
                write!(f, "the frame ends early: a field wants {wanted} bytes, {remaining} are left")
            }
            DecodeError::Invalid(what) => f.write_str(what),
            DecodeError::TooLarge => f.write_str("the frame describes more than a message may hold"),
            DecodeError::UnknownApi(code) => write!(f, "there is no API {code}"),
            DecodeError::UnsupportedVersion { key, version } => write!(f, "{key} has no version {version}"),
        }
    }
}

impl std::error::Error for DecodeError {}

/// Whether the layout of this version is known.
pub(super) fn check_version(key: ApiKey, version: i16) -> Result<(), DecodeError> {
    let (first, last) = key.versions();
    if (first..=last).contains(&version) { Ok(()) } else { Err(DecodeError::UnsupportedVersion { key, version }) }
}
