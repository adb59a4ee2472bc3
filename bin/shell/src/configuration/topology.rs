//! Derives from Kafka's settings through which listeners a node reaches the others, and how the nodes prove themselves.
//!
//! ACLs do not apply between nodes, so a program that passes for a broker can read all records. Two rules always hold:
//! - Records have TLS if the inter-broker listener has it, and the metadata log has TLS if the controller listener has it.
//! - A node admits a broker without a proof only where an anonymous client may do everything anyway.
//!
//! The decision note "Brokers prove that they belong to the cluster" has the reasons.

use super::node::ClientListener;
use super::own::{SECRET, SECRET_FILE};
use super::protocol_map::PROTOCOL_MAP;
use super::sasl::login_module;
use super::{ListenerSettings, NodeConfiguration, Protocol};
use ottla_core::security::sasl::Mechanism;
use ottla_net::{InterBroker, PeerAuth, Secret, Topology, Unproven};

const PROTOCOL: &str = "security.inter.broker.protocol";
const LISTENER: &str = "inter.broker.listener.name";

/// The setting at fault, and a sentence.
type Fault = (&'static str, String);

/// The controller listener or the inter-broker listener, as this node's settings describe it.
#[derive(Clone, Copy)]
struct Channel<'a> {
    protocol: Protocol,
    settings: &'a ListenerSettings,
    /// The setting with the SASL mechanism of nodes.
    mechanism: &'static str,
}

impl Channel<'_> {
    /// The name and password of this node, and then those of the other PLAIN users that may be nodes.
    fn logins(&self, super_users: &[String]) -> Option<Vec<(String, String)>> {
        let name = self.settings.get(self.mechanism).filter(|_| self.protocol.has_sasl())?.to_ascii_uppercase();
        let mechanism = Mechanism::of_name(&name).filter(|mechanism| *mechanism != Mechanism::OAuthBearer)?;
        let options = login_module(self.settings, &name).ok()??.options;
        let (own, password) = options.get("username").zip(options.get("password").filter(|password| !password.is_empty()))?;
        let others = options.iter().filter_map(|(option, password)| {
            let user = option.strip_prefix("user_").filter(|_| mechanism == Mechanism::Plain && !password.is_empty())?;
            (user == own || super_users.contains(&format!("User:{user}"))).then(|| (user.to_owned(), password.clone()))
        });
        Some([(own.clone(), password.clone())].into_iter().chain(others).collect())
    }

    fn has_password(&self) -> bool {
        self.logins(&[]).is_some()
    }

    /// Whether a certificate names the user.
    fn has_certificate(&self) -> bool {
        self.protocol == Protocol::Ssl && self.protocol.client_auth(self.settings) != "none"
    }

    fn has_login(&self) -> bool {
        self.has_password() || self.has_certificate()
    }
}

impl NodeConfiguration {
    /// The place of the inter-broker listener among the listeners for clients.
    pub fn inter_broker(&self) -> Option<usize> {
        let (name, protocol) = (self.peers_settings.get(LISTENER), self.peers_settings.get(PROTOCOL));
        let named = self.clients.iter().position(|at| at.name.eq_ignore_ascii_case(name.or(protocol).unwrap_or("PLAINTEXT")));
        let fits = |at: &ClientListener| name.is_none() && protocol.is_none_or(|word| Protocol::parse(word) == Some(at.protocol));
        named.or_else(|| self.clients.iter().position(fits))
    }

    /// Whether this node is a whole cluster by itself.
    pub fn is_sole(&self) -> bool {
        self.profile.is_broker && self.bootstrap.is_empty() && self.voters.iter().all(|(id, _)| *id == self.broker)
    }

    /// Whether other brokers must reach this one at its inter-broker listener.
    pub fn serves_inter_broker(&self) -> bool {
        if self.peers.is_some() { self.needs_inter_broker() } else { !self.is_sole() }
    }

