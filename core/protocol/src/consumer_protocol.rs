//! Subscriptions and assignments of consumers in the classic protocol, as JoinGroup and SyncGroup carry them in a bytes field.
//!
//! ```text
//! version i16, then the fields of ConsumerProtocolSubscription or ConsumerProtocolAssignment
//! ```
//!
//! The decoder also accepts subscriptions and assignments of versions above [`VERSION_MAX`]. Newer versions only append fields,
//! and the decoder ignores these.
//!
//! Source: Kafka `ConsumerProtocol`.

use super::messages::stored::consumer_protocol_assignment::ConsumerProtocolAssignment;
use super::messages::stored::consumer_protocol_subscription::ConsumerProtocolSubscription;
use super::{Bytes, DecodeError, Reader, Writer};

/// The newest version of both.
const VERSION_MAX: i16 = 3;

macro_rules! versioned {
    ($($message:ident)*) => {
        $(impl $message {
            /// Reads the version and the fields.
            ///
            /// # Errors
            /// These are the bytes of something else.
            pub fn from_bytes(bytes: &Bytes) -> Result<$message, DecodeError> {
                let (version, mut reader) = Reader::versioned(bytes.clone())?;
                $message::decode(&mut reader, version.min(VERSION_MAX))
            }

            /// The version and its fields. For a later version, those of the newest one known here.
            #[must_use]
            pub fn to_bytes(&self, version: i16) -> Bytes {
                let version = version.min(VERSION_MAX);
                Writer::versioned(version, |writer| self.encode(writer, version))
            }
        })*
    };
}

versioned! { ConsumerProtocolAssignment ConsumerProtocolSubscription }
