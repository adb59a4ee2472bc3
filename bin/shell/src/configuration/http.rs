//! [`HttpSettings`]: the users file and the TLS settings of the broker's HTTP listeners. [`HttpPlace`]: the address of one HTTP
//! listener, or the fact that it is off.

use super::layers::Counting;
use super::own::{HTTP_TLS, HTTP_USERS_FILE, own_setting};
use super::{Address, ListenerSettings};

/// The name of the HTTP listener in settings that begin with `listener.name.`.
pub const HTTP_LISTENER: &str = "HTTP";

/// The address of an HTTP listener.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum HttpPlace {
    /// No listener.
    Off,
    /// The configured address. If it is taken, the broker does not start.
    At(Address),
    /// The default address. If it is taken, as for a second broker on the machine, the broker runs without this listener.
    ByDefault(Address),
}

impl HttpPlace {
    /// Reads the setting of this name. The error has the setting's name and a sentence.
    pub fn read(counting: &Counting<'_>, name: &'static str) -> Result<HttpPlace, (&'static str, String)> {
        let Some(text) = counting.get(name).map(|entry| entry.value.trim()).filter(|text| !text.is_empty()) else {
            let default = own_setting(name).and_then(|own| own.default).and_then(|text| Address::parse(text).ok());
            return Ok(default.map_or(HttpPlace::Off, HttpPlace::ByDefault));
        };
        if text.eq_ignore_ascii_case("off") {
            return Ok(HttpPlace::Off);
        }
        // Also accepts NAME://host:port, and ignores the name.
        let address = Address::parse(text.split_once("://").map_or(text, |(_, address)| address));
        address.map(HttpPlace::At).map_err(|reason| (name, format!("{name}: {reason}; use host:port or off.")))
    }

    /// The address, unless the listener is off.
    pub fn address(&self) -> Option<&Address> {
        match self {
            HttpPlace::Off => None,
            HttpPlace::At(address) | HttpPlace::ByDefault(address) => Some(address),
        }
    }
}

/// The settings.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct HttpSettings {
    /// `ottla.http.users.file`.
    pub users_file: Option<String>,
    /// The listener's `ssl.` settings, if `ottla.http.tls.enable` is true.
    pub tls: Option<ListenerSettings>,
}

impl HttpSettings {
    /// Reads them. The error has the setting's name and a sentence.
    pub fn read(counting: &Counting<'_>) -> Result<HttpSettings, (&'static str, String)> {
        let filled = |name: &str| counting.get(name).map(|entry| entry.value.trim()).filter(|text| !text.is_empty());
        let text = filled(HTTP_TLS).unwrap_or("false");
        let has_tls: bool =
            text.to_ascii_lowercase().parse().map_err(|_| (HTTP_TLS, format!("{HTTP_TLS}={text} is not true or false.")))?;
        let all = counting.values().map(|entry| (entry.name.as_str(), entry.value.as_str()));
        Ok(HttpSettings {
            users_file: filled(HTTP_USERS_FILE).map(str::to_owned),
            tls: has_tls.then(|| ListenerSettings::of(HTTP_LISTENER, all)),
        })
    }
}
