//! [`Validation`]: finds all that would keep a connector from running. It creates nothing, here or in a database.

use crate::access::operations;
use crate::host::{TaskHost, at_once, define_topic, operation_of, refuse_internal};
use crate::limits::WORKER_JOB_MAX;
use crate::loaded::{CLASS, Loaded, class_of};
use crate::metastore::Definition;
use crate::ownership;
use crate::worker::Worker;
use ottla_client::protocol::ErrorCode;
use ottla_connect_data::{Config, Problem, Report, Settings};
use ottla_connect_postgres::POSTGRES_SOURCE;
use ottla_connect_runtime::{Access, Connector, Findings};
use ottla_core::config::IMPORT_SETTING;
use ottla_core::security::{Operation, ResourceType};
use ottla_service::error::{Code, Error};
use ottla_service::topics;
use ottla_service::user::User;
use std::sync::Arc;
use std::time::Instant;

pub struct Validation {
    pub definition: Definition,
    pub report: Report,
    /// Whether the problem is a missing ACL.
    is_denied: bool,
    deadline: Instant,
}

impl Validation {
    /// Fails only if the brokers don't answer in time.
    pub fn run(worker: &Arc<Worker>, user: &User, name: &str, config: Config) -> Result<Validation, Error> {
        let loaded = Loaded::new(&worker.settings, &config);
        let (author, file) = (user.name.clone(), ownership::file_of(worker, &config));
        let mut definition = Definition { name: name.to_owned(), author, file, ..Definition::default() };
        let unsealed = worker.settings.keys.seal(&mut definition, config);
        let mut validation =
            Validation { definition, report: loaded.report.clone(), is_denied: false, deadline: Instant::now() + WORKER_JOB_MAX };
        match loaded.connector.as_ref().map(|connector| validation.check(worker, user, connector, &loaded)) {
            Some(Err(Error { code: code @ (Code::TopicDenied | Code::Refused), message })) => {
                validation.is_denied = code == Code::TopicDenied;
                let mut settings = ["topics", "topics.regex", "topic", "topic.prefix"].into_iter();
                let setting = settings.find(|setting| validation.definition.config.contains_key(*setting));
                validation.report.problems.push(Problem::new(setting.unwrap_or(CLASS), message));
            }
            checked => checked.unwrap_or(Ok(()))?,
        }
        for problem in validation.report.problems.iter_mut().chain(&mut validation.report.warnings) {
            problem.message = loaded.scrubber.scrub(&problem.message);
        }
        validation.report.problems.extend(unsealed);
        Ok(validation)
    }

    /// The definition and the warnings, unless there is a problem.
    pub fn accepted(self) -> Result<(Definition, Vec<String>), Error> {
        let [problems, warnings] =
            [self.report.problems, self.report.warnings].map(|found| Vec::from_iter(found.iter().map(Problem::to_string)));
        if problems.is_empty() {
            return Ok((self.definition, warnings));
        }
        let code = if self.is_denied { Code::TopicDenied } else { Code::BadRequest };
        Err(code.error(format!("Connector configuration is invalid, so nothing has changed:\n{}", problems.join("\n"))))
    }

    fn check(&mut self, worker: &Arc<Worker>, user: &User, connector: &Connector, loaded: &Loaded) -> Result<(), Error> {
        // Its time runs from here, so the brokers and the database share one deadline.
        let host = TaskHost::for_request(worker, &Definition { author: None, ..self.definition.clone() }, loaded);
        if let Some(problem) = conflict(worker, user, &self.definition)? {
            self.report.problems.push(problem);
            return Ok(());
        }
        // A user without the rights must not make the worker connect anywhere, as far as the settings tell the topics.
        self.add_topics(worker, user, connector.rights(&Findings::default()))?;
        let findings = at_once(connector.check(&host.into_io()));
        let rights = connector.rights(&findings);
        self.report.problems.extend(findings.problems);
        self.report.warnings.extend(findings.warnings);
        if Instant::now() >= self.deadline && !self.report.problems.is_empty() {
            return Ok(());
        }
        self.add_topics(worker, user, rights)?;
        self.check_time()?;
        let offsets = worker.offsets_topic(&self.definition.name);
        if worker.node.own.topic(&offsets.name).map_err(of_worker)?.is_none() {
            topics::check(&worker.node.own, offsets).map_err(of_worker)?;
        }
        self.report.problems.extend(wrong_shape(worker, connector)?);
        let (metastore, name) = (worker.node.metastore(), &self.definition.name);
        let had_group =
            metastore.connectors.get(name).or(metastore.deleted.get(name)).is_some_and(|old| old.definition.is_sink());
        if self.definition.is_sink() && !had_group { check_group(worker, user, name) } else { Ok(()) }
    }

    fn check_time(&self) -> Result<(), Error> {
        if Instant::now() < self.deadline {
            return Ok(());
        }
        Err(Code::Unavailable
            .error(format!("The validation took more than {WORKER_JOB_MAX:?}. Try again, or choose fewer topics.")))
    }

