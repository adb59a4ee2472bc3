//! [`Connection`]: the state of one client connection, without I/O. It turns bytes into numbered requests, and returns the
//! responses in request order.
//!
//! A connection's state knows no socket, no task and no clock. The caller reads into [`Connection::space`], takes requests out,
//! puts replies in and writes the result. Both the server and the simulator do so.
//! - Request numbers start at 0 without gaps. Replies leave in the order of the numbers.
//! - After an invalid request, the connection writes the replies to all earlier requests, and then closes. It answers no later
//!   request.
//! - The broker works on at most [`REQUESTS_IN_FLIGHT_MAX`] requests of a connection. They take at most
//!   [`REQUEST_BYTES_IN_FLIGHT_MAX`] bytes, plus one request. At the bound, [`Connection::wants_bytes`] is false.
//! - Waiting and expected replies take at most [`ANSWER_BYTES_IN_FLIGHT_MAX`] bytes, unless they answer a single request. At the
//!   bound, the next request waits here.
//! - On a listener with SASL, only ApiVersions reaches the broker before the login (`connection/login.rs`).
//!
//! Source: Kafka protocol guide, "Network". Kafka's `SocketServer` handles one request of a connection at a time, while Ottla
//! works on several. A client sees no difference, because effects (`connection/overlap.rs`) and responses keep their order.

mod login;
#[cfg(test)]
pub(crate) mod login_tests;
mod overlap;

use crate::frame::{BadSize, FrameBuffer, SIZE_BYTES, SizeOrder};
use crate::limits::{ANSWER_BYTES_IN_FLIGHT_MAX, REQUEST_BYTES_IN_FLIGHT_MAX, WRITE_BYTES, WRITE_SLICES};
use bytes::{Bytes, BytesMut};
use core::net::IpAddr;
use login::Login;
use ottla_core::api::{self, ClientRequest, Refusal};
use ottla_core::ids::{ListenerId, RequestNumber};
use ottla_core::limits::{REQUEST_BYTES_MAX, REQUESTS_IN_FLIGHT_MAX};
use ottla_core::protocol::SLICE_BYTES_MIN;
use ottla_core::security::Identity;
use overlap::Overlap;
use std::collections::VecDeque;
use std::sync::Arc;

/// A request that the broker can't answer. The connection closes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ConnectionFault {
    /// The size of a frame is negative or above the bound.
    Size(i32),
    /// The frame is no request of an API and version that this broker serves.
    Refused(Refusal),
    /// The client breaks a rule of SASL logins.
    Login(&'static str),
}

impl ConnectionFault {
    /// For the log.
    #[must_use]
    pub fn reason(self) -> &'static str {
        match self {
            // The first bytes of a TLS handshake.
            ConnectionFault::Size(0x1603_0000..=0x1603_04ff) => {
                "it speaks TLS, but this listener has none; check its security.protocol and port"
            }
            ConnectionFault::Size(_) => "impossible request size",
            ConnectionFault::Refused(refusal) => refusal.reason(),
            ConnectionFault::Login(reason) => reason,
        }
    }
}

/// Small replies are joined up to this size.
const JOINED_BYTES_MAX: usize = 64 * 1024;

/// A request in the core, or a reply that waits for earlier ones.
#[derive(Debug)]
struct Slot {
    /// Of its frame.
    bytes: usize,
    state: SlotState,
}

#[derive(Debug)]
enum SlotState {
    /// With the bytes that the answer may have.
    Waiting(usize),
    Answered(Option<Vec<Bytes>>),
}

