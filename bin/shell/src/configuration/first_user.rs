//! [`FirstUser`]: a SCRAM user that a new cluster has from the start. Its text form is
//! `NAME:MECHANISM:ITERATIONS:SALT:STORED_KEY:SERVER_KEY`, with the last three parts in base64. The setting
//! `ottla.scram.first.users` and the file `first-users` list their users in this form.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ottla_core::security::{ScramCredential, ScramMechanism};

/// A name with one credential.
pub type FirstUser = (String, ScramMechanism, ScramCredential);

/// The line of a user, without a line break.
pub fn to_line((name, mechanism, credential): &FirstUser) -> String {
    let keys = [&credential.salt, &credential.stored_key, &credential.server_key].map(|bytes| STANDARD.encode(bytes));
    format!("{name}:{}:{}:{}", mechanism.name(), credential.iterations, keys.join(":"))
}

/// Parses a line; `None` if it has another form.
pub fn from_line(text: &str) -> Option<FirstUser> {
    let [server_key, stored_key, salt, iterations, mechanism, name] = text.rsplitn(6, ':').collect::<Vec<_>>()[..] else {
        return None;
    };
    let mechanism = ScramMechanism::of_name(mechanism)?;
    let key = |text: &str| STANDARD.decode(text).ok().filter(|key| key.len() == mechanism.hash(&[]).len());
    let credential = ScramCredential {
        salt: STANDARD.decode(salt).ok()?,
        iterations: iterations.parse().ok().filter(|count| ScramMechanism::ITERATIONS.contains(count))?,
        stored_key: key(stored_key)?,
        server_key: key(server_key)?,
    };
    (!name.is_empty()).then(|| (name.to_owned(), mechanism, credential))
}
