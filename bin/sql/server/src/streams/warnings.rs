//! [`Watched`]: gives the skipped and failed rows of a push or pull query to the processing log, and tells the client of them.
//!
//! ksqlDB's clients refuse an item that is no row. So only a client that asks for warnings gets them as items. For the others, the
//! final message of `/query` has one more member.

use super::rows::Rows;
use super::{Framing, freshness};
use crate::processing_log::Reporter;
use crate::queries::Deployed;
use crate::statements::Session;
use ottla_sql_engine::incident::{Incident, Incidents};
use ottla_sql_engine::{Output, Plan, ResultRow};
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// A push query sends at most one warning in this time.
const WARN_EVERY: Duration = Duration::from_secs(1);

pub struct Watched<'a> {
    pub rows: Rows<'a>,
    session: &'a Session,
    reporter: Reporter,
    inputs: Vec<String>,
    /// The query that keeps the table of a pull query.
    keeper: Option<Deployed>,
    /// The first skipped or failed row.
    first: Option<String>,
    /// The last warning that the client has.
    sent: Option<Value>,
    next_look: Instant,
}

impl<'a> Watched<'a> {
    /// A push query has a `plan`, and a pull query a `keeper`.
    pub fn new(
        session: &'a Session,
        rows: Rows<'a>,
        id: &str,
        inputs: Vec<String>,
        plan: Option<Arc<Plan>>,
        keeper: Option<Deployed>,
    ) -> Watched<'a> {
        let reporter = Reporter::transient(session, id, inputs.clone(), plan);
        Watched { rows, session, reporter, inputs, keeper, first: None, sent: None, next_look: Instant::now() }
    }

    /// Takes the failures of a pull query's page.
    pub fn take(&mut self, mut incidents: Incidents) {
        incidents.list.drain(..).for_each(|incident| self.incident(incident, None));
        self.reporter.report_all(incidents);
    }

    /// Sends a push query's warning if it has changed. A query that ends by itself needs only the last one.
    pub fn tick(&mut self) {
        if self.rows.outlet.has_begun() && Instant::now() >= self.next_look {
            self.next_look = Instant::now() + WARN_EVERY;
            self.reporter.report_all(Incidents::default());
            self.send();
        }
    }

    /// Sends the header of an empty result, and the last warning.
    pub fn finish(mut self) {
        self.rows.begin();
        self.send();
        let is_wrapped = self.rows.outlet.framing == Framing::Wrapped && !self.rows.outlet.is_over();
        if let Some(message) = self.rows.outlet.final_message.filter(|_| is_wrapped && !self.session.wants_warnings)
            && let Some(warning) = self.summary()
        {
            self.rows.outlet.final_message = None;
            self.rows.outlet.send([format!(r#"{{"finalMessage":{},"warning":{warning}}}"#, json!(message))]);
        }
    }

    fn send(&mut self) {
        let warning = self.session.wants_warnings.then(|| self.summary()).flatten();
        if let Some(warning) = warning.as_ref().filter(|_| warning != self.sent) {
            self.rows.outlet.send([json!({ "warning": warning }).to_string()]);
        }
        self.sent = warning;
    }

    fn summary(&self) -> Option<Value> {
        let (tally, id, metastore) = (self.reporter.tally(), self.reporter.id(), self.session.service.metastore());
        let inputs = self.keeper.as_ref().map_or(Vec::from_iter(&self.inputs), |keeper| keeper.inputs().collect());
        let mut sources = self.keeper.clone().into_iter().chain(metastore.upstream(inputs));
        let mut sentences = Vec::from_iter(sources.find_map(|deployed| freshness::standstill(self.session, &deployed)));
        if let Some(first) = self.first.as_ref().filter(|_| tally.total() > 0) {
            sentences.push(format!("Rows were skipped or have failed: {}. The first is in {first}", tally.parts().join(", ")));
            let stream = metastore.catalog.built_in().filter(|_| self.reporter.writes());
            sentences.extend(stream.map(|log| format!("To list them: SELECT * FROM {} WHERE query_id = '{id}';", log.name)));
        }
        let mut warning = tally.to_json();
        (warning["queryId"], warning["message"]) = (json!(id), json!(sentences.join(" ")));
        (!sentences.is_empty()).then_some(warning)
    }
}

impl Output for Watched<'_> {
    fn row(&mut self, row: ResultRow) {
        self.rows.row(row);
    }

    fn warning(&mut self, message: &str) {
        self.rows.warning(message);
    }

    fn incident(&mut self, incident: Incident, record: Option<&[u8]>) {
        self.first.get_or_insert_with(|| self.reporter.describe(&incident));
        self.reporter.report(incident.quoting(record.filter(|_| self.session.service.settings.processing_log.includes_rows)));
    }
}
