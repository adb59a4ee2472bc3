//! The handshake with which two brokers authenticate each other.
//!
//! ```text
//! the broker that dials                                  the broker that is dialled
//! hello, proof that it knows the secret       ->
//!                                             <-         hello, verdict
//! proof over both hellos                      ->
//!                                             <-         verdict, proof over both hellos
//! ```
//!
//! In the handshake, each broker proves that it knows the cluster's secret. Both compute their proofs over fresh random values
//! from both sides, so an attacker can't replay them. The connecting broker goes first, so an attacker who connects learns
//! nothing that helps to guess the secret. Its first message also has a weaker proof, which could be replayed. That proof only
//! keeps other programs from counting against the limit of concurrent handshakes of brokers. Without a secret, the key of a SASL
//! login takes its place, or the broker checks certificates or IP addresses (`topology.rs`).
//!
//! During the handshake, the accepting broker sends its decision (the *verdict*) as one byte: 0 accepts the connection, and any
//! other value is a [`Refusal`].

use crate::frame::{FrameBuffer, SizeOrder};
use crate::hello::{Hello, decode_frame, encode_frame};
use crate::host::{Host, Reader, Writer};
use crate::limits::HELLO_BYTES_MAX;
use crate::secret::{Purpose, Secret};
use bytes::Bytes;
use core::future::poll_fn;
use ottla_core::ids::BrokerId;
use ottla_core::output::PeerClass;

/// The receiver in the hello of a broker that knows only an address.
pub(crate) const ANY_BROKER: BrokerId = BrokerId(-1);

/// Both halves of a stream, and the bytes that were read ahead.
pub(crate) struct Stream<H: Host> {
    pub(crate) reader: H::Reader,
    pub(crate) writer: H::Writer,
    pub(crate) frames: FrameBuffer,
}

/// The reason to refuse another broker.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Refusal {
    /// The two hellos contradict each other. Both sides log the reason.
    Hello = 1,
    /// The other broker does not know the secret.
    Secret = 2,
    /// The other broker is none of the cluster, and can't join.
    Unknown = 3,
    /// Another process has its id.
    Twin = 4,
}

/// The first message of a broker that dialled this one.
pub(crate) struct Opening {
    pub(crate) theirs: Hello,
    hello: Bytes,
    seal: Bytes,
    is_sealed: bool,
}

impl Refusal {
    /// The sentence in the log of the refused broker, about the other one.
    fn for_refused(code: u8) -> &'static str {
        match code {
            2 => "its cluster secret differs; set the same ottla.cluster.secret or ottla.cluster.secret.file on all brokers",
            3 => "it does not let this broker join; see its log",
            4 => {
                "another process with this node.id answers at this broker's address; give each broker its own \
                 node.id, or stop the other process"
            }
            _ => "it refuses this broker; see its log",
        }
    }
}

impl<H: Host> Stream<H> {
    pub(crate) fn new((reader, writer): (H::Reader, H::Writer)) -> Stream<H> {
        Stream { reader, writer, frames: FrameBuffer::new(SizeOrder::Little, HELLO_BYTES_MAX) }
    }

    pub(crate) async fn next_frame(&mut self) -> Result<Bytes, String> {
        next_frame(&mut self.reader, &mut self.frames, || ()).await
    }

    pub(crate) async fn write(&mut self, payloads: Vec<Bytes>) -> Result<(), String> {
        let frames = payloads.into_iter().flat_map(|payload| encode_frame(vec![payload])).collect();
        self.writer.write_all(frames).await.map_err(|error| error.to_string())
    }

    /// Begins the dialling side of the handshake. Returns the unproven hello of the other broker, and its bytes.
    pub(crate) async fn exchange_hellos(&mut self, ours: &Hello, secret: &Secret) -> Result<(Hello, Bytes), String> {
        let hello = ours.encode();
        self.write(vec![hello.clone(), proof(secret, Purpose::Hello, &[&hello])]).await?;
        let silent = |reason| format!("{reason} before it answered; see its log");
        let answer = self.next_frame().await.map_err(silent)?;
        Ok((Hello::decode(&answer)?, answer))
    }

