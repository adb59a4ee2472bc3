//! [`Machines`]: carries the requests of a producer or of a SQL query to a site.

use crate::agenda::micros;
use crate::simulation::Simulation;
use crate::sites::Route;
use futures_util::future::{Either, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ottla_client::Failure;
use ottla_client::carrier::{Carrier, Wait};
use ottla_client_core::{Exchange, RequestId, Response, Target};
use std::task::Poll;
use std::time::Duration;

const PATIENCE: Duration = Duration::from_secs(6);

pub struct Machines {
    route: Route,
    brokers: i32,
    turn: i32,
    exchange: Exchange,
    in_flight: FuturesUnordered<Wait<'static, (RequestId, Result<Response, Failure>)>>,
}

impl Machines {
    pub fn new(simulation: &Simulation, site: usize) -> Machines {
        let (route, brokers) = (simulation.route(site), simulation.site(site).brokers.try_into().unwrap());
        Machines { route, brokers, turn: 0, exchange: Exchange::default(), in_flight: FuturesUnordered::new() }
    }

    /// Polls after each response and at each timer, until the result is ready.
    pub async fn run<T>(&mut self, mut poll: impl FnMut(&mut Exchange) -> Poll<T>) -> T {
        loop {
            let now = self.route.now();
            self.exchange.begin(now, PATIENCE);
            let polled = poll(&mut self.exchange);
            for request in self.exchange.take_outputs().requests {
                self.turn += 1;
                let broker = if let Target::Broker(id) = request.target { id } else { self.turn % self.brokers };
                let (id, address, version) = (request.id, format!("broker-{broker}:9092"), request.versions.1);
                let answer = self.route.carry(&address, request.frame(version, 0, "application"), PATIENCE);
                self.in_flight.push(Box::pin(answer.map(move |it| (id, it.map(|frame| Response { address, version, frame })))));
            }
            if let Poll::Ready(result) = polled {
                return result;
            }
            let rest = self.exchange.wake_time().map_or(PATIENCE, |time| time.saturating_sub(now));
            let timer = self.route.agenda.sleep(micros(rest));
            if self.in_flight.is_empty() {
                timer.await;
            } else if let Either::Left((Some((id, result)), _)) = select(self.in_flight.next(), timer).await {
                self.exchange.deliver(id, result);
            }
        }
    }
}