    /// The topology. `own` has the principals of this node's certificates on the controller and the inter-broker listener.
    /// `can_dial` is false if the stores of the inter-broker listener are only fit for clients.
    pub fn topology(&self, own: [Option<String>; 2], can_dial: bool) -> Topology {
        let ([of_controller, of_inter_broker], channel) = (own, self.controller_channel());
        let mut controller = self.auth(channel, of_controller);
        let is_closed = self.is_sole() && (self.checks_clients() || self.needs_inter_broker());
        let openness = if self.is_open { Unproven::Brokers } else { Unproven::Neighbours };
        if self.trusts_all_certificates() {
            (controller.key, controller.unproven) = (Secret::default(), Unproven::Members);
        } else if !controller.has_proof() && !is_closed && self.is_open_to_all(channel) {
            controller.unproven = if self.needs_inter_broker() { Unproven::Members } else { openness };
        }
        let usable = self.inter_broker_channel().filter(|_| can_dial && self.inter_broker_fault().is_none());
        let inter_broker = usable.and_then(|(at, inter_broker)| {
            let proving = if !inter_broker.has_login() && channel.has_password() { channel } else { inter_broker };
            let mut auth = self.auth(proving, of_inter_broker);
            if !auth.has_proof() {
                auth.unproven = (!is_closed).then_some(openness)?;
            }
            let is_unfit_for_metadata = channel.protocol.has_tls() && !at.protocol.has_tls();
            Some(InterBroker { name: at.name.clone(), address: at.advertised.to_string(), auth, is_unfit_for_metadata })
        });
        Topology { is_broker: self.profile.is_broker, controller, needs_inter_broker: self.needs_inter_broker(), inter_broker }
    }

    /// The reasons why this node can't reach the others as safely as its settings ask. A sole node admits no others instead.
    pub(super) fn topology_faults(&self) -> Vec<Fault> {
        if let Some(word) = self.peers_settings.get(PROTOCOL).filter(|word| Protocol::parse(word).is_none()) {
            let sentence =
                format!("{PROTOCOL}={word} is not PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL; for TLS, write {PROTOCOL}=SSL.");
            return vec![(PROTOCOL, sentence)];
        }
        let controller = self.controller_channel();
        let is_exposed = controller.protocol.has_sasl() || !self.profile.is_broker && !self.is_open_to_all(controller);
        let of_controller = (is_exposed && !self.has_controller_proof()).then(|| self.lacks_proof(&self.peers_name, controller));
        let of_inter_broker = self.inter_broker_fault().filter(|_| self.serves_inter_broker());
        of_controller.into_iter().chain(of_inter_broker).filter(|_| !self.is_sole()).collect()
    }

    /// A warning for a broker that checks its clients, but gives its controllers no proof. Only they know whether they are open.
    pub(super) fn controller_warning(&self) -> Option<String> {
        let may_be_open = !self.profile.is_controller && (self.is_open || self.peers.is_some());
        (may_be_open && self.checks_clients() && !self.has_controller_proof()).then(|| {
            format!(
                "This broker checks its clients, but has no secret or login for the listener {}. A separate controller that demands \
                 none admits any program as a broker, which can then create users and ACLs; set the same {SECRET} or {SECRET_FILE} \
                 on all controllers and brokers.",
                self.peers_name
            )
        })
    }

    /// A note for a node that is only a controller and admits any broker. Its file does not tell whether the brokers check clients.
    pub(crate) fn openness_note(&self) -> Option<String> {
        (!self.profile.is_broker && self.topology([None, None], true).controller.unproven == Unproven::Brokers).then(|| {
            format!(
                "This controller admits any program that reaches it as a broker, which undoes the logins and ACLs of all brokers; \
                 set the same {SECRET} or {SECRET_FILE} on all controllers and brokers."
            )
        })
    }

