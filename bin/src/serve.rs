//! `ottla serve`: runs one broker until SIGTERM.
//!
//! `ottla serve` reads the configuration, opens the data folder, binds the ports, recovers the logs and runs the broker's main
//! loop. If the broker can't start or continue, it prints one sentence on stderr and exits with code 1. If an operator has
//! unregistered the broker, the exit code is [`EXIT_UNREGISTERED`] instead. It is safe to stop the broker with `kill -9`.

use crate::audit_file::{AuditFile, FILE_BYTES_MAX};
use crate::configuration::AUDIT_FILE;
use crate::configuration::{
    CONSOLE_LISTENER, Finding, LOG_FORMAT, LOG_LEVEL, Layers, LogFormat, LogSettings, METRICS_LISTENER, NodeConfiguration,
    REGISTRY_LISTENER, SECRET_FILE, Sources, StoreSettings, Thoroughness, read_remote_store,
};
use crate::data_folder::{cluster_id_of, mark_for_journals};
use crate::data_folders::DataFolders;
use crate::disk::{Folders, FoundDisk, Layout};
use crate::embedded::{BOOK, CONSOLE};
use crate::entropy::entropy;
use crate::history::{History, Journal, Series};
use crate::host::TokioHost;
use crate::http::Here;
use crate::http_ports::{EmbeddedFiles, HttpPorts};
use crate::logs::{self, Dropped, Logs};
use crate::metrics::{Counted, Volumes};
use crate::ports::Ports;
use crate::sockets::PeerTls;
use crate::threads::{self, NetworkThreads, Plan};
use crate::tls::ListenerCredentials;
use crate::trouble;
use clap::Args;
use ottla_core::config::BrokerSettings;
use ottla_core::controller::ListenerEndpoint;
use ottla_core::error::Fatal;
use ottla_core::input::Input;
use ottla_core::output::Outputs;
use ottla_core::{Broker, BrokerConfig, Recovery};
use ottla_net::{
    ClientLimits, Ended, Event, Host, Inbox, Node, NodeSettings, PeerBook, ShardTimes, Topology, Unproven, identity_at,
};
use ottla_shell::remote_store::StoreThreads;
use ottla_shell::shard_threads::{ShardThreads, default_shards};
use slog::{Logger, error, info, o, warn};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::LocalSet;

/// Clients may use one in this many file handles of the process.
const HANDLES_FOR_CLIENTS: usize = 2;
/// The disk may keep one in this many open, and as many for files that wait for an fsync. A tenth remains for threads and other brokers.
const HANDLES_FOR_FILES: usize = 5;

/// The exit code of a broker that the operator has unregistered. A restart with the same data folder would end in the same way.
const EXIT_UNREGISTERED: u8 = 3;

const EXAMPLES: &str = "\
--set overrides environment variables, which override the configuration file. The variables have the same names as in Kafka's
container images: for example, KAFKA_LOG_DIRS sets log.dirs. You need not run `kafka-storage format`: the broker formats an empty
data folder when it starts.

Examples:
  ottla serve --config server.properties
  ottla serve --config server.properties --set log.retention.ms=86400000
  KAFKA_NODE_ID=1 KAFKA_LOG_DIRS=data ottla serve";

/// The command line of `ottla serve`.
#[derive(Debug, Default, Args)]
#[command(after_help = EXAMPLES)]
pub struct Serve {
    /// The broker's configuration: a Kafka `.properties` file, or TOML if the name ends in `.toml`.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override a setting of the configuration file, such as num.partitions=3. Repeat the option for more settings. If you give a
    /// setting twice, the last value applies.
    #[arg(long, value_name = "KEY=VALUE", value_parser = crate::cli::key_and_value)]
    set: Vec<(String, String)>,
    /// Serve the HTTP endpoints /metrics and /health at this address; `off` disables them. This option sets
    /// ottla.metrics.listener.
    #[arg(long, value_name = "HOST:PORT")]
    metrics: Option<String>,
    /// Serve the console and its API at this address; `off` disables them. This option sets ottla.console.listener.
    #[arg(long, value_name = "HOST:PORT")]
    console: Option<String>,
    /// Serve the schema registry at this address; `off` disables it. This option sets ottla.registry.listener.
    #[arg(long, value_name = "HOST:PORT")]
    registry: Option<String>,
    /// Format of the broker's log messages on standard error. With `json`, the broker writes one JSON object per line, and
    /// nothing to standard output. This option sets ottla.log.format.
    #[arg(long, value_name = "FORMAT", value_parser = ["human", "json"])]
    log_format: Option<String>,
    /// Log only messages of this severity or higher. This option sets ottla.log.level.
    #[arg(long, value_name = "LEVEL", value_parser = ["error", "warn", "info", "debug"])]
    log_level: Option<String>,
    /// Also log events of individual connections and partitions. Same as `--log-level debug`.
    #[arg(long)]
    verbose: bool,
    /// Stop gracefully when standard input ends: the brokers of `ottla dev` stop when it ends.
    #[arg(long, hide = true)]
    stop_with_parent: bool,
    /// Take faults from standard input: `ottla dev --plan` writes them.
    #[arg(long, hide = true, requires = "stop_with_parent")]
    faults_from_parent: bool,
}

