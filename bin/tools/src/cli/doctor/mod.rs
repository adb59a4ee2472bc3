//! `ottla doctor`: finds out why clients can't connect.
//!
//! The doctor connects as a client does: to a bootstrap server first, then to the advertised address of each broker. For each problem it
//! prints what is wrong and which setting to change. It works with Kafka as well as with Ottla, and changes nothing.

mod advertised;
mod knock;
mod open_controllers;
mod racks;
mod trouble;

use super::output::{Cell, Report, Section};
use super::reach::CommandConfig;
use super::{Failed, Print, damage};
use crate::client::{Link, Security};
use crate::configuration::Address;
use knock::{Answer, knock};
use ottla_core::protocol::messages::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse};
use ottla_core::protocol::messages::metadata::{MetadataRequest, MetadataResponse};
use std::collections::BTreeSet;
use std::process::ExitCode;
use std::time::Duration;
use trouble::Trouble;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla doctor connect 127.0.0.1:9092
  ottla doctor connect --bootstrap-server 127.0.0.1:9092 --output json";

/// A verb of `ottla doctor`.
#[derive(Debug, clap::Subcommand)]
pub enum DoctorCommand {
    /// Connect to a bootstrap server and then to every broker that it advertises, as a client does.
    ///
    /// Run this command on the client's machine or in its container, because host names may resolve differently elsewhere. The
    /// command checks each broker's advertised address: the host name must resolve, the port must be open, and the expected
    /// broker must answer. With the client's properties (--command-config), it also checks the certificates and the login.
    /// It names partitions whose records are lost or offline because of damage. The exit code is 1 if a check fails.
    /// It also warns if brokers check their clients, but a controller admits any broker, and if one of several racks can
    /// acknowledge a write alone. Neither changes the exit code.
    #[command(after_help = EXAMPLES)]
    Connect {
        #[command(flatten)]
        to: BootstrapServer,
        #[command(flatten)]
        config: CommandConfig,
        /// Report a broker as unreachable if it does not answer within this many milliseconds.
        #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(1..))]
        patience_ms: u64,
        #[command(flatten)]
        print: Print,
    },
}

/// A bootstrap server of the clients, with or without the name of Kafka's flag. Clap accepts exactly one of the two.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub struct BootstrapServer {
    /// The address to test: one entry of your clients' bootstrap.servers.
    #[arg(value_name = "HOST:PORT", value_parser = place)]
    address: Option<Address>,
    /// The address to test: one entry of your clients' bootstrap.servers. You can also give the address without this flag.
    #[arg(long = "bootstrap-server", visible_alias = "bootstrap", value_name = "HOST:PORT", value_parser = place)]
    flag: Option<Address>,
}

fn place(text: &str) -> Result<Address, String> {
    Address::parse(text).and_then(|at| if at.host.is_empty() { Err(format!("{text:?} names no host")) } else { Ok(at) })
}

