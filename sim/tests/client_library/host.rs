//! [`Host`]: carries the requests of the client's machines over the simulated network, as `ottla_client::Driver` does over sockets.

use super::BROKERS;
use bytes::Bytes;
use ottla_client_core::{Exchange, Failure, Outgoing, Response, Target};
use ottla_core::protocol::messages::api_versions::ApiVersionsResponse;
use ottla_core::protocol::{ApiKey, encode_response};
use ottla_sim::story::{NoAnswer, Ticket, World};
use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::task::Poll;
use std::time::Duration;

const ANSWER_US_MAX: u64 = 1_000_000;
const PATIENCE: Duration = Duration::from_secs(5);

/// The network of one process. It has two of the world's clients, so that no request waits behind a Fetch.
#[derive(Default)]
pub struct Host {
    client: usize,
    /// Whether it hides the cluster's features, so that producers follow the old protocol of transactions.
    is_old: bool,
    exchange: Exchange,
    turn: usize,
    /// Each request with its client, its broker and its deadline.
    in_flight: BTreeMap<Ticket, (Outgoing, usize, usize, u64)>,
    /// The most requests of each API that were in flight at once.
    pub widths: BTreeMap<ApiKey, usize>,
}

impl Host {
    pub fn new(process: usize, is_old: bool) -> Host {
        Host { client: 2 * process, is_old, ..Host::default() }
    }

    /// Polls once, and sends the requests.
    pub fn step<T>(&mut self, world: &mut World, poll: impl FnOnce(&mut Exchange) -> Poll<T>) -> Poll<T> {
        let now = world.now_us();
        for (_, (request, client, broker, _)) in self.in_flight.extract_if(.., |_, (.., deadline)| *deadline <= now) {
            world.disconnect(client, broker);
            self.exchange.deliver(request.id, Err(unreachable(broker)));
        }
        self.exchange.begin(Duration::from_micros(now), PATIENCE);
        let polled = poll(&mut self.exchange);
        for request in self.exchange.take_outputs().requests {
            self.turn += usize::from(request.target == Target::Any);
            let broker = if let Target::Broker(id) = request.target { usize::try_from(id).unwrap() } else { self.turn % BROKERS };
            let (key, version) = (request.key, request.versions.1);
            let client = self.client + usize::from(key == ApiKey::Fetch);
            let ticket = world.send_frame(client, broker, version, &|correlation, id| request.frame(version, correlation, id));
            self.in_flight.insert(ticket, (request, client, broker, now + ANSWER_US_MAX));
            let width = self.widths.entry(key).or_default();
            *width = self.in_flight.values().filter(|(other, ..)| other.key == key).count().max(*width);
        }
        polled
    }

    /// The time of the next step, after one that was pending.
    pub fn wake_us(&self) -> u64 {
        let timer = self.exchange.wake_time().map(|time| u64::try_from(time.as_micros()).unwrap());
        self.in_flight.values().map(|(.., deadline)| *deadline).chain(timer).min().expect("a pending machine waits for something")
    }

    /// Takes the results of its own requests. Returns whether there were any.
    pub fn receive(&mut self, frames: &[(Ticket, Result<Bytes, NoAnswer>)]) -> bool {
        let before = self.in_flight.len();
        for (ticket, frame) in frames {
            let Some((request, _, broker, _)) = self.in_flight.remove(ticket) else { continue };
            let (version, mut frame) = (request.versions.1, frame.clone().map_err(|_| unreachable(broker)));
            if self.is_old && request.key == ApiKey::ApiVersions {
                frame = Ok(encode_response(&ApiVersionsResponse::default(), version, 0).concat().into());
            }
            self.exchange
                .deliver(request.id, frame.map(|frame| Response { address: format!("broker {broker}"), version, frame }));
        }
        self.in_flight.len() < before
    }

    /// Polls until the result is ready, while no other process runs.
    pub fn run<T>(&mut self, world: &mut World, mut poll: impl FnMut(&mut Exchange) -> Poll<T>) -> T {
        loop {
            if let Poll::Ready(result) = self.step(world, &mut poll) {
                return result;
            }
            self.receive(&world.next_frames(self.wake_us()));
        }
    }
}

fn unreachable(broker: usize) -> Failure {
    Failure::Unreachable { address: format!("broker {broker}"), why: ErrorKind::TimedOut.into() }
}
