//! Tests that the limits of client connections hold, on one thread and across several threads.

use super::reader::{hand_over, note_bytes, shake_hands};
use super::*;
use crate::handshake::tests::Streams;
use crate::host::Reader;
use crate::inbox::Inbox;
use crate::limits::TLS_HANDSHAKE_MS_MAX;
use crate::limits::{CLOSED_BYTES_MAX, CONNECTIONS_MAX, READ_BYTES};
use bytes::{BufMut, BytesMut};
use core::future::pending;
use core::task::Context;
use futures_util::FutureExt;
use ottla_core::security::Identity;
use ottla_core::time::Now;
use slog::{Discard, o};
use std::io;
use std::sync::Arc;

const NOW: Instant = Instant(1_000_000);

const IDLE_MS_MAX: u64 = 600_000;

fn clients(connections_max: usize) -> Clients {
    limited(ClientLimits { connections_max, ..ClientLimits::default() })
}

fn limited(limits: ClientLimits) -> Clients {
    thread(limits, Neighbours::of(1).remove(0).0)
}

fn thread(limits: ClientLimits, neighbours: Neighbours) -> Clients {
    Clients::new(Setup { inbox: Inbox::new().0, limits, log: Logger::root(Discard, o!()), reception: Arc::default() }, neighbours)
}

fn enter(clients: &Clients) -> Option<Rc<Client>> {
    enter_from(clients, "10.0.0.1:5000")
}

fn enter_from(clients: &Clients, from: &str) -> Option<Rc<Client>> {
    clients.enter(from.to_string(), ListenerId::default(), NOW)
}

