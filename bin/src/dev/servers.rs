//! [`Server`]: the SQL server or the Connect worker of `ottla dev`. The brokers keep running if it can't start, or ends.

use super::http_ports::{HttpPorts, is_free, registry_urls};
use super::{DEFAULT_PORT, Dev, LOOK_EVERY, METRICS_PORTS, PEER_PORTS, describe, make_secret, program, say, tail};
use crate::shell_word::quote;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// What tells the two servers apart.
struct Kind {
    title: &'static str,
    /// Its command, and the name of its log.
    command: &'static str,
    /// The port at which that command looks for the server.
    port: u16,
    /// The second choice is this much above the first broker's port.
    ports_above: u16,
    /// The heading and the end of the command that a user tries first.
    first_use: (&'static str, &'static str),
}

const SQL: Kind = Kind { title: "SQL server", command: "sql", port: 8088, ports_above: 500, first_use: ("SQL shell:", "") };
/// Connect's usual port, 8083, is that of the third schema registry.
const CONNECT: Kind =
    Kind { title: "Connect worker", command: "connect", port: 8087, ports_above: 550, first_use: ("connectors:", " list") };
const STOP_MAX: Duration = Duration::from_secs(10);

/// A server that listens. It stops when this is dropped, and when `ottla dev` is killed.
pub(super) struct Server {
    kind: &'static Kind,
    port: u16,
    arguments: Vec<OsString>,
    log: PathBuf,
    child: Child,
    has_ended: bool,
}

/// `None` for a server that the user has turned off.
#[derive(Clone, Copy)]
pub(super) struct ServerPorts {
    pub(super) sql: Option<u16>,
    pub(super) connect: Option<u16>,
}

impl Dev {
    pub(super) fn server_ports(&self, http: &[HttpPorts]) -> ServerPorts {
        let of_brokers = (0..self.nodes).flat_map(|id| [0, PEER_PORTS, METRICS_PORTS].map(|above| self.port + above + id));
        let mut taken: Vec<u16> = of_brokers.chain(http.iter().flat_map(|ports| [ports.console, ports.registry])).collect();
        let mut choose = |kind: &Kind, wish: Option<u16>| {
            let wishes = [wish, (self.port == DEFAULT_PORT).then_some(kind.port), self.port.checked_add(kind.ports_above)];
            let any = || Some(TcpListener::bind(("127.0.0.1", 0)).ok()?.local_addr().ok()?.port());
            let port = wishes.into_iter().flatten().find(|port| is_free(*port, &taken)).or_else(any)?;
            if let Some(wish) = wish.filter(|wish| *wish != port) {
                eprintln!("Port {wish} is not available, so the {} uses port {port}.", kind.title);
            }
            taken.push(port);
            Some(port)
        };
        let sql = if self.no_sql { None } else { choose(&SQL, self.sql_port) };
        ServerPorts { sql, connect: if self.no_connect { None } else { choose(&CONNECT, self.connect_port) } }
    }

    /// Starts the servers, or says why one can't start. With `--secure`, they log in with the properties of `admin`.
    pub(super) fn start_servers(&self, ports: ServerPorts, data: &Path, admin: &Path, http: &[HttpPorts]) -> Vec<Server> {
        let brokers: Vec<String> = (0..self.nodes).map(|id| format!("127.0.0.1:{}", self.port + id)).collect();
        let (brokers, registries) = (brokers.join(","), registry_urls(http));
        let start = |kind: &'static Kind, port: u16, options: Vec<OsString>| {
            let listen = format!("127.0.0.1:{port}");
            let words =
                [kind.command, "serve", "--bootstrap-server", &brokers, "--listen", &listen, "--schema-registry", &registries];
            let mut arguments = Vec::from_iter(words.map(OsString::from).into_iter().chain(options));
            if self.secure {
                arguments.extend(
                    ["--set=authentication.method=BASIC", "--set=ottla.login.mechanisms=SCRAM-SHA-512,SCRAM-SHA-256"]
                        .map(OsString::from),
                );
                arguments.push(admin.into());
            }
            let started = Server::start(kind, port, arguments, data.join(kind.command).with_extension("log"));
            started.inspect_err(|why| eprintln!("The cluster runs without a {}: {why}", kind.title)).ok()
        };
        let connect = ports.connect.and_then(|port| start(&CONNECT, port, [allowed_files(data), secret(data)].concat()));
        let mut options = vec!["--state-dir".into(), data.join("sql").into()];
        options.extend(connect.as_ref().map(|worker| format!("--set=ksql.connect.url={}", url(worker.port)).into()));
        ports.sql.and_then(|port| start(&SQL, port, options)).into_iter().chain(connect).collect()
    }
}

