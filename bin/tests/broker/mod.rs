//! A test helper: starts a single broker process on loopback, and stops it when the test ends.

#![allow(dead_code, reason = "each test uses a part of it")]

pub mod http;

use std::collections::BTreeMap;
use std::io::Write;
use std::net::{Ipv4Addr, TcpListener};
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

/// The program.
pub const OTTLA: &str = env!("CARGO_BIN_EXE_ottla");

/// The only setting that brokers take from the environment of the tests.
const SHARDS_VARIABLE: &str = "KAFKA_OTTLA_SHARDS";

/// A process that ends with its test.
pub struct Process(pub Child);

impl Process {
    pub fn start(command: &mut Command) -> Process {
        Process(command.spawn().expect("the program was built for this test"))
    }

    /// Sends SIGTERM.
    pub fn stop(&self) {
        let status = Command::new("kill").arg("-TERM").arg(self.0.id().to_string()).status();
        assert!(status.is_ok_and(|status| status.success()));
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// One broker with its data, gone when the test ends.
pub struct Broker {
    process: Child,
    /// How the process was started.
    start: Command,
    pub folder: PathBuf,
    /// Where clients connect.
    pub address: String,
}

impl Broker {
    /// Starts one; `name` is no other test's.
    pub fn start(name: &str) -> Broker {
        Broker::start_set(name, "")
    }

    /// Starts one with these settings besides, a line each.
    pub fn start_set(name: &str, settings: &str) -> Broker {
        // A stranger who takes one of them before the broker does makes the test fail, not lie.
        let (clients, peers) = (free_port(), free_port());
        let properties = format!(
            "node.id=1\nlisteners=PLAINTEXT://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
             controller.quorum.voters=1@127.0.0.1:{peers}\n{settings}"
        );
        Broker::start_with(name, clients, ("broker.properties", &properties), &[])
    }

    /// Starts one with a console and these settings besides. Returns a client of the console, too.
    pub fn with_console(name: &str, settings: &str) -> (Broker, http::Http) {
        let address = format!("127.0.0.1:{}", free_port());
        (Broker::start_set(name, &format!("ottla.console.listener={address}\n{settings}")), http::Http::at(&address))
    }

    /// A broker with this file and these variables, whose clients come to this port.
    pub fn start_with(name: &str, port: u16, file: (&str, &str), environment: &[(&str, &str)]) -> Broker {
        let mut broker = Broker::launch(name, port, file, environment);
        broker.wait();
        broker
    }

    /// The same without the wait: the first of several controllers answers only when the others run.
    pub fn launch(name: &str, port: u16, (file, text): (&str, &str), environment: &[(&str, &str)]) -> Broker {
        let folder = folder(name);
        let config = folder.join(file);
        std::fs::write(&config, text).expect("the temporary folder is writable");
        let log = std::fs::File::create(folder.join("broker.log")).expect("the temporary folder is writable");
        let mut start = ottla();
        if text.contains("ottla.shards") {
            start.env_remove(SHARDS_VARIABLE);
        }
        start
            .args(["serve", "--config"])
            .arg(&config)
            .env("KAFKA_LOG_DIRS", folder.join("data"))
            // As on most servers, however few cores this machine has.
            .env("KAFKA_OTTLA_DISK_THREADS_ENABLE", "true")
            .envs(environment.iter().copied())
            .stdout(log.try_clone().expect("a file can be shared"))
            .stderr(log);
        let process = start.spawn().expect("the program was built for this test");
        Broker { process, start, folder, address: format!("127.0.0.1:{port}") }
    }

    /// Kills the process and starts another one on the same data.
    pub fn restart(&mut self) {
        self.restart_after(|_| {});
    }

    /// The same. `change` runs in between, and may change the command.
    pub fn restart_after(&mut self, change: impl FnOnce(&mut Command)) {
        self.process.kill().expect("it runs");
        self.process.wait().expect("it was started here");
        change(&mut self.start);
        self.process = self.start.spawn().expect("the program was built for this test");
        self.wait();
    }

    /// The same; how long the new process takes until it says that it is ready.
    pub fn restart_timed(&mut self) -> Duration {
        let times = |broker: &Broker| broker.log().matches(" is ready").count();
        let before = times(self);
        self.process.kill().expect("it runs");
        self.process.wait().expect("it was started here");
        let start = Instant::now();
        self.process = self.start.spawn().expect("the program was built for this test");
        while times(self) == before {
            assert!(start.elapsed() < Duration::from_secs(60), "the broker did not start: see {}", self.folder.display());
            std::thread::sleep(Duration::from_millis(1));
        }
        let taken = start.elapsed();
        self.wait();
        taken
    }

    /// Starts another process after this one has ended, and does not wait for it.
    pub fn start_again(&mut self) {
        self.process.wait().expect("it was started here");
        self.process = self.start.spawn().expect("the program was built for this test");
    }

    fn wait(&mut self) {
        let start = Instant::now();
        // The command also objects to a full disk.
        let is_up =
            |status: Output| status.status.success() || String::from_utf8_lossy(&status.stdout).contains("FULL DATA FOLDER");
        while !is_up(self.tool(&["cluster", "status", "--patience-ms", "1000"])) {
            let is_alive = self.process.try_wait().expect("it is our child").is_none();
            let is_early = start.elapsed() < Duration::from_secs(120);
            assert!(is_alive && is_early, "the broker in {} did not start:\n{}", self.folder.display(), self.log());
            std::thread::sleep(Duration::from_millis(50));
        }
    }

    /// Waits until all partitions serve. The broker confirms a new topic before its replicas have fsynced their first election.
    pub fn wait_for_leaders(&self) {
        self.print(&["cluster", "wait", "--patience-ms", "120000"]);
        self.print(&["kafka-get-offsets"]);
    }

    /// Sends a signal, such as STOP.
    pub fn signal(&self, name: &str) {
        let status = Command::new("kill").arg(format!("-{name}")).arg(self.process.id().to_string()).status();
        assert!(status.is_ok_and(|status| status.success()));
    }

    /// Injects a fault for `ms` into a broker that runs with `--faults-from-parent`.
    pub fn fault(&mut self, name: &str, ms: u32) {
        writeln!(self.process.stdin.as_mut().expect("piped"), r#"{{"fault": ["{name}"], "ms": {ms}}}"#).expect("it runs");
    }

    /// Its exit code, if it ends within this time.
    pub fn exit_within(&mut self, time: Duration) -> Option<i32> {
        let since = Instant::now();
        while since.elapsed() < time && self.process.try_wait().expect("it is our child").is_none() {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.process.try_wait().expect("it is our child")?.code()
    }

    /// Whether the process has not ended.
    pub fn is_running(&mut self) -> bool {
        self.process.try_wait().expect("it is our child").is_none()
    }

    /// The most memory that the process had so far, bytes.
    pub fn memory_most(&self) -> usize {
        self.status("VmHWM:")
    }

    /// The most that it ever asked for, used or not, bytes.
    pub fn asked_most(&self) -> usize {
        self.status("VmPeak:")
    }

    fn status(&self, name: &str) -> usize {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.process.id())).expect("it runs");
        let line = status.lines().find_map(|line| line.strip_prefix(name)).expect("Linux says so");
        1024 * line.trim().trim_end_matches(" kB").parse::<usize>().expect("a number")
    }

    /// The addresses of its listening sockets, as the kernel writes them: 127.0.0.1:80 is `0100007F:0050`.
    pub fn listening(&self) -> Vec<String> {
        const LISTENS: &str = "0A";
        let handles = std::fs::read_dir(format!("/proc/{}/fd", self.process.id())).expect("it runs");
        let own: Vec<PathBuf> = handles.filter_map(|handle| handle.ok()?.path().read_link().ok()).collect();
        let table = ["tcp", "tcp6"].map(|name| std::fs::read_to_string(format!("/proc/net/{name}")).unwrap_or_default()).concat();
        let rows = table.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let rows = rows.filter(|row| row[3] == LISTENS && own.contains(&format!("socket:[{}]", row[9]).into()));
        rows.map(|row| row[1].to_owned()).collect()
    }

    /// Its log so far.
    pub fn log(&self) -> String {
        std::fs::read_to_string(self.folder.join("broker.log")).expect("it was made at the start")
    }

    /// A tool that talks to it.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = ottla();
        command.args(arguments).args(["--bootstrap", &self.address]).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    /// Runs a tool to its end.
    pub fn tool(&self, arguments: &[&str]) -> Output {
        self.command(arguments).stdin(Stdio::null()).output().expect("the program was built for this test")
    }

    /// The output of a tool that must succeed.
    pub fn print(&self, arguments: &[&str]) -> String {
        let output = self.tool(arguments);
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("tools print UTF-8")
    }

    /// The sentence it fails with.
    pub fn sentence(&self, arguments: &[&str], code: i32) -> String {
        let output = self.tool(arguments);
        assert_eq!(output.status.code(), Some(code), "{arguments:?}");
        String::from_utf8(output.stderr).expect("tools print UTF-8")
    }

    /// The output of a tool with this standard input.
    pub fn feed(&self, arguments: &[&str], input: &str) -> String {
        let mut child = self.command(arguments).stdin(Stdio::piped()).spawn().expect("the program was built for this test");
        child.stdin.take().expect("piped").write_all(input.as_bytes()).expect("the tool reads its input");
        let output = child.wait_with_output().expect("the tool ends");
        assert!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).expect("tools print UTF-8")
    }
}

impl Drop for Broker {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
        if !std::thread::panicking() {
            let _ = std::fs::remove_dir_all(&self.folder);
        }
    }
}

