//! Reads the settings of the authorizer and the audit log, and the SCRAM users that a new cluster has from the start.

use super::first_user;
use super::layers::Counting;
use super::own::{ALLOW_EVERYONE, AUDIT_FILE, FIRST_USERS, SUPER_USERS};
use ottla_core::security::SecuritySettings;

/// The setting that turns the authorizer on.
const AUTHORIZER: &str = "authorizer.class.name";
/// The names of Kafka's own authorizers. Ottla's authorizer decides as they do.
const KAFKAS: [&str; 2] = ["org.apache.kafka.metadata.authorizer.StandardAuthorizer", "kafka.security.authorizer.AclAuthorizer"];

/// The settings, and for each wrong one its name and a sentence.
pub fn read_authorization(counting: &Counting<'_>) -> (SecuritySettings, Vec<(&'static str, String)>) {
    let text = |name: &str| counting.get(name).map_or("", |entry| entry.value.trim());
    let list = |name, separator| text(name).split(separator).map(str::trim).filter(|item| !item.is_empty());
    let mut faults = Vec::new();
    let class = text(AUTHORIZER);
    if !class.is_empty() && !KAFKAS.contains(&class) {
        faults.push((AUTHORIZER, format!("{AUTHORIZER}={class}: Ottla loads no Java classes; use {}.", KAFKAS[0])));
    }
    if let Some(wrong) = list(SUPER_USERS, ';').find(|user| !user.starts_with("User:") || user.contains(",User:"))
        && !class.is_empty()
    {
        faults.push((SUPER_USERS, format!("{SUPER_USERS}: {wrong} is not one user; write User:alice;User:bob.")));
    }
    let everyone = text(ALLOW_EVERYONE).to_ascii_lowercase();
    if !["", "true", "false"].contains(&everyone.as_str()) {
        faults.push((ALLOW_EVERYONE, format!("{ALLOW_EVERYONE}={everyone} is not true or false.")));
    }
    let first_users: Option<Vec<_>> = list(FIRST_USERS, ',').map(first_user::from_line).collect();
    if first_users.is_none() {
        let form = "NAME:MECHANISM:ITERATIONS:SALT:STORED_KEY:SERVER_KEY";
        faults.push((FIRST_USERS, format!("{FIRST_USERS} is not a list of {form}; `ottla security init` writes this line.")));
    }
    let settings = SecuritySettings {
        has_authorizer: !class.is_empty(),
        super_users: list(SUPER_USERS, ';').map(str::to_owned).collect(),
        allows_without_acl: everyone == "true",
        audits: !text(AUDIT_FILE).is_empty(),
        first_users: first_users.unwrap_or_default(),
    };
    (settings, faults)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::configuration::Sources;
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;

    fn read(name: &str, value: &str) -> Option<SecuritySettings> {
        let layers =
            Sources { set: vec![(AUTHORIZER.into(), KAFKAS[0].into()), (name.into(), value.into())], ..Sources::default() }
                .read()
                .expect("there is no file");
        let (settings, faults) = read_authorization(&layers.counting());
        faults.is_empty().then_some(settings)
    }

    #[test]
    fn a_setting_that_would_protect_less_than_it_says_is_refused() {
        assert!(read(AUTHORIZER, KAFKAS[0]).is_some_and(|settings| settings.has_authorizer));
        assert_eq!(read(SUPER_USERS, "User:CN=a,O=b; User:c").expect("legal").super_users, ["User:CN=a,O=b", "User:c"]);
        let key = STANDARD.encode([7; 32]);
        assert_eq!(
            read(FIRST_USERS, &format!("a:b:SCRAM-SHA-256:4096:AA==:{key}:{key}")).expect("legal").first_users[0].0,
            "a:b"
        );
        let short = format!("a:SCRAM-SHA-512:4096:AA==:{key}:{key}");
        for (name, value) in [
            (AUTHORIZER, "my.Own"),
            (SUPER_USERS, "alice"),
            (SUPER_USERS, "User:a,User:b"),
            (ALLOW_EVERYONE, "yes"),
            (FIRST_USERS, &short),
        ] {
            assert_eq!(read(name, value), None, "{name}={value}");
        }
    }
}
