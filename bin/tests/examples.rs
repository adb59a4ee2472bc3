//! Tests that the example commands in all help texts work. The test runs them against a local cluster that `ottla dev` has
//! started.
//!
//! The test runs each example as the help text shows it, except for the changes in [`Place::adapt`]. That function replaces the
//! default ports by free ones, and shortens benchmarks.

use crate::broker::{Process, folder, free_port, ottla, without_settings};
use crate::command_tree::{self, Command as Described};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const PATIENCE: Duration = Duration::from_secs(300);

/// `ottla dev` uses ports up to 200 above the first one. These blocks are between the ports of [`free_port`] and those that the kernel gives to
/// connections.
const PORT_FIRST: u16 = 30_000;
const PORTS: u16 = 220;
/// The first registry's port is this much above the first port.
const REGISTRY_PORT: u16 = 50;
/// The same for the SQL server.
const SQL_PORT: u16 = 60;
/// The same for the Connect worker.
const CONNECT_PORT: u16 = 61;

/// The files that the examples of `ottla connect`, `ottla schema` and `ottla sql test` name.
const FILES: [(&str, &str); 5] = [
    ("lines.json", r#"{"name":"lines","config":{"connector.class":"FileStreamSource","file":"lines.txt","topic":"lines"}}"#),
    ("tests.sql", include_str!("../sql/tester/cases/assertions.sql")),
    ("orders-value.avsc", r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}]}"#),
    ("customer.proto", r#"syntax = "proto3"; message Customer { string name = 1; }"#),
    ("payment.proto", r#"syntax = "proto3"; import "customer.proto"; message Payment { Customer payer = 1; }"#),
];

/// How many independent examples run at the same time.
const SIDE_BY_SIDE: usize = 6;

/// Examples that run until a signal stops them. The test waits until they say that they are ready, and then stops them.
const SERVERS: [&str; 6] =
    ["ottla dev", "ottla connect serve", "ottla sql serve", "ottla serve", "ottla bench null", "ottla kafka-server-start server"];

/// Examples that start brokers in the background, or stop all brokers of this program: also those of other tests. `kafka_commands_server.rs`
/// runs these commands with a program of its own. `jepsen/elastic.py` runs those that need a fourth broker, and `log_dirs.rs` the one
/// that needs a lost disk. `sql/bad_records.rs` runs the one that needs dead letters. `adopt.rs` runs those that need a
/// second cluster, `backup.rs` those that need a backup, and `tiered.rs` those that need a remote store.
/// `racks.rs` runs those that need racks, and `connect/commands.rs` replays the dead letters of a connector.
const APART: [&str; 12] = [
    "ottla connect replay",
    "ottla cluster what-if",
    "ottla tiered",
    "ottla adopt",
    "ottla backup",
    "ottla sql replay",
    "-daemon",
    "ottla kafka-server-stop",
    "ottla cluster drain",
    "-controller ",
    "ottla cluster unregister",
    "ottla log give-up",
];

/// The example removes broker 4, which this cluster does not have.
const REFUSED: &str = "ottla kafka-cluster unregister";

/// These commands of Kafka print only errors.
const SILENT: [&str; 2] = ["ottla kafka-console-producer", "ottla kafka-acls --remove"];

/// Examples that others need come first, and examples that delete something come last.
const FIRST: [&str; 13] = [
    "ottla connect create",
    "ottla schema register",
    "ottla security init",
    "ottla topic create ",
    "ottla kafka-topics --create",
    "ottla kafka-storage format",
    "ottla produce",
    "ottla kafka-console-producer",
    "ottla kafka-producer-perf-test",
    "ottla bench produce",
    "ottla consume orders --group",
    "ottla kafka-console-consumer --topic user-events --group",
    "ottla kafka-console-share-consumer --topic user-events --group",
];
const LAST: [&str; 14] = [
    "ottla connect pause",
    "ottla connect stop",
    "ottla connect resume",
    "ottla connect reset",
    "ottla connect delete",
    "ottla schema import",
    "ottla schema delete",
    "ottla cluster balance",
    "ottla kafka-delete-records",
    "ottla topic delete-records",
    "ottla group delete-offsets ",
    "ottla group delete ",
    "ottla topic delete ",
    NEEDS_STOPPED_BROKERS,
];
/// `ottla log repair` refuses the folders of running brokers.
const NEEDS_STOPPED_BROKERS: &str = "ottla log";

/// These examples need a login or ACLs. They run in this order, as the first user of `ottla dev --secure`.
const SECURE: [&str; 15] = [
    "ottla user create",
    "ottla acl allow",
    "ottla acl deny",
    "ottla role grant",
    "ottla quota set",
    "ottla kafka-acls",
    "ottla kafka-delegation-tokens",
    "ottla user password",
    "ottla acl why",
    "ottla acl list",
    "ottla user list",
    "ottla role ",
    "ottla quota ",
    "ottla acl ",
    "ottla user ",
];

fn rank(example: &str) -> usize {
    let place = |list: &[&str]| list.iter().position(|words| example.contains(words));
    place(&FIRST).or_else(|| place(&LAST).map(|place| FIRST.len() + 1 + place)).unwrap_or(FIRST.len())
}

/// The folder of the examples, and the port of the first of three brokers.
struct Place {
    folder: PathBuf,
    port: u16,
}

impl Place {
    /// Starts `ottla dev` on free ports.
    fn start() -> (Place, Process) {
        let folder = folder("examples");
        // Runs of several checkouts begin at different places.
        let own = u16::try_from(std::process::id() % 11).expect("below 11");
        for block in (0..11).map(|number| (number + own) % 11) {
            let place = Place { folder: folder.clone(), port: PORT_FIRST + block * PORTS };
            let (server, is_ready) = place.start_server("ottla dev");
            if is_ready {
                return (place, server);
            }
        }
        panic!("no range of ports is free: see {}", folder.display());
    }

    fn registry(&self) -> String {
        format!("http://127.0.0.1:{}", self.port + REGISTRY_PORT)
    }

    /// The example with the ports of this place.
    fn adapt(&self, example: &str, commands: &[Described]) -> String {
        let address = |broker: u16| format!("127.0.0.1:{}", self.port + broker);
        let mut text = example.replace("127.0.0.1:9092", &address(0)).replace("127.0.0.1:9093", &address(1));
        // A registry refuses to import itself, but a context counts as another registry.
        let old = self.registry() + "/contexts/.old";
        text = text.replace("http://127.0.0.1:8081", &self.registry()).replace("http://old-registry:8081", &old);
        let path = commands.iter().map(|command| (format!("ottla {}", command.path), command));
        let path = path
            .filter(|(path, command)| (!command.is_group || command.path == "sql") && text.contains(path.as_str()))
            .max_by_key(|(path, _)| path.len());
        let (path, command) = path.unwrap_or_else(|| panic!("{example:?} runs no command"));
        if command.help.contains("[default: 127.0.0.1:9092]") && !text.contains("--bootstrap-server") {
            text = text.replacen(&path, &format!("{path} --bootstrap-server {}", address(0)), 1);
        }
        if text.contains("ottla bench produce") && !text.contains("--rate") {
            // Later examples print all records.
            text = text.replace("--seconds 5", "--rate 20 --sleep --seconds 5");
        }
        text = text.replace("--producers 16 --records 1000", "--producers 2 --records 10");
        let has_warm_up = text.contains("ottla bench") && !text.contains("bench outage");
        text.replace("--seconds 5", if has_warm_up { "--seconds 1 --warm-up 0" } else { "--seconds 1" })
    }

    fn shell(&self, text: &str) -> Command {
        let programs = Path::new(ottla().get_program()).parent().expect("a folder").display().to_string();
        let mut shell = Command::new("bash");
        without_settings(&mut shell);
        shell.args(["-o", "pipefail", "-c", text]).current_dir(&self.folder).env("HOME", &self.folder).stdin(Stdio::null());
        shell.env("PATH", format!("{programs}:{}", std::env::var("PATH").unwrap_or_default()));
        shell.env("BROWSER", "true").env("OTTLA_REGISTRY", self.registry());
        shell.env("OTTLA_SQL_SERVER", format!("http://127.0.0.1:{}", self.port + SQL_PORT));
        shell.env("OTTLA_CONNECT_SERVER", format!("http://127.0.0.1:{}", self.port + CONNECT_PORT));
        if SECURE.iter().any(|words| text.contains(words)) {
            shell.env("OTTLA_CLIENT_CONFIG", "secure/security/admin.properties");
        }
        if text.contains("kafka-storage") {
            shell.env("KAFKA_LOG_DIRS", self.folder.join("formatted"));
        }
        shell
    }

    /// Runs an example to its end: its exit status and what it printed.
    fn run(&self, text: &str) -> (ExitStatus, String) {
        static RUNS: AtomicUsize = AtomicUsize::new(0);
        let printed = self.folder.join(format!("printed-{}", RUNS.fetch_add(1, Ordering::Relaxed)));
        let out = File::create(&printed).expect("the temporary folder is writable");
        let mut shell = self.shell(text);
        shell.stdout(out.try_clone().expect("a file can be shared")).stderr(out);
        let status = wait(&mut shell.spawn().expect("there is a bash"), text);
        (status, std::fs::read_to_string(printed).expect("UTF-8"))
    }

    /// Runs an example, which must succeed and print something.
    fn check(&self, example: &str, commands: &[Described]) {
        let text = self.adapt(example, commands);
        let (status, printed) = self.run(&text);
        assert_eq!(status.success(), !example.contains(REFUSED), "{example}: {status}, run as {text}:\n{printed}");
        let may_be_silent = [" > ", " >> "].iter().chain(&SILENT).any(|words| example.contains(words));
        assert!(!printed.is_empty() || may_be_silent, "{example} prints nothing");
    }

    /// Starts a server and waits until it says that it is ready; false if it ends before.
    fn start_server(&self, example: &str) -> (Process, bool) {
        let (clients, controller) = (free_port(), free_port());
        let text = match example.strip_prefix("ottla dev") {
            Some(options) if !options.contains("--port") => {
                format!(
                    "ottla dev --port {} --registry {} --sql-port {} --connect-port {}{options}",
                    self.port,
                    self.port + REGISTRY_PORT,
                    self.port + SQL_PORT,
                    self.port + CONNECT_PORT
                )
            }
            Some(_) | None => example.replace("19092", &(self.port + 10).to_string()).replace("9999", &clients.to_string()),
        };
        let text = text.replace("--bootstrap-server 127.0.0.1:9092", &format!("--bootstrap-server 127.0.0.1:{}", self.port));
        let mut shell = self.shell(&text.replacen("ottla", "exec ottla", 1));
        shell.env("KAFKA_LOG_DIRS", self.folder.join(format!("data-{clients}")));
        shell.env("KAFKA_LISTENERS", format!("PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controller}"));
        shell.env("KAFKA_ADVERTISED_LISTENERS", format!("PLAINTEXT://127.0.0.1:{clients}"));
        shell.env("KAFKA_CONTROLLER_QUORUM_VOTERS", format!("1@127.0.0.1:{controller}"));
        let log = File::create(self.folder.join("server.log")).expect("the temporary folder is writable");
        let mut child = shell.stdout(Stdio::piped()).stderr(log).spawn().expect("there is a bash");
        let lines = BufReader::new(child.stdout.take().expect("piped")).lines();
        let is_ready = lines.map_while(Result::ok).any(|line| line.contains("is ready") || line.contains(" listens on http"));
        (Process(child), is_ready)
    }
}

fn wait(child: &mut Child, text: &str) -> ExitStatus {
    let start = Instant::now();
    loop {
        if let Some(status) = child.try_wait().expect("it is our child") {
            return status;
        }
        if start.elapsed() > PATIENCE {
            let _ = (child.kill(), child.wait());
            panic!("{text} does not end");
        }
        std::thread::sleep(Duration::from_millis(10));
    }
}

fn stop(mut server: Process, example: &str) {
    server.stop();
    let status = wait(&mut server.0, example);
    // `bench null` has no shutdown: the signal ends it.
    assert!(status.success() || example.contains("bench null"), "{example}: {status}");
}

#[test]
fn every_example_works_as_typed() {
    let commands = command_tree::all();
    let mut examples: Vec<&str> = commands.iter().flat_map(Described::examples).collect();
    examples.retain(|example| !APART.iter().any(|words| example.contains(words)));
    examples.sort_by_key(|example| (rank(example), *example));
    examples.dedup();
    assert!(examples.len() >= commands.len(), "{} examples of {} commands", examples.len(), commands.len());
    let turn = |example: &&str| SECURE.iter().position(|words| example.contains(words));
    let (mut secure, examples): (Vec<&str>, Vec<&str>) = examples.into_iter().partition(|example| turn(example).is_some());
    secure.sort_by_key(turn);
    let (place, cluster) = Place::start();
    let mut cluster = Some(cluster);
    std::fs::write(place.folder.join("server.properties"), include_str!("fixtures/server.properties")).expect("writable");
    FILES.iter().for_each(|(name, text)| std::fs::write(place.folder.join(name), text).expect("writable"));
    std::fs::create_dir_all(place.folder.join(".config/fish/completions")).expect("writable");
    // Examples that neither begin nor end something run side by side, after the ones that others need.
    let is_server = |example: &&str| *example == "ottla docs" || SERVERS.iter().any(|server| example.contains(server));
    let (apart, in_order): (Vec<&str>, Vec<&str>) = examples.into_iter().partition(|e| rank(e) == FIRST.len() && !is_server(e));
    let mut apart = Some(apart);
    for example in in_order {
        if rank(example) >= FIRST.len()
            && let Some(apart) = apart.take()
        {
            std::thread::scope(|scope| {
                // In turns, because the slow examples of `ottla bench` are neighbours.
                for share in (0..SIDE_BY_SIDE).map(|first| apart.iter().skip(first).step_by(SIDE_BY_SIDE)) {
                    scope.spawn(|| share.for_each(|example| place.check(example, commands)));
                }
            });
        }
        if example.contains(NEEDS_STOPPED_BROKERS)
            && let Some(cluster) = cluster.take()
        {
            stop(cluster, "ottla dev");
        }
        if example == "ottla dev" || example.starts_with("ottla dev ") && example.contains('#') {
            // The cluster of this test.
            continue;
        }
        if is_server(&example) {
            let (server, is_ready) = place.start_server(example);
            assert!(is_ready, "{example} does not start");
            stop(server, example);
            continue;
        }
        place.check(example, commands);
    }
    assert!(apart.is_none(), "some examples did not run");
    let (cluster, is_ready) = place.start_server("ottla dev --secure --nodes 1 --data secure");
    assert!(is_ready, "ottla dev --secure does not start");
    let admin = std::fs::read_to_string(place.folder.join("secure/security/admin.properties")).expect("it was written");
    assert!(admin.ends_with(&format!("\nschema.registry.url={}\n", place.registry())), "the properties name no registry");
    secure.iter().for_each(|example| place.check(example, commands));
    assert!(place.run("ottla connect list").1.contains("Log in with --user"));
    place.check("ottla connect create lines.json --config-file secure/security/admin.properties", commands);
    stop(cluster, "ottla dev --secure");
    let _ = std::fs::remove_dir_all(&place.folder);
}
