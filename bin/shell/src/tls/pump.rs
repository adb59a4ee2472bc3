//! [`PumpReader`] and [`PumpWriter`]: a connection between brokers whose socket is on a network thread, with or without TLS.
//!
//! A task on the network thread, the *pump*, owns the socket. During the brokers' handshake it passes plain bytes. Afterwards it also
//! splits frames and computes their checksums, so the main loop touches no byte of them. It reads at most [`CHUNKS_AHEAD`] chunks or
//! frames ahead of the main loop, and does one write while at most one more waits. The task ends when both halves are dropped.

use crate::threads::NetworkThreads;
use bytes::{Buf, Bytes, BytesMut};
use core::task::{Context, Poll, ready};
use futures_util::future::{Either, join, select};
use ottla_core::security::Identity;
use ottla_net::frame::{FrameBuffer, SizeOrder};
use ottla_net::limits::{PEER_PING_MS, TLS_CHUNK_BYTES};
use ottla_net::{Reader, Writer};
use std::cell::Cell;
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;
use tokio::sync::{mpsc, oneshot};

/// Chunks or frames that wait for the deciding thread.
const CHUNKS_AHEAD: usize = 4;

type Handshake = io::Result<Option<Arc<Identity>>>;
type Chunks = mpsc::Receiver<io::Result<Bytes>>;

enum Write {
    Bytes(Vec<Bytes>, oneshot::Sender<io::Result<()>>),
    /// It has no answer, which would wake the deciding thread once more.
    Frames(Vec<Vec<Bytes>>),
}

/// Has the pump split frames from here on, and returns the bytes that the main loop has not used.
struct Switch {
    frames: FrameBuffer,
    unread: Chunks,
    payloads: mpsc::Sender<io::Result<Bytes>>,
}

/// The reading half.
pub struct PumpReader {
    /// `None` once the handshake has ended.
    handshake: Option<oneshot::Receiver<Handshake>>,
    identity: Option<Arc<Identity>>,
    /// `None` once `chunks` has the payloads of frames.
    switch: Option<oneshot::Sender<Switch>>,
    chunks: Chunks,
    chunk: Bytes,
    _alive: Rc<oneshot::Sender<()>>,
}

/// The writing half.
pub struct PumpWriter {
    writes: mpsc::Sender<Write>,
    _alive: Rc<oneshot::Sender<()>>,
}

/// Opens a stream with `open` on one of the threads, and runs its handshake there.
pub fn start<R: Reader, W: Writer>(
    threads: &NetworkThreads,
    open: impl AsyncFnOnce() -> io::Result<(R, W)> + Send + 'static,
) -> (PumpReader, PumpWriter) {
    let ((alive, dropped), (outcome, handshake)) = (oneshot::channel(), oneshot::channel());
    let ((received, chunks), (writes, to_write)) = (mpsc::channel(CHUNKS_AHEAD), mpsc::channel(1));
    let (switch, switched) = oneshot::channel();
    threads.spawn(threads.next(), async move || {
        let pump = async {
            let opened = async {
                let (mut reader, writer) = open().await?;
                Ok((reader.handshake().await?, reader, writer))
            };
            match opened.await {
                Ok((identity, reader, writer)) => {
                    let _ = outcome.send(Ok(identity));
                    join(read(reader, received, switched), write(writer, to_write)).await;
                }
                Err(error) => _ = outcome.send(Err(error)),
            }
        };
        select(dropped, pin!(pump)).await;
    });
    let alive = Rc::new(alive);
    let reader = PumpReader {
        handshake: Some(handshake),
        identity: None,
        switch: Some(switch),
        chunks,
        chunk: Bytes::new(),
        _alive: alive.clone(),
    };
    (reader, PumpWriter { writes, _alive: alive })
}

async fn read(mut reader: impl Reader, received: mpsc::Sender<io::Result<Bytes>>, switched: oneshot::Receiver<Switch>) {
    let switch = match select(switched, pin!(read_chunks(&mut reader, received))).await {
        Either::Left((switch, _)) => switch,
        Either::Right(((), switched)) => switched.await,
    };
    if let Ok(switch) = switch {
        read_frames(reader, switch).await;
    }
}

