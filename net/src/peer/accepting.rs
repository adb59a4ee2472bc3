//! Accepts connections from other brokers, and passes their messages to the main loop.
//!
//! Kafka's Admin client may connect to the port between the brokers, too (KIP-919). That client can't authenticate with the
//! cluster's secret, so the broker accepts it only from the IP address of a broker.

use super::gateway::Entrance;
use super::route::{Greeted, NO_INTER_BROKER};
use super::{Link, Peers, Process, Standing, silence, within};
use crate::bell::yield_once;
use crate::frame::FrameBuffer;
use crate::handshake::{ANY_BROKER, Opening, Refusal, Stream};
use crate::hello::{Hello, encode_frame};
use crate::host::{Host, Reader, Writer};
use crate::limits::{HELLO_MS_MAX, PEER_PING_MS, PEER_RETRY_MS_MIN, PEER_UNREAD_BYTES_MAX};
use crate::secret::Secret;
use crate::topology::{PeerListener, Unproven};
use crate::visit::Visit;
use core::cell::Cell;
use core::future::{Future, poll_fn};
use core::pin::pin;
use core::task::Poll;
use futures_util::future::select;
use ottla_core::input::Input;
use ottla_core::limits::PEER_FRAME_BYTES_MAX;
use ottla_core::output::PeerClass;
use ottla_core::raft::is_only_metadata;
use ottla_core::time::Instant;
use slog::{info, warn};
use std::io::ErrorKind;
use std::rc::Rc;

const UNKNOWN_MACHINE: &str = "its address is not in controller.quorum.voters; correct that, or set ottla.cluster.secret on all \
     brokers; ottla.cluster.open=true lets a broker without a controller listener join from any machine";

/// Who has connected.
pub(super) enum Caller {
    Broker(Hello, Rc<Link>),
    Admin,
    /// The console of a broker.
    Console(Visit, Rc<Entrance>),
    /// A new broker that has only asked who listens here, or a broker that goes on to the inter-broker listener.
    Seeker,
}

pub(super) async fn accept<H: Host>(peers: Peers, host: H, mut listener: H::Listener, at: PeerListener) {
    loop {
        match host.accept(&mut listener).await {
            Ok((reader, writer, from)) => {
                host.spawn(receive_from(peers.clone(), host.clone(), Stream::new((reader, writer)), from, at));
                // A broker sends its hello before the next strangers can take its place.
                yield_once().await;
            }
            Err(error) => {
                warn!(peers.0.log, "the broker can't accept a connection from another broker"; "error" => %error);
                host.sleep_until(host.now().monotonic.plus_ms(PEER_RETRY_MS_MIN)).await;
            }
        }
    }
}

/// One accepted stream from hello to end.
async fn receive_from<H: Host>(peers: Peers, host: H, mut stream: Stream<H>, from: String, at: PeerListener) {
    let hello = within(&host, HELLO_MS_MAX, let_in(&peers, &host, &mut stream, &from, at)).await;
    let (hello, link) = match hello.unwrap_or_else(|| Err("it did not authenticate in time".to_string())) {
        Ok(Caller::Broker(hello, link)) => (hello, link),
        Ok(Caller::Seeker) => return,
        Ok(Caller::Console(visit, entrance)) => return entrance.serve(&host, visit, stream).await,
        Ok(Caller::Admin) => {
            if let Some((clients, listener)) = &*peers.0.admins.borrow() {
                clients.adopt(&host, *listener, (stream.reader, stream.writer), from, stream.frames.space());
            }
            return;
        }
        Err(reason) => {
            if let Some(left_out) = peers.0.complaints.next(host.now().monotonic, &reason) {
                let reason = if left_out > 0 { format!("{reason} ({left_out} more before)") } else { reason };
                warn!(peers.0.log, "refused a connection to the inter-broker port: {}", reason; "from" => from);
            }
            return;
        }
    };
    let greeted = Greeted { stream, theirs: hello, is_only_for_metadata: peers.0.topology.is_only_for_metadata(at) };
    if greeted.theirs.is_return {
        return link.returns.offer(greeted);
    }
    receive_all(&peers, &host, &link, greeted).await;
}

