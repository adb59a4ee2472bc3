//! Sends a benchmark's requests over one connection, either at a fixed rate or with a fixed number in flight.
//!
//! The benchmark encodes a request once and sends it many times; only the correlation id differs. If the requests must differ in
//! more than that, the benchmark encodes each one just before sending it. Responses come in order, so each one belongs to the
//! oldest unanswered request.

use super::figures::Figures;
use crate::client::Link;
use bytes::Bytes;
use std::collections::VecDeque;
use std::io::{self, ErrorKind, IoSlice, Read, Write};
use std::time::{Duration, Instant};

/// Where the correlation id lies in a frame: after size, API key and version.
const CORRELATION: std::ops::Range<usize> = 8..12;
/// Requests handed to the kernel in one call at most.
const BURST: usize = 256;
/// Before a request is due, the connection waits awake for this time: a sleep may take longer than it should.
const AWAKE: Duration = Duration::from_millis(1);
/// Bytes read at once.
const READ_BYTES: usize = 1 << 20;

/// When what happens.
#[derive(Clone, Copy, Debug)]
pub struct Schedule {
    /// Requests go out from here.
    pub start: Instant,
    /// Answers count from here.
    pub from: Instant,
    /// Nothing is sent after this.
    pub until: Instant,
    /// Requests without an answer at most.
    pub in_flight: usize,
    /// Time between two requests; as fast as answers come if `None`.
    pub every: Option<Duration>,
    /// Whether a connection with a rate waits awake, for answers and for the time of its next request.
    pub spins: bool,
    /// Nothing is sent after this many requests.
    pub requests: Option<u64>,
}

/// A connection under load.
pub struct Pipeline {
    link: Link,
    /// The requests, which take turns. The first slice of each has the size and the correlation id.
    frames: Vec<Vec<Bytes>>,
    turn: usize,
    /// Encodes the next request, if they differ.
    encode: Option<Box<dyn FnMut() -> Vec<u8> + Send>>,
    next: i32,
    /// When each unanswered request was sent, or meant to be.
    open: VecDeque<Instant>,
    buffer: Vec<u8>,
    filled: usize,
}

impl Pipeline {
    /// A pipeline of `frame`s, each with its size in front.
    pub fn new(link: Link, frame: Vec<u8>) -> Pipeline {
        let frames = vec![vec![frame.into()]];
        Pipeline { link, frames, turn: 0, encode: None, next: 0, open: VecDeque::new(), buffer: vec![0; READ_BYTES], filled: 0 }
    }

    /// A pipeline of requests that take turns. Each is a list of slices without its size, and has less than 2 GiB.
    pub(super) fn of_several(link: Link, mut frames: Vec<Vec<Bytes>>) -> Pipeline {
        for slices in &mut frames {
            let size = u32::try_from(slices.iter().map(Bytes::len).sum::<usize>()).expect("the caller has checked the size");
            slices[0] = [&size.to_be_bytes(), &slices[0][..]].concat().into();
        }
        Pipeline { frames, ..Pipeline::new(link, Vec::new()) }
    }

    /// A pipeline of different frames.
    pub fn of_different(link: Link, encode: impl FnMut() -> Vec<u8> + Send + 'static) -> Pipeline {
        Pipeline { encode: Some(Box::new(encode)), ..Pipeline::new(link, Vec::new()) }
    }

    /// Runs until all answers are in. `judge` looks at each answer (without its size) and says how many records and bytes it stands for.
    pub fn run(
        &mut self,
        schedule: &Schedule,
        mut judge: impl FnMut(&[u8]) -> Result<(u64, u64), String>,
    ) -> Result<Figures, String> {
        let broken = |error: io::Error| format!("the connection broke: {error}");
        let (mut figures, spins) = (Figures::default(), schedule.spins && schedule.every.is_some());
        let blocks = |link: &mut Link, blocks: bool| link.stream().socket().set_nonblocking(!blocks).map_err(broken);
        self.link.stream().socket().set_read_timeout(None).map_err(broken)?;
        blocks(&mut self.link, !spins)?;
        let mut sent = 0u32;
        let mut left = schedule.requests.unwrap_or(u64::MAX);
        loop {
            if self.link.is_login_due() {
                while !self.open.is_empty() {
                    self.receive(schedule.from, &mut figures, &mut judge)?;
                }
                blocks(&mut self.link, true)?;
                self.link.renew_login().map_err(|failure| failure.to_string())?;
                blocks(&mut self.link, !spins)?;
            }
            let now = Instant::now();
            let is_over = now >= schedule.until || left == 0;
            let due = schedule.every.map(|every| schedule.start + every * sent);
            match due {
                None if !is_over => {
                    let most = usize::try_from(left).unwrap_or(usize::MAX).saturating_add(self.open.len());
                    left -= self.fill(schedule.in_flight.min(most), now).map_err(broken)?;
                }
                Some(due) if !is_over && self.open.len() < schedule.in_flight && now >= due => {
                    sent += 1;
                    left -= 1;
                    self.send_one(due).map_err(broken)?;
                    if !spins && self.open.len() < BURST {
                        // The next request may be due too, and must not wait for this answer.
                        continue;
                    }
                }
                None | Some(_) => {}
            }
            if self.open.is_empty() {
                if is_over {
                    return Ok(figures);
                }
                let rest = due.unwrap_or(now).min(schedule.until).saturating_duration_since(now);
                std::thread::sleep(if spins { rest.saturating_sub(AWAKE) } else { rest });
                continue;
            }
            self.receive(schedule.from, &mut figures, &mut judge)?;
        }
    }

