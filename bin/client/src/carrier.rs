//! [`Carrier`]: a simulator's network and clock, in the place of a client's sockets.
//!
//! A method of [`Client`] that ends with `_async` waits only through this file. Without a carrier it blocks its thread, and is ready
//! at its first poll. The method without that ending polls it once.

use crate::{Client, Failure, Retries, Target, metadata_request};
use ottla_base::protocol::messages::metadata::MetadataResponse;
use ottla_base::protocol::{ApiKey, Bytes, Request, decode_response, encode_request};
use ottla_client_core::versions;
use std::fmt::Debug;
use std::pin::{Pin, pin};
use std::sync::{Arc, LazyLock};
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

/// A result that a host delivers.
pub type Wait<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// The time and the brokers of a client.
pub trait Carrier: Debug + Send + Sync {
    /// The time since any fixed moment.
    fn now(&self) -> Duration;

    /// Ends after this time.
    fn sleep(&self, time: Duration) -> Wait<'static, ()>;

    /// Sends a request with the correlation id 0, and returns the response. Both are header and body without the size. Without an
    /// answer within `patience`, the result is [`Failure::Unreachable`].
    fn carry(&self, address: &str, frame: Vec<Bytes>, patience: Duration) -> Wait<'static, Result<Bytes, Failure>>;
}

/// The clock of a carrier, or else that of the machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock(Option<Arc<dyn Carrier>>);

impl Clock {
    pub(crate) fn now(&self) -> Duration {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        self.0.as_ref().map_or_else(|| START.elapsed(), |carrier| carrier.now())
    }

    pub(crate) async fn sleep(&self, time: Duration) {
        match &self.0 {
            Some(carrier) => carrier.sleep(time).await,
            None => std::thread::sleep(time),
        }
    }
}

/// The result of an `_async` method of a client without a carrier.
pub(crate) fn at_once<T>(call: impl Future<Output = T>) -> T {
    match pin!(call).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result,
        Poll::Pending => panic!("a client with a carrier has only its async methods"),
    }
}

#[doc(hidden)]
impl Client {
    /// The same client, which has no sockets. Call only its `_async` methods.
    pub fn carried_by(self, carrier: Arc<dyn Carrier>) -> Client {
        Client { carrier: Some(carrier), ..self }
    }

    /// The bootstrap servers.
    pub fn bootstrap(&self) -> &[String] {
        &self.bootstrap
    }

    /// As [`Client::ask`].
    pub async fn ask_async<R: Request>(&mut self, target: Target, request: &R) -> Result<R::Response, Failure> {
        if self.carrier.is_none() {
            self.ask(target, request)
        } else {
            self.ask_in_async(versions(R::KEY).1, target, request).await
        }
    }

    /// The same in one version, which may be one with topic ids.
    pub async fn ask_in_async<R: Request>(&mut self, version: i16, target: Target, request: &R) -> Result<R::Response, Failure> {
        let patience = self.request_timeout();
        let Some(carrier) = self.carrier.clone() else {
            return self.with_link(target, |link| link.ask_in(version, request, patience));
        };
        if target == Target::Controller && self.controller.is_none() {
            self.learn_brokers(carrier.as_ref(), None).await?;
        }
        let broker = self.broker_of(target);
        if broker.is_some_and(|id| !self.brokers.contains_key(&id)) {
            self.learn_brokers(carrier.as_ref(), Some(&[])).await?;
        }
        self.carry(carrier.as_ref(), broker, version, request).await
    }

    /// As [`Client::persist`].
    pub async fn persist_async<T>(
        &mut self,
        mut attempt: impl AsyncFnMut(&mut Client) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let mut retries = Retries::new(self, self.patience);
        loop {
            match attempt(self).await {
                Err(Failure::Unreachable { .. }) if self.is_stopped() => return Err(Failure::Stopped),
                Err(failure) if failure.may_pass() && retries.wait_async(&failure).await => {}
                outcome => return outcome,
            }
        }
    }

    pub(crate) fn clock(&self) -> Clock {
        Clock(self.carrier.clone())
    }

    async fn learn_brokers(&mut self, carrier: &dyn Carrier, topics: Option<&[&str]>) -> Result<(), Failure> {
        let metadata: MetadataResponse =
            self.carry(carrier, None, versions(ApiKey::Metadata).1, &metadata_request(topics)).await?;
        self.note_brokers(&metadata);
        Ok(())
    }

    async fn carry<R: Request>(
        &mut self,
        carrier: &dyn Carrier,
        broker: Option<i32>,
        version: i16,
        request: &R,
    ) -> Result<R::Response, Failure> {
        let (address, frame) = self.carry_frame(carrier, broker, encode_request(request, version, 0, &self.id)).await?;
        decode_response(frame, version).map(|(_, body)| body).map_err(|error| Failure::unreadable(&address, error))
    }

    /// Tries the addresses in turn, and returns the one that has answered.
    async fn carry_frame(
        &mut self,
        carrier: &dyn Carrier,
        broker: Option<i32>,
        frame: Vec<Bytes>,
    ) -> Result<(String, Bytes), Failure> {
        let mut failure = Failure::Misuse("the client has no bootstrap server");
        for address in self.known_addresses(broker)? {
            match carrier.carry(&address, frame.clone(), self.request_timeout()).await {
                Err(broken @ Failure::Unreachable { .. }) => {
                    self.carried.remove(&address);
                    failure = broken;
                }
                outcome => {
                    self.carried.insert(address.clone());
                    return outcome.map(|answer| (address, answer));
                }
            }
        }
        Err(failure)
    }
}
