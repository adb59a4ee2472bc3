//! Tests clusters in Kafka's shapes: nodes with one role, replication through the inter-broker listener, and logins in place of
//! the cluster's secret.

use crate::broker::http::Http;
use crate::broker::{Broker, Process, folder, free_port, ottla};
use crate::tls::{eventually, stores};
use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

const RECORD: &str = "a record that nobody else may read\n";
const ACLS: &str = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n";
pub const NO_HTTP: &str = "ottla.metrics.listener=off\nottla.console.listener=off\nottla.registry.listener=off\n";

/// A port in front of another one, which keeps all bytes of both directions.
struct Tap {
    port: u16,
    target: u16,
    seen: Arc<Mutex<Vec<u8>>>,
}

impl Tap {
    fn new() -> Tap {
        let tap = Tap { port: free_port(), target: free_port(), seen: Arc::default() };
        let (listener, target, seen) = (TcpListener::bind(("127.0.0.1", tap.port)).unwrap(), tap.target, tap.seen.clone());
        std::thread::spawn(move || {
            for near in listener.incoming().flatten() {
                let Ok(far) = TcpStream::connect(("127.0.0.1", target)) else { continue };
                for (mut from, mut to) in [(near.try_clone().unwrap(), far.try_clone().unwrap()), (far, near)] {
                    let (seen, mut bytes) = (seen.clone(), vec![0; 1 << 16]);
                    std::thread::spawn(move || {
                        while let Ok(count @ 1..) = from.read(&mut bytes) {
                            seen.lock().unwrap().extend(&bytes[..count]);
                            let _ = to.write_all(&bytes[..count]);
                        }
                        to.shutdown(Shutdown::Both)
                    });
                }
            }
        });
        tap
    }

    fn saw(&self, text: &str) -> bool {
        String::from_utf8_lossy(&self.seen.lock().unwrap()).contains(text.trim())
    }
}

/// A process that need not serve clients.
pub struct Node(Option<Process>, PathBuf);

impl Node {
    pub fn start(name: &str, settings: &str) -> Node {
        let mut node = Node(None, folder(name));
        std::fs::write(node.1.join("file"), format!("{settings}\nlog.dirs={}", node.1.join("data").display())).unwrap();
        node.restart();
        node
    }

    pub fn restart(&mut self) {
        self.0 = None;
        let log = std::fs::File::create(self.1.join("log")).unwrap();
        self.0 = Some(Process::start(
            ottla().args(["serve", "--config"]).arg(self.1.join("file")).stdout(log.try_clone().unwrap()).stderr(log),
        ));
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.1.join("log")).unwrap()
    }

    fn logs(&self, part: &str) {
        eventually(|| format!("no {part:?} in {}", self.log()), || self.log().contains(part));
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        self.0 = None;
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.1);
        }
    }
}

/// Node 1 is the only voter. Brokers have the inter-broker listener IN, and the open listener OUT for the test's tools.
struct Cluster {
    name: &'static str,
    controller: Tap,
    /// The protocols of CONTROLLER and IN.
    protocols: [&'static str; 2],
}

impl Cluster {
    fn new(name: &'static str, protocols: [&'static str; 2]) -> Cluster {
        Cluster { name, controller: Tap::new(), protocols }
    }

    fn common(&self, id: u8) -> String {
        let [controller, inter_broker] = self.protocols;
        format!(
            "node.id={id}\ncontroller.quorum.voters=1@127.0.0.1:{}\ncontroller.listener.names=CONTROLLER\n{NO_HTTP}\
             listener.security.protocol.map=CONTROLLER:{controller},IN:{inter_broker},OUT:PLAINTEXT\n",
            self.controller.port
        )
    }

    fn controller(&self, more: &str) -> Node {
        let own = format!("process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:{}\n{more}", self.controller.target);
        Node::start(self.name, &(self.common(1) + &own))
    }

    fn settings(&self, id: u8, (out, tap): (u16, &Tap), more: &str) -> String {
        let (role, listener) = if id == 1 {
            (",controller", format!(",CONTROLLER://127.0.0.1:{}", self.controller.target))
        } else {
            ("", String::new())
        };
        format!(
            "{}process.roles=broker{role}\nlisteners=OUT://127.0.0.1:{out},IN://127.0.0.1:{}{listener}\n\
             advertised.listeners=OUT://127.0.0.1:{out},IN://127.0.0.1:{}\ninter.broker.listener.name=IN\n{more}",
            self.common(id),
            tap.target,
            tap.port
        )
    }

