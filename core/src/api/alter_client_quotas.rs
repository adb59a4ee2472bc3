//! AlterClientQuotas: sets and removes quotas. Each entity succeeds or fails on its own.
//!
//! Differs from Kafka: the name of an `ip` entity must be an IP address. Kafka would also resolve a host name.
//!
//! The behaviour follows KIP-546, KIP-612. Tests compare with the recorded answers of a real Kafka: the cases `quotas-alter-*` in
//! `tests/golden`.

use super::alter_configs::tell;
use super::{Plan, View};
use crate::controller::{ControllerResponse, Refusal};
use crate::limits::ACCESS_NAME_BYTES_MAX;
use crate::protocol::messages::alter_client_quotas::{Request, Response, request, response};
use crate::protocol::{ErrorCode, Text};
use crate::security::{AccessEdit, QuotaEntity, QuotaKind, QuotaName, QuotaValue};
use crate::sorted::{SortedMap, SortedSet};
use core::net::IpAddr;

/// Translates the request for the controller.
#[must_use]
pub fn plan(_view: &View<'_>, request: &Request) -> Plan<Response> {
    Plan::edit_access(by_entity(request).into_iter().map(|(parts, entries)| {
        let read = entity(&parts).and_then(|entity| match entries.as_slice() {
            [entry] => edits(&entity, &entry.ops),
            _ => Err(format!("Ignoring duplicate entity {entity}")),
        });
        let edits = read.map_err(|message| Refusal::new(ErrorCode::InvalidRequest, message))?;
        Ok(if request.validate_only { Vec::new() } else { edits })
    }))
}

/// The answer, from what the controller decided.
#[must_use]
pub fn respond(view: &View<'_>, request: &Request, response: ControllerResponse) -> Response {
    let failure = response.access_edited().err();
    let entries = by_entity(request).into_keys().enumerate().map(|(place, parts)| {
        let (error_code, error_message) = tell(view.refused(place).or(failure.as_ref()).cloned());
        let entity =
            parts.into_iter().map(|(kind, name)| response::Entity { entity_type: kind.clone(), entity_name: name.cloned() });
        response::Entries { error_code, error_message, entity: entity.collect() }
    });
    Response { throttle_time_ms: 0, entries: entries.collect() }
}

/// The name for each entity type. Of two names for one type, the last one counts.
type Parts<'a> = SortedMap<&'a Text, Option<&'a Text>>;

fn by_entity(request: &Request) -> SortedMap<Parts<'_>, Vec<&request::Entries>> {
    let mut all: SortedMap<_, Vec<_>> = SortedMap::new();
    for entry in &request.entries {
        all.entry(entry.entity.iter().map(|part| (&part.entity_type, part.entity_name.as_ref())).collect())
            .or_default()
            .push(entry);
    }
    all
}

fn entity(parts: &Parts<'_>) -> Result<QuotaEntity, String> {
    let mut entity = QuotaEntity::default();
    for (entity_type, entity_name) in parts {
        let part = entity.part_mut(entity_type).ok_or_else(|| format!("Unhandled client quota entity type: {entity_type}"))?;
        *part = match entity_name.map(Text::as_str) {
            None => QuotaName::Default,
            Some("") => return Err(format!("Empty {entity_type} not supported")),
            Some(name) if name.len() > ACCESS_NAME_BYTES_MAX => {
                return Err(format!("A name has at most {ACCESS_NAME_BYTES_MAX} bytes."));
            }
            Some(name) if entity_type.as_str() == "ip" && name.parse::<IpAddr>().is_err() => {
                return Err(format!("{name} is not a valid IP or resolvable host."));
            }
            Some(name) => QuotaName::Named(name.to_owned()),
        };
    }
    match (entity.user != QuotaName::Absent || entity.client_id != QuotaName::Absent, entity.ip != QuotaName::Absent) {
        (false, false) => Err("Invalid empty client quota entity".into()),
        (true, true) => Err("Invalid quota entity combination, IP entity should not be combined with User or ClientId".into()),
        (true, false) | (false, true) => Ok(entity),
    }
}

fn edits(entity: &QuotaEntity, asked: &[request::Ops]) -> Result<Vec<AccessEdit>, String> {
    let mut seen = SortedSet::new();
    let edit = |request::Ops { key, value, remove }: &request::Ops| {
        let fits = |kind: &QuotaKind| (*kind == QuotaKind::Connections) == (entity.ip != QuotaName::Absent);
        let kind = QuotaKind::of_name(key).filter(fits).ok_or_else(|| format!("Invalid configuration key {key}"))?;
        if !seen.insert(kind) {
            return Err(format!("Duplicate quota key {key} not updating quota for this entity {entity}"));
        } else if *remove {
            return Ok(AccessEdit::SetQuota(entity.clone(), kind, None));
        }
        let quota = QuotaValue::new(*value).ok_or_else(|| format!("Quota {key} must be greater than 0"))?;
        if ![QuotaKind::RequestTime, QuotaKind::Mutations].contains(&kind) && value.fract() != 0.0 {
            return Err(format!("{key} cannot be a fractional value."));
        } else if kind == QuotaKind::Connections && *value > f64::from(i32::MAX) {
            return Err(format!("Proposed value for {key} is too large for an INT."));
        } else if kind < QuotaKind::RequestTime && *value > i64::MAX as f64 {
            return Err(format!("Proposed value for {key} is too large for a LONG."));
        }
        Ok(AccessEdit::SetQuota(entity.clone(), kind, Some(quota)))
    };
    asked.iter().filter(|one| !one.remove || QuotaKind::of_name(&one.key).is_some()).map(edit).collect()
}
