//! [`SaslSettings`]: the SASL settings of one listener. The function [`reception`] collects these settings for all listeners of
//! a broker, together with the limits on the rate of new connections.
//!
//! The broker looks for a setting of a SASL mechanism under three names, in this order: `listener.name.NAME.MECHANISM.KEY`,
//! `listener.name.NAME.KEY`, and `KEY`.
//!
//! Source: Kafka's `SaslChannelBuilder` and `JaasContext`. Unlike Kafka, Ottla has no GSSAPI (Kerberos), so
//! `sasl.enabled.mechanisms` defaults to the SCRAM mechanisms. Ottla also loads no Java classes, such as custom callback
//! handlers.

use super::jaas_file::{JAAS_FILE, server_module};
use super::login_classes::{LOGIN_CLASSES, is_class_of_kafka};
use super::own::OAUTH_GROUPS_CLAIM;
use super::{ListenerSettings, LoginModule, NodeConfiguration, Protocol};
use crate::oauth::{ClaimRules, KeySource, OAuthSettings};
use ottla_core::config::broker_setting;
use ottla_core::ids::ListenerId;
use ottla_core::security::sasl::{Mechanism, Method, Offer, PlainUsers, Policy};
use ottla_core::security::{ScramMechanism, TokenKey};
use ottla_net::ReceptionSettings;
use slog::Logger;
use std::collections::BTreeSet;
use std::sync::Arc;

const MECHANISMS: &str = "sasl.enabled.mechanisms";
const JAAS: &str = "sasl.jaas.config";
const PLAIN_MODULE: &str = "PlainLoginModule";
const KEYS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const RATE: &str = "max.connection.creation.rate";
const ALTERNATIVES: &str = "SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or PLAIN";

/// Settings that name a Java class which decides who gets in, with the classes of Kafka whose behaviour Ottla has.
const CLASSES: [(&str, &[&str]); 2] = [
    (
        "sasl.server.callback.handler.class",
        &["PlainServerCallbackHandler", "ScramServerCallbackHandler", "OAuthBearerValidatorCallbackHandler"],
    ),
    ("sasl.oauthbearer.jwt.validator.class", &["DefaultJwtValidator", "BrokerJwtValidator"]),
];

/// The name of a setting, and a sentence about it without a full stop.
type Fault = (String, String);

/// The SASL settings of a listener.
struct SaslSettings {
    /// The policy, still without OAUTHBEARER.
    policy: Policy,
    /// The place of OAUTHBEARER among the offers, its settings, and the length of its sessions.
    oauth: Option<(usize, OAuthSettings, Option<u64>)>,
    /// Why the listener leaves out some of its enabled mechanisms.
    unusable: Vec<Fault>,
}

/// The settings as one mechanism of a listener sees them.
struct Lookup<'a> {
    settings: &'a ListenerSettings,
    /// The mechanism in small letters with a dot, or nothing.
    prefix: String,
}

/// The errors in the settings of logins: the name of a setting, and a sentence.
pub(super) fn login_faults(node: &NodeConfiguration) -> BTreeSet<(String, String)> {
    listeners(node).flat_map(|(name, protocol, settings)| listener_faults(name, protocol, settings)).collect()
}

/// The same for one listener.
pub(super) fn listener_faults(name: &str, protocol: Protocol, settings: &ListenerSettings) -> Vec<(String, String)> {
    let sasl = if protocol.has_sasl() { SaslSettings::read(name, settings).err() } else { None };
    let builder = Lookup::new(settings, None).class("principal.builder.class", &["DefaultKafkaPrincipalBuilder"]);
    sasl.into_iter().flatten().chain(builder.err()).map(|(name, sentence)| (name, sentence + ".")).collect()
}

/// The enabled mechanisms that listeners leave out: the name of a setting, and a sentence.
pub(super) fn unusable_mechanisms(node: &NodeConfiguration) -> BTreeSet<(String, String)> {
    let with_sasl = listeners(node).filter(|(_, protocol, _)| protocol.has_sasl());
    let unusable =
        with_sasl.filter_map(|(name, _, settings)| SaslSettings::read(name, settings).ok()).flat_map(|sasl| sasl.unusable);
    unusable.map(|(name, sentence)| (name, sentence + ". The broker offers only the other mechanisms.")).collect()
}

