//! The files of `ottla security init`.

use crate::broker::{folder, ottla};
use crate::secured::init;
use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// All files below a folder with their text.
fn files(folder: &Path) -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    for path in std::fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("an entry").path()) {
        if path.is_dir() {
            found.extend(files(&path));
        } else {
            found.insert(path.clone(), std::fs::read_to_string(path).expect("text"));
        }
    }
    found
}

#[test]
fn secrets_are_private_and_no_run_loses_a_file() {
    let keys = folder("init");
    let printed =
        String::from_utf8(init(&keys, &["--broker", "a.example.com,10.0.0.1", "--broker", "10.0.0.2"]).stdout).expect("UTF-8");
    let first = files(&keys);
    let password = first[&keys.join("admin.properties")].split('"').nth(3).expect("a quoted password");
    assert!(!printed.contains(password) && first.values().filter(|text| text.contains(password)).count() == 1);
    assert!(
        ["Java:", "kgo.SeedBrokers(\"a.example.com:9092\", \"10.0.0.2:9092\")", "ssl.ca.location"]
            .iter()
            .all(|part| printed.contains(part))
    );
    let users = first[&keys.join("broker-1/server.properties")].split_once("ottla.scram.first.users=").expect("a first user").1;
    let salt = base64::Engine::decode(&base64::engine::general_purpose::STANDARD, users.split(':').nth(3).expect("a salt"));
    assert!(!salt.expect("base64").iter().all(u8::is_ascii_hexdigit), "the salt looks like those of unknown users");
    assert!(String::from_utf8_lossy(&init(&keys, &[]).stderr).contains("overwrites nothing"));
    assert!(init(&keys, &["--add-broker", "a.example.com"]).status.success());
    assert!(init(&keys, &["--renew"]).status.success());
    let last = files(&keys);
    for (path, text) in &first {
        let is_renewed = path.ends_with("broker.pem");
        assert_eq!(last[path] != *text, is_renewed, "{}", path.display());
        assert!(!is_renewed || last[&path.with_extension("pem.1")] == *text);
    }
    for path in last.keys().filter(|path| !path.ends_with("ca.pem") && !path.ends_with("hosts")) {
        assert_eq!(path.metadata().expect("a file").permissions().mode() & 0o777, 0o600, "{}", path.display());
    }
    assert!(last[&keys.join("broker-3/server.properties")].contains("advertised.listeners=SASL_SSL://a.example.com:9093,"));
    for path in last.keys().filter(|path| path.ends_with("server.properties")) {
        let checked = ottla().args(["config", "check"]).arg(path).output().expect("the program was built for this test");
        assert!(checked.status.success(), "{checked:?}");
    }
    let said = |name: &str| String::from_utf8(init(&keys.join(name), &["--broker", name]).stderr).expect("UTF-8");
    assert!(said("a,b,c").contains("--broker a --broker b --broker c") && said("localhost").is_empty());
    let _ = std::fs::remove_dir_all(keys);
}
