//! The console's HTTP handlers that list, describe, create and delete topics, and add partitions to them.

use super::health::Troubles;
use super::input::{Input, patient, typed};
use super::listing::{Key, Listing};
use super::nodes::Nodes;
use super::round::Round;
use super::settings;
use super::sizes::{Sizes, sum};
use super::standings::{self, Standings};
use super::survey::{MIN_ISR, Partition, Survey, Topic};
use crate::client::Resource;
use crate::client::internal::{self, Change};
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::messages::create_topics::request;
use ottla_core::protocol::{ErrorCode, Text};
use ottla_core::security::Operation;
use serde_json::{Value, json};

/// Stands for the broker's default in CreateTopics.
const DEFAULT: i8 = -1;

/// `GET /api/topics`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let listing = Listing::of(call, &["name", "partitions", "replication_factor", "records", "bytes", "health"])?;
    let has_internal = typed(call, "internal", "true or false")?.unwrap_or(true);
    let nodes = Nodes::look(call)?;
    let (client, mut round) = (call.client(), Round::without(nodes.down()));
    let mut survey = Survey::of_all(client)?;
    survey.topics.retain(|topic| listing.finds(&topic.name) && (has_internal || internal::topic(&topic.name).is_none()));
    let rules = survey.rules(client, &[MIN_ISR])?;
    survey.apply(client, &rules, &nodes)?;
    let mut measure = |topics: &[&Topic]| {
        let partitions: Vec<&Partition> = topics.iter().flat_map(|topic| &topic.partitions).collect();
        Sizes::of(client, &mut round, &nodes, &partitions)
    };
    let found: Vec<&Topic> = survey.topics.iter().collect();
    let is_by_size = ["records", "bytes"].contains(&listing.sort);
    let sizes = if is_by_size { measure(&found) } else { Sizes::default() };
    let page = listing.page(found, |topic| match listing.sort {
        "partitions" => Key::number(Some(topic.partitions.len())),
        "replication_factor" => Key::number(Some(topic.replication_factor())),
        "records" => Key::number(records(topic, &sizes)),
        "bytes" => Key::number(bytes(topic, &sizes)),
        "health" => Key::Number(Troubles::of(&topic.partitions).level() as i64),
        _ => Key::text(&topic.name),
    });
    let sizes = if is_by_size { sizes } else { measure(&page.items) };
    Ok(Reply::Json(page.json(|topic| show(topic, &sizes))))
}

/// `GET /api/topics/{topic}`
pub fn describe(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("topic").to_owned();
    let mut survey = Survey::of_topic(call.client(), &name)?;
    let nodes = Nodes::look(call)?;
    let (client, mut round) = (call.client(), Round::without(nodes.down()));
    let rules = survey.rules(client, &[MIN_ISR])?;
    survey.apply(client, &rules, &nodes)?;
    let unknown = || Refusal::not_found(ErrorCode::UnknownTopicOrPartition.name(), format!("topic {name} does not exist"));
    let topic = survey.topic(&name).ok_or_else(unknown)?;
    let mut shown = show(topic, &Sizes::of(client, &mut round, &nodes, &topic.partitions.iter().collect::<Vec<_>>()));
    shown["operations"] = topic.operations.iter().map(|operation| operation.name()).collect();
    shown["content"] = json!(internal::topic(&name).map(|row| row.content));
    shown["settings"] = Value::Null;
    if topic.operations.contains(&Operation::DescribeConfigs) {
        shown["settings"] = settings::of_topic(client.configs(&Resource::topic(&name), &[])?);
    }
    let mut groups = Standings::list(client, &mut round, &survey).all;
    standings::describe(client, &mut round, &survey, &mut groups);
    groups.retain(|group| group.consumes(&name));
    for group in &mut groups {
        group.partitions.retain(|at, _| at.topic == name);
    }
    standings::measure(client, &mut round, &survey, &mut groups);
    shown["groups"] = groups.iter().map(|group| group.summary()).collect();
    Ok(Reply::Json(shown))
}

/// `POST /api/topics`
pub fn create(call: &mut Call) -> Result<Reply, Refusal> {
    let input = Input::of(call, &["name", "partitions", "replication_factor", "settings"])?;
    let setting =
        |(name, value): (&str, Option<String>)| Some(request::Configs { name: name.into(), value: Some(value?.into()) });
    let topic = request::Topics {
        name: Text::from(input.needed_text("name")?),
        num_partitions: input.number("partitions", 1)?.unwrap_or(DEFAULT.into()),
        replication_factor: input.number("replication_factor", 1)?.unwrap_or(DEFAULT.into()),
        assignments: Vec::new(),
        configs: input.settings()?.into_iter().filter_map(setting).collect(),
    };
    let created = patient(call).create_topic(topic)?;
    // The broker tells these only to a caller that may describe the topic's settings.
    let known = |number: i32| (number >= 0).then_some(number);
    Ok(Reply::Json(json!({
        "name": created.name.as_str(),
        "id": created.topic_id.to_string(),
        "partitions": known(created.num_partitions),
        "replication_factor": known(created.replication_factor.into()),
    })))
}

/// `POST /api/topics/{topic}/partitions`
pub fn grow(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("topic").to_owned();
    let input = Input::of(call, &["partitions", "force"])?;
    let count: i32 = input.needed_number("partitions", 1)?;
    input.allow(internal::check_topic(&name, Change::AddPartitions))?;
    Survey::of_topic(call.client(), &name)?;
    patient(call).create_partitions(&name, count, None)?;
    Ok(Reply::Json(json!({ "name": name, "partitions": count })))
}

/// `DELETE /api/topics/{topic}`
pub fn delete(call: &mut Call) -> Result<Reply, Refusal> {
    let name = call.part("topic").to_owned();
    let input = Input::of(call, &["force"])?;
    input.allow(internal::check_topic(&name, Change::Delete))?;
    input.confirm(&name)?;
    // The client would retry for a topic that does not exist.
    Survey::of_topic(call.client(), &name)?;
    patient(call).delete_topic(&name)?;
    Ok(Reply::Json(json!({ "deleted": name })))
}

fn show(topic: &Topic, sizes: &Sizes) -> Value {
    let troubles = Troubles::of(&topic.partitions);
    json!({
        "name": topic.name.as_str(),
        "id": topic.id.to_string(),
        "is_internal": internal::topic(&topic.name).is_some(),
        "partitions": troubles.partitions,
        "replication_factor": topic.replication_factor(),
        "records": records(topic, sizes),
        "bytes": bytes(topic, sizes),
        "is_partial": topic.partitions.iter().any(|partition| sizes.records(partition).is_none()),
        "health": troubles.level().name(),
        "without_leader": troubles.without_leader,
        "under_replicated": troubles.under_replicated,
        "under_min_isr": troubles.under_min_isr,
    })
}

fn records(topic: &Topic, sizes: &Sizes) -> Option<i64> {
    sum(topic.partitions.iter().map(|partition| sizes.records(partition)))
}

fn bytes(topic: &Topic, sizes: &Sizes) -> Option<i64> {
    sum(topic.partitions.iter().map(|partition| sizes.bytes(partition)))
}