impl Serve {
    /// A broker with this file and overrides.
    pub fn new(config: PathBuf, set: Vec<(String, String)>) -> Serve {
        Serve { config: Some(config), set, ..Serve::default() }
    }

    /// Runs until the end.
    pub fn run(self) -> ExitCode {
        stop_on_panic();
        let layers = match self.sources().read() {
            Ok(layers) => layers,
            Err(reason) => return complain(&reason),
        };
        let settings = LogSettings::read(&layers.counting()).0;
        let (log, logs) = match logs::start(settings) {
            Ok(started) => started,
            Err(error) => return complain(&format!("The log thread can't start: {error}.")),
        };
        let ended = self.serve(&layers, &log, &logs);
        let log = as_serve(&log);
        if let (Err(Failure { reason, .. }), LogFormat::Json) = (&ended, settings.format) {
            // With JSON, stderr has JSON lines only: one for each sentence.
            reason.lines().for_each(|line| error!(log, "{}", line));
        }
        logs.finish();
        match (ended, settings.format) {
            (Ok(()), _) => ExitCode::SUCCESS,
            (Err(Failure { code, .. }), LogFormat::Json) => code,
            (Err(Failure { reason, code }), LogFormat::Human) => {
                eprintln!("{reason}");
                code
            }
        }
    }

    /// The sources of the settings. `--metrics`, `--console`, `--registry`, `--log-format` and `--log-level` are short for `--set`.
    fn sources(&self) -> Sources {
        let level = self.log_level.clone().or_else(|| self.verbose.then(|| "debug".to_string()));
        let options = [
            (METRICS_LISTENER, self.metrics.clone()),
            (CONSOLE_LISTENER, self.console.clone()),
            (REGISTRY_LISTENER, self.registry.clone()),
            (LOG_FORMAT, self.log_format.clone()),
            (LOG_LEVEL, level),
        ];
        let options = options.into_iter().filter_map(|(name, value)| Some((name.to_string(), value?)));
        Sources::of_process(self.config.clone(), self.set.iter().cloned().chain(options).collect())
    }

    fn serve(&self, layers: &Layers, log: &Logger, logs: &Logs) -> Result<(), Failure> {
        let node = configuration(layers, &as_serve(log))?;
        let log = log.new(o!("broker" => node.broker.0));
        if self.faults_from_parent {
            warn!(as_serve(&log), "this broker takes faults from the plan of ottla dev");
            trouble::allow(node.peers.as_ref().map(|address| address.port));
        }
        let runtime = threads::runtime().map_err(|error| format!("The runtime can't start: {error}."))?;
        let is_quiet = LogSettings::read(&layers.counting()).0.format == LogFormat::Json;
        let (audit, audit_lines) = node.audit_file.as_deref().map(|path| start_audit(path, logs.dropped())).transpose()?.unzip();
        let audit = audit.unwrap_or_else(|| Logger::root(slog::Discard, o!())).new(o!("broker" => node.broker.0));
        let remote = read_remote_store(&layers.counting(), &node)?;
        let shell =
            Shell { log, remote, audit, lines_dropped: logs.dropped(), is_quiet, stop_with_parent: self.stop_with_parent };
        let ended = LocalSet::new().block_on(&runtime, run(node, shell));
        audit_lines.into_iter().for_each(Logs::finish);
        ended
    }
}

fn start_audit(path: &Path, dropped: Dropped) -> Result<(Logger, Logs), String> {
    let started = AuditFile::open(path, FILE_BYTES_MAX).and_then(|file| logs::start_audit(file, dropped));
    started.map_err(|error| format!("{AUDIT_FILE}={} can't be written: {error}.", path.display()))
}

/// The reason why the broker did not start or did not continue.
struct Failure {
    reason: String,
    code: ExitCode,
}

