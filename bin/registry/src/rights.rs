//! [`Rights`]: the ACLs of the user who sends a request. A subject obeys the ACLs of its topic ([`Subject::topic`]).
//!
//! | request | the user needs |
//! |---|---|
//! | read a subject, or a schema that it has | READ |
//! | register a schema | WRITE, and READ or WRITE for the subjects that it refers to |
//! | look up or check a schema that the user sends | READ or WRITE |
//! | read a subject's level or mode | READ, WRITE or DESCRIBE_CONFIGS |
//! | delete a version or a subject | DELETE |
//! | change a subject's level or mode | ALTER_CONFIGS |
//! | change the level or mode of a context; create a context; set the mode IMPORT, and import | ALTER_CONFIGS on the cluster |
//!
//! The mode IMPORT needs the cluster, because the importer chooses ids, which all subjects share. Listings leave out the subjects
//! that the user may not read.

use crate::{Code, Error, Subject};

/// An operation of Kafka's ACLs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Right {
    /// READ.
    Read,
    /// WRITE.
    Write,
    /// DELETE.
    Delete,
    /// DESCRIBE_CONFIGS.
    DescribeConfigs,
    /// ALTER_CONFIGS.
    AlterConfigs,
}

/// The rights of one user.
pub trait Rights {
    /// The user, as ACLs name it.
    fn principal(&self) -> &str;
    /// Whether the user may do this with the topic. The topic need not exist.
    fn on_topic(&self, right: Right, topic: &str) -> bool;
    /// Whether the user may do this with the cluster.
    fn on_cluster(&self, right: Right) -> bool;
}

/// All rights, for tests and the simulator.
#[derive(Clone, Copy, Debug)]
pub struct Everything;

impl Right {
    /// Kafka's name of the operation.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Right::Read => "READ",
            Right::Write => "WRITE",
            Right::Delete => "DELETE",
            Right::DescribeConfigs => "DESCRIBE_CONFIGS",
            Right::AlterConfigs => "ALTER_CONFIGS",
        }
    }
}

impl dyn Rights + '_ {
    pub(crate) fn may_read(&self, subject: &Subject) -> bool {
        self.on_topic(Right::Read, subject.topic())
    }

    /// Refuses unless the user has one of these rights for the subject. The error names the first one.
    pub(crate) fn require(&self, rights: &[Right], subject: &Subject) -> Result<(), Error> {
        if rights.iter().any(|right| self.on_topic(*right, subject.topic())) {
            return Ok(());
        }
        let (user, right, topic) = (self.principal(), rights.first().map_or("", |right| right.name()), subject.topic());
        let message =
            format!("No ACL allows {user} the operation {right} on the topic {topic}, which the subject {subject} obeys.");
        Err(Error::new(Code::Forbidden, message))
    }

    /// Refuses unless the user may change the settings of the cluster.
    pub(crate) fn require_operator(&self) -> Result<(), Error> {
        if self.on_cluster(Right::AlterConfigs) {
            return Ok(());
        }
        Err(Error::new(
            Code::Forbidden,
            format!("No ACL allows {} the operation ALTER_CONFIGS on the cluster.", self.principal()),
        ))
    }
}

impl Rights for Everything {
    fn principal(&self) -> &str {
        "User:ANONYMOUS"
    }

    fn on_topic(&self, _: Right, _: &str) -> bool {
        true
    }

    fn on_cluster(&self, _: Right) -> bool {
        true
    }
}
