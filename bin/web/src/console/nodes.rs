//! [`Nodes`]: all registered brokers, and whether each answers right now.
//!
//! The controller fences a dead broker only after `broker.session.timeout.ms`. To notice a failure sooner, the console asks each
//! broker directly for its state and metrics ([`report`]). Every user may see which brokers are up, because the health pages show
//! that without a login. A user needs DESCRIBE on the cluster to see the metrics.

use crate::client::topics::operations;
use crate::client::{Target, TopicPartition};
use crate::http::{Call, Refusal, Reply};
use crate::metrics::health;
use ottla_core::protocol::Text;
use ottla_core::protocol::messages::describe_cluster::DescribeClusterRequest;
use ottla_core::security::{Operation, ResourceType};
use ottla_net::NodeMetrics;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The route of [`report`].
pub const REPORT: &str = "/peer/report";
/// Stands for all topics in [`Nodes::with_ends`]. No topic has this name.
pub const ALL_TOPICS: &str = "*";

/// The brokers.
#[derive(Debug)]
pub struct Nodes {
    /// The cluster's id.
    pub cluster_id: Text,
    /// The brokers, ascending.
    pub all: Vec<Node>,
    /// The active controller.
    pub controller: Option<i32>,
    /// The operations that the caller may do on the cluster.
    pub operations: Vec<Operation>,
}

/// A broker, or a node that is only a controller.
#[derive(Debug)]
pub struct Node {
    /// Its `node.id`.
    pub id: i32,
    /// Its address for clients, if it has one.
    pub address: Option<String>,
    /// Its rack.
    pub rack: Option<Text>,
    /// Whether it works.
    pub state: State,
    /// Its problem, in a sentence.
    pub problem: Option<String>,
    /// Its [`report`], if it answers and the caller may describe the cluster.
    pub report: Option<Value>,
}

/// Whether a broker works.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum State {
    /// It serves clients.
    Up,
    /// It answers, but the controller has fenced it.
    Fenced,
    /// It does not answer.
    Down,
}

impl State {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            State::Up => "up",
            State::Fenced => "fenced",
            State::Down => "down",
        }
    }
}

impl Nodes {
    /// Asks all brokers at the same time.
    pub fn look(call: &mut Call) -> Result<Nodes, Refusal> {
        Nodes::ask(call, REPORT)
    }

    /// The same. The brokers also report the ends of their replicas of a topic that exists, or of [`ALL_TOPICS`].
    pub fn with_ends(call: &mut Call, topic: &str) -> Result<Nodes, Refusal> {
        Nodes::ask(call, &format!("{REPORT}?ends={topic}"))
    }

    fn ask(call: &mut Call, path: &str) -> Result<Nodes, Refusal> {
        let request = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            include_fenced_brokers: true,
            ..Default::default()
        };
        let cluster = call.client().ask(Target::Any, &request)?;
        let operations = operations(ResourceType::Cluster, cluster.cluster_authorized_operations);
        let answers = call.ask_brokers(path);
        let silence = |why: &String| format!("The broker does not answer: {}.", why.trim_end_matches('.'));
        let silences: BTreeMap<i32, String> =
            answers.iter().filter_map(|(id, report)| Some((*id, silence(report.as_ref().err()?)))).collect();
        let mut reports: BTreeMap<i32, Option<Value>> = answers.into_iter().map(|(id, report)| (id, report.ok())).collect();
        for broker in &cluster.brokers {
            reports.entry(broker.broker_id).or_default();
        }
        let says = |report: &Option<Value>, fact: &str| report.as_ref().is_some_and(|report| report[fact] == true);
        let controller = reports.iter().find(|(_, report)| says(report, "is_controller")).map(|(id, _)| *id);
        let node = |(id, report): (i32, Option<Value>)| {
            let registered = cluster.brokers.iter().find(|broker| broker.broker_id == id);
            let is_fenced = registered.map_or(says(&report, "is_fenced"), |broker| broker.is_fenced);
            let (state, problem) = match &report {
                None => (State::Down, Some(silences.get(&id).map_or("The broker does not answer.", String::as_str))),
                Some(_) if is_fenced => (State::Fenced, Some("The broker runs, but the controller has fenced it.")),
                Some(report) => (State::Up, report["problem"].as_str()),
            };
            Node {
                id,
                address: registered.map(|broker| format!("{}:{}", broker.host, broker.port)),
                rack: registered.and_then(|broker| broker.rack.clone()),
                state,
                problem: problem.map(str::to_owned),
                report: report.filter(|_| operations.contains(&Operation::Describe)),
            }
        };
        let all = reports.into_iter().map(node).collect();
        Ok(Nodes { cluster_id: cluster.cluster_id, all, controller, operations })
    }

    /// The brokers that don't serve clients.
    pub fn down(&self) -> BTreeSet<i32> {
        self.all.iter().filter(|node| node.state != State::Up).map(|node| node.id).collect()
    }

    /// The controllers that admit any program as a broker, although brokers check their clients. Needs DESCRIBE on the cluster.
    pub fn open_controllers(&self) -> BTreeSet<i64> {
        let lists = self.all.iter().filter_map(|node| node.report.as_ref()?["open_controllers"].as_array());
        lists.flatten().filter_map(Value::as_i64).collect()
    }

    /// The brokers that will describe their data folders to the caller.
    pub fn describable(&self) -> impl Iterator<Item = i32> {
        self.all
            .iter()
            .filter(|node| node.state == State::Up && node.address.is_some() && node.report.is_some())
            .map(|node| node.id)
    }

    /// The offset of the next record of a replica, after [`Nodes::with_ends`].
    pub fn end(&self, broker: i32, at: &TopicPartition) -> Option<i64> {
        let report = self.all.iter().find(|node| node.id == broker)?.report.as_ref()?;
        report["ends"][at.topic.as_str()][at.partition.to_string()].as_i64()
    }
}

/// Answers another broker's console, which decides what its caller may see of it.
pub fn report(call: &mut Call) -> Result<Reply, Refusal> {
    let node = call.here().metrics().ok_or_else(|| Refusal::busy("The broker's loop does not answer."))?;
    let (broker, asked) = (&node.broker, call.query("ends"));
    let mut ends = json!({});
    for replica in
        broker.partitions.iter().filter(|replica| asked.is_some_and(|topic| topic == ALL_TOPICS || topic == replica.topic))
    {
        ends[&replica.topic][replica.partition.to_string()] = replica.log_end.0.into();
    }
    let bytes = (broker.partitions_left_out == 0).then(|| broker.partitions.iter().map(|replica| replica.bytes).sum::<u64>());
    Ok(Reply::Json(json!({
        "version": env!("CARGO_PKG_VERSION"),
        "uptime_seconds": call.here().started.elapsed().as_secs(),
        "is_controller": broker.is_controller,
        "is_fenced": broker.is_fenced,
        "problem": disk_problem(&node),
        "open_controllers": call.here().open_controllers.ids().iter().map(|id| id.0).collect::<Value>(),
        "bytes": bytes,
        "shards_busy_percent": call.here().history.series.shards_busy_percent(),
        "ends": ends,
    })))
}

fn disk_problem(node: &NodeMetrics) -> Option<String> {
    let verdict = health::live(node);
    if !verdict.is_well || node.disk.folders_offline > 0 || health::has_damage(node) {
        return Some(verdict.sentence);
    }
    node.disk.is_full.then(|| "The disk is almost full, so the broker refuses new records.".to_owned())
}
