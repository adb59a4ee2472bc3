//! `kafka-cluster`: prints the id of a cluster and the addresses of its brokers, and removes brokers that will not return.

use super::KafkaTool;
use super::bootstrap::Bootstrap;
use super::exception::Exception;
use crate::cli::{Failed, print};
use crate::client::{Client, Failure, Target, printable};
use clap::{Parser, Subcommand};
use ottla_core::protocol::messages::describe_cluster::{DescribeClusterRequest, DescribeClusterResponse};
use std::fmt::Write as _;
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  ottla kafka-cluster cluster-id --bootstrap-server 127.0.0.1:9092
  ottla kafka-cluster list-endpoints --bootstrap-server 127.0.0.1:9092";

/// Print the id of a cluster and the addresses of its brokers.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct Cluster {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print the id of the cluster.
    #[command(
        mut_arg("bootstrap_server", |arg| arg.short('b')),
        mut_arg("command_config", |arg| arg.short('c').alias("config")),
        after_help = "Example:\n  ottla kafka-cluster cluster-id --bootstrap-server 127.0.0.1:9092"
    )]
    ClusterId {
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Print the addresses of the brokers.
    #[command(
        mut_arg("bootstrap_server", |arg| arg.short('b')),
        mut_arg("command_config", |arg| arg.short('c').alias("config")),
        after_help = "Example:\n  ottla kafka-cluster list-endpoints --bootstrap-server 127.0.0.1:9092"
    )]
    ListEndpoints {
        /// Print fenced brokers, too: they are registered, but not in use.
        #[arg(long)]
        include_fenced_brokers: bool,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Remove a broker from the cluster for good. It must have no replicas, and must not be a controller.
    #[command(
        mut_arg("bootstrap_server", |arg| arg.short('b')),
        mut_arg("command_config", |arg| arg.short('c').alias("config")),
        after_help = "Example:\n  ottla kafka-cluster unregister --id 4 --bootstrap-server 127.0.0.1:9092"
    )]
    Unregister {
        /// Id of the broker.
        #[arg(long, short)]
        id: i32,
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

impl KafkaTool for Cluster {
    fn run(self) -> Result<ExitCode, Failed> {
        match self.action {
            Action::ClusterId { bootstrap } => {
                let cluster = describe(&mut bootstrap.client()?, false)?;
                print(&format!("Cluster ID: {}\n", cluster.cluster_id))?;
            }
            Action::ListEndpoints { include_fenced_brokers, bootstrap } => {
                print(&endpoints(&describe(&mut bootstrap.client()?, include_fenced_brokers)?))?;
            }
            Action::Unregister { id, bootstrap } => {
                let unregistered = bootstrap.client()?.unregister(id);
                unregistered.map_err(|failure| Failed(Exception::from(failure).to_string()))?;
                print(&format!("Broker {id} is no longer registered.\n"))?;
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn describe(client: &mut Client, include_fenced_brokers: bool) -> Result<DescribeClusterResponse, Failure> {
    let request = DescribeClusterRequest { include_fenced_brokers, ..Default::default() };
    client.persist(|client| {
        let answer = client.ask(Target::Any, &request)?;
        Failure::check(answer.error_code, answer.error_message.as_ref(), || "the cluster".to_owned())?;
        Ok(answer)
    })
}

/// A table with the columns of Kafka's tool: that of the hosts is as wide as the longest one.
fn endpoints(cluster: &DescribeClusterResponse) -> String {
    let rack = |rack: &Option<ottla_core::protocol::Text>| printable(rack.as_deref().unwrap_or("null"));
    let hosts = cluster.brokers.iter().map(|broker| broker.host.len()).max().unwrap_or(0);
    let racks = cluster.brokers.iter().map(|broker| rack(&broker.rack).len()).max().unwrap_or(0).max(10);
    let mut table = String::new();
    let mut row = |id: &str, host: &str, port: &str, rack: &str, state: &str, kind: &str| {
        let _ = writeln!(table, "{id:<10} {host:<hosts$} {port:<10} {rack:<racks$} {state:<10} {kind:<15}");
    };
    row("ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE");
    for broker in &cluster.brokers {
        let state = if broker.is_fenced { "fenced" } else { "unfenced" };
        row(&broker.broker_id.to_string(), &broker.host, &broker.port.to_string(), &rack(&broker.rack), state, "broker");
    }
    table
}
