//! `ottla dev`: a cluster of real broker processes on loopback, to try out clients and failures.
//!
//! `ottla dev` writes one `.properties` file per broker and runs `ottla serve` with each. When you kill a broker, it prints the
//! command that restarts the broker, and does not restart it itself. When `ottla dev` ends, even by `kill -9`, its brokers stop.
//!
//! With `--plan`, `ottla dev` reads a text file of faults and their times, and injects these faults (`dev/player.rs`). It
//! restarts the brokers that such a fault has stopped.

mod effects;
mod http_ports;
mod player;
mod servers;

use self::player::Player;
use self::servers::{Server, ServerPorts};
use crate::cli::security::{DAYS_DEFAULT, Hosts, Plan, SecurityFolder, USER_DEFAULT, for_clients};
use crate::client::{CONFIG_VARIABLE, ClientFile, Failure, Security};
use crate::configuration::{
    CONSOLE_CONNECT_URL, CONSOLE_LISTENER, CONSOLE_SQL_URL, LOG_FORMAT, LOG_LEVEL, METRICS_LISTENER, REGISTRY_LISTENER,
    SECRET_FILE, belongs_to_kafka, parse_pairs, property, read_properties,
};
use crate::entropy::random_hex;
use crate::private_file;
use crate::probe::{awaits_finalize, brokers_alive};
use crate::shell_word::quote;
use crate::signals::{self, Signal};
use clap::Args;
use http_ports::{HttpPorts, name_registries, registry_urls};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf, absolute};
use std::process::{Child, ChildStdin, Command, ExitCode, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The port that the tools use, too, unless `--bootstrap-server` names another one.
const DEFAULT_PORT: u16 = 9092;
/// The largest cluster.
const NODES_MAX: u16 = 9;
/// Brokers' own ports are this much above their clients' ports.
const PEER_PORTS: u16 = 100;
/// The metrics ports are this much above the clients' ports.
const METRICS_PORTS: u16 = 200;
/// Pause between two questions whether the brokers are ready.
const READY_EVERY: Duration = Duration::from_millis(20);
const READY_MAX: Duration = Duration::from_secs(30);
const STOP_MAX: Duration = Duration::from_millis(ottla_core::limits::STOP_MS_MAX + ottla_net::limits::STOP_SYNC_MS_MAX + 5_000);
const LOOK_EVERY: Duration = Duration::from_millis(100);

const EXAMPLES: &str = "\
Examples:
  ottla dev
  ottla dev --secure --port 19092 --data secure-cluster
  ottla dev --nodes 1 --port 19092 --data one-broker --log-level debug";

/// The command line of `ottla dev`.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct Dev {
    /// Number of brokers.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=i64::from(NODES_MAX)))]
    nodes: u16,
    /// Folder for the brokers' data, configuration files and log output. If you run `ottla dev` again with the same folder, the
    /// brokers keep their data. With `--plan`, the default is `ottla-plan-data`, so that the injected faults can't destroy your
    /// usual data.
    #[arg(long, value_name = "DIR", default_value = "ottla-data")]
    #[arg(default_value_if("plan", clap::builder::ArgPredicate::IsPresent, "ottla-plan-data"))]
    data: PathBuf,
    /// Port of the first broker. The other brokers use the next ports.
    #[arg(long, default_value_t = DEFAULT_PORT)]
    port: u16,
    /// Port of the first broker's web console. The other brokers' consoles use the next ports. By default, the consoles begin at the
    /// value of --port plus 300. With the default of --port, the first one is at 8080 if that is free.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    console: Option<u16>,
    /// Port of the first broker's schema registry. The other brokers' registries use the next ports. The default is 8081. If you
    /// change --port, or if 8081 is taken, the default is the value of --port plus 400.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    registry: Option<u16>,
    /// Port of the SQL server. The default is 8088. If you change --port, or if the port is taken, the server uses the value of
    /// --port plus 500, or any free port.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    sql_port: Option<u16>,
    /// Start no SQL server.
    #[arg(long, conflicts_with = "sql_port")]
    no_sql: bool,
    /// Port of the Connect worker. The default is 8087. If you change --port, or if the port is taken, the worker uses the value
    /// of --port plus 550, or any free port. Its file connectors may use the folder `files` in --data.
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..))]
    connect_port: Option<u16>,
    /// Start no Connect worker.
    #[arg(long, conflicts_with = "connect_port")]
    no_connect: bool,
    /// Turn on TLS, SCRAM logins and ACLs. `ottla dev` creates the certificates and a super user, as `ottla security init` does,
    /// and prints how to connect.
    #[arg(long)]
    secure: bool,
    /// Inject the faults that this file (a plan) lists, to test your applications. A plan can kill and pause brokers, cut network
    /// links and fill disks. It sets the number of brokers, and begins when the cluster is ready. See "Break your application" in
    /// `ottla docs`.
    #[arg(long, value_name = "FILE", conflicts_with = "nodes")]
    plan: Option<PathBuf>,
    /// Repeat the faults of --plan until you stop the command, with a pause of five seconds between runs.
    #[arg(long, requires = "plan")]
    repeat: bool,
    /// Format of the brokers' log messages. `ottla dev` saves the format in the brokers' configuration files, so later runs use
    /// it too.
    #[arg(long, value_name = "FORMAT", value_parser = ["human", "json"])]
    log_format: Option<String>,
    /// The brokers log only messages of this severity or higher.
    #[arg(long, value_name = "LEVEL", value_parser = ["error", "warn", "info", "debug"])]
    log_level: Option<String>,
}