    fn controller_channel(&self) -> Channel<'_> {
        Channel { protocol: self.peers_protocol, settings: &self.peers_settings, mechanism: "sasl.mechanism.controller.protocol" }
    }

    fn inter_broker_channel(&self) -> Option<(&ClientListener, Channel<'_>)> {
        let at = &self.clients[self.inter_broker()?];
        Some((at, Channel { protocol: at.protocol, settings: &at.settings, mechanism: "sasl.mechanism.inter.broker.protocol" }))
    }

    /// Without ACLs, the members of a cluster may have any certificate that their controller listener requires and trusts.
    fn trusts_all_certificates(&self) -> bool {
        let is_required = self.peers.is_some() && self.peers_protocol.client_auth(&self.peers_settings) == "required";
        is_required && self.secret.is_none() && !self.security.has_authorizer
    }

    fn has_controller_proof(&self) -> bool {
        !self.secret.is_none() || self.controller_channel().has_login() || self.trusts_all_certificates()
    }

    /// Whether a client without a login may do everything on a listener.
    fn is_open_to_all(&self, channel: Channel<'_>) -> bool {
        let is_super = self.security.super_users.iter().any(|user| user == "User:ANONYMOUS");
        !channel.protocol.has_sasl() && !channel.has_certificate() && (is_super || !self.security.has_authorizer)
    }

    /// Whether the controller listener is too weak for this broker's records.
    fn needs_inter_broker(&self) -> bool {
        let is_chosen = self.peers_settings.get(LISTENER).is_some() || self.peers.is_none();
        let by_name = self.inter_broker_channel().filter(|_| is_chosen).map(|(at, _)| at.protocol);
        let asks_tls =
            by_name.into_iter().chain(self.peers_settings.get(PROTOCOL).and_then(Protocol::parse)).any(Protocol::has_tls);
        // A broker that only connects to controller listeners knows them by their certificates.
        let has_proof = self.has_controller_proof() || self.peers.is_none() && self.peers_protocol.has_tls();
        self.profile.is_broker && (asks_tls && !self.peers_protocol.has_tls() || self.checks_clients() && !has_proof)
    }

    fn inter_broker_fault(&self) -> Option<Fault> {
        let asked = self.peers_settings.get(PROTOCOL).and_then(Protocol::parse);
        let fitting =
            self.inter_broker_channel().filter(|(at, _)| at.protocol.has_tls() || !asked.is_some_and(Protocol::has_tls));
        let Some((at, channel)) = fitting else {
            let sentence = format!(
                "{PROTOCOL}={0} needs an inter-broker listener with that protocol; add {0}://HOST:PORT to listeners, or write \
                 {LISTENER}=NAME in place of this line.",
                asked?
            );
            return Some((PROTOCOL, sentence));
        };
        let controller = self.controller_channel();
        // Two controllers that are brokers, too, exchange the metadata log on the connections that carry their records.
        let loses_tls = controller.protocol.has_tls() && !channel.protocol.has_tls();
        if self.needs_inter_broker() && loses_tls {
            return Some(self.lacks_proof(&self.peers_name, controller));
        }
        let has_proof = !self.secret.is_none() || channel.has_login() || controller.has_password();
        (!has_proof && !self.is_open_to_all(channel)).then(|| self.lacks_proof(&at.name, channel))
    }

    fn lacks_proof(&self, name: &str, channel: Channel<'_>) -> Fault {
        let prefix = format!("listener.name.{}", name.to_ascii_lowercase());
        let login = match channel.protocol {
            Protocol::Plaintext => format!("map {name} to SASL_SSL in {PROTOCOL_MAP}"),
            Protocol::Ssl => format!("write {prefix}.ssl.client.auth=required"),
            Protocol::SaslPlaintext | Protocol::SaslSsl => {
                format!("write {}=PLAIN, and username and password in {prefix}.plain.sasl.jaas.config", channel.mechanism)
            }
        };
        let sentence = format!(
            "The cluster checks who its clients are, but nodes do not log in on the listener {name}, so without a cluster secret a \
             program could pose as a broker and read all data; write {SECRET_FILE}=FILE with the same secret on all nodes, or {login}."
        );
        (if self.security.has_authorizer { "authorizer.class.name" } else { "listeners" }, sentence)
    }

    /// The proofs on a listener. The cluster's secret replaces all others.
    fn auth(&self, channel: Channel<'_>, own: Option<String>) -> PeerAuth {
        let (mut auth, super_users) = (PeerAuth { key: self.secret.clone(), ..PeerAuth::default() }, &self.security.super_users);
        if !self.secret.is_none() {
            return auth;
        }
        if let Some(logins) = channel.logins(super_users) {
            auth.logins = logins.iter().map(|(user, password)| Secret::of_login(user, password)).collect();
            auth.key = auth.logins[0].clone();
        } else if channel.has_certificate() {
            // No certificate has the empty principal. It keeps the list from being empty, which would mean that none is needed.
            auth.principals = super_users.iter().cloned().chain([own.unwrap_or_default()]).collect();
            let hosts = self.voters.iter().filter_map(|(id, address)| Some((*id, address.as_ref()?.host.clone())));
            let is_distinct = |host: &str| host != "localhost" && host.parse::<std::net::IpAddr>().is_err();
            auth.common_names = hosts.filter(|(_, host)| !self.security.has_authorizer && is_distinct(host)).collect();
        }
        auth
    }
}