    /// Completes the dialling side of the handshake.
    pub(crate) async fn prove(
        &mut self,
        ours: &Hello,
        (theirs, answer): (&Hello, &Bytes),
        secret: &Secret,
    ) -> Result<(), String> {
        let hello = ours.encode();
        theirs.check(ours)?;
        self.verdict().await?;
        self.write(vec![proof(secret, Purpose::Dialler, &[&hello, answer])]).await?;
        let last = self.verdict().await?;
        if !secret.is_proof(Purpose::Acceptor, &[&hello, answer], &last) {
            return Err("it does not know the cluster's secret".to_string());
        }
        Ok(())
    }

    /// Asks who listens at the other end. The answer proves nothing, and the other side closes the stream.
    pub(crate) async fn ask_identity(&mut self, from: BrokerId) -> Result<Hello, String> {
        self.write(vec![Hello::new(PeerClass::Control, from, ANY_BROKER, String::new()).encode(), Bytes::new()]).await?;
        Hello::decode(&self.next_frame().await.map_err(|reason| format!("{reason} before it answered; see its log"))?)
    }

    /// Whether the stream begins with Kafka's ApiVersions request. The size of a hello has its zeros at the other end.
    pub(crate) async fn is_kafka_client(&mut self) -> bool {
        while self.frames.space().len() < 6 && self.frames.space().iter().take(2).all(|byte| *byte == 0) {
            if !poll_fn(|cx| self.reader.poll_read(cx, self.frames.space())).await.is_ok_and(|bytes| bytes > 0) {
                return false;
            }
        }
        matches!(self.frames.space()[..], [0, 0, _, _, 0, 18, ..])
    }

    /// The bytes after a good verdict.
    async fn verdict(&mut self) -> Result<Bytes, String> {
        let verdict = self.next_frame().await?;
        match verdict.first() {
            Some(0) => Ok(verdict.slice(1..)),
            Some(code) => Err(Refusal::for_refused(*code).to_string()),
            None => Err("it gives no verdict".to_string()),
        }
    }

    /// Reads the first message of a broker that dialled this one. A broker of another version gets a hello, too, and logs the difference.
    pub(crate) async fn opening(&mut self, secret: &Secret, ours: impl FnOnce() -> Hello) -> Result<Opening, String> {
        let hello = self.next_frame().await?;
        let theirs = match Hello::decode(&hello) {
            Ok(theirs) => theirs,
            Err(reason) => {
                self.write(vec![ours().encode()]).await?;
                return Err(reason);
            }
        };
        let seal = self.next_frame().await?;
        let is_sealed = secret.is_proof(Purpose::Hello, &[&hello], &seal);
        Ok(Opening { theirs, hello, seal, is_sealed })
    }

    /// Answers a hello and checks the proof that follows.
    pub(crate) async fn answer(&mut self, opening: &Opening, ours: &Hello, secret: &Secret) -> Result<Bytes, String> {
        let answer = ours.encode();
        self.write(vec![answer.clone(), Bytes::from_static(&[0])]).await?;
        let proof = self.next_frame().await?;
        if !secret.is_proof(Purpose::Dialler, &[&opening.hello, &answer], &proof) {
            return Err("it repeats the hello of a broker and does not know the cluster's secret".to_string());
        }
        Ok(answer)
    }

    /// Accepts a broker.
    pub(crate) async fn welcome(&mut self, opening: &Opening, answer: &Bytes, secret: &Secret) -> Result<(), String> {
        let proof = secret.proof(Purpose::Acceptor, &[&opening.hello, answer]);
        self.write(vec![[&[0], &proof[..]].concat().into()]).await
    }

    /// Refuses a broker, after a hello if it has not received one.
    pub(crate) async fn refuse(&mut self, ours: Option<&Hello>, why: Refusal) -> Result<(), String> {
        let hello = ours.map(Hello::encode);
        self.write(hello.into_iter().chain([Bytes::from(vec![why as u8])]).collect()).await
    }
}

