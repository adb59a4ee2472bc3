//! [`HttpSettings`]: the login and the TLS of the broker's HTTP listener.

use super::ListenerSettings;
use super::layers::Counting;
use super::own::{HTTP_TLS, HTTP_USERS_FILE};

/// The name of the HTTP listener in settings that begin with `listener.name.`.
pub const HTTP_LISTENER: &str = "HTTP";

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
