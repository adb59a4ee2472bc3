//! Deletes the changelogs and groups of terminated queries. A failure is only logged: the next takeover tries again.

use super::Deployed;
use crate::service::Service;
use crate::topics;
use ottla_client::protocol::ErrorCode;
use ottla_sql_runtime::changelog_topic;
use slog::warn;
use std::collections::BTreeSet;

pub fn delete_state(service: &Service, deployed: &Deployed) {
    let names: BTreeSet<String> = deployed.runner().into_iter().chain([deployed.deployment.name.clone()]).collect();
    names.iter().for_each(|name| delete(service, name));
}

/// Finishes the work of a server that ended between `TERMINATE` and the deletion.
pub fn delete_leftovers(service: &Service) {
    let metastore = service.metastore();
    if metastore.retired.is_empty() {
        return;
    }
    let existing: BTreeSet<String> = service.own.topics(None).into_iter().flatten().map(|topic| topic.name.to_string()).collect();
    metastore.retired.iter().filter(|name| existing.contains(&changelog_topic(name))).for_each(|name| delete(service, name));
}

fn delete(service: &Service, name: &str) {
    let group = topics::unless(ErrorCode::GroupIdNotFound, service.own.ask(|client| client.delete_group(name)));
    if let Err(failure) = topics::delete(&service.own, &changelog_topic(name)).and(group) {
        warn!(service.log, "the server can't delete the state of a terminated query"; "name" => name, "reason" => %failure);
    }
}