/// Receives the peer's frames and answers with heartbeats, until the connection ends.
pub(super) async fn receive_all<H: Host>(peers: &Peers, host: &H, link: &Link, greeted: Greeted<H>) {
    let Greeted { stream: Stream { reader, writer, mut frames }, theirs: hello, is_only_for_metadata } = greeted;
    let (reader, mut writer) = host.offload(reader, writer);
    frames.set_bytes_max(PEER_FRAME_BYTES_MAX);
    let incoming = link.incoming(hello.class);
    let generation = incoming.replace(Some(Process { boot: hello.boot, birth: hello.birth }));
    peers.met(hello.birth);
    let heard = Cell::new(host.now().monotonic);
    let receiving = receive(peers, host, (&hello, link, is_only_for_metadata), generation, reader, frames, &heard);
    let signs = async {
        loop {
            host.sleep_until(host.now().monotonic.plus_ms(PEER_PING_MS)).await;
            if writer.write_all(encode_frame(Vec::new())).await.is_err() {
                return;
            }
        }
    };
    select(pin!(receiving), select(pin!(signs), pin!(silence(host, &heard)))).await;
}

/// Accepts a stream only from a broker of this cluster. A refused broker receives the reason.
pub(super) async fn let_in<H: Host>(
    peers: &Peers,
    host: &H,
    stream: &mut Stream<H>,
    from: &str,
    at: PeerListener,
) -> Result<Caller, String> {
    let topology = &peers.0.topology;
    let (auth, mut identity) = (topology.auth(at)?, None);
    let addresses = peers.0.addresses.borrow().clone();
    let place = if addresses.has_now(host, from) { peers.0.neighbours.enter() } else { peers.0.strangers.enter() };
    let opening = place.hold(async {
        let expects_strangers = auth.has_proof() || auth.unproven == Unproven::Brokers || topology.is_only_for_metadata(at);
        if !expects_strangers && !addresses.has(host, from).await {
            return Err(UNKNOWN_MACHINE.to_string());
        }
        identity = stream.reader.handshake().await.map_err(|error| {
            peers.0.handshakes_failed.set(peers.0.handshakes_failed.get() + u64::from(error.kind() != ErrorKind::NotConnected));
            error.to_string()
        })?;
        if at == PeerListener::Controller && stream.is_kafka_client().await {
            let reason = "a Kafka client may use this port only from a broker's machine; others use advertised.listeners";
            return if addresses.has(host, from).await { Ok(None) } else { Err(reason.to_string()) };
        }
        if matches!(stream.frames.space()[..], [0x16, 3, 1..=4, ..]) {
            return Err("it speaks TLS, but this listener has none; give it the same protocol on all brokers".to_string());
        }
        stream.opening(&auth.key, || peers.hello(PeerClass::Control, peers.0.book.broker)).await.map(Some)
    });
    let Some(mut opening) = opening.await? else { return Ok(Caller::Admin) };
    let secret = opening.find_key(&auth.logins).unwrap_or(&auth.key);
    let theirs = &opening.theirs;
    let is_gateway = theirs.is_gateway && peers.0.entrance.borrow().is_some();
    let (has_secret, has_login) = (!secret.is_none(), !auth.logins.is_empty());
    let ours = Hello { has_secret, has_login, is_gateway, ..peers.hello(theirs.class, theirs.from) };
    let is_misplaced = at == PeerListener::Controller && ours.must_use_inter_broker(theirs);
    if theirs.to == ANY_BROKER || is_misplaced || theirs.is_gateway && topology.is_only_for_metadata(at) {
        stream.refuse(Some(&ours), Refusal::Unknown).await?;
        if theirs.to != ANY_BROKER && ours.inter_broker.is_empty() {
            return Err(NO_INTER_BROKER.to_string());
        }
        return Ok(Caller::Seeker);
    }
    if secret.is_none()
        && let Err(reason) = auth.check_certificate(theirs.from, identity.as_deref())
        && !place.hold(async { Ok(needs_no_proof(peers, host, auth.unproven, theirs, from).await) }).await?
    {
        stream.refuse(Some(&ours), Refusal::Unknown).await?;
        return Err(if auth.unproven >= Unproven::Neighbours { UNKNOWN_MACHINE.to_string() } else { reason });
    }
    if theirs.is_gateway {
        return place.hold(let_console_in(peers, stream, &opening, (&ours, secret))).await;
    }
    let known = peers.link(theirs.from);
    let unknown = || format!("broker {} is not in controller.quorum.voters and can't join", theirs.from.0);
    if known.is_none() && ![&theirs.address, &theirs.inter_broker].iter().any(|address| peers.has_room_for(theirs.from, address))
    {
        stream.refuse(Some(&ours), Refusal::Unknown).await?;
        if theirs.from == peers.0.book.broker {
            return Err(format!("it has the node.id of this broker, {}; give each broker its own node.id", theirs.from.0));
        }
        return Err(unknown());
    }
    if let Some((refusal, reason)) = opening.fault(&ours) {
        stream.refuse(Some(&ours), refusal).await?;
        return Err(auth.explain(reason));
    }
    known.iter().try_for_each(|link| link.check_role(topology, theirs))?;
    // The connection of a known broker is no stranger any more.
    let place = known.as_ref().map_or(place, |link| link.incoming(theirs.class).strangers.enter());
    let answer = place.hold(stream.answer(&opening, &ours, secret)).await?;
    if let Some(link) = &known
        && link.is_other_alive(host, theirs.boot).await
    {
        stream.refuse(None, Refusal::Twin).await?;
        return Err(format!("another process answers as broker {} at its address", theirs.from.0));
    }
    stream.welcome(&opening, &answer, secret).await?;
    let link = peers.meet_at(host, theirs.from, &theirs.address, &theirs.inter_broker).ok_or_else(unknown)?;
    if link.address.borrow().is_empty() {
        link.source.replace(from.to_owned());
        peers.list_addresses();
    }
    Ok(Caller::Broker(opening.theirs, link))
}

