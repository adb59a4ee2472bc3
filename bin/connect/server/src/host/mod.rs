//! [`TaskHost`]: the real world of one connector. Each method blocks its thread, so each future is ready at its first poll.

mod files;
mod gate;
mod leash;
mod link;
mod registry;
mod tls;

pub use files::Folders;
pub use gate::{operation_of, refuse_internal};
pub use leash::Leash;

use crate::loaded::Loaded;
use crate::metastore::Definition;
use crate::task::Report;
use crate::worker::Worker;
use gate::Gate;
use link::Socket;
use ottla_client::machines::Exchange;
use ottla_client::{Client, Driver, Resource, internal, printable};
use ottla_connect_runtime::{
    Access, Error, FilePart, Host, HttpRequest, HttpResponse, Io, Level, Link, Result, Status, Tls, TopicShape, Work,
};
use ottla_core::security::Operation;
use ottla_service::threads::lock;
use ottla_service::topics;
use ottla_system::http_client::{self, Url};
use ring::rand::{SecureRandom, SystemRandom};
use rustls::ClientConfig;
use slog::{info, warn};
use std::cell::RefCell;
use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// Brokers that don't answer for so long are an outage.
const BROKER_PATIENCE: Duration = Duration::from_secs(15);
/// One for a target, and one for each registry.
const TLS_CONFIGS_MAX: usize = 4;

pub struct TaskHost {
    worker: Arc<Worker>,
    name: String,
    start: Instant,
    leash: Rc<Leash>,
    report: Arc<Mutex<Report>>,
    gate: Gate,
    brokers: RefCell<(Driver, Client)>,
    /// For HTTP calls. After a failure, the files are read again.
    tls_configs: RefCell<Vec<(Tls, Arc<ClientConfig>)>>,
}

/// The result of a connector's method that has a [`TaskHost`].
pub fn at_once<T>(work: impl Future<Output = T>) -> T {
    match pin!(work).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("a connector waits only through its host"),
    }
}

impl TaskHost {
    pub fn new(worker: &Arc<Worker>, definition: &Definition, leash: Leash, report: Arc<Mutex<Report>>) -> TaskHost {
        let mut client = worker.node.own.client();
        client.set_patience(BROKER_PATIENCE);
        TaskHost {
            worker: worker.clone(),
            name: definition.name.clone(),
            start: Instant::now(),
            leash: Rc::new(leash),
            gate: Gate::new(worker, definition, report.clone()),
            report,
            brokers: RefCell::new((Driver::default(), client)),
            tls_configs: RefCell::default(),
        }
    }

    /// A host with a deadline, which leaves the connector's status alone.
    pub fn for_request(worker: &Arc<Worker>, definition: &Definition, loaded: &Loaded) -> TaskHost {
        let report = Report { scrubber: loaded.scrubber.clone(), ..Report::default() };
        TaskHost::new(worker, definition, Leash::for_request(), Arc::new(Mutex::new(report)))
    }

    /// Creates the topic of the connector's position, unless it exists. A source that has lost it would write its records twice.
    pub fn prepare(&self) -> Result<()> {
        let (own, topic) = (&self.worker.node.own, self.worker.offsets_topic(&self.name));
        if own.topic(&topic.name)?.is_none() {
            let has_just_worked = !self.worker.tasks.report(&self.name).status.topics.is_empty();
            if self.worker.find(&self.name).is_some_and(|it| !it.definition.is_sink() && (it.has_worked || has_just_worked)) {
                // A broker that is behind says the same.
                return Err(Error::Outage(format!(
                    "topic {}, which had the connector's position, no longer exists; restore it, or write all again with \
                     `ottla connect reset {}`",
                    topic.name, self.name
                )));
            }
            topics::create(own, topic).map_err(not_created)?;
        }
        Ok(())
    }

    pub fn into_io(self) -> Io {
        let names = self.worker.settings.names(&self.name);
        Io::new(Rc::new(self), names)
    }

    fn tls_config(&self, tls: &Tls) -> Result<Arc<ClientConfig>> {
        let mut configs = self.tls_configs.borrow_mut();
        if let Some((_, config)) = configs.iter().find(|(known, _)| known == tls) {
            return Ok(config.clone());
        }
        let config = tls::config(&self.worker.settings.tls_files, tls)?;
        configs.truncate(TLS_CONFIGS_MAX - 1);
        configs.push((tls.clone(), config.clone()));
        Ok(config)
    }

    fn call(&self, request: &HttpRequest<'_>) -> Result<HttpResponse> {
        let url: Url = request.url.parse().map_err(|why| Error::Fatal(format!("the address of a server {why}")))?;
        let (peer, tls) = (url.to_string(), url.has_tls.then(|| self.tls_config(request.tls)).transpose()?);
        let headers = Vec::from_iter(request.headers.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())));
        let (method, body) = (request.method.to_owned(), request.body.to_vec());
        let HttpRequest { answer_bytes_max, patience, .. } = *request;
        let answer = self.leash.aside(&peer, patience, move || {
            let headers = &Vec::from_iter(headers.iter().map(|(name, value)| (name.as_str(), value.as_str())));
            let exchange =
                http_client::Exchange { method: &method, headers, body: &body, answer_bytes_max, reads_errors: true, patience };
            exchange.run(&url, tls.as_ref())
        });
        answer.map(|(status, body)| HttpResponse { status, body }).inspect_err(|_| self.tls_configs.borrow_mut().clear())
    }
}

