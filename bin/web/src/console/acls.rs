//! The console's HTTP handlers for ACLs: they list, add and remove ACLs, and name the ACL that allows or denies an operation.

use super::input::{Input, needed, parameter, parsed, patient, typed};
use super::listing::{Key, Listing};
use crate::client::Failure;
use crate::client::access::{NO_AUTHORIZER, Wording, any_principal, check_name, check_operation, operation, principal};
use crate::http::{Call, Refusal, Reply};
use ottla_core::protocol::ErrorCode;
use ottla_core::security::{Acl, AclFilter, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The fields of a request. Only an addition may have the last one.
const FIELDS: [&str; 8] = ["principal", "permission", "operation", "resource_type", "name", "pattern", "host", "operations"];
const WORDING: Wording = Wording { prefixed: "the pattern PREFIXED", several_topics: "add an ACL for each topic" };

/// `GET /api/acls`
pub fn list(call: &mut Call) -> Result<Reply, Refusal> {
    let listing = Listing::of(call, &["principal", "resource_type", "name", "operation", "permission"])?;
    let name = parameter(call, "name").map(str::to_owned);
    let filter = AclFilter {
        principal: parameter(call, "principal").map(|text| parsed("principal", any_principal(text))).transpose()?,
        resource_type: parameter(call, "resource_type").map(resource_type).transpose()?,
        is_match: name.is_some(),
        name,
        ..AclFilter::default()
    };
    listed(call, filter, |acls| {
        let found = acls.iter().filter(|acl| listing.finds(&acl.principal) || listing.finds(&acl.name));
        let page = listing.page(found, |acl| match listing.sort {
            "resource_type" => Key::text(acl.resource_type.name()),
            "name" => Key::text(&acl.name),
            "operation" => Key::text(acl.operation.name()),
            "permission" => Key::text(acl.permission.name()),
            _ => Key::text(&acl.principal),
        });
        page.json(|acl| show(acl))
    })
}

/// `POST /api/acls`
pub fn add(call: &mut Call) -> Result<Reply, Refusal> {
    let input = Input::of(call, &FIELDS)?;
    let mut names: Vec<&str> = input.text("operation")?.into_iter().collect();
    names.extend(input.list("operations")?.unwrap_or_default().iter().map(|name| name.as_str().unwrap_or_default()));
    needed("operation", names.first())?;
    let operations = names.into_iter().map(|name| parsed("operation", operation(name))).collect::<Result<BTreeSet<_>, _>>()?;
    let mut acls = BTreeSet::new();
    for operation in operations {
        let mut acl = read(&input, operation)?;
        parsed("principal", principal(&acl.principal))?;
        parsed("name", check_name(acl.resource_type, acl.pattern, &acl.name, WORDING))?;
        if operation != Operation::All {
            parsed("operation", check_operation(operation, acl.resource_type))?;
        }
        if acl.host != WILDCARD {
            acl.host = acl.host.parse::<IpAddr>().map_err(|_| Refusal::invalid("host must be an IP address or *."))?.to_string();
        }
        acls.insert(acl);
    }
    patient(call).create_acls(&acls).map_err(explain)?;
    Ok(Reply::Json(json!({ "added": acls.iter().map(show).collect::<Value>() })))
}

/// `DELETE /api/acls`. It takes any ACL that Kafka's tools may have stored, also one that [`add`] refuses.
pub fn remove(call: &mut Call) -> Result<Reply, Refusal> {
    let input = Input::of(call, &FIELDS[..FIELDS.len() - 1])?;
    let acl = read(&input, parsed("operation", operation(input.needed_text("operation")?))?)?;
    input.confirm(input.needed_text("principal")?)?;
    let filter = AclFilter {
        resource_type: Some(acl.resource_type),
        pattern: Some(acl.pattern),
        name: Some(acl.name.clone()),
        is_match: false,
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    };
    let removed = patient(call).delete_acls(&[filter]).map_err(explain)?;
    if removed.is_empty() {
        return Err(Refusal::not_found(ErrorCode::ResourceNotFound.name(), format!("This ACL does not exist: {acl}.")));
    }
    Ok(Reply::Json(json!({ "removed": removed.iter().map(show).collect::<Value>() })))
}

/// `GET /api/acls/why`
pub fn why(call: &mut Call) -> Result<Reply, Refusal> {
    let asked = |name: &str| needed(name, parameter(call, name));
    let user = parsed("user", principal(asked("user")?))?;
    let (operation, kind) = (parsed("operation", operation(asked("operation")?))?, resource_type(asked("resource_type")?)?);
    parsed("operation", check_operation(operation, kind))?;
    let question = AclFilter {
        resource_type: Some(kind),
        name: Some(resource_name(kind, parameter(call, "name"))?),
        operation: Some(operation),
        host: typed::<IpAddr>(call, "host", "an IP address")?.map(|host| host.to_string()),
        ..AclFilter::default()
    };
    let groups = parameter(call, "oauth_groups").into_iter().flat_map(|groups| groups.split(','));
    let groups: Vec<String> = groups.map(|group| group.trim().to_owned()).collect();
    let client = call.client();
    let verdict = client.why(&user, &groups, &question).map_err(explain)?;
    let note =
        client.lacks_host(&question)?.then_some("The broker did not consider ACLs with a host. Name the client's address.");
    let acl = verdict.acl.as_ref().map(show);
    Ok(Reply::Json(json!({ "allowed": verdict.is_allowed, "sentence": verdict.sentence, "note": note, "acl": acl })))
}

/// Answers with the list that `page` makes of the selected ACLs. Without an authorizer, the list is empty and says why.
pub fn listed(call: &mut Call, filter: AclFilter, page: impl FnOnce(&BTreeSet<Acl>) -> Value) -> Result<Reply, Refusal> {
    let (acls, message) = match call.client().acls(&[filter]) {
        Err(failure) if failure.is(ErrorCode::SecurityDisabled) => (BTreeSet::new(), Some(explain(failure).message)),
        outcome => (outcome?, None),
    };
    let mut shown = page(&acls);
    shown["authorizer"] = message.is_none().into();
    shown["message"] = json!(message);
    Ok(Reply::Json(shown))
}

/// Says how to turn ACLs on, if they are off.
pub fn explain(failure: Failure) -> Refusal {
    if !failure.is(ErrorCode::SecurityDisabled) {
        return failure.into();
    }
    Refusal::new(409, ErrorCode::SecurityDisabled.name(), format!("Every client may do everything, because {NO_AUTHORIZER}."))
}

/// An ACL.
pub fn show(acl: &Acl) -> Value {
    json!({
        "principal": acl.principal,
        "permission": acl.permission.name(),
        "operation": acl.operation.name(),
        "resource_type": acl.resource_type.name(),
        "name": acl.name,
        "pattern": acl.pattern.name(),
        "host": acl.host,
    })
}

fn read(input: &Input, operation: Operation) -> Result<Acl, Refusal> {
    let resource_type = resource_type(input.needed_text("resource_type")?)?;
    let pattern = input.text("pattern")?.map_or(Some(PatternType::Literal), PatternType::of_name);
    let permission = input.text("permission")?.map_or(Some(Permission::Allow), Permission::of_name);
    Ok(Acl {
        resource_type,
        pattern: pattern.ok_or_else(|| Refusal::invalid("pattern must be LITERAL or PREFIXED."))?,
        name: resource_name(resource_type, input.text("name")?)?,
        principal: parsed("principal", any_principal(input.needed_text("principal")?))?,
        host: input.text("host")?.unwrap_or(WILDCARD).to_owned(),
        operation,
        permission: permission.ok_or_else(|| Refusal::invalid("permission must be ALLOW or DENY."))?,
    })
}

fn resource_type(text: &str) -> Result<ResourceType, Refusal> {
    ResourceType::of_name(text).ok_or_else(|| {
        let names: Vec<&str> = ResourceType::ALL.iter().map(|kind| kind.name()).collect();
        Refusal::invalid(format!("resource_type must be one of {}.", names.join(", ")))
    })
}

fn resource_name(kind: ResourceType, given: Option<&str>) -> Result<String, Refusal> {
    needed("name", given.or((kind == ResourceType::Cluster).then_some(CLUSTER_NAME))).map(str::to_owned)
}
