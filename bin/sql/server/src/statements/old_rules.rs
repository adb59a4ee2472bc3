//! The warning about a query that has the rules of release 0.2.

use crate::queries::Deployed;
use serde_json::{Value, json};

/// The warning, with the way to today's rules. `None` if the query has them, or if Flink computes its rows.
pub fn warning(deployed: &Deployed) -> Option<String> {
    let (id, plan) = (&deployed.query.id, &deployed.query.plan);
    if !plan.has_old_rules() || deployed.is_on_flink() {
        return None;
    }
    let remedy = if plan.has_state() {
        "create it with a new name and topic, and with 'auto.offset.reset'='earliest'. Its input must still have all its history"
    } else if deployed.query.creates.is_some() {
        "repeat its statement with CREATE OR REPLACE"
    } else {
        "stop its input, TERMINATE it when its lag is 0, and repeat its statement with 'auto.offset.reset'='latest'"
    };
    Some(format!(
        "The query {id} has the rules of release 0.2 for dates, zones, JSON and windows. \
         For the corrected ones, the cluster needs `ottla cluster finalize`. Then {remedy}."
    ))
}

/// The member `warnings` of an answer that describes these queries.
pub fn warnings(queries: impl IntoIterator<Item = Deployed>) -> Value {
    queries.into_iter().filter_map(|deployed| warning(&deployed)).map(|message| json!({ "message": message })).collect()
}