    /// Sends until the pipeline is full; how many requests it sent.
    fn fill(&mut self, in_flight: usize, now: Instant) -> io::Result<u64> {
        let missing = in_flight.saturating_sub(self.open.len());
        while self.encode.is_some() && self.open.len() < in_flight {
            self.send_one(now)?;
        }
        while self.open.len() < in_flight {
            self.send((in_flight - self.open.len()).min(BURST), now)?;
        }
        Ok(missing as u64)
    }

    /// Sends one request; what the socket does not take is waited for, which the latencies of the others then show.
    fn send_one(&mut self, meant: Instant) -> io::Result<()> {
        if let Some(encode) = &mut self.encode {
            self.frames[0][0] = encode().into();
        }
        self.send(1, meant)
    }

    /// Sends the next requests with one vectored write.
    fn send(&mut self, count: usize, meant: Instant) -> io::Result<()> {
        let mut ids = Vec::with_capacity(count);
        for _ in 0..count {
            ids.push(self.next.to_be_bytes());
            self.next = self.next.wrapping_add(1);
            self.open.push_back(meant);
        }
        let mut slices = Vec::with_capacity(count * 5);
        for id in &ids {
            let frame = &self.frames[self.turn];
            self.turn = (self.turn + 1) % self.frames.len();
            slices.extend([&frame[0][..CORRELATION.start], &id[..], &frame[0][CORRELATION.end..]].map(IoSlice::new));
            slices.extend(frame[1..].iter().map(|slice| IoSlice::new(slice)));
        }
        let mut rest = &mut slices[..];
        while !rest.is_empty() {
            match self.link.stream().write_vectored(rest) {
                Ok(0) => return Err(ErrorKind::WriteZero.into()),
                Ok(written) => IoSlice::advance_slices(&mut rest, written),
                Err(error) if error.kind() == ErrorKind::WouldBlock => std::hint::spin_loop(),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Takes the answers that are there.
    fn receive(
        &mut self,
        from: Instant,
        figures: &mut Figures,
        judge: &mut impl FnMut(&[u8]) -> Result<(u64, u64), String>,
    ) -> Result<(), String> {
        if self.filled == self.buffer.len() {
            self.buffer.resize(self.buffer.len() * 2, 0);
        }
        match self.link.stream().read(&mut self.buffer[self.filled..]) {
            Ok(0) => return Err("the server closed the connection".to_owned()),
            Ok(read) => self.filled += read,
            Err(error) if error.kind() == ErrorKind::WouldBlock => {
                // A broker on this machine may wait for this processor, and would get it only after milliseconds.
                std::thread::yield_now();
                return Ok(());
            }
            Err(error) => return Err(format!("the connection broke: {error}")),
        }
        let now = Instant::now();
        let mut at = 0;
        while let Some(size) = self.buffer[at..self.filled].first_chunk() {
            let size = usize::try_from(i32::from_be_bytes(*size)).map_err(|_| "an answer of negative size".to_owned())?;
            let Some(answer) = self.buffer[at..self.filled].get(4..4 + size) else { break };
            let (records, bytes) = judge(answer)?;
            let sent = self.open.pop_front().ok_or("an answer nobody asked for")?;
            if now >= from {
                figures.count(records, bytes, now - sent);
            }
            at += 4 + size;
        }
        self.buffer.copy_within(at..self.filled, 0);
        self.filled -= at;
        Ok(())
    }
}
