//! Sends hostile frames to all ports of running brokers, before and after a login. `secure_attacks.py` starts this program.
//!
//! This program reads the brokers' ports and the valid messages to mutate from standard input, and prints counts of its attacks,
//! both as JSON. After each hostile frame, a thread waits up to 100 ms for the broker to answer or close the connection. So every
//! counted frame has reached an open connection. The program is in Rust because most frames need a new TLS handshake, for which
//! Python is too slow.

use bytes::Bytes;
use ottla_core::random::Random;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Most of the threads wait: a broker delays its answer to a failed login, and never answers half a frame.
const THREADS: u64 = 24;
const MOMENT: Duration = Duration::from_millis(100);
/// Patience of a handshake and of a good login.
const PATIENCE: Duration = Duration::from_secs(10);
const EXTREMES: [&[u8]; 7] =
    [b"\x7f\xff\xff\xff", b"\xff\xff\xff\xff", b"\x80\0\0\0", b"\0\0\0\0", b"\x7f\xff", b"\xff\xff\xff\xff\x0f", &[0xff; 10]];

/// One connection's attack on a broker.
type Way = fn(&mut Attacker<'_>, &Value) -> io::Result<()>;

/// The attacks with their weights.
const WAYS: [(&str, u64, Way); 9] = [
    ("after_login", 6, after_login),
    ("decodable", 1, decodable),
    ("before_login", 2, before_login),
    ("sasl_messages", 2, sasl_messages),
    ("tls_garbage", 3, tls_garbage),
    ("tls_records", 1, tls_records),
    ("no_certificate", 1, no_certificate),
    ("controller", 2, controller),
    ("http", 2, http),
];

type Tls = StreamOwned<ClientConnection, TcpStream>;

/// One thread.
struct Attacker<'a> {
    plan: &'a Value,
    tls: Arc<ClientConfig>,
    dice: Random,
    way: &'static str,
    counts: BTreeMap<String, u64>,
    /// The frames of all threads.
    sent: &'a AtomicU64,
}

fn main() {
    let plan: Value = serde_json::from_reader(io::stdin().lock()).expect("the plan is JSON");
    let mut authorities = RootCertStore::empty();
    let authority = CertificateDer::from_pem_file(plan["authority"].as_str().expect("the plan names a CA"));
    authorities.add(authority.expect("the CA's file is PEM")).expect("the CA is usable");
    #[expect(deprecated, reason = "the broker uses the same provider")]
    let tls = Arc::new(ClientConfig::builder().with_root_certificates(authorities).with_no_client_auth());
    let sent = AtomicU64::new(0);
    let mut counts = BTreeMap::<String, u64>::new();
    std::thread::scope(|scope| {
        let start = |number| {
            let dice = Random::stream(number_of(&plan["seed"]), number);
            let attacker = Attacker { plan: &plan, tls: tls.clone(), dice, way: "", counts: BTreeMap::new(), sent: &sent };
            scope.spawn(|| attacker.run())
        };
        for thread in (0..THREADS).map(start).collect::<Vec<_>>() {
            for (name, count) in thread.join().expect("an attacker does not panic") {
                *counts.entry(name).or_default() += count;
            }
        }
    });
    println!("{}", json!({"frames": sent.into_inner(), "counts": counts}));
}

