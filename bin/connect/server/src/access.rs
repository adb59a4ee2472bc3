//! Decides who may see and who may change a connector. The brokers answer, for the user's own login.
//!
//! | to | a user needs, on all topics of the connector |
//! |---|---|
//! | see its name, state and metrics | Describe, or to be its author |
//! | see its settings and offsets, or change it | the rights that the connector needs |
//!
//! While the topics of a connector are unknown, it is only for its author, but Describe on the command topic shows its state: it may
//! fail before its first record. A user who may read and write the command topic may do all.

use crate::metastore::Stored;
use crate::worker::Worker;
use ottla_core::security::Operation;
use ottla_service::error::{Code, Error};
use ottla_service::user::User;
use std::collections::BTreeMap;

/// The rights on the command topic with which a user may do all.
pub const ADMIN: [Operation; 2] = [Operation::Read, Operation::Write];

/// What one user may do with one connector.
pub struct Access {
    pub stored: Stored,
    is_visible: bool,
    is_author: bool,
    /// Why the user may not change it.
    refusal: Option<Error>,
}

impl Access {
    /// A connector that the user may not see does not exist.
    pub fn to(worker: &Worker, user: &User, name: &str) -> Result<Access, Error> {
        let access = worker.find(name).map(|stored| Access::of(worker, user, stored)).transpose()?;
        access.filter(|access| access.is_visible).ok_or_else(|| Code::NotFound.error(format!("Connector {name} not found")))
    }

    /// The connectors that the user may see.
    pub fn all(worker: &Worker, user: &User) -> Result<Vec<Access>, Error> {
        let metastore = worker.node.metastore();
        let all = metastore.connectors.values().map(|stored| Access::of(worker, user, stored.clone()));
        all.filter(|access| access.as_ref().map_or(true, |access| access.is_visible)).collect()
    }

    pub fn of(worker: &Worker, user: &User, stored: Stored) -> Result<Access, Error> {
        let is_author = user.name == stored.definition.author;
        let Some(name) = &user.name else { return Ok(Access { stored, is_visible: true, is_author, refusal: None }) };
        let (definition, used) = (&stored.definition, worker.tasks.used_topics(&stored));
        let main = if definition.is_sink() { Operation::Read } else { Operation::Write };
        let sets = [(Operation::Read, &definition.reads), (Operation::Write, &definition.writes), (main, &used)];
        let needs = Vec::from_iter(sets.iter().flat_map(|(operation, topics)| topics.iter().map(|topic| (*operation, &**topic))));
        let granted = operations(user, needs.iter().map(|(_, topic)| *topic).chain([&*worker.node.command_topic]))?;
        let may = |operation, topic: &str| granted.get(topic).is_some_and(|granted| granted.contains(&operation));
        let is_admin = ADMIN.into_iter().all(|operation| may(operation, &worker.node.command_topic));
        let is_known = needs.iter().any(|(operation, _)| *operation == main);
        let describes_all = needs.iter().all(|(_, topic)| may(Operation::Describe, topic));
        let has_share = is_admin || is_author || (is_known && describes_all);
        let is_visible = has_share || (describes_all && may(Operation::Describe, &worker.node.command_topic));
        let refusal = if has_share {
            let lacking = needs.iter().find(|(operation, topic)| !is_admin && !may(*operation, topic));
            lacking.map(|(operation, topic)| {
                format!("User {name} needs an ACL for {operation:?} on topic {topic}, which this connector uses.")
            })
        } else {
            Some("Another user has a connector of this name. Choose another name.".to_owned())
        };
        Ok(Access { stored, is_visible, is_author, refusal: refusal.map(|why| Code::TopicDenied.error(why)) })
    }

    /// The connector, if the user may see its settings and change it.
    pub fn full(&self) -> Result<Stored, Error> {
        self.refusal.clone().map_or_else(|| Ok(self.stored.clone()), Err)
    }

    /// An error may quote a setting or a record.
    pub fn shows_errors(&self) -> bool {
        self.is_author || self.refusal.is_none()
    }
}

/// What the user may do with each of these topics. They need not exist.
pub fn operations<'a>(user: &User, topics: impl Iterator<Item = &'a str>) -> Result<BTreeMap<String, Vec<Operation>>, Error> {
    let names = Vec::from_iter(std::collections::BTreeSet::from_iter(topics));
    Ok(user.topics(Some(&names))?.into_iter().map(|topic| (topic.name.to_string(), topic.operations)).collect())
}
