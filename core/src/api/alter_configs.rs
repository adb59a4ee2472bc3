//! AlterConfigs: replaces all settings of topics, brokers, groups or client metrics subscriptions. [`AlterJob`] also serves
//! IncrementalAlterConfigs.
//!
//! This file does the checks that need no cluster state: no resource or setting may appear twice, no value may be null, and the
//! resource types must be known. As in Kafka, a client must send a broker's settings to that same broker, or to a controller's
//! listener. Only the broker knows its folders, so it also checks `cordoned.log.dirs`. The active controller checks everything
//! else (`controller::plan_alter`). A client can't change log levels, because this broker has no loggers.
//!
//! Source: Kafka `ConfigAdminManager`, KIP-133, KIP-339. Tests compare with the recorded answers of a real Kafka: the cases
//! `alter-*` and `legacy-alter-*` in `tests/golden`.

use super::Notes;
use super::describe_configs::allow;
use super::describe_configs::{BROKER, BROKER_LOGGER, CLIENT_METRICS, GROUP, TOPIC};
use super::{CONTROLLER_LISTENER, Plan, View};
use crate::config::{Change, cordon};
use crate::controller::{ConfigChange, ConfigResource, ConfigTarget, ControllerRequest, ControllerResponse, Refusal};
use crate::ids::BrokerId;
use crate::limits::CONFIG_VALUE_BYTES_MAX;
use crate::protocol::messages::alter_configs::response::Responses;
use crate::protocol::messages::alter_configs::{AlterConfigsRequest, AlterConfigsResponse};
use crate::protocol::{ErrorCode, Text};
use crate::security::Operation;
use crate::sorted::{SortedMap, SortedSet};

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &AlterConfigsRequest) -> Plan<AlterConfigsResponse> {
    replace(view, request).plan(answer)
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &AlterConfigsRequest, response: ControllerResponse) -> AlterConfigsResponse {
    answer(replace(view, request).settle(response))
}

/// The broker that each resource of a request names. Empty for a request that changes no settings.
pub(crate) fn brokers_of(job: &super::ControllerJob) -> Vec<Option<BrokerId>> {
    let broker = |kind: i8, name: &Text| name.parse().ok().filter(|_| kind == BROKER).map(BrokerId);
    if let super::ControllerJob::AlterConfigs(request) = job {
        request.resources.iter().map(|one| broker(one.resource_type, &one.resource_name)).collect()
    } else if let super::ControllerJob::IncrementalAlterConfigs(request) = job {
        request.resources.iter().map(|one| broker(one.resource_type, &one.resource_name)).collect()
    } else {
        Vec::new()
    }
}

fn replace(view: &View<'_>, request: &AlterConfigsRequest) -> AlterJob {
    let asked = request.resources.iter().map(|resource| {
        let configs = resource.configs.iter();
        let asked = configs.map(|c| Asked { name: &c.name, operation: SET, value: c.value.as_deref() }).collect();
        (resource.resource_type, &resource.resource_name, asked)
    });
    AlterJob::new(view, &asked.collect::<Vec<_>>(), request.validate_only, |asked| {
        Ok(Change::Replace(asked.iter().map(|a| (a.name.into(), a.value.unwrap_or_default().into())).collect()))
    })
}

fn answer(resources: Vec<Settled>) -> AlterConfigsResponse {
    let responses = resources.into_iter().map(|(resource_type, resource_name, refusal)| {
        let (error_code, error_message) = tell(refusal);
        Responses { error_code, error_message, resource_type, resource_name }
    });
    AlterConfigsResponse { responses: responses.collect(), ..AlterConfigsResponse::default() }
}

/// A resource (type and name) and why its settings stay.
pub(super) type Settled = (i8, Text, Option<Refusal>);

/// The resources of a request, and which of them this broker refuses without the controller.
#[derive(Clone, Debug)]
pub(super) struct AlterJob {
    resources: Vec<Settled>,
    pub(super) changes: Vec<ConfigChange>,
    /// The resources for which the client lacks an ACL, or that the cluster's present state rules out.
    notes: Notes,
    validate_only: bool,
}

/// One setting as the wire has it; AlterConfigs only sets.
pub(super) struct Asked<'a> {
    pub(super) name: &'a str,
    pub(super) operation: i8,
    pub(super) value: Option<&'a str>,
}

/// Operations on the wire.
pub(super) const SET: i8 = 0;
pub(super) const DELETE: i8 = 1;
pub(super) const APPEND: i8 = 2;