impl Attacker<'_> {
    fn run(mut self) -> BTreeMap<String, u64> {
        let ways: Vec<_> = WAYS.iter().flat_map(|way| (0..way.1).map(move |_| way)).collect();
        let (plan, mut failures) = (self.plan, 0);
        // If a broker has stopped, the connections fail, and the lane finds the reason.
        while self.sent.load(Ordering::Relaxed) < number_of(&plan["frames"]) && failures < 20 {
            let (name, _, way) = **self.one_of(&ways);
            self.way = name;
            let broker = self.element(&plan["brokers"]);
            failures = if way(&mut self, broker).is_ok() { 0 } else { failures + 1 };
            if failures > 0 {
                self.count(" unprepared");
            }
        }
        self.counts
    }

    fn count(&mut self, outcome: &str) {
        *self.counts.entry(format!("{}{outcome}", self.way)).or_default() += 1;
    }

    fn below(&mut self, bound: usize) -> usize {
        self.dice.below(bound as u64) as usize
    }

    fn one_of<'a, T>(&mut self, choices: &'a [T]) -> &'a T {
        &choices[self.below(choices.len())]
    }

    fn element<'a>(&mut self, list: &'a Value) -> &'a Value {
        self.one_of(list.as_array().expect("the plan has a list here"))
    }

    fn garbage(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.dice.bits() as u8).collect()
    }

    fn mutated(&mut self, mut data: Vec<u8>) -> Vec<u8> {
        let at = self.below(data.len() + 1);
        let (removed, added) = match self.below(20) {
            0..14 => (1, self.garbage(1)),
            14..18 => {
                let extreme = self.one_of(&EXTREMES);
                (extreme.len(), extreme.to_vec())
            }
            18 => (data.len(), Vec::new()),
            _ => {
                let length = 1 + self.below(200);
                (0, self.garbage(length))
            }
        };
        data.splice(at..data.len().min(at + removed), added);
        data
    }

    fn kafka_frame(&mut self) -> Vec<u8> {
        if self.dice.chance(1, 50) {
            let size: i32 = *self.one_of(&[-1, 0, 500_000, 100 << 20, i32::MAX]);
            return [&size.to_be_bytes()[..], &[0; 100]].concat();
        }
        let request = bytes_of(self.element(&self.plan["requests"]));
        sized(&self.mutated(request))
    }

    fn client(&self) -> ClientConnection {
        ClientConnection::new(self.tls.clone(), ServerName::from(Ipv4Addr::LOCALHOST)).expect("the defaults of rustls are valid")
    }

    fn encrypted(&self, port: &Value) -> io::Result<Tls> {
        let mut stream = StreamOwned::new(self.client(), dial(port)?);
        stream.conn.complete_io(&mut stream.sock)?;
        Ok(stream)
    }

    /// Returns whether the broker answered.
    fn send<S: Read + Write>(&mut self, stream: &mut S, data: &[u8], receive: fn(&mut S) -> io::Result<Vec<u8>>) -> bool {
        self.sent.fetch_add(1, Ordering::Relaxed);
        self.count("");
        let is_answered = stream.write_all(data).and_then(|()| receive(stream)).is_ok();
        if is_answered {
            self.count(" answered");
        }
        is_answered
    }

    fn send_encrypted(&mut self, stream: &mut Tls, data: &[u8], receive: fn(&mut Tls) -> io::Result<Vec<u8>>) -> bool {
        stream.sock.set_read_timeout(Some(MOMENT)).is_ok() && self.send(stream, data, receive)
    }

    fn send_plain(&mut self, stream: &mut TcpStream, data: &[u8]) -> bool {
        stream.set_read_timeout(Some(MOMENT)).is_ok() && self.send(stream, data, first_byte)
    }
}

fn after_login(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    logged_in(attacker, broker, |_| true)
}

/// A frame that the decoder rejects ends its connection. These frames pass the decoder, and reach the ACLs and the handlers.
fn decodable(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    logged_in(attacker, broker, |frame| ottla_core::api::decode(frame[4..].into()).is_ok())
}

fn logged_in(attacker: &mut Attacker<'_>, broker: &Value, is_wanted: fn(&[u8]) -> bool) -> io::Result<()> {
    let mut stream = attacker.encrypted(&broker["clients"])?;
    for step in attacker.plan["login"].as_array().expect("a login is a list of requests") {
        ask(&mut stream, step)?;
    }
    for _ in 0..200 {
        let frame = attacker.kafka_frame();
        if is_wanted(&frame) && !attacker.send_encrypted(&mut stream, &frame, response) {
            break;
        }
    }
    Ok(())
}

fn before_login(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let (mut stream, frame) = (attacker.encrypted(&broker["clients"])?, attacker.kafka_frame());
    attacker.send_encrypted(&mut stream, &frame, response);
    Ok(())
}

fn sasl_messages(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let (mut stream, exchange) = (attacker.encrypted(&broker["clients"])?, attacker.element(&attacker.plan["exchanges"]));
    if attacker.dice.chance(1, 5) {
        let handshake = sized(&attacker.mutated(bytes_of(&exchange["handshake"])));
        attacker.send_encrypted(&mut stream, &handshake, response);
        return Ok(());
    }
    ask(&mut stream, &exchange["handshake"])?;
    for message in exchange["messages"].as_array().expect("an exchange has messages") {
        let mut frame = sized(&attacker.mutated(bytes_of(message)));
        // After version 0 of the handshake, the messages have no Kafka header.
        if !exchange["header"].is_null() {
            frame = sized(&[bytes_of(&exchange["header"]), frame].concat());
        }
        if !attacker.send_encrypted(&mut stream, &frame, response) {
            break;
        }
    }
    Ok(())
}

