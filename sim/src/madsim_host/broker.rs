//! Runs the real main loop of one broker as a task, and lends it the broker for each round.
//!
//! ```text
//! main loop                          cluster
//! wakes up          -- Ready -->     waits for the round's time
//! takes its inputs  <-- broker --
//!                   -- inputs -->    runs the state machine and the checks; a fault may hold back outputs
//! hands them out    <-- outputs --
//!                   -- broker -->    gives the disk its operations
//! ```

use super::io::{Listener, MadHost};
use super::{CLIENT_PORT, Notice, PEER_PORT, ip};
use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender, unbounded};
use futures_util::StreamExt;
use madsim::runtime::NodeHandle;
use ottla_core::Broker;
use ottla_core::disk::{DiskOp, FolderOrder};
use ottla_core::input::Input;
use ottla_core::output::{Output, Outputs};
use ottla_core::remote::StoreOp;
use ottla_core::time::{Instant, Now};
use ottla_net::{ClientLimits, Inbox, Machine, Node, NodeSettings, PeerBook, Topology};
use std::ops::{Deref, DerefMut};

/// The broker on its way to the other side, with inputs or outputs.
pub(crate) type Handed<T> = (Box<Broker>, Vec<T>);

/// The cluster's end of a broker's process.
pub(crate) struct Process {
    pub(crate) inbox: Inbox,
    pub(crate) lend: UnboundedSender<Handed<Output>>,
    pub(crate) returned: UnboundedReceiver<Handed<Input>>,
    /// What the main loop has given to its disk.
    pub(crate) disk: UnboundedReceiver<Output>,
}

/// The main loop's end.
struct Loan {
    host: MadHost,
    broker: Option<Box<Broker>>,
    inputs: Vec<Input>,
    lent: UnboundedReceiver<Handed<Output>>,
    back: UnboundedSender<Handed<Input>>,
}

/// The main loop's end of the simulated disk, or of the remote store.
pub(super) struct MadDisk(UnboundedSender<Output>);

impl Process {
    pub(super) fn start(machine: &NodeHandle, host: impl FnOnce() -> MadHost + Send + 'static, book: PeerBook) -> Process {
        let (inbox, (lend, lent), (back, returned), (submit, disk)) = (Inbox::new(), unbounded(), unbounded(), unbounded());
        let process = Process { inbox: inbox.0.clone(), lend, returned, disk };
        drop(machine.spawn(async move {
            let host = host();
            let loan = Loan { host: host.clone(), broker: None, inputs: Vec::new(), lent, back };
            let (topology, settings) = ((Topology::with_secret(&book.secret), None), settings(host.node, book));
            let store = MadDisk(submit.clone());
            let node = Node::start_with(topology, host.clone(), (loan, Outputs::default()), MadDisk(submit), inbox, settings);
            drop(madsim::task::spawn_local(async move {
                let ended = node.with_remote_store(store).run().await;
                host.tell(Notice::Ended { node: host.node, ended });
            }));
        }));
        process
    }
}

fn settings(node: usize, book: PeerBook) -> NodeSettings<MadHost> {
    let log = slog::Logger::root(slog::Discard, slog::o!());
    let listener = |port| Some(Listener::at((ip(node), port).into()));
    NodeSettings {
        clients: vec![listener(CLIENT_PORT)],
        threads: Vec::new(),
        peers: listener(PEER_PORT),
        book,
        limits: ClientLimits::default(),
        reception: Default::default(),
        audit: log.clone(),
        log,
    }
}

impl Loan {
    async fn receive(&mut self) -> Vec<Output> {
        let (broker, outputs) = self.lent.next().await.expect("the cluster kills a process before it forgets it");
        self.broker = Some(broker);
        outputs
    }

    fn give_back(&mut self) {
        let broker = self.broker.take().expect(IN_ROUND);
        drop(self.back.unbounded_send((broker, std::mem::take(&mut self.inputs))));
    }
}

const IN_ROUND: &str = "the main loop touches its broker only in a round";

impl Deref for Loan {
    type Target = Broker;

    fn deref(&self) -> &Broker {
        self.broker.as_ref().expect(IN_ROUND)
    }
}

impl DerefMut for Loan {
    fn deref_mut(&mut self) -> &mut Broker {
        self.broker.as_mut().expect(IN_ROUND)
    }
}

impl Machine for Loan {
    async fn begin_round(&mut self) {
        self.host.tell(Notice::Ready { node: self.host.node });
        self.receive().await;
    }

    fn take_in(&mut self, _: Now, input: Input, _: &mut Outputs) {
        self.inputs.push(input);
    }

    async fn decide(&mut self, _: Now, outputs: &mut Outputs) {
        self.give_back();
        self.receive().await.into_iter().for_each(|output| outputs.push(output));
    }

    fn rest(&mut self) -> Option<Instant> {
        let deadline = self.next_deadline().map(|deadline| deadline.at);
        self.give_back();
        deadline
    }
}

impl ottla_net::Disk for MadDisk {
    fn submit(&mut self, operations: Vec<DiskOp>) {
        operations.into_iter().for_each(|operation| drop(self.0.unbounded_send(Output::Disk(operation))));
    }

    fn order(&mut self, order: FolderOrder) {
        drop(self.0.unbounded_send(Output::Folders(order)));
    }
}

impl ottla_net::RemoteStore for MadDisk {
    fn submit(&mut self, operation: StoreOp) {
        drop(self.0.unbounded_send(Output::Store(Box::new(operation))));
    }
}
