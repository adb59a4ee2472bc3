//! Turns the operations of a plan into requests of the registry's REST API, and reads the answers for the checks.
//!
//! This module knows nothing of brokers. All schemas of a simulation are compatible with each other, so the registry refuses
//! none.

use crate::check::schemas::{Change, Version};
use ottla_plan::OperationKind;
use ottla_registry::{Answer, Everything, Registry, Request, Write, decide};

/// The registry's decision on an operation.
#[derive(Debug)]
pub(super) struct Decided {
    /// The meaning of the answer.
    pub(super) change: Change,
    /// `None` if the subject has the schema already.
    pub(super) write: Option<Write>,
}

/// Lets the registry decide. `None` if it refuses a deletion, for example because the subject does not exist.
///
/// # Panics
/// The registry refuses a schema, or the operation belongs to another kind of client.
pub(super) fn perform(registry: &Registry, operation: &OperationKind) -> Option<Decided> {
    if let OperationKind::Register { subject, schema } = operation {
        let schema = format!(r#"{{"type":"record","name":"R","fields":[{{"name":"f{schema}","type":"int","default":0}}]}}"#);
        let mut request = Request::new("POST", &["subjects", subject, "versions"]);
        request.body["schema"] = schema.as_str().into();
        let decision = decide(registry, &request, &Everything).expect("the schemas of a simulation are compatible");
        let Answer::Json(answer) = decision.answer else { unreachable!("the answer to a registration is JSON") };
        let [number, id] = ["version", "id"].map(|name| answer[name].as_i64().expect("the answer has this number"));
        return Some(Decided {
            change: Change::Adds(Version { subject: subject.clone(), number, id, schema }),
            write: decision.write,
        });
    }
    let (subject, is_permanent, mut request) = if let OperationKind::DeleteSubject { subject, is_permanent } = operation {
        (subject, *is_permanent, Request::new("DELETE", &["subjects", subject]))
    } else if let OperationKind::DeleteVersion { subject, version, is_permanent } = operation {
        let version = if *version == 0 { "latest".to_owned() } else { version.to_string() };
        (subject, *is_permanent, Request::new("DELETE", &["subjects", subject, "versions", &version]))
    } else {
        unreachable!("a registry does not perform {operation:?}")
    };
    request.query.push(("permanent".into(), is_permanent.to_string()));
    let decision = decide(registry, &request, &Everything).ok()?;
    // The deletion of a subject answers with a list.
    let number = if let Answer::Json(answer) = decision.answer { answer.as_i64() } else { None };
    Some(Decided { change: Change::Deletes { subject: subject.clone(), number, is_permanent }, write: decision.write })
}

/// All versions of a registry, with or without the soft-deleted ones.
pub(super) fn versions(registry: &Registry, has_deleted: bool) -> Vec<Version> {
    let request = Request { query: vec![("deleted".into(), has_deleted.to_string())], ..Request::new("GET", &["schemas"]) };
    let answer = decide(registry, &request, &Everything).expect("a simulation has few schemas").answer;
    let Answer::Json(listing) = answer else { unreachable!("a listing is JSON") };
    let versions = listing.as_array().expect("a listing is an array").iter().map(|version| {
        let [subject, schema] = ["subject", "schema"].map(|name| version[name].as_str().expect("a version has this text").into());
        let [number, id] = ["version", "id"].map(|name| version[name].as_i64().expect("a version has this number"));
        Version { subject, number, id, schema }
    });
    versions.collect()
}