    fn add_topics(&mut self, worker: &Worker, user: &User, rights: Vec<(String, Access)>) -> Result<(), Error> {
        for (topic, access) in rights {
            let known = if access == Access::Read { &mut self.definition.reads } else { &mut self.definition.writes };
            if known.insert(topic.clone()) {
                self.check_time()?;
                check_topic(worker, user, &topic, operation_of(access))?;
                if access == Access::Read && worker.node.own.topic(&topic).map_err(of_worker)?.is_none() {
                    let warning = format!("The topic {topic} does not exist. The connector waits for it, so check its spelling.");
                    self.report.warnings.push(Problem::new("topics", warning));
                }
            }
        }
        Ok(())
    }
}

/// Something that the connector needs, and that belongs to another one.
pub fn conflict(worker: &Worker, user: &User, definition: &Definition) -> Result<Option<Problem>, Error> {
    Ok(ownership::problem(worker, user, definition)?.or_else(|| taken_slot(worker, definition)))
}

/// Why the connector could create no topic with its settings.
fn wrong_shape(worker: &Worker, connector: &Connector) -> Result<Option<Problem>, Error> {
    let Some((setting, shape)) = connector.shape() else { return Ok(None) };
    // This one needs more than Create, and the task creates topics with the worker's rights.
    if shape.configs.contains_key(IMPORT_SETTING) {
        return Ok(Some(Problem::new(setting, format!("Remove {IMPORT_SETTING}: a connector can't write to such a topic."))));
    }
    match topics::check(&worker.node.own, define_topic(&worker.settings.internal_name("trial"), shape)).map_err(of_worker) {
        Err(Error { code: Code::Refused, message }) => {
            Ok(Some(Problem::new(setting, format!("Correct or remove it. The brokers refuse such a topic: {message}"))))
        }
        checked => checked.map(|()| None),
    }
}

/// Two sources with one slot would take changes from each other. PostgreSQL knows of the other one only while that runs.
fn taken_slot(worker: &Worker, definition: &Definition) -> Option<Problem> {
    let slot_of = |definition: &Definition| {
        class_of(&definition.config).filter(|class| class.name == POSTGRES_SOURCE.name)?;
        let mut settings = Settings::new(&worker.settings.providers.resolve(&definition.config).ok()?);
        let parts = [("database.hostname", ""), ("database.port", "5432"), ("slot.name", "debezium")];
        Some(parts.map(|(name, default)| settings.text(name, default).to_lowercase().replace("127.0.0.1", "localhost")))
    };
    let (slot, metastore) = (slot_of(definition)?, worker.node.metastore());
    let mut others = metastore.connectors.values().map(|other| &other.definition).filter(|other| other.name != definition.name);
    let is_taken = others.any(|other| slot_of(other).as_ref() == Some(&slot));
    is_taken.then(|| {
        Problem::new("slot.name", "Another connector has this slot. Choose another slot.name, or delete that connector.")
    })
}

/// Both the user and the worker need the right.
fn check_topic(worker: &Worker, user: &User, topic: &String, operation: Operation) -> Result<(), Error> {
    let own = &worker.node.own;
    refuse_internal(topic).map_err(|error| Code::Refused.error(error))?;
    user.require(operation, [topic])?;
    if own.topic(topic).map_err(of_worker)?.is_none() && operation == Operation::Write {
        user.require(Operation::Create, [topic])?;
        topics::check(own, topics::define(topic, 1, 1, &[])).map_err(of_worker)?;
    }
    // A broker that knows no operations of a topic sends none.
    let granted = operations(own, [topic.as_str()].into_iter())?.remove(topic).unwrap_or_default();
    if granted.is_empty() || granted.contains(&operation) {
        return Ok(());
    }
    Err(Code::TopicDenied.error(format!("The worker's own user needs an ACL for {operation:?} on topic {topic}.")))
}

/// A sink overwrites the offsets of its group. So the user must have the right to, if other consumers have used that group.
fn check_group(worker: &Worker, user: &User, connector: &str) -> Result<(), Error> {
    let group = worker.settings.names(connector).consumer_group();
    let is_unused = worker.node.own.ask(|client| client.committed(&group, None)).map_err(of_worker)?.is_empty();
    let Some(name) = user.name.as_ref().filter(|_| !is_unused) else { return Ok(()) };
    match user.ask(|client| client.group(&group)) {
        Ok(found) if ottla_client::topics::operations(ResourceType::Group, found.operations).contains(&Operation::Read) => Ok(()),
        Err(failure) if !failure.is(ErrorCode::GroupAuthorizationFailed) => Err(failure.into()),
        Ok(_) | Err(_) => Err(Code::TopicDenied.error(format!(
            "The group {group} is in use. Choose another name, or give user {name} an ACL for Read on that group."
        ))),
    }
}

fn of_worker(failure: ottla_client::Failure) -> Error {
    let Error { code, message } = failure.into();
    if code == Code::TopicDenied {
        code.error(format!("The worker's own user lacks an ACL: {message}"))
    } else {
        code.error(message)
    }
}
