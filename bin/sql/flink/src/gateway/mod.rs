//! [`Gateway`]: submits, lists and stops jobs through Flink's SQL gateway.
//!
//! It keeps no state: each call opens a session of its own, and finds a job by its name. All calls block.

mod session;
#[cfg(test)]
mod tests;

use crate::settings::GATEWAY_URL;
use crate::syntax::quote;
use crate::{Job, Settings};
use ottla_system::http_client::Url;
use session::Session;
use std::collections::BTreeMap;
use std::fmt;

/// A client of one SQL gateway.
#[derive(Clone)]
pub struct Gateway {
    url: Url,
    settings: Settings,
}

/// A job as Flink lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JobStatus {
    /// Flink's id.
    pub id: String,
    /// The name from the [`Request`](crate::Request).
    pub name: String,
    /// Flink's word, such as `RUNNING` or `RESTARTING`.
    pub state: String,
}

/// A failed call. Its text has no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Error {
    /// The gateway or the cluster does not answer. The call may have had its effect, and can be repeated.
    Unavailable(String),
    /// A repeated call would fail again.
    Refused(String),
}

impl Gateway {
    /// Fails if the settings name no gateway. Does not connect.
    pub fn new(settings: &Settings) -> Result<Gateway, Error> {
        let missing = || format!("The SQL server knows no Flink. Start it with --flink-gateway URL, or set {GATEWAY_URL}.");
        Ok(Gateway { url: settings.gateway.clone().ok_or_else(|| Error::Refused(missing()))?, settings: settings.clone() })
    }

    /// Checks that the cluster answers and that Flink can plan the job. Runs nothing.
    pub fn check(&self, job: &Job) -> Result<(), Error> {
        let session = Session::open(&self.url, &self.settings, &job.config)?;
        list(&session)?;
        declare_tables(&session, job)?;
        session.run(&format!("EXPLAIN {}", job.insert)).map(drop)
    }

    /// Starts the job, unless one of its name runs. Returns Flink's id.
    pub fn submit(&self, job: &Job) -> Result<String, Error> {
        let session = Session::open(&self.url, &self.settings, &job.config)?;
        if let Some(id) = running(&session, &job.name)?.pop() {
            return Ok(id);
        }
        declare_tables(&session, job)?;
        let id = session.run(&job.insert)?.into_iter().flatten().next();
        id.ok_or_else(|| Error::Unavailable("Flink's gateway has not named the new job.".to_owned()))
    }

    /// One job for each name. A job that runs hides those that have ended.
    pub fn jobs(&self) -> Result<Vec<JobStatus>, Error> {
        let mut jobs = list(&self.session()?)?;
        jobs.sort_by_key(|job| !job.has_ended());
        Ok(jobs.into_iter().map(|job| (job.name.clone(), job)).collect::<BTreeMap<_, _>>().into_values().collect())
    }

    /// Stops the job of this name, if one runs.
    pub fn stop(&self, name: &str) -> Result<(), Error> {
        let session = self.session()?;
        for id in running(&session, name)? {
            // A savepoint commits the last transaction. A job that is restarting can't take one.
            let stop = format!("STOP JOB {}", quote(&id));
            if session.run(&format!("{stop} WITH SAVEPOINT")).is_err() && running(&session, name)?.contains(&id) {
                session.run(&stop)?;
            }
        }
        Ok(())
    }

    fn session(&self) -> Result<Session<'_>, Error> {
        Session::open(&self.url, &self.settings, &self.settings.config)
    }
}

fn declare_tables(session: &Session<'_>, job: &Job) -> Result<(), Error> {
    job.tables.iter().try_for_each(|table| session.run(&table.statement()).map(drop))
}

fn running(session: &Session<'_>, name: &str) -> Result<Vec<String>, Error> {
    Ok(list(session)?.into_iter().filter(|job| job.name == name && !job.has_ended()).map(|job| job.id).collect())
}

fn list(session: &Session<'_>) -> Result<Vec<JobStatus>, Error> {
    let rows = session.run("SHOW JOBS").map_err(|error| Error::Unavailable(error.to_string()))?;
    let status = |row: &Vec<String>| match &row[..] {
        [id, name, state, ..] => Ok(JobStatus { id: id.clone(), name: name.clone(), state: state.clone() }),
        _ => Err(Error::Unavailable("Flink's list of jobs has an unknown form.".to_owned())),
    };
    rows.iter().map(status).collect()
}

impl JobStatus {
    /// Whether Flink will never run the job again.
    pub fn has_ended(&self) -> bool {
        matches!(self.state.as_str(), "FINISHED" | "CANCELED" | "FAILED")
    }

    /// Whether the job starts or runs.
    pub fn is_healthy(&self) -> bool {
        matches!(self.state.as_str(), "INITIALIZING" | "CREATED" | "RUNNING")
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Error::Unavailable(text) | Error::Refused(text)) = self;
        out.write_str(text)
    }
}

impl std::error::Error for Error {}
