//! `ottla cluster what-if`: says what the loss of racks or brokers would do, and what to change. It changes nothing itself.

use super::layout::Layout;
use crate::cli::output::{Cell, Report, Section};
use crate::cli::{Failed, Print, Reach, damage};
use crate::client::Client;
use crate::client::topics::{Partition, Topic};
use ottla_core::controller::outage::{Harm, spread};
use ottla_core::coordinator::partition_for;
use std::collections::BTreeSet;
use std::process::ExitCode;

const OFFSETS_TOPIC: &str = "__consumer_offsets";

#[derive(Debug, clap::Args)]
pub struct WhatIf {
    /// A rack (rack=NAME) or some nodes (broker=1,2). Repeat the flag to lose several at once.
    #[arg(long, value_name = "rack=NAME|broker=IDS", required = true, value_parser = Loss::parse)]
    lose: Vec<Loss>,
    #[command(flatten)]
    reach: Reach,
    #[command(flatten)]
    print: Print,
}

#[derive(Clone, Debug)]
enum Loss {
    Rack(String),
    Nodes(Vec<i32>),
}

impl Loss {
    fn parse(text: &str) -> Result<Loss, &'static str> {
        match text.split_once('=') {
            Some(("rack", name)) => Ok(Loss::Rack(name.into())),
            Some(("broker" | "brokers", ids)) => {
                let ids: Result<_, _> = ids.split(',').map(|id| id.trim().parse()).collect();
                ids.map(Loss::Nodes).map_err(|_| "the id of a broker is a number")
            }
            _ => Err("write rack=NAME or broker=1,2"),
        }
    }

    fn nodes(&self, layout: &Layout, all: &BTreeSet<i32>) -> Result<Vec<i32>, String> {
        let racks = Vec::from_iter(BTreeSet::from_iter(layout.racks.values().flatten().map(|rack| rack.as_str())));
        match self {
            Loss::Nodes(ids) => match ids.iter().find(|id| !all.contains(id)) {
                Some(id) => Err(format!("the cluster has no node {id}; its nodes are {:?}", Vec::from_iter(all))),
                None => Ok(ids.clone()),
            },
            Loss::Rack(_) if racks.is_empty() => Err("no broker has a rack; set broker.rack, or use --lose broker=1,2".into()),
            Loss::Rack(name) if !racks.contains(&name.as_str()) => {
                Err(format!("no broker is in rack {name:?}; the racks are {racks:?}"))
            }
            Loss::Rack(name) => match all.iter().find(|id| layout.rack_of(**id).is_none()) {
                Some(id) => Err(format!(
                    "node {id} has no broker.rack, or is only a controller, so it may be in that rack; list the rack's nodes \
                     instead, as in --lose broker=1,2"
                )),
                None => Ok(all.iter().copied().filter(|id| layout.rack_of(*id) == Some(name)).collect()),
            },
        }
    }
}

/// A cluster without some of its nodes.
struct Outage {
    layout: Layout,
    lost: Vec<i32>,
    /// Every topic and group shares it.
    of_controllers: Harm,
    keeps_a_controller: bool,
}

impl WhatIf {
    pub fn run(self) -> Result<ExitCode, Failed> {
        let client = &mut self.reach.client();
        let quorum =
            client.controllers().map_err(|why| Failed(format!("the command has to ask the active controller: {why}")))?;
        let mut layout = Layout::of_brokers(client)?.with_topics(client)?;
        client.add_reassignments(&mut layout.topics)?;
        layout.topics.iter().find_map(|topic| topic.failure.clone()).map_or(Ok(()), Err)?;
        keep_sound_replicas(client, &mut layout.topics)?;
        let voters = Vec::from_iter(quorum.current_voters.iter().map(|voter| voter.replica_id));
        let replicas = layout.topics.iter().flat_map(|topic| &topic.partitions).flat_map(|partition| &partition.replicas);
        let all: BTreeSet<i32> = layout.racks.keys().chain(&voters).chain(replicas).copied().collect();
        let mut lost = BTreeSet::new();
        for loss in &self.lose {
            lost.extend(loss.nodes(&layout, &all).map_err(Failed)?);
        }
        let lost = Vec::from_iter(lost);
        let of_controllers =
            Harm::to_controllers(&voters, &super::recent_voters(&quorum, |voter| voter.last_caught_up_timestamp), &lost);
        let keeps_a_controller = voters.iter().any(|voter| !lost.contains(voter));
        let outage = Outage { layout, lost, of_controllers, keeps_a_controller };

        let mut summary = Section::new("outage", &["lost nodes", "topics checked", "safe"]);
        let sections = [outage.controllers(voters), outage.topics(), outage.groups(client)?];
        let is_safe = sections.iter().all(Section::is_empty);
        summary.row(vec![Cell::Numbers(outage.lost), outage.layout.topics.len().into(), Cell::Flag(is_safe)]);
        let mut report = Report::default();
        report.add(summary);
        sections.into_iter().filter(|section| !section.is_empty()).for_each(|section| report.add(section));
        self.print.report(&report)?;
        Ok(if is_safe { ExitCode::SUCCESS } else { ExitCode::FAILURE })
    }
}

