//! A host whose server answers each write with the next bytes of a script.

use bytes::BytesMut;
use ottla_client_core::Exchange;
use ottla_connect_runtime::{
    Access, FilePart, Host, HttpRequest, HttpResponse, Io, Level, Link, Names, Result, Status, Tls, TopicShape, Verify, Work,
};
use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::ready;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

#[derive(Default)]
pub struct State {
    answers: VecDeque<Vec<u8>>,
    arrived: BytesMut,
    pub bytes_per_read: usize,
    pub written: Vec<u8>,
    pub tls: Option<Verify>,
    pub now: Duration,
}

#[derive(Clone)]
pub struct Script(pub Rc<RefCell<State>>);

impl Script {
    pub fn new(answers: impl Into<VecDeque<Vec<u8>>>) -> Script {
        Script(Rc::new(RefCell::new(State { answers: answers.into(), bytes_per_read: usize::MAX, ..State::default() })))
    }

    pub fn io(&self) -> Io {
        let name = || "shop".to_owned();
        Io::new(
            Rc::new(self.clone()),
            Names { group: name(), connector: name(), transactional_id: name(), offsets_topic: name() },
        )
    }

    pub fn times_written(&self, text: &str) -> usize {
        String::from_utf8_lossy(&self.0.borrow().written).matches(text).count()
    }
}

pub fn run<T>(work: impl Future<Output = T>) -> T {
    let Poll::Ready(result) = std::pin::pin!(work).poll(&mut Context::from_waker(Waker::noop())) else { panic!("it waits") };
    result
}

pub fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    [&[tag], &(body.len() as u32 + 4).to_be_bytes()[..], body].concat()
}

pub fn welcome() -> Vec<u8> {
    [message(b'R', &[0; 4]), message(b'Z', b"I")].concat()
}

/// `|` separates the columns, and `NULL` is none.
pub fn row(columns: &str) -> Vec<u8> {
    let column =
        |text: &str| if text == "NULL" { vec![0xFF; 4] } else { [&(text.len() as u32).to_be_bytes(), text.as_bytes()].concat() };
    let columns = Vec::from_iter(columns.split('|').map(column));
    message(b'D', &[&(columns.len() as u16).to_be_bytes()[..], &columns.concat()].concat())
}

pub fn answer(rows: &[u8]) -> Vec<u8> {
    [rows, &message(b'C', b"SELECT 1\0"), &message(b'Z', b"I")].concat()
}

impl Link for Script {
    fn write<'a>(&'a mut self, bytes: &'a [u8], _: Duration) -> Work<'a, ()> {
        let state = &mut *self.0.borrow_mut();
        state.written.extend(bytes);
        state.arrived.extend_from_slice(&state.answers.pop_front().unwrap_or_default());
        Box::pin(ready(Ok(())))
    }

    fn read<'a>(&'a mut self, into: &'a mut BytesMut, wait: Duration) -> Work<'a, usize> {
        let state = &mut *self.0.borrow_mut();
        let count = state.arrived.len().min(state.bytes_per_read);
        into.unsplit(state.arrived.split_to(count));
        if count == 0 {
            state.now += wait;
        }
        Box::pin(ready(Ok(count)))
    }

    fn start_tls<'a>(&'a mut self, tls: &'a Tls, _: Duration) -> Work<'a, ()> {
        self.0.borrow_mut().tls = Some(tls.verify);
        Box::pin(ready(Ok(())))
    }
}

impl Host for Script {
    fn now(&self) -> Duration {
        self.0.borrow().now
    }
    fn now_ms(&self) -> i64 {
        0
    }
    fn random(&self, _: &mut [u8]) {}
    fn is_stopping(&self) -> bool {
        false
    }
    fn log(&self, _: Level, _: &str) {}
    fn report(&self, _: &mut dyn FnMut(&mut Status)) {}
    fn connect<'a>(&'a self, _: &'a str, _: u16, _: Duration) -> Work<'a, Box<dyn Link>> {
        Box::pin(ready(Ok(Box::new(self.clone()) as Box<dyn Link>)))
    }
    fn sleep(&self, _: Duration) -> Work<'_, ()> {
        unreachable!()
    }
    fn drive<'a>(&'a self, _: &'a mut dyn FnMut(&mut Exchange) -> Poll<()>) -> Work<'a, ()> {
        unreachable!()
    }
    fn topic_names(&self) -> Work<'_, Vec<String>> {
        unreachable!()
    }
    fn topic_configs<'a>(&'a self, _: &'a str) -> Work<'a, Vec<(String, String)>> {
        unreachable!()
    }
    fn ensure_topic<'a>(&'a self, _: &'a str, _: &'a TopicShape) -> Work<'a, ()> {
        unreachable!()
    }
    fn check_right<'a>(&'a self, _: &'a str, _: Access) -> Work<'a, ()> {
        unreachable!()
    }
    fn http<'a>(&'a self, _: &'a HttpRequest<'a>) -> Work<'a, HttpResponse> {
        unreachable!()
    }
    fn check_file(&self, _: &str, _: Access) -> Result<()> {
        unreachable!()
    }
    fn read_file<'a>(&'a self, _: &'a str, _: u64, _: usize) -> Work<'a, Option<FilePart>> {
        unreachable!()
    }
    fn append_file<'a>(&'a self, _: &'a str, _: &'a [u8]) -> Work<'a, ()> {
        unreachable!()
    }
}
