//! Tests that a connection passes on no request until its client has logged in, and limits the client's memory until then.

use super::*;
use crate::limits::{CONNECTIONS_MAX, LOGIN_BYTES_OWN, LOGIN_POOL_BYTES_MAX, LOGIN_RETRY_MS_MAX};
use crate::{Reception, ReceptionSettings};
use ottla_core::limits::SASL_FRAME_BYTES_MAX;
use ottla_core::protocol::messages::api_versions::ApiVersionsRequest;
use ottla_core::protocol::messages::metadata::MetadataRequest;
use ottla_core::protocol::messages::sasl_authenticate::SaslAuthenticateRequest;
use ottla_core::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_core::protocol::{Request, encode_request};
use ottla_core::security::sasl::{Method, Offer, PlainUsers, Policy};
use ottla_core::security::{Proof, ScramMechanism};
use ottla_core::time::{Instant, Now};
use slog::{Discard, Logger, o};

/// Listener 0 has PLAIN with the user alice, and SCRAM-SHA-256.
pub(crate) fn reception(seed: u64) -> Arc<Reception> {
    let methods = [Method::Plain(PlainUsers::new([("alice", "secret")])), Method::Scram(ScramMechanism::Sha256)];
    let offers = methods.map(|method| Offer { method, session_ms_max: Some(5000) }).into();
    let policy = Arc::new(Policy { listener: "A".into(), offers, frame_bytes_max: 512 * 1024, failure_delay_ms: 100 });
    let settings = ReceptionSettings { policies: [(ListenerId(0), policy)].into(), ..ReceptionSettings::default() };
    Arc::new(Reception::new(settings, [seed; 4], Logger::root(Discard, o!()), Logger::root(Discard, o!())))
}

fn framed<R: Request>(request: &R, version: i16) -> Vec<u8> {
    let frame = encode_request(request, version, 7, "test").concat();
    [&u32::try_from(frame.len()).expect("small").to_be_bytes()[..], &frame].concat()
}

/// A handshake and the first message.
pub(crate) fn login(mechanism: &str, message: &str) -> Vec<u8> {
    let authenticate = SaslAuthenticateRequest { auth_bytes: message.to_string().into() };
    [framed(&SaslHandshakeRequest { mechanism: mechanism.into() }, 1), framed(&authenticate, 1)].concat()
}

fn stranger(reception: &Arc<Reception>) -> Connection {
    let mut connection = Connection::default();
    connection.identify(Arc::new(Identity::user("certificate", Proof::Certificate)));
    connection.require_login(reception, Instant(0));
    connection
}

/// Reads the bytes as a connection's task does. Returns the requests for the core, each with its number and principal.
fn feed(connection: &mut Connection, ms: u64, mut bytes: &[u8]) -> Result<Vec<(u64, String)>, ConnectionFault> {
    connection.tell_time(Now { monotonic: Instant(0).plus_ms(ms), ..Now::default() });
    let mut requests = Vec::new();
    loop {
        while let Some((number, request)) = connection.next_request()? {
            requests.push((number.0, Identity::principal_of(request.identity.as_deref()).to_string()));
        }
        if !connection.wants_bytes() {
            return Ok(requests);
        }
        let space = connection.space();
        let (read, rest) = bytes.split_at(bytes.len().min(space.capacity() - space.len()));
        if read.is_empty() {
            return Ok(requests);
        }
        space.extend_from_slice(read);
        bytes = rest;
    }
}

fn written_frames(connection: &mut Connection) -> Vec<BytesMut> {
    let mut frames = FrameBuffer::new(SizeOrder::Big, usize::MAX);
    frames.space().extend_from_slice(&connection.take_writes().concat());
    std::iter::from_fn(|| frames.next_frame().expect("the sizes are right")).collect()
}

#[test]
fn logins_take_no_request_numbers_and_their_answers_keep_their_places() {
    let mut connection = stranger(&reception(1));
    let (plain, metadata) = (login("PLAIN", "\0alice\0secret"), framed(&MetadataRequest::default(), 1));
    let all = [&framed(&ApiVersionsRequest::default(), 0)[..], &plain, &metadata, &plain, &metadata].concat();
    assert_eq!(feed(&mut connection, 0, &all).map(|requests| requests.len()), Ok(1));
    assert!(connection.is_stranger() && !connection.has_writes());
    for number in 0..2 {
        connection.reply(RequestNumber(number), Some(vec![Bytes::from_static(b"core")]));
        assert_eq!(feed(&mut connection, 0, &[]), Ok(vec![(number + 1, "User:alice".to_string())]));
        let writes = written_frames(&mut connection);
        assert!(writes.len() == 3 && writes[0] == b"core"[..], "{writes:?}");
    }
    assert_eq!(feed(&mut connection, 5000, &metadata), Ok(Vec::new()));
    connection.reply(RequestNumber(2), None);
    assert_eq!(feed(&mut connection, 5000, &[]), Err(ConnectionFault::Login("its SASL session has expired")));
}

