//! [`DynamicStores`]: gives the listeners the key stores and trust stores that a client has set with `kafka-configs`.
//!
//! These settings are in the cluster's metadata, and override those of the file. A starting broker uses the file's stores until
//! it has registered. Then it closes the connections that it has admitted by an overridden trust store. If it can't read the
//! new trust store, that listener accepts no certificate until it can.
//!
//! Source: KIP-226; KIP-978 for the names in a new certificate.

use super::{Credentials, ListenerCredentials};
use crate::configuration::{ListenerSettings, NodeConfiguration};
use crate::tls::context::Context;
use crate::tls::stores::{INLINE_TRUST, KEY_STORE, TRUST_STORE};
use ottla_core::broker::StoreChange;
use ottla_core::config::{Values, store_setting, store_values};
use ottla_core::ids::BrokerId;
use ottla_net::Stores;
use slog::{Logger, warn};
use std::path::Path;
use std::sync::atomic::Ordering;

const NOT_SUPER: &str = "Without a cluster secret, a trust store decides who passes for a broker, so only a user in super.users \
                         may name another one; ask such a user, or replace the file.";

/// The listeners of a broker, and the settings that they follow.
pub struct DynamicStores {
    listeners: ListenerCredentials,
    broker: BrokerId,
    /// Whether a client could become a broker by making a listener trust its own authority.
    guards_trust: bool,
    /// `None` until the broker has registered.
    followed: Option<Values>,
    log: Logger,
}

impl DynamicStores {
    /// Follows the dynamic settings of these listeners.
    pub fn new(node: &NodeConfiguration, listeners: &ListenerCredentials, log: &Logger) -> DynamicStores {
        let has_logins = node.checks_clients() || node.peers_protocol.client_auth(&node.peers_settings) != "none";
        // On a sole node without ACLs and super users, a broker has no right that a client lacks.
        let are_all_equal = node.is_sole() && !node.security.has_authorizer && node.security.super_users.is_empty();
        let guards_trust = has_logins && node.secret.is_none() && !are_all_equal;
        DynamicStores { listeners: listeners.clone(), broker: node.broker, guards_trust, followed: None, log: log.clone() }
    }

    fn check_listener(&self, listener: &Credentials, change: &StoreChange) -> Result<(), String> {
        let (wanted, mut settings) = (listener.0.settings.with_stores(&change.after)?, listener.in_force());
        if self.guards_trust && !change.is_of_super_user && trust_differs(&wanted, &settings) {
            return Err(NOT_SUPER.trim_end_matches('.').to_owned());
        }
        let context = open(listener, &wanted)?;
        if wanted != *settings && change.before != change.after {
            return keeps_names(listener, &context);
        }
        // No new settings will follow, so the client only asks for a new look at the files.
        *settings = wanted;
        listener.replace(context);
        Ok(())
    }

    fn apply(&self, listener: &Credentials, values: &Values) -> Result<(), String> {
        let (wanted, mut settings) = (listener.0.settings.with_stores(values)?, listener.in_force());
        if wanted == *settings {
            return Ok(());
        }
        let is_overridden = self.followed.is_none() && trust_differs(&wanted, &settings);
        listener.present().is_void.fetch_or(is_overridden, Ordering::Relaxed);
        // The thread that watches the files tries them again.
        let context = open(listener, &wanted).inspect_err(|_| *settings = wanted.clone())?;
        listener.replace(context);
        listener.tell("follows its dynamic settings", &self.log);
        let file = &listener.0.settings;
        if trust_differs(&wanted, file) || wanted.get(KEY_STORE) != file.get(KEY_STORE) {
            warn!(
                self.log,
                "listener {} has other stores than the configuration file names; a starting broker needs those of the file, so \
                 update it before they expire or are removed",
                listener.0.listener
            );
        }
        *settings = wanted;
        Ok(())
    }
}

impl Stores for DynamicStores {
    fn check(&self, change: &StoreChange) -> Result<(), String> {
        let names = || change.before.keys().chain(change.after.keys());
        if change.broker != self.broker {
            return Err(format!("Only node {} can check its stores; send the change to that node.", change.broker.0));
        }
        for listener in self.listeners.all() {
            let name = listener.0.settings.listener();
            if names().filter_map(|setting| store_setting(setting)).any(|(named, _)| named.eq_ignore_ascii_case(name)) {
                self.check_listener(listener, change).map_err(|why| format!("Listener {name}: {why}."))?;
            }
        }
        Ok(())
    }

    fn follow(&mut self, settings: &Values) {
        if self.followed.as_ref() == Some(settings) {
            return;
        }
        let values = store_values(settings);
        for listener in self.listeners.all() {
            if let Err(why) = self.apply(listener, &values) {
                warn!(self.log, "listener {} can't follow its dynamic settings: {why}", listener.0.listener);
            }
        }
        self.followed = Some(settings.clone());
    }
}

fn trust_differs(one: &ListenerSettings, other: &ListenerSettings) -> bool {
    [TRUST_STORE, INLINE_TRUST].into_iter().any(|key| one.get(key) != other.get(key))
}

/// Reads the stores, and refuses those that would cut this broker off from the others.
fn open(listener: &Credentials, settings: &ListenerSettings) -> Result<Context, String> {
    for key in [KEY_STORE, TRUST_STORE] {
        // A pipe would stop the main loop.
        if let Some(path) = settings.get(key).filter(|path| !Path::new(path).is_file()) {
            return Err(format!("{}={path} is no file that the broker can see", settings.name_of(key)));
        }
    }
    let context = listener.read(settings)?;
    context.doubt.clone().filter(|_| listener.present().doubt.is_none()).map_or(Ok(context), Err)
}

/// Clients know a broker by its alternative names. Only other brokers also know it by its subject.
fn keeps_names(listener: &Credentials, new: &Context) -> Result<(), String> {
    let old = listener.present();
    for (differs, what, setting) in [
        (listener.0.dials && old.name != new.name, "has another subject than", "ssl.allow.dn.changes"),
        (old.hosts.iter().any(|host| !new.hosts.contains(host)), "lacks an alternative name of", "ssl.allow.san.changes"),
    ] {
        if differs && !listener.0.settings.get(setting).is_some_and(|value| value.eq_ignore_ascii_case("true")) {
            return Err(format!(
                "the new certificate {what} the present one; to allow that, start the broker with {setting}=true"
            ));
        }
    }
    Ok(())
}
