//! [`Host`]: all that a task needs from the world. The server and the simulation implement it.
//!
//! A task waits for one thing at a time. So a real host gives it a thread, blocks in each call, and returns a ready future.
//! The simulated host polls all tasks on one thread, and kills one by dropping it.
//!
//! Each wait has a limit. Nothing is read before the task asks for it, so a slow task slows its peer down.

use crate::{Result, Status};
use bytes::BytesMut;
use ottla_client_core::Exchange;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

/// The result of an async method of a trait object. Write `Box::pin(async move { … })`.
pub type Work<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + 'a>>;

/// The world of one task.
///
/// A failure of the network or a late answer is an `Error::Outage` that names the peer. Once [`Host::is_stopping`], each wait
/// must end with `Error::Stopped` within a few seconds, and [`Host::sleep`] at once.
pub trait Host {
    /// The time since any fixed moment.
    fn now(&self) -> Duration;
    /// Milliseconds since 1970.
    fn now_ms(&self) -> i64;
    /// Fills `bytes` with entropy.
    fn random(&self, bytes: &mut [u8]);
    /// Waits.
    fn sleep(&self, time: Duration) -> Work<'_, ()>;
    /// Whether the task shall end. It finishes its batch first.
    fn is_stopping(&self) -> bool;
    /// Writes a line to the worker's log.
    fn log(&self, level: Level, line: &str);
    /// Lets the task change its status.
    fn report(&self, change: &mut dyn FnMut(&mut Status));

    /// Calls `step` and carries its requests to the brokers until it is ready, as `Driver::run` does. All calls share one exchange.
    fn drive<'a>(&'a self, step: &'a mut dyn FnMut(&mut Exchange) -> Poll<()>) -> Work<'a, ()>;
    /// The names of the topics that `topics.regex` may choose: no internal ones, and only those that the owner may describe.
    fn topic_names(&self) -> Work<'_, Vec<String>>;
    /// The settings of a topic, with their defaults.
    fn topic_configs<'a>(&'a self, name: &'a str) -> Work<'a, Vec<(String, String)>>;
    /// Creates a topic unless it exists. Fails if it is missing and the connector's owner may not create it.
    fn ensure_topic<'a>(&'a self, name: &'a str, shape: &'a TopicShape) -> Work<'a, ()>;
    /// Fails unless the connector's owner has this right, and for the worker's own topics. The task asks before each batch.
    fn check_right<'a>(&'a self, topic: &'a str, access: Access) -> Work<'a, ()>;

    /// Opens a TCP connection.
    fn connect<'a>(&'a self, host: &'a str, port: u16, patience: Duration) -> Work<'a, Box<dyn Link>>;
    /// Makes one HTTP call, without redirects. Any status is an answer.
    fn http<'a>(&'a self, request: &'a HttpRequest<'a>) -> Work<'a, HttpResponse>;

    /// Where the worker looks for this file, for a message.
    fn full_path(&self, path: &str) -> String {
        path.to_owned()
    }
    /// Fails unless the worker's own settings let connectors use this file. The next two methods check the same.
    fn check_file(&self, path: &str, access: Access) -> Result<()>;
    /// Up to `bytes_max` bytes of a regular file from `offset` on; fewer only at its end. `None` if it does not exist.
    fn read_file<'a>(&'a self, path: &'a str, offset: u64, bytes_max: usize) -> Work<'a, Option<FilePart>>;
    /// Appends to a file, which it creates if necessary. The bytes are durable afterwards.
    fn append_file<'a>(&'a self, path: &'a str, bytes: &'a [u8]) -> Work<'a, ()>;
}

/// A TCP connection. A drop closes it. After an error, it is of no more use.
pub trait Link {
    /// Sends all bytes. The peer must not need a reader meanwhile, so keep its answers to one write below about 64 KiB.
    fn write<'a>(&'a mut self, bytes: &'a [u8], patience: Duration) -> Work<'a, ()>;
    /// Appends the bytes that have arrived, at most 256 KiB, and returns their number. Waits up to `wait`, which may be zero, for
    /// the first one, and then returns 0. The end of the stream is an outage.
    fn read<'a>(&'a mut self, into: &'a mut BytesMut, wait: Duration) -> Work<'a, usize>;
    /// Makes the TLS handshake. All later bytes are encrypted.
    fn start_tls<'a>(&'a mut self, tls: &'a Tls, patience: Duration) -> Work<'a, ()>;
}

/// The weight of a line in the log.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Level {
    /// The normal course.
    Info,
    /// A person should look at it.
    Warning,
}

/// The use of a topic or a file.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Access {
    /// The connector reads it.
    Read,
    /// The connector writes it.
    Write,
}

/// The settings of a new topic. `None` is the brokers' default.
#[derive(Clone, Default, PartialEq, Eq, Debug)]
pub struct TopicShape {
    /// The number of partitions.
    pub partitions: Option<i32>,
    /// The number of replicas.
    pub replication_factor: Option<i16>,
    /// Such as `cleanup.policy`.
    pub configs: BTreeMap<String, String>,
}

/// A client's TLS. The host checks that connectors may use its files.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Tls {
    /// How far the server's certificate is checked.
    pub verify: Verify,
    /// The trusted certificates, as PEM or a trust store. By default, those of the system.
    pub ca_file: Option<String>,
    /// The password of that trust store.
    pub ca_password: Option<String>,
    /// The client's certificate as PEM, unless `key_file` has it.
    pub certificate_file: Option<String>,
    /// The client's key, as PEM or a key store.
    pub key_file: Option<String>,
    /// The password of that key or store.
    pub key_password: Option<String>,
}

/// The checks of a server's certificate.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub enum Verify {
    /// None, as with PostgreSQL's `require`.
    Nothing,
    /// A trusted authority has signed it.
    Authority,
    /// It also has the host's name.
    #[default]
    Full,
}

/// An HTTP call.
pub struct HttpRequest<'a> {
    /// Such as `POST`.
    pub method: &'a str,
    /// With scheme, path and query, but without a login.
    pub url: &'a str,
    /// Names and values.
    pub headers: &'a [(&'a str, &'a str)],
    /// May be empty.
    pub body: &'a [u8],
    /// For `https`.
    pub tls: &'a Tls,
    /// A longer answer is an error.
    pub answer_bytes_max: usize,
    /// For the whole call.
    pub patience: Duration,
}

/// The answer to an HTTP call.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct HttpResponse {
    /// Such as 200.
    pub status: u16,
    /// The whole body.
    pub body: Vec<u8>,
}

/// Some bytes of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FilePart {
    /// Empty at or beyond the end.
    pub bytes: Vec<u8>,
    /// The length of the whole file.
    pub file_bytes: u64,
}