/// Sends a whole ApiVersions request.
fn ask(clients: &Clients, client: &Client) {
    client.connection.borrow_mut().space().put_slice(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff");
    assert!(matches!(hand_over(clients, client), Ok(None)));
}

#[test]
fn at_the_bound_the_oldest_stranger_makes_room_and_known_clients_stay() {
    let clients = clients(2);
    let known = enter(&clients).expect("room");
    ask(&clients, &known);
    let stranger = enter(&clients).expect("room");
    let other = enter(&clients).expect("the stranger goes");
    assert!(stranger.gone.get() && !known.gone.get());
    ask(&clients, &other);
    assert!(enter(&clients).is_none(), "nobody is a stranger");
    clients.leave(&known, "test");
    assert!(enter(&clients).is_none(), "its request is still in the inbox");
    clients.release(known.id);
    assert!(enter(&clients).is_some());
}

/// Two threads of one broker, and a function that lets the first one take its orders and counts them.
fn two_threads(limits: &ClientLimits) -> (Clients, Clients, impl FnMut() -> usize + use<>) {
    let mut places = Neighbours::of(2);
    let (neighbours, mut mailbox) = places.remove(0);
    let first = thread(limits.clone(), neighbours);
    let obedient = first.clone();
    let deliver = move || {
        let orders = mailbox.try_recv().unwrap_or_default();
        orders.into_iter().map(|order| obedient.obey(&Streams, order, NOW)).count()
    };
    (first, thread(limits.clone(), places.remove(0).0), deliver)
}

#[test]
fn the_bounds_of_connections_hold_across_threads() {
    let limits = ClientLimits { connections_max: 2, connections_per_address_max: 1, ..ClientLimits::default() };
    let (first, second, mut deliver) = two_threads(&limits);
    let stranger = enter_from(&first, "10.0.0.1:1").expect("room");
    assert!(enter_from(&second, "10.0.0.1:2").is_none(), "the address has its share");
    for from in ["10.0.0.2:1", "10.0.0.3:1"] {
        ask(&second, &enter_from(&second, from).expect("room, or a stranger's seat"));
    }
    assert_eq!((deliver(), stranger.gone.get()), (1, true));
    assert!(enter_from(&first, "10.0.0.4:1").is_none(), "the stranger's seat is not free a second time");
}

#[test]
fn a_thread_that_frees_the_queue_wakes_the_others() {
    let (first, second, mut deliver) = two_threads(&ClientLimits { queued_bytes_max: Some(10), ..ClientLimits::default() });
    let (waiting, asking) = (enter(&first).expect("room"), enter(&second).expect("room"));
    ask(&second, &asking);
    second.count(&asking);
    assert_eq!((first.reads(&waiting.connection.borrow()), deliver()), (false, 0));
    second.reply(asking.id, RequestNumber(0), None, NOW);
    assert_eq!((first.reads(&waiting.connection.borrow()), deliver()), (true, 1));
}

#[test]
fn an_address_has_its_share_and_leaves_others_theirs() {
    let clients = limited(ClientLimits { connections_per_address_max: 2, ..ClientLimits::default() });
    let first = enter_from(&clients, "10.0.0.1:1").expect("room");
    assert!(enter_from(&clients, "10.0.0.1:2").is_some());
    assert!(enter_from(&clients, "10.0.0.1:3").is_none());
    assert!(enter_from(&clients, "10.0.0.2:1").is_some() && enter_from(&clients, "::1:1").is_some());
    clients.leave(&first, "test");
    clients.release(first.id);
    assert!(enter_from(&clients, "10.0.0.1:3").is_some());
    assert!(enter_from(&clients, "10.0.0.1:4").is_none());
}

#[test]
fn when_the_queue_is_full_no_frame_begins_and_begun_ones_end() {
    let clients = limited(ClientLimits { queued_bytes_max: Some(10), ..ClientLimits::default() });
    let (one, other) = (enter(&clients).expect("room"), enter(&clients).expect("room"));
    let reads = |client: &Client| clients.reads(&client.connection.borrow());
    let feed = |client: &Client, bytes: &[u8]| {
        client.connection.borrow_mut().space().put_slice(bytes);
        assert!(matches!(hand_over(&clients, client), Ok(None)));
        clients.count(client);
    };
    assert!(reads(&one) && reads(&other));
    feed(&one, b"\0\0\0\x0a\0\x12");
    assert!(reads(&one) && !reads(&other), "the claim of one fills it");
    feed(&one, b"\0\0\0\0\0\x01\xff\xff");
    assert!(!reads(&one) && !reads(&other), "its request is in the core");
    assert_eq!(
        clients.wasted(&other, NOW.plus_ms(FRAME_MS_MAX + 1)),
        None,
        "a client from which the broker does not read is not late"
    );
    clients.reply(one.id, RequestNumber(0), None, NOW);
    assert!(reads(&one) && reads(&other));
    feed(&other, b"\0\0\0\x0a");
    clients.leave(&other, "test");
    assert_eq!(clients.0.queued_bytes.get(), 0);
    assert!(reads(&one));
}

#[test]
fn ten_thousand_silent_connections_keep_no_buffers() {
    let clients = clients(CONNECTIONS_MAX);
    let all: Vec<_> = (0..CONNECTIONS_MAX).map(|_| enter(&clients).expect("room")).collect();
    let held = || all.iter().map(|client| client.connection.borrow().buffer_bytes()).sum::<usize>();
    for client in &all {
        ask(&clients, client);
        client.connection.borrow_mut().space();
    }
    let all_wait = CONNECTIONS_MAX * READ_BYTES / 2;
    assert!(held() >= all_wait, "each waits for bytes with a buffer");
    clients.rest_silent(NOW.plus_ms(SWEEP_MS - 1));
    assert!(held() >= all_wait, "a client that just sent a request keeps its buffer");
    all[0].connection.borrow_mut().space().put_slice(b"\0\0");
    clients.rest_silent(NOW.plus_ms(SWEEP_MS));
    assert!((READ_BYTES / 2..2 * READ_BYTES).contains(&held()), "one is in the middle of a frame: {}", held());
    assert!(enter(&clients).is_none(), "at the bound the next one is closed: all others have sent a request");
}

#[test]
fn without_an_idle_limit_a_silent_client_stays_and_a_dripping_one_does_not() {
    let clients = limited(ClientLimits { idle_ms_max: None, ..ClientLimits::default() });
    let client = enter(&clients).expect("room");
    assert!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX + 1)).is_some());
    ask(&clients, &client);
    client.connection.borrow_mut().reply(RequestNumber(0), None);
    assert_eq!(clients.wasted(&client, NOW.plus_ms(1 << 40)), None);
}

#[test]
fn a_frame_may_be_slow_but_not_drip() {
    let clients = clients(2);
    let client = enter(&clients).expect("room");
    assert_eq!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX)), None);
    assert!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX + 1)).is_some(), "a first frame that never comes");
    ask(&clients, &client);
    assert_eq!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX + 1)), None);
    client.connection.borrow_mut().reply(RequestNumber(0), None);
    client.connection.borrow_mut().space().put_slice(b"\0\0\x10\0abc");
    assert!(matches!(hand_over(&clients, &client), Ok(None)));
    note_bytes(&client, 6400, NOW);
    assert_eq!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX + 100)), None);
    assert!(clients.wasted(&client, NOW.plus_ms(FRAME_MS_MAX + 101)).is_some());
}

