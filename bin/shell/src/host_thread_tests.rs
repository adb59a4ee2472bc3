//! Tests the connections between brokers whose sockets are on network threads.

use crate::host::TokioHost;
use crate::host_tests::{broker, frames, listener, run};
use crate::sockets::SocketReader;
use crate::threads::NetworkThreads;
use bytes::Bytes;
use ottla_core::ids::BrokerId;
use ottla_core::input::Input;
use ottla_core::output::PeerClass;
use ottla_net::frame::{FrameBuffer, SizeOrder};
use ottla_net::limits::PEER_PING_MS;
use ottla_net::{Host, Reader, encode_frame, next_frame};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

fn host_with_threads() -> TokioHost {
    TokioHost::new().with_link_threads(Some(NetworkThreads::start(2).expect("threads start")))
}

/// A socket, and the reader of its other end.
async fn stream() -> (TcpStream, SocketReader, FrameBuffer) {
    let host = host_with_threads();
    let (mut listener, port) = listener(&host).await;
    let socket = TcpStream::connect(("127.0.0.1", port)).await.expect("it listens");
    let (reader, writer, _) = host.accept(&mut listener).await.expect("a connection");
    (socket, host.offload(reader, writer).0, FrameBuffer::new(SizeOrder::Little, 1 << 20))
}

/// The bytes that this thread has read (`rchar`) or written (`wchar`) with system calls, as the kernel counts them.
pub(crate) fn thread_bytes(kind: &str) -> usize {
    let counts = std::fs::read_to_string("/proc/thread-self/io").expect("the kernel counts");
    counts.lines().find_map(|line| line.strip_prefix(kind)?.strip_prefix(": ")?.parse().ok()).expect("a number")
}

#[test]
fn the_deciding_thread_writes_frames_only_without_network_threads() {
    for (has_threads, megabytes) in [(false, 5), (true, 0)] {
        run(async {
            let host = if has_threads { host_with_threads() } else { TokioHost::new() };
            let ((first, first_port), (second, second_port)) = (listener(&host).await, listener(&host).await);
            let (sender, mut news) = broker(&host, "c", 1, first, &[(2, second_port)]);
            let (_receiver, mut inbox) = broker(&host, "c", 2, second, &[(1, first_port)]);
            while !matches!(news.next().await, Some(Input::PeerUp { .. })) {}
            let sent: Vec<Bytes> = (1..=100).map(|number| vec![number; 1000 * usize::from(number)].into()).collect();
            let before = thread_bytes("wchar");
            sent.iter().for_each(|frame| sender.send(BrokerId(2), PeerClass::Data, vec![frame.clone()]));
            assert!(frames(&mut inbox, sent.len()).await == sent);
            assert_eq!((thread_bytes("wchar") - before) / 1_000_000, megabytes);
        });
    }
}

#[test]
fn a_network_thread_splits_and_checks_all_frames_after_the_handshake() {
    run(async {
        let (mut socket, mut reader, mut buffer) = stream().await;
        let sent: Vec<Bytes> = (0..20).map(|number| vec![number; 1 + 9000 * usize::from(number)].into()).collect();
        let mut bytes = sent.iter().flat_map(|payload| encode_frame(vec![payload.clone()])).collect::<Vec<_>>().concat();
        *bytes.last_mut().expect("not empty") ^= 1;
        tokio::task::spawn_local(async move { socket.write_all(&bytes).await });
        let mut received = vec![next_frame(&mut reader, &mut buffer, || ()).await.expect("the handshake's frame")];
        let reason = loop {
            match reader.read_frame(&mut buffer, || ()).await {
                Ok(payload) => received.extend((!payload.is_empty()).then_some(payload)),
                Err(reason) => break reason,
            }
            assert_eq!(buffer.held_bytes(), 0, "this thread copies no bytes");
        };
        assert!(received == sent[..19]);
        assert_eq!(reason, "a frame's checksum is wrong");
    });
}

#[test]
fn a_frame_that_arrives_slowly_is_no_silence() {
    run(async {
        let (mut socket, mut reader, mut buffer) = stream().await;
        tokio::task::spawn_local(async move {
            for byte in encode_frame(vec![vec![7; 1000].into()]).concat() {
                socket.write_all(&[byte]).await.expect("it is open");
                tokio::time::sleep(Duration::from_millis(PEER_PING_MS / 5)).await;
            }
        });
        assert_eq!(reader.read_frame(&mut buffer, || ()).await, Ok(Bytes::new()));
    });
}
