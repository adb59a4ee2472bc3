//! The files of `ottla security init`, and the commands of the book's page "Secure a cluster" as it shows them.

use crate::broker::{OTTLA, folder, ottla, without_settings};
use crate::secured::init;
use std::collections::BTreeMap;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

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

/// The test changes only the first port, to one above the ports of `examples.rs`.
#[test]
fn the_books_page_leads_to_a_client_that_writes() {
    let (steps, _) = include_str!("../book/src/security.md").split_once("## Use real machines").expect("the steps end there");
    let script: String = steps.split("```sh\n").skip(1).filter_map(|block| block.split("```").next()).collect();
    let is_free = |first: &u16| (0..9).all(|at| TcpListener::bind(("127.0.0.1", first + at / 3 * 100 + at % 3)).is_ok());
    let port = (0..30).map(|step| 32_430 + u16::try_from((std::process::id() + step) % 30).expect("small") * 3).find(is_free);
    let script = script.replace("ottla security init", &format!("ottla security init --port {}", port.expect("free ports")));
    let script =
        format!("trap 'kill -9 $(jobs -p)' EXIT\n{script}echo x | ottla produce other --command-config alice.properties || true");
    let (home, programs) = (folder("security-page"), Path::new(OTTLA).parent().expect("a folder").display());
    let mut shell = Command::new("bash");
    without_settings(&mut shell);
    shell.args(["-e", "-o", "pipefail", "-c", &script]).current_dir(&home).stdin(Stdio::null());
    let output = shell.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default())).output().expect("a bash");
    let (printed, said) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success() && printed.contains("\npaid\n"), "{printed}{said}see {}", home.display());
    assert!(said.contains("TOPIC_AUTHORIZATION_FAILED"), "{said}");
    let _ = std::fs::remove_dir_all(home);
}