#[test]
fn a_client_is_idle_only_without_open_requests() {
    let clients = clients(2);
    let client = enter(&clients).expect("room");
    ask(&clients, &client);
    assert_eq!(clients.wasted(&client, NOW.plus_ms(IDLE_MS_MAX + 1)), None, "a fetch may wait as long as it likes");
    client.connection.borrow_mut().reply(RequestNumber(0), None);
    assert_eq!(clients.wasted(&client, NOW.plus_ms(IDLE_MS_MAX)), None);
    assert!(clients.wasted(&client, NOW.plus_ms(IDLE_MS_MAX + 1)).is_some());
    client.write.set(Some(NOW));
    assert_eq!(clients.wasted(&client, NOW.plus_ms(WRITE_MS_MAX + 1)), Some("it does not read its replies"));
}

/// A TLS client that never answers.
struct Mute;

impl Reader for Mute {
    fn poll_read(&mut self, _: &mut Context<'_>, _: &mut BytesMut) -> Poll<io::Result<usize>> {
        Poll::Pending
    }
    async fn handshake(&mut self) -> io::Result<Option<Arc<Identity>>> {
        pending().await
    }
}

/// A world in which each sleep of at most so many milliseconds ends at once, and a longer one never.
#[derive(Clone)]
struct Hasty(u64);

impl Host for Hasty {
    type Listener = ();
    type Reader = Mute;
    type Writer = <Streams as Host>::Writer;
    type Disk = ();

    fn now(&self) -> Now {
        Streams.now()
    }
    fn sleep_until(&self, at: Instant) -> impl Future<Output = ()> + 'static {
        let ends = at <= self.now().monotonic.plus_ms(self.0);
        poll_fn(move |_| if ends { Poll::Ready(()) } else { Poll::Pending })
    }
    fn spawn(&self, _: impl Future<Output = ()> + 'static) {}
    fn work<T: Send + 'static>(&self, _: impl FnOnce() -> T + Send + 'static) -> impl Future<Output = T> + 'static {
        pending()
    }
    async fn listen(&self, _: &str) -> io::Result<()> {
        pending().await
    }
    async fn accept(&self, (): &mut ()) -> io::Result<(Mute, Self::Writer, String)> {
        pending().await
    }
    async fn connect(&self, _: &str) -> io::Result<(Mute, Self::Writer)> {
        pending().await
    }
    async fn resolve(&self, _: &str) -> io::Result<Vec<core::net::IpAddr>> {
        pending().await
    }
}

#[test]
fn handshakes_are_bounded_in_time_and_number() {
    let clients = clients(CONNECTIONS_MAX);
    let shake = |ms| {
        let (clients, client) = (clients.clone(), enter(&clients).expect("room"));
        Box::pin(async move { shake_hands(&clients, &Hasty(ms), &mut Mute, &client).await })
    };
    assert_eq!((shake(TLS_HANDSHAKE_MS_MAX - 1).now_or_never(), shake(TLS_HANDSHAKE_MS_MAX).now_or_never()), (None, Some(false)));
    let mut all: Vec<_> = (0..=TLS_HANDSHAKES_MAX).map(|_| shake(0)).collect();
    assert!(all.iter_mut().all(|handshake| handshake.now_or_never().is_none()));
    assert_eq!(((&mut all[0]).now_or_never(), (&mut all[1]).now_or_never()), (Some(false), None), "the oldest made room");
    assert_eq!(clients.metrics(NOW).handshakes_failed, 2);
}

#[test]
fn a_client_of_a_sasl_listener_is_a_stranger_until_it_has_logged_in() {
    use crate::connection::login_tests::{login, reception};
    let (limits, log) = (ClientLimits { connections_max: 2, ..ClientLimits::default() }, Logger::root(Discard, o!()));
    let setup = Setup { inbox: Inbox::new().0, limits, log, reception: reception(1) };
    let clients = Clients::new(setup, Neighbours::of(1).remove(0).0);
    let (member, stranger) = (enter(&clients).expect("room"), enter(&clients).expect("room"));
    member.connection.borrow_mut().space().put_slice(&login("PLAIN", "\0alice\0secret"));
    assert!(matches!(hand_over(&clients, &member), Ok(None)));
    clients.follow_login(&member, &mut member.connection.borrow_mut());
    ask(&clients, &stranger);
    let late = NOW.plus_ms(FRAME_MS_MAX + 1);
    assert_eq!((clients.wasted(&member, late), clients.wasted(&stranger, late)), (None, Some("its SASL login takes too long")));
    assert!(enter(&clients).is_some() && stranger.gone.get() && !member.gone.get());
}