impl DoctorCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        let DoctorCommand::Connect { to, config, patience_ms, print } = self;
        let address = to.address.or(to.flag).expect("clap requires one of the two");
        let findings = Findings::of(&address, &config.file().security, Duration::from_millis(patience_ms));
        print.report(&findings.report())?;
        Ok(if findings.is_well() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

/// The cluster as a broker describes it.
#[derive(Debug)]
struct Cluster {
    id: Option<String>,
    controller: i32,
    brokers: Vec<(i32, Address)>,
}

/// A broker and its problems.
#[derive(Debug)]
struct Seen {
    id: i32,
    at: Address,
    resolved: Vec<String>,
    troubles: Vec<Trouble>,
}

/// The result of all checks.
#[derive(Debug)]
struct Findings {
    address: Address,
    cluster: Option<Cluster>,
    brokers: Vec<Seen>,
    /// Problems of the bootstrap server and of the whole cluster.
    troubles: Vec<Trouble>,
    /// The controllers that admit any broker. Clients work nevertheless.
    open: BTreeSet<i32>,
    /// A warning of topics that need only one rack for a write.
    one_rack: Option<Trouble>,
}

impl Findings {
    fn of(address: &Address, security: &Security, patience: Duration) -> Findings {
        let mut findings = Findings {
            address: address.clone(),
            cluster: None,
            brokers: Vec::new(),
            troubles: Vec::new(),
            open: BTreeSet::new(),
            one_rack: None,
        };
        let first = match knock(address, security, patience) {
            Answer { trouble: Some(trouble), .. } => {
                findings.troubles.push(trouble);
                return findings;
            }
            answer => answer,
        };
        let cluster = match ask_cluster(address, security, patience) {
            Ok(cluster) => cluster,
            Err(trouble) => {
                findings.troubles.push(trouble);
                return findings;
            }
        };
        if cluster.brokers.is_empty() {
            findings.troubles.push(Trouble::no_brokers(address));
        }
        if cluster.controller < 0 {
            findings.troubles.push(Trouble::no_controller());
        }
        for (id, at) in &cluster.brokers {
            findings.brokers.push(advertised::look(*id, at, (address, &first), &cluster, security, patience));
        }
        for Seen { id, at, .. } in findings.brokers.iter().filter(|broker| broker.troubles.is_empty()) {
            findings.open.extend(open_controllers::ask(at, security, patience));
            // Kafka has no such report, and most users may not read it.
            let mut places = damage::report_at(*id, &at.to_string(), security, patience).unwrap_or_default().places;
            places.retain(|place| place.is_lost || place.is_offline);
            places.dedup_by(|one, other| one.partition == other.partition);
            findings.troubles.extend(places.iter().map(|place| Trouble::damage(*id, place)));
        }
        findings.one_rack = racks::look(address, security, patience);
        findings.cluster = Some(cluster);
        findings
    }

    fn is_well(&self) -> bool {
        self.troubles.is_empty() && self.brokers.iter().all(|broker| broker.troubles.is_empty())
    }

    fn report(&self) -> Report {
        let mut report = Report::default();
        if let Some(cluster) = &self.cluster {
            let mut section = Section::new("cluster", &["via", "cluster", "controller", "brokers"]);
            section.row(vec![
                Cell::Text(self.address.to_string()),
                cluster.id.as_deref().map_or(Cell::None, Cell::from),
                if cluster.controller < 0 { Cell::None } else { cluster.controller.into() },
                cluster.brokers.len().into(),
            ]);
            report.add(section);
        }
        if !self.brokers.is_empty() {
            let mut section = Section::new("brokers", &["broker", "advertised", "resolves to", "reached"]);
            for broker in &self.brokers {
                let resolved = if broker.resolved.is_empty() { Cell::None } else { Cell::Text(broker.resolved.join(" ")) };
                section.row(vec![
                    broker.id.into(),
                    Cell::Text(broker.at.to_string()),
                    resolved,
                    Cell::Flag(broker.troubles.is_empty()),
                ]);
            }
            report.add(section);
        }
        let mut section = Section::new("troubles", &["broker", "address", "what is wrong", "what to do"]);
        let mut add = |id: Cell, at: &Address, trouble: &Trouble| {
            section.row(vec![
                id,
                Cell::Text(at.to_string()),
                Cell::Text(trouble.wrong.clone()),
                Cell::Text(trouble.remedy.clone()),
            ]);
        };
        self.troubles.iter().for_each(|trouble| add(Cell::None, &self.address, trouble));
        for broker in &self.brokers {
            broker.troubles.iter().for_each(|trouble| add(broker.id.into(), &broker.at, trouble));
        }
        self.open.iter().for_each(|id| add(Cell::None, &self.address, &Trouble::open_controller(*id)));
        self.one_rack.iter().for_each(|trouble| add(Cell::None, &self.address, trouble));
        if !section.is_empty() {
            report.add(section);
        }
        report
    }
}

/// Asks the broker at this address for its cluster.
fn ask_cluster(address: &Address, security: &Security, patience: Duration) -> Result<Cluster, Trouble> {
    let failed = |failure: crate::client::Failure| Trouble::refuses(address, &failure);
    let mut link = Link::connect(&address.to_string(), security, patience).map_err(failed)?;
    let request = MetadataRequest { topics: Some(Vec::new()), allow_auto_topic_creation: false, ..MetadataRequest::default() };
    let metadata: MetadataResponse = link.ask(&request, patience).map_err(failed)?;
    let address_of = |host: &str, port: i32| Address { host: host.to_string(), port: u16::try_from(port).unwrap_or(0) };
    let mut cluster = Cluster {
        id: metadata.cluster_id.as_ref().map(ToString::to_string),
        controller: metadata.controller_id,
        brokers: metadata.brokers.iter().map(|broker| (broker.node_id, address_of(&broker.host, broker.port))).collect(),
    };
    // Metadata leaves out fenced brokers; DescribeCluster names them.
    if link.version::<DescribeClusterRequest>().is_ok() {
        let request = DescribeClusterRequest { endpoint_type: 1, ..DescribeClusterRequest::default() };
        let described: DescribeClusterResponse = link.ask(&request, patience).map_err(failed)?;
        for broker in described.brokers.iter().filter(|_| described.error_code == 0) {
            if !cluster.brokers.iter().any(|(id, _)| *id == broker.broker_id) {
                cluster.brokers.push((broker.broker_id, address_of(&broker.host, broker.port)));
            }
        }
    }
    cluster.brokers.sort_by_key(|(id, _)| *id);
    Ok(cluster)
}