impl From<String> for Failure {
    fn from(reason: String) -> Failure {
        Failure { reason, code: ExitCode::FAILURE }
    }
}

/// The broker's surroundings besides its configuration.
struct Shell {
    log: Logger,
    remote: Option<StoreSettings>,
    audit: Logger,
    lines_dropped: Dropped,
    /// Standard output stays empty.
    is_quiet: bool,
    stop_with_parent: bool,
}

/// The log of this file. Each part of the broker has its own component.
fn as_serve(log: &Logger) -> Logger {
    log.new(o!("component" => "serve"))
}

/// One plain sentence on stderr.
fn complain(reason: &str) -> ExitCode {
    eprintln!("{reason}");
    ExitCode::FAILURE
}

/// Checks the configuration. Logs a warning for each ignored setting; the error lists all faults.
fn configuration(layers: &Layers, log: &Logger) -> Result<NodeConfiguration, String> {
    let judgement = layers.judge(Thoroughness::Counting);
    for remark in &judgement.remarks {
        warn!(log, "{}", remark);
    }
    if !judgement.idle.is_empty() {
        let names: Vec<&str> = judgement.idle.iter().map(|entry| entry.name.as_str()).collect();
        info!(log, "these Kafka settings have no effect in Ottla: {}", names.join(", "));
    }
    let Some(node) = judgement.node else {
        let faults: Vec<String> = judgement.faults.iter().map(Finding::to_string).collect();
        return Err(faults.join("\n"));
    };
    Ok(node)
}

/// Makes a panic on any thread or task stop the process. Otherwise a broker without one of its parts would look alive.
fn stop_on_panic() {
    let tell = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |what| {
        tell(what);
        std::process::abort();
    }));
}

