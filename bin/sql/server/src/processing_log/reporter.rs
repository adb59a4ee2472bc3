//! [`Reporter`]: counts the skipped and failed rows of one query, and gives them to the log at a bounded rate.

use super::entry::{Audience, Content, Entry, Subject};
use super::short::Short;
use crate::commands::Metastore;
use crate::limits::{SQL_LOG_BURST_MAX, SQL_LOG_RATE_MAX};
use crate::queries::Deployed;
use crate::service::Service;
use crate::statements::Session;
use crate::threads::lock;
use ottla_sql_engine::Plan;
use ottla_sql_engine::incident::{Incident, Incidents, Kind};
use ottla_sql_runtime::Counters;
use ottla_system::datetime::now_ms;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

/// The log gets a query's count of missing entries at most so often.
const NOTE_EVERY: Duration = Duration::from_secs(1);
/// The quarters of the log's queue that push and pull queries, persistent queries, and notes about missing entries may fill.
const QUARTERS: [usize; 3] = [2, 3, 4];

/// Counts skipped and failed rows.
#[derive(Clone, Copy, Default, PartialEq, Eq, Debug)]
pub struct Tally {
    bad_records: u64,
    failed_expressions: u64,
    late_rows: u64,
    null_keys: u64,
}

pub struct Reporter {
    service: Arc<Service>,
    subject: Arc<Subject>,
    /// Without it, the entries have no short form.
    plan: Option<Arc<Plan>>,
    /// The last answer of [`Reporter::writes`], and the metastore that it holds for.
    writes: RefCell<(Weak<Metastore>, bool)>,
    quarters: usize,
    tally: Arc<Mutex<Tally>>,
    allowance: Allowance,
    left_out: u64,
    last_note: Instant,
    /// A query that starts again stops at the same row again.
    last_stop: Option<Incident>,
}

/// The entries that a query may write now.
struct Allowance {
    left: u32,
    since: Instant,
}

impl Reporter {
    /// The reporter of a push query, or without a plan of a pull query.
    pub fn transient(session: &Session, id: &str, inputs: Vec<String>, plan: Option<Arc<Plan>>) -> Reporter {
        let subject = Subject { id: id.to_owned(), inputs, sink: None, audience: Audience::Owner(session.user.name.clone()) };
        Reporter::new(&session.service, subject, plan, QUARTERS[0])
    }

    pub fn persistent(service: &Arc<Service>, deployed: &Deployed) -> Reporter {
        let (id, sink) = (deployed.query.id.clone(), deployed.query.plan.sink.as_ref().map(|sink| sink.topic.clone()));
        // For a query on Flink, the server reads only the result.
        let plan = (!deployed.is_on_flink()).then(|| deployed.query.plan.clone());
        let inputs = if plan.is_some() { deployed.inputs().cloned().collect() } else { sink.iter().cloned().collect() };
        let audience = Audience::Topics(deployed.topics().cloned().collect());
        Reporter::new(service, Subject { id, inputs, sink, audience }, plan, QUARTERS[1])
    }

    fn new(service: &Arc<Service>, subject: Subject, plan: Option<Arc<Plan>>, quarters: usize) -> Reporter {
        let (log, tally, now) = (&service.processing_log, Arc::default(), Instant::now());
        crate::memory::unmetered(|| lock(&log.tallies).insert(subject.id.clone(), Arc::downgrade(&tally)));
        Reporter {
            service: service.clone(),
            writes: RefCell::default(),
            subject: Arc::new(subject),
            plan,
            quarters,
            tally,
            allowance: Allowance { left: SQL_LOG_BURST_MAX, since: now },
            left_out: 0,
            last_note: now,
            last_stop: None,
        }
    }

    /// False if the query's rows come from the log: each entry could cause the next one. A later query can close that circle.
    pub fn writes(&self) -> bool {
        let (metastore, mut known) = (self.service.metastore(), self.writes.borrow_mut());
        if known.0.as_ptr() != Arc::as_ptr(&metastore) {
            let upstream = metastore.upstream(&self.subject.inputs);
            let topics = self.subject.inputs.iter().chain(upstream.iter().flat_map(|query| query.inputs()));
            *known = (Arc::downgrade(&metastore), !self.service.processing_log.is_among(topics));
        }
        known.1
    }

    pub fn id(&self) -> &str {
        &self.subject.id
    }

    pub fn tally(&self) -> Tally {
        *lock(&self.tally)
    }

    /// The place, the column and the cause, for people.
    pub fn describe(&self, incident: &Incident) -> String {
        let topic = self.subject.topic_of(incident).map(|topic| format!("topic {topic}"));
        let place = incident.place.map(|place| format!("partition {}, offset {}", place.partition, place.offset));
        let column = incident.column.as_ref().map(|column| format!("column {column}"));
        format!("{}: {}", Vec::from_iter([topic, place, column].into_iter().flatten()).join(", "), incident.cause)
    }