/// One client connection.
#[derive(Debug)]
pub struct Connection {
    frames: FrameBuffer,
    /// The listener of this connection.
    listener: ListenerId,
    /// The client's address, if known.
    address: Option<IpAddr>,
    /// The client's identity; `None` if it has proved none.
    identity: Option<Arc<Identity>>,
    /// `None` on a listener without SASL.
    login: Option<Box<Login>>,
    /// The client has yet to log in.
    is_stranger: bool,
    /// Number of `slots[0]`.
    first: u64,
    slots: VecDeque<Slot>,
    /// The kind of the slots' requests.
    overlap: Overlap,
    /// Sum of the slots' bytes.
    slot_bytes: usize,
    /// The next request and the bytes of its frame, while it waits for earlier replies or for space for its own.
    next: Option<(usize, Box<ClientRequest>)>,
    /// The replies to write next, in order.
    ready: VecDeque<Bytes>,
    /// The small replies that follow them, in one piece: the kernel copies that faster than many slices.
    joined: BytesMut,
    /// Bytes of finished replies that the client has not read.
    answered_bytes: usize,
    /// Maximum bytes of the replies to open requests.
    expected_bytes: usize,
    /// Bytes of the current write.
    taken_bytes: usize,
    /// The connection answers no request from this number on.
    end: Option<(u64, &'static str)>,
}

impl Default for Connection {
    fn default() -> Self {
        Connection::new(REQUEST_BYTES_MAX)
    }
}

impl Connection {
    /// A new connection that accepts frames of at most `request_bytes_max` bytes.
    #[must_use]
    pub fn new(request_bytes_max: usize) -> Connection {
        Connection::by(ListenerId::default(), None, request_bytes_max)
    }

    /// The same, on this listener and from this address.
    #[must_use]
    pub fn by(listener: ListenerId, address: Option<IpAddr>, request_bytes_max: usize) -> Connection {
        Connection {
            frames: FrameBuffer::new(SizeOrder::Big, request_bytes_max),
            listener,
            address,
            identity: None,
            login: None,
            is_stranger: false,
            first: 0,
            slots: VecDeque::new(),
            overlap: Overlap::Never,
            slot_bytes: 0,
            next: None,
            ready: VecDeque::new(),
            joined: BytesMut::new(),
            answered_bytes: 0,
            expected_bytes: 0,
            taken_bytes: 0,
            end: None,
        }
    }

    /// Gives all later requests the identity that the client has proved with its certificate.
    pub fn identify(&mut self, identity: Arc<Identity>) {
        self.identity = Some(identity);
    }

    /// The buffer for the client's next bytes; has spare capacity.
    pub fn space(&mut self) -> &mut BytesMut {
        if self.is_stranger { self.frames.frugal_space() } else { self.frames.space() }
    }

    /// Frees empty buffers.
    pub fn rest(&mut self) {
        self.frames.rest();
    }

    /// Bytes of memory that wait for bytes or hold parts of frames.
    #[must_use]
    pub fn buffer_bytes(&self) -> usize {
        self.frames.held_bytes()
    }

    /// Whether to read from the client; false is back-pressure.
    #[must_use]
    pub fn wants_bytes(&self) -> bool {
        self.end.is_none() && self.next.is_none() && self.has_room() && !self.is_login_busy()
    }

    /// Whether the client has sent a part of a frame.
    #[must_use]
    pub fn is_inside_frame(&self) -> bool {
        self.frames.is_inside_frame()
    }

    /// Whether the size of that frame is known.
    #[must_use]
    pub fn has_claimed(&self) -> bool {
        self.frames.has_claimed()
    }

    /// Bytes of requests: received, in the core, or announced by a size field. A client counts only after its login.
    #[must_use]
    pub fn request_bytes(&self) -> usize {
        if self.is_stranger {
            return 0;
        }
        let waiting = self.next.as_ref().map_or(0, |(bytes, _)| *bytes) + self.login.as_deref().map_or(0, Login::waiting_bytes);
        self.frames.claimed_bytes() + self.slot_bytes + waiting
    }

    /// Bytes of the requests that went to the node and wait for their replies.
    pub(crate) fn handed_bytes(&self) -> usize {
        self.slot_bytes
    }

    /// Whether all requests have their replies.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.slots.is_empty() && self.next.is_none() && !self.has_writes()
    }

