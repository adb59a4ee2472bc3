//! The page `/metrics`, in the text format of Prometheus.

use crate::error::ApiError;
use crate::queries::Report;
use crate::service::{Role, Service};
use crate::statements::Visibility;
use crate::user::User;
use ottla_sql_runtime::Status;
use ottla_web::metrics::exposition::Exposition;
use ottla_web::metrics::exposition::Kind::{self, Counter, Gauge};
use ottla_web::metrics::process::ProcessMetrics;
use std::time::SystemTime;

/// The end of the name, the kind, the help text and the value.
type Family = (&'static str, Kind, &'static str, fn(&Status) -> u64);

const OF_QUERY: [Family; 15] = [
    ("lag", Gauge, "Offsets of the inputs that the query has not read.", |status| status.lag),
    ("restore_lag", Gauge, "Offsets of the changelog that the local store lacks.", |status| status.restore_lag),
    ("waiting", Gauge, "1 while the query waits for brokers or the schema registry.", |status| status.problem.is_some().into()),
    ("records_in_total", Counter, "Records read.", |status| status.counters.records_in),
    ("records_out_total", Counter, "Records written.", |status| status.counters.records_out),
    ("bad_records_total", Counter, "Records that could not be decoded.", |status| status.counters.bad_records),
    ("dead_letters_total", Counter, "Records written to the dead-letter topic.", |status| status.counters.dead_letters),
    ("expired_offsets_total", Counter, "Offsets deleted before the query read them.", |status| status.counters.expired_offsets),
    ("late_rows_total", Counter, "Rows dropped because their window had closed.", |status| status.counters.late_rows),
    ("null_keys_total", Counter, "Rows dropped because their key was null.", |status| status.counters.null_keys),
    ("misplaced_keys_total", Counter, "Keys in another partition than Java's producer chooses.", |status| {
        status.counters.misplaced_keys
    }),
    ("failed_expressions_total", Counter, "Expressions that failed and gave null.", |status| status.counters.failed_expressions),
    ("commits_total", Counter, "Committed transactions.", |status| status.counters.commits),
    ("recoveries_total", Counter, "Returns to the last commit after a failure.", |status| status.counters.recoveries),
    ("restored_records_total", Counter, "Records read from the changelog.", |status| status.counters.restored_records),
];

/// The page has the queries that the user may see.
pub fn page(service: &Service, user: &User, started: SystemTime) -> Result<String, ApiError> {
    const STATE: &str = "ottla_sql_query_state";
    const LACKS: &str = "ottla_sql_query_lacks_rights";
    let mut page = Exposition::default();
    let is_active = matches!(service.role(), Role::Active | Role::Unused);
    page.single("ottla_sql_active", Gauge, "1 if this server runs the queries.", u8::from(is_active));
    page.single("ottla_sql_push_queries", Gauge, "Open push queries.", service.transients.count());
    page.single("ottla_sql_store_bytes", Gauge, "Size of the file with the local state.", service.queries.stores.file_bytes());
    let visibility = Visibility::of(service, user)?;
    let queries: Vec<_> = visibility.queries().map(|deployed| (service.queries.report(&deployed), deployed)).collect();
    page.family(STATE, Gauge, "1 for the state of the query. Only the active server has it.");
    for (report, deployed) in queries.iter().filter(|_| is_active) {
        for state in Report::STATES {
            page.sample(STATE, &[("query", &deployed.query.id), ("state", state)], u8::from(report.state(deployed) == state));
        }
    }
    page.family(LACKS, Gauge, "1 while the query is paused for the rights of its author. Only the active server has it.");
    for (report, deployed) in queries.iter().filter(|_| is_active) {
        page.sample(LACKS, &[("query", &deployed.query.id)], u8::from(report.pause.is_some() && !deployed.query.is_paused));
    }
    for (end, kind, help, value) in OF_QUERY.into_iter().filter(|(end, ..)| is_active || *end != "lag") {
        let name = format!("ottla_sql_query_{end}");
        page.family(&name, kind, help);
        queries.iter().for_each(|(report, deployed)| page.sample(&name, &[("query", &deployed.query.id)], value(&report.status)));
    }
    ProcessMetrics::look().write(started, &mut page);
    Ok(page.into_text())
}
