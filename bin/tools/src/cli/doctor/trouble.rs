//! [`Trouble`]: a problem that keeps clients from connecting, and its remedy. This file has the messages of `ottla doctor`.

use super::knock::Heard;
use crate::client::{Failure, Mistake, tls_missing};
use crate::configuration::Address;
use ottla_core::api::damage::DamagedPlace;
use ottla_core::broker::{OPEN_DANGER, OPEN_REMEDY};
use std::io::{Error, ErrorKind};
use std::net::IpAddr;

/// Letters of a foreign answer that are shown.
const SHOWN_MAX: usize = 40;

/// A problem and its remedy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Trouble {
    /// The problem, in a sentence.
    pub wrong: String,
    /// The remedy, with the name of the setting.
    pub remedy: String,
}

impl Trouble {
    fn new(wrong: impl Into<String>, remedy: impl Into<String>) -> Trouble {
        Trouble { wrong: wrong.into(), remedy: remedy.into() }
    }

    /// Damage keeps records of a replica from clients.
    pub fn damage(broker: i32, place: &DamagedPlace) -> Trouble {
        let ((topic, partition), state) = (&place.partition, if place.is_offline { "damaged and offline" } else { "damaged" });
        let wrong = format!("The replica of {topic}-{partition} on broker {broker} is {state}.");
        if place.is_remote() {
            let remedy = "See `ottla damage list`. Put the object back, or run `ottla damage give-up`.";
            Trouble::new(
                format!("The remote store of broker {broker} has lost {} of {topic}-{partition}.", place.records()),
                remedy,
            )
        } else if place.is_tie() {
            Trouble::new(
                format!("The replicas of {topic}-{partition} differ at {}.", place.records()),
                crate::cli::damage::TIE_ADVICE,
            )
        } else if place.is_lost {
            let remedy = "See `ottla damage list`. Restore the file from a backup, or run `ottla damage give-up`.";
            Trouble::new(format!("{wrong} It has lost {}.", place.records()), remedy)
        } else {
            Trouble::new(wrong, "Start all brokers with a replica of this partition. The broker then repairs it.")
        }
    }

    /// The name has no address.
    pub fn no_such_name(address: &Address, error: &Error) -> Trouble {
        let host = &address.host;
        let is_short = !host.contains('.') && !host.contains(':');
        let guess = if is_short {
            " It looks like the name of a container or of a machine, which only its own network knows."
        } else {
            ""
        };
        Trouble::new(
            format!("The name {host} does not resolve here: {error}.{guess}"),
            "Set the broker's advertised.listeners to a name or address that clients resolve; give clients outside the broker's network a \
             listener of their own.",
        )
    }

    /// The connection failed.
    pub fn not_connected(address: &Address, error: &Error) -> Trouble {
        if error.kind() == ErrorKind::ConnectionRefused {
            return Trouble::new(
                format!("Nothing listens at {address}: the connection is refused."),
                "Start the broker, or correct the port. In advertised.listeners it is the port that clients reach, for example the one that a \
                 container publishes.",
            );
        }
        if matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock) {
            return Trouble::new(
                format!("{address} does not answer: the connection timed out."),
                "Look for a firewall between here and there, or a host in advertised.listeners that only other networks reach.",
            );
        }
        Trouble::new(
            format!("{address} can't be reached: {error}."),
            "Set the broker's advertised.listeners to an address that clients reach.",
        )
    }

    /// The port speaks TLS.
    pub fn tls(address: &Address, has_login: bool) -> Trouble {
        let Mistake { wrong, remedy, .. } = tls_missing(&address.to_string(), has_login);
        Trouble { wrong, remedy }
    }

    /// A controller of Kafka, or one of its listeners.
    pub fn controller(address: &Address) -> Trouble {
        Trouble::new(
            format!("{address} is the listener of a controller: it speaks Kafka, but serves no clients."),
            "Use the port of a listener for clients: one in listeners that controller.listener.names does not name.",
        )
    }

    /// The port speaks another protocol, or is silent.
    pub fn not_kafka(address: &Address, heard: &Heard) -> Trouble {
        match heard {
            Heard::Bytes(bytes) if bytes.starts_with(b"HTTP/") => Trouble::new(
                format!("{address} is a web server: it answers in HTTP, not in Kafka's protocol."),
                "Use the broker's port for clients, the one in listeners, not the one of metrics, REST or a console.",
            ),
            Heard::Bytes(bytes) => Trouble::new(
                format!("{address} does not speak Kafka's protocol; it answers {:?}.", shown(bytes)),
                "Use the broker's port for clients, the one in listeners.",
            ),
            Heard::Closed => Trouble::new(
                format!("{address} closed the connection after an ApiVersions request. No listener for clients does that."),
                "Use the port of a listener for clients. This port may belong to the listener for brokers and controllers \
                 (controller.listener.names), or to a proxy whose broker is down.",
            ),
            Heard::Nothing => Trouble::new(
                format!("{address} accepts the connection and sends nothing."),
                "Check that this is the broker's port for clients (listeners), and that neither the broker nor a proxy hangs.",
            ),
        }
    }

    /// The port is open, but the handshake, the login or the first request fails.
    pub fn refuses(address: &Address, failure: &Failure) -> Trouble {
        if let Failure::Mistaken(mistake) = failure {
            return Trouble::new(&mistake.wrong, &mistake.remedy);
        }
        Trouble::new(
            format!("{address} accepts the connection, but does not serve this client: {failure}."),
            "Check that this is the port of a listener for clients, and that the client's security.protocol is that of the listener \
             (listener.security.protocol.map). The broker's log may have the reason.",
        )
    }

    /// Metadata names no brokers.
    pub fn no_brokers(address: &Address) -> Trouble {
        Trouble::new(
            format!("The broker at {address} names no brokers: it is not registered with a controller."),
            "Check that a majority of controller.quorum.voters runs, and that they reach each other.",
        )
    }

    /// There is no active controller.
    pub fn no_controller() -> Trouble {
        Trouble::new(
            "The cluster has no active controller: it can create no topics and elect no leaders.",
            "Check that a majority of controller.quorum.voters runs, and that they reach each other.",
        )
    }

    /// A controller undoes the brokers' logins and ACLs.
    pub fn open_controller(id: i32) -> Trouble {
        Trouble::new(format!("Controller {id} demands no secret or login. {OPEN_DANGER}"), OPEN_REMEDY)
    }

    /// So many topics need only one rack for a write.
    pub fn one_rack(count: usize, example: &str) -> Trouble {
        Trouble::new(
            format!("In {count} topic(s), such as {example}, a record that acks=all has acknowledged may be in one rack only."),
            "Run `ottla cluster what-if --lose rack=NAME` for each rack. It says what to change.",
        )
    }

    /// An address such as 0.0.0.0.
    pub fn everywhere(address: &Address) -> Trouble {
        Trouble::new(
            format!("{} is not an address to connect to: it means all interfaces of the machine that listens.", address.host),
            "Set advertised.listeners to a name or address of the broker; only listeners may say 0.0.0.0.",
        )
    }

    /// A loopback address.
    pub fn loopback(address: &Address, came_by: &Address) -> Trouble {
        Trouble::new(
            format!(
                "{} is the client's own machine or container, but the broker is on another one, behind {came_by}.",
                address.host
            ),
            "Set advertised.listeners to a name or address that reaches the broker from the client; use localhost only for a separate listener.",
        )
    }

    /// A broker of another cluster.
    pub fn other_cluster(address: &Address, theirs: &str, ours: &str) -> Trouble {
        Trouble::new(
            format!("{address} is a broker of another cluster: {theirs}, not {ours}."),
            "Correct advertised.listeners; two clusters on one machine need different ports.",
        )
    }

    /// Another broker of the cluster.
    pub fn other_broker(address: &Address, id: i32, says: &str) -> Trouble {
        Trouble::new(
            format!("{address} is advertised as broker {id}, but another broker answers there: {says}."),
            format!(
                "Correct advertised.listeners of broker {id}: each broker needs an address that leads to it alone, not to a proxy for all."
            ),
        )
    }
}

