//! [`SecurityNews`]: the credentials and quotas that the broker's state machine passes to the network layer. Connections then
//! authenticate clients without asking the state machine.

use super::{DelegationToken, ScramCredential, ScramMechanism};
use crate::ids::ConnectionId;
use crate::sorted::SortedMap;
use core::net::IpAddr;
use std::sync::Arc;

/// One piece of news.
#[derive(Clone, Debug)]
pub enum SecurityNews {
    /// The present credentials. The first ones come when the broker has registered: until then, a SCRAM login must wait.
    Logins(Arc<Logins>),
    /// The present quotas of new connections.
    ConnectionRates(ConnectionRates),
    /// A client has exceeded a quota. The host writes its replies, but takes no request from it for so long.
    Pause {
        /// Its connection.
        connection: ConnectionId,
        /// Milliseconds from now.
        ms: u64,
    },
}

/// The credentials in the controller's log.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Logins {
    /// SCRAM credentials by user name. Each user has at least one.
    pub users: SortedMap<String, SortedMap<ScramMechanism, ScramCredential>>,
    /// Delegation tokens by id. Some may have expired.
    pub tokens: SortedMap<String, DelegationToken>,
    /// Determines the salts of unknown users, so that all brokers invent the same ones. It comes with the first user. It is not the
    /// cluster's secret: a stranger could test guesses of that against a salt.
    pub decoy_key: Option<[u8; 32]>,
}

/// `connection_creation_rate`: new connections per second from one address.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct ConnectionRates {
    /// The quotas of single addresses.
    pub by_address: SortedMap<IpAddr, u32>,
    /// The quota of each other address.
    pub default: Option<u32>,
}
