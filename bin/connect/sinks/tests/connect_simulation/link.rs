//! [`Wire`]: the faulty network between a task and its database.

use crate::agenda::{MS, micros};
use crate::cluster::Cluster;
use crate::model::{LinkId, Server};
use crate::worker::Pulse;
use bytes::BytesMut;
use ottla_connect_runtime::{Error, HttpRequest, HttpResponse, Link, Result, Tls, Work};
use std::cell::{RefCell, RefMut};
use std::rc::Rc;
use std::time::Duration;

/// A waiting reader asks its server at least so often.
const POLL_US: u64 = 40 * MS;

/// A model that the scenario and the tasks share.
pub trait Shared {
    fn server(&self) -> RefMut<'_, dyn Server>;
}

pub struct Wire {
    pub cluster: Rc<Cluster>,
    pub pulse: Rc<Pulse>,
    pub server: Rc<dyn Shared>,
}

impl Shared for RefCell<Box<dyn crate::model::Database>> {
    fn server(&self) -> RefMut<'_, dyn Server> {
        RefMut::map(self.borrow_mut(), |database| &mut **database as &mut dyn Server)
    }
}

impl Shared for RefCell<Box<dyn crate::model::Target>> {
    fn server(&self) -> RefMut<'_, dyn Server> {
        RefMut::map(self.borrow_mut(), |target| &mut **target as &mut dyn Server)
    }
}

impl Wire {
    fn server(&self) -> RefMut<'_, dyn Server> {
        let mut server = self.server.server();
        server.tick(self.cluster.it.agenda.now());
        server
    }

    /// The way to the server.
    async fn travel(&self) -> Result<()> {
        self.cluster.it.sleep(self.cluster.it.below(4 * MS)).await;
        self.pulse.beat(&self.cluster.it).await;
        self.may_break("lost requests to databases")
    }

    fn may_break(&self, event: &str) -> Result<()> {
        if self.cluster.it.chance(self.cluster.break_percent.get(), 200) {
            self.cluster.it.count(event);
            return Err(Error::Outage("connection reset".into()));
        }
        Ok(())
    }

    pub async fn connect(self) -> Result<Box<dyn Link>> {
        self.travel().await?;
        let id = self.cluster.links.replace(self.cluster.links.get() + 1);
        self.server().accept(id);
        Ok(Box::new(Connection { wire: self, id, arrived: BytesMut::new() }))
    }

    pub async fn call(&self, request: &HttpRequest<'_>) -> Result<HttpResponse> {
        self.travel().await?;
        let path = format!("/{}", request.url.splitn(4, '/').nth(3).unwrap_or_default());
        let response = self.server().http(request.method, &path, request.body);
        if response.body.len() > request.answer_bytes_max {
            return Err(Error::Outage("the answer is too long".into()));
        }
        self.may_break("lost answers of databases").map(|()| response)
    }
}

struct Connection {
    wire: Wire,
    id: LinkId,
    arrived: BytesMut,
}

impl Drop for Connection {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.wire.server().close(self.id);
        }
    }
}

impl Link for Connection {
    fn write<'a>(&'a mut self, bytes: &'a [u8], _: Duration) -> Work<'a, ()> {
        Box::pin(async move {
            self.wire.travel().await?;
            self.wire.server().receive(self.id, bytes);
            self.wire.may_break("lost answers of databases")
        })
    }

    fn read<'a>(&'a mut self, into: &'a mut BytesMut, wait: Duration) -> Work<'a, usize> {
        Box::pin(async move {
            let it = &self.wire.cluster.it;
            let deadline = it.now_us() + micros(wait);
            // The rest of a stream may be on its way.
            if wait < Duration::from_micros(POLL_US) && it.chance(1, 3) {
                it.sleep(micros(wait)).await;
                return Ok(0);
            }
            while self.arrived.is_empty() {
                let sent = self.wire.server().send(self.id).ok_or_else(|| Error::Outage("connection closed".into()))?;
                self.arrived.extend_from_slice(&sent);
                if sent.is_empty() && it.now_us() >= deadline {
                    return Ok(0);
                } else if sent.is_empty() {
                    it.sleep(POLL_US.min(deadline - it.now_us())).await;
                }
            }
            let count = if it.chance(1, 2) { self.arrived.len() } else { 1 + it.index(self.arrived.len()) };
            into.extend_from_slice(&self.arrived.split_to(count));
            Ok(count)
        })
    }

    fn start_tls<'a>(&'a mut self, _: &'a Tls, _: Duration) -> Work<'a, ()> {
        panic!("the models offer no TLS")
    }
}