    /// The next complete request. `None` if there is none, or if a bound is reached: call again after a reply and after a write. A fault
    /// closes the connection, and is returned once.
    ///
    /// # Errors
    /// The client sent something that no broker can answer.
    pub fn next_request(&mut self) -> Result<Option<(RequestNumber, Box<ClientRequest>)>, ConnectionFault> {
        if self.end.is_some() || !self.has_room() {
            return Ok(None);
        }
        let number = self.next_number();
        let (bytes, request) = match self.next.take() {
            Some(next) => next,
            None => match self.decode_next() {
                Ok(Some(next)) => next,
                Ok(None) => return Ok(None),
                Err(fault) => {
                    self.end = Some((number, fault.reason()));
                    return Err(fault);
                }
            },
        };
        let overlap = Overlap::of(request.header.api_key);
        let expected = if overlap == Overlap::Produce { 0 } else { request.answer_bytes_expected() };
        let owed = self.answered_bytes + self.expected_bytes;
        let is_its_turn = overlap.may_join(self.overlap) || self.slots.is_empty();
        if !is_its_turn || (expected > 0 && owed > 0 && owed + expected > ANSWER_BYTES_IN_FLIGHT_MAX) {
            self.next = Some((bytes, request));
            return Ok(None);
        }
        self.slots.push_back(Slot { bytes, state: SlotState::Waiting(expected) });
        self.overlap = overlap;
        self.slot_bytes += bytes;
        self.expected_bytes += expected;
        Ok(Some((RequestNumber(number), request)))
    }

    fn decode_next(&mut self) -> Result<Option<(usize, Box<ClientRequest>)>, ConnectionFault> {
        let next = match self.login.take() {
            None => self.frames.next_frame().map_err(|BadSize(size)| ConnectionFault::Size(size)),
            Some(mut login) => {
                let next = self.next_frame_after_login(&mut login);
                self.login = Some(login);
                next
            }
        };
        let Some(frame) = next? else { return Ok(None) };
        let bytes = frame.len();
        let request = api::decode(frame).map_err(ConnectionFault::Refused)?;
        let identity = self.identity.clone();
        Ok(Some((bytes, Box::new(ClientRequest { listener: self.listener, address: self.address, identity, ..request }))))
    }

    /// Takes the reply to a request; `None` for a request without one. Drops replies to requests after a fault.
    ///
    /// # Panics
    /// The request does not exist or has a reply already: a bug in the core.
    pub fn reply(&mut self, number: RequestNumber, frame: Option<Vec<Bytes>>) {
        if self.end.is_some_and(|(end, _)| number.0 >= end) {
            return;
        }
        let slot = number.0.checked_sub(self.first).and_then(|slot| self.slots.get_mut(usize::try_from(slot).ok()?));
        let slot = slot.expect("a reply answers a request that was handed out and is not answered yet");
        let SlotState::Waiting(expected) = slot.state else { panic!("request {number} is answered twice") };
        self.expected_bytes -= expected;
        self.answered_bytes += written_bytes(frame.as_deref());
        slot.state = SlotState::Answered(frame);
        self.settle();
    }

    /// Closes the connection after the replies to all requests before `number`. If called twice, the smaller number applies.
    pub fn close(&mut self, number: RequestNumber, reason: &'static str) {
        if self.end.is_none_or(|(end, _)| number.0 < end) {
            self.end = Some((number.0, reason));
            self.next = None;
            while self.next_number() > number.0
                && let Some(slot) = self.slots.pop_back()
            {
                self.slot_bytes -= slot.bytes;
                match slot.state {
                    SlotState::Waiting(expected) => self.expected_bytes -= expected,
                    SlotState::Answered(frame) => self.answered_bytes -= written_bytes(frame.as_deref()),
                }
            }
        }
    }

    /// The next bytes to write, about [`WRITE_BYTES`] at most; empty if no reply is ready. The caller has finished the previous write.
    pub fn take_writes(&mut self) -> Vec<Bytes> {
        self.wrote();
        self.close_joined();
        let mut slices = Vec::new();
        let mut bytes = 0;
        // The few bytes that end a large Fetch response are not worth a write of their own.
        while slices.len() < WRITE_SLICES
            && let Some(slice) = self.ready.pop_front_if(|slice| bytes < WRITE_BYTES || slice.len() < SLICE_BYTES_MIN)
        {
            bytes += slice.len();
            slices.push(slice);
        }
        self.taken_bytes = bytes;
        slices
    }

