//! A host whose only peer is a function, and records for a sink.

use bytes::BytesMut;
use ottla_client_core::{Exchange, TopicPartition};
use ottla_connect_data::envelope::Omissions;
use ottla_connect_data::{Config, Data, Record, Settings, json};
use ottla_connect_runtime::*;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

type Stream = dyn FnMut(&[u8]) -> Vec<u8>;
type Site = dyn FnMut(&HttpRequest<'_>) -> (u16, String);

#[derive(Clone, Default)]
pub struct Peer {
    stream: Option<Rc<RefCell<Stream>>>,
    site: Option<Rc<RefCell<Site>>>,
    pub incarnation: u32,
    unread: BytesMut,
    now: Rc<Cell<Duration>>,
}

impl Peer {
    pub fn stream(answer: impl FnMut(&[u8]) -> Vec<u8> + 'static) -> Peer {
        Peer { stream: Some(Rc::new(RefCell::new(answer))), ..Peer::default() }
    }

    pub fn site(answer: impl FnMut(&HttpRequest<'_>) -> (u16, String) + 'static) -> Peer {
        Peer { site: Some(Rc::new(RefCell::new(answer))), ..Peer::default() }
    }

    fn io(self) -> Io {
        let (transactional_id, offsets_topic) = Default::default();
        Io::new(Rc::new(self), Names { group: "g".into(), connector: "c".into(), transactional_id, offsets_topic })
    }

    /// Writes one batch, which swaps the checkpoint `old` for `new`. The records get the offsets from 10 on.
    pub fn write(self, class: Class, settings: &str, records: &[Record]) -> Result<Outcome> {
        let at = |record: &Record| TopicPartition::new(&record.topic.to_lowercase().into(), 0);
        let (partitions, incarnation) = (&Vec::from_iter(records.iter().map(at)), self.incarnation);
        let records = records.iter().cloned().zip(10..).map(|(mut record, offset)| SinkRecord {
            omissions: Omissions::take(&mut record),
            at: at(&record),
            record,
            offset,
            incarnation,
        });
        let mut sink = finish(connector(class, settings).open(&self.io()))?;
        finish(sink.write(&Vec::from_iter(records), Swap { expected: Some("old"), next: "new", generation: 0, partitions }))
    }

    pub fn check(self, class: Class, settings: &str) -> Findings {
        let mut findings = Findings::default();
        finish(connector(class, settings).check(&self.io(), &mut findings)).unwrap();
        findings
    }
}

/// From `NAME=VALUE`, with spaces between them.
pub fn config(settings: &str) -> Config {
    settings
        .split_whitespace()
        .map(|pair| pair.split_once('=').unwrap())
        .map(|(name, value)| (name.into(), value.into()))
        .collect()
}

pub fn connector(class: Class, settings: &str) -> Box<dyn SinkConnector> {
    let (Build::Sink(build), mut settings) = (class.build, Settings::new(&config(settings))) else { panic!("a source") };
    let connector = build(&mut settings);
    assert_eq!(settings.finish().problems, []);
    connector
}

/// From JSON, without schemas.
pub fn record(topic: &str, key: &str, value: &str) -> Record {
    let data = |text: &str| Data::schemaless(json::parse(text.as_bytes()).unwrap());
    Record::new(topic.into(), data(key), data(value))
}

/// The indices of the bad records, whose reasons must all have this word.
#[track_caller]
pub fn bad(outcome: Result<Outcome>, word: &str) -> Vec<usize> {
    let Ok(Outcome::Bad(bad) | Outcome::WrittenExcept(bad)) = outcome else { panic!("{outcome:?}") };
    assert!(bad.iter().all(|(_, reason)| reason.contains(word)), "{bad:?}");
    bad.iter().map(|(index, _)| *index).collect()
}

#[track_caller]
pub fn assert_outage(outcome: Result<Outcome>, word: &str) {
    assert!(matches!(&outcome, Err(Error::Outage(cause)) if cause.contains(word)), "{outcome:?}");
}

fn finish<T>(mut work: Work<'_, T>) -> Result<T> {
    let Poll::Ready(result) = work.as_mut().poll(&mut Context::from_waker(Waker::noop())) else {
        panic!("this host never waits")
    };
    result
}

fn ready<'a, T: 'a>(value: T) -> Work<'a, T> {
    Box::pin(std::future::ready(Ok(value)))
}

impl Link for Peer {
    fn write<'a>(&'a mut self, bytes: &'a [u8], _: Duration) -> Work<'a, ()> {
        self.unread.extend(self.stream.as_ref().unwrap().borrow_mut()(bytes));
        ready(())
    }

    /// One byte at a time.
    fn read<'a>(&'a mut self, into: &'a mut BytesMut, wait: Duration) -> Work<'a, usize> {
        if self.unread.is_empty() {
            self.now.set(self.now.get() + wait);
            return ready(0);
        }
        into.extend(self.unread.split_to(1));
        ready(1)
    }

    fn start_tls<'a>(&'a mut self, _: &'a Tls, _: Duration) -> Work<'a, ()> {
        unreachable!("the peer has no TLS")
    }
}

impl Host for Peer {
    fn now(&self) -> Duration {
        self.now.get()
    }
    fn now_ms(&self) -> i64 {
        0
    }
    fn random(&self, _: &mut [u8]) {}
    fn sleep(&self, _: Duration) -> Work<'_, ()> {
        ready(())
    }
    fn is_stopping(&self) -> bool {
        false
    }
    fn log(&self, _: Level, _: &str) {}
    fn report(&self, _: &mut dyn FnMut(&mut Status)) {}
    fn connect<'a>(&'a self, _: &'a str, _: u16, _: Duration) -> Work<'a, Box<dyn Link>> {
        ready(Box::new(self.clone()) as Box<dyn Link>)
    }
    fn http<'a>(&'a self, request: &'a HttpRequest<'a>) -> Work<'a, HttpResponse> {
        let (status, body) = self.site.as_ref().unwrap().borrow_mut()(request);
        ready(HttpResponse { status, body: body.into() })
    }
    fn drive<'a>(&'a self, _: &'a mut dyn FnMut(&mut Exchange) -> Poll<()>) -> Work<'a, ()> {
        unreachable!("only the loop talks to brokers")
    }
    fn topic_names(&self) -> Work<'_, Vec<String>> {
        unreachable!("only the loop talks to brokers")
    }
    fn topic_configs<'a>(&'a self, _: &'a str) -> Work<'a, Vec<(String, String)>> {
        unreachable!("only the loop talks to brokers")
    }
    fn ensure_topic<'a>(&'a self, _: &'a str, _: &'a TopicShape) -> Work<'a, ()> {
        unreachable!("only the loop talks to brokers")
    }
    fn check_right<'a>(&'a self, _: &'a str, _: Access) -> Work<'a, ()> {
        unreachable!("only the loop talks to brokers")
    }
    fn check_file(&self, _: &str, _: Access) -> Result<()> {
        unreachable!("these sinks have no files")
    }
    fn read_file<'a>(&'a self, _: &'a str, _: u64, _: usize) -> Work<'a, Option<FilePart>> {
        unreachable!("these sinks have no files")
    }
    fn append_file<'a>(&'a self, _: &'a str, _: &'a [u8]) -> Work<'a, ()> {
        unreachable!("these sinks have no files")
    }
}
