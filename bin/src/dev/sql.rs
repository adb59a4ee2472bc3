//! [`SqlServer`]: the process `ottla sql serve` of `ottla dev`. The brokers keep running if it can't start, or ends.

use super::http_ports::{HttpPorts, is_free, registry_urls};
use super::{DEFAULT_PORT, Dev, LOOK_EVERY, METRICS_PORTS, PEER_PORTS, describe, program, say, tail};
use crate::shell_word::quote;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// ksqlDB's port, at which `ottla sql` looks for a server.
const SQL_PORT: u16 = 8088;
/// The second choice is this much above the first broker's port.
const PORTS_ABOVE: u16 = 500;
const STOP_MAX: Duration = Duration::from_secs(10);

/// A server that listens. It stops when this is dropped, and when `ottla dev` is killed.
pub(super) struct SqlServer {
    port: u16,
    arguments: Vec<OsString>,
    log: PathBuf,
    child: Child,
    has_ended: bool,
}

impl Dev {
    /// `None` with `--no-sql`.
    pub(super) fn sql_port(&self, http: &[HttpPorts]) -> Option<u16> {
        let of_brokers = (0..self.nodes).flat_map(|id| [0, PEER_PORTS, METRICS_PORTS].map(|above| self.port + above + id));
        let taken: Vec<u16> = of_brokers.chain(http.iter().flat_map(|ports| [ports.console, ports.registry])).collect();
        let wishes = [self.sql_port, (self.port == DEFAULT_PORT).then_some(SQL_PORT), self.port.checked_add(PORTS_ABOVE)];
        let any = || Some(TcpListener::bind(("127.0.0.1", 0)).ok()?.local_addr().ok()?.port());
        if self.no_sql { None } else { wishes.into_iter().flatten().find(|port| is_free(*port, &taken)).or_else(any) }
    }

    /// Starts the server, or says why it can't. With `--secure`, it logs in with the properties of `admin`.
    pub(super) fn start_sql(&self, port: u16, data: &Path, admin: &Path, http: &[HttpPorts]) -> Option<SqlServer> {
        let brokers: Vec<String> = (0..self.nodes).map(|id| format!("127.0.0.1:{}", self.port + id)).collect();
        let (brokers, listen, registries) = (brokers.join(","), format!("127.0.0.1:{port}"), registry_urls(http));
        let words = ["sql", "serve", "--bootstrap-server", &brokers, "--listen", &listen, "--schema-registry", &registries];
        let mut arguments = Vec::from(words.map(OsString::from));
        arguments.extend(["--state-dir".into(), data.join("sql").into()]);
        if self.secure {
            arguments.extend(
                ["--set=authentication.method=BASIC", "--set=ottla.login.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256"]
                    .map(OsString::from),
            );
            arguments.push(admin.into());
        }
        if let Some(wish) = self.sql_port.filter(|wish| *wish != port) {
            eprintln!("Port {wish} is not available, so the SQL server uses port {port}.");
        }
        let started = SqlServer::start(port, arguments, data.join("sql.log"));
        started.inspect_err(|why| eprintln!("The cluster runs without a SQL server: {why}")).ok()
    }
}

pub(super) fn url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

impl SqlServer {
    fn start(port: u16, arguments: Vec<OsString>, log: PathBuf) -> io::Result<SqlServer> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(&arguments).arg("--stop-with-parent").stdin(Stdio::piped()).stdout(Stdio::piped());
        // In a process group of its own, the server does not receive the terminal's Ctrl-C: it must stop before the brokers.
        let child = command.stderr(File::options().create(true).append(true).open(&log)?).process_group(0).spawn()?;
        let mut server = SqlServer { port, arguments, log, child, has_ended: false };
        // The server prints one line when it listens.
        let line = server.child.stdout.take().and_then(|out| BufReader::new(out).lines().next()).transpose()?;
        if line.is_some() { Ok(server) } else { Err(io::Error::other(tail(&server.log))) }
    }

    pub(super) fn explain(&self) {
        let option = if self.port == SQL_PORT { String::new() } else { format!(" --server {}", url(self.port)) };
        say(&format!("SQL server:         {}   log {}", url(self.port), self.log.display()));
        say(&format!("SQL shell:          {} sql{option}", program()));
    }

    /// Reports once that the process has ended.
    pub(super) fn watch(&mut self) {
        let Some(status) = self.child.try_wait().ok().flatten().filter(|_| !self.has_ended) else { return };
        self.has_ended = true;
        let words: Vec<String> = self.arguments.iter().map(|word| quote(Path::new(word))).collect();
        say(&format!(
            "\nThe SQL server {}. Restart it in another terminal:\n   {} {}",
            describe(status),
            program(),
            words.join(" ")
        ));
    }
}

impl Drop for SqlServer {
    fn drop(&mut self) {
        self.child.stdin = None;
        let end = Instant::now() + STOP_MAX;
        while matches!(self.child.try_wait(), Ok(None)) && Instant::now() < end {
            std::thread::sleep(LOOK_EVERY / 4);
        }
        let _ = (self.child.kill(), self.child.wait());
    }
}
