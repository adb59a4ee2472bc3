//! [`VoterAddresses`]: the IP addresses of the cluster's brokers. Without `ottla.cluster.secret`, a broker accepts connections of
//! other brokers only from these addresses. With a secret, it counts unfinished handshakes from these addresses separately, so a
//! flood of connections from elsewhere can't lock brokers out.
//!
//! A connection from an unknown address makes the broker resolve the host names of all brokers again, because a restarted
//! container may have a new address.

use crate::host::Host;
use core::cell::{Cell, RefCell};
use ottla_core::time::Instant;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;

/// Milliseconds between two look-ups of one name.
const LOOK_UP_EVERY_MS: u64 = 1_000;
/// Milliseconds between looks at whether a look-up has ended.
const LOOK_MS: u64 = 10;

/// The addresses of the brokers of the cluster; cheap to clone.
#[derive(Clone)]
pub(crate) struct VoterAddresses(Rc<Vec<Voter>>);

struct Voter {
    /// `host:port`.
    address: String,
    found: RefCell<Vec<IpAddr>>,
    is_looked_up: Cell<bool>,
    looked_up_at: Cell<Option<Instant>>,
}

impl VoterAddresses {
    pub(crate) fn new<'a>(addresses: impl Iterator<Item = &'a String>) -> VoterAddresses {
        let voter = |address: &String| Voter {
            address: address.clone(),
            found: RefCell::new(address.parse().map(|address: SocketAddr| address.ip().to_canonical()).into_iter().collect()),
            is_looked_up: Cell::new(false),
            looked_up_at: Cell::new(None),
        };
        VoterAddresses(Rc::new(addresses.filter(|address| !address.is_empty()).map(voter).collect()))
    }

    /// Whether this address belongs to a voter.
    pub(crate) async fn has<H: Host>(&self, host: &H, from: &str) -> bool {
        if self.has_now(host, from) {
            return true;
        }
        let Some(from) = ip_of(from) else { return false };
        while self.0.iter().any(|voter| voter.is_looked_up.get()) && !self.is_known(from) {
            host.sleep_until(host.now().monotonic.plus_ms(LOOK_MS)).await;
        }
        self.is_known(from)
    }

    /// The same without waiting. An unknown address starts the look-ups, so a broker's next try finds it known.
    pub(crate) fn has_now<H: Host>(&self, host: &H, from: &str) -> bool {
        let Some(from) = ip_of(from) else { return false };
        let is_known = self.is_known(from);
        if !is_known {
            (0..self.0.len()).for_each(|place| self.look_up(host, place));
        }
        is_known
    }

    /// A process on the same machine may connect from any loopback address.
    fn is_known(&self, from: IpAddr) -> bool {
        let is_it = |known: &IpAddr| *known == from || (known.is_loopback() && from.is_loopback());
        self.0.iter().any(|voter| voter.found.borrow().iter().any(is_it))
    }

    /// Resolves a name, at most once per [`LOOK_UP_EVERY_MS`]. The earlier addresses stay valid until there are new ones.
    fn look_up<H: Host>(&self, host: &H, place: usize) {
        let voter = &self.0[place];
        let now = host.now().monotonic;
        let is_recent = voter.looked_up_at.get().is_some_and(|at| now < at.plus_ms(LOOK_UP_EVERY_MS));
        if is_recent || voter.is_looked_up.get() || voter.address.parse::<SocketAddr>().is_ok() {
            return;
        }
        voter.is_looked_up.set(true);
        voter.looked_up_at.set(Some(now));
        let (voters, host_there) = (self.clone(), host.clone());
        host.spawn(async move {
            let voter = &voters.0[place];
            if let Ok(found) = host_there.resolve(&voter.address).await
                && !found.is_empty()
            {
                *voter.found.borrow_mut() = found.iter().map(IpAddr::to_canonical).collect();
            }
            voter.is_looked_up.set(false);
        });
    }
}

fn ip_of(from: &str) -> Option<IpAddr> {
    from.parse::<SocketAddr>().ok().map(|from| from.ip().to_canonical())
}