impl AlterJob {
    /// `change` makes a change of what is asked for a resource, or returns the number of an operation that does not exist.
    pub(super) fn new(
        view: &View<'_>,
        asked: &[(i8, &Text, Vec<Asked<'_>>)],
        validate_only: bool,
        change: impl Fn(&[Asked<'_>]) -> Result<Change, i8>,
    ) -> AlterJob {
        let mut counts = SortedMap::new();
        for (kind, name, _) in asked {
            *counts.entry((*kind, name.as_str())).or_insert(0) += 1;
        }
        let verdicts = asked.iter().map(|(kind, name, configs)| {
            allow(view, Operation::AlterConfigs, *kind, name)?;
            if *kind == GROUP {
                super::dead_letter_settings::check(view, name, configs)?;
            }
            if *kind == TOPIC {
                super::import::check_alteration(view, name)?;
            }
            if *kind == BROKER { check_node(view, name, configs) } else { Ok(()) }
        });
        let denials = || Notes::sort_out(verdicts).1;
        let notes = view.notes.cloned().unwrap_or_else(denials);
        let mut job = AlterJob { resources: Vec::new(), changes: Vec::new(), notes, validate_only };
        for (place, (kind, name, configs)) in asked.iter().enumerate() {
            let one = if let Some(denial) = job.notes.refused.get(&place) {
                Err(denial.clone())
            } else if counts[&(*kind, name.as_str())] > 1 {
                Err(request_fault("Each resource must appear at most once."))
            } else {
                check(view, *kind, name, configs, &change)
            };
            let refusal = match one {
                Ok(mut change) => {
                    if *kind == GROUP {
                        super::dead_letter_settings::add_user(view, configs, &mut change.change);
                    }
                    job.changes.push(change);
                    None
                }
                Err(refusal) => Some(refusal),
            };
            job.resources.push((*kind, (*name).clone(), refusal));
        }
        job
    }

    /// Asks the controller; `answer` makes the answer if this broker refuses every resource.
    pub(super) fn plan<Response>(self, answer: impl FnOnce(Vec<Settled>) -> Response) -> Plan<Response> {
        if self.changes.is_empty() {
            return Plan::Answer(answer(self.resources));
        }
        Plan::for_rest(self.changes, self.notes, |changes| ControllerRequest::AlterConfigs {
            changes,
            validate_only: self.validate_only,
        })
    }

    /// Gives the controller's verdicts to the resources that this broker did not refuse.
    pub(super) fn settle(self, response: ControllerResponse) -> Vec<Settled> {
        let failure = response.failure();
        let verdicts = if let ControllerResponse::AlterConfigs(verdicts) = response { verdicts } else { Vec::new() };
        let mut verdicts = verdicts.into_iter();
        let settle = |(kind, name, refusal): (i8, Text, Option<Refusal>)| {
            (kind, name, refusal.or_else(|| verdicts.next().unwrap_or_else(|| Some(failure.clone()))))
        };
        self.resources.into_iter().map(settle).collect()
    }
}

/// Error code and message as the client gets them.
pub(super) fn tell(refusal: Option<Refusal>) -> (i16, Option<Text>) {
    let code = refusal.as_ref().map_or(ErrorCode::None, |refusal| refusal.code).code();
    (code, refusal.map(|refusal| refusal.message).filter(|message| !message.is_empty()).map(Text::from))
}

fn request_fault(message: impl Into<String>) -> Refusal {
    Refusal::new(ErrorCode::InvalidRequest, message)
}

fn check(
    view: &View<'_>,
    kind: i8,
    name: &Text,
    configs: &[Asked<'_>],
    change: impl Fn(&[Asked<'_>]) -> Result<Change, i8>,
) -> Result<ConfigChange, Refusal> {
    let distinct: SortedSet<&str> = configs.iter().map(|asked| asked.name).collect();
    if distinct.len() < configs.len() {
        return Err(request_fault("Error due to duplicate config keys"));
    }
    let without_value = configs.iter().filter(|asked| asked.operation != DELETE && asked.value.is_none());
    let without_value: Vec<&str> = without_value.map(|asked| asked.name).collect();
    if !without_value.is_empty() {
        return Err(request_fault(format!("Null value not supported for : {}", without_value.join(", "))));
    }
    let target = match kind {
        TOPIC => ConfigTarget::Topic(name.to_string()),
        BROKER if name.is_empty() => ConfigTarget::Other(ConfigResource::AllBrokers),
        BROKER => ConfigTarget::Other(ConfigResource::Broker(node_named(view, name)?)),
        BROKER_LOGGER => {
            check_broker(view.broker, name, "node id. Expected {}, but")?;
            let logger = configs.first().map_or("", |asked| asked.name);
            return Err(Refusal::new(ErrorCode::InvalidConfig, format!("Logger {logger} does not exist!")));
        }
        CLIENT_METRICS => ConfigTarget::Other(ConfigResource::ClientMetrics(name.to_string())),
        GROUP => ConfigTarget::Other(ConfigResource::Group(name.to_string())),
        unknown => return Err(request_fault(format!("Unknown resource type {unknown}"))),
    };
    match change(configs) {
        Ok(change) => Ok(ConfigChange { target, change }),
        Err(operation) if kind == BROKER => Err(request_fault(format!("Unknown operations type {operation}"))),
        // Kafka's controller fails inside.
        Err(_) => Err(Refusal::new(ErrorCode::UnknownServerError, "")),
    }
}

/// The node with this name, if a client of this listener may change its settings.
fn node_named(view: &View<'_>, name: &str) -> Result<BrokerId, Refusal> {
    if view.listener != CONTROLLER_LISTENER {
        return check_broker(view.broker, name, "broker id, expected {}, but").map(|()| view.broker);
    }
    match name.parse() {
        Ok(id @ 0..) => Ok(BrokerId(id)),
        Ok(_) => Err(request_fault("Invalid negative broker ID.")),
        Err(_) => Err(request_fault("Unable to parse broker name as a base 10 number.")),
    }
}

/// Checks that the node exists, and that it has the folders that the client cordons. An empty name stands for all brokers.
fn check_node(view: &View<'_>, name: &str, configs: &[Asked<'_>]) -> Result<(), Refusal> {
    let asked = configs.iter().find(|asked| asked.name == cordon::SETTING && matches!(asked.operation, SET | APPEND));
    if name.is_empty() {
        let sentence = "Cannot update these configs at default cluster level, broker id must be specified";
        return asked.map_or(Ok(()), |asked| Err(request_fault(format!("{sentence}: [{}]", asked.name))));
    }
    // `check` refuses a wrong name.
    let Ok(node) = node_named(view, name) else { return Ok(()) };
    if view.cluster.broker(node).is_none() {
        return Err(Refusal::new(ErrorCode::BrokerIdNotRegistered, format!("No node with id {node} found.")));
    }
    let Some(Asked { operation, value: Some(value), .. }) = asked else { return Ok(()) };
    if value.len() > CONFIG_VALUE_BYTES_MAX {
        let message = format!("A name or value of a setting has at most {CONFIG_VALUE_BYTES_MAX} bytes.");
        return Err(Refusal::new(ErrorCode::InvalidConfig, message));
    }
    let present = view.cluster.folder_rules(node).cordoned;
    if view.listener == CONTROLLER_LISTENER {
        let message = "When updating cordoned.log.dirs via controllers,  the new value must be a subset of the current \
                       configuration value.";
        let is_subset = cordon::paths(value).all(|path| present.contains(path));
        return if is_subset { Ok(()) } else { Err(Refusal::new(ErrorCode::InvalidConfig, message)) };
    }
    let all: Vec<&str> = present.iter().map(String::as_str).filter(|_| *operation == APPEND).chain([*value]).collect();
    cordon::check(&all.join(","), &view.settings.text("log.dirs").unwrap_or_default())
        .map_err(|message| request_fault(format!("requirement failed: {message}")))
}

fn check_broker(broker: BrokerId, name: &str, expected: &str) -> Result<(), Refusal> {
    match name.parse::<i32>() {
        Ok(id) if id == broker.0 => Ok(()),
        Ok(id) => Err(request_fault(format!("Unexpected {} received {id}", expected.replace("{}", &broker.to_string())))),
        Err(_) => Err(request_fault(format!("Node id must be an integer, but it is: {name}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::broker::rig::Rig;
    use crate::protocol::messages::alter_configs::request::{Configs, Resources};

    #[test]
    fn legacy_alter() {
        let of = |value: Option<&str>| Resources {
            resource_type: 2,
            resource_name: "cf".into(),
            configs: vec![Configs { name: "segment.ms".into(), value: value.map(Text::from) }],
        };
        let rig = Rig::new();
        let plan = |value| plan(&rig.view(), &AlterConfigsRequest { resources: vec![of(value)], validate_only: false });
        let change = Change::Replace(vec![("segment.ms".into(), "100000".into())]);
        let changes = vec![ConfigChange { target: ConfigTarget::Topic("cf".into()), change }];
        assert_eq!(plan(Some("100000")), Plan::Ask(ControllerRequest::AlterConfigs { changes, validate_only: false }));
        let Plan::Answer(mut answer) = plan(None) else { panic!("the controller is not needed") };
        let message = answer.responses.remove(0).error_message;
        assert_eq!(message.as_deref(), Some("Null value not supported for : segment.ms"));
    }
}
