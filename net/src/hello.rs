//! [`Hello`]: the first message on a connection between brokers. This file also defines how brokers frame all their messages.
//!
//! This file knows neither sockets nor the content of the messages after the hello. All numbers are little-endian.
//!
//! ```text
//! frame   | 0..4 size of the rest | 4..8 CRC-32C of the payload | 8.. payload, empty for a heartbeat |
//! hello   | 0..8 "ottla-p2" | 8..10 highest version | 10..12 lowest version | 12 class: 0 control, 1 data, 2 gateway
//!         | 13 flags | 14..16 0 | 16..20 from: broker id | 20..24 to: broker id
//!         | 24..32 boot: a random number of the process | 32..40 birth number of the cluster, 0 if not known | 40..56 random
//!         | 56..58 length of the cluster id | 58.. cluster id, UTF-8
//!         | from version 4 on: length u16, address of the sender's controller listener
//!         | length u16, address of its inter-broker listener, if it accepts brokers there | fields of later versions |
//! flags   1 has a key, 2 is only a controller, 4 keeps records off its controller listener, 8 needs return connections,
//!         16 this is a return connection, 32 its key is a SASL login, 64 its controller listener admits any broker
//! ```
//!
//! Each broker lists the protocol versions that it speaks in its first message (the *hello*), and both use the highest common
//! one. A later version may add fields at the end of the hello, but must not change the existing ones. This broker speaks
//! versions 3 and 4, and only 4 once the cluster has finalized feature level 1. It refuses a broker of version 2, whose hello had
//! another layout, with an error that says so.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use crc_fast::{CrcAlgorithm, Digest, checksum};
use ottla_core::ids::{BrokerId, ClusterBirth};
use ottla_core::limits::PEER_FRAME_BYTES_MAX;
use ottla_core::output::PeerClass;

const MAGIC: &[u8; 8] = b"ottla-p2";
/// The highest and the lowest version that this broker speaks.
const VERSIONS: Versions = Versions { highest: 4, lowest: 3 };
/// The first version whose hello has the fields above.
const VERSION_FIRST: u16 = 3;
const HELLO_BYTES: usize = 58;
const FLAG_SECRET: u8 = 1;
const FLAG_CONTROLLER: u8 = 2;
const FLAG_INTER_BROKER: u8 = 4;
const FLAG_NEEDS_RETURN: u8 = 8;
const FLAG_RETURN: u8 = 16;
const FLAG_LOGIN: u8 = 32;
const FLAG_OPEN: u8 = 64;
pub(crate) const CRC_BYTES: usize = 4;

/// The versions that a broker speaks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Versions {
    highest: u16,
    lowest: u16,
}

/// The first message of each broker on a stream.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Hello {
    pub(crate) versions: Versions,
    pub(crate) class: PeerClass,
    /// The connection is one of a console (`peer/gateway.rs`), and `class` has no meaning.
    pub(crate) is_gateway: bool,
    pub(crate) from: BrokerId,
    pub(crate) to: BrokerId,
    pub(crate) boot: u64,
    pub(crate) birth: ClusterBirth,
    /// Different in every hello, so that nobody can replay a proof.
    pub(crate) random: [u8; 16],
    pub(crate) has_secret: bool,
    /// Its key is that of a SASL login. Only the words of a refusal depend on this.
    pub(crate) has_login: bool,
    /// Its controller listener admits brokers from any machine without a proof. Only warnings depend on this.
    pub(crate) is_open_to_all: bool,
    pub(crate) cluster_id: String,
    /// Where the sender listens, so that a broker that does not know it yet can connect back. May be empty.
    pub(crate) address: String,
    /// The address of the sender's inter-broker listener. Empty if it accepts no broker there.
    pub(crate) inter_broker: String,
    pub(crate) role: Role,
    /// The sender does not connect to brokers without a controller listener.
    pub(crate) needs_return: bool,
    /// The node that accepts this connection sends on it.
    pub(crate) is_return: bool,
}

/// Whether a node has records, and where they may travel.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Role {
    /// It has none.
    Controller,
    /// Through any listener.
    Broker,
    /// Only through inter-broker listeners.
    GuardedBroker,
}

impl Versions {
    /// The versions of a broker whose cluster has finalized this level.
    pub(crate) fn at(level: u16) -> Versions {
        Versions { lowest: VERSIONS.lowest.saturating_add(level).min(VERSIONS.highest), ..VERSIONS }
    }

    /// The highest version that both sides speak.
    fn common(self, other: Versions) -> Option<u16> {
        let version = self.highest.min(other.highest);
        (version >= self.lowest.max(other.lowest)).then_some(version)
    }

    fn for_people(self) -> String {
        if self.lowest == self.highest { self.highest.to_string() } else { format!("{} to {}", self.lowest, self.highest) }
    }
}