/// Whether the sender of a hello is among the nodes that a listener admits without a key or a certificate.
async fn needs_no_proof<H: Host>(peers: &Peers, host: &H, admitted: Unproven, theirs: &Hello, from: &str) -> bool {
    let (link, addresses) = (peers.link(theirs.from), peers.0.addresses.borrow().clone());
    let has_no_listener = theirs.address.is_empty() && link.as_ref().is_none_or(|link| link.address.borrow().is_empty());
    match admitted {
        Unproven::Nobody => false,
        // A node that starts learns the members only from the controller that it has found.
        Unproven::Members if link.is_none_or(|link| link.standing.get() == Standing::Guest && !peers.names(&link)) => false,
        Unproven::Brokers if has_no_listener && !theirs.is_gateway => true,
        Unproven::Members | Unproven::Neighbours | Unproven::Brokers => addresses.has(host, from).await,
    }
}

/// Accepts a gateway connection with the same proofs as a broker's other connections. It changes no link.
async fn let_console_in<H: Host>(
    peers: &Peers,
    stream: &mut Stream<H>,
    opening: &Opening,
    (ours, secret): (&Hello, &Secret),
) -> Result<Caller, String> {
    if let Some((refusal, reason)) = opening.fault(ours) {
        stream.refuse(Some(ours), refusal).await?;
        return Err(reason);
    }
    let entrance = peers.0.entrance.borrow().clone().ok_or("this broker has no gateway")?;
    let answer = stream.answer(opening, ours, secret).await?;
    stream.welcome(opening, &answer, secret).await?;
    Ok(Caller::Console(entrance.admit(stream).await?, entrance))
}

/// Hands frames to the node until the stream ends or a newer one of the same peer and class replaces it.
async fn receive<H: Host>(
    peers: &Peers,
    host: &H,
    (hello, link, is_only_for_metadata): (&Hello, &Link, bool),
    generation: u64,
    mut reader: H::Reader,
    mut frames: FrameBuffer,
    heard: &Cell<Instant>,
) {
    let incoming = link.incoming(hello.class);
    loop {
        let mut reading = pin!(reader.read_frame(&mut frames, || heard.set(host.now().monotonic)));
        let next = poll_fn(|cx| {
            incoming.bell.listen(cx);
            if incoming.generation.get() != generation {
                return Poll::Ready(None);
            }
            if link.unread.get() >= PEER_UNREAD_BYTES_MAX {
                // This broker is too slow; the peer is not silent.
                heard.set(host.now().monotonic);
                return Poll::Pending;
            }
            reading.as_mut().poll(cx).map(Some)
        });
        let frame = match next.await {
            None => return,
            Some(Ok(frame)) => frame,
            Some(Err(reason)) => {
                info!(peers.0.log, "broker {} disconnected", hello.from.0; "reason" => reason);
                return;
            }
        };
        heard.set(host.now().monotonic);
        if !frame.is_empty() && (!is_only_for_metadata || is_only_metadata(&frame)) {
            link.unread.set(link.unread.get() + frame.len());
            peers.0.inbox.send(Input::Peer { from: hello.from, frame });
        }
    }
}