fn tls_garbage(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let data = match attacker.below(5) {
        0 => attacker.garbage(300),
        1 => attacker.kafka_frame(),
        _ => {
            let mut hello = Vec::new();
            attacker.client().write_tls(&mut hello)?;
            attacker.mutated(hello)
        }
    };
    let mut socket = dial(attacker.element(&broker["ports"]))?;
    attacker.send_plain(&mut socket, &data);
    Ok(())
}

/// Forges a record after a good handshake.
fn tls_records(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let port = attacker.element(&broker["ports"]);
    let mut socket = attacker.encrypted(port)?.sock;
    let record = [&b"\x17\x03\x03\x00\x40"[..], &attacker.garbage(64)].concat();
    let record = attacker.mutated(record);
    attacker.send_plain(&mut socket, &record);
    Ok(())
}

fn no_certificate(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let mut stream = attacker.encrypted(&broker["mutual"])?;
    attacker.send_encrypted(&mut stream, &sized(&bytes_of(&attacker.plan["api_versions"])), response);
    Ok(())
}

fn controller(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let framed = |payload: Vec<u8>| ottla_net::encode_frame(vec![Bytes::from(payload)]).concat();
    let (mut stream, hello) = (attacker.encrypted(&broker["controller"])?, bytes_of(attacker.element(&broker["hellos"])));
    let data = match attacker.below(3) {
        0 => {
            let frames =
                [attacker.mutated(hello), attacker.garbage(32), attacker.garbage(32), bytes_of(&attacker.plan["heartbeat"])];
            frames.map(framed).concat()
        }
        1 => attacker.mutated(framed(hello)),
        _ => attacker.kafka_frame(),
    };
    attacker.send_encrypted(&mut stream, &data, first_byte);
    Ok(())
}

fn http(attacker: &mut Attacker<'_>, broker: &Value) -> io::Result<()> {
    let page = attacker.element(&broker["pages"]);
    let mut stream = attacker.encrypted(&page["port"])?;
    let endless = || [&b"GET /"[..], &[b'a'; 100_000]].concat();
    let data = if attacker.dice.chance(1, 10) { endless() } else { attacker.mutated(bytes_of(&page["request"])) };
    attacker.send_encrypted(&mut stream, &data, first_byte);
    Ok(())
}

fn dial(port: &Value) -> io::Result<TcpStream> {
    let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, u16::try_from(number_of(port)).expect("a port has 16 bits")))?;
    socket.set_nodelay(true)?;
    socket.set_read_timeout(Some(PATIENCE))?;
    socket.set_write_timeout(Some(PATIENCE))?;
    // Closes with a reset, so that the attacker does not run out of ports.
    rustix::net::sockopt::set_socket_linger(&socket, Some(Duration::ZERO))?;
    Ok(socket)
}

/// Sends a good step of a login. Its response has the correlation id, and then the error code.
fn ask(stream: &mut Tls, request: &Value) -> io::Result<()> {
    stream.write_all(&sized(&bytes_of(request)))?;
    if response(stream)?.get(4..6) == Some(&[0, 0]) { Ok(()) } else { Err(io::ErrorKind::PermissionDenied.into()) }
}

fn response(stream: &mut Tls) -> io::Result<Vec<u8>> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let mut frame = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut frame).map(|()| frame)
}

fn first_byte<S: Read>(stream: &mut S) -> io::Result<Vec<u8>> {
    let mut byte = vec![0];
    stream.read_exact(&mut byte).map(|()| byte)
}

fn sized(data: &[u8]) -> Vec<u8> {
    [&u32::try_from(data.len()).expect("a frame is small").to_be_bytes()[..], data].concat()
}

fn number_of(value: &Value) -> u64 {
    value.as_u64().expect("the plan has a number here")
}

/// The plan has each byte as one character.
fn bytes_of(value: &Value) -> Vec<u8> {
    value.as_str().expect("the plan has bytes here").chars().map(|byte| byte as u8).collect()
}