#[test]
fn a_paused_client_is_neither_idle_nor_late() {
    use futures_util::FutureExt;
    let clients = clients(1);
    let client = enter(&clients).expect("room");
    clients.obey(&Streams, Order::Pause { connection: client.id, ms: 500 }, NOW);
    clients.obey(&Streams, Order::Pause { connection: client.id, ms: 100 }, NOW);
    assert_eq!(client.pause.get(), Some(NOW.plus_ms(500)), "a shorter pause does not end a longer one");
    let (ours, _theirs) = crate::handshake::tests::ends();
    client.connection.borrow_mut().space().put_slice(b"\0\0\0\x0a\0\x12\0\0\0\0\0\x01\xff\xff");
    let mut reading = pin!(read(clients.clone(), Streams, ours.reader, client.clone()));
    assert!(reading.as_mut().now_or_never().is_none() && client.connection.borrow().is_idle(), "its request waits");
    assert_eq!(clients.wasted(&client, NOW.plus_ms(IDLE_MS_MAX + 1)), None);
    clients.leave(&client, "test");
    assert!(reading.now_or_never().is_some(), "its task ends with the connection");
}

/// Notes that a task was woken.
#[derive(Default)]
struct Alarm(core::sync::atomic::AtomicBool);

impl std::task::Wake for Alarm {
    fn wake(self: Arc<Self>) {
        self.0.store(true, core::sync::atomic::Ordering::Relaxed);
    }
}

#[test]
fn a_closed_connection_fills_the_queue_until_the_node_has_taken_its_requests() {
    let (first, second, mut deliver) = two_threads(&ClientLimits { queued_bytes_max: Some(10), ..ClientLimits::default() });
    let (waiting, asking) = (enter(&first).expect("room"), enter(&second).expect("room"));
    let alarm = Arc::new(Alarm::default());
    waiting.reader.listen(&Context::from_waker(&alarm.clone().into()));
    ask(&second, &asking);
    second.count(&asking);
    second.leave(&asking, "test");
    assert_eq!((first.reads(&waiting.connection.borrow()), deliver()), (false, 0));
    second.release(asking.id);
    assert_eq!((first.reads(&waiting.connection.borrow()), deliver()), (true, 1));
    assert!(alarm.0.load(core::sync::atomic::Ordering::Relaxed), "the other thread's connection reads again");
}

#[test]
fn new_connections_wait_while_closed_ones_fill_the_inbox() {
    const BYTES: usize = 1024 * 1024;
    let clients = clients(CONNECTIONS_MAX);
    let send_and_close = |_| {
        let client = enter(&clients).expect("room");
        let head = [&u32::try_from(BYTES).expect("small").to_be_bytes()[..], b"\0\x12\0\0\0\0\0\x01\xff\xff"].concat();
        client.connection.borrow_mut().space().put_slice(&[head, vec![0; BYTES - 10]].concat());
        assert!(matches!(hand_over(&clients, &client), Ok(None)));
        clients.leave(&client, "test");
        client.id
    };
    let closed: Vec<_> = (0..CLOSED_BYTES_MAX / BYTES).map(send_and_close).collect();
    let is_admitted = || {
        let (ours, _) = crate::handshake::tests::ends();
        let stream = (ours.reader, ours.writer);
        admission::admit(&clients, &Streams, ListenerId::default(), stream, "10.0.0.1:1".into()).now_or_never().is_some()
    };
    assert!(!is_admitted() && enter(&clients).is_none());
    clients.release(closed[0]);
    assert!(is_admitted() && clients.metrics(NOW).connections == 1);
}

#[test]
fn strangers_that_push_each_other_out_do_not_fill_the_inbox() {
    let clients = clients(1);
    assert_eq!((0..2 * CONNECTIONS_MAX).map_while(|_| enter(&clients)).count(), CONNECTIONS_MAX + 1);
}

#[test]
fn a_tls_client_keeps_the_place_of_its_handshake_until_it_has_logged_in() {
    use crate::connection::login_tests::{login, reception};
    let (limits, log) = (ClientLimits::default(), Logger::root(Discard, o!()));
    let setup = Setup { inbox: Inbox::new().0, limits, log, reception: reception(1) };
    let clients = Clients::new(setup, Neighbours::of(1).remove(0).0);
    let connect = |bytes: &[u8]| {
        let (client, (mut ours, _)) = (enter(&clients).expect("room"), crate::handshake::tests::ends());
        assert_eq!(shake_hands(&clients, &Streams, &mut ours.reader, &client).now_or_never(), Some(true));
        client.connection.borrow_mut().space().put_slice(bytes);
        let mut reading = Box::pin(read(clients.clone(), Streams, ours.reader, client));
        assert!(reading.as_mut().now_or_never().is_none());
        reading
    };
    let member = connect(&login("PLAIN", "\0alice\0secret"));
    let strangers: Vec<_> = (0..=TLS_HANDSHAKES_MAX).map(|_| connect(&[])).collect();
    let ended: Vec<bool> = strangers.into_iter().map(|reading| reading.now_or_never().is_some()).collect();
    assert!(ended[0] && !ended[1..].contains(&true) && member.now_or_never().is_none());
}
