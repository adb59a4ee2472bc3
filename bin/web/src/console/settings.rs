//! Shows the settings of a topic or broker with their origin and meaning, and changes those of a topic.

use super::input::{Input, is_dry_run, patient};
use super::survey::Survey;
use crate::client::Resource;
use crate::client::internal::{self, Change};
use crate::http::{Call, Refusal, Reply};
use ottla_core::config::{Setting, Source, broker_setting, topic_setting};
use ottla_core::protocol::messages::describe_configs::response::Configs;
use serde_json::{Value, json};

/// The names of the places where a value is set. Any other value is a default.
const ORIGINS: [(Source, &str); 4] =
    [(Source::Topic, "topic"), (Source::DynamicBroker, "broker"), (Source::ClusterDefault, "cluster"), (Source::Broker, "file")];

/// `PATCH /api/topics/{topic}/settings`
pub fn change(call: &mut Call) -> Result<Reply, Refusal> {
    let (topic, is_dry_run) = (Resource::topic(call.part("topic")), is_dry_run(call)?);
    let input = Input::of(call, &["settings", "force"])?;
    let settings = input.settings()?;
    if settings.is_empty() {
        return Err(Refusal::invalid(r#"Name a setting to change, such as {"settings": {"retention.ms": "86400000"}}."#));
    }
    let edits: Vec<(&str, Option<&str>)> = settings.iter().map(|(name, value)| (*name, value.as_deref())).collect();
    input.allow(internal::check_topic(&topic.name, Change::Settings(&edits)))?;
    Survey::of_topic(call.client(), &topic.name)?;
    let client = patient(call);
    let before = client.configs(&topic, &[])?;
    if is_dry_run { client.check_configs(&topic, &edits) } else { client.alter_configs(&topic, &edits) }?;
    let change = |(name, value): &(&str, Option<&str>)| {
        let config = before.iter().find(|config| config.name == *name)?;
        let is_set = config.config_source == Source::Topic.code();
        let is_same = if is_set { *value == config.value.as_deref() } else { value.is_none() };
        (!is_same).then(|| json!({ "name": name, "now": config.value.as_deref(), "then": value.or_else(|| inherited(config)) }))
    };
    Ok(Reply::Json(json!({ "dry_run": is_dry_run, "changes": edits.iter().filter_map(change).collect::<Value>() })))
}

/// The settings of a topic, sorted by name.
pub fn of_topic(mut configs: Vec<Configs>) -> Value {
    configs.sort_by(|one, other| one.name.cmp(&other.name));
    configs.iter().map(|config| show(config, topic_setting(&config.name), inherited(config))).collect()
}

/// The settings of a broker, sorted by name.
pub fn of_broker(mut configs: Vec<Configs>) -> Value {
    configs.sort_by(|one, other| one.name.cmp(&other.name));
    let one = |config: &Configs| {
        let setting = broker_setting(&config.name);
        show(config, setting, setting.and_then(|setting| setting.default))
    };
    configs.iter().map(one).collect()
}

/// The value that a topic has without a value of its own.
fn inherited(config: &Configs) -> Option<&str> {
    match config.synonyms.iter().find(|synonym| synonym.source != Source::Topic.code()) {
        Some(synonym) => synonym.value.as_deref(),
        None => topic_setting(&config.name)?.default,
    }
}

fn show(config: &Configs, setting: Option<&Setting>, default: Option<&str>) -> Value {
    json!({
        "name": config.name.as_str(),
        "value": config.value.as_deref(),
        "origin": ORIGINS.iter().find(|(source, _)| source.code() == config.config_source).map_or("default", |(_, name)| *name),
        "default": default,
        "type": setting.map(|setting| setting.kind.word()),
        "is_read_only": config.read_only,
        "is_sensitive": config.is_sensitive,
        "has_effect": setting.map(|setting| setting.is_used),
        "meaning": setting.map(Setting::explanation),
    })
}
