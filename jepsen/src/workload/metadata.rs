//! Asks a given broker for the id of a topic, to learn whether that broker knows a recreated topic yet. This file builds the
//! Metadata request itself, because no client library lets its caller choose the broker.
//!
//! Source: the Kafka protocol guide, Metadata version 12.

use std::io::{Read, Write};
use std::net::{TcpStream, ToSocketAddrs};
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(1);
const RESPONSE_BYTES_MAX: u64 = 1 << 20;

/// The id of a topic. 0 stands for a topic that does not exist.
pub type TopicId = u128;

/// The id that the broker at `address` knows; `None` if it does not answer.
pub fn topic_id(address: &str, topic: &str) -> Option<TopicId> {
    // Metadata 12, correlation id 0, no client id, no tags; one topic, without an id.
    let mut request = [&[0, 3, 0, 12, 0, 0, 0, 0, 0xff, 0xff, 0, 2][..], &[0; 16]].concat();
    let length = topic.len() + 1;
    request.extend(if length < 0x80 { vec![length as u8] } else { vec![length as u8 | 0x80, (length >> 7) as u8] });
    request.extend(topic.as_bytes());
    // No tags; don't create the topic, don't list operations, no tags.
    request.extend([0; 4]);

    let mut stream = TcpStream::connect_timeout(&address.to_socket_addrs().ok()?.next()?, TIMEOUT).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    stream.write_all(&[&(request.len() as u32).to_be_bytes()[..], &request].concat()).ok()?;
    let (mut size, mut response) = ([0; 4], Vec::new());
    stream.read_exact(&mut size).ok()?;
    stream.take(u64::from(u32::from_be_bytes(size)).min(RESPONSE_BYTES_MAX)).read_to_end(&mut response).ok()?;
    first_topic(&mut Response(&response))
}

fn first_topic(response: &mut Response<'_>) -> Option<TopicId> {
    // The correlation id, no tags, the throttle time.
    response.take(4 + 1 + 4)?;
    for _broker in 1..response.varint()? {
        // Its id, host, port and rack, and no tags.
        response.take(4)?;
        response.skip_string()?;
        response.take(4)?;
        response.skip_string()?;
        response.take(1)?;
    }
    // The cluster's id and the controller; then the number of topics, and the error and the name of the first.
    response.skip_string()?;
    response.take(4 + 1 + 2)?;
    response.skip_string()?;
    Some(TopicId::from_be_bytes(response.take(16)?.try_into().ok()?))
}

struct Response<'a>(&'a [u8]);

impl<'a> Response<'a> {
    fn take(&mut self, bytes: usize) -> Option<&'a [u8]> {
        self.0.split_off(..bytes)
    }

    /// Two bytes are enough for every length in this response.
    fn varint(&mut self) -> Option<usize> {
        let low = usize::from(self.take(1)?[0]);
        Some(if low < 0x80 { low } else { low - 0x80 + (usize::from(self.take(1)?[0]) << 7) })
    }

    fn skip_string(&mut self) -> Option<()> {
        let length = self.varint()?.saturating_sub(1);
        self.take(length).map(drop)
    }
}