impl Hello {
    /// A hello of this version of the program, for a broker that fills in the rest.
    pub(crate) fn new(class: PeerClass, from: BrokerId, to: BrokerId, cluster_id: String) -> Hello {
        let (boot, birth, random, has_secret) = (0, ClusterBirth(0), [0; 16], false);
        let (is_gateway, address) = (false, String::new());
        Hello {
            versions: VERSIONS,
            class,
            is_gateway,
            from,
            to,
            boot,
            birth,
            random,
            has_secret,
            has_login: false,
            is_open_to_all: false,
            cluster_id,
            address,
            inter_broker: String::new(),
            role: Role::Broker,
            needs_return: false,
            is_return: false,
        }
    }

    /// Whether the senders of the two hellos must not use a controller listener for each other.
    pub(crate) fn must_use_inter_broker(&self, other: &Hello) -> bool {
        let roles = [self.role, other.role];
        roles.contains(&Role::GuardedBroker) && !roles.contains(&Role::Controller)
    }

    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::with_capacity(HELLO_BYTES + self.cluster_id.len());
        bytes.put_slice(MAGIC);
        bytes.put_u16_le(self.versions.highest);
        bytes.put_u16_le(self.versions.lowest);
        bytes.put_u8(match self.class {
            PeerClass::Control if self.is_gateway => 2,
            PeerClass::Control => 0,
            PeerClass::Data => 1,
        });
        let flags = [
            (self.has_secret, FLAG_SECRET),
            (self.role == Role::Controller, FLAG_CONTROLLER),
            (self.role == Role::GuardedBroker, FLAG_INTER_BROKER),
            (self.needs_return, FLAG_NEEDS_RETURN),
            (self.is_return, FLAG_RETURN),
            (self.has_login, FLAG_LOGIN),
            (self.is_open_to_all, FLAG_OPEN),
        ];
        bytes.put_u8(flags.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag)).sum());
        bytes.put_u16_le(0);
        bytes.put_i32_le(self.from.0);
        bytes.put_i32_le(self.to.0);
        bytes.put_u64_le(self.boot);
        bytes.put_u64_le(self.birth.0);
        bytes.put_slice(&self.random);
        // A longer one does not fit into a hello: the other broker says that this one is cut short.
        bytes.put_u16_le(u16::try_from(self.cluster_id.len()).unwrap_or(u16::MAX));
        bytes.put_slice(self.cluster_id.as_bytes());
        let count = if self.inter_broker.is_empty() { usize::from(!self.address.is_empty()) } else { 2 };
        for address in &[&self.address, &self.inter_broker][..count] {
            bytes.put_u16_le(u16::try_from(address.len()).unwrap_or(u16::MAX));
            bytes.put_slice(address.as_bytes());
        }
        bytes.freeze()
    }

    /// Reads a hello. The error is a sentence for the log.
    pub(crate) fn decode(mut bytes: &[u8]) -> Result<Hello, String> {
        if !bytes.starts_with(MAGIC) {
            return Err("it is no Ottla broker".to_string());
        }
        bytes.advance(MAGIC.len());
        let cut = |_| "its hello is cut short".to_string();
        let highest = bytes.try_get_u16_le().map_err(cut)?;
        if highest < VERSION_FIRST {
            return Err(no_common_version(Versions { highest, lowest: highest }));
        }
        let versions = Versions { highest, lowest: bytes.try_get_u16_le().map_err(cut)? };
        if versions.common(VERSIONS).is_none() {
            return Err(no_common_version(versions));
        }
        if bytes.len() < HELLO_BYTES - MAGIC.len() - 4 {
            return Err("its hello is cut short".to_string());
        }
        let (class, is_gateway) = match bytes.get_u8() {
            0 => (PeerClass::Control, false),
            1 => (PeerClass::Data, false),
            2 => (PeerClass::Control, true),
            other => return Err(format!("its connection class {other} is unknown")),
        };
        let flags = bytes.get_u8();
        let [has_secret, needs_return, is_return] = [FLAG_SECRET, FLAG_NEEDS_RETURN, FLAG_RETURN].map(|flag| flags & flag != 0);
        let role = match flags & (FLAG_CONTROLLER | FLAG_INTER_BROKER) {
            0 => Role::Broker,
            FLAG_CONTROLLER => Role::Controller,
            _ => Role::GuardedBroker,
        };
        bytes.advance(2);
        let (from, to) = (BrokerId(bytes.get_i32_le()), BrokerId(bytes.get_i32_le()));
        let (boot, birth) = (bytes.get_u64_le(), ClusterBirth(bytes.get_u64_le()));
        let mut random = [0; 16];
        bytes.copy_to_slice(&mut random);
        let length = usize::from(bytes.get_u16_le());
        let cluster_id = bytes.get(..length).ok_or("its hello is cut short")?;
        let cluster_id = std::str::from_utf8(cluster_id).map_err(|_| "its cluster id is no text")?.to_string();
        bytes.advance(length);
        let [address, inter_broker] = [(); 2].map(|()| {
            let address = bytes.try_get_u16_le().ok().and_then(|length| bytes.split_off(..usize::from(length)));
            String::from_utf8_lossy(address.unwrap_or_default()).into_owned()
        });
        Ok(Hello {
            versions,
            class,
            is_gateway,
            from,
            to,
            boot,
            birth,
            random,
            has_secret,
            has_login: flags & FLAG_LOGIN != 0,
            is_open_to_all: flags & FLAG_OPEN != 0,
            cluster_id,
            address,
            inter_broker,
            role,
            needs_return,
            is_return,
        })
    }

    /// Checks that this hello and `ours` belong to the same connection. The error is a sentence for the log.
    pub(crate) fn check(&self, ours: &Hello) -> Result<(), String> {
        if self.cluster_id != ours.cluster_id {
            return Err(format!("it belongs to cluster {:?}, this broker to cluster {:?}", self.cluster_id, ours.cluster_id));
        }
        if self.versions.common(ours.versions).is_none() {
            return Err("it runs an earlier release, and the cluster has finalized its upgrade; upgrade that broker".to_string());
        }
        if self.is_gateway != ours.is_gateway {
            return Err("it runs an earlier release, which the console can't reach; upgrade that broker".to_string());
        }
        if self.has_secret != ours.has_secret {
            let (with, without) = if self.has_secret { ("it", "this broker") } else { ("this broker", "it") };
            if self.has_login || ours.has_login {
                return Err(format!(
                    "{with} demands the brokers' SASL login and {without} has none; give all brokers the same user and password, \
                     or a PLAIN user of super.users"
                ));
            }
            return Err(format!(
                "{with} has a cluster secret and {without} has none; set the same ottla.cluster.secret or ottla.cluster.secret.file on all brokers"
            ));
        }
        if self.to != ours.from {
            return Err(format!("it looks for broker {}, this is broker {}", self.to.0, ours.from.0));
        }
        if self.from != ours.to {
            return Err(format!("it is broker {}, not broker {}", self.from.0, ours.to.0));
        }
        if self.class != ours.class {
            return Err("it answers for another class of connections".to_string());
        }
        if !is_same_cluster(self.birth, ours.birth) {
            return Err(format!(
                "its data is of another cluster with the same cluster.id (birth number {}, here {}); find out which of the \
                 two has the records you need, and start the brokers of the other one on empty data folders",
                self.birth.0, ours.birth.0
            ));
        }
        Ok(())
    }
}

