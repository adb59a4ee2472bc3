//! DescribeClientQuotas: the quotas of the entities that a filter selects.
//!
//! The behaviour follows KIP-546. Tests compare with the recorded answers of a real Kafka: the cases `quotas-describe*` in
//! `tests/golden`.

use super::View;
use crate::controller::Refusal;
use crate::protocol::ErrorCode;
use crate::protocol::messages::describe_client_quotas::response::{Entity, Entries, Values};
use crate::protocol::messages::describe_client_quotas::{Request, Response};
use crate::security::{QuotaEntity, QuotaName};
use crate::sorted::SortedMap;

/// The match type for one name.
const EXACT: i8 = 0;
/// The match type for the default entity.
const DEFAULT: i8 = 1;
/// The match type for each name and the default.
const SPECIFIED: i8 = 2;

/// Answers a request.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request) -> Response {
    let wanted = match read(request) {
        Ok(wanted) => wanted,
        Err(Refusal { code, message }) => {
            return Response { throttle_time_ms: 0, error_code: code.code(), error_message: Some(message.into()), entries: None };
        }
    };
    let is_selected = |(kind, name): (&str, &QuotaName)| match wanted.get(kind) {
        Some(Some(wanted)) => wanted == name,
        Some(None) => *name != QuotaName::Absent,
        None => !request.strict || *name == QuotaName::Absent,
    };
    let selected = view.cluster.access().quotas().0.iter().filter(|(entity, _)| entity.parts().into_iter().all(is_selected));
    let entries = selected.map(|(entity, values)| Entries {
        entity: entity.parts().into_iter().filter_map(part).collect(),
        values: values.iter().map(|(kind, value)| Values { key: kind.name().into(), value: value.get() }).collect(),
    });
    Response { throttle_time_ms: 0, error_code: 0, error_message: Some("".into()), entries: Some(entries.collect()) }
}

fn part((kind, name): (&str, &QuotaName)) -> Option<Entity> {
    let entity_name = match name {
        QuotaName::Absent => return None,
        QuotaName::Default => None,
        QuotaName::Named(name) => Some(name.into()),
    };
    Some(Entity { entity_type: kind.into(), entity_name })
}

/// The wanted name for each entity type; `None`: any.
fn read(request: &Request) -> Result<SortedMap<&str, Option<QuotaName>>, Refusal> {
    let invalid = |message: &str| Err(Refusal::new(ErrorCode::InvalidRequest, message));
    let mut wanted = SortedMap::new();
    for component in &request.components {
        let kind = component.entity_type.as_str();
        if kind.is_empty() {
            return invalid("Invalid empty entity type.");
        } else if wanted.contains_key(kind) {
            return invalid(&format!("Entity type {kind} cannot appear more than once in the filter."));
        } else if QuotaEntity::default().part_mut(kind).is_none() {
            return Err(Refusal::new(ErrorCode::UnsupportedVersion, format!("Unsupported entity type {kind}")));
        }
        let name = match (component.match_type, &component.r#match) {
            (EXACT, Some(name)) => Some(QuotaName::Named(name.to_string())),
            (DEFAULT, None) => Some(QuotaName::Default),
            (SPECIFIED, None) => None,
            (EXACT, None) => return invalid("Request specified MATCH_TYPE_EXACT, but set match string to null."),
            (DEFAULT, Some(_)) => return invalid("Request specified MATCH_TYPE_DEFAULT, but also specified a match string."),
            (SPECIFIED, Some(_)) => return invalid("Request specified MATCH_TYPE_SPECIFIED, but also specified a match string."),
            (other, _) => return invalid(&format!("Unknown match type {other}")),
        };
        wanted.insert(kind, name);
    }
    if wanted.contains_key("ip") && wanted.len() > 1 {
        return invalid(
            "Invalid entity filter component combination. IP filter component should not be used with user or clientId filter component.",
        );
    }
    Ok(wanted)
}
