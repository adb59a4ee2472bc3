//! Damages the messages that open a connection between two brokers, and passes them to the real code of both ends. The tests in
//! this folder and the fuzz target `hello` both call this module.

use super::script::messages;
use bytes::{Bytes, BytesMut};
use core::cell::RefCell;
use core::future::{Future, pending, ready};
use core::pin::{Pin, pin};
use core::task::{Context, Poll, Waker};
use ottla_core::disk::DiskOp;
use ottla_core::ids::{BrokerId, ClusterBirth};
use ottla_core::input::Input;
use ottla_core::time::{Instant, Now};
use ottla_net::{Disk, Host, Inbox, PeerBook, Peers, Reader, Secret, Writer, encode_frame};
use slog::{Discard, Logger, o};
use std::io;
use std::net::IpAddr;
use std::rc::Rc;

type Task = Pin<Box<dyn Future<Output = ()>>>;

/// A host in which no time passes. Each stream brings the same bytes, and all writes end up in one place.
#[derive(Clone, Default)]
struct Stage {
    heard: Bytes,
    said: Rc<RefCell<Vec<Vec<u8>>>>,
    tasks: Rc<RefCell<Vec<Task>>>,
}

struct Stream(Stage);

impl Reader for Stream {
    fn poll_read(&mut self, _: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
        let part = self.0.heard.split_to(self.0.heard.len().min(buffer.capacity() - buffer.len()).min(50));
        buffer.extend_from_slice(&part);
        if part.is_empty() { Poll::Pending } else { Poll::Ready(Ok(part.len())) }
    }
}

impl Writer for Stream {
    async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
        // The size and checksum of a frame have a slice of their own.
        self.0.said.borrow_mut().extend(slices.iter().filter(|slice| slice.len() != 8).map(|payload| payload.to_vec()));
        Ok(())
    }
}

impl Disk for Stream {
    fn submit(&mut self, _: Vec<DiskOp>) {}
}

impl Host for Stage {
    /// Whether a connection waits.
    type Listener = bool;
    type Reader = Stream;
    type Writer = Stream;
    type Disk = Stream;

    fn now(&self) -> Now {
        Now::default()
    }
    fn sleep_until(&self, _: Instant) -> impl Future<Output = ()> + 'static {
        pending()
    }
    fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.tasks.borrow_mut().push(Box::pin(task));
    }
    fn work<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
        ready(work())
    }
    async fn listen(&self, _: &str) -> io::Result<bool> {
        Ok(true)
    }
    async fn accept(&self, waits: &mut bool) -> io::Result<(Stream, Stream, String)> {
        if !std::mem::take(waits) {
            pending::<()>().await;
        }
        Ok((Stream(self.clone()), Stream(self.clone()), "10.0.0.1:1".to_string()))
    }
    async fn connect(&self, _: &str) -> io::Result<(Stream, Stream)> {
        Ok((Stream(self.clone()), Stream(self.clone())))
    }
    async fn resolve(&self, _: &str) -> io::Result<Vec<IpAddr>> {
        Ok(vec![IpAddr::from([10, 0, 0, 1])])
    }
}

/// Runs a broker that hears these bytes from the other one, both when it dials and when it accepts. Returns the messages that it sends.
fn run(own: i32, other: i32, heard: Vec<u8>) -> Vec<Vec<u8>> {
    let book = PeerBook {
        cluster_id: "cluster".to_string(),
        broker: BrokerId(own),
        boot: own.unsigned_abs().into(),
        birth: ClusterBirth(5),
        seed: [own.unsigned_abs().into(); 4],
        secret: Secret::new("correct horse battery").expect("long enough"),
        peers: vec![(BrokerId(other), "10.0.0.1:9093".to_string())],
        bootstrap: Vec::new(),
        address: "10.0.0.1:9093".to_string(),
    };
    let (stage, (inbox, mut inputs)) = (Stage { heard: heard.into(), ..Stage::default() }, Inbox::new());
    Peers::new(book, inbox, Logger::root(Discard, o!())).serve(&stage, Some(true));
    let mut context = Context::from_waker(Waker::noop());
    for _ in 0..4 {
        let mut tasks = stage.tasks.take();
        tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
        stage.tasks.borrow_mut().append(&mut tasks);
    }
    stage.tasks.take();
    while let Poll::Ready(Some(input)) = pin!(inputs.next()).poll(&mut context) {
        assert!(!matches!(input, Input::Peer { .. } | Input::PeerUp { .. }), "a stranger got in");
    }
    stage.said.take()
}

thread_local! {
    /// The hellos and first proofs of broker 2, as an eavesdropper has them, and verdicts.
    static GOOD: Vec<Vec<u8>> = [run(2, 1, Vec::new()), vec![vec![0], vec![0; 33], vec![3], Vec::new()]].concat();
}

/// Runs broker 1 against one stranger. The first byte says whether the stranger begins with the recorded hello and proof, and whether
/// its frames have sizes and checksums.
///
/// # Panics
/// The stranger got in.
pub fn converse(input: &[u8]) {
    let Some((start, script)) = input.split_first() else { return };
    let payloads: Vec<Vec<u8>> = GOOD.with(|good| {
        assert!(good.len() >= 6, "broker 2 has dialled");
        good.iter()
            .take(usize::from(start % 3))
            .cloned()
            .chain(messages(script, good).into_iter().map(|(_, payload)| payload))
            .collect()
    });
    let framed = |payload: Vec<u8>| if *start < 240 { encode_frame(vec![payload.into()]).concat() } else { payload };
    run(1, 2, payloads.into_iter().flat_map(framed).collect());
}
