//! Defines everything that a broker asks its *host* to do. The host is the server or simulator that does the network and disk
//! I/O.
//!
//! The server or simulator may perform the broker's outputs in any order, in parallel or late. There are two exceptions: it must
//! keep the order of the appends to one file, and send each connection's responses in request order. If an output depends on
//! another one, the broker holds it back until that one is complete. The simulator shuffles outputs to check that the broker
//! relies on no other order.

use crate::disk::{DiskOp, FolderOrder};
use crate::error::Fatal;
use crate::ids::{BrokerId, ClusterBirth, ConnectionId, RequestNumber};
use crate::log::{Compaction, TimeSearch};
use crate::record::TopicIntake;
use crate::remote::StoreOp;
use crate::security::SecurityNews;
use bytes::Bytes;

/// Frames to one peer have two classes. Each class keeps its order, and neither waits for the other.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum PeerClass {
    /// Votes, heartbeats, acknowledgements, leadership, controller requests: small and urgent.
    Control,
    /// Appended entries and snapshots.
    Data,
}

/// The brokers to which the host keeps connections.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct PeerNews {
    /// The finalized level. The host refuses brokers that do not know it.
    pub level: u16,
    /// Brokers of the cluster, with `host:port`. Those that earlier news named stay.
    pub addresses: Vec<(BrokerId, String)>,
    /// Brokers that have left the cluster.
    pub gone: Vec<BrokerId>,
}

/// One request to the host.
#[derive(Debug)]
pub enum Output {
    /// The response to a client's request.
    Reply {
        /// The connection.
        connection: ConnectionId,
        /// The request's number.
        number: RequestNumber,
        /// The response with its header, but without the size field, as slices for one vectored write. `None` if the request has
        /// no response (Produce with acks=0).
        frame: Option<Vec<Bytes>>,
    },
    /// Close a connection after the responses to all earlier requests were written.
    Close {
        /// The connection.
        connection: ConnectionId,
        /// The request that ends the connection. It gets no response, nor does any later one.
        number: RequestNumber,
        /// The reason, for the log.
        reason: &'static str,
    },
    /// A frame for another broker. The network may lose it.
    Peer {
        /// The receiver.
        to: BrokerId,
        /// The class of the frame.
        class: PeerClass,
        /// The frame, in slices.
        frame: Vec<Bytes>,
    },
    /// A disk operation.
    Disk(DiskOp),
    /// An order for a host with several data folders.
    Folders(FolderOrder),
    /// A search that the host performs beside the core and answers with `Input::Searched`.
    Search {
        /// Identifies the search in the answer.
        token: u64,
        /// The search.
        search: TimeSearch,
    },
    /// A compaction that the host continues beside the core with [`Compaction::work`]. It answers with
    /// `Input::Computed`.
    Compact(Box<Compaction>),
    /// Topics whose codec or schema rule has changed, for [`crate::record::Intakes`]. At most one per round.
    Intakes(Vec<TopicIntake>),
    /// The birth number of this broker's cluster. A broker with another number belongs to another cluster. After a restart,
    /// `Broker::cluster_birth` returns the one of the data folder.
    ClusterBegun(ClusterBirth),
    /// News about the other brokers. At most one per round.
    Peers(Box<PeerNews>),
    /// News about credentials and quotas.
    Security(SecurityNews),
    /// The broker must stop. End the process with this error.
    Halt(Fatal),
    /// A graceful stop is complete.
    Stopped,
    /// An operation for the remote store. The host answers with `Input::Store`.
    Store(Box<StoreOp>),
}

/// The outputs of a round, in the order in which the core decided them.
#[derive(Debug, Default)]
pub struct Outputs {
    list: Vec<Output>,
}

impl Outputs {
    /// Adds an output.
    pub fn push(&mut self, output: Output) {
        self.list.push(output);
    }
    /// Takes out all outputs and keeps the allocation.
    pub fn drain(&mut self) -> std::vec::Drain<'_, Output> {
        self.list.drain(..)
    }
    /// Number of outputs.
    #[must_use]
    pub fn len(&self) -> usize {
        self.list.len()
    }
    /// Whether there are no outputs.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}