/// Detects addresses that clients can't use. `came_by` is the bootstrap server.
pub fn trap(address: &Address, came_by: (&Address, &[IpAddr])) -> Option<Trouble> {
    let ip = address.host.parse::<IpAddr>().ok();
    if address.host.is_empty() || ip.is_some_and(|ip| ip.is_unspecified()) {
        return Some(Trouble::everywhere(address));
    }
    let is_loopback = address.host.eq_ignore_ascii_case("localhost") || ip.is_some_and(|ip| ip.is_loopback());
    let is_here = came_by.1.iter().any(IpAddr::is_loopback);
    (is_loopback && !is_here).then(|| Trouble::loopback(address, came_by.0))
}

fn shown(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).trim().chars().take(SHOWN_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(text: &str) -> Address {
        Address::parse(text).expect("well-formed")
    }

    #[test]
    fn traps_are_seen_from_where_the_client_stands() {
        let (far, here) = (at("kafka.example:9092"), at("127.0.0.1:9092"));
        let from = |came_by: &Address, ip: &str, told: &str| {
            trap(&at(told), (came_by, &[ip.parse().expect("an address")])).map(|trouble| trouble.wrong)
        };
        for told in ["0.0.0.0:9092", "[::]:9092", ":9092"] {
            assert!(from(&here, "127.0.0.1", told).is_some_and(|wrong| wrong.contains("all interfaces")), "{told}");
        }
        for told in ["localhost:9092", "127.0.0.1:9092", "[::1]:9092"] {
            assert_eq!(from(&here, "127.0.0.1", told), None, "{told}");
            let wrong = from(&far, "10.1.2.3", told).expect(told);
            assert!(wrong.ends_with("is on another one, behind kafka.example:9092."), "{wrong}");
        }
        assert_eq!(from(&far, "10.1.2.3", "10.1.2.4:9092"), None);
    }

    #[test]
    fn a_name_without_a_dot_is_probably_a_container() {
        let error = Error::other("no such name");
        assert!(Trouble::no_such_name(&at("broker:9092"), &error).wrong.contains("the name of a container"));
        let named = Trouble::no_such_name(&at("broker.example:9092"), &error);
        assert!(!named.wrong.contains("container") && named.remedy.contains("advertised.listeners"));
    }

    #[test]
    fn foreign_answers_are_shown_shortly_and_harmlessly() {
        let heard = Heard::Bytes([b"SSH-2.0-\x1b[31mx\r\n".as_slice(), &[b'x'; 100]].concat());
        let wrong = Trouble::not_kafka(&at("h:22"), &heard).wrong;
        assert!(wrong.contains("SSH-2.0-\\u{1b}[31mx") && wrong.len() < 120, "{wrong}");
    }
}