    /// The caller has finished the write.
    pub fn wrote(&mut self) {
        self.answered_bytes -= std::mem::take(&mut self.taken_bytes);
    }

    /// Whether anything can be written.
    #[must_use]
    pub fn has_writes(&self) -> bool {
        !self.ready.is_empty() || !self.joined.is_empty()
    }

    /// The reason to close the connection, as soon as all replies are written.
    #[must_use]
    pub fn finished(&self) -> Option<&'static str> {
        self.end.filter(|_| self.is_idle()).map(|(_, reason)| reason)
    }

    fn has_room(&self) -> bool {
        // Unread replies count, too: a client that does not read can't send more requests.
        self.slots.len() < REQUESTS_IN_FLIGHT_MAX
            && self.slot_bytes < REQUEST_BYTES_IN_FLIGHT_MAX
            && self.answered_bytes < REQUEST_BYTES_IN_FLIGHT_MAX
    }

    fn next_number(&self) -> u64 {
        self.first + self.slots.len() as u64
    }

    /// Queues the replies that are next in order for writing.
    fn settle(&mut self) {
        while let Some(Slot { state: SlotState::Answered(_), .. }) = self.slots.front() {
            let Some(Slot { bytes, state: SlotState::Answered(frame) }) = self.slots.pop_front() else { return };
            self.first += 1;
            self.slot_bytes -= bytes;
            if let Some(frame) = frame {
                self.queue(frame);
            }
        }
    }

    fn queue(&mut self, frame: Vec<Bytes>) {
        let size: usize = frame.iter().map(Bytes::len).sum();
        let field = i32::try_from(size).expect("a response is far below 2 GiB: fetches are bounded by fetch.max.bytes");
        self.joined.reserve(SLICE_BYTES_MIN);
        self.joined.extend_from_slice(&field.to_be_bytes());
        for slice in frame.into_iter().filter(|slice| !slice.is_empty()) {
            if slice.len() < SLICE_BYTES_MIN && self.joined.len() < JOINED_BYTES_MAX {
                self.joined.extend_from_slice(&slice);
            } else {
                self.close_joined();
                self.ready.push_back(slice);
            }
        }
    }

    fn close_joined(&mut self) {
        if !self.joined.is_empty() {
            self.ready.push_back(std::mem::take(&mut self.joined).freeze());
        }
    }
}