/// A replica stays in the ISR for a while after its broker has died, and while its disk is full or damaged.
fn keep_sound_replicas(client: &mut Client, topics: &mut [Topic]) -> Result<(), Failed> {
    let metadata = client.persist(|client| client.metadata(Some(&[])))?;
    let reports = damage::of_brokers_with_space(client, &metadata);
    for id in metadata.brokers.iter().map(|broker| broker.node_id).filter(|id| !reports.contains_key(id)) {
        eprintln!("Broker {id} has a full disk or gives no report of its damage, so its replicas count as out of sync.");
    }
    for Partition { at, in_sync, .. } in topics.iter_mut().flat_map(|topic| &mut topic.partitions) {
        let name = (at.topic.to_string(), at.partition);
        in_sync.retain(|broker| reports.get(broker).is_some_and(|report| !report.replicas.contains(&name)));
    }
    Ok(())
}

impl Outage {
    fn controllers(&self, voters: Vec<i32>) -> Section {
        let mut section = Section::new("controllers", &["controllers", "could stop", "could lose metadata", "what to change"]);
        let Harm { could_stop, could_lose, .. } = self.of_controllers;
        if !self.of_controllers.is_none() {
            let remedy = if Harm::to_controllers(&voters, &voters, &self.lost).is_none() {
                "Start the controllers that are offline."
            } else {
                "Most controllers must be on other nodes. Run one in each of three racks (`ottla cluster add-controller`)."
            };
            section.row(vec![Cell::Numbers(voters), Cell::Flag(could_stop), Cell::Flag(could_lose), remedy.into()]);
        }
        section
    }

    fn topics(&self) -> Section {
        let mut section = Section::new("topics", &["topic", "partitions", "could stop", "could lose records", "what to change"]);
        for Topic { name, partitions, .. } in &self.layout.topics {
            let harms = Vec::from_iter(partitions.iter().map(|partition| self.whole_harm(partition)));
            let harmed = partitions.iter().filter(|partition| !self.harm(partition).is_none());
            let mut remedies = Vec::from_iter(BTreeSet::from_iter(harmed.map(|partition| self.remedy(partition))));
            remedies.extend((!self.of_controllers.is_none()).then(|| "It needs the controllers.".into()));
            if !remedies.is_empty() {
                let count = |is_meant: fn(&&Harm) -> bool| Cell::from(harms.iter().filter(is_meant).count());
                let (stopped, lossy) = (count(|it| it.could_stop), count(|it| it.could_lose));
                section.row(vec![name.as_str().into(), partitions.len().into(), stopped, lossy, Cell::Text(remedies.join(" "))]);
            }
        }
        section
    }

