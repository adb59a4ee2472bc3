//! The console's HTTP handlers that list partitions: which broker leads each, and which replica lags, by how much and why.

use super::health::Troubles;
use super::input::{parameter, typed};
use super::listing::{Key, Listing};
use super::nodes::{ALL_TOPICS, Nodes};
use super::round::Round;
use super::sizes::Sizes;
use super::survey::{MIN_ISR, Partition, Survey, by_leader};
use crate::client::{NEWEST, Place};
use crate::http::{Call, Refusal, Reply};
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// The problems of a partition, the worst first.
const PROBLEMS: [&str; 4] = ["no_leader", "under_min_isr", "under_replicated", "moving"];
/// The first record with a timestamp is at or after this time.
const BEGINNING: i64 = 0;

/// `GET /api/partitions`
pub fn of_cluster(call: &mut Call) -> Result<Reply, Refusal> {
    list(call, None, &["health", "topic", "partition", "leader", "records", "bytes"])
}

/// `GET /api/topics/{topic}/partitions`
pub fn of_topic(call: &mut Call) -> Result<Reply, Refusal> {
    let topic = call.part("topic").to_owned();
    list(call, Some(&topic), &["partition", "health", "topic", "leader", "records", "bytes"])
}

fn list(call: &mut Call, topic: Option<&str>, sorts: &[&'static str]) -> Result<Reply, Refusal> {
    let (listing, filter) = (Listing::of(call, sorts)?, Filter::of(call)?);
    let mut survey = match topic {
        Some(topic) => Survey::of_topic(call.client(), topic)?,
        None => Survey::of_all(call.client())?,
    };
    let facts = Facts::of(call, topic)?;
    let (client, mut round) = (call.client(), Round::without(facts.down.clone()));
    let rules = survey.rules(client, &[MIN_ISR])?;
    survey.apply(client, &rules, &facts.nodes)?;
    let found: Vec<&Partition> = survey.partitions().filter(|one| listing.finds(&one.at.topic) && filter.takes(one)).collect();
    let is_by_size = ["records", "bytes"].contains(&listing.sort);
    let sizes = if is_by_size { Sizes::of(client, &mut round, &facts.nodes, &found) } else { Sizes::default() };
    let page = listing.page(found, |partition| match listing.sort {
        "health" => Key::number(Some(problems(partition).iter().position(|has| *has).unwrap_or(PROBLEMS.len()))),
        "partition" => Key::number(Some(partition.at.partition)),
        "leader" => Key::number(partition.leader),
        "records" => Key::number(sizes.records(partition)),
        "bytes" => Key::number(sizes.bytes(partition)),
        _ => Key::text(&partition.at.topic),
    });
    let sizes = if is_by_size { sizes } else { Sizes::of(client, &mut round, &facts.nodes, &page.items) };
    // Each time costs the leader a read, so the list of the whole cluster has none.
    let times = topic.map(|_| {
        let led = by_leader(page.items.iter().copied().filter(|partition| sizes.records(partition) > Some(0)));
        [("first_time", round.places(client, &led, BEGINNING)), ("last_time", round.places(client, &led, NEWEST))]
    });
    Ok(Reply::Json(page.json(|partition| {
        let mut shown = facts.show(partition, &sizes);
        for (name, places) in times.iter().flatten() {
            shown[*name] = json!(places.get(&partition.at).map(|Place { timestamp, .. }| timestamp));
        }
        shown
    })))
}

/// For each of [`PROBLEMS`], whether the partition has it.
fn problems(partition: &Partition) -> [bool; 4] {
    [partition.leader.is_none(), partition.is_under_min_isr(), partition.is_under_replicated(), partition.reassignment.is_some()]
}

/// The parameters that select partitions.
struct Filter {
    /// For each of [`PROBLEMS`], whether it selects a partition.
    problems: Option<[bool; 4]>,
    broker: Option<i32>,
    leader: Option<i32>,
}

impl Filter {
    fn of(call: &Call) -> Result<Filter, Refusal> {
        let problems = parameter(call, "problem").map(|asked| PROBLEMS.map(|problem| asked == problem || asked == "any"));
        if problems == Some([false; 4]) {
            return Err(Refusal::invalid(format!("problem must be any, or one of {}.", PROBLEMS.join(", "))));
        }
        Ok(Filter { problems, broker: typed(call, "broker", "a broker's id")?, leader: typed(call, "leader", "a broker's id")? })
    }

    fn takes(&self, partition: &Partition) -> bool {
        self.broker.is_none_or(|broker| partition.replicas.contains(&broker))
            && self.leader.is_none_or(|leader| partition.leader == Some(leader))
            && self.problems.is_none_or(|asked| asked.into_iter().zip(problems(partition)).any(|(asked, has)| asked && has))
    }
}

/// The facts that explain the state of replicas.
struct Facts {
    nodes: Nodes,
    down: BTreeSet<i32>,
}

impl Facts {
    fn of(call: &mut Call, topic: Option<&str>) -> Result<Facts, Refusal> {
        let nodes = Nodes::with_ends(call, topic.unwrap_or(ALL_TOPICS))?;
        Ok(Facts { down: nodes.down(), nodes })
    }

    fn show(&self, partition: &Partition, sizes: &Sizes) -> Value {
        let (at, log) = (&partition.at, sizes.log(&partition.at));
        let problems = PROBLEMS.into_iter().zip(problems(partition)).filter_map(|(problem, has)| has.then_some(problem));
        let replicas: Value = partition.replicas.iter().map(|broker| self.replica(partition, *broker, sizes)).collect();
        json!({
            "topic": at.topic.as_str(),
            "partition": at.partition,
            "leader": partition.leader,
            "epoch": (partition.epoch >= 0).then_some(partition.epoch),
            "health": Troubles::of([partition]).level().name(),
            "problems": problems.collect::<Value>(),
            "min_isr": partition.min_isr,
            "start": log.map(|(start, _)| start.to_string()),
            "end": log.map(|(_, end)| end.to_string()),
            "records": sizes.records(partition),
            "bytes": sizes.bytes(partition),
            "replicas": replicas,
            "reassignment": partition.reassignment.as_ref().map(|one| json!({ "adding": one.adding_replicas, "removing": one.removing_replicas })),
        })
    }

    fn replica(&self, partition: &Partition, broker: i32, sizes: &Sizes) -> Value {
        let at = &partition.at;
        let is_in_sync = partition.leader.is_some() && partition.in_sync.contains(&broker);
        let states = [
            (self.down.contains(&broker), "down"),
            (partition.offline.contains(&broker), "offline"),
            (partition.leader == Some(broker), "leader"),
            (partition.leader.is_none(), "waiting"),
            (partition.reassignment.as_ref().is_some_and(|one| one.adding_replicas.contains(&broker)), "moving"),
            (is_in_sync, "in_sync"),
        ];
        let (end, leader_end) = (self.nodes.end(broker, at), partition.leader.and_then(|leader| self.nodes.end(leader, at)));
        json!({
            "broker": broker,
            "state": states.into_iter().find(|(is_so, _)| *is_so).map_or("catching_up", |(_, state)| state),
            "in_sync": is_in_sync,
            "end": end.map(|end| end.to_string()),
            "lacks": leader_end.zip(end).map(|(leader_end, end)| leader_end.saturating_sub(end).max(0)),
            "bytes": sizes.replica_bytes(broker, at),
        })
    }
}