async fn read_frames(mut reader: impl Reader, Switch { mut frames, mut unread, payloads }: Switch) {
    while let Ok(chunk) = unread.try_recv() {
        match chunk {
            Ok(chunk) => frames.space().extend_from_slice(&chunk),
            Err(error) => return drop(payloads.send(Err(error)).await),
        }
    }
    while let Ok(place) = payloads.reserve().await {
        let told_at = Cell::new(Instant::now());
        // Without these heartbeats, the main loop would take a long frame on a slow network for silence.
        let heard = || {
            if told_at.get().elapsed().as_millis() >= PEER_PING_MS.into() {
                told_at.set(Instant::now());
                let _ = payloads.try_send(Ok(Bytes::new()));
            }
        };
        match reader.read_frame(&mut frames, heard).await {
            Ok(payload) => place.send(Ok(payload)),
            Err(reason) => return place.send(Err(io::Error::other(reason))),
        }
    }
}

async fn read_chunks(reader: &mut impl Reader, received: mpsc::Sender<io::Result<Bytes>>) {
    let mut buffer = BytesMut::new();
    while let Ok(place) = received.reserve().await {
        if buffer.capacity() < TLS_CHUNK_BYTES / 4 {
            buffer.reserve(TLS_CHUNK_BYTES);
        }
        match poll_fn(|cx| reader.poll_read(cx, &mut buffer)).await {
            Ok(0) => return,
            Ok(_) => place.send(Ok(buffer.split().freeze())),
            Err(error) => return place.send(Err(error)),
        }
    }
}

async fn write(mut writer: impl Writer, mut writes: mpsc::Receiver<Write>) {
    while let Some(write) = writes.recv().await {
        match write {
            Write::Bytes(slices, done) => _ = done.send(writer.write_all(slices).await),
            Write::Frames(payloads) => {
                let Ok(()) = writer.write_frames(payloads).await else { return };
            }
        }
    }
}

fn ended<E>(_: E) -> io::Error {
    io::ErrorKind::BrokenPipe.into()
}

impl Reader for PumpReader {
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        if self.chunk.is_empty() {
            self.chunk = ready!(self.chunks.poll_recv(cx)).transpose()?.unwrap_or_default();
        }
        let count = self.chunk.len().min(buffer.capacity() - buffer.len());
        buffer.extend_from_slice(&self.chunk[..count]);
        self.chunk.advance(count);
        if self.chunk.is_empty() {
            // The pump can use its buffer again.
            self.chunk = Bytes::new();
        }
        Poll::Ready(Ok(count))
    }

    async fn read_frame(&mut self, frames: &mut FrameBuffer, _: impl Fn()) -> Result<Bytes, String> {
        if let Some(switch) = self.switch.take() {
            let mut frames = std::mem::replace(frames, FrameBuffer::new(SizeOrder::Little, 0));
            frames.space().extend_from_slice(&std::mem::take(&mut self.chunk));
            let (payloads, received) = mpsc::channel(CHUNKS_AHEAD);
            let _ = switch.send(Switch { frames, unread: std::mem::replace(&mut self.chunks, received), payloads });
        }
        self.chunks.recv().await.ok_or("the connection was closed")?.map_err(|error| error.to_string())
    }

    /// Only a stream with TLS has a pump before the brokers' handshake, when callers ask this.
    fn is_encrypted(&self) -> bool {
        true
    }

    async fn handshake(&mut self) -> Handshake {
        if let Some(outcome) = self.handshake.take() {
            self.identity = outcome.await.map_err(ended)??;
        }
        Ok(self.identity.clone())
    }
}

impl Writer for PumpWriter {
    async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
        let (done, outcome) = oneshot::channel();
        self.writes.send(Write::Bytes(slices, done)).await.map_err(ended)?;
        outcome.await.map_err(ended)?
    }

    async fn write_frames(&mut self, payloads: Vec<Vec<Bytes>>) -> io::Result<()> {
        self.writes.send(Write::Frames(payloads)).await.map_err(ended)
    }
}