    fn broker(&self, id: u8, more: &str) -> (Broker, Tap) {
        let (out, tap) = (free_port(), Tap::new());
        (Broker::start_with(&format!("{}-{id}", self.name), out, ("file", &self.settings(id, (out, &tap), more)), &[]), tap)
    }

    fn outsider(&self, more: &str) -> Node {
        Node::start(&format!("{}-outsider", self.name), &self.settings(9, (free_port(), &Tap::new()), more))
    }
}

/// Writes a record that both brokers must store, and reads it.
fn replicate(one: &Broker, other: &Broker, topic: &str) {
    other.print(&[
        "topic",
        "create",
        topic,
        "--partitions",
        "2",
        "--replication-factor",
        "2",
        "--config",
        "min.insync.replicas=2",
    ]);
    for partition in ["0", "1"] {
        other.feed(&["produce", topic, "--partition", partition], RECORD);
    }
    assert_eq!(one.print(&["consume", topic, "--max-messages", "2"]), RECORD.repeat(2));
}

fn logs(broker: &Broker, part: &str) {
    eventually(|| format!("no {part:?} in {}", broker.log()), || broker.log().contains(part));
}

fn with_controller_listener(settings: &str) -> String {
    settings.replace("\nlisteners=", &format!("\nlisteners=CONTROLLER://127.0.0.1:{},", free_port()))
}

fn certificate(key: &str) -> String {
    stores(key) + "ssl.client.auth=required\nssl.endpoint.identification.algorithm=\n"
}

fn login(user: &str, super_users: &str) -> String {
    format!(
        "{ACLS}super.users=User:ANONYMOUS;{super_users}\nsasl.enabled.mechanisms=PLAIN\nsasl.mechanism.inter.broker.protocol=PLAIN\n\
         sasl.mechanism.controller.protocol=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         username=\"{user}\" password=\"{user}-password\" user_one=\"one-password\" user_two=\"two-password\" user_alice=\"alice-password\";\n"
    )
}

#[test]
fn brokers_without_a_controller_listener_replicate_and_survive_restarts() {
    let cluster = Cluster::new("isolated", ["PLAINTEXT", "PLAINTEXT"]);
    let mut controller = cluster.controller("");
    let ((mut two, tap), (three, _)) = (cluster.broker(2, ""), cluster.broker(3, "num.network.threads=2"));
    let _silent: Vec<_> = (0..100).map(|_| TcpStream::connect(("127.0.0.1", tap.target)).unwrap()).collect();
    replicate(&two, &three, "before");
    assert!(tap.saw(RECORD) && !cluster.controller.saw(RECORD));
    controller.restart();
    two.restart();
    replicate(&two, &three, "after");
    let listed = ottla().args(["topic", "list", "--bootstrap", &format!("127.0.0.1:{}", tap.port)]).output().unwrap();
    assert!(String::from_utf8_lossy(&listed.stdout).contains("before"), "clients share the listener: {listed:?}");
}

#[test]
fn a_client_certificate_gets_no_records_even_through_an_open_controller() {
    let cluster = Cluster::new("isolated-tls", ["PLAINTEXT", "SSL"]);
    let _controller = cluster.controller("");
    let ((two, tap), (three, _)) = (cluster.broker(2, &certificate("broker.pem")), cluster.broker(3, &certificate("broker.pem")));
    replicate(&two, &three, "t");
    assert!(!tap.saw(RECORD) && !cluster.controller.saw(RECORD));
    let _alice = cluster.outsider(&(certificate("alice.pem") + "super.users=User:CN=broker"));
    logs(&two, "inter-broker port: its certificate is that of");
    logs(&two, "broker 9 can't be reached: its certificate is that of");
    assert!(!two.log().contains("connected to broker 9"));
}

#[test]
fn records_avoid_a_controller_listener_without_tls() {
    let with_secret = stores("broker.pem") + "ottla.cluster.secret=the secret of this test";
    let super_user = |key| certificate(key) + "super.users=User:CN=broker;User:CN=renewed";
    for (name, settings) in
        [("guarded-secret", [with_secret.clone(), with_secret]), ("guarded", ["broker.pem", "renewed.pem"].map(super_user))]
    {
        let cluster = Cluster::new(name, ["PLAINTEXT", "SSL"]);
        let ((one, tap), (two, _)) = (cluster.broker(1, &settings[0]), cluster.broker(2, &settings[1]));
        replicate(&one, &two, "t");
        assert!(!tap.saw(RECORD) && !cluster.controller.saw(RECORD));
    }
}