/// One broker process.
struct Running {
    id: u16,
    port: u16,
    config: PathBuf,
    log: PathBuf,
    /// Further options of `ottla serve`.
    options: Vec<String>,
    child: Child,
    /// The broker stops gracefully when this closes.
    stdin: Option<ChildStdin>,
    ended: Option<ExitStatus>,
}

impl Dev {
    /// Runs until Ctrl-C.
    pub fn run(mut self) -> ExitCode {
        match self.read_plan().and_then(|plan| self.dev(plan.as_ref())) {
            Ok(()) => ExitCode::SUCCESS,
            Err(reason) => {
                eprintln!("{reason}");
                ExitCode::FAILURE
            }
        }
    }

    /// Reads the plan, if there is one, and takes its number of brokers.
    fn read_plan(&mut self) -> Result<Option<ottla_plan::Plan>, String> {
        let Some(file) = &self.plan else { return Ok(None) };
        let plan = player::read(file)?;
        let too_many = || format!("The plan has {} brokers, but ottla dev runs at most {NODES_MAX}.", plan.brokers());
        self.nodes = u16::try_from(plan.brokers()).ok().filter(|nodes| *nodes <= NODES_MAX).ok_or_else(too_many)?;
        Ok(Some(plan))
    }

    fn dev(&self, plan: Option<&ottla_plan::Plan>) -> Result<(), String> {
        let data = absolute(&self.data).map_err(|error| format!("{} is no usable path: {error}.", self.data.display()))?;
        self.check_ports()?;
        let http = self.http_ports()?;
        let ports = self.server_ports(&http);
        let stops = signals::watch()?;
        let folder = SecurityFolder::at(&data.join("security"))?;
        let configs = self.write_configs(&data, &folder, &http, ports)?;
        if self.secure {
            name_registries(&folder.admin(), &http)?;
        }
        let admin = if self.secure { ClientFile::read(&folder.admin())? } else { ClientFile::default() };
        let settings = plan.iter().flat_map(|plan| &plan.configs).map(|(name, value)| format!("--set={name}={value}"));
        let options: Vec<String> = settings.chain(plan.map(|_| "--faults-from-parent".to_string())).collect();
        let mut brokers = Vec::new();
        for (id, config) in (1..).zip(configs) {
            brokers.push(Running::start(id, self.port + id - 1, config, options.clone())?);
        }
        let began = self.wait_until_ready(&mut brokers, &admin.security, &stops).and_then(|is_ready| {
            if !is_ready {
                return Ok(());
            }
            if let Some(plan) = plan {
                Player::new(plan, &mut brokers, &admin.security).create_topics()?;
            }
            let mut servers = self.start_servers(ports, &data, &folder.admin(), &http);
            self.explain(&data, &folder, &brokers, &http, &servers);
            let play = |plan| Player::new(plan, &mut brokers, &admin.security).play(self.repeat, &stops);
            if plan.map_or(Ok(true), play)? {
                watch(&mut brokers, &mut servers, &stops);
            }
            say("\nStopping the brokers.");
            Ok(())
        });
        stop(&mut brokers);
        began
    }

