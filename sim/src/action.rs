//! The actions that a simulated client asks the simulator to perform, such as sending a request, and their results. The client
//! itself does no I/O: it passes each request as plain bytes, and does not know how they travel.

use crate::check::promises::Note;
use bytes::Bytes;

/// An action for the host of a client.
#[derive(Debug)]
pub(crate) enum Action {
    /// Send a request to a broker and return the reply.
    Ask {
        /// The broker.
        broker: usize,
        /// The frame without its size.
        frame: Bytes,
        /// Facts for the check of the answer.
        note: Note,
        /// Timeout.
        wait_us: u64,
    },
    /// Send several requests on one connection without waiting, and return the first reply. [`Action::Listen`] returns the others
    /// one by one.
    Volley {
        /// The broker.
        broker: usize,
        /// The frames without their sizes, and facts for the checks of their answers.
        frames: Vec<(Bytes, Note)>,
        /// Timeout.
        wait_us: u64,
    },
    /// Return the next reply on the connection of the last volley.
    Listen {
        /// The broker.
        broker: usize,
        /// Timeout.
        wait_us: u64,
    },
    /// Send a request that has no reply.
    Tell {
        /// The broker.
        broker: usize,
        /// The frame without its size.
        frame: Bytes,
    },
    /// Wait.
    Sleep {
        /// How long.
        us: u64,
    },
    /// Nothing more to do.
    Done,
}

/// The result of the last action.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// This is the first call, or the host has finished a sleep or a tell.
    Ready,
    /// A response frame.
    Reply(Bytes),
    /// No reply came in time, or the connection broke. The host does not use this connection again.
    Lost,
}