#[test]
fn metadata_avoids_an_inter_broker_listener_without_tls() {
    let cluster = Cluster::new("returning", ["SSL", "PLAINTEXT"]);
    let ((one, _), (two, tap)) = (cluster.broker(1, &certificate("broker.pem")), cluster.broker(2, &certificate("broker.pem")));
    replicate(&one, &two, "a-confidential-name");
    assert!(!tap.saw("a-confidential-name"));
    let _alice = cluster.outsider(&certificate("alice.pem"));
    logs(&one, "its certificate is that of");
}

#[test]
fn the_login_of_a_super_user_replaces_the_secret_and_that_of_a_client_does_not() {
    for (name, controller) in [("login-in", "PLAINTEXT"), ("login-both", "SASL_PLAINTEXT")] {
        let cluster = Cluster::new(name, [controller, "SASL_PLAINTEXT"]);
        let ((one, _), (two, tap)) = (cluster.broker(1, &login("one", "User:two")), cluster.broker(2, &login("two", "User:one")));
        replicate(&one, &two, "t");
        assert!(tap.saw(RECORD) && !tap.saw("one-password"));
        cluster.outsider(&login("alice", "User:one;User:alice")).logs("the brokers' SASL login replaces the secret");
        assert!(!one.log().contains("connected to broker 9"));
    }
}

#[test]
fn an_open_controller_behind_brokers_with_logins_is_reported_everywhere_and_a_closed_one_nowhere() {
    const SETTING: &str = "ottla.cluster.secret";
    let secret = "ottla.cluster.secret=the secret of this test\n";
    let check = |file: PathBuf| {
        let output =
            ottla().args(["config", "check"]).arg(&file).env("KAFKA_LOG_DIRS", file.with_file_name("data")).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).contains(SETTING)
    };
    for (name, of_controller, of_broker, is_open) in [
        ("back-open", "", login("one", "User:one"), true),
        ("back-secret", secret, login("one", "User:one") + secret, false),
        ("back-closed", "ottla.cluster.open=false", login("one", "User:one") + "ottla.cluster.open=false\n", false),
        ("back-unchecked", "", String::new(), false),
    ] {
        let cluster = Cluster::new(name, ["PLAINTEXT", if of_broker.is_empty() { "PLAINTEXT" } else { "SASL_PLAINTEXT" }]);
        let [console, metrics] = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
        let http = format!("ottla.console.listener={console}\nottla.metrics.listener={metrics}\nottla.console.anonymous=read");
        let (controller, (broker, _)) = (cluster.controller(of_controller), cluster.broker(2, &(of_broker + &http)));
        broker.print(&["topic", "create", "t"]);
        if is_open {
            logs(&broker, "controller 1 demands no secret or login");
        }
        let metric = if is_open { "\nottla_open_controllers 1\n" } else { "\nottla_open_controllers 0\n" };
        assert!(Http::at(&metrics).get("/metrics").text().contains(metric), "{name}");
        let advice = Http::at(&console).get("/api/cluster").ok()["advice"].to_string();
        let doctor = broker.print(&["doctor", "connect"]);
        let warns = broker.log().contains("This broker checks its clients");
        let said = [advice.contains(SETTING), doctor.contains(SETTING), warns, check(broker.folder.join("file"))];
        assert_eq!(said, [is_open; 4], "{name}: {advice} {doctor}");
        assert_eq!(check(controller.1.join("file")), of_controller.is_empty(), "{name}");
    }
}

#[test]
fn a_listener_that_only_the_login_protects_names_the_login_in_both_logs() {
    let cluster = Cluster::new("login-named", ["SASL_PLAINTEXT", "SASL_PLAINTEXT"]);
    let (one, _) = cluster.broker(1, &login("one", "User:one"));
    let settings = cluster.settings(9, (free_port(), &Tap::new()), "").replace(":SASL_PLAINTEXT", ":PLAINTEXT");
    Node::start("login-named-outsider", &settings).logs("it demands the brokers' SASL login and this broker has none");
    logs(&one, "this broker demands the brokers' SASL login and it has none");
    assert!(!one.log().contains("has a cluster secret"));
}

