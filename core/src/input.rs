//! Defines everything that a broker receives from its *host*: the server or simulator that does the network and disk I/O.
//!
//! The server or simulator delivers inputs in order in three cases. Requests of one connection arrive in the order of their
//! numbers. Frames from one peer and one [`crate::output::PeerClass`] arrive in the order in which the peer sent them; some may
//! be missing, but none is damaged, because the host checks their checksum. Completions of appends to one file arrive in the
//! order of issue. There are no other promises.

use crate::api::ClientRequest;
use crate::disk::{DiskDone, FolderNews};
use crate::ids::{BrokerId, ConnectionId, RequestNumber};
use crate::log::{Compaction, TimeSearched};
use crate::remote::StoreDone;
use bytes::Bytes;

/// One event.
#[derive(Debug)]
pub enum Input {
    /// Time has passed. The host sends it when [`crate::Broker::next_deadline`] is reached. It does no harm at other times.
    Tick,
    /// A client connected.
    Opened {
        /// The connection.
        connection: ConnectionId,
    },
    /// A client's connection is closed. The broker drops its waiting requests.
    Closed {
        /// The connection.
        connection: ConnectionId,
    },
    /// A decoded and checked request.
    Request {
        /// The connection.
        connection: ConnectionId,
        /// Its number on the connection.
        number: RequestNumber,
        /// The request.
        request: Box<ClientRequest>,
    },
    /// A frame from another broker.
    Peer {
        /// The sender. The host has checked the hello of the connection.
        from: BrokerId,
        /// The frame without the host's length and checksum.
        frame: Bytes,
    },
    /// A peer has connected again. Earlier frames may be lost.
    PeerUp {
        /// The peer.
        peer: BrokerId,
    },
    /// The connection to a peer broke.
    PeerDown {
        /// The peer.
        peer: BrokerId,
    },
    /// The progress of a disk operation.
    Disk(DiskDone),
    /// A search is complete. Each one gets one answer, in any order.
    Searched {
        /// The number of the search from [`crate::output::Output::Search`].
        token: u64,
        /// The result.
        found: TimeSearched,
    },
    /// A step of a compaction is computed, for [`crate::output::Output::Compact`].
    Computed(Box<Compaction>),
    /// The volumes of all data folders are (almost) full, or one has room again. Appends without room are neither lost nor failed.
    /// They complete when there is room.
    DiskFull {
        /// Whether the broker has to refuse new records.
        is_full: bool,
    },
    /// Some of several data folders have failed or are full.
    Folders(FolderNews),
    /// The operator stops the broker gracefully. It transfers its leaderships and then answers with
    /// [`crate::output::Output::Stopped`].
    Stop,
    /// The remote store has answered an [`crate::output::Output::Store`].
    Store(Box<StoreDone>),
}
