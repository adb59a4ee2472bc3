//! Chooses the name, the start offsets and the dead-letter topic of a new persistent query.

use crate::commands::{Deployment, Metastore};
use crate::error::ApiError;
use crate::queries::{self, Deployed, flink};
use crate::service::Service;
use crate::settings::properties::{self, BAD_RECORDS, DEAD_LETTER_TOPIC, OFFSET_RESET};
use crate::topics;
use ottla_client::LATEST;
use ottla_sql_engine::PersistentQuery;
use ottla_sql_language::Error;
use ottla_sql_runtime::changelog_topic;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Characters of a query's id in its name. The name of its changelog may have 249.
const ID_CHARS_MAX: usize = 100;

/// The deployment as far as it needs no question to the cluster.
pub fn draft(service: &Service, query: &Arc<PersistentQuery>) -> Result<Deployed, ApiError> {
    // A user can give the id of a terminated query to a new one, but the number is always new.
    let id: String = query.id.chars().take(ID_CHARS_MAX).collect();
    let unique = if id.ends_with(&format!("_{}", query.number)) { id } else { format!("{id}_{}", query.number) };
    let name = service.settings.internal_name(&unique);
    let dead_letter_topic = dead_letter_topic(query)?;
    let deployment = Deployment { name, start_offsets: BTreeMap::new(), dead_letter_topic, basis: None, author: None };
    Ok(Deployed { query: query.clone(), deployment: Arc::new(deployment) })
}

/// A query that replaces another keeps its name and its offsets.
pub fn choose(service: &Service, metastore: &Metastore, query: &Arc<PersistentQuery>) -> Result<Deployed, ApiError> {
    let draft = draft(service, query)?;
    let (name, start_offsets) = match metastore.query(&query.id) {
        Some(Deployed { deployment, .. }) => (deployment.name.clone(), deployment.start_offsets.clone()),
        None => (unused_name(service, &draft)?, start_offsets(service, query)?),
    };
    Ok(Deployed { deployment: Arc::new(Deployment { name, start_offsets, ..Arc::unwrap_or_clone(draft.deployment) }), ..draft })
}

pub fn dead_letter_topic(query: &PersistentQuery) -> Result<Option<String>, ApiError> {
    if properties::get(&query.properties, BAD_RECORDS) != "dead-letter" {
        return Ok(None);
    }
    let topics = || query.plan.sink.iter().map(|sink| &sink.topic).chain(query.plan.inputs.iter().map(|input| &input.topic));
    match properties::get(&query.properties, DEAD_LETTER_TOPIC) {
        "" => topics().next().map(|topic| format!("{topic}-dead-letters")),
        given => Some(given.to_owned()),
    }
    .filter(|name| topics().all(|topic| topic != name))
    .map(Some)
    .ok_or_else(|| {
        let error = Error::new("The dead-letter topic is also an input or the result of the query.");
        error.with_hint(format!("Set {DEAD_LETTER_TOPIC} to another topic.")).into()
    })
}

/// A service whose command topic was deleted may have left state under the usual name. The new query must not continue it.
fn unused_name(service: &Service, draft: &Deployed) -> Result<String, ApiError> {
    let name = &draft.deployment.name;
    let changelog = draft.runner().map(|runner| service.own.topic(&changelog_topic(&runner))).transpose()?.flatten();
    let is_used =
        changelog.is_some() || (draft.is_on_flink() && flink::gateway(service)?.jobs()?.iter().any(|job| job.name == *name));
    Ok(if is_used { format!("{name}-{:016x}", queries::seed()) } else { name.clone() })
}

fn start_offsets(service: &Service, query: &PersistentQuery) -> Result<BTreeMap<String, Vec<i64>>, ApiError> {
    let is_latest = properties::get(&query.properties, OFFSET_RESET) == "latest";
    let inputs = query.plan.inputs.iter().filter(|input| is_latest && !input.from_start);
    inputs
        .map(|input| Ok((input.topic.clone(), topics::offsets(&service.own, &input.topic, LATEST)?.into_values().collect())))
        .collect()
}