/// Whether two brokers may belong to one cluster: a broker with an empty data folder does not know its birth number yet.
pub(crate) fn is_same_cluster(one: ClusterBirth, other: ClusterBirth) -> bool {
    one == other || one == ClusterBirth(0) || other == ClusterBirth(0)
}

fn no_common_version(theirs: Versions) -> String {
    let (theirs, ours) = (theirs.for_people(), VERSIONS.for_people());
    format!(
        "it speaks version {theirs} of the protocol between brokers, this broker speaks {ours}; run the same version of Ottla on all brokers"
    )
}

/// Adds size and checksum to a payload.
///
/// # Panics
/// The payload is above [`PEER_FRAME_BYTES_MAX`].
pub fn encode_frame(payload: Vec<Bytes>) -> Vec<Bytes> {
    let size = CRC_BYTES + payload.iter().map(Bytes::len).sum::<usize>();
    assert!(size <= PEER_FRAME_BYTES_MAX, "a peer frame of {size} bytes is above the bound");
    let mut digest = Digest::new(CrcAlgorithm::Crc32Iscsi);
    for slice in &payload {
        digest.update(slice);
    }
    let mut head = BytesMut::with_capacity(CRC_BYTES * 2);
    head.put_u32_le(u32::try_from(size).expect("the bound of peer frames is below 4 GiB"));
    head.put_u32_le(crc(digest.finalize()));
    let mut frame = Vec::with_capacity(payload.len() + 1);
    frame.push(head.freeze());
    frame.extend(payload.into_iter().filter(|slice| !slice.is_empty()));
    frame
}

/// Returns the payload of a frame without its size field.
///
/// # Errors
/// The checksum is missing or wrong: a plain sentence. The connection that brought the frame is to be closed.
pub fn decode_frame(frame: BytesMut) -> Result<Bytes, String> {
    let mut frame = frame.freeze();
    let stored = frame.try_get_u32_le().map_err(|_| "a frame without checksum")?;
    if crc(checksum(CrcAlgorithm::Crc32Iscsi, &frame)) != stored {
        return Err("a frame's checksum is wrong".to_string());
    }
    Ok(frame)
}

