//! The network between brokers and clients. Every IP packet passes through this process, which can drop or delay it.
//!
//! Each broker has a network namespace with one TUN device, and all clients share another namespace. The kernel's own TCP runs on
//! top, with its retransmissions and timeouts. The test network needs neither netem nor a firewall, and counts the packets that
//! each fault drops or delays.

mod reset;
mod rules;

pub use rules::{CLIENTS, Effect, End};

use crate::Result;
use crate::sandbox::Namespace;
use crate::tool::{Doing, admin, locked, output};
use rules::{Fate, Rules};
use rustix::ioctl::{Opcode, Updater, ioctl, opcode};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{Read, Write};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

/// Larger than Ethernet's, so that a record costs fewer packets.
const PACKET_BYTES_MAX: usize = 9000;
/// Delayed packets that the network holds. It drops further ones, as a full router does.
const DELAYED_MAX: usize = 4096;
/// The last byte of the clients' address. A broker's is its id.
const CLIENTS_HOST: u8 = 254;

/// The IP address of a broker or of the clients.
pub fn address(end: End) -> String {
    format!("10.99.0.{}", if end == CLIENTS { End::from(CLIENTS_HOST) } else { end })
}

/// The network. It lasts as long as the process.
pub struct Network {
    namespaces: Vec<Namespace>,
    rules: Arc<Mutex<Rules>>,
}

/// A rule that applies until it is dropped.
pub struct Applied<'a>(&'a Network, u64);

/// A packet that arrives later: when, where, and its bytes.
type Delayed = (Instant, End, Vec<u8>);

impl Network {
    /// Connects the network of this process with a new one for each of the brokers `1..=brokers`.
    pub fn new(brokers: End) -> Result<Network> {
        let (mut devices, mut namespaces) = (vec![device(CLIENTS)?], Vec::new());
        for broker in 1..=brokers {
            let made = std::thread::spawn(move || Ok::<_, String>((Namespace::new_network()?, device(broker)?)));
            let (namespace, device) = made.join().expect("the thread returns its errors")?;
            namespaces.push(namespace);
            devices.push(device);
        }
        let (devices, rules) = (Arc::<[File]>::from(devices), Arc::new(Mutex::new(Rules::new())));
        let (later, delayed) = sync_channel(DELAYED_MAX);
        for from in 0..=brokers {
            let (devices, rules, later) = (devices.clone(), rules.clone(), later.clone());
            std::thread::spawn(move || forward(from, &devices, &rules, &later));
        }
        std::thread::spawn(move || deliver_later(&devices, &delayed));
        Ok(Network { namespaces, rules })
    }

    /// The namespace of a broker.
    pub fn namespace(&self, broker: End) -> &Namespace {
        &self.namespaces[broker as usize - 1]
    }

    /// Applies the effect to the packets of these directions, each from an end to an end.
    pub fn apply(&self, links: Vec<(End, End)>, effect: Effect) -> Applied<'_> {
        Applied(self, locked(&self.rules).add(links, effect))
    }
}

impl Applied<'_> {
    /// The packets that the rule has dropped, delayed or reset.
    pub fn hits(&self) -> u64 {
        locked(&self.0.rules).hits(self.1)
    }
}

impl Drop for Applied<'_> {
    fn drop(&mut self) {
        locked(&self.0.rules).remove(self.1);
    }
}

/// Creates the device of an end in the network of the calling thread.
fn device(end: End) -> Result<File> {
    const TUNSETIFF: Opcode = opcode::write::<i32>(b'T', 202);
    /// IFF_TUN and IFF_NO_PI: bare IP packets.
    const FLAGS: u16 = 0x1001;
    let file = File::options().read(true).write(true).open("/dev/net/tun").doing("open /dev/net/tun")?;
    let mut request = [0u8; 40];
    request[..4].copy_from_slice(b"wire");
    request[16..18].copy_from_slice(&FLAGS.to_ne_bytes());
    // SAFETY: TUNSETIFF reads and writes a `struct ifreq`, which has 40 bytes at most: a name of 16 bytes, then the flags.
    unsafe { ioctl(&file, Updater::<TUNSETIFF, [u8; 40]>::new(&mut request)) }.doing("create a TUN device")?;
    output(admin("ip").args(["address", "add", &format!("{}/24", address(end)), "dev", "wire"]))?;
    output(admin("ip").args(["link", "set", "wire", "mtu", &PACKET_BYTES_MAX.to_string(), "txqueuelen", "4096", "up"]))?;
    Ok(file)
}

/// Passes on the packets that one end sends.
fn forward(from: End, devices: &[File], rules: &Mutex<Rules>, later: &SyncSender<Delayed>) {
    let mut buffer = vec![0; PACKET_BYTES_MAX];
    while let Ok(length) = (&devices[from as usize]).read(&mut buffer) {
        let packet = &buffer[..length];
        let Some(to) = receiver(packet).filter(|to| (*to as usize) < devices.len()) else { continue };
        let fate = locked(rules).judge((from, to), length, Instant::now());
        match fate {
            Fate::Arrives => deliver(devices, to, packet),
            Fate::ArrivesAt(time) => drop(later.try_send((time, to, packet.to_vec()))),
            Fate::Lost => {}
            Fate::Reset => {
                if let Some([onward, back]) = reset::both_ways(packet) {
                    deliver(devices, to, &onward);
                    deliver(devices, from, &back);
                }
            }
        }
    }
}

/// The end that an IPv4 packet is for.
fn receiver(packet: &[u8]) -> Option<End> {
    let host = *packet.get(19).filter(|_| packet[0] >> 4 == 4)?;
    Some(if host == CLIENTS_HOST { CLIENTS } else { End::from(host) })
}

fn deliver(devices: &[File], to: End, packet: &[u8]) {
    // A packet that the kernel refuses is a lost packet.
    let _ = (&devices[to as usize]).write(packet);
}

fn deliver_later(devices: &[File], delayed: &Receiver<Delayed>) {
    let mut waiting: BTreeMap<(Instant, u64), (End, Vec<u8>)> = BTreeMap::new();
    for number in 0.. {
        while let Some(due) = waiting.first_entry().filter(|first| first.key().0 <= Instant::now()) {
            let (to, packet) = due.remove();
            deliver(devices, to, &packet);
        }
        let next = waiting.keys().next().map(|(time, _)| time.saturating_duration_since(Instant::now()));
        match delayed.recv_timeout(next.unwrap_or(Duration::from_secs(60))) {
            Ok((time, to, packet)) if waiting.len() < DELAYED_MAX => drop(waiting.insert((time, number), (to, packet))),
            Ok(_) | Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
