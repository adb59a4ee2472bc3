//! Tests a SASL listener: the broker accepts only clients with a valid password, and connections that never log in can't
//! exhaust its memory.

use crate::broker::{Broker, free_port};
use crate::client::{Client, framed};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::limits::SASL_FRAME_BYTES_MAX;
use ottla_core::protocol::messages::metadata::MetadataRequest;
use ottla_core::protocol::messages::sasl_authenticate::{SaslAuthenticateRequest, SaslAuthenticateResponse};
use ottla_core::protocol::messages::sasl_handshake::SaslHandshakeRequest;
use ottla_core::security::sasl::ScramClient;
use ottla_core::security::{ScramCredential, ScramMechanism};
use std::io::Write;
use std::time::{Duration, Instant};

/// A broker whose address is that of its SASL listener. The tools wait for it on another one.
fn start(name: &str, settings: &str) -> Broker {
    let (open, guarded) = (free_port(), free_port());
    let properties = format!(
        "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{open},SASL_PLAINTEXT://127.0.0.1:{guarded}\n\
         sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256\nlistener.name.sasl_plaintext.plain.sasl.jaas.config=\
         org.apache.kafka.common.security.plain.PlainLoginModule required user_alice=\"hunter2\";\n{settings}"
    );
    let mut broker = Broker::start_with(name, open, ("broker.properties", &properties), &[]);
    broker.address = format!("127.0.0.1:{guarded}");
    broker
}

fn begin(broker: &Broker, mechanism: &str) -> Client {
    let mut client = Client::connect(broker);
    client.greet();
    assert_eq!(client.ask(&SaslHandshakeRequest { mechanism: mechanism.into() }, 1).error_code, 0);
    client
}

fn say(client: &mut Client, message: impl Into<Vec<u8>>) -> SaslAuthenticateResponse {
    client.ask(&SaslAuthenticateRequest { auth_bytes: message.into().into() }, 2)
}

fn is_served(client: &mut Client) -> bool {
    client.ask(&MetadataRequest::default(), 12).error_code == 0
}

#[test]
fn only_a_client_with_a_password_gets_in_and_the_logs_name_each_attempt() {
    let mechanism = ScramMechanism::Sha256;
    let credential = ScramCredential::new(mechanism, &mechanism.salted_password(b"pencil", b"salt", 4096), b"salt", 4096);
    let keys = [credential.salt, credential.stored_key, credential.server_key].map(|bytes| STANDARD.encode(bytes)).join(":");
    let audit = crate::broker::folder("sasl-audit").join("audit.log");
    let settings = format!("ottla.scram.first.users=bob:SCRAM-SHA-256:4096:{keys}\nottla.audit.log.file={}", audit.display());
    let broker = start("sasl", &settings);
    let (mut bob, scram) = (begin(&broker, mechanism.name()), ScramClient::new(mechanism, "bob", &[1; 24]));
    let (last, signature) = scram.final_message("pencil", &say(&mut bob, scram.first_message()).auth_bytes).expect("a challenge");
    assert_eq!((signature.check(&say(&mut bob, last).auth_bytes), is_served(&mut bob)), (Ok(()), true));
    let mut anonymous = Client::connect(&broker);
    anonymous.write(&framed(&MetadataRequest::default(), 12, 1));
    assert!(anonymous.is_closed());
    let (mut guesser, began) = (begin(&broker, "PLAIN"), Instant::now());
    assert_eq!(say(&mut guesser, "\0alice\0hunter3").error_code, 58);
    assert!(began.elapsed() >= Duration::from_millis(100) && guesser.is_closed());
    let logs = || (broker.log(), std::fs::read_to_string(&audit).unwrap_or_default());
    while !logs().0.contains("failed to log in: the password is wrong") || !logs().1.contains("failed login") {
        assert!(began.elapsed() < crate::client::PATIENCE, "{:?}", logs());
        std::thread::sleep(Duration::from_millis(20));
    }
    let (log, audit) = logs();
    assert!(audit.contains(r#""principal":"User:bob""#) && !(log + &audit).contains("hunter"), "{audit}");
    std::fs::remove_dir_all(crate::broker::folder("sasl-audit")).expect("the folder is there");
}

/// CVE-2022-34917. With fewer file handles than 10,000 connections need, the bound shrinks in proportion.
#[test]
fn ten_thousand_connections_without_a_login_take_less_than_64_megabytes() {
    let handles = rustix::process::getrlimit(rustix::process::Resource::Nofile).current.unwrap_or(u64::MAX);
    let count = usize::try_from(handles / 2).unwrap_or(usize::MAX).min(10_000);
    let broker = start("sasl-flood", "");
    let serves = || {
        let mut alice = begin(&broker, "PLAIN");
        assert!(say(&mut alice, "\0alice\0hunter2").error_code == 0 && is_served(&mut alice));
    };
    serves();
    let before = broker.memory_most();
    let attack = |number: usize| {
        let mut client = Client::connect(&broker);
        let claim = if number.is_multiple_of(100) { i32::MAX } else { i32::try_from(SASL_FRAME_BYTES_MAX).expect("small") };
        // The broker may have closed the connection already.
        let _ = client.0.write_all(&[&claim.to_be_bytes()[..], &vec![0; [1, 1000, 20_000][number % 3]]].concat());
        // A login in between keeps the queue of the listener short.
        if number.is_multiple_of(100) {
            serves();
        }
        client
    };
    let _all: Vec<Client> = (0..count).map(attack).collect();
    serves();
    let grown = broker.memory_most() - before;
    eprintln!("{count} connections took {grown} bytes");
    assert!(grown < 16_000_000 + count * 4800, "{count} connections took {grown} bytes");
}

#[test]
fn the_broker_accepts_connections_no_faster_than_its_rate() {
    let broker = Broker::start_set("connection-rate", "max.connection.creation.rate=20");
    let began = Instant::now();
    (0..30).for_each(|_| Client::connect(&broker).greet());
    assert!(began.elapsed() >= Duration::from_millis(450));
}

#[test]
fn a_session_ends_on_time() {
    let broker = start("sasl-expiry", "connections.max.reauth.ms=100");
    let mut alice = begin(&broker, "PLAIN");
    assert_eq!(say(&mut alice, "\0alice\0hunter2").error_code, 0);
    std::thread::sleep(Duration::from_millis(150));
    alice.write(&framed(&MetadataRequest::default(), 12, 1));
    assert!(std::io::Read::read(&mut alice.0, &mut [0]).is_ok_and(|bytes| bytes == 0), "the broker closes without an answer");
}
