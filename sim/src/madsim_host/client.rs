//! Carries the bytes of one client connection over a TCP stream of madsim.

use super::io::halves;
use super::{CLIENT_PORT, Notice, ip};
use bytes::{Bytes, BytesMut};
use futures_channel::mpsc::{UnboundedReceiver, UnboundedSender};
use futures_util::StreamExt;
use futures_util::future::select;
use madsim::net::TcpStream;
use ottla_core::ids::ConnectionId;
use std::net::SocketAddr;
use std::pin::pin;
use tokio::io::AsyncReadExt;

const READ_BYTES: usize = 4096;

/// Runs until one end closes the connection.
pub(super) async fn converse(
    node: usize,
    connection: ConnectionId,
    mut requests: UnboundedReceiver<Bytes>,
    notices: UnboundedSender<Notice>,
) {
    let tell = |notice| drop(notices.unbounded_send(notice));
    let Ok(stream) = TcpStream::connect(SocketAddr::new(ip(node), CLIENT_PORT)).await else {
        return tell(Notice::HungUp { connection });
    };
    tell(Notice::Connected { node, connection });
    let (mut reader, mut socket) = halves(stream);
    let writing = async {
        while let Some(first) = requests.next().await {
            let all: Vec<Bytes> = std::iter::successors(Some(first), |_| requests.try_recv().ok()).collect();
            // After an error, the broker's last answers may still be on their way.
            drop(socket.send(&all).await);
        }
    };
    let reading = async {
        let mut buffer = BytesMut::with_capacity(READ_BYTES);
        while reader.read_buf(&mut buffer).await.is_ok_and(|count| count > 0) {
            tell(Notice::Answered { connection, bytes: Bytes::copy_from_slice(&buffer) });
            buffer.clear();
        }
        tell(Notice::HungUp { connection });
    };
    select(pin!(writing), pin!(reading)).await;
}
