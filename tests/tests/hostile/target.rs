//! Decodes one client request and validates its records with the code of a real connection. The test `hostile` and the fuzz
//! target `requests` both call this module with damaged requests.

use bytes::BytesMut;
use ottla_core::api::{self, Ask, ClientRequest, Refusal};

/// Decodes a frame and checks its records, like the task of a connection. Reads the result, so that the compiler can't remove any
/// of it.
///
/// # Errors
/// The connection would close.
///
/// # Panics
/// Never. The tests prove that.
pub fn decode(frame: &[u8]) -> Result<ClientRequest, Refusal> {
    let request = api::decode(BytesMut::from(frame))?;
    assert!(request.answer_bytes_expected() <= 1 << 26, "an answer would take too much memory");
    if let Ask::Produce { batches, .. } = &request.ask {
        for batch in batches {
            match batch {
                Ok(batch) => assert!(batch.bytes.len() <= frame.len() && batch.header.record_count > 0),
                Err(fault) => drop((fault.error_code(), fault.message(), fault.record_errors().len())),
            }
        }
    }
    Ok(request)
}
