//! `ottla cluster drain` and `balance`: plan partition reassignments, start them, and wait for them. Reassignments in progress
//! continue if the command exits.

use super::layout::Layout;
use crate::cli::output::{Cell, Report, Section};
use crate::cli::{Failed, Print, Reach};
use crate::client::{Client, Failure, Resource, Target};
use ottla_core::controller::balancer::{Load, Move, Planner};
use ottla_core::controller::outage::spread;
use ottla_core::ids::BrokerId;
use ottla_core::protocol::messages::describe_log_dirs::DescribeLogDirsRequest;
use ottla_core::sorted::SortedMap;
use std::time::{Duration, Instant};

/// Kafka's resource type of a broker.
const BROKER: i8 = 4;
const LOOK_EVERY: Duration = Duration::from_millis(200);
const REPORT_EVERY: Duration = Duration::from_secs(5);

/// The options of a command that moves replicas.
#[derive(Debug, clap::Args)]
pub struct Moving {
    /// Show the planned reassignments, and change nothing
    #[arg(long)]
    dry_run: bool,
    /// Reassign at most this many partitions at the same time
    #[arg(long, value_name = "PARTITIONS", default_value_t = 16, value_parser = clap::value_parser!(u16).range(1..))]
    at_once: u16,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

impl Moving {
    pub(super) fn balance(&self) -> Result<(), Failed> {
        let client = &mut self.reach.client();
        let mut moves = self.planner(client)?.over_racks().balance(usize::MAX);
        let layout = Layout::of_brokers(client)?.with_topics(client)?;
        moves.retain(|planned| layout.fixed.iter().all(|name| name.as_str() != planned.from.topic));
        self.show(&moves)?;
        if !self.dry_run && !moves.is_empty() {
            self.carry_out(client, &moves)?;
            eprintln!("All moves are complete.");
        }
        super::controllers::spread_controllers(client, &layout, self.dry_run)
    }

    pub(super) fn drain(&self, broker: i32) -> Result<(), Failed> {
        let client = &mut self.reach.client();
        let plan = |client: &mut Client| {
            self.planner(client)?.drain(BrokerId(broker)).map_err(|Load { topic, partition, .. }| {
                Failed(format!(
                    "no other broker can take the replica of {topic}-{partition}; add a broker that is not drained, or lower the replication factor"
                ))
            })
        };
        let mut moves = plan(client)?;
        need_racks(client, &moves)?;
        let is_online = client.address(broker).is_ok();
        if moves.is_empty() && !is_online {
            return Err(Failed(format!(
                "node {broker} has no replicas and is not a running broker; `ottla cluster status` lists the brokers"
            )));
        }
        self.show(&moves)?;
        if self.dry_run {
            return Ok(());
        }
        if is_online {
            client.alter_configs(&Resource { kind: BROKER, name: broker.to_string() }, &[("cordoned.log.dirs", Some("*"))])?;
        }
        // A client may have created partitions meanwhile.
        loop {
            self.carry_out(client, &moves)?;
            moves = plan(client)?;
            if moves.is_empty() {
                break;
            }
        }
        if client.controllers()?.current_voters.iter().any(|voter| voter.replica_id == broker) {
            eprintln!(
                "Broker {broker} has no replicas, but it is a controller. Add another one, and run `ottla cluster remove-controller {broker}` before you stop it."
            );
        } else {
            eprintln!(
                "Broker {broker} has no replicas, and you may stop it. `ottla cluster unregister {broker}` removes it for good."
            );
        }
        Ok(())
    }

    /// The cluster as it is when the earlier moves are complete.
    fn planner(&self, client: &mut Client) -> Result<Planner, Failed> {
        if self.dry_run && !client.reassignments()?.is_empty() {
            return Err(Failed("replicas are moving; try again when the reassignments are complete".into()));
        }
        wait(client)?;
        Ok(client.persist(look)?)
    }

    fn carry_out(&self, client: &mut Client, moves: &[Move]) -> Result<(), Failed> {
        for moves in moves.chunks(self.at_once.into()) {
            need_leaders(client, moves)?;
            client.reassign_as_planned(moves)?;
            wait(client)?;
        }
        Ok(())
    }

