//! [`Topology`]: the listeners through which a node reaches the other nodes, and the proof that each listener demands.
//!
//! | from | to | through |
//! |---|---|---|
//! | any node | a node with a controller listener | that listener |
//! | a broker | a broker whose controller listener is not safe enough for records | the inter-broker listener |
//! | a broker | a broker without a controller listener | the inter-broker listener |
//! | a node that is only a controller | a broker without a controller listener | *return connections*, which that broker opens |
//!
//! This file knows neither settings nor TLS. The host derives a topology from the node's configuration.

use crate::secret::Secret;
use ottla_core::ids::BrokerId;
use ottla_core::security::Identity;

/// The way of one node to the others.
#[derive(Clone, Debug)]
pub struct Topology {
    /// Whether the node has the broker role.
    pub is_broker: bool,
    /// The proofs on controller listeners.
    pub controller: PeerAuth,
    /// Whether records must stay off the controller listeners, which lack TLS or logins.
    pub needs_inter_broker: bool,
    /// `None` if the node can't use inter-broker listeners.
    pub inter_broker: Option<InterBroker>,
}

/// A broker's inter-broker listener.
#[derive(Clone, Debug)]
pub struct InterBroker {
    /// Its name, which is the same on all brokers.
    pub name: String,
    /// Its advertised address, `host:port`.
    pub address: String,
    /// The proofs on it.
    pub auth: PeerAuth,
    /// Whether the metadata log must stay off it, because only the controller listeners have TLS.
    pub is_unfit_for_metadata: bool,
}

/// How nodes recognise each other on one kind of listener. Any one proof is enough. The default admits nobody.
#[derive(Clone, Debug, Default)]
pub struct PeerAuth {
    /// The key with which this node proves itself: the cluster's secret, the key of its SASL login, or none.
    pub key: Secret,
    /// The keys of the SASL logins that nodes may have.
    pub logins: Vec<Secret>,
    /// The principals of the certificates that nodes may have.
    pub principals: Vec<String>,
    /// Nodes that may also have a certificate with this common name.
    pub common_names: Vec<(BrokerId, String)>,
    /// The nodes that need no proof.
    pub unproven: Unproven,
}

/// The nodes that a listener admits without a proof. Each value includes those before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum Unproven {
    /// None.
    #[default]
    Nobody,
    /// The nodes of the cluster, from the machines of its nodes.
    Members,
    /// New nodes from these machines.
    Neighbours,
    /// Brokers without a controller listener, from any machine.
    Brokers,
}

/// One of the two listeners on which a node may accept other nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum PeerListener {
    Controller,
    InterBroker,
}

impl Topology {
    /// All nodes are brokers, and use their controller listeners with this secret, which may be none.
    #[must_use]
    pub fn with_secret(secret: &Secret) -> Topology {
        let unproven = if secret.is_none() { Unproven::Neighbours } else { Unproven::Nobody };
        let controller = PeerAuth { key: secret.clone(), unproven, ..PeerAuth::default() };
        Topology { is_broker: true, controller, needs_inter_broker: false, inter_broker: None }
    }

    /// Whether this node sends to brokers without a controller listener on connections that they open.
    pub(crate) fn needs_return(&self) -> bool {
        self.inter_broker.as_ref().is_none_or(|inter_broker| inter_broker.is_unfit_for_metadata)
    }

    pub(crate) fn auth(&self, listener: PeerListener) -> Result<&PeerAuth, String> {
        match (listener, &self.inter_broker) {
            (PeerListener::Controller, _) => Ok(&self.controller),
            (PeerListener::InterBroker, Some(inter_broker)) => Ok(&inter_broker.auth),
            (PeerListener::InterBroker, None) => {
                Err("this broker can't replicate through its inter-broker listener; run `ottla config check` on its file".into())
            }
        }
    }

    /// Whether connections through this listener must carry no records.
    pub(crate) fn is_only_for_metadata(&self, listener: PeerListener) -> bool {
        self.needs_inter_broker && listener == PeerListener::Controller
    }
}

impl PeerAuth {
    /// Whether a node can prove itself by a key or a certificate.
    #[must_use]
    pub fn has_proof(&self) -> bool {
        !(self.key.is_none() && self.logins.is_empty() && self.principals.is_empty())
    }

    pub(crate) fn admits_nobody(&self) -> bool {
        !self.has_proof() && self.unproven == Unproven::Nobody
    }

    /// Replaces a sentence about the cluster's secret if a login takes its place here.
    pub(crate) fn explain(&self, reason: String) -> String {
        if self.logins.is_empty() || !reason.contains("secret") {
            return reason;
        }
        "it has another login than this broker; here the brokers' SASL login replaces the secret: all need the same user and \
         password, or a PLAIN user of super.users"
            .to_owned()
    }

    /// Checks that a node without a key has the certificate of a node. The error is a sentence for the log.
    pub(crate) fn check_certificate(&self, node: BrokerId, identity: Option<&Identity>) -> Result<(), String> {
        let Some(Identity { principal, .. }) = identity.filter(|_| !self.principals.is_empty()) else {
            return Err("nothing proves that it is a node of this cluster; set the same ottla.cluster.secret on all nodes".into());
        };
        // After a backslash, a comma is part of a value.
        let subject = principal.strip_prefix("User:").filter(|subject| !subject.contains('\\')).unwrap_or_default();
        let is_named = |name: &str| subject.split(',').any(|part| part.strip_prefix("CN=") == Some(name));
        if self.principals.contains(principal) || self.common_names.iter().any(|(id, name)| *id == node && is_named(name)) {
            return Ok(());
        }
        Err(format!("its certificate is that of {principal:?}; if that is a broker, add it to super.users on all nodes"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::security::Proof;

    #[test]
    fn a_common_name_proves_only_its_own_voter() {
        let common_names = vec![(BrokerId(2), "kafka-2".into())];
        let auth = PeerAuth { principals: vec!["User:CN=kafka-1".into()], common_names, ..PeerAuth::default() };
        let proves = |id, name| auth.check_certificate(BrokerId(id), Some(&Identity::user(name, Proof::Certificate))).is_ok();
        assert!(proves(9, "CN=kafka-1") && proves(2, "O=Shop,CN=kafka-2"));
        assert!(!proves(3, "CN=kafka-2") && !proves(2, "CN=kafka-22") && !proves(2, r"O=x\,CN=kafka-2"));
        assert!(auth.check_certificate(BrokerId(2), None).is_err());
    }
}