#[test]
fn a_failed_login_gets_its_answer_after_the_delay_and_nothing_more() {
    let reception = reception(1);
    let mut connection = stranger(&reception);
    let both = [login("PLAIN", "\0alice\0guess"), login("PLAIN", "\0alice\0secret")].concat();
    assert_eq!((feed(&mut connection, 0, &both), connection.take_writes().len()), (Ok(Vec::new()), 1));
    assert_eq!(connection.wait(), Ok(Some(Instant(0).plus_ms(100))));
    assert!(feed(&mut connection, 99, &[]).is_ok() && !connection.has_writes() && !connection.wants_bytes());
    assert!(feed(&mut connection, 100, &[]).is_ok() && connection.take_writes().len() == 1);
    assert_eq!((connection.finished(), reception.counts()), (Some("its login has failed"), (0, 1)));
}

#[test]
fn scram_waits_for_a_starting_broker_and_all_brokers_invent_the_same_salt() {
    let challenge = |seed, decoy_key| {
        let reception = reception(seed);
        let (mut connection, mut ms) = (stranger(&reception), 0);
        feed(&mut connection, 0, &login("SCRAM-SHA-256", "n,,n=eve,r=abc")).expect("legal");
        for _ in 0..10 {
            let wake_ms = connection.wait().expect("small").expect("it waits").0 / 1000;
            assert!(wake_ms > ms && wake_ms <= ms + LOGIN_RETRY_MS_MAX);
            ms = wake_ms;
            feed(&mut connection, ms, &[]).expect("legal");
        }
        reception.learn_logins(Arc::new(ottla_core::security::Logins { decoy_key, ..Default::default() }));
        feed(&mut connection, ms + LOGIN_RETRY_MS_MAX, &[]).expect("legal");
        let text = String::from_utf8_lossy(&written_frames(&mut connection)[1]).into_owned();
        text.split_once(",s=").map(|(nonce, salt)| (nonce.to_string(), salt.to_string())).expect("a challenge")
    };
    let (one, other) = (challenge(1, Some([7; 32])), challenge(2, Some([7; 32])));
    assert!(one.0 != other.0 && one.1 == other.1);
    assert_ne!(challenge(1, None).1, challenge(2, None).1, "a stranger can't compute it before the cluster has a key");
}

/// CVE-2022-34917.
#[test]
fn ten_thousand_strangers_hold_little_memory_and_keep_nobody_out() {
    let reception = reception(1);
    let claim = |bytes: usize| u32::try_from(bytes).expect("it fits").to_be_bytes();
    for bytes in [SASL_FRAME_BYTES_MAX + 1, (1 << 31) - 1] {
        assert!(matches!(feed(&mut stranger(&reception), 0, &claim(bytes)), Err(ConnectionFault::Size(_))));
    }
    let dripping = |number: usize| {
        let mut connection = stranger(&reception);
        let sent = [&claim(SASL_FRAME_BYTES_MAX)[..], &vec![0; [1, LOGIN_BYTES_OWN - 4, 60_000, 2000][number % 4]]].concat();
        feed(&mut connection, 0, &sent).expect("legal");
        assert!(connection.wait().is_ok() || number % 4 > 1 && connection.finished().is_some());
        assert_eq!(connection.request_bytes(), 0, "it takes nothing of queued.max.request.bytes");
        connection
    };
    let all: Vec<Connection> = (0..CONNECTIONS_MAX).map(dripping).collect();
    let held: usize = all.iter().map(Connection::buffer_bytes).sum();
    assert!((LOGIN_POOL_BYTES_MAX..LOGIN_POOL_BYTES_MAX + CONNECTIONS_MAX * LOGIN_BYTES_OWN).contains(&held), "{held}");
    let mut honest = stranger(&reception);
    feed(&mut honest, 0, &login("PLAIN", &format!("\0alice\0{}", "x".repeat(30_000)))).expect("legal");
    assert_eq!(
        (honest.wait().is_ok(), reception.counts()),
        (true, (0, 1)),
        "the broker checks a large message that comes at once"
    );
    drop((all, honest));
    assert!(reception.share_pool(0, LOGIN_POOL_BYTES_MAX), "the pool is whole again");
}

#[test]
fn two_connections_of_a_broker_get_different_nonces() {
    let reception = reception(1);
    reception.learn_logins(Arc::default());
    let challenge = || {
        let mut connection = stranger(&reception);
        feed(&mut connection, 0, &login("SCRAM-SHA-256", "n,,n=eve,r=abc")).expect("legal");
        connection.take_writes().concat()
    };
    assert_ne!(challenge(), challenge(), "otherwise a stranger could replay a recorded login");
}