/// The login module of a listener for a mechanism. It comes from `sasl.jaas.config` with the mechanism's prefix, or else from the
/// JAAS file, or else from `sasl.jaas.config` without that prefix, which Kafka ignores. The error is a sentence without a full stop.
pub(super) fn login_module(settings: &ListenerSettings, mechanism: &str) -> Result<Option<LoginModule>, String> {
    Lookup { settings, prefix: mechanism.to_ascii_lowercase() + "." }.module().map_err(|(_, sentence)| sentence)
}

/// The settings of logins and new connections. Loads the keys of OAuth servers, and starts the threads that refresh them.
///
/// # Errors
/// A sentence.
pub fn reception(node: &NodeConfiguration, log: &Logger) -> Result<ReceptionSettings, String> {
    let sentence = |(_, sentence): Fault| format!("{sentence}.");
    let general = ListenerSettings::flat(node.settings.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    let mut reception = ReceptionSettings {
        token_key: general.get("delegation.token.secret.key").and_then(TokenKey::new),
        rate: Lookup::new(&general, None).rate().map_err(sentence)?,
        ..ReceptionSettings::default()
    };
    for (id, (name, protocol, settings)) in (0..).map(ListenerId).zip(listeners(node)) {
        reception.listener_rates.extend(Lookup::new(settings, None).rate().map_err(sentence)?.map(|rate| (id, rate)));
        if protocol.has_sasl() {
            let sentences = |faults: Vec<Fault>| faults.into_iter().map(sentence).collect::<Vec<_>>().join("\n");
            let SaslSettings { mut policy, oauth, .. } = SaslSettings::read(name, settings).map_err(sentences)?;
            if let Some((place, oauth, session_ms_max)) = oauth {
                let method = Method::OAuthBearer(crate::oauth::start(oauth, settings, log)?);
                policy.offers.insert(place, Offer { method, session_ms_max });
            }
            reception.policies.insert(id, Arc::new(policy));
        }
    }
    Ok(reception)
}

/// The files of OAuth keys with which a broker would not start: the name of a setting, and a sentence.
pub fn key_file_faults(node: &NodeConfiguration) -> BTreeSet<(String, String)> {
    let faults = listeners(node).filter(|(_, protocol, _)| protocol.has_sasl()).filter_map(|(name, _, settings)| {
        let (_, oauth, _) = SaslSettings::read(name, settings).ok()?.oauth?;
        Some((Lookup::new(settings, Some(Mechanism::OAuthBearer)).fault(KEYS_URL, "").0, oauth.file_fault()?))
    });
    faults.collect()
}

/// The names and passwords of the users of PLAIN on the listeners for clients.
pub fn plain_passwords(node: &NodeConfiguration) -> Vec<(String, String)> {
    let with_sasl = node.clients.iter().filter(|listener| listener.protocol.has_sasl());
    let with_plain =
        with_sasl.filter(|listener| Lookup::new(&listener.settings, None).mechanisms().iter().any(|name| name == "PLAIN"));
    let modules = with_plain.filter_map(|listener| login_module(&listener.settings, "PLAIN").ok().flatten());
    let options = modules.filter(|module| module.simple_name() == PLAIN_MODULE).flat_map(|module| module.options);
    options.filter_map(|(name, password)| Some((name.strip_prefix("user_")?.to_owned(), password))).collect()
}

/// All listeners in the order of their ids: the one for other brokers comes last.
pub(super) fn listeners(node: &NodeConfiguration) -> impl Iterator<Item = (&str, Protocol, &ListenerSettings)> {
    let clients = node.clients.iter().map(|listener| (listener.name.as_str(), listener.protocol, &listener.settings));
    clients.chain(node.peers.iter().map(|_| (node.peers_name.as_str(), node.peers_protocol, &node.peers_settings)))
}

impl SaslSettings {
    /// A mechanism that Kafka would start with, but with which no client can log in here, is an error only if no other one remains.
    fn read(listener: &str, settings: &ListenerSettings) -> Result<SaslSettings, Vec<Fault>> {
        let general = Lookup::new(settings, None);
        let mut faults = Vec::new();
        let mut number = |key| general.number(key).map_err(|fault| faults.push(fault)).unwrap_or_default();
        let frame_bytes_max = usize::try_from(number("sasl.server.max.receive.size")).unwrap_or(usize::MAX);
        let failure_delay_ms = number("connection.failed.authentication.delay.ms");
        let policy = Policy { listener: listener.to_string(), offers: Vec::new(), frame_bytes_max, failure_delay_ms };
        let mut sasl = SaslSettings { policy, oauth: None, unusable: Vec::new() };
        for name in general.mechanisms() {
            let lacking = |why: &str| general.fault(MECHANISMS, &format!(": {why}; use {ALTERNATIVES}"));
            match Mechanism::of_name(&name) {
                Some(mechanism) => {
                    let lookup = Lookup::new(settings, Some(mechanism));
                    faults.extend(lookup.foreign_classes());
                    faults.extend(sasl.offer(mechanism, &lookup).err());
                }
                None if name == "GSSAPI" => sasl.unusable.push(lacking("Ottla has no GSSAPI (Kerberos)")),
                None => faults.push(lacking(&format!("{name:?} is no mechanism"))),
            }
        }
        if sasl.policy.offers.is_empty() && sasl.oauth.is_none() {
            faults.append(&mut sasl.unusable);
        }
        if faults.is_empty() { Ok(sasl) } else { Err(faults) }
    }

    fn offer(&mut self, mechanism: Mechanism, lookup: &Lookup<'_>) -> Result<(), Fault> {
        let session_ms_max = Some(lookup.number("connections.max.reauth.ms")?).filter(|ms| *ms > 0);
        let Policy { listener, offers, .. } = &mut self.policy;
        match mechanism {
            Mechanism::Scram(scram) => offers.push(Offer { method: Method::Scram(scram), session_ms_max }),
            Mechanism::Plain => match lookup.module()? {
                Some(module) if !module.is_built_in() => {
                    return Err(
                        lookup.no_users(listener, &format!(", because Ottla can't run Java classes such as {}", module.class))
                    );
                }
                Some(module) if module.simple_name() == PLAIN_MODULE => {
                    let users =
                        module.options.iter().filter_map(|(name, value)| Some((name.strip_prefix("user_")?, value.as_str())));
                    offers.push(Offer { method: Method::Plain(PlainUsers::new(users)), session_ms_max });
                }
                Some(_) => self.unusable.push(lookup.no_users(listener, "")),
                None => return Err(lookup.no_users(listener, "")),
            },
            Mechanism::OAuthBearer => match lookup.oauth(listener) {
                Err(fault) if lookup.get(KEYS_URL).is_none() => self.unusable.push(fault),
                oauth => self.oauth = Some((offers.len(), oauth?, session_ms_max)),
            },
        }
        Ok(())
    }
}

impl<'a> Lookup<'a> {
    fn new(settings: &'a ListenerSettings, mechanism: Option<Mechanism>) -> Lookup<'a> {
        Lookup { settings, prefix: mechanism.map(|mechanism| mechanism.name().to_ascii_lowercase() + ".").unwrap_or_default() }
    }

    fn get(&self, key: &str) -> Option<&'a str> {
        self.settings.get(&format!("{}{key}", self.prefix)).or_else(|| self.settings.get(key))
    }

    /// The value, or Kafka's default.
    fn text(&self, key: &str) -> &'a str {
        self.get(key).or_else(|| broker_setting(key)?.default).unwrap_or_default()
    }

    /// A fault whose sentence goes on with `rest` after the name under which the setting is set.
    fn fault(&self, key: &str, rest: &str) -> Fault {
        let own = format!("{}{key}", self.prefix);
        let name = self.settings.name_of(if self.settings.get(&own).is_some() { &own } else { key });
        (name.to_string(), format!("{name}{rest}"))
    }

    /// A negative number counts as 0.
    fn number(&self, key: &str) -> Result<u64, Fault> {
        let number =
            self.text(key).parse::<i64>().map_err(|_| self.fault(key, &format!("={} is not a number", self.text(key))))?;
        Ok(u64::try_from(number).unwrap_or(0))
    }

    /// `None` for Kafka's default, which is no limit.
    fn rate(&self) -> Result<Option<u32>, Fault> {
        Ok(u32::try_from(self.number(RATE)?).ok().filter(|rate| *rate < i32::MAX.unsigned_abs()))
    }

    /// Refuses a class of another vendor. Without its logic, the broker would let other clients in than the operator expects.
    fn class(&self, key: &str, known: &[&str]) -> Result<(), Fault> {
        let is_known =
            |class: &str| class.starts_with("org.apache.kafka.") && class.rsplit('.').take(1).any(|name| known.contains(&name));
        let Some(class) = self.get(key).filter(|class| !is_known(class)) else { return Ok(()) };
        let rest = format!(
            "={class}: Ottla can't run Java classes, and this one decides who a client is; remove the setting to get the built-in checks"
        );
        Err(self.fault(key, &rest))
    }

    fn foreign_classes(&self) -> impl Iterator<Item = Fault> {
        let of_logins = LOGIN_CLASSES.iter().filter_map(|key| {
            let class = self.get(key).filter(|class| !is_class_of_kafka(class))?;
            Some(self.fault(key, &format!("={class}: Ottla can't run Java classes; remove the setting")))
        });
        CLASSES.iter().filter_map(|(key, known)| self.class(key, known).err()).chain(of_logins)
    }

    /// The names of the enabled mechanisms, in capitals, each once.
    fn mechanisms(&self) -> Vec<String> {
        let Some(names) = self.get(MECHANISMS) else { return ScramMechanism::ALL.map(|scram| scram.name().to_string()).to_vec() };
        let mut seen = BTreeSet::new();
        names.split(',').map(|name| name.trim().to_ascii_uppercase()).filter(|name| seen.insert(name.clone())).collect()
    }

    fn module(&self) -> Result<Option<LoginModule>, Fault> {
        if self.settings.get(&format!("{}{JAAS}", self.prefix)).is_none() {
            let of_file = server_module(self.settings, self.prefix.trim_end_matches('.'));
            if let Some(module) = of_file.map_err(|sentence| (JAAS_FILE.to_string(), sentence))? {
                return Ok(Some(module));
            }
        }
        self.get(JAAS).map(LoginModule::parse).transpose().map_err(|why| self.fault(JAAS, &format!(" {why}")))
    }

    fn no_users(&self, listener: &str, because: &str) -> Fault {
        let in_file =
            self.settings.get(JAAS_FILE).map(|path| format!(", or put that module into the section KafkaServer of {path}"));
        let rest = format!(
            ": PLAIN has no users on the listener {listener}{because}; set listener.name.{}.plain.{JAAS}=\
             org.apache.kafka.common.security.plain.{PLAIN_MODULE} required user_NAME=\"PASSWORD\"; with one user_ option for each user{}",
            listener.to_ascii_lowercase(),
            in_file.unwrap_or_default()
        );
        self.fault(MECHANISMS, &rest)
    }

    fn oauth(&self, listener: &str) -> Result<OAuthSettings, Fault> {
        let Some(url) = self.get(KEYS_URL) else {
            let rest = format!(
                ": OAUTHBEARER has no keys to check tokens on the listener {listener}; set {KEYS_URL} to an https: or file: address"
            );
            return Err(self.fault(MECHANISMS, &rest));
        };
        let audiences = self.text("sasl.oauthbearer.expected.audience").split(',').map(str::trim).filter(|name| !name.is_empty());
        Ok(OAuthSettings {
            source: KeySource::parse(url).map_err(|why| self.fault(KEYS_URL, &format!(" {why}")))?,
            refresh_ms: self.number("sasl.oauthbearer.jwks.endpoint.refresh.ms")?,
            rules: ClaimRules {
                audiences: audiences.map(str::to_string).collect(),
                issuer: self.get("sasl.oauthbearer.expected.issuer").map(str::to_string),
                skew_ms: i64::try_from(self.number("sasl.oauthbearer.clock.skew.seconds")?).unwrap_or(0).saturating_mul(1000),
                user_claim: self.text("sasl.oauthbearer.sub.claim.name").to_string(),
                groups_claim: self.settings.given(OAUTH_GROUPS_CLAIM).unwrap_or("groups").to_string(),
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::{Entry, Layers, Origin, Thoroughness};

    const PLAIN: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";

    fn judged(lines: &str) -> Result<NodeConfiguration, String> {
        let base = "node.id=1\nlog.dirs=x\nlisteners=A://h:1,B://h:2,C://h:3\nlistener.security.protocol.map=A:SASL_PLAINTEXT,B:PLAINTEXT,C:SASL_PLAINTEXT";
        let entry = |(name, value): (&str, &str)| Entry { name: name.into(), value: value.into(), origin: Origin::CommandLine };
        let entries = base.lines().chain(lines.lines()).filter_map(|line| line.split_once('=')).map(entry).collect();
        let judgement = Layers { entries, ..Layers::default() }.judge(Thoroughness::Everything);
        judgement.node.ok_or_else(|| judgement.faults.iter().map(|fault| fault.sentence.clone()).collect::<Vec<_>>().join("\n"))
    }

    #[test]
    fn each_listener_and_mechanism_has_its_own_settings() {
        let lines = format!(
            "listener.name.c.{MECHANISMS}=PLAIN, scram-sha-512\nplain.{JAAS}={PLAIN} user_a=\"b\";\nconnections.max.reauth.ms=5\n\
             listener.name.c.plain.connections.max.reauth.ms=0\nlistener.name.c.connections.max.reauth.ms=7\nlistener.name.b.{RATE}=3"
        );
        let reception = reception(&judged(&lines).expect("legal"), &Logger::root(slog::Discard, slog::o!())).expect("legal");
        let offers = |id| {
            reception
                .policies
                .get(&ListenerId(id))
                .map(|policy| policy.offers.iter().map(|offer| (offer.name(), offer.session_ms_max)).collect())
        };
        assert_eq!(offers(0), Some(vec![("SCRAM-SHA-256", Some(5)), ("SCRAM-SHA-512", Some(5))]));
        assert_eq!((offers(1), offers(2)), (None, Some(vec![("PLAIN", None), ("SCRAM-SHA-512", Some(7))])));
        assert_eq!((reception.rate, Vec::from_iter(reception.listener_rates)), (None, vec![(ListenerId(1), 3)]));
    }

    #[test]
    fn a_broker_does_not_start_with_logins_that_it_cannot_check() {
        let kerberos =
            "sasl.enabled.mechanisms: Ottla has no GSSAPI (Kerberos); use SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or PLAIN.";
        assert_eq!(judged("sasl.enabled.mechanisms=GSSAPI").err().as_deref(), Some(kerberos));
        for (lines, why) in [
            ("sasl.enabled.mechanisms=MAGIC", "is no mechanism"),
            ("sasl.enabled.mechanisms=PLAIN", "PLAIN has no users"),
            ("sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=a.LdapLoginModule required user_a=hunter2;", "PLAIN has no users"),
            ("sasl.enabled.mechanisms=PLAIN\nsasl.jaas.config=PlainLoginModule required user_a=hunter2", "semicolon"),
            ("sasl.enabled.mechanisms=OAUTHBEARER", "has no keys"),
            ("sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=ldap://hunter2@h", "must begin with"),
            ("listener.name.a.scram-sha-256.sasl.server.callback.handler.class=a.ScramServerCallbackHandler", "Java classes"),
            ("listener.name.b.principal.builder.class=a.B", "Java classes"),
        ] {
            let fault = judged(lines).err().unwrap_or_default();
            assert!(fault.contains(why) && !fault.contains("hunter2"), "{lines}: {fault}");
        }
    }

    #[test]
    fn admins_log_in_at_the_controllers_listener() {
        let lines = "listeners=PLAINTEXT://h:1,CONTROLLER://h:2\nlistener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\n\
                     ottla.cluster.secret=the secret of this test";
        let reception = reception(&judged(lines).expect("legal"), &Logger::root(slog::Discard, slog::o!())).expect("legal");
        assert_eq!(Vec::from_iter(reception.policies.into_keys()), [ListenerId(1)]);
    }
}