    fn check_ports(&self) -> Result<(), String> {
        if self.port.checked_add(METRICS_PORTS + self.nodes).is_none() {
            return Err(format!("--port {} is too high: the brokers also use the ports up to 200 above it.", self.port));
        }
        for port in (0..self.nodes).flat_map(|id| [0, PEER_PORTS, METRICS_PORTS].map(|above| self.port + above + id)) {
            TcpListener::bind(("127.0.0.1", port)).map_err(|error| {
                format!("Port {port} is not available: {error}. Stop the program that uses it, or choose another --port.")
            })?;
        }
        Ok(())
    }

    /// Writes one configuration file per broker. The number of brokers of an existing cluster can't change.
    fn write_configs(
        &self,
        data: &Path,
        security: &SecurityFolder,
        http: &[HttpPorts],
        ports: ServerPorts,
    ) -> Result<Vec<PathBuf>, String> {
        let failed = |error: io::Error| format!("{} can't be prepared: {error}.", data.display());
        fs::create_dir_all(data).map_err(failed)?;
        let config = |id: u16| data.join(format!("broker-{id}.properties"));
        let existing = (1..=NODES_MAX).filter(|id| config(*id).exists()).count();
        if existing > 0 && existing != usize::from(self.nodes) {
            return Err(format!(
                "{} contains a cluster of {existing} brokers. Use --nodes {existing}, or another folder with --data.",
                data.display()
            ));
        }
        let secret = data.join("cluster.secret");
        let shared = self.prepare_security(data, security)?;
        if !self.secure {
            make_secret(&secret).map_err(failed)?;
        }
        let voters: Vec<String> =
            (1..=self.nodes).map(|id| format!("{id}@127.0.0.1:{}", self.port + PEER_PORTS + id - 1)).collect();
        let mut configs = Vec::new();
        for (id, http) in (1..).zip(http) {
            let text = self.config_text(id, &data.join(format!("broker-{id}")), &voters.join(","), *http);
            let [sql, connect] = [ports.sql, ports.connect].map(|port| port.map(servers::url).unwrap_or_default());
            let text = format!("{text}{CONSOLE_SQL_URL}={sql}\n{CONSOLE_CONNECT_URL}={connect}\n");
            let keys =
                if self.secure { security.key_settings(id.into()) } else { format!("{SECRET_FILE}={}\n", secret.display()) };
            let text = keep_own_settings(&config(id), add_missing(text + &keys, &shared))?;
            // The properties may have secrets. If the file is a link, the link stays.
            let file = fs::canonicalize(config(id)).unwrap_or_else(|_| config(id));
            private_file::replace(&file, &text).map_err(failed)?;
            configs.push(config(id));
        }
        Ok(configs)
    }

    /// With `--secure`, creates the certificates and the first user unless they exist, and returns the settings of all brokers.
    fn prepare_security(&self, data: &Path, folder: &SecurityFolder) -> Result<String, String> {
        match (self.secure, folder.admin().exists()) {
            (false, false) => return Ok(String::new()),
            (false, true) => {
                return Err(format!(
                    "{} contains a cluster with TLS. Use --secure, or another folder with --data.",
                    data.display()
                ));
            }
            (true, false) => {
                let brokers = vec![Hosts::local(); self.nodes.into()];
                folder.create(&Plan { brokers: &brokers, port: self.port, user: USER_DEFAULT, data, days: DAYS_DEFAULT })?;
            }
            (true, true) => {}
        }
        folder.shared_settings()
    }