async fn run(node: NodeConfiguration, shell: Shell) -> Result<(), Failure> {
    let log = &as_serve(&shell.log);
    let boot: [u64; 6] = entropy().map_err(|error| format!("The system gives no randomness: {error}."))?;
    let credentials = ListenerCredentials::load(&node)?;
    let (plan, threads) = start_threads(&node, credentials.has_tls())?;
    let host = TokioHost::new().with_tls(credentials.between_nodes(&node).map(|tls| Some(PeerTls(tls?, threads.clone()))));
    let host = host.with_link_threads(plan.serves_plain.then(|| threads.clone()));
    credentials.watch(log).map_err(|error| format!("The thread that watches certificates can't start: {error}."))?;
    let is_stranger = !node.voters.iter().any(|(id, _)| *id == node.broker) && cluster_id_of(&node.data[0]).is_none();
    let fresh_id = if is_stranger && node.cluster_id.is_none() {
        ask_cluster_id(&host, &node, log).await
    } else {
        node.fresh_cluster_id(boot[0])
    };
    let mut folders = DataFolders::open(&node.data, node.broker, node.cluster_id.as_deref(), &fresh_id)?;
    folders.lock_until_exit()?;
    let cluster_id = folders.cluster_id.clone();
    tell_start(&node, &cluster_id, plan, log);
    let reception = crate::configuration::reception(&node, log)?;
    let (inbox, receiver) = Inbox::new();
    // Ports before recovery: if a port is taken, the broker fails at once.
    let Ports { clients, peers, inter_broker, starters } = Ports::bind(&node, &host, &credentials, (plan, &threads))?;
    let http = HttpPorts::bind(&node, &credentials, log)?;
    let mut config = broker_config(&node, &cluster_id, boot[1]);
    config.security.first_users.extend(crate::first_users::read(&node.data)?);
    let journal =
        Journal::start(&node.data[0], node.broker.0).map_err(|error| format!("The events thread can't start: {error}."))?;
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let shards = if node.profile.is_broker { node.shards.unwrap_or_else(|| default_shards(cores)) } else { 1 };
    let shard_times = ShardTimes::new(shards);
    let shard_threads =
        ShardThreads::start(&host, &inbox, &shard_times).map_err(|error| format!("A shard's thread can't start: {error}."))?;
    let (layout, mut broker) = recover(&host, (&config, shards), &mut folders, (log, &journal)).inspect_err(|reason| {
        journal.tell(Event::Halted { detail: reason.clone() });
        journal.finish();
    })?;
    broker.0.set_scrub_rules(node.scrub);
    if node.balances_if_new {
        broker.0.balance_if_cluster_is_new();
    }
    if node.rebuilds_site {
        broker.0.rebuild_lost_site();
    }
    broker.0.set_plain_users(crate::configuration::plain_passwords(&node).into_iter().map(|(name, _)| name));
    let handles = handles_max();
    // With few cores, waking another thread costs more than it saves.
    let has_threads = node.disk_threads.unwrap_or(cores > 2 || node.data.len() > 1);
    let disk =
        Folders::start(folders.specs, &layout, inbox.clone(), (handles / HANDLES_FOR_FILES, node.disk_reserve), log.clone())
            .and_then(|disk| if has_threads { disk.with_threads() } else { Ok(disk) })
            .map_err(|error| format!("The disk threads can't start: {error}."))?
            .with_journals(node.journal_bytes, mark_for_journals);
    drop(layout);
    let (lookout, flushes) = (inbox.lookout(), disk.flushes());
    let book = PeerBook {
        cluster_id: cluster_id.clone(),
        broker: node.broker,
        boot: boot[0],
        birth: broker.0.cluster_birth(),
        seed: [boot[2], boot[3], boot[4], boot[5]],
        secret: node.secret.clone(),
        address: node.profile.address.clone(),
        bootstrap: node.bootstrap.iter().map(ToString::to_string).collect(),
        peers: node
            .voters
            .iter()
            .filter(|(id, _)| *id != node.broker)
            .filter_map(|(id, address)| Some((*id, address.as_ref()?.to_string())))
            .collect(),
    };
    let topology = credentials.topology(&node);
    tell_admission(&node, &topology, log);
    stop_on_signals(&inbox, shell.stop_with_parent, log)?;
    let limits = BrokerSettings::parse(&node.for_core()).map_err(|reason| format!("{reason}."))?;
    let limits = ClientLimits::new(&limits, handles / HANDLES_FOR_CLIENTS);
    let settings = NodeSettings {
        clients,
        threads: starters,
        peers,
        book,
        limits,
        reception,
        log: shell.log.clone(),
        audit: shell.audit.clone(),
    };
    let history = History { journal: journal.clone(), series: Series::of_shards(shard_times.clone()) };
    let remote = StoreThreads::start(shell.remote, inbox.clone());
    let remote = remote.map_err(|error| format!("The threads of the remote store can't start: {error}."))?;
    let running = Node::start_in((topology, inter_broker), host.clone(), broker, disk, (inbox, receiver), settings)
        .with_stores(crate::tls::DynamicStores::new(&node, &credentials, log))
        .with_remote_store(remote)
        .with_shards(shard_threads, shard_times)
        .with_timeline(journal.keeper());
    let urls = [("metrics", http.metrics_url()), ("console", http.console_url()), ("registry", http.registry_url())];
    // Also without a console of its own: the console of another broker asks this one.
    let sampling = history.series.sample(lookout.clone(), http.runtime(), flushes.clone(), node.data.clone());
    sampling.map_err(|error| format!("The thread that samples figures can't start: {error}."))?;
    crate::allocator::start_returning_memory().map_err(|error| format!("The memory thread can't start: {error}."))?;
    let timed = flushes.clone();
    let fsyncs = std::sync::Arc::new(move || timed.lock().unwrap_or_else(std::sync::PoisonError::into_inner).count());
    let here = Here::new(node.broker.0, history, fsyncs, lookout.clone(), http.runtime());
    let volumes = Volumes(node.data.clone());
    let counted = Counted { flushes, lines_dropped: shell.lines_dropped.clone(), credentials, volumes: volumes.clone() };
    http.running(
        &EmbeddedFiles { console: CONSOLE, book: BOOK },
        &node,
        (&running, &host),
        (here, &cluster_id.to_string()),
        (lookout, counted),
        (log.clone(), shell.audit.clone()),
    )?;
    info!(log, "ready: the broker accepts connections"; "registry" => urls[2].1.as_deref(), "console" => urls[1].1.as_deref(),
        "metrics" => urls[0].1.as_deref());
    if !shell.is_quiet {
        announce(&node, &cluster_id, &urls);
    }
    crate::systemd::notify_ready(log);
    let ended = running.run().await;
    journal.finish();
    match ended {
        Ended::Stopped => {
            info!(log, "stopped");
            Ok(())
        }
        Ended::Halted(fatal) => {
            if let Fatal::Corrupt(damage) = &fatal
                && let Err(error) = volumes.note_damage(damage)
            {
                warn!(log, "the broker can't note the damage in its data folder: {error}");
            }
            Err(Failure {
                reason: format!("Broker {} stops: {fatal}.", node.broker.0),
                code: if matches!(fatal, Fatal::Unregistered) { EXIT_UNREGISTERED.into() } else { ExitCode::FAILURE },
            })
        }
    }
}

