//! Answers the Fetch requests of `ottla bench null`: one read from the file and one write to the socket for each request.
//!
//! The dummy broker of `ottla bench null` appends all batches to one file, and has no topics, partitions or index. Instead, it
//! uses byte positions as offsets: the offset of a batch's last record is the position of the batch's last byte. So the next
//! offset that a consumer fetches is the position of the next batch. The dummy broker answers each fetch at once, even if it
//! has no new records.

use bytes::Bytes;
use ottla_core::protocol::messages::fetch::{FetchRequest, FetchResponse, response};
use ottla_core::protocol::{Reader, RequestHeader, encode_response};
use ottla_core::record::BatchHeader;
use std::fs::File;
use std::io::{self, ErrorKind, IoSlice, Write};
use std::net::TcpStream;
use std::ops::Range;
use std::os::unix::fs::FileExt;

/// Serves the fetches of one connection.
#[derive(Debug, Default)]
pub(super) struct NullFetch {
    /// The buffer of the last answer. The next answer reuses it.
    buffer: Bytes,
}

impl NullFetch {
    /// Answers the request in `frame` for its first partition. `stored` are the positions of the batches in `file`.
    pub(super) fn answer(
        &mut self,
        frame: &[u8],
        file: Option<&File>,
        stored: Range<u64>,
        stream: &mut TcpStream,
    ) -> io::Result<()> {
        let nonsense = |_| io::Error::from(ErrorKind::InvalidData);
        let mut reader = Reader::new(Bytes::copy_from_slice(frame));
        let header = RequestHeader::decode(&mut reader).map_err(nonsense)?;
        let request = FetchRequest::decode(&mut reader, header.api_version).map_err(nonsense)?;
        let topic = request.topics.first().ok_or(ErrorKind::InvalidData)?;
        let asked = topic.partitions.first().ok_or(ErrorKind::InvalidData)?;
        let position = u64::try_from(asked.fetch_offset).unwrap_or(0).max(stored.start);
        let bytes_max = usize::try_from(asked.partition_max_bytes.min(request.max_bytes)).unwrap_or(0);
        let records = match file {
            Some(file) if position < stored.end => self.read(file, position, bytes_max.max(BatchHeader::SIZE))?,
            Some(_) | None => Bytes::new(),
        };
        let end = i64::try_from(stored.end).expect("the file has a bound");
        let partition = response::Partitions {
            partition_index: asked.partition,
            high_watermark: end,
            last_stable_offset: end,
            records: Some(records.into()),
            ..Default::default()
        };
        let topic = response::Responses { topic: topic.topic.clone(), partitions: vec![partition], ..Default::default() };
        let response = FetchResponse { responses: vec![topic], ..Default::default() };
        send(stream, &encode_response(&response, header.api_version, header.correlation_id))
    }

    /// The whole batches within `bytes_max` from `position`, with their offsets. Like Kafka, it returns a larger first batch, too.
    fn read(&mut self, file: &File, position: u64, bytes_max: usize) -> io::Result<Bytes> {
        let mut buffer = std::mem::take(&mut self.buffer).try_into_mut().unwrap_or_default();
        if buffer.len() < bytes_max {
            buffer.resize(bytes_max, 0);
        }
        let filled = file.read_at(&mut buffer[..bytes_max], position)?;
        let mut at = 0;
        while let Ok(header) = BatchHeader::parse(&buffer[at..filled]) {
            let end = at + header.total_len();
            if at == 0 && end > bytes_max {
                return self.read(file, position, end);
            }
            if end > filled {
                break;
            }
            let offset_end = i64::try_from(position + end as u64).expect("the file has a bound");
            let base_offset = offset_end - 1 - i64::from(header.last_offset_delta);
            buffer[at..at + 8].copy_from_slice(&base_offset.to_be_bytes());
            at = end;
        }
        self.buffer = buffer.freeze();
        Ok(self.buffer.slice(..at))
    }
}

/// Writes the size and the parts of an answer without copying them.
fn send(stream: &mut TcpStream, parts: &[Bytes]) -> io::Result<()> {
    let size = parts.iter().map(Bytes::len).sum::<usize>();
    let size = u32::try_from(size).expect("a request asks for less than 2 GiB").to_be_bytes();
    let mut slices = vec![IoSlice::new(&size)];
    slices.extend(parts.iter().map(|part| IoSlice::new(part)));
    let mut rest = &mut slices[..];
    while !rest.is_empty() {
        let written = stream.write_vectored(rest)?;
        if written == 0 {
            return Err(ErrorKind::WriteZero.into());
        }
        IoSlice::advance_slices(&mut rest, written);
    }
    Ok(())
}