    /// A group shares the fate of its partition of the offsets topic.
    fn groups(&self, client: &mut Client) -> Result<Section, Failed> {
        let mut section = Section::new("groups", &["group", "could stop", "could lose offsets"]);
        let topic = self.layout.topics.iter().filter(|topic| topic.name.as_str() == OFFSETS_TOPIC);
        let harms = Vec::from_iter(topic.flat_map(|topic| &topic.partitions).map(|it| self.whole_harm(it)));
        if !harms.is_empty() && harms.iter().all(|harm| harm.is_none()) {
            return Ok(section);
        }
        let groups = match client.groups(&[], &[]) {
            // The row of the offsets topic has the verdict.
            Err(why) if !harms.is_empty() => {
                eprintln!("The command can't name the groups: {why}");
                Vec::new()
            }
            groups => groups?,
        };
        let ids = BTreeSet::from_iter(groups.into_iter().map(|group| group.group_id));
        if harms.is_empty() && !ids.is_empty() {
            eprintln!("This user may not describe {OFFSETS_TOPIC}, so the fate of the groups is unknown.");
        }
        let count = i32::try_from(harms.len().max(1)).unwrap_or(i32::MAX);
        for id in ids {
            match usize::try_from(partition_for(&id, count)).ok().and_then(|at| harms.get(at)) {
                Some(harm) if harm.is_none() => {}
                Some(harm) => section.row(vec![id.as_str().into(), Cell::Flag(harm.could_stop), Cell::Flag(harm.could_lose)]),
                None => section.row(vec![id.as_str().into(), Cell::None, Cell::None]),
            }
        }
        Ok(section)
    }

    /// A remaining replica knows its topic, so a rebuilt site gets its records although the last metadata may be lost.
    fn whole_harm(&self, partition: &Partition) -> Harm {
        let mut shared = self.of_controllers;
        shared.could_lose &= !self.keeps_a_controller;
        self.harm(partition).and(shared)
    }

    /// Before, during and after a reassignment, and for each `min.insync.replicas` that the partition may have.
    fn harm(&self, Partition { at, replicas, in_sync, reassignment, min_isr, .. }: &Partition) -> Harm {
        let changes = reassignment.iter().flat_map(|it| [&it.adding_replicas[..], &it.removing_replicas]).chain([&[][..]]);
        let stages = changes.map(|without| Vec::from_iter(replicas.iter().copied().filter(|broker| !without.contains(broker))));
        let minimums = min_isr.map_or([1, usize::MAX], |min| [min; 2]);
        let harms = stages.flat_map(|replicas| {
            minimums.map(|min| {
                Harm::to_partition(&replicas, in_sync, min, &self.lost).with_racks(
                    self.layout.racks_min(&at.topic),
                    (&replicas, in_sync, &self.lost),
                    |broker| self.layout.rack_of(broker),
                )
            })
        });
        harms.fold(Harm::default(), Harm::and)
    }

    fn remedy(&self, Partition { at, replicas, reassignment, min_isr, .. }: &Partition) -> String {
        let racks_min = self.layout.racks_min(&at.topic);
        let (racks_left, _) =
            spread(replicas.iter().filter(|it| !self.lost.contains(it)).filter_map(|it| self.layout.rack_of(*it)));
        let helps = |min: &usize| Harm::to_partition(replicas, replicas, *min, &self.lost).is_none();
        let (_, fullest) = spread(replicas.iter().filter_map(|broker| self.layout.rack_of(*broker)));
        // With a value that one rack satisfies, the loss of that rack would cost records.
        let nearest = |now: usize| (fullest.max(1) + 1..=replicas.len()).filter(helps).min_by_key(|min| min.abs_diff(now));
        match min_isr {
            None => "Allow this user DescribeConfigs on it: its min.insync.replicas is unknown.".into(),
            Some(_) if reassignment.is_some() => "Ask again when its reassignment has ended.".into(),
            Some(_) if racks_min > racks_left.max(1) => {
                "It waits until you rebuild the site. To go on at once, it needs a further rack.".into()
            }
            Some(min) if helps(min) => "Bring all its replicas in sync (`ottla cluster status`).".into(),
            Some(min) if let Some(better) = nearest(*min) => format!("Set min.insync.replicas={better}."),
            Some(_) if replicas.len() < 3 => "Give it three replicas (kafka-reassign-partitions).".into(),
            Some(_) if fullest > replicas.len().div_ceil(self.layout.rack_count().max(1)) => {
                "Spread its replicas (`ottla cluster balance`).".into()
            }
            Some(_) if racks_min < 2 && racks_left == 1 && self.layout.rack_count() == 2 => {
                "Set min.insync.racks=2 to keep its records. To go on at once, it needs a third rack.".into()
            }
            Some(_) => "No setting helps. Most replicas must be on other brokers, as with 3 or 5 replicas in three racks.".into(),
        }
    }
}
