//! Runs the brokers' real network layer (`ottla_net::Node`, the *shell*) on madsim, a deterministic async runtime.
//!
//! Each broker has one of madsim's machines, and the clients share another. Nothing here knows plans, faults or checks:
//! `cluster/shells.rs` lets the tasks run between the cluster's events, and acts on their [`Notice`]s.
//!
//! Source: madsim 0.2.34. In its TCP, each write takes at least a millisecond, and a stream ends when both halves are dropped.

mod broker;
mod client;
mod io;

pub(crate) use broker::{Handed, Process};
pub(crate) use io::Socket;

use crate::clock::Clock;
use crate::dice::Draw;
use crate::panics::catch;
use crate::plan::draw_plan;
use crate::report::Report;
use crate::run::Options;
use crate::world::World;
use bytes::Bytes;
use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use futures_util::future::{Either, select};
use futures_util::{FutureExt, StreamExt};
use io::{MadHost, Time};
use madsim::net::NetSim;
use madsim::runtime::{NodeHandle, Runtime};
use ottla_core::ids::ConnectionId;
use ottla_net::{Ended, PeerBook};
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

const CLIENT_PORT: u16 = 9092;
const PEER_PORT: u16 = 9093;

/// Runs the plan of a seed with the real shell over madsim.
///
/// # Panics
/// The simulator refuses the plan that it has drawn, which is a bug of the simulator.
#[must_use]
pub fn run_madsim(seed: u64, options: &Options) -> Report {
    run_plan_on_madsim(&draw_plan(seed), options).unwrap_or_else(|error| panic!("the plan of seed {seed} can't run: {error}"))
}

/// Runs a plan with the real shell over madsim.
///
/// # Errors
/// The simulator can't run the plan, or brokers don't promise to survive it.
pub fn run_plan_on_madsim(plan: &ottla_plan::Plan, options: &Options) -> Result<Report, ottla_plan::Error> {
    World::Madsim.run_plan(plan, options)
}

/// One direction of a connection between brokers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) struct PipeId {
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) number: u64,
}

/// What the tasks tell the cluster.
pub(crate) enum Notice {
    /// A main loop waits for its round.
    Ready { node: usize },
    /// A main loop has ended.
    Ended { node: usize, ended: Ended },
    /// A broker has opened or accepted a connection to another one. The cluster writes to the socket in its place.
    Piped { pipe: PipeId, socket: Socket },
    /// A broker has written to such a connection.
    Wrote { pipe: PipeId, slices: Vec<Bytes> },
    /// It has closed it.
    Shut { pipe: PipeId },
    /// A client's connection waits at a broker's listener.
    Connected { node: usize, connection: ConnectionId },
    /// Bytes of a broker for a client.
    Answered { connection: ConnectionId, bytes: Bytes },
    /// The broker has closed or refused a client's connection.
    HungUp { connection: ConnectionId },
}

/// One runtime with its machines.
pub(crate) struct Madsim {
    runtime: Runtime,
    net: Arc<NetSim>,
    time: Time,
    brokers: Vec<NodeHandle>,
    clients: NodeHandle,
    sender: UnboundedSender<Notice>,
    notices: UnboundedReceiver<Notice>,
}

impl Madsim {
    pub(crate) fn new(seed: u64, brokers: usize) -> Madsim {
        // On a new thread, madsim would seed the hash maps. That would hide a broker that depends on their order.
        let _ = std::hash::RandomState::new();
        let mut config = madsim::Config::default();
        config.net.send_latency = exactly(0);
        let runtime = Runtime::with_seed_and_config(seed, config);
        let (net, time) = runtime.block_on(async { (NetSim::current(), Time::start()) });
        let brokers = (0..brokers).map(|node| runtime.create_node().ip(ip(node)).build()).collect();
        let clients = runtime.create_node().ip([10, 0, 1, 1].into()).build();
        let (sender, notices) = unbounded();
        Madsim { runtime, net, time, brokers, clients, sender, notices }
    }

    /// Simulated microseconds since the start. Each poll of a task takes some nanoseconds.
    pub(crate) fn now(&self) -> u64 {
        self.time.now()
    }

    /// Runs all tasks that are ready. Then goes on until `at`, or until there are notices. The error is a task's panic.
    pub(crate) fn run_until(&mut self, at: u64) -> Result<Vec<Notice>, String> {
        let Madsim { runtime, time, notices, .. } = self;
        let first = async {
            match select(pin!(time.sleep_until(at)), notices.next()).await {
                Either::Left(_) => None,
                Either::Right((notice, _)) => notice,
            }
        };
        let first = catch(|| runtime.block_on(first))?;
        Ok(first.into_iter().chain(std::iter::from_fn(|| notices.try_recv().ok())).collect())
    }

    /// Starts the process of a broker. `life` counts the processes of its machine.
    pub(crate) fn launch(&self, node: usize, life: u64, clock: Clock, dice: Draw, book: PeerBook) -> Process {
        let (time, notices) = (self.time.clone(), self.sender.clone());
        Process::start(&self.brokers[node], move || MadHost::new(node, life, (time, clock), dice, notices), book)
    }

    /// Ends all tasks of a broker's machine, which closes their sockets.
    pub(crate) fn kill(&mut self, node: usize) {
        let (handle, id) = (self.runtime.handle(), self.brokers[node].id());
        handle.resume(id);
        handle.kill(id);
        handle.restart(id);
        self.brokers[node] = handle.get_node(id).expect("machines stay");
    }

    pub(crate) fn set_paused(&self, node: usize, is_paused: bool) {
        let (handle, id) = (self.runtime.handle(), self.brokers[node].id());
        if is_paused { handle.pause(id) } else { handle.resume(id) }
    }

    /// Connects a client to a broker. The connection sends what the result gets, and closes when that is dropped.
    pub(crate) fn connect(&self, node: usize, connection: ConnectionId) -> UnboundedSender<Bytes> {
        let (sender, requests) = unbounded();
        drop(self.clients.spawn(client::converse(node, connection, requests, self.sender.clone())));
        sender
    }

    /// Sends bytes that take `us` to arrive. If the other end has closed, the reader of this end notices that.
    pub(crate) fn send(&self, socket: &mut Socket, slices: &[Bytes], us: u64) {
        self.net.update_config(|config| config.send_latency = exactly(us));
        drop(socket.send(slices).now_or_never().expect("madsim's sockets take any number of bytes at once"));
        self.net.update_config(|config| config.send_latency = exactly(0));
    }
}

/// Tasks and runtime refer to each other, so only killed tasks free their memory.
impl Drop for Madsim {
    fn drop(&mut self) {
        (0..self.brokers.len()).for_each(|node| self.kill(node));
        self.runtime.handle().kill(self.clients.id());
        drop(self.run_until(0));
    }
}

/// Where the other brokers reach a broker.
pub(crate) fn peer_address(node: usize) -> String {
    SocketAddr::new(ip(node), PEER_PORT).to_string()
}

fn ip(node: usize) -> IpAddr {
    [10, 0, 0, u8::try_from(node + 1).expect("few brokers")].into()
}

/// The broker with this address. `None` for a client.
fn node_at(address: SocketAddr) -> Option<usize> {
    let IpAddr::V4(ip) = address.ip() else { return None };
    if let [10, 0, 0, last] = ip.octets() { usize::from(last).checked_sub(1) } else { None }
}

fn exactly(us: u64) -> Range<Duration> {
    Duration::from_micros(us)..Duration::from_micros(us) + Duration::from_nanos(1)
}