    fn config_text(&self, id: u16, folder: &Path, voters: &str, HttpPorts { console, registry }: HttpPorts) -> String {
        let protocol = if self.secure { "SASL_SSL" } else { "PLAINTEXT" };
        let (clients, peers) = (self.port + id - 1, self.port + PEER_PORTS + id - 1);
        let replicas = self.nodes.min(3);
        let line = |name: &str, value: &Option<String>| value.iter().map(|value| format!("{name}={value}\n")).collect::<String>();
        let logs = line(LOG_FORMAT, &self.log_format) + &line(LOG_LEVEL, &self.log_level);
        format!(
            "# `ottla dev` overwrites these settings at each run, and keeps all others that you add.\n\
             node.id={id}\n\
             listeners={protocol}://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{peers}\n\
             advertised.listeners={protocol}://127.0.0.1:{clients}\n\
             controller.quorum.voters={voters}\n\
             {METRICS_LISTENER}=127.0.0.1:{}\n\
             {CONSOLE_LISTENER}=127.0.0.1:{console}\n\
             {REGISTRY_LISTENER}=127.0.0.1:{registry}\n\
             log.dirs={}\n\
             default.replication.factor={replicas}\n\
             group.initial.rebalance.delay.ms=0\n\
             min.insync.replicas={}\n{logs}",
            clients + METRICS_PORTS,
            folder.display(),
            replicas / 2 + 1
        )
    }

    /// Waits until all brokers see a controller and each other. False if Ctrl-C came first.
    fn wait_until_ready(&self, brokers: &mut [Running], security: &Security, stops: &Receiver<Signal>) -> Result<bool, String> {
        let end = Instant::now() + READY_MAX;
        loop {
            for broker in brokers.iter_mut() {
                if let Some(status) = broker.poll() {
                    return Err(format!("Broker {} {}. The end of its log:\n{}", broker.id, describe(status), tail(&broker.log)));
                }
            }
            // Otherwise the first topic could get too few replicas.
            let seen: Result<Vec<_>, _> = brokers.iter().map(|broker| brokers_alive(broker.port, security)).collect();
            if seen.as_ref().is_ok_and(|seen| seen.iter().all(|alive| *alive == Some(usize::from(self.nodes)))) {
                return Ok(true);
            }
            if Instant::now() > end {
                if let Err(Failure::Mistaken(mistake)) = seen {
                    return Err(mistake.to_string());
                }
                return Err(format!(
                    "The brokers elected no controller within {} s. See {}.",
                    READY_MAX.as_secs(),
                    brokers[0].log.display()
                ));
            }
            match stops.recv_timeout(READY_EVERY) {
                Err(RecvTimeoutError::Timeout) => {}
                Ok(_) | Err(RecvTimeoutError::Disconnected) => return Ok(false),
            }
        }
    }