/// The options that give the file connectors the folder `files`, unless the user has chosen others.
fn allowed_files(data: &Path) -> Vec<OsString> {
    let folder = data.join("files");
    let is_usable = folder.to_str().is_some_and(|path| !path.contains(',')) && std::fs::create_dir_all(&folder).is_ok();
    let is_wanted = std::env::var_os("CONNECT_OTTLA_ALLOWED_PATHS").is_none();
    if is_usable && is_wanted { vec!["--allow-path".into(), folder.into()] } else { Vec::new() }
}

/// The option that gives the worker a secret for the connectors' passwords, unless the user has chosen one.
fn secret(data: &Path) -> Vec<OsString> {
    if ["CONNECT_OTTLA_PASSWORD_SECRET", "CONNECT_OTTLA_PASSWORD_SECRET_FILE"].iter().any(|name| std::env::var_os(name).is_some())
    {
        return Vec::new();
    }
    let file = data.join("connect.secret");
    if let Err(error) = make_secret(&file) {
        eprintln!("Connectors can't have passwords, because {} can't be used: {error}.", file.display());
        return Vec::new();
    }
    vec![format!("--set=ottla.password.secret.file={}", file.display()).into()]
}

pub(super) fn url(port: u16) -> String {
    format!("http://127.0.0.1:{port}")
}

impl Server {
    fn start(kind: &'static Kind, port: u16, arguments: Vec<OsString>, log: PathBuf) -> io::Result<Server> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(&arguments).arg("--stop-with-parent").stdin(Stdio::piped()).stdout(Stdio::piped());
        // In a process group of its own, the server does not receive the terminal's Ctrl-C: it must stop before the brokers.
        let child = command.stderr(File::options().create(true).append(true).open(&log)?).process_group(0).spawn()?;
        let mut server = Server { kind, port, arguments, log, child, has_ended: false };
        // The server prints one line when it listens.
        let line = server.child.stdout.take().and_then(|out| BufReader::new(out).lines().next()).transpose()?;
        if line.is_some() { Ok(server) } else { Err(io::Error::other(tail(&server.log))) }
    }

    pub(super) fn explain(&self) {
        let Kind { title, command, port, first_use: (heading, end), .. } = *self.kind;
        let option = if self.port == port { String::new() } else { format!(" --server {}", url(self.port)) };
        say(&format!("{:20}{}   log {}", format!("{title}:"), url(self.port), self.log.display()));
        say(&format!("{heading:20}{} {command}{end}{option}", program()));
    }

    /// Reports once that the process has ended.
    pub(super) fn watch(&mut self) {
        let Some(status) = self.child.try_wait().ok().flatten().filter(|_| !self.has_ended) else { return };
        self.has_ended = true;
        let words: Vec<String> = self.arguments.iter().map(|word| quote(Path::new(word))).collect();
        say(&format!(
            "\nThe {} {}. Restart it in another terminal:\n   {} {}",
            self.kind.title,
            describe(status),
            program(),
            words.join(" ")
        ));
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.child.stdin = None;
        let end = Instant::now() + STOP_MAX;
        while matches!(self.child.try_wait(), Ok(None)) && Instant::now() < end {
            std::thread::sleep(LOOK_EVERY / 4);
        }
        let _ = (self.child.kill(), self.child.wait());
    }
}
