//! `ottla cluster`: shows the state of the cluster, moves replicas, adds and removes controllers, and unregisters brokers.

mod controllers;
pub(super) mod layout;
mod moves;
mod wait;
mod what_if;

use super::output::{Cell, Report, Section};
use super::{Failed, Print, Reach, damage};
use crate::client::Client;
use ottla_core::controller::outage::spread;
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_quorum::response::{CurrentVoters, Partitions as Quorum};
use std::collections::BTreeSet;
use std::process::ExitCode;

pub(super) const EXAMPLES: &str = "\
Examples:
  ottla cluster status
  ottla cluster status --bootstrap-server 127.0.0.1:9092,127.0.0.1:9093 --output json";

/// A verb of `ottla cluster`.
#[derive(Debug, clap::Subcommand)]
pub enum ClusterCommand {
    /// Show brokers, controllers, and partitions without a leader or with replicas out of sync.
    ///
    /// The command exits with code 1 if no broker answers, the cluster has no controller, a disk is full, or a partition has no
    /// leader, lost records, or replicas that differ without a majority. It also exits with code 1 if a replica does not see its
    /// objects in tiered storage, or if your user lacks the DESCRIBE permission on the cluster. An out-of-sync replica alone
    /// does not cause exit code 1.
    #[command(after_help = EXAMPLES)]
    Status {
        #[command(flatten)]
        reach: Reach,
        #[command(flatten)]
        print: Print,
    },
    /// Wait until all brokers answer, and all replicas are in sync. In a rolling restart, run it before you stop the next broker.
    ///
    /// The command exits with code 1 if a broker is still missing, or a replica is still out of sync, after --patience-ms. It
    /// checks only the topics that your user may describe.
    #[command(after_help = "Examples:\n  ottla cluster wait --brokers 3")]
    Wait(wait::Wait),
    /// Say which topics, groups and controllers could stop or lose records without a rack or some brokers, and what to change.
    ///
    /// The command changes nothing. It exits with code 1 unless the loss is safe. It needs DESCRIBE on the cluster, and checks only
    /// the topics that your user may describe.
    #[command(after_help = "Examples:\n  ottla cluster what-if --lose rack=a\n  ottla cluster what-if --lose broker=1,2")]
    WhatIf(what_if::WhatIf),
    /// Move all replicas off a broker, and report when it is safe to stop the broker.
    ///
    /// If the broker to drain is running, the command sets its cordoned.log.dirs, so that the controller assigns it no new
    /// replicas. To use the broker again, delete that setting.
    ///
    /// If you interrupt the command, the reassignments that it has started continue. Run it again to move the remaining replicas.
    #[command(after_help = "Examples:\n  ottla cluster drain 3 --dry-run\n  ottla cluster drain 3")]
    Drain {
        /// The node.id of the broker whose replicas you want to move
        broker: i32,
        #[command(flatten)]
        moving: moves::Moving,
    },
    /// Reassign replicas to balance racks, disk usage and preferred leaders, for example after you add a broker.
    #[command(after_help = "Examples:\n  ottla cluster balance --dry-run\n  ottla cluster balance")]
    Balance(moves::Moving),
    /// Add a running node to the controller quorum. The node's process.roles setting must include `controller`.
    #[command(after_help = "Examples:\n  ottla cluster add-controller 4")]
    AddController(Node),
    /// Remove a node from the controller quorum. If the node is also a broker, it keeps running as a broker.
    #[command(after_help = "Examples:\n  ottla cluster remove-controller 3")]
    RemoveController(Node),
    /// Remove a broker from the cluster permanently. First move its replicas away with `ottla cluster drain`. If the broker is
    /// still running, it shuts down.
    #[command(after_help = "Examples:\n  ottla cluster unregister 3")]
    Unregister(Node),
    /// Finalize a rolling upgrade. Run this command after you have upgraded all brokers.
    ///
    /// After you finalize an upgrade, the cluster uses the data formats and features of the new release. You can no longer
    /// downgrade the brokers.
    #[command(after_help = "Examples:\n  ottla cluster finalize")]
    Finalize(Reach),
}

/// A broker or controller of a cluster.
#[derive(Debug, clap::Args)]
pub struct Node {
    /// The node.id of the broker or controller
    id: i32,
    #[command(flatten)]
    reach: Reach,
}

impl ClusterCommand {
    /// Runs it.
    pub fn run(self) -> Result<ExitCode, Failed> {
        match self {
            ClusterCommand::Status { reach, print } => {
                let (report, is_available) = status(&mut reach.client())?;
                print.report(&report)?;
                return Ok(if is_available { ExitCode::SUCCESS } else { ExitCode::FAILURE });
            }
            ClusterCommand::Wait(wait) => wait.run()?,
            ClusterCommand::WhatIf(what_if) => return what_if.run(),
            ClusterCommand::Drain { broker, moving } => moving.drain(broker)?,
            ClusterCommand::Balance(moving) => moving.balance()?,
            ClusterCommand::AddController(Node { id, reach }) => {
                reach.client().add_controller(id)?;
                eprintln!("Node {id} is a controller now.");
            }
            ClusterCommand::RemoveController(Node { id, reach }) => {
                reach.client().remove_controller(id)?;
                eprintln!("Node {id} is no longer a controller.");
            }
            ClusterCommand::Unregister(Node { id, reach }) => {
                reach.client().unregister(id)?;
                eprintln!("Broker {id} has left the cluster.");
            }
            ClusterCommand::Finalize(reach) => {
                reach.client().finalize()?;
                eprintln!("The cluster uses the formats of this release.");
            }
        }
        Ok(ExitCode::SUCCESS)
    }
}