    fn explain(&self, data: &Path, security: &SecurityFolder, brokers: &[Running], http: &[HttpPorts], servers: &[Server]) {
        let program = program();
        // The first user's properties name the ports of the first run.
        let first_run = ClientFile::read(&security.admin()).unwrap_or_default();
        let known =
            first_run.get("bootstrap.servers").and_then(|servers| servers.split(',').next()?.rsplit_once(':')?.1.parse().ok());
        let at = if self.port == known.unwrap_or(DEFAULT_PORT) {
            String::new()
        } else {
            format!(" --bootstrap-server 127.0.0.1:{}", self.port)
        };
        let bootstrap: Vec<String> = brokers.iter().map(|broker| format!("127.0.0.1:{}", broker.port)).collect();
        say(&format!("Console: http://127.0.0.1:{}/", http[0].console));
        if self.secure {
            say(&format!("Log in as {USER_DEFAULT}, with the password in {}.", security.admin().display()));
        }
        say(&format!("The cluster is ready. Its data is in {}.\n", data.display()));
        say(&format!("bootstrap servers:  {}", bootstrap.join(",")));
        say(&format!("schema registry:    {}", registry_urls(http)));
        servers.iter().for_each(Server::explain);
        say("");
        for (broker, http) in brokers.iter().zip(http) {
            let (port, pid, metrics) = (broker.port, broker.child.id(), broker.port + METRICS_PORTS);
            say(&format!("broker {}   127.0.0.1:{port}   pid {pid}   log {}", broker.id, broker.log.display()));
            say(&format!("   console:     http://127.0.0.1:{}/", http.console));
            say(&format!("   metrics:     http://127.0.0.1:{metrics}/metrics   health: http://127.0.0.1:{metrics}/health"));
            say(&format!("   kill it:     kill -9 {pid}"));
            say(&format!("   restart it:  {}", broker.restart_command()));
        }
        let mut login = String::new();
        if self.secure {
            say(&format!("\n{}", for_clients(security, &bootstrap, USER_DEFAULT).trim_end()));
            login = format!("   export {CONFIG_VARIABLE}={}\n", quote(&security.admin()));
        }
        if awaits_finalize(self.port, &first_run.security).unwrap_or(false) {
            say(&format!(
                "\nThe data is of an earlier release. Until you finalize the upgrade, new features are off, and new SQL queries get \
                 the old rules.\nAfter that, you can't go back:\n{login}   {program} cluster finalize{at}"
            ));
        }
        say(&format!(
            "\nIn another terminal:\n{login}   {program} topic create greetings --partitions 3{at}\n   echo hello | {program} produce greetings{at}\n   \
             {program} consume greetings --from-beginning{at}\n\nCtrl-C stops all brokers, except those that you restarted yourself.",
        ));
    }
}

/// Prints a line. The cluster keeps running when the reader of standard output has closed the pipe, as `head` does.
fn say(line: &str) {
    let _ = writeln!(io::stdout(), "{line}");
}

impl Running {
    fn start(id: u16, port: u16, config: PathBuf, options: Vec<String>) -> Result<Running, String> {
        let failed = |error: io::Error| format!("Broker {id} can't be started: {error}.");
        let log = config.with_extension("log");
        let stderr = File::options().create(true).append(true).open(&log).map_err(failed)?;
        let stdout = stderr.try_clone().map_err(failed)?;
        let mut command = Command::new(std::env::current_exe().map_err(failed)?);
        command.arg("serve").arg("--config").arg(&config).arg("--stop-with-parent").args(&options);
        command.stdin(Stdio::piped()).stdout(stdout).stderr(stderr);
        // Environment variables would override the files of all brokers.
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(belongs_to_kafka)) {
            command.env_remove(name);
        }
        // In a process group of its own, the broker does not receive the terminal's Ctrl-C: `ottla dev` stops it.
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        let mut child = command.spawn().map_err(failed)?;
        let stdin = child.stdin.take();
        Ok(Running { id, port, config, log, options, child, stdin, ended: None })
    }

    /// Starts a new process of a broker that has ended.
    fn restart(&mut self) -> Result<(), String> {
        *self = Running::start(self.id, self.port, self.config.clone(), self.options.clone())?;
        Ok(())
    }

    /// Sends a signal, unless the process has ended: its id may be another's by now.
    fn signal(&self, signal: rustix::process::Signal) {
        if self.ended.is_none() {
            let _ = rustix::process::kill_process(rustix::process::Pid::from_child(&self.child), signal);
        }
    }

    /// Writes a line to the broker's standard input. A broker that has ended, or is paused with a full pipe, misses it.
    fn tell(&mut self, line: &str) {
        if let Some(stdin) = &mut self.stdin {
            let _ = rustix::io::ioctl_fionbio(&*stdin, true);
            let _ = stdin.write_all(line.as_bytes());
        }
    }

    /// The exit status, at the first call after the end.
    fn poll(&mut self) -> Option<ExitStatus> {
        if self.ended.is_some() {
            return None;
        }
        self.ended = self.child.try_wait().ok().flatten();
        self.ended
    }

    fn restart_command(&self) -> String {
        format!("{} serve --config {}", program(), quote(&self.config))
    }
}

