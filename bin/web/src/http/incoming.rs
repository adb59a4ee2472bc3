//! Reads the body of a request, within bounds of bytes and time.

use super::Refusal;
use super::limits::{BODY_MAX, SMALL_BODY_BYTES_MAX};
use bytes::Bytes;
use http_body_util::{BodyExt, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout_at};

/// Reads a small body at once, and a large one as soon as `room` has its bytes. They stay taken until the caller drops the permit.
pub async fn read_body(
    body: Incoming,
    bytes_max: usize,
    room: &Semaphore,
) -> Result<(Bytes, Option<SemaphorePermit<'_>>), Refusal> {
    let (end, bytes) = (Instant::now() + BODY_MAX, announced_bytes(&body, bytes_max)?);
    if bytes as usize <= SMALL_BODY_BYTES_MAX {
        return Ok((read(body, bytes_max, end).await?, None));
    }
    let permit = timeout_at(end, room.acquire_many(bytes)).await.map_err(|_| late_body())?;
    Ok((read(body, bytes_max, end).await?, permit.ok()))
}

/// Reads a body until `end`.
pub(super) async fn read(body: Incoming, bytes_max: usize, end: Instant) -> Result<Bytes, Refusal> {
    announced_bytes(&body, bytes_max)?;
    let mut body = Limited::new(body, bytes_max);
    // Each piece is copied at once, because a tiny piece keeps a whole buffer of the connection alive.
    let mut bytes = Vec::new();
    while let Some(frame) = timeout_at(end, body.frame()).await.map_err(|_| late_body())? {
        match frame {
            Ok(frame) => bytes.extend_from_slice(&frame.into_data().unwrap_or_default()),
            Err(error) if error.is::<LengthLimitError>() => return Err(large_body(bytes_max)),
            Err(error) => return Err(Refusal::invalid(format!("The body can't be read: {error}."))),
        }
    }
    Ok(bytes.into())
}

/// The Content-Length of a body; the bound for a body in chunks.
fn announced_bytes(body: &Incoming, bytes_max: usize) -> Result<u32, Refusal> {
    let bytes = body.size_hint().exact().unwrap_or(bytes_max as u64);
    u32::try_from(bytes).ok().filter(|_| bytes <= bytes_max as u64).ok_or_else(|| large_body(bytes_max))
}

fn large_body(bytes_max: usize) -> Refusal {
    Refusal::new(413, "MESSAGE_TOO_LARGE", format!("The body may have at most {bytes_max} bytes."))
}

fn late_body() -> Refusal {
    Refusal::new(408, "REQUEST_TIMED_OUT", format!("The body took over {} seconds.", BODY_MAX.as_secs()))
}
