//! [`PumpReader`] and [`PumpWriter`]: a TLS connection between brokers. The thread of the broker's main loop reads and writes it,
//! and a network thread encrypts it.
//!
//! A task on the network thread, the *pump*, owns the socket. It reads at most [`CHUNKS_AHEAD`] chunks ahead of the main loop,
//! and does one write at a time. The task ends when both the [`PumpReader`] and the [`PumpWriter`] are dropped.

use super::stream::{TlsReader, TlsWriter};
use crate::threads::NetworkThreads;
use bytes::{Buf, Bytes, BytesMut};
use core::task::{Context, Poll, ready};
use futures_util::future::{join, select};
use ottla_core::security::Identity;
use ottla_net::limits::TLS_CHUNK_BYTES;
use ottla_net::{Reader, Writer};
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};

/// Chunks that wait for the deciding thread.
const CHUNKS_AHEAD: usize = 4;

type Handshake = io::Result<Option<Arc<Identity>>>;
type Write = (Vec<Bytes>, oneshot::Sender<io::Result<()>>);

/// The reading half.
pub struct PumpReader {
    /// `None` once the handshake has ended.
    handshake: Option<oneshot::Receiver<Handshake>>,
    identity: Option<Arc<Identity>>,
    chunks: mpsc::Receiver<io::Result<Bytes>>,
    chunk: Bytes,
    _alive: Rc<oneshot::Sender<()>>,
}

/// The writing half.
pub struct PumpWriter {
    writes: mpsc::Sender<Write>,
    _alive: Rc<oneshot::Sender<()>>,
}

/// Opens a stream with `open` on one of the threads, and runs its handshake there.
pub fn start(
    threads: &NetworkThreads,
    open: impl AsyncFnOnce() -> io::Result<(TlsReader, TlsWriter)> + Send + 'static,
) -> (PumpReader, PumpWriter) {
    let ((alive, dropped), (outcome, handshake)) = (oneshot::channel(), oneshot::channel());
    let ((received, chunks), (writes, to_write)) = (mpsc::channel(CHUNKS_AHEAD), mpsc::channel(1));
    threads.spawn(threads.next(), async move || {
        let pump = async {
            let opened = async {
                let (mut reader, writer) = open().await?;
                Ok((reader.handshake().await?, reader, writer))
            };
            match opened.await {
                Ok((identity, reader, writer)) => {
                    let _ = outcome.send(Ok(identity));
                    join(read(reader, received), write(writer, to_write)).await;
                }
                Err(error) => _ = outcome.send(Err(error)),
            }
        };
        select(dropped, pin!(pump)).await;
    });
    let alive = Rc::new(alive);
    let reader = PumpReader { handshake: Some(handshake), identity: None, chunks, chunk: Bytes::new(), _alive: alive.clone() };
    (reader, PumpWriter { writes, _alive: alive })
}

async fn read(mut reader: TlsReader, received: mpsc::Sender<io::Result<Bytes>>) {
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

async fn write(mut writer: TlsWriter, mut writes: mpsc::Receiver<Write>) {
    while let Some((slices, done)) = writes.recv().await {
        let _ = done.send(writer.write_all(slices).await);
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
        self.writes.send((slices, done)).await.map_err(ended)?;
        outcome.await.map_err(ended)?
    }
}