fn crc(value: u64) -> u32 {
    u32::try_from(value).expect("a CRC-32C has 32 bits")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hello() -> Hello {
        let hello = Hello::new(PeerClass::Data, BrokerId(1), BrokerId(2), "abc".to_string());
        Hello { boot: 77, birth: ClusterBirth(5), random: [9; 16], has_secret: true, ..hello }
    }

    #[test]
    fn a_hello_survives_the_wire_and_any_cut_is_refused() {
        let bytes = hello().encode();
        assert_eq!(Hello::decode(&bytes), Ok(hello()));
        for end in 0..bytes.len() {
            assert!(Hello::decode(&bytes[..end]).is_err(), "cut at {end}");
        }
    }

    #[test]
    fn brokers_use_the_highest_version_that_both_speak() {
        let versions = |lowest, highest| Versions { highest, lowest };
        assert_eq!(versions(3, 5).common(versions(4, 9)), Some(5));
        assert_eq!(versions(3, 5).common(versions(3, 3)), Some(3));
        assert_eq!(versions(3, 5).common(versions(6, 9)), None);
        // A later version adds fields and still speaks this one.
        let later = Hello { versions: versions(3, 9), ..hello() };
        assert_eq!(Hello::decode(&[&later.encode()[..], b"more"].concat()), Ok(later));
        let much_later = Hello { versions: versions(8, 9), ..hello() };
        let refused = Hello::decode(&much_later.encode()).expect_err("no common version");
        assert!(
            refused.starts_with("it speaks version 8 to 9 of the protocol between brokers, this broker speaks 3 to 4;"),
            "{refused}"
        );
    }

    #[test]
    fn a_broker_of_version_2_is_refused_with_a_clear_message() {
        // Magic, version, class, 0, from, to, boot and cluster id.
        let old = [&b"ottla-p2"[..], &[2, 0, 0, 0], &[1, 0, 0, 0, 2, 0, 0, 0], &[7; 8], b"abc"].concat();
        let refused = Hello::decode(&old).expect_err("an old version");
        assert!(
            refused.starts_with("it speaks version 2 of the protocol between brokers, this broker speaks 3 to 4; run the same"),
            "{refused}"
        );
        // It reads the version at the same place, and says the same of this one.
        assert_eq!(hello().encode()[..10], [&b"ottla-p2"[..], &[4, 0]].concat());
    }

    #[test]
    fn a_refusal_names_the_difference() {
        let ours = Hello { from: BrokerId(2), to: BrokerId(1), ..hello() };
        assert_eq!(hello().check(&ours), Ok(()));
        let says = |theirs: Hello, start: &str| {
            let refused = theirs.check(&ours).expect_err(start);
            assert!(refused.starts_with(start), "{refused}");
        };
        says(Hello { cluster_id: "xyz".to_string(), ..hello() }, "it belongs to cluster \"xyz\", this broker to cluster \"abc\"");
        let to_older = hello().check(&Hello { is_gateway: true, ..ours.clone() });
        assert!(to_older.is_err_and(|reason| reason.starts_with("it runs an earlier release, which the console")));
        says(Hello { to: BrokerId(3), ..hello() }, "it looks for broker 3, this is broker 2");
        let login = Hello::decode(&Hello { has_login: true, is_open_to_all: true, ..hello() }.encode()).expect("a hello");
        let refusal = Hello { has_secret: false, ..hello() }.check(&login).expect_err("it has no key");
        assert!(login.is_open_to_all && refusal.contains("the brokers' SASL login") && !refusal.contains("secret"), "{refusal}");
        says(Hello { has_secret: false, ..hello() }, "this broker has a cluster secret and it has none; set the same");
        says(Hello { birth: ClusterBirth(6), ..hello() }, "its data is of another cluster with the same cluster.id");
        assert_eq!(Hello { birth: ClusterBirth(0), ..hello() }.check(&ours), Ok(()), "an empty data folder joins");
    }

    #[test]
    fn a_damaged_frame_is_refused() {
        let frame = encode_frame(vec![Bytes::from_static(b"hello "), Bytes::new(), Bytes::from_static(b"world")]).concat();
        let whole = BytesMut::from(&frame[4..]);
        assert_eq!(decode_frame(whole.clone()), Ok(Bytes::from_static(b"hello world")));
        for position in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[position] ^= 1;
            assert!(decode_frame(damaged).is_err(), "byte {position}");
        }
        assert_eq!(decode_frame(BytesMut::from(&encode_frame(Vec::new()).concat()[4..])), Ok(Bytes::new()));
    }
}
