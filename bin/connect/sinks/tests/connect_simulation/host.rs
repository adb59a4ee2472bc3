//! [`TaskHost`]: the simulated world of one task.

use crate::agenda::micros;
use crate::cluster::Cluster;
use crate::link::Wire;
use crate::machines::Machines;
use crate::sites::SOURCE;
use crate::worker::{Definition, Pulse};
use futures_util::lock::Mutex;
use ottla_client::Resource;
use ottla_client_core::Exchange;
use ottla_connect_runtime::{
    Access, Error, FilePart, Host, HttpRequest, HttpResponse, Level, Link, Result, Status, TopicShape, Work,
};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

pub struct TaskHost {
    pub status: RefCell<Status>,
    pub is_stopping: Cell<bool>,
    pub end: RefCell<Option<Error>>,
    cluster: Rc<Cluster>,
    pulse: Rc<Pulse>,
    definition: Definition,
    machines: Mutex<Machines>,
}

impl TaskHost {
    pub fn new(cluster: &Rc<Cluster>, pulse: &Rc<Pulse>, definition: &Definition) -> Rc<TaskHost> {
        let ((status, is_stopping, end), machines) = (Default::default(), Mutex::new(Machines::new(&cluster.it, SOURCE)));
        let (cluster, pulse, definition) = (cluster.clone(), pulse.clone(), definition.clone());
        Rc::new(TaskHost { status, is_stopping, end, cluster, pulse, definition, machines })
    }

    fn wire(&self) -> Result<Wire> {
        let server = self.definition.server.clone().ok_or_else(|| Error::Outage("connection refused".into()))?;
        Ok(Wire { cluster: self.cluster.clone(), pulse: self.pulse.clone(), server })
    }
}

impl Host for TaskHost {
    fn now(&self) -> Duration {
        self.cluster.it.agenda.now()
    }

    fn now_ms(&self) -> i64 {
        self.cluster.it.agenda.unix_ms() - self.pulse.clock_behind_ms
    }

    fn random(&self, bytes: &mut [u8]) {
        bytes.fill_with(|| self.cluster.it.below(256).try_into().unwrap());
    }

    fn sleep(&self, time: Duration) -> Work<'_, ()> {
        Box::pin(async move {
            self.cluster.it.sleep(micros(time)).await;
            if self.is_stopping.get() { Err(Error::Stopped) } else { Ok(()) }
        })
    }

    fn is_stopping(&self) -> bool {
        self.is_stopping.get()
    }

    fn log(&self, _: Level, line: &str) {
        self.cluster.it.note(format_args!("[worker {} {}] {line}", self.pulse.number, self.definition.name));
    }

    fn report(&self, change: &mut dyn FnMut(&mut Status)) {
        change(&mut self.status.borrow_mut());
    }

    fn drive<'a>(&'a self, step: &'a mut dyn FnMut(&mut Exchange) -> Poll<()>) -> Work<'a, ()> {
        Box::pin(async move {
            self.pulse.beat(&self.cluster.it).await;
            let poll = |exchange: &mut Exchange| {
                if self.cluster.is_impatient.get() {
                    exchange.begin(exchange.now(), Duration::ZERO);
                }
                let is_awake = !self.pulse.freezes_in_requests || exchange.has_reached(self.pulse.thaw_time());
                if is_awake { step(exchange) } else { Poll::Pending }
            };
            self.machines.lock().await.run(poll).await;
            Ok(())
        })
    }

    fn topic_names(&self) -> Work<'_, Vec<String>> {
        Box::pin(async move {
            let topics = self.cluster.client().metadata_async(None).await?.topics.into_iter();
            Ok(topics.filter(|topic| !topic.is_internal).filter_map(|topic| Some(topic.name?.to_string())).collect())
        })
    }

    fn topic_configs<'a>(&'a self, name: &'a str) -> Work<'a, Vec<(String, String)>> {
        Box::pin(async move {
            let configs = self.cluster.client().configs_async(&Resource::topic(name), &[]).await?;
            Ok(configs.into_iter().filter_map(|config| Some((config.name.to_string(), config.value?.to_string()))).collect())
        })
    }

    fn ensure_topic<'a>(&'a self, name: &'a str, shape: &'a TopicShape) -> Work<'a, ()> {
        Box::pin(async move { self.cluster.create(name, shape).await.map_err(|failure| Error::Outage(failure.to_string())) })
    }

    fn check_right<'a>(&'a self, topic: &'a str, access: Access) -> Work<'a, ()> {
        let is_denied = self.cluster.denied.borrow().contains(&(topic.to_owned(), access));
        Box::pin(async move { if is_denied { Err(Error::Outage(format!("no right to {access:?} {topic}"))) } else { Ok(()) } })
    }

    fn connect<'a>(&'a self, _: &'a str, _: u16, _: Duration) -> Work<'a, Box<dyn Link>> {
        Box::pin(async move { self.wire()?.connect().await })
    }

    fn http<'a>(&'a self, request: &'a HttpRequest<'a>) -> Work<'a, HttpResponse> {
        Box::pin(async move { self.wire()?.call(request).await })
    }

    fn check_file(&self, _: &str, _: Access) -> Result<()> {
        Ok(())
    }

    fn read_file<'a>(&'a self, path: &'a str, offset: u64, bytes_max: usize) -> Work<'a, Option<FilePart>> {
        let part = self.cluster.files.borrow().get(path).map(|file| {
            let rest = file.get(usize::try_from(offset).unwrap()..).unwrap_or_default();
            FilePart { bytes: rest[..rest.len().min(bytes_max)].to_vec(), file_bytes: file.len() as u64 }
        });
        Box::pin(async { Ok(part) })
    }

    fn append_file<'a>(&'a self, path: &'a str, bytes: &'a [u8]) -> Work<'a, ()> {
        Box::pin(async move {
            self.pulse.beat(&self.cluster.it).await;
            self.cluster.files.borrow_mut().entry(path.to_owned()).or_default().extend(bytes);
            Ok(())
        })
    }
}
