//! [`Host`]: the trait through which a broker uses the network, tasks, clocks and disks.
//!
//! The trait `Host` is small, because tokio and the simulator each implement it. Futures need not be `Send`: each stays on the
//! thread that made it.
//!
//! Each implementation of the trait `Host` (tokio or the simulator) guarantees:
//! - The monotonic time in [`Host::now`] never goes back.
//! - A task given to [`Host::spawn`] runs until it ends or the host shuts down.
//! - Dropping a [`Writer`] closes the sending direction of its connection.

use crate::frame::FrameBuffer;
use crate::handshake::next_frame;
use crate::hello::encode_frame;
use bytes::{Bytes, BytesMut};
use core::future::Future;
use core::pin::pin;
use core::task::{Context, Poll};
use futures_util::future::{Either, select};
use ottla_core::disk::{DiskOp, Folder, FolderOrder};
use ottla_core::security::Identity;
use ottla_core::time::{Instant, Now};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;

/// The surroundings of one broker.
pub trait Host: Clone + 'static {
    /// A bound port.
    type Listener: 'static;
    /// The reading half of a stream.
    type Reader: Reader;
    /// The writing half of a stream.
    type Writer: Writer;
    /// The data folder.
    type Disk: Disk;

    /// Both clocks.
    fn now(&self) -> Now;
    /// Sleeps until `at` on the monotonic clock. Ends at once if that time has passed.
    fn sleep_until(&self, at: Instant) -> impl Future<Output = ()> + 'static;
    /// Runs a task on this thread, concurrently with the caller.
    fn spawn(&self, task: impl Future<Output = ()> + 'static);
    /// Runs CPU-heavy work outside of the broker's loop, on another thread if the host has one, and returns its result. At most
    /// [`crate::limits::WORK_AT_ONCE_MAX`] run at once; the others wait. The host may skip work if nobody awaits its result.
    fn work<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static;
    /// The same for work that can wait for all other work. It runs with low priority, if the host has priorities.
    fn work_in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = T> + 'static {
        self.work(work)
    }
    /// Binds `address`, `host:port`.
    fn listen(&self, address: &str) -> impl Future<Output = io::Result<Self::Listener>>;
    /// Accepts the next stream; the text is the client's `address:port`.
    fn accept(&self, listener: &mut Self::Listener) -> impl Future<Output = io::Result<(Self::Reader, Self::Writer, String)>>;
    /// Opens a stream to `address`, `host:port`. Has no timeout: callers set one.
    fn connect(&self, address: &str) -> impl Future<Output = io::Result<(Self::Reader, Self::Writer)>>;
    /// The same to the inter-broker listener of another broker, which also serves clients and may have other TLS settings.
    fn connect_inter_broker(&self, address: &str) -> impl Future<Output = io::Result<(Self::Reader, Self::Writer)>> {
        self.connect(address)
    }
    /// Takes a stream between brokers after its handshake. A host with threads to spare moves the socket to one of them.
    fn offload(&self, reader: Self::Reader, writer: Self::Writer) -> (Self::Reader, Self::Writer) {
        (reader, writer)
    }
    /// Resolves the name in `address`, `host:port`. May take long.
    fn resolve(&self, address: &str) -> impl Future<Output = io::Result<Vec<IpAddr>>>;
}

/// The reading half of a stream.
pub trait Reader: 'static {
    /// Appends the next bytes to the spare capacity of `buffer`, which is not 0. Ready with 0 at the end of the stream. A poll and not a
    /// future, so that it borrows nothing from the caller while it waits.
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>>;

    /// The checked payload of the next frame from another broker, or the reason why the stream has ended. `frames` has the bytes that
    /// were read before. While a long frame arrives, the reader calls `heard` or returns empty payloads. After the first call, the
    /// caller reads the stream in no other way, so that another thread can split it.
    fn read_frame(&mut self, frames: &mut FrameBuffer, heard: impl Fn()) -> impl Future<Output = Result<Bytes, String>> {
        next_frame(self, frames, heard)
    }

    /// Whether the stream has TLS. Then the owner of an accepted stream awaits [`Reader::handshake`] before it reads or writes.
    fn is_encrypted(&self) -> bool {
        false
    }

    /// Completes the TLS handshake, unless that is done, and returns the identity in the other side's certificate. Has no timeout: callers
    /// set one. The error is `NotConnected` if the other side left before its first byte.
    fn handshake(&mut self) -> impl Future<Output = io::Result<Option<Arc<Identity>>>> {
        async { Ok(None) }
    }
}

/// The writing half of a stream.
pub trait Writer: 'static {
    /// Writes all slices one after the other, with vectored writes where the host has them.
    fn write_all(&mut self, slices: Vec<Bytes>) -> impl Future<Output = io::Result<()>>;

    /// Writes each payload as a frame to another broker. If another thread does that, a later call reports its error.
    fn write_frames(&mut self, payloads: Vec<Vec<Bytes>>) -> impl Future<Output = io::Result<()>> {
        self.write_all(payloads.into_iter().flat_map(encode_frame).collect())
    }
}

/// The data folders. Carries out disk operations and reports completions through the [`crate::Inbox`] with which it was created. Its
/// guarantees are those of [`ottla_core::disk`].
pub trait Disk: 'static {
    /// Accepts the operations of one round, in the order of issue. Does not wait for the disk.
    fn submit(&mut self, operations: Vec<DiskOp>);

    /// The data folders, the first one first. A disk with one folder need not describe it.
    fn folders(&self) -> Vec<Folder> {
        Vec::new()
    }

    /// Takes an order about several data folders.
    fn order(&mut self, _order: FolderOrder) {}

    /// Goes on with moves between folders, and reports folders that have failed or are full. The node calls it in each round.
    fn attend(&mut self) {}

    /// Whether operations wait for free space. Then the node calls [`Disk::submit`] in each round, so that the disk retries them.
    fn is_waiting(&self) -> bool {
        false
    }

    /// A graceful stop begins.
    fn begin_stop(&mut self) {}

    /// Whether all written appends are fsynced. The node waits for that at the end of a graceful stop.
    ///
    /// # Errors
    /// A data folder has failed during the stop, described in one sentence.
    fn is_synced(&self) -> Result<bool, String> {
        Ok(true)
    }
}

/// Runs a task for at most `ms`; `None` after that.
pub(crate) async fn within<H: Host, T>(host: &H, ms: u64, task: impl Future<Output = T>) -> Option<T> {
    match select(pin!(task), pin!(host.sleep_until(host.now().monotonic.plus_ms(ms)))).await {
        Either::Left((value, _)) => Some(value),
        Either::Right(_) => None,
    }
}