#[test]
fn a_sole_node_needs_no_secret_and_admits_no_other_without_one() {
    let key = format!("ssl.keystore.location={}", crate::tls_client::fixture("broker.pem"));
    for (name, protocol, settings) in
        [("sole-acls", "PLAINTEXT", format!("{ACLS}super.users=User:ANONYMOUS")), ("sole-tls", "SSL", key)]
    {
        let cluster = Cluster::new(name, ["PLAINTEXT", protocol]);
        let (sole, _) = cluster.broker(1, &settings);
        sole.print(&["topic", "create", "t"]);
        cluster.outsider(&(stores("broker.pem") + &settings)).logs("the same ottla.cluster.secret");
        let posing = format!("{}process.roles=controller\nlisteners=CONTROLLER://127.0.0.1:{}", cluster.common(8), free_port());
        Node::start(name, &posing).logs("it does not let this broker join");
        assert!(!sole.log().contains("connected to broker"));
    }
}

#[test]
fn the_format_step_names_the_first_controllers_of_a_dynamic_quorum() {
    for name in ["initial", "standalone"] {
        let ports = [free_port(), free_port()].map(|port| format!("127.0.0.1:{port}"));
        let both = format!("--initial-controllers=1@{}:JEXY6aqzQY-32P5TStzaFg,2@{}:MvDxzVmcRsaTz33bUuRU6A", ports[0], ports[1]);
        let start = |id: usize, flag: &str| {
            let (name, port) = (format!("{name}-{id}"), free_port());
            let text = format!(
                "node.id={id}\nlisteners=PLAINTEXT://127.0.0.1:{port},CONTROLLER://{}\n\
                 controller.quorum.bootstrap.servers={}\nlog.dirs=data\n{NO_HTTP}",
                ports[id - 1],
                ports.join(",")
            );
            std::fs::write(folder(&name).join("file"), &text).unwrap();
            let format = ["kafka-storage", "format", "-t", "4L6g3nShT-eMCtK--X86sw", "-c", "file", flag];
            assert!(ottla().args(format).current_dir(folder(&name)).output().unwrap().status.success());
            Broker::start_with(&name, port, ("file", &text), &[])
        };
        let flags = if name == "initial" { [both.as_str(); 2] } else { ["--standalone", "--no-initial-controllers"] };
        std::thread::scope(|scope| {
            let (one, two) = (scope.spawn(|| start(1, flags[0])), start(2, flags[1]));
            two.print(&["cluster", "wait", "--brokers", "2"]);
            replicate(&one.join().unwrap(), &two, "t");
        });
    }
}

#[test]
fn a_broker_that_admits_only_members_admits_the_controller_at_its_bootstrap_address() {
    for (name, protocols, of_controller, of_broker) in [
        ("seeking-login", ["PLAINTEXT", "SASL_PLAINTEXT"], String::new(), login("one", "User:one")),
        ("seeking-tls", ["SSL", "SSL"], certificate("broker.pem") + "super.users=User:CN=renewed", certificate("renewed.pem")),
    ] {
        let (cluster, out) = (Cluster::new(name, protocols), free_port());
        let _controller = cluster.controller(&of_controller);
        // The controller calls itself by another address, that of the tap.
        let seeking =
            format!("controller.quorum.voters=\ncontroller.quorum.bootstrap.servers=127.0.0.1:{}", cluster.controller.target);
        let text = with_controller_listener(&cluster.settings(2, (out, &Tap::new()), &(of_broker + &seeking)));
        Broker::start_with(&format!("{name}-2"), out, ("file", &text), &[]).print(&["topic", "create", "t"]);
    }
}

#[test]
fn a_client_certificate_on_a_controller_listener_does_not_replace_the_brokers_login() {
    let cluster = Cluster::new("doubtful", ["SSL", "SASL_SSL"]);
    let tls = |key| stores(key) + "ssl.endpoint.identification.algorithm=\n";
    let _controller = cluster.controller(&tls("broker.pem"));
    let (two, _) = cluster.broker(2, &(tls("broker.pem") + &login("two", "User:two")));
    let settings = cluster.settings(9, (free_port(), &Tap::new()), &tls("alice.pem")).replace("IN:SASL_SSL", "IN:PLAINTEXT");
    let _alice = Node::start("doubtful-outsider", &with_controller_listener(&settings));
    logs(&two, "broker 9 can't be reached: nothing proves");
    assert!(!two.log().contains("connected to broker 9"));
}
