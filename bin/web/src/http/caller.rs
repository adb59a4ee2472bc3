//! [`Caller`]: the logged-in user of the console, on whose behalf an HTTP handler acts.

use ottla_core::security::{Identity, Proof};
use std::cmp::Ordering;
use std::net::IpAddr;

/// A user at a machine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    /// As ACLs name it: `User:alice`, or `User:ANONYMOUS`.
    pub principal: String,
    /// The groups of the login, as ACLs name them: `Group:sales`.
    pub groups: Vec<String>,
    /// How the user has logged in.
    pub proof: Proof,
    /// The address of the browser.
    pub address: IpAddr,
}

impl Caller {
    pub(super) fn new(Identity { principal, groups, proof }: Identity, address: IpAddr) -> Caller {
        Caller { principal, groups, proof, address }
    }

    pub(super) fn anonymous(address: IpAddr) -> Caller {
        Caller { principal: Identity::principal_of(None).to_owned(), groups: Vec::new(), proof: Proof::None, address }
    }
}

impl Ord for Caller {
    fn cmp(&self, other: &Caller) -> Ordering {
        let ours = (&self.principal, &self.groups, self.proof as u8, self.address);
        ours.cmp(&(&other.principal, &other.groups, other.proof as u8, other.address))
    }
}

impl PartialOrd for Caller {
    fn partial_cmp(&self, other: &Caller) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}