impl Host for TaskHost {
    fn now(&self) -> Duration {
        self.start.elapsed()
    }

    fn now_ms(&self) -> i64 {
        ottla_system::datetime::now_ms()
    }

    fn random(&self, bytes: &mut [u8]) {
        SystemRandom::new().fill(bytes).expect("the system has entropy");
    }

    fn sleep(&self, time: Duration) -> Work<'_, ()> {
        Box::pin(async move { self.leash.sleep(time) })
    }

    fn is_stopping(&self) -> bool {
        self.leash.is_stopping()
    }

    fn log(&self, level: Level, line: &str) {
        let line = printable(&lock(&self.report).scrubber.scrub(line));
        match level {
            Level::Info => info!(self.worker.node.log, "{}", line; "connector" => &self.name),
            Level::Warning => warn!(self.worker.node.log, "{}", line; "connector" => &self.name),
        }
    }

    fn report(&self, change: &mut dyn FnMut(&mut Status)) {
        change(&mut lock(&self.report).status);
    }

    fn drive<'a>(&'a self, step: &'a mut dyn FnMut(&mut Exchange) -> Poll<()>) -> Work<'a, ()> {
        Box::pin(async move {
            let (driver, client) = &mut *self.brokers.borrow_mut();
            driver.run(client, |exchange| match self.leash.check("the cluster") {
                Ok(()) => step(exchange).map(|()| Ok(Ok(()))),
                end => Poll::Ready(Ok(end)),
            })?
        })
    }

    fn topic_names(&self) -> Work<'_, Vec<String>> {
        Box::pin(async move {
            let topics = self.worker.node.own.topics(None)?;
            let names = topics.iter().filter(|topic| !topic.is_internal).map(|topic| topic.name.as_str());
            self.gate.readable(&Vec::from_iter(names.filter(|name| internal::topic(name).is_none())), &self.leash)
        })
    }

    fn topic_configs<'a>(&'a self, name: &'a str) -> Work<'a, Vec<(String, String)>> {
        Box::pin(async move {
            let configs = self.worker.node.own.ask(|client| client.configs(&Resource::topic(name), &[]))?;
            Ok(configs.into_iter().filter_map(|config| Some((config.name.to_string(), config.value?.to_string()))).collect())
        })
    }

    fn ensure_topic<'a>(&'a self, name: &'a str, shape: &'a TopicShape) -> Work<'a, ()> {
        Box::pin(async move {
            if self.worker.node.own.topic(name)?.is_some() {
                return Ok(());
            }
            self.gate.check(Operation::Create, name, &self.leash)?;
            topics::create(&self.worker.node.own, define_topic(name, shape)).map(drop).map_err(not_created)
        })
    }

    fn check_right<'a>(&'a self, topic: &'a str, access: Access) -> Work<'a, ()> {
        Box::pin(async move { self.gate.check(operation_of(access), topic, &self.leash) })
    }

    fn connect<'a>(&'a self, host: &'a str, port: u16, patience: Duration) -> Work<'a, Box<dyn Link>> {
        Box::pin(async move { Ok(Box::new(Socket::open(&self.worker, &self.leash, host, port, patience)?) as Box<dyn Link>) })
    }

    fn http<'a>(&'a self, request: &'a HttpRequest<'a>) -> Work<'a, HttpResponse> {
        Box::pin(async move { self.ask_registry(request)?.map_or_else(|| self.call(request), Ok) })
    }

    fn full_path(&self, path: &str) -> String {
        self.worker.settings.files.admit(path).map_or_else(|_| path.to_owned(), |real| real.display().to_string())
    }

    fn check_file(&self, path: &str, access: Access) -> Result<()> {
        self.worker.settings.files.check(path, access)
    }

    fn read_file<'a>(&'a self, path: &'a str, offset: u64, bytes_max: usize) -> Work<'a, Option<FilePart>> {
        Box::pin(async move { self.worker.settings.files.read(path, offset, bytes_max) })
    }

    fn append_file<'a>(&'a self, path: &'a str, bytes: &'a [u8]) -> Work<'a, ()> {
        Box::pin(async move { self.worker.settings.files.append(path, bytes) })
    }
}

pub fn define_topic(name: &str, shape: &TopicShape) -> topics::Definition {
    let configs = Vec::from_iter(shape.configs.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    topics::define(name, shape.partitions.unwrap_or(-1), shape.replication_factor.unwrap_or(-1), &configs)
}

/// While a broker is down, the cluster may have too few for the replicas of a new topic.
fn not_created(failure: ottla_client::Failure) -> Error {
    let lacks_brokers = failure.is(ottla_client::protocol::ErrorCode::InvalidReplicationFactor);
    if lacks_brokers { Error::Outage(failure.to_string()) } else { failure.into() }
}