/// The program, without settings from the environment of the tests.
pub fn ottla() -> Command {
    let mut command = Command::new(OTTLA);
    without_settings(&mut command);
    command
}

/// Removes the environment variables that a broker or a tool reads as settings, and keeps the default port of the metrics from it.
pub fn without_settings(command: &mut Command) {
    hold_default_metrics_port();
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("KAFKA_") || name == "CLUSTER_ID")
    {
        if name != SHARDS_VARIABLE {
            command.env_remove(name);
        }
    }
    command.env_remove("OTTLA_CLIENT_CONFIG").env_remove("OTTLA_REGISTRY");
}

/// Holds the port until all tests have ended, so that each of their brokers finds it taken. While another program has the port,
/// each call tries again.
fn hold_default_metrics_port() {
    static HOLDER: Mutex<Option<TcpListener>> = Mutex::new(None);
    let mut holder = HOLDER.lock().expect("no holder panics");
    if holder.is_none() {
        *holder = TcpListener::bind("127.0.0.1:9404").ok();
    }
}

/// A folder of this name for this run. A second test that uses the name always fails, not only when both run at the same time.
pub fn folder(name: &str) -> PathBuf {
    static OWNERS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());
    // A test's thread has the name of the test.
    if let Some(test) = std::thread::current().name() {
        let owner = OWNERS.lock().expect("no holder panics").entry(name.to_owned()).or_insert_with(|| test.to_owned()).clone();
        assert_eq!(owner, test, "two tests use the folder {name}");
    }
    let folder = std::env::temp_dir().join(format!("ottla-tools-{name}-{}", std::process::id()));
    std::fs::create_dir_all(&folder).expect("the temporary folder is writable");
    folder
}

