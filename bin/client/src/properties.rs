//! [`ClientFile`]: reads the client properties file that `--command-config` names. It can also generate the text of such a file
//! for another SCRAM user of the same cluster.

use super::Security;
use crate::configuration::{ClientEntries, is_provider_setting, property};
use std::collections::BTreeMap;
use std::fmt;
use std::path::Path;

/// The setting with the addresses of the schema registry.
pub const REGISTRY_URL: &str = "schema.registry.url";

/// A client's properties file that has been read and checked.
#[derive(Clone, Default)]
pub struct ClientFile {
    entries: ClientEntries,
    values: BTreeMap<String, String>,
    /// Its TLS and login.
    pub security: Security,
}

impl ClientFile {
    /// Reads a file. The error is a sentence without a full stop.
    pub fn read(path: &Path) -> Result<ClientFile, String> {
        let entries = ClientEntries::read(path)?;
        let mut file = ClientFile { values: entries.resolve()?, entries, security: Security::default() };
        file.security = Security::read(&|name| file.get(name).map(str::to_owned))?;
        Ok(file)
    }

    /// Settings that a program has gathered itself, without placeholders.
    pub fn of_values(values: BTreeMap<String, String>) -> Result<ClientFile, String> {
        let security = Security::read(&|name| values.get(name).cloned())?;
        Ok(ClientFile { entries: ClientEntries::default(), values, security })
    }

    /// The value of a setting.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }

    /// Whether it has no settings.
    pub fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// Whether the name of a setting begins with this text.
    pub fn has_prefix(&self, prefix: &str) -> bool {
        self.values.keys().any(|name| name.starts_with(prefix))
    }

    /// The text of a file for a SCRAM user of the same cluster. It has this file's addresses and trust, and none of its keys.
    /// Placeholders stay, so that their values are not written to a file.
    pub fn for_user(&self, name: &str, password: &str, mechanism: &str) -> String {
        const SHARED: [&str; 5] =
            ["bootstrap.servers", "ssl.truststore.", "ssl.ca.", "ssl.endpoint.identification.algorithm", "ssl.enabled.protocols"];
        // The address of a registry may have a password before an @.
        let shared = self.entries.written().filter(|(name, value)| {
            SHARED.iter().any(|start| name.starts_with(start))
                || is_provider_setting(name)
                || (*name == REGISTRY_URL && !value.contains('@'))
        });
        let protocol = if self.security.has_tls() { "SASL_SSL" } else { "SASL_PLAINTEXT" };
        let shared: String = shared.map(|(name, value)| property(name, value)).collect();
        shared + &property("security.protocol", protocol) + &scram_login(name, password, mechanism)
    }
}

impl fmt::Debug for ClientFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ClientFile").finish_non_exhaustive()
    }
}

/// The lines with which a Java client, and Ottla's, logs in as a SCRAM user.
pub fn scram_login(name: &str, password: &str, mechanism: &str) -> String {
    // The backslash keeps a part of a password from being a placeholder.
    let quoted = |text: &str| format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"").replace("${", "$\\{"));
    let module = "org.apache.kafka.common.security.scram.ScramLoginModule";
    let jaas = format!("{module} required username={} password={};", quoted(name), quoted(password));
    property("sasl.mechanism", mechanism) + &property("sasl.jaas.config", &jaas)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    #[test]
    fn the_file_of_another_user_has_none_of_this_users_secrets() {
        let folder = Scratch::new();
        let path = folder.path().join("client.properties");
        let text = "bootstrap.servers=a:1\nsecurity.protocol=sasl_plaintext\nsasl.mechanisms=PLAIN\nsasl.username=admin\n\
            sasl.password=hunter2\nssl.key.password=hunter2\nschema.registry.url=http://admin:hunter2@a";
        std::fs::write(&path, text).expect("writable");
        let admin = ClientFile::read(&path).expect("valid");
        assert!(!format!("{admin:?} {:?}", admin.security).contains("hunter2"));
        let text = admin.for_user("alice", "a\"b\\c${d:é}", "SCRAM-SHA-512");
        assert!(!text.contains("hunter2") && text.starts_with("bootstrap.servers=a:1\n"), "{text}");
        std::fs::write(&path, text).expect("writable");
        let login = ClientFile::read(&path).expect("valid").security.login.expect("a login");
        assert!(matches!(&*login, crate::login::Login::Scram { password, .. } if password == "a\"b\\c${d:é}"));
    }
}