fn status(client: &mut Client) -> Result<(Report, bool), Failed> {
    let metadata = client.persist(|client| client.metadata(None))?;
    let online: BTreeSet<i32> = metadata.brokers.iter().map(|broker| broker.node_id).collect();
    let mut named = online.clone();
    let (damage, full) = damage::glance(client, &metadata);
    let (mut partitions, mut short, mut leaderless) = (0usize, 0usize, 0usize);
    let mut troubled = Section::new("troubled partitions", &["topic", "partition", "trouble", "leader", "replicas", "in sync"]);
    for topic in &metadata.topics {
        for partition in &topic.partitions {
            partitions += 1;
            named.extend(&partition.replica_nodes);
            let missing = partition.replica_nodes.iter().filter(|id| !partition.isr_nodes.contains(id)).count();
            let mut trouble = if partition.leader_id < 0 {
                leaderless += 1;
                "no leader".to_owned()
            } else if missing > 0 {
                short += 1;
                format!("{missing} of {} replicas not in sync", partition.replica_nodes.len())
            } else {
                continue;
            };
            let rack_of = |id: &i32| metadata.brokers.iter().find(|broker| broker.node_id == *id)?.rack.as_ref();
            if partition.leader_id >= 0 && spread(partition.isr_nodes.iter().filter_map(rack_of)).0 == 1 {
                trouble += ", the others in one rack";
            }
            for broker in partition.offline_replicas.iter().filter(|id| online.contains(id)) {
                let name = (topic.name.as_deref().unwrap_or("").to_owned(), partition.partition_index);
                let is_damaged = damage.get(broker).is_some_and(|report| report.replicas.contains(&name));
                trouble +=
                    &format!(", {} offline on broker {broker}", if is_damaged { "damaged replica" } else { "data folder" });
            }
            troubled.row(vec![
                topic.name.as_deref().unwrap_or("").into(),
                partition.partition_index.into(),
                Cell::Text(trouble),
                if partition.leader_id < 0 { Cell::None } else { partition.leader_id.into() },
                Cell::Numbers(partition.replica_nodes.clone()),
                Cell::Numbers(partition.isr_nodes.clone()),
            ]);
        }
    }
    // Metadata names any live broker as the controller, as Kafka does.
    let quorum = client.controllers();
    let is_denied = quorum.as_ref().is_err_and(|failure| failure.is(ErrorCode::ClusterAuthorizationFailed));
    let quorum = quorum.ok();
    let mut cluster =
        Section::new("cluster", &["cluster", "controller", "topics", "partitions", "without leader", "not in sync"]);
    cluster.row(vec![
        metadata.cluster_id.as_deref().map_or(Cell::None, Cell::from),
        quorum.as_ref().map_or(Cell::None, |quorum| quorum.leader_id.into()),
        metadata.topics.len().into(),
        partitions.into(),
        leaderless.into(),
        short.into(),
    ]);
    let mut brokers = Section::new("brokers", &["broker", "address", "online"]);
    for id in named {
        let broker = metadata.brokers.iter().find(|broker| broker.node_id == id);
        let address = broker.map_or(Cell::None, |broker| Cell::Text(format!("{}:{}", broker.host, broker.port)));
        brokers.row(vec![id.into(), address, Cell::Flag(online.contains(&id))]);
    }
    let mut report = Report::default();
    report.add(cluster);
    report.add(brokers);
    match &quorum {
        Some(quorum) => report.add(controllers(quorum)),
        None if is_denied => eprintln!(
            "This user lacks the permission DESCRIBE on the cluster, so the command can't check the controllers. \
             An administrator gives it with `ottla acl allow USER --operation describe --cluster`."
        ),
        None => eprintln!("No controller is active, so this state may be out of date. A majority of the controllers must run."),
    }
    if !troubled.is_empty() {
        report.add(troubled);
    }
    let places = damage::places(&damage);
    if !places.is_empty() {
        report.add(places);
        damage::advise(&damage);
    }
    let has_space = full.is_empty();
    if !has_space {
        report.add(full);
        eprintln!("A full data folder takes no records. Delete topics or records, lower a retention, or enlarge its volume.");
        eprintln!("Look at the free space first: a folder whose disk has stalled also counts as full, and its broker logs that.");
    }
    Ok((report, quorum.is_some() && leaderless == 0 && has_space && !damage::needs_operator(&damage)))
}

/// The controllers for which this time is recent.
fn recent_voters(quorum: &Quorum, time: fn(&CurrentVoters) -> i64) -> Vec<i32> {
    /// A controller that runs answers several heartbeats in this time.
    const SILENT_MS: i64 = 3000;
    let now = quorum.current_voters.iter().map(|voter| voter.last_fetch_timestamp).max().unwrap_or(0);
    let online = quorum.current_voters.iter().filter(|voter| now.saturating_sub(time(voter)) < SILENT_MS);
    online.map(|voter| voter.replica_id).collect()
}

fn controllers(quorum: &Quorum) -> Section {
    let (mut section, online) = (
        Section::new("controllers", &["controller", "active", "online"]),
        recent_voters(quorum, |voter| voter.last_fetch_timestamp),
    );
    for voter in &quorum.current_voters {
        let is_online = online.contains(&voter.replica_id);
        section.row(vec![voter.replica_id.into(), Cell::Flag(voter.replica_id == quorum.leader_id), Cell::Flag(is_online)]);
    }
    section
}
