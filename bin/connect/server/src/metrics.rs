//! The page `/metrics`, in the text format of Prometheus.

use crate::access::Access;
use crate::task::Report;
use crate::worker::Worker;
use ottla_service::error::Error;
use ottla_service::node::Role;
use ottla_service::user::User;
use ottla_system::datetime::now_ms;
use ottla_web::metrics::exposition::Exposition;
use ottla_web::metrics::exposition::Kind::{self, Counter, Gauge};
use ottla_web::metrics::process::ProcessMetrics;

/// The name, the kind, the help text, and the value if the connector has one.
type Family = (&'static str, Kind, &'static str, fn(&Report) -> Option<u64>);

const STATE: &str = "ottla_connect_connector_state";
const OF_CONNECTOR: &[Family] = &[
    ("ottla_connect_connector_waiting", Gauge, "1 during an outage, or while it is held.", |it| {
        Some(it.status.outage.is_some().into())
    }),
    ("ottla_connect_connector_waiting_seconds", Gauge, "The age of the outage, or 0.", |it| {
        Some(it.status.outage.as_ref().map_or(0, |outage| (now_ms() - outage.since_ms).max(0).unsigned_abs() / 1000))
    }),
    ("ottla_connect_connector_lacks_rights", Gauge, "1 while it waits for its author's rights.", |it| Some(it.is_denied.into())),
    ("ottla_connect_connector_lag", Gauge, "Offsets that a sink has not delivered.", |it| it.status.lag),
    ("ottla_connect_connector_lag_bytes", Gauge, "Bytes that a source has not read.", |it| it.status.lag_bytes),
    ("ottla_connect_connector_retained_bytes", Gauge, "Bytes of log that PostgreSQL keeps for it.", |it| {
        it.status.retained_bytes
    }),
    ("ottla_connect_connector_records_out_total", Counter, "Records delivered.", |it| Some(it.status.counters.written)),
    ("ottla_connect_connector_filtered_records_total", Counter, "Records that a transform dropped.", |it| {
        Some(it.status.counters.filtered)
    }),
    ("ottla_connect_connector_bad_records_total", Counter, "Bad records passed.", |it| Some(it.status.counters.skipped)),
    ("ottla_connect_connector_dead_letters_total", Counter, "Dead letters written.", |it| Some(it.status.counters.dead_letters)),
    ("ottla_connect_connector_replayed_total", Counter, "Dead letters delivered.", |it| Some(it.status.counters.replayed)),
    ("ottla_connect_connector_placeholders_total", Counter, "Large values that a change lacked.", |it| {
        Some(it.status.placeholders)
    }),
    ("ottla_connect_connector_commits_total", Counter, "Batches committed.", |it| Some(it.status.counters.batches)),
    ("ottla_connect_connector_recoveries_total", Counter, "Attempts that an outage ended.", |it| {
        Some(it.status.counters.retries)
    }),
];

/// The page of the active worker has the connectors that the user may see.
pub fn page(worker: &Worker, user: &User) -> Result<String, Error> {
    let mut page = Exposition::default();
    let is_active = matches!(worker.node.role(), Role::Active | Role::Unused);
    page.single("ottla_connect_active", Gauge, "1 if this worker runs the connectors.", u8::from(is_active));
    let visible = if is_active { Access::all(worker, user)? } else { Vec::new() };
    let reports = Vec::from_iter(visible.iter().map(|access| (&access.stored, Report::of(worker, &access.stored))));
    page.family(STATE, Gauge, "1 for the state of the connector's task.");
    for (stored, report) in &reports {
        for state in Report::STATES {
            let labels = [("connector", stored.definition.name.as_str()), ("state", state)];
            page.sample(STATE, &labels, u8::from(report.state(stored.target) == state));
        }
    }
    for &(name, kind, help, value) in OF_CONNECTOR {
        page.family(name, kind, help);
        for (stored, value) in reports.iter().filter_map(|(stored, report)| Some((stored, value(report)?))) {
            page.sample(name, &[("connector", &stored.definition.name)], value);
        }
    }
    ProcessMetrics::look().write(worker.started, &mut page);
    Ok(page.into_text())
}