/// Asks the controllers for the id of the cluster that this broker joins, until one of them answers.
async fn ask_cluster_id(host: &TokioHost, node: &NodeConfiguration, log: &Logger) -> String {
    let mut attempts = 0u64;
    loop {
        for address in node.bootstrap.iter().chain(node.voters.iter().filter_map(|(_, address)| address.as_ref())) {
            match identity_at(host, node.broker, &address.to_string()).await {
                Ok((_, cluster_id)) => return cluster_id,
                Err(reason) if attempts.is_multiple_of(60) => {
                    warn!(
                        log,
                        "this broker waits to join a cluster, but can't reach {address}: {reason}; check that this address is a \
                         CONTROLLER listener; to start a new cluster, set controller.quorum.voters on its first controllers"
                    );
                }
                Err(_) => {}
            }
        }
        attempts += 1;
        host.sleep_until(host.now().monotonic.plus_ms(500)).await;
    }
}

/// Logs version, addresses and data folder.
fn tell_start(node: &NodeConfiguration, cluster_id: &str, plan: Plan, log: &Logger) {
    let clients = node.clients.iter().map(|at| format!("{}://{} advertised as {}", at.name, at.address.to_bind(), at.advertised));
    info!(log, "Ottla starts";
        "network_threads" => plan.threads,
        "fsync" => "before every acknowledgement of acks=all",
        "data" => node.data.iter().map(|path| path.display().to_string()).collect::<Vec<_>>().join(","),
        "voters" => node.voters.iter().map(|(id, _)| id.0.to_string()).collect::<Vec<_>>().join(","),
        "brokers_listener" => node.peers.as_ref().map(|peers| peers.to_bind()),
        "listeners" => clients.collect::<Vec<_>>().join(", "),
        "cluster" => cluster_id,
        "pid" => std::process::id(),
        "version" => env!("CARGO_PKG_VERSION"),
    );
}

/// Logs if the node admits others without a proof, or none at all.
fn tell_admission(node: &NodeConfiguration, topology: &Topology, log: &Logger) {
    let inter_broker = topology.inter_broker.as_ref().filter(|_| node.serves_inter_broker()).map(|listener| &listener.auth);
    let mut served = node.peers.iter().map(|_| &topology.controller).chain(inter_broker);
    let danger = match served.clone().map(|auth| auth.unproven).max() {
        Some(Unproven::Nobody) if !served.any(|auth| auth.has_proof()) => {
            return info!(log, "this node admits no other node until you set {}", SECRET_FILE);
        }
        None | Some(Unproven::Nobody) => return,
        Some(Unproven::Members) if topology.needs_inter_broker => "on a broker's machine can pose as a controller",
        Some(Unproven::Members | Unproven::Neighbours) => "on a broker's machine can pose as a broker",
        Some(Unproven::Brokers) => "that reaches it can join as a broker",
    };
    warn!(
        log,
        "this broker has no cluster secret: any program {danger}; set {} to a file with the same secret on all brokers",
        SECRET_FILE
    );
}

/// Starts as many network threads as the cores and `num.network.threads` call for.
fn start_threads(node: &NodeConfiguration, has_tls: bool) -> Result<(Plan, NetworkThreads), String> {
    let given =
        node.settings.iter().find(|(name, _)| name == "num.network.threads").and_then(|(_, value)| value.trim().parse().ok());
    let plan = Plan::of(std::thread::available_parallelism().map_or(1, usize::from), given, has_tls);
    Ok((plan, NetworkThreads::start(plan.threads).map_err(|error| format!("A network thread can't start: {error}."))?))
}

fn broker_config(node: &NodeConfiguration, cluster_id: &str, seed: u64) -> BrokerConfig {
    BrokerConfig {
        cluster_id: cluster_id.to_string(),
        broker: node.broker,
        voters: node.voters.iter().map(|(id, _)| *id).collect(),
        listeners: node
            .clients
            .iter()
            .map(|listener| ListenerEndpoint {
                name: listener.name.clone(),
                host: listener.advertised.host.clone(),
                port: listener.advertised.port,
            })
            .collect(),
        rack: node.rack.clone(),
        seed,
        raft: node.raft,
        settings: node.for_core(),
        profile: node.profile.clone(),
        upkeep: node.upkeep,
        security: node.security.clone(),
        first_producer_epoch: 0,
        #[cfg(not(feature = "deliberate-bugs"))]
        mutant: ottla_core::mutant::Mutant::default(),
        #[cfg(feature = "deliberate-bugs")]
        mutant: crate::deliberate_bug::chosen(),
    }
}

