//! A test helper: starts one broker with a listener for each security protocol, and with keys from `ottla security init`.

use crate::broker::{Broker, folder, free_port, ottla};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

/// MUTUAL requires a client certificate.
const LISTENERS: [&str; 5] = ["PLAINTEXT", "SSL", "MUTUAL", "SASL_PLAINTEXT", "SASL_SSL"];

/// The broker and its keys, gone when the test ends.
pub struct Secured {
    pub broker: Broker,
    /// The folder of `ottla security init`.
    pub keys: PathBuf,
    ports: BTreeMap<&'static str, u16>,
}

/// Runs `ottla security init` with these options; returns its output.
pub fn init(keys: &Path, options: &[&str]) -> Output {
    ottla().args(["security", "init", "--dir"]).arg(keys).args(options).output().expect("the program was built for this test")
}

impl Secured {
    /// Starts one with these settings besides. `name` is no other test's.
    pub fn start(name: &str, settings: &str) -> Secured {
        let keys = folder(name).join("keys");
        assert!(init(&keys, &["--broker", "localhost"]).status.success());
        let ports: BTreeMap<&str, u16> = LISTENERS.into_iter().map(|name| (name, free_port())).collect();
        let listeners = LISTENERS.map(|name| format!("{name}://127.0.0.1:{}", ports[name])).join(",");
        let peers = free_port();
        let text = std::fs::read_to_string(keys.join("broker-1/server.properties")).expect("it was written")
            + &format!(
                "listeners={listeners},CONTROLLER://127.0.0.1:{peers}\nadvertised.listeners={listeners}\n\
                 controller.quorum.voters=1@127.0.0.1:{peers}\nottla.metrics.listener=off\n\
                 listener.security.protocol.map=MUTUAL:SSL,CONTROLLER:SASL_SSL\nlistener.name.mutual.ssl.client.auth=required\n\
                 super.users=User:admin;User:ANONYMOUS;User:CN=broker-1\ngroup.initial.rebalance.delay.ms=0\n{settings}"
            );
        let broker = Broker::start_with(name, ports["PLAINTEXT"], ("broker.properties", &text), &[]);
        // Until the first user exists, the console answers a login with 503.
        assert!((0..500).any(|_| broker.print(&["user", "list"]).contains("admin")));
        Secured { broker, keys, ports }
    }

    /// The address of a listener.
    pub fn address(&self, listener: &str) -> String {
        format!("127.0.0.1:{}", self.ports[listener])
    }

    /// The first user's properties for this listener, overridden by these lines.
    pub fn client(&self, listener: &str, lines: &str) -> PathBuf {
        static FILES: AtomicUsize = AtomicUsize::new(0);
        let admin = std::fs::read_to_string(self.keys.join("admin.properties")).expect("it was written");
        let path = self.broker.folder.join(format!("client-{}.properties", FILES.fetch_add(1, Ordering::Relaxed)));
        std::fs::write(&path, format!("{admin}bootstrap.servers={}\n{lines}\n", self.address(listener))).expect("writable");
        path
    }

    /// The first user's password.
    pub fn password(&self) -> String {
        let admin = std::fs::read_to_string(self.keys.join("admin.properties")).expect("it was written");
        admin.split('"').nth(3).expect("a quoted password").to_owned()
    }
}

/// Runs a tool with these properties: whether it succeeds, and all that it prints.
pub fn run(config: &Path, words: &str) -> (bool, String) {
    let output = ottla().args(words.split(' ')).arg("--command-config").arg(config).stdin(Stdio::null()).output();
    let output = output.expect("the program was built for this test");
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// The output of a tool that must succeed.
#[track_caller]
pub fn succeed(config: &Path, words: &str) -> String {
    let (is_success, printed) = run(config, words);
    assert!(is_success, "{words}: {printed}");
    printed
}

/// The algorithms for a test's own TLS.
#[expect(deprecated, reason = "the broker has the same ones")]
pub fn provider() -> std::sync::Arc<rustls::crypto::CryptoProvider> {
    rustls::crypto::ring::default_provider().into()
}