/// Bytes of a reply with its size field.
fn written_bytes(frame: Option<&[Bytes]>) -> usize {
    frame.map_or(0, |slices| SIZE_BYTES + slices.iter().map(Bytes::len).sum::<usize>())
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BufMut;

    /// ApiVersions v0, correlation id as given, no client id.
    fn api_versions(correlation: i32) -> Vec<u8> {
        let mut body = vec![0, 18, 0, 0];
        body.extend(correlation.to_be_bytes());
        body.extend([0xff, 0xff]);
        let mut frame = u32::try_from(body.len()).expect("small").to_be_bytes().to_vec();
        frame.extend(body);
        frame
    }

    fn with_requests(count: i32) -> Connection {
        let mut connection = Connection::default();
        for correlation in 0..count {
            connection.space().put_slice(&api_versions(correlation));
        }
        for number in 0..count {
            let (given, _) = connection.next_request().expect("well-formed").expect("whole");
            assert_eq!(given.0, u64::try_from(number).expect("positive"));
        }
        connection
    }

    fn frame(text: &'static str) -> Option<Vec<Bytes>> {
        Some(vec![Bytes::from_static(text.as_bytes())])
    }

    fn written(connection: &mut Connection) -> Vec<u8> {
        connection.take_writes().concat()
    }

    #[test]
    fn replies_leave_in_request_order() {
        let mut connection = with_requests(3);
        connection.reply(RequestNumber(2), frame("c"));
        connection.reply(RequestNumber(1), None);
        assert!(!connection.has_writes());
        connection.reply(RequestNumber(0), frame("a"));
        assert_eq!(written(&mut connection), b"\0\0\0\x01a\0\0\0\x01c");
        assert!(connection.is_idle() && connection.finished().is_none());
    }

    #[test]
    fn a_close_waits_for_earlier_replies_and_drops_later_ones() {
        let mut connection = with_requests(3);
        connection.close(RequestNumber(1), "acks=0 failed");
        assert!(!connection.wants_bytes());
        connection.reply(RequestNumber(2), frame("c"));
        assert_eq!(connection.finished(), None);
        connection.reply(RequestNumber(0), frame("a"));
        assert_eq!(connection.finished(), None);
        assert_eq!(written(&mut connection), b"\0\0\0\x01a");
        assert_eq!(connection.finished(), Some("acks=0 failed"));
    }

    #[test]
    fn a_fault_closes_the_connection_after_the_earlier_replies() {
        let mut connection = with_requests(1);
        connection.space().put_slice(&(-5_i32).to_be_bytes());
        assert_eq!(connection.next_request().err(), Some(ConnectionFault::Size(-5)));
        assert!(connection.next_request().expect("told once").is_none());
        assert_eq!(connection.finished(), None);
        connection.reply(RequestNumber(0), frame("a"));
        assert_eq!(written(&mut connection), b"\0\0\0\x01a");
        assert_eq!(connection.finished(), Some("impossible request size"));
    }

    #[test]
    fn a_frame_that_is_no_request_is_refused() {
        let mut connection = Connection::default();
        connection.space().put_slice(b"\0\0\0\x03abc");
        assert_eq!(connection.next_request().err(), Some(ConnectionFault::Refused(Refusal::Malformed)));
        assert_eq!(connection.finished(), Some(Refusal::Malformed.reason()));
    }

    #[test]
    fn the_size_of_a_request_is_bounded() {
        let claim = |bytes: usize| {
            let mut connection = Connection::default();
            connection.space().put_slice(&u32::try_from(bytes).expect("it fits").to_be_bytes());
            connection.next_request().map(|request| request.is_some())
        };
        assert_eq!(claim(REQUEST_BYTES_MAX), Ok(false), "it may come");
        let beyond = i32::try_from(REQUEST_BYTES_MAX + 1).expect("it fits");
        assert_eq!(claim(REQUEST_BYTES_MAX + 1), Err(ConnectionFault::Size(beyond)));
    }

    #[test]
    fn a_write_has_bounded_bytes_and_slices() {
        let answered = |count: i32, bytes: usize| {
            let mut connection = with_requests(count);
            for number in 0..count {
                connection
                    .reply(RequestNumber(u64::try_from(number).expect("positive")), Some(vec![Bytes::from(vec![0; bytes])]));
            }
            let taken = connection.take_writes();
            (taken.len(), taken.concat().len())
        };
        let (_, bytes) = answered(8, WRITE_BYTES / 2);
        assert!((WRITE_BYTES..2 * WRITE_BYTES).contains(&bytes), "{bytes} bytes");
        let (slices, _) = answered(900, SLICE_BYTES_MIN);
        assert_eq!(slices, WRITE_SLICES, "two of each answer: its size and itself");
        assert_eq!(answered(900, 1), (1, 900 * (SIZE_BYTES + 1)), "small answers share one slice");
    }

    /// Fetch v4 of nothing, for that many bytes.
    fn fetch(bytes_max: i32) -> Vec<u8> {
        let mut body = vec![0, 1, 0, 4, 0, 0, 0, 0, 0xff, 0xff];
        body.extend([0xff; 4]);
        body.extend([0; 8]);
        body.extend(bytes_max.to_be_bytes());
        body.extend([0; 5]);
        [&u32::try_from(body.len()).expect("small").to_be_bytes()[..], &body].concat()
    }

    #[test]
    fn a_client_that_does_not_read_gets_no_more_replies() {
        const ONE: usize = ANSWER_BYTES_IN_FLIGHT_MAX / 2 + 1;
        let mut connection = Connection::default();
        for _ in 0..100 {
            connection.space().put_slice(&fetch(i32::try_from(ONE).expect("small")));
        }
        let (first, _) = connection.next_request().expect("well-formed").expect("the first one always goes");
        assert!(connection.next_request().expect("well-formed").is_none() && !connection.wants_bytes());
        connection.reply(first, Some(vec![Bytes::from(vec![0; ONE])]));
        assert!(connection.next_request().expect("well-formed").is_none(), "nobody read the answer");
        assert_eq!(connection.take_writes().concat().len(), ONE + SIZE_BYTES);
        assert!(connection.next_request().expect("well-formed").is_none(), "it may still be on its way");
        connection.wrote();
        let (second, _) = connection.next_request().expect("well-formed").expect("there is room again");
        connection.close(second, "test");
        assert_eq!((connection.answered_bytes, connection.expected_bytes), (0, 0));
    }

    #[test]
    fn small_requests_pass_while_a_fetch_waits_for_records() {
        let mut connection = Connection::default();
        connection.space().put_slice(&fetch(i32::MAX));
        connection.space().put_slice(&api_versions(1));
        assert!(connection.next_request().expect("well-formed").is_some());
        assert!(connection.next_request().expect("well-formed").is_some());
        assert!(connection.wants_bytes() && !connection.is_idle());
    }

    #[test]
    fn request_bytes_are_counted_from_the_claim_to_the_answer() {
        let mut connection = Connection::new(1000);
        let frame = api_versions(1);
        connection.space().put_slice(&frame[..4]);
        assert!(connection.next_request().expect("well-formed").is_none() && connection.has_claimed());
        assert_eq!(connection.request_bytes(), frame.len());
        connection.space().put_slice(&frame[4..]);
        assert!(connection.next_request().expect("well-formed").is_some() && !connection.has_claimed());
        assert_eq!(connection.request_bytes(), frame.len() - SIZE_BYTES);
        connection.reply(RequestNumber(0), None);
        assert_eq!(connection.request_bytes(), 0);
        connection.space().put_slice(&1001_i32.to_be_bytes());
        assert_eq!(connection.next_request().err(), Some(ConnectionFault::Size(1001)));
    }

    #[test]
    fn large_requests_in_flight_stop_the_reading() {
        let mut connection = Connection::default();
        let mut frame = api_versions(1);
        frame.resize(REQUEST_BYTES_IN_FLIGHT_MAX / 2 + SIZE_BYTES, 0);
        frame[..SIZE_BYTES].copy_from_slice(&u32::try_from(REQUEST_BYTES_IN_FLIGHT_MAX / 2).expect("small").to_be_bytes());
        for _ in 0..2 {
            assert!(connection.wants_bytes());
            let mut rest = &frame[..];
            while !rest.is_empty() {
                let space = connection.space();
                let count = rest.len().min(space.capacity() - space.len());
                space.put_slice(&rest[..count]);
                rest = &rest[count..];
                if !rest.is_empty() {
                    assert!(connection.next_request().expect("well-formed").is_none());
                }
            }
            assert!(connection.next_request().expect("well-formed").is_some());
        }
        assert!(!connection.wants_bytes());
        connection.reply(RequestNumber(0), None);
        assert!(connection.wants_bytes());
    }

    #[test]
    fn at_the_bound_of_requests_in_flight_reading_stops_until_a_reply() {
        let bound = i32::try_from(REQUESTS_IN_FLIGHT_MAX).expect("small");
        let mut connection = with_requests(bound);
        assert!(!connection.wants_bytes());
        connection.space().put_slice(&api_versions(7));
        assert!(connection.next_request().expect("not looked at").is_none());
        connection.reply(RequestNumber(0), frame("a"));
        assert!(connection.wants_bytes());
        assert!(connection.next_request().expect("well-formed").is_some());
    }
}
