//! Collects the body of an object, and computes its checksum while each part is still in the processor's cache.
//!
//! Full segment objects reuse each other's buffers, because the kernel must clear fresh memory. The spare buffers are freed with
//! the last such object, so an idle store keeps none.

use crate::{SEGMENT_OBJECT_BYTES, checksum};
use bytes::Bytes;
use crc_fast::{CrcAlgorithm, Digest};
use futures_util::TryStreamExt;
use futures_util::stream::BoxStream;
use object_store::{Error, GetResult, GetResultPayload, Result};
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// Buffers that wait for their next object. Further ones are freed.
const SPARES_MAX: usize = 4;

type Spares = Mutex<Vec<Vec<u8>>>;

/// The downloads of one store.
#[derive(Default)]
pub(crate) struct Downloads(Mutex<Weak<Spares>>);

struct Buffer {
    bytes: Vec<u8>,
    /// `None` if the buffer is not reused.
    spares: Option<Arc<Spares>>,
}

impl Downloads {
    /// The bytes of an object and their checksum. The caller has checked its size.
    pub(crate) async fn read(&self, found: GetResult) -> Result<(Bytes, u64)> {
        if matches!(found.payload, GetResultPayload::File(..)) {
            let bytes = found.bytes().await?;
            let sum = checksum(std::slice::from_ref(&bytes));
            return Ok((bytes, sum));
        }
        let length = usize::try_from(found.meta.size).map_err(failed)?;
        // A task runs beside its connection. The caller's thread would have to wake for each part.
        tokio::spawn(collect(found.into_stream(), length, self.buffer(length))).await.map_err(failed)?
    }

    fn buffer(&self, length: usize) -> Buffer {
        if !(SEGMENT_OBJECT_BYTES / 8 * 7..=SEGMENT_OBJECT_BYTES).contains(&length) {
            return Buffer { bytes: Vec::with_capacity(length), spares: None };
        }
        let mut shared = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let spares = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&spares);
        let spare = spares.lock().unwrap_or_else(PoisonError::into_inner).pop();
        Buffer { bytes: spare.unwrap_or_else(|| Vec::with_capacity(SEGMENT_OBJECT_BYTES)), spares: Some(spares) }
    }
}

async fn collect(mut parts: BoxStream<'static, Result<Bytes>>, length: usize, mut buffer: Buffer) -> Result<(Bytes, u64)> {
    let mut digest = Digest::new(CrcAlgorithm::Crc64Nvme);
    while let Some(part) = parts.try_next().await? {
        let start = buffer.bytes.len();
        if part.len() > length - start {
            return Err(failed("the server has sent more bytes than it announced"));
        }
        buffer.bytes.extend_from_slice(&part);
        digest.update(&buffer.bytes[start..]);
    }
    if buffer.bytes.len() < length {
        return Err(failed("the server has sent fewer bytes than it announced"));
    }
    let bytes = if buffer.spares.is_some() { Bytes::from_owner(buffer) } else { Bytes::from(std::mem::take(&mut buffer.bytes)) };
    Ok((bytes, digest.finalize()))
}

fn failed(reason: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::Generic { store: "S3", source: reason.into() }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        let Some(spares) = &self.spares else { return };
        let mut spares = spares.lock().unwrap_or_else(PoisonError::into_inner);
        if spares.len() < SPARES_MAX {
            self.bytes.clear();
            spares.push(std::mem::take(&mut self.bytes));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{FutureExt, StreamExt, stream};

    fn download(length: usize, buffer: Buffer) -> Option<(Bytes, u64)> {
        let parts = stream::iter([Ok(Bytes::from("1234")), Ok(Bytes::from("56789"))]).boxed();
        collect(parts, length, buffer).now_or_never().unwrap().ok()
    }

    #[test]
    fn a_body_has_its_announced_length_and_the_checksum_of_all_parts() {
        let found = [8, 9, 10].map(|length| download(length, Downloads::default().buffer(length)));
        assert_eq!(found, [None, Some((Bytes::from("123456789"), 0xae8b_1486_0a79_9888)), None]);
    }

    #[test]
    fn spare_buffers_are_empty_and_few_and_go_with_the_last_object() {
        let downloads = Downloads::default();
        let spares = || downloads.0.lock().unwrap().upgrade().map(|spares| spares.lock().unwrap().len());
        let mut objects: Vec<_> = (0..SPARES_MAX + 2).map(|_| download(9, downloads.buffer(SEGMENT_OBJECT_BYTES))).collect();
        objects.truncate(1);
        assert_eq!(spares(), Some(SPARES_MAX));
        let reused = downloads.buffer(SEGMENT_OBJECT_BYTES - 1);
        assert_eq!((reused.bytes.len(), spares()), (0, Some(SPARES_MAX - 1)));
        drop((objects, reused));
        assert_eq!(spares(), None);
    }
}
