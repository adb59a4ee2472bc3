//! IncrementalAlterConfigs: sets or deletes single settings, and adds or removes values of settings that are lists. The checks
//! are in [`AlterJob`], which AlterConfigs uses, too.
//!
//! Source: Kafka `ConfigAdminManager`, KIP-339. Tests compare with the recorded answers of a real Kafka: the cases `alter-*` in
//! `tests/golden`.

use super::alter_configs::{APPEND, AlterJob, Asked, DELETE, SET, Settled, tell};
use super::{Plan, View};
use crate::config::{Change, Edit};
use crate::controller::ControllerResponse;
use crate::protocol::messages::incremental_alter_configs::response::Responses;
use crate::protocol::messages::incremental_alter_configs::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

const SUBTRACT: i8 = 3;

/// Translates the request for the controller.
#[must_use]
pub fn plan(view: &View<'_>, request: &IncrementalAlterConfigsRequest) -> Plan<IncrementalAlterConfigsResponse> {
    edit(view, request).plan(answer)
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(
    view: &View<'_>,
    request: &IncrementalAlterConfigsRequest,
    response: ControllerResponse,
) -> IncrementalAlterConfigsResponse {
    answer(edit(view, request).settle(response))
}

fn edit(view: &View<'_>, request: &IncrementalAlterConfigsRequest) -> AlterJob {
    let asked = request.resources.iter().map(|resource| {
        let configs = resource.configs.iter();
        let asked = configs.map(|c| Asked { name: &c.name, operation: c.config_operation, value: c.value.as_deref() });
        (resource.resource_type, &resource.resource_name, asked.collect())
    });
    AlterJob::new(view, &asked.collect::<Vec<_>>(), request.validate_only, |asked| {
        asked.iter().map(|a| Ok((a.name.to_string(), edit_of(a)?))).collect::<Result<_, _>>().map(Change::Edit)
    })
}

fn answer(resources: Vec<Settled>) -> IncrementalAlterConfigsResponse {
    let responses = resources.into_iter().map(|(resource_type, resource_name, refusal)| {
        let (error_code, error_message) = tell(refusal);
        Responses { error_code, error_message, resource_type, resource_name }
    });
    IncrementalAlterConfigsResponse { responses: responses.collect(), ..IncrementalAlterConfigsResponse::default() }
}

/// `Err`: the number of an operation that does not exist.
fn edit_of(asked: &Asked<'_>) -> Result<Edit, i8> {
    let value = asked.value.unwrap_or_default().to_string();
    match asked.operation {
        SET => Ok(Edit::Set(value)),
        DELETE => Ok(Edit::Delete),
        APPEND => Ok(Edit::Append(value)),
        SUBTRACT => Ok(Edit::Subtract(value)),
        unknown => Err(unknown),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::{ControllerRequest, Refusal};
    use crate::protocol::messages::incremental_alter_configs::request::{Configs, Resources};
    use crate::protocol::{ErrorCode, Text};

    fn of(kind: i8, name: &str, configs: &[(&str, i8, Option<&str>)]) -> Resources {
        let configs = configs.iter().map(|(name, config_operation, value)| Configs {
            name: (*name).into(),
            config_operation: *config_operation,
            value: value.map(Text::from),
        });
        Resources { resource_type: kind, resource_name: name.into(), configs: configs.collect() }
    }

    /// Codes and messages if the controller accepts every change that reaches it.
    fn answers(resources: Vec<Resources>) -> Vec<(i16, String)> {
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        let job = edit(&crate::broker::rig::Rig::new().view(), &request);
        let asked = job.changes.len();
        let response = answer(job.settle(ControllerResponse::AlterConfigs(vec![None; asked])));
        response.responses.into_iter().map(|r| (r.error_code, r.error_message.map_or("-".into(), |m| m.to_string()))).collect()
    }

    #[track_caller]
    fn check_one(kind: i8, name: &str, configs: &[(&str, i8, Option<&str>)], code: i16, message: &str) {
        assert_eq!(answers(vec![of(kind, name, configs)]), [(code, message.to_string())]);
    }

    #[test]
    fn alter_before_the_controller() {
        check_one(2, "cf", &[("retention.ms", 0, Some("1"))], 0, "-");
        check_one(2, "cf", &[], 0, "-");
        check_one(2, "cf", &[("retention.ms", 0, None)], 42, "Null value not supported for : retention.ms");
        check_one(2, "cf", &[("a", 2, None), ("b", 0, None)], 42, "Null value not supported for : a, b");
        check_one(2, "cf", &[("retention.ms", 1, None)], 0, "-");
        check_one(2, "cf", &[("retention.ms", 9, Some("1"))], -1, "-");
        check_one(4, "1", &[("message.max.bytes", 9, Some("1"))], 42, "Unknown operations type 9");
        check_one(2, "cf", &[("a", 0, Some("1")), ("a", 0, Some("2"))], 42, "Error due to duplicate config keys");
        check_one(99, "x", &[("retention.ms", 0, Some("1"))], 42, "Unknown resource type 99");
    }

    #[test]
    fn alter_broker_other() {
        let set = [("message.max.bytes", 0, Some("1"))];
        check_one(4, "9999", &set, 42, "Unexpected broker id, expected 1, but received 9999");
        check_one(4, "abc", &set, 42, "Node id must be an integer, but it is: abc");
        check_one(4, "1", &set, 0, "-");
        check_one(4, "", &set, 0, "-");
        check_one(8, "9", &set, 42, "Unexpected node id. Expected 1, but received 9");
        check_one(8, "1", &[("root", 0, Some("INFO"))], 40, "Logger root does not exist!");
    }

    #[test]
    fn a_controllers_listener_takes_the_settings_of_every_node() {
        use crate::controller::testing::{registration, state_of};
        use crate::controller::{Command, ConfigResource, ConfigTarget};
        let (rig, cluster) = (crate::broker::rig::Rig::new(), state_of(&[Command::RegisterBroker(registration(2))]));
        let view = View { listener: crate::api::CONTROLLER_LISTENER, cluster: &cluster, ..rig.view() };
        let job = |node: &str, name: &str, value: &str| {
            let resources = vec![of(4, node, &[(name, 0, Some(value))])];
            edit(&view, &IncrementalAlterConfigsRequest { resources, validate_only: false })
        };
        let code = |job: AlterJob| answer(job.settle(ControllerResponse::AlterConfigs(vec![None]))).responses[0].error_code;
        let rate = "leader.replication.throttled.rate";
        assert_eq!(job("2", rate, "9").changes[0].target, ConfigTarget::Other(ConfigResource::Broker(crate::ids::BrokerId(2))));
        assert_eq!(["2", "77", "x", "-1"].map(|node| code(job(node, rate, "9"))), [0, 102, 42, 42]);
        assert_eq!(["", "*", "/a"].map(|value| code(job("2", "cordoned.log.dirs", value))), [0, 40, 40]);
    }

    #[test]
    fn alter_same_resource_twice() {
        let one = || of(2, "cf", &[("retention.ms", 0, Some("1"))]);
        let other = of(2, "cg", &[("retention.ms", 0, Some("1"))]);
        let twice = (42, "Each resource must appear at most once.".to_string());
        assert_eq!(answers(vec![one(), other, one()]), [twice.clone(), (0, "-".to_string()), twice]);
    }

    #[test]
    fn verdicts_find_their_resources() {
        let resources =
            vec![of(99, "x", &[]), of(2, "a", &[("k", 0, Some("v"))]), of(4, "9", &[]), of(2, "b", &[("k", 0, Some("v"))])];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: true };
        let job = edit(&crate::broker::rig::Rig::new().view(), &request);
        let asked = job.clone().plan(answer);
        assert!(matches!(asked, Plan::Ask(ControllerRequest::AlterConfigs { validate_only: true, .. })));
        let refusal = Refusal::new(ErrorCode::InvalidConfig, "no");
        let response = answer(job.clone().settle(ControllerResponse::AlterConfigs(vec![None, Some(refusal)])));
        assert_eq!(response.responses.iter().map(|r| r.error_code).collect::<Vec<_>>(), [42, 0, 42, 40]);
        let response = answer(job.settle(ControllerResponse::Failed(ErrorCode::RequestTimedOut)));
        assert_eq!(response.responses.iter().map(|r| r.error_code).collect::<Vec<_>>(), [42, 7, 42, 7]);
    }
}