    pub fn report(&mut self, incident: Incident) {
        if incident.stops && self.last_stop.replace(incident.clone()).as_ref() == Some(&incident) {
            return;
        }
        lock(&self.tally).count(incident.kind);
        let is_allowed = incident.stops || self.allowance.take(Instant::now());
        let short = self.plan.as_ref().filter(|_| is_allowed).and_then(|plan| Short::of(plan, &incident));
        self.left_out += u64::from(self.writes() && !(is_allowed && self.add(Content::Row(incident, short), self.quarters)));
    }

    /// Takes a list, which may be empty. Call it about once a second at least.
    pub fn report_all(&mut self, incidents: Incidents) {
        incidents.list.into_iter().for_each(|incident| self.report(incident));
        if incidents.left_out > 0 && self.writes() {
            self.left_out += incidents.left_out;
        }
        if self.left_out > 0 && self.last_note.elapsed() >= NOTE_EVERY {
            self.note_left_out();
        }
    }

    /// Takes the reason why a persistent query has stopped, unless the log has the row that stopped it.
    pub fn report_failure(&mut self, reason: &str) {
        if self.last_stop.as_ref().is_some_and(|stop| reason.contains(&stop.cause[..stop.cause.floor_char_boundary(256)])) {
            return;
        }
        self.report(Incident { stops: true, ..Incident::new(Kind::FailedQuery, "QUERY", reason) });
    }

    fn note_left_out(&mut self) {
        self.last_note = Instant::now();
        if self.left_out > 0 && self.add(Content::LeftOut(self.left_out), QUARTERS[2]) {
            self.left_out = 0;
        }
    }

    fn add(&self, content: Content, quarters: usize) -> bool {
        self.service.processing_log.add(&Entry { subject: self.subject.clone(), time_ms: now_ms(), content }, quarters)
    }
}

impl Drop for Reporter {
    fn drop(&mut self) {
        self.note_left_out();
        lock(&self.service.processing_log.tallies).remove(&self.subject.id);
    }
}

impl Allowance {
    fn take(&mut self, now: Instant) -> bool {
        let seconds = now.duration_since(self.since).as_secs();
        if seconds > 0 {
            let earned = u32::try_from(seconds).unwrap_or(u32::MAX).saturating_mul(SQL_LOG_RATE_MAX);
            (self.left, self.since) = (self.left.saturating_add(earned).min(SQL_LOG_BURST_MAX), now);
        }
        self.left.checked_sub(1).inspect(|left| self.left = *left).is_some()
    }
}

impl Tally {
    fn count(&mut self, kind: Kind) {
        match kind {
            Kind::BadRecord(_) | Kind::BadTimestamp => self.bad_records += 1,
            Kind::FailedExpression | Kind::BadResult => self.failed_expressions += 1,
            Kind::LateRow => self.late_rows += 1,
            Kind::NullKey => self.null_keys += 1,
            Kind::ExpiredRecords | Kind::FailedQuery => {}
        }
    }

    pub fn total(self) -> u64 {
        self.bad_records + self.failed_expressions + self.late_rows + self.null_keys
    }

    pub fn to_json(self) -> Value {
        let Tally { bad_records, failed_expressions, late_rows, null_keys } = self;
        json!({ "badRecords": bad_records, "failedExpressions": failed_expressions, "lateRows": late_rows, "nullKeys": null_keys })
    }

    /// The counts above zero, each with its noun.
    pub fn parts(self) -> Vec<String> {
        let counts = [self.bad_records, self.failed_expressions, self.late_rows, self.null_keys];
        let parts = counts.into_iter().zip(["bad record", "failed expression", "late row", "null key"]);
        let part = |(count, noun)| format!("{count} {noun}{}", if count == 1 { "" } else { "s" });
        parts.filter(|(count, _)| *count > 0).map(part).collect()
    }
}

impl From<Counters> for Tally {
    fn from(Counters { bad_records, failed_expressions, late_rows, null_keys, .. }: Counters) -> Tally {
        Tally { bad_records, failed_expressions, late_rows, null_keys }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_may_write_a_burst_and_then_a_steady_rate() {
        let start = Instant::now();
        let mut allowance = Allowance { left: SQL_LOG_BURST_MAX, since: start };
        let mut taken = |seconds| (0..).take_while(|_| allowance.take(start + Duration::from_secs(seconds))).count();
        let (burst, rate) = (SQL_LOG_BURST_MAX as usize, SQL_LOG_RATE_MAX as usize);
        assert_eq!([taken(0), taken(0), taken(2), taken(1 << 33)], [burst, 0, 2 * rate, burst]);
    }
}