/// Recovers the broker's state from the data folders. Begins again without a further folder that can't be read.
fn recover(
    host: &TokioHost,
    (config, shards): (&BrokerConfig, usize),
    folders: &mut DataFolders,
    (log, journal): (&Logger, &Journal),
) -> Result<(Layout, (Broker, Outputs)), String> {
    let began = std::time::Instant::now();
    let attempt = |folders: &DataFolders| {
        let (layout, inventory) = folders.replay_and_scan(log)?;
        let mut disk = FoundDisk::settle(&layout, &inventory)?;
        let mut recovery = Recovery::new(config.clone(), inventory).with_shards(shards);
        let outcome = disk.recover(&mut recovery, Recovery::poll, Recovery::read_done)?;
        Ok(outcome.map(|()| (layout, recovery)))
    };
    let (layout, recovery) = loop {
        match attempt(folders) {
            Ok(outcome) => break outcome.map_err(|fatal| format!("The broker does not start: {fatal}."))?,
            Err(error) => folders.blame(&error)?,
        }
    };
    for warning in &folders.warnings {
        error!(log, "{}", warning);
    }
    let mut first = Outputs::default();
    let broker = recovery.finish(host.now(), &mut first);
    let bytes: u64 = broker.logs().map(|(_, log)| log.bytes()).sum();
    let segments: usize = broker.logs().map(|(_, log)| log.segments()).sum();
    let (logs, took_ms) = (broker.logs().count() as u64, u64::try_from(began.elapsed().as_millis()).unwrap_or(u64::MAX));
    info!(log, "logs recovered"; "shards" => shards, "took_ms" => took_ms, "bytes" => bytes, "segments" => segments, "logs" => logs);
    journal.tell(Event::Started { version: env!("CARGO_PKG_VERSION"), logs, bytes, took_ms });
    Ok((layout, (broker, first)))
}

fn stop_on_signals(inbox: &Inbox, with_parent: bool, log: &Logger) -> Result<(), String> {
    for (kind, name) in [(SignalKind::terminate(), "SIGTERM"), (SignalKind::interrupt(), "SIGINT")] {
        let mut signals = signal(kind).map_err(|error| format!("The broker can't handle signals: {error}."))?;
        let (inbox, log) = (inbox.clone(), log.clone());
        tokio::task::spawn_local(async move {
            while signals.recv().await.is_some() {
                info!(log, "{} received: the broker hands over its leaderships and stops", name);
                inbox.send(Input::Stop);
            }
        });
    }
    if with_parent {
        let (inbox, log) = (inbox.clone(), log.clone());
        let watch = move || {
            std::io::stdin().lines().map_while(Result::ok).for_each(|line| trouble::begin(&line));
            info!(log, "the parent process ended: the broker hands over its leaderships and stops");
            inbox.send(Input::Stop);
        };
        std::thread::Builder::new()
            .name("parent".to_string())
            .spawn(watch)
            .map_err(|error| format!("The thread that watches the parent process can't start: {error}."))?;
    }
    Ok(())
}

/// Prints the line that scripts wait for.
fn announce(node: &NodeConfiguration, cluster_id: &str, urls: &[(&str, Option<String>)]) {
    let peers = node.peers.as_ref().map_or_else(String::new, |address| format!(", brokers {}", address.to_bind()));
    let urls: String = urls.iter().filter_map(|(name, url)| Some(format!(", {name} {}", url.as_ref()?))).collect();
    let clients: Vec<String> = match node.clients.as_slice() {
        [] => vec!["none".to_string()],
        [alone] => vec![alone.address.to_bind()],
        several => several.iter().map(|listener| format!("{}://{}", listener.name, listener.address.to_bind())).collect(),
    };
    let clients = clients.join(" ");
    let line = format!("Broker {} is ready: clients {clients}{peers}{urls}, cluster {cluster_id}", node.broker.0);
    let mut out = std::io::stdout();
    // A closed pipe does not stop the broker.
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}

/// The process's limit of open files and sockets, from the kernel; a careful guess if the kernel does not say.
fn handles_max() -> usize {
    const GUESS: usize = 1024;
    const USEFUL: usize = 20_000;
    let soft = crate::platform::open_files_max().and_then(|soft| usize::try_from(soft).ok());
    soft.unwrap_or(GUESS).min(USEFUL)
}