impl Opening {
    /// The one of these further keys with which the other broker has sealed its hello. The rest of the handshake uses that key.
    pub(crate) fn find_key<'a>(&mut self, keys: &'a [Secret]) -> Option<&'a Secret> {
        keys.iter().find(|key| key.is_proof(Purpose::Hello, &[&self.hello], &self.seal)).inspect(|_| self.is_sealed = true)
    }

    /// The reason to refuse the broker after its hello: as a code for the broker, as a sentence for the log.
    pub(crate) fn fault(&self, ours: &Hello) -> Option<(Refusal, String)> {
        if let Err(reason) = self.theirs.check(ours) {
            return Some((Refusal::Hello, reason));
        }
        (!self.is_sealed).then(|| (Refusal::Secret, "it does not know the cluster's secret".to_string()))
    }
}

fn proof(secret: &Secret, purpose: Purpose, parts: &[&[u8]]) -> Bytes {
    Bytes::copy_from_slice(&secret.proof(purpose, parts))
}

/// The payload of the next frame; a heartbeat is empty. Calls `heard` for each part, because a large frame takes long on a slow link.
///
/// # Errors
/// The stream has ended or is damaged, described in one sentence.
pub async fn next_frame<R: Reader + ?Sized>(reader: &mut R, frames: &mut FrameBuffer, heard: impl Fn()) -> Result<Bytes, String> {
    loop {
        if let Some(frame) = frames.next_frame().map_err(|size| {
            format!(
                "a frame of {} bytes is impossible between brokers; clients use the addresses in advertised.listeners",
                size.0
            )
        })? {
            return decode_frame(frame);
        }
        match poll_fn(|cx| reader.poll_read(cx, frames.space())).await {
            Ok(0) => return Err("the connection was closed".to_string()),
            Ok(_) => heard(),
            Err(error) => return Err(error.to_string()),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::host::Disk;
    use bytes::{Buf, BytesMut};
    use core::cell::{Cell, RefCell};
    use core::future::{Future, pending};
    use core::pin::pin;
    use core::task::{Context, Poll, Waker};
    use futures_util::FutureExt;
    use futures_util::future::join;
    use ottla_core::disk::DiskOp;
    use ottla_core::ids::BrokerId;
    use ottla_core::output::PeerClass;
    use ottla_core::time::{Instant, Now, WallTime};
    use std::io;
    use std::net::IpAddr;
    use std::rc::Rc;

    /// A slow link: a few bytes at a time.
    struct Slow(Bytes);

    impl Reader for Slow {
        fn poll_read(&mut self, _: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
            let part = self.0.split_to(self.0.remaining().min(10));
            buffer.extend_from_slice(&part);
            Poll::Ready(Ok(part.len()))
        }
    }

    /// One direction of a stream in memory.
    #[derive(Clone, Default)]
    pub(crate) struct Pipe(Rc<RefCell<BytesMut>>);

    impl Reader for Pipe {
        fn poll_read(&mut self, _: &mut Context<'_>, buffer: &mut BytesMut) -> Poll<io::Result<usize>> {
            let came = self.0.borrow_mut().split();
            buffer.extend_from_slice(&came);
            if came.is_empty() { Poll::Pending } else { Poll::Ready(Ok(came.len())) }
        }
    }

    impl Writer for Pipe {
        async fn write_all(&mut self, slices: Vec<Bytes>) -> io::Result<()> {
            slices.iter().for_each(|slice| self.0.borrow_mut().extend_from_slice(slice));
            Ok(())
        }
    }

    impl Disk for () {
        fn submit(&mut self, _: Vec<DiskOp>) {}
    }

    /// A world of nothing but streams.
    #[derive(Clone)]
    pub(crate) struct Streams;

    impl Host for Streams {
        type Listener = ();
        type Reader = Pipe;
        type Writer = Pipe;
        type Disk = ();

        fn now(&self) -> Now {
            Now { monotonic: Instant(0), wall: WallTime(0) }
        }
        fn sleep_until(&self, _: Instant) -> impl Future<Output = ()> + 'static {
            pending()
        }
        fn spawn(&self, _: impl Future<Output = ()> + 'static) {}
        fn work<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
            core::future::ready(work())
        }
        async fn listen(&self, _: &str) -> io::Result<()> {
            pending().await
        }
        async fn accept(&self, (): &mut ()) -> io::Result<(Pipe, Pipe, String)> {
            pending().await
        }
        async fn connect(&self, _: &str) -> io::Result<(Pipe, Pipe)> {
            // Broker 3 answers at every address.
            let (ours, mut theirs) = ends();
            theirs.write(vec![hello(3, 1).encode()]).await.map_err(io::Error::other)?;
            Ok((ours.reader, ours.writer))
        }
        async fn resolve(&self, _: &str) -> io::Result<Vec<IpAddr>> {
            pending().await
        }
    }

    impl Stream<Streams> {
        /// Runs the dialling side of the handshake.
        pub(crate) async fn greet(&mut self, ours: &Hello, secret: &Secret) -> Result<Hello, String> {
            let (theirs, answer) = self.exchange_hellos(ours, secret).await?;
            self.prove(ours, (&theirs, &answer), secret).await.map(|()| theirs)
        }
    }

    fn secret() -> Secret {
        Secret::new("the secret of this test").expect("long enough")
    }

    fn hello(from: i32, to: i32) -> Hello {
        Hello::new(PeerClass::Control, BrokerId(from), BrokerId(to), "cluster".to_string())
    }

    /// Both ends of a stream.
    pub(crate) fn ends() -> (Stream<Streams>, Stream<Streams>) {
        let (there, back) = (Pipe::default(), Pipe::default());
        (Stream::new((back.clone(), there.clone())), Stream::new((there, back)))
    }

    /// The results of both sides.
    pub(crate) fn together<A, B>(one: impl Future<Output = A>, other: impl Future<Output = B>) -> (A, B) {
        let mut both = pin!(join(one, other));
        for _ in 0..20 {
            if let Poll::Ready(said) = both.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return said;
            }
        }
        panic!("they wait for each other");
    }

    #[test]
    fn two_brokers_with_one_secret_accept_each_other() {
        let (mut dialler, mut acceptor) = ends();
        let (ours, secret) = (hello(2, 1), secret());
        let accepting = async {
            let opening = acceptor.opening(&secret, || hello(2, 1)).await?;
            let answer = acceptor.answer(&opening, &ours, &secret).await?;
            acceptor.welcome(&opening, &answer, &secret).await
        };
        assert_eq!(together(dialler.greet(&hello(1, 2), &secret), accepting), (Ok(hello(2, 1)), Ok(())));
    }

    #[test]
    fn a_process_at_the_address_of_a_broker_must_know_the_secret() {
        let (mut dialler, mut liar) = ends();
        let lying = async {
            liar.next_frame().await?;
            liar.next_frame().await?;
            liar.write(vec![hello(2, 1).encode(), Bytes::from_static(&[0])]).await?;
            let theirs = liar.next_frame().await?;
            // He has no proof but the one that he was just told.
            liar.write(vec![[&[0], &theirs[..]].concat().into()]).await
        };
        let (greeted, _) = together(dialler.greet(&hello(1, 2), &secret()), lying);
        assert_eq!(greeted, Err("it does not know the cluster's secret".to_string()));
    }

    #[test]
    fn a_stranger_who_replays_the_hello_of_a_broker_is_refused() {
        let (mut liar, mut acceptor) = ends();
        let (recorded, ours, secret) = (hello(1, 2).encode(), hello(2, 1), secret());
        let seal = proof(&secret, Purpose::Hello, &[&recorded]);
        let lying = liar.write(vec![recorded, seal.clone(), seal]);
        let accepting = async {
            let opening = acceptor.opening(&secret, || hello(2, 1)).await?;
            assert_eq!(opening.fault(&ours), None);
            acceptor.answer(&opening, &ours, &secret).await
        };
        let (_, answered) = together(lying, accepting);
        assert_eq!(answered, Err("it repeats the hello of a broker and does not know the cluster's secret".to_string()));
    }

    #[test]
    fn each_part_of_a_large_frame_counts_as_a_heartbeat() {
        let frame: Vec<Bytes> = encode_frame(vec![Bytes::from(vec![7; 992])]);
        let (mut reader, heard) = (Slow(frame.concat().into()), Cell::new(0));
        let mut frames = FrameBuffer::new(SizeOrder::Little, 10_000);
        let read = next_frame(&mut reader, &mut frames, || heard.set(heard.get() + 1)).now_or_never().expect("all is there");
        assert_eq!((read.expect("a frame").len(), heard.get()), (992, 100));
    }
}