    fn show(&self, moves: &[Move]) -> Result<(), Failed> {
        let mut section = Section::new("moves", &["topic", "partition", "from", "to", "reason"]);
        let numbers = |brokers: &[BrokerId]| Cell::Numbers(brokers.iter().map(|broker| broker.0).collect());
        for Move { from, target, reason } in moves {
            section.row(vec![
                from.topic.as_str().into(),
                from.partition.into(),
                numbers(&from.replicas),
                numbers(target),
                reason.as_str().into(),
            ]);
        }
        let mut report = Report::default();
        report.add(section);
        self.print.report(&report)
    }
}

/// The controller would refuse these moves only after the cordon.
fn need_racks(client: &mut Client, moves: &[Move]) -> Result<(), Failed> {
    let layout = Layout::of_brokers(client)?.with_topics(client)?;
    let racks = |brokers: &[BrokerId]| spread(brokers.iter().filter_map(|broker| layout.rack_of(broker.0))).0.max(1);
    match moves
        .iter()
        .find(|it| racks(&it.target) < racks(&it.from.replicas).min(layout.racks_min(&it.from.topic.as_str().into())))
    {
        Some(Move { from, .. }) => Err(Failed(format!(
            "{}-{} has min.insync.racks=2, and would be in one rack; add a broker first",
            from.topic, from.partition
        ))),
        None => Ok(()),
    }
}

/// Asks for the replicas of all partitions, and each broker for their sizes.
fn look(client: &mut Client) -> Result<Planner, Failure> {
    let metadata = client.metadata(None)?;
    let (mut racks, mut sizes) = (SortedMap::new(), SortedMap::<_, u64>::new());
    for broker in &metadata.brokers {
        for folder in client.ask(Target::Broker(broker.node_id), &DescribeLogDirsRequest { topics: None })?.results {
            if !folder.is_cordoned {
                racks.insert(BrokerId(broker.node_id), broker.rack.as_ref().map(ToString::to_string));
            }
            for (topic, replica) in folder.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
                let size = sizes.entry((topic.name.to_string(), replica.partition_index)).or_default();
                *size = u64::try_from(replica.partition_size).unwrap_or(0).max(*size);
            }
        }
    }
    let mut loads = Vec::new();
    for (topic, one) in metadata.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |one| (topic, one))) {
        let place = (topic.name.as_deref().unwrap_or_default().to_owned(), one.partition_index);
        let bytes = sizes.get(&place).copied().unwrap_or(0);
        loads.push(Load {
            topic: place.0,
            partition: place.1,
            replicas: one.replica_nodes.iter().copied().map(BrokerId).collect(),
            bytes,
        });
    }
    let all = super::layout::Layout::of_brokers(client)?.racks.into_iter();
    Ok(Planner::new(racks, loads).with_racks(all.map(|(id, rack)| (BrokerId(id), rack.map(|rack| rack.to_string())))))
}

/// Fails if a partition can't move because it has no leader. Waits for elections.
fn need_leaders(client: &mut Client, moves: &[Move]) -> Result<(), Failed> {
    let start = Instant::now();
    loop {
        let metadata = client.persist(|client| client.metadata(None))?;
        let has_none = |load: &&Load| {
            let topics = metadata.topics.iter().filter(|topic| topic.name.as_deref() == Some(&load.topic));
            topics.flat_map(|topic| &topic.partitions).any(|one| one.partition_index == load.partition && one.leader_id < 0)
        };
        let Some(Load { topic, partition, .. }) = moves.iter().map(|one| &one.from).find(has_none) else { return Ok(()) };
        if start.elapsed() >= REPORT_EVERY {
            return Err(Failed(format!(
                "{topic}-{partition} has no leader, so it can't move; start its brokers, or delete the topic"
            )));
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Waits until no replica moves.
fn wait(client: &mut Client) -> Result<(), Failure> {
    let mut reported = Instant::now();
    loop {
        let topics = client.reassignments()?;
        let Some((topic, first)) = topics.iter().find_map(|topic| Some((topic, topic.partitions.first()?))) else {
            return Ok(());
        };
        if reported.elapsed() >= REPORT_EVERY {
            let count: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
            eprintln!(
                "{count} partition(s) are still moving, such as {}-{} on brokers {:?}.",
                topic.name, first.partition_index, first.replicas
            );
            reported = Instant::now();
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
