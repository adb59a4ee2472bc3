//! The console's HTTP handlers for the overview of the cluster and for one broker. Both answer even while some brokers are dead
//! or frozen.

use super::health::{self, Troubles};
use super::nodes::{Node, Nodes, State};
use super::outlook::Outlook;
use super::round::Round;
use super::settings;
use super::survey::Survey;
use crate::client::Resource;
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::ErrorCode;
use ottla_core::protocol::messages::describe_log_dirs::response::Results as Folder;
use ottla_core::security::Operation;
use serde_json::{Value, json};
use std::sync::Arc;

/// `GET /api/cluster`
pub fn overview(call: &mut Call) -> Result<Reply, Refusal> {
    let (nodes, survey, outlook) = look(call)?;
    let troubles = Troubles::of(survey.partitions());
    let (level, sentence) = health::of_cluster(&nodes.all, nodes.controller, troubles);
    let brokers: Value = nodes.all.iter().map(|node| show(node, &nodes, &survey, &outlook)).collect();
    Ok(Reply::Json(json!({
        "id": nodes.cluster_id.as_str(),
        "health": { "level": level.name(), "sentence": sentence },
        "controller": nodes.controller,
        "voters": outlook.voters,
        "brokers": brokers,
        "counts": {
            "brokers": nodes.all.len(),
            "brokers_up": nodes.all.len() - nodes.down().len(),
            "topics": survey.topics.len(),
            "partitions": troubles.partitions,
            "without_leader": troubles.without_leader,
            "under_replicated": troubles.under_replicated,
            "under_min_isr": troubles.under_min_isr,
            "groups": outlook.groups,
        },
        "advice": outlook.advice,
    })))
}

/// `GET /api/brokers/{id}`
pub fn broker(call: &mut Call) -> Result<Reply, Refusal> {
    let id: i32 = call.part("id").parse().map_err(|_| Refusal::invalid("The id of a broker is a number."))?;
    let (nodes, survey, outlook) = look(call)?;
    let unknown = || Refusal::not_found(ErrorCode::BrokerIdNotRegistered.name(), format!("The cluster has no broker {id}."));
    let node = nodes.all.iter().find(|node| node.id == id).ok_or_else(unknown)?;
    let (client, mut round) = (call.client(), Round::without(nodes.down()));
    let mut shown = show(node, &nodes, &survey, &outlook);
    let folders = nodes.describable().find(|broker| *broker == id).and_then(|id| round.folders(client, id, None));
    shown["folders"] = folders.map_or(Value::Null, |folders| folders.iter().map(folder).collect());
    let is_shown = node.state == State::Up && node.address.is_some() && nodes.operations.contains(&Operation::DescribeConfigs);
    let resource = Resource { kind: Resource::BROKER, name: id.to_string() };
    let configs = is_shown.then(|| round.ask(client, id, |client| client.configs(&resource, &[]))).flatten();
    shown["settings"] = configs.map_or(Value::Null, settings::of_broker);
    Ok(Reply::Json(shown))
}

fn look(call: &mut Call) -> Result<(Nodes, Survey, Arc<Outlook>), Refusal> {
    let nodes = Nodes::look(call)?;
    let mut survey = Survey::of_all(call.client())?;
    let outlook = Outlook::of(call, &survey, &nodes)?;
    survey.apply(call.client(), &outlook.rules, &nodes)?;
    Ok((nodes, survey, outlook))
}

fn show(node: &Node, nodes: &Nodes, survey: &Survey, outlook: &Outlook) -> Value {
    let is_voter = nodes.controller == Some(node.id) || outlook.voters.as_ref().is_some_and(|voters| voters.contains(&node.id));
    let roles: Vec<&str> =
        [node.address.as_ref().map(|_| "broker"), is_voter.then_some("controller")].into_iter().flatten().collect();
    let reported = |name: &str| node.report.as_ref().map(|report| &report[name]);
    json!({
        "id": node.id,
        "address": node.address,
        "rack": node.rack.as_deref(),
        "roles": roles,
        "state": node.state.name(),
        "problem": node.problem,
        "version": reported("version"),
        "uptime_seconds": reported("uptime_seconds"),
        "leaders": survey.partitions().filter(|partition| partition.leader == Some(node.id)).count(),
        "replicas": survey.partitions().filter(|partition| partition.replicas.contains(&node.id)).count(),
        "bytes": reported("bytes"),
        "shards_busy_percent": reported("shards_busy_percent"),
        "disk": node.report.as_ref().and(outlook.disks.get(&node.id)),
    })
}

fn folder(folder: &Folder) -> Value {
    let replicas = folder.topics.iter().flat_map(|topic| &topic.partitions);
    let known = |bytes: i64| (bytes >= 0).then_some(bytes);
    json!({
        "path": folder.log_dir.as_str(),
        "is_offline": folder.error_code != 0,
        "is_cordoned": folder.is_cordoned,
        "replicas": replicas.clone().count(),
        "bytes": replicas.map(|replica| replica.partition_size).fold(0, i64::saturating_add),
        "total_bytes": known(folder.total_bytes),
        "usable_bytes": known(folder.usable_bytes),
    })
}
