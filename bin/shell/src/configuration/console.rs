//! [`ConsoleSettings`]: the address of the console, and who may use it.

use super::http::HTTP_LISTENER;
use super::layers::Counting;
use super::own::{
    CONSOLE_ANONYMOUS, CONSOLE_ASSETS, CONSOLE_CONNECT_URL, CONSOLE_HOSTS, CONSOLE_LISTENER, CONSOLE_SQL_URL, REGISTRY_LISTENER,
};
use super::{HttpPlace, ListenerSettings, NodeConfiguration};
use crate::http_client::Url;
use std::net::IpAddr;
use std::path::PathBuf;

/// The rights of a visitor without a login.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Anonymous {
    /// The console refuses every change.
    Read,
    /// Everything that `User:ANONYMOUS` may do as a Kafka client.
    Write,
}

/// The settings.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ConsoleSettings {
    /// `ottla.console.listener`.
    pub place: HttpPlace,
    /// `ottla.console.anonymous`.
    pub anonymous: Option<Anonymous>,
    /// `ottla.console.hosts`.
    pub hosts: Vec<String>,
    /// `ottla.console.assets`.
    pub assets: Option<PathBuf>,
    /// `ottla.console.sql.url`, and the settings that have the trust store for it.
    pub sql: Option<(String, ListenerSettings)>,
    /// `ottla.console.connect.url`, and the same settings.
    pub connect: Option<(String, ListenerSettings)>,
}

impl ConsoleSettings {
    /// Reads them. The error has the setting's name and a sentence.
    pub fn read(counting: &Counting<'_>) -> Result<ConsoleSettings, (&'static str, String)> {
        let filled = |name: &str| counting.get(name).map(|entry| entry.value.trim()).filter(|text| !text.is_empty());
        let anonymous = match filled(CONSOLE_ANONYMOUS) {
            None => None,
            Some(text) if text.eq_ignore_ascii_case("read") => Some(Anonymous::Read),
            Some(text) if text.eq_ignore_ascii_case("write") => Some(Anonymous::Write),
            Some(text) => return Err((CONSOLE_ANONYMOUS, format!("{CONSOLE_ANONYMOUS}={text} is not read or write."))),
        };
        let hosts = filled(CONSOLE_HOSTS).unwrap_or_default().split(',').map(str::trim).filter(|host| !host.is_empty());
        let server = |name: &'static str| {
            let Some(url) = filled(name) else { return Ok(None) };
            let all = counting.values().map(|entry| (entry.name.as_str(), entry.value.as_str()));
            match url.parse::<Url>() {
                Ok(_) => Ok(Some((url.to_owned(), ListenerSettings::of(HTTP_LISTENER, all)))),
                Err(reason) => Err((name, format!("{name} {reason}."))),
            }
        };
        Ok(ConsoleSettings {
            place: HttpPlace::read(counting, CONSOLE_LISTENER)?,
            anonymous,
            hosts: hosts.map(str::to_owned).collect(),
            assets: filled(CONSOLE_ASSETS).map(PathBuf::from),
            sql: server(CONSOLE_SQL_URL)?,
            connect: server(CONSOLE_CONNECT_URL)?,
        })
    }
}

/// The setting at fault and a sentence, if the console or the schema registry would let in visitors whom the operator may not expect.
pub(super) fn openness_fault(node: &NodeConfiguration) -> Option<(&'static str, String)> {
    let listeners = [(CONSOLE_LISTENER, &node.console.place, "the cluster"), (REGISTRY_LISTENER, &node.registry, "the schemas")];
    listeners.into_iter().filter(|_| !node.clients.is_empty()).find_map(|(setting, place, served)| {
        let address = place.address()?;
        if node.console.anonymous.is_some() {
            let sentence = format!(
                "{CONSOLE_ANONYMOUS} opens the console without a login, but all listeners for clients need one; remove the setting."
            );
            return (!node.admits_anonymous()).then_some((CONSOLE_ANONYMOUS, sentence));
        }
        let is_loopback = address.host.parse().map_or(address.host == "localhost", |ip: IpAddr| ip.to_canonical().is_loopback());
        let sentence = format!(
            "{setting}={address} lets other machines read and change {served} without a login; if you mean that, set \
             {CONSOLE_ANONYMOUS}=read or {CONSOLE_ANONYMOUS}=write."
        );
        (!is_loopback && !node.checks_clients()).then_some((setting, sentence))
    })
}