/// Creates the secret of the brokers or of the Connect worker, readable by its owner only. Keeps an existing secret.
fn make_secret(path: &Path) -> io::Result<()> {
    match fs::read(path) {
        Ok(secret) if !secret.trim_ascii().is_empty() => return Ok(()),
        // A power cut may have left an empty file.
        Ok(_) => {}
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => return Err(error),
    }
    private_file::replace(path, &(random_hex::<32>().map_err(io::Error::other)? + "\n"))
}

/// Adds the settings of the existing file that the new text does not set. Fails if that would lose a line.
fn keep_own_settings(config: &Path, text: String) -> Result<String, String> {
    let lines = if config.exists() { read_properties(config).map_err(|why| why + ".")? } else { Vec::new() };
    Ok(add_missing(text, &lines.iter().map(|line| property(&line.name, &line.value)).collect::<String>()))
}

/// Adds the settings of `other` that the text does not set.
fn add_missing(mut text: String, other: &str) -> String {
    let written = parse_pairs(&text);
    for (name, value) in parse_pairs(other) {
        if !written.iter().any(|(known, _)| *known == name) {
            text.push_str(&property(&name, &value));
        }
    }
    text
}

/// This program, as a shell starts it from any folder.
fn program() -> String {
    std::env::current_exe().map_or_else(|_| "ottla".to_string(), |path| quote(&path))
}

fn describe(status: ExitStatus) -> String {
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("ended with exit code {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => "ended".to_string(),
    }
}

fn tail(log: &Path) -> String {
    let lines: Vec<String> =
        File::open(log).map_or_else(|_| Vec::new(), |file| BufReader::new(file).lines().map_while(Result::ok).collect());
    lines[lines.len().saturating_sub(5)..].join("\n")
}

/// Reports each process that ends, until Ctrl-C.
fn watch(brokers: &mut [Running], servers: &mut [Server], stops: &Receiver<Signal>) {
    while stops.recv_timeout(LOOK_EVERY) == Err(RecvTimeoutError::Timeout) {
        servers.iter_mut().for_each(Server::watch);
        for broker in brokers.iter_mut() {
            if let Some(status) = broker.poll() {
                say(&format!("\nBroker {} {}. Restart it in another terminal:", broker.id, describe(status)));
                say(&format!("   {}", broker.restart_command()));
            }
        }
    }
}

/// Stops all brokers gracefully, and kills those that take longer than [`STOP_MAX`].
fn stop(brokers: &mut [Running]) {
    for broker in brokers.iter_mut() {
        broker.stdin = None;
    }
    let end = Instant::now() + STOP_MAX;
    while brokers.iter_mut().any(|broker| broker.poll().is_none() && broker.ended.is_none()) && Instant::now() < end {
        thread::sleep(LOOK_EVERY / 4);
    }
    for broker in brokers.iter_mut().filter(|broker| broker.ended.is_none()) {
        say(&format!("Broker {} did not stop within {} s: killing it.", broker.id, STOP_MAX.as_secs()));
        let _ = broker.child.kill();
        let _ = broker.child.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::make_secret;
    use crate::scratch::Scratch;
    use std::fs;

    #[test]
    fn an_empty_secret_file_is_replaced_and_a_secret_stays() {
        let folder = Scratch::new();
        let path = folder.path().join("cluster.secret");
        fs::write(&path, "\n").expect("writable");
        make_secret(&path).expect("writable");
        let secret = fs::read_to_string(&path).expect("it was written");
        assert_eq!(secret.trim().len(), 64);
        make_secret(&path).expect("readable");
        assert_eq!(fs::read_to_string(&path).expect("it stays"), secret);
    }

    #[test]
    fn no_setting_of_an_edited_file_is_lost() {
        let folder = crate::scratch::Scratch::new();
        let path = folder.path().join("broker.properties");
        fs::write(&path, b"# K\xf6ln\ra=old\rb=own").expect("writable");
        assert_eq!(super::keep_own_settings(&path, "a=new\n".to_owned()).as_deref(), Ok("a=new\nb=own\n"));
        fs::write(&path, "a=1\nb=C:\\users").expect("writable");
        assert!(super::keep_own_settings(&path, String::new()).is_err_and(|why| why.contains("broker.properties:2: ")));
    }
}