/// Whether a server could listen on this port. The probe does not listen itself: a child that another thread is starting has a copy
/// of each socket for a moment, and the copy of a listener would keep the port taken.
pub fn is_free(port: u16) -> bool {
    let probe = tokio::net::TcpSocket::new_v4().expect("a socket");
    probe.set_reuseaddr(true).expect("a socket");
    probe.bind((Ipv4Addr::LOCALHOST, port).into()).is_ok()
}

/// Whether all ports of `ottla dev --nodes 1 --port PORT` are free. [`free_port`] would give the further ones to other tests, so
/// each caller searches a range of its own below 10,000.
pub fn is_free_for_dev(port: u16) -> bool {
    (0..6).all(|step| is_free(port + 100 * step))
}

/// A port that is free at this moment and that no other test of this run is given. It is below those that the kernel gives to connections, so
/// that none of these takes it before a broker does.
pub fn free_port() -> u16 {
    const FIRST: u32 = 10_000;
    const COUNT: u32 = 20_000;
    static GIVEN: AtomicU32 = AtomicU32::new(0);
    // Runs of several checkouts begin at different places.
    let start = std::process::id().wrapping_mul(97);
    loop {
        let number = GIVEN.fetch_add(1, Ordering::Relaxed);
        assert!(number < COUNT, "loopback has free ports");
        let port = u16::try_from(FIRST + start.wrapping_add(number) % COUNT).expect("below 30,000");
        if is_free(port) {
            return port;
        }
    }
}
