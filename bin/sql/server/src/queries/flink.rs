//! Submits queries to Flink, and watches their jobs.
//!
//! The command topic notes each job that Flink has accepted. The server never submits such a query again, because a second job
//! would write all rows twice. For the same reason, a job whose author loses a right ends for good.

use super::rights::Verdict;
use super::{Deployed, Rights};
use crate::commands::{CommandWriter, Entry};
use crate::error::{ApiError, Code};
use crate::service::Service;
use crate::threads::lock;
use ottla_sql_flink::{Gateway, Job, JobStatus, Request, translate};
use ottla_system::datetime::now_ms;
use slog::{info, warn};

const REMEDY: &str = "Terminate the query, and create it again.";
const STOPPED: &str = "The server has stopped Flink's job, because its author lacked a right.";

pub fn gateway(service: &Service) -> Result<Gateway, ApiError> {
    Gateway::new(&service.settings.flink).map_err(|error| Code::BadStatement.error(error))
}

pub fn job_for(service: &Service, request: &Request<'_>) -> Result<Job, ApiError> {
    translate(request, &service.settings.flink).map_err(|refusal| Code::BadStatement.error(refusal))
}

pub fn job(service: &Service, deployed: &Deployed) -> Result<Job, ApiError> {
    let Deployed { query, deployment } = deployed;
    let offsets: Vec<_> =
        deployed.inputs().map(|topic| deployment.start_offsets.get(topic).cloned().unwrap_or_default()).collect();
    job_for(service, &Request { name: &deployment.name, plan: &query.plan, offsets: &offsets, properties: &query.properties })
}

/// The caller holds [`Service::changing`], so that `TERMINATE` can't miss a job that is just starting.
pub fn submit(service: &Service, writer: &CommandWriter, deployed: &Deployed) -> Result<(), ApiError> {
    let name = &deployed.deployment.name;
    let submitted = job(service, deployed).and_then(|job| {
        let id = gateway(service)?.submit(&job)?;
        info!(service.log, "Flink runs the query"; "query" => &deployed.query.id, "job" => id);
        service.commit(writer, &Entry::Submitted { name: name.clone() })?;
        Ok(())
    });
    note(service, deployed, submitted.as_ref().err().map(ApiError::to_string));
    submitted
}

/// Submits the queries that still wait, and notes the state of the others.
pub(super) fn watch(service: &Service, writer: &CommandWriter) {
    let is_submitted = |deployed: &Deployed| service.metastore().submitted.contains(&deployed.deployment.name);
    let (running, waiting): (Vec<_>, Vec<_>) =
        service.metastore().queries().filter(Deployed::is_on_flink).partition(is_submitted);
    for Deployed { query, .. } in waiting {
        let _changing = lock(&service.changing);
        let deployed = service.metastore().query(&query.id).filter(|deployed| deployed.is_on_flink() && !is_submitted(deployed));
        let may_work = |deployed: &Deployed| service.queries.rights.allows(Rights::claim(service, deployed).as_ref());
        if let Some(deployed) = deployed.filter(|deployed| may_work(deployed) && writer.is_current()) {
            // The query's report has the error.
            let _ = submit(service, writer, &deployed);
        }
    }
    if running.is_empty() {
        return;
    }
    let jobs = gateway(service).and_then(|gateway| Ok(gateway.jobs()?));
    for deployed in running.iter().filter(|deployed| is_submitted(deployed) && !is_stopped(service, deployed)) {
        note(service, deployed, jobs.as_ref().map_or_else(|error| Some(error.to_string()), |jobs| trouble(deployed, jobs)));
    }
}

/// A job stops for good, so a denial must last for two further checks. The replacement of an ACL is shorter.
const DENIAL_MS: i64 = 4_000;

/// Stops the jobs whose authors have lost a right. An outage of the brokers stops none, because a job can't go on afterwards.
pub(super) fn stop_denied(service: &Service) {
    for deployed in service.metastore().queries().filter(|deployed| deployed.is_on_flink() && !is_stopped(service, deployed)) {
        let verdict = Rights::claim(service, &deployed).and_then(|claim| service.queries.rights.verdict(&claim));
        if is_denied_for_good(verdict.as_ref(), now_ms()) && service.metastore().submitted.contains(&deployed.deployment.name) {
            let stopped = gateway(service).and_then(|gateway| Ok(gateway.stop(&deployed.deployment.name)?));
            note(service, &deployed, Some(stopped.map_or_else(|error| error.message, |()| format!("{STOPPED} {REMEDY}"))));
        }
    }
}

fn is_denied_for_good(verdict: Option<&(Verdict, i64)>, now_ms: i64) -> bool {
    matches!(verdict, Some((Verdict::Denied(_), since_ms)) if now_ms - since_ms >= DENIAL_MS)
}

fn is_stopped(service: &Service, deployed: &Deployed) -> bool {
    service.queries.report(deployed).error.is_some_and(|(reason, _)| reason.starts_with(STOPPED))
}

fn trouble(deployed: &Deployed, jobs: &[JobStatus]) -> Option<String> {
    match jobs.iter().filter(|job| job.name == deployed.deployment.name).min_by_key(|job| job.has_ended()) {
        None => Some(format!("Flink has lost the job. {REMEDY}")),
        Some(job) if job.has_ended() => Some(format!("Flink's job {} is {}. {REMEDY}", job.id, job.state)),
        Some(job) => (!job.is_healthy()).then(|| format!("Flink's job {} is {}. Flink's log has the reason.", job.id, job.state)),
    }
}

fn note(service: &Service, deployed: &Deployed, trouble: Option<String>) {
    let report = service.queries.report_of(&deployed.deployment.name);
    let mut report = lock(&report);
    report.is_confirmed = true;
    let Some(reason) = trouble else {
        report.error = None;
        return;
    };
    if report.error.is_none() {
        warn!(service.log, "a query on Flink does not run"; "query" => &deployed.query.id, "reason" => &reason);
    }
    report.fail(&reason);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_denial_that_lasts_ends_a_job() {
        let ends = |verdict, now_ms| is_denied_for_good(Some(&(verdict, 1000)), now_ms);
        assert_eq!([1000, 4999, 5000].map(|now_ms| ends(Verdict::Denied(String::new()), now_ms)), [false, false, true]);
        assert!(!ends(Verdict::Unknown(String::new()), 60_000) && !ends(Verdict::Allowed, 60_000));
    }
}
