//! [`Driver`]: runs the state machines of `ottla-client-core` over sockets, with the real clock.
//!
//! Each request in flight has a connection with a thread, so a slow broker delays no other. A request with nothing else to wait
//! for uses the [`Client`]'s connection and the caller's thread. So a program that talks to one broker needs no thread.

use crate::link::STOP_CHECK;
use crate::{Client, Failure, Link, Stop};
use ottla_client_core::{Exchange, Outgoing, RequestId, Response};
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::task::Poll;
use std::time::{Duration, Instant};

type Finished = (RequestId, Result<Response, Failure>);
type Work = Box<dyn FnOnce() + Send>;

static WRAP: OnceLock<fn(Work) -> Work> = OnceLock::new();

/// The host of some machines. Use it with one [`Client`]. After a drop, its threads end with their last request.
///
/// [`Producer`](crate::producer::Producer) and [`Reader`](crate::Reader) have their own. You need one only for a state
/// machine of your own that is made of those in [`machines`](crate::machines).
#[derive(Debug)]
pub struct Driver {
    exchange: Exchange,
    start: Instant,
    idle: Vec<Connection>,
    busy: BTreeMap<RequestId, Connection>,
    /// New connections for requests to any broker try the addresses in turn.
    turn: usize,
    finish: Sender<Finished>,
    finished: Receiver<Finished>,
}

#[derive(Debug)]
struct Connection {
    address: String,
    requests: Sender<(Outgoing, Duration)>,
}

impl Default for Driver {
    fn default() -> Driver {
        let (finish, finished) = channel();
        let (exchange, start) = (Exchange::default(), Instant::now());
        Driver { exchange, start, idle: Vec::new(), busy: BTreeMap::new(), turn: 0, finish, finished }
    }
}

impl Driver {
    /// From now on, each driver passes the work of a new thread through `wrap`. The SQL server counts its memory that way.
    #[doc(hidden)]
    pub fn wrap_threads(wrap: fn(Work) -> Work) {
        WRAP.get_or_init(|| wrap);
    }

    /// Calls `step` and carries its requests, until it is ready. Requests may stay in flight until the next call.
    pub fn run<T>(
        &mut self,
        client: &mut Client,
        mut step: impl FnMut(&mut Exchange) -> Poll<Result<T, Failure>>,
    ) -> Result<T, Failure> {
        loop {
            if client.stop.as_ref().and_then(Stop::signal).is_some() {
                return Err(Failure::Stopped);
            }
            while let Ok(finished) = self.finished.try_recv() {
                self.deliver(finished);
            }
            self.exchange.begin(self.start.elapsed(), client.patience());
            let polled = step(&mut self.exchange);
            self.send(client, polled.is_pending());
            if let Poll::Ready(result) = polled {
                return result;
            }
            let wait = self.exchange.wake_time().map_or(STOP_CHECK, |time| time.saturating_sub(self.start.elapsed()));
            if let Ok(finished) = self.finished.recv_timeout(wait.min(STOP_CHECK)) {
                self.deliver(finished);
            }
        }
    }

    fn deliver(&mut self, (id, result): Finished) {
        match self.busy.remove(&id) {
            // Each further connection to a frozen broker would cost another timeout.
            Some(failed) if result.is_err() => self.idle.retain(|idle| idle.address != failed.address),
            connection => self.idle.extend(connection),
        }
        self.exchange.deliver(id, result);
    }

    fn send(&mut self, client: &mut Client, will_wait: bool) {
        let outputs = self.exchange.take_outputs();
        outputs.notices.iter().for_each(|notice| client.listener.tell(notice));
        for (broker, (host, port)) in outputs.brokers {
            client.brokers.insert(broker, client.address_for(broker, &host, port));
        }
        let is_alone = will_wait && outputs.requests.len() == 1 && self.busy.is_empty() && self.exchange.wake_time().is_none();
        for request in outputs.requests {
            let id = request.id;
            // Requests without a response keep their order only on one connection.
            let result = if is_alone || !request.has_response {
                let (stop, patience) = (client.stop.clone(), client.request_timeout());
                Some(client.with_link(request.target, |link| link.carry(&request, stop.as_ref(), patience)))
            } else {
                self.hand_over(client, request).err().map(Err)
            };
            if let Some(result) = result {
                self.finish.send((id, result)).expect("the driver has the receiver");
            }
        }
    }

    fn hand_over(&mut self, client: &mut Client, request: Outgoing) -> Result<(), Failure> {
        let addresses = client.addresses(request.target)?;
        let connection = match self.idle.iter().rposition(|idle| addresses.contains(&idle.address)) {
            Some(place) => self.idle.remove(place),
            None => {
                let place =
                    self.turn.checked_rem(addresses.len()).ok_or(Failure::Misuse("the client has no bootstrap server"))?;
                self.turn += usize::from(addresses.len() > 1);
                Connection::open(client, &addresses[place], self.finish.clone())?
            }
        };
        let id = request.id;
        connection.requests.send((request, client.request_timeout())).expect("the thread runs as long as its connection");
        self.busy.insert(id, connection);
        Ok(())
    }
}

impl Connection {
    fn open(client: &Client, address: &str, finish: Sender<Finished>) -> Result<Connection, Failure> {
        let (requests, queue) = channel::<(Outgoing, Duration)>();
        let (client_id, to, security) = (client.id().to_owned(), address.to_owned(), client.security().clone());
        let work = move || {
            let mut link = None;
            for (request, patience) in queue {
                let link = link.get_or_insert_with(|| Link::connect_as(&client_id, &to, &security, patience));
                let result =
                    link.as_mut().map_err(|failure| failure.clone()).and_then(|link| link.carry(&request, None, patience));
                // The driver may be gone.
                let _ = finish.send((request.id, result));
            }
        };
        let work: Work = WRAP.get().into_iter().fold(Box::new(work), |work, wrap| wrap(work));
        let address = address.to_owned();
        match std::thread::Builder::new().name("kafka-client".to_owned()).spawn(work) {
            Ok(_) => Ok(Connection { address, requests }),
            Err(why) => Err(Failure::Unreachable { address, why }),
        }
    }
}
