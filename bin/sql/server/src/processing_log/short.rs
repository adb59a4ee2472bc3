//! The *short form* of an entry, for a reader who may read its topics but may not `EXPLAIN` its query.
//!
//! It tells which record has failed, and has no text of the statement: no literal, alias, id or sink. A cause stays only if its kind
//! has fixed words, or quotes just the record and its source's definition. So a new function can't add a leak.

use ottla_sql_engine::incident::{Incident, Kind};
use ottla_sql_engine::{Operator, Plan};
use ottla_sql_language::Column;
use serde_json::{Value, json};

/// The member of a stored entry that has what its short form needs. Without it, the entry has no short form.
pub const SHORT: &str = "short";

/// The members that both forms share.
const SHARED: [&str; 7] = ["level", "time", "kind", "source_topic", "source_partition", "source_offset", "left_out"];

#[derive(Clone)]
pub struct Short {
    /// Only columns of the sources.
    pub column: Option<String>,
}

impl Short {
    /// `None` without a record to find. Also in or behind a filter, whose condition the offsets would betray.
    pub fn of(plan: &Plan, incident: &Incident) -> Option<Short> {
        incident.place?;
        if is_about_record(incident) {
            return Some(Short { column: incident.column.clone() });
        }
        let last = plan.steps.iter().rposition(|step| step.operator.name() == incident.step)?;
        if plan.steps[..=last].iter().any(|step| matches!(step.operator, Operator::Filter { .. })) {
            return None;
        }
        let (step, named) = (&plan.steps[last], incident.column.as_deref().unwrap_or_default());
        let names: Vec<&str> = if let Operator::Project { expressions } = &step.operator {
            let failed = step.columns.iter().zip(expressions).find(|(column, _)| column.name == named);
            let input = step.inputs.first().map_or(&[][..], |input| &plan.steps[*input].columns);
            let read = failed.into_iter().flat_map(|(_, expression)| expression.columns());
            read.filter_map(|at| Some(input.get(at)?.name.as_str())).collect()
        } else {
            named.split(", ").collect()
        };
        let declared = || plan.sources().flat_map(|source| source.key.iter().chain(&source.value));
        let names = Vec::from_iter(names.into_iter().filter(|name| declared().any(|column: &Column| column.name == *name)));
        Some(Short { column: (!names.is_empty()).then(|| names.join(", ")) })
    }

    /// The member [`SHORT`]. It has a cause if that of the entry may quote the statement.
    pub fn to_json(&self, incident: &Incident) -> Value {
        let cause = match incident.kind {
            Kind::NullKey | Kind::LateRow => None,
            _ if is_about_record(incident) => None,
            Kind::FailedExpression => Some("An expression has failed for this row."),
            Kind::BadResult => Some("The result of this row can't be written."),
            Kind::BadRecord(_) | Kind::BadTimestamp | Kind::ExpiredRecords | Kind::FailedQuery => {
                Some("A query has stopped at this row.")
            }
        };
        let cause = cause.map(|cause| format!("{cause} Only a user who may EXPLAIN the query sees more."));
        json!({ "column_name": self.column, "cause": cause })
    }
}

/// Whether the incident follows from one record and the definition of its source alone.
pub fn is_about_record(incident: &Incident) -> bool {
    incident.step == "SOURCE"
        && matches!(incident.kind, Kind::BadRecord(_) | Kind::BadTimestamp | Kind::NullKey | Kind::ExpiredRecords)
}

/// The short form of a stored entry, if it has one.
pub fn form(entry: &Value) -> Option<Value> {
    let short = entry.get(SHORT).filter(|short| short.is_object())?;
    let (cause, message) = if short["cause"].is_null() {
        (&entry["cause"], entry["message"].clone())
    } else {
        let (cause, record) = (&short["cause"], &entry["message"]["recordProcessingError"]["record"]);
        (cause, json!({ "type": 1, "recordProcessingError": { "errorMessage": cause, "cause": [cause], "record": record } }))
    };
    let mut form = json!({ "logger": "processing", "message": message, "column_name": short["column_name"], "cause": cause });
    SHARED.into_iter().for_each(|name| form[name] = entry[name].clone());
    Some(form)
}
