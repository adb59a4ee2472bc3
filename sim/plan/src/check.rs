//! Finds contradictions in a plan (the text file that describes a test run), such as a fault of a broker that the cluster does
//! not have.
//!
//! This module does not know which faults the simulator or a real cluster can inject, or which faults brokers survive. The
//! program that runs the test checks that.

use crate::check_clients::{check_client, check_operation};
use crate::statement::{Argument, Statement};
use crate::{Error, FaultKind, Field, Plan, Setting, Step, Topic, time};

/// A topic has at most so many partitions.
const PARTITIONS_MAX: u64 = 10_000;
/// Pairs of settings in which the first must not be greater than the second.
const ORDERED: [(Setting, Setting); 4] = [
    (Setting::RestartMin, Setting::RestartMax),
    (Setting::NetDelayMin, Setting::NetDelayMax),
    (Setting::DiskWriteMin, Setting::DiskWriteMax),
    (Setting::DiskSyncMin, Setting::DiskSyncMax),
];

/// A line of a plan, by its place in its list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Part {
    Setting(Setting),
    Topic(usize),
    Client(usize),
    Fault(usize),
    Operation(usize),
}

impl Plan {
    /// Checks a plan that code has built or changed. [`Plan::parse`] does it for text.
    ///
    /// # Errors
    /// The first line that contradicts another one.
    pub fn check(&self) -> Result<(), Error> {
        self.check_parts().map_err(|(part, message)| {
            let line = match part {
                Part::Setting(setting) => format!("set {} {}", setting.row().name, setting.write(self.get(setting))),
                Part::Topic(n) => self.topics[n].write(),
                Part::Client(n) => self.clients[n].write(self.first_id()),
                Part::Fault(n) => self.faults[n].write(self.first_id()),
                Part::Operation(n) => self.operations[n].write(self.first_id()),
            };
            Error::of_plan(format!("`{line}`: {message}"))
        })
    }

    pub(crate) fn check_parts(&self) -> Result<(), (Part, String)> {
        self.check_settings().map_err(|(setting, why)| (Part::Setting(setting), why))?;
        for (n, topic) in self.topics.iter().enumerate() {
            self.check_topic(topic, &self.topics[..n]).map_err(|why| (Part::Topic(n), why))?;
        }
        for (n, client) in self.clients.iter().enumerate() {
            if self.clients[..n].iter().any(|other| other.id == client.id) {
                return Err((Part::Client(n), format!("The plan has client {} twice.", client.id)));
            }
            self.check_line(0, client.kind.clone().arguments())
                .and_then(|()| check_client(&client.kind, &self.clients[..n]))
                .map_err(|why| (Part::Client(n), why))?;
        }
        for (n, fault) in self.faults.iter().enumerate() {
            self.check_line(fault.at, fault.kind.clone().arguments()).map_err(|why| (Part::Fault(n), why))?;
            if matches!(&fault.kind, FaultKind::Aim { before, .. } if !before.iter().any(Step::is_output)) {
                return Err((Part::Fault(n), "`before` must name an output of the broker. A start or an fsync is none.".into()));
            }
        }
        for (n, operation) in self.operations.iter().enumerate() {
            check_operation(operation, &self.clients)
                .and_then(|()| self.check_line(operation.at, operation.kind.clone().arguments()))
                .map_err(|why| (Part::Operation(n), why))?;
        }
        Ok(())
    }

    fn check_settings(&self) -> Result<(), (Setting, String)> {
        for (&setting, value) in &self.settings {
            let row = setting.row();
            if !(row.low..=row.high).contains(value) {
                return Err((
                    setting,
                    format!("{} goes from {} to {}.", row.name, setting.write(row.low), setting.write(row.high)),
                ));
            }
        }
        let disorder = |low: Setting, high: Setting, relation: &str| {
            let show = |setting: Setting| format!("{} ({})", setting.row().name, setting.write(self.get(setting)));
            Err((
                if self.settings.contains_key(&low) { low } else { high },
                format!("{} must be {relation} {}.", show(low), show(high)),
            ))
        };
        if let Some((low, high)) = ORDERED.into_iter().find(|(low, high)| self.get(*low) > self.get(*high)) {
            return disorder(low, high, "at most");
        }
        if self.get(Setting::RaftHeartbeatTicks) >= self.get(Setting::RaftElectionTicks) {
            return disorder(Setting::RaftHeartbeatTicks, Setting::RaftElectionTicks, "less than");
        }
        Ok(())
    }

    fn check_topic(&self, topic: &Topic, earlier: &[Topic]) -> Result<(), String> {
        let Topic { name, partitions, replicas, .. } = topic;
        let is_legal = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if name.is_empty() || name.len() > 249 || !name.chars().all(is_legal) || name == "." || name == ".." {
            Err(format!("`{name}` is no name of a topic. Use up to 249 letters, digits, `.`, `_` and `-`."))
        } else if earlier.iter().any(|other| other.name == *name) {
            Err(format!("The plan has the topic `{name}` twice."))
        } else if !(1..=PARTITIONS_MAX).contains(partitions) {
            Err(format!("A topic has 1 to {PARTITIONS_MAX} partitions."))
        } else if !(1..=self.get(Setting::Brokers)).contains(replicas) {
            Err(format!("The topic has {replicas} replicas, but the plan has {} brokers.", self.brokers()))
        } else {
            Ok(())
        }
    }

    fn check_line(&self, at: u64, mut arguments: Vec<Argument<'_>>) -> Result<(), String> {
        if at > self.heal_at {
            return Err(format!("The line comes after `heal {}`. Move one of both.", time::write(self.heal_at)));
        }
        let (first_id, mut topic) = (self.first_id(), None);
        for Argument { key, field, .. } in &mut arguments {
            let nodes = field.brokers();
            for (n, node) in nodes.iter().enumerate() {
                let (id, last_id) = (node + first_id, first_id + self.brokers() - 1);
                if id > last_id {
                    return Err(format!("The plan has no broker {id}. Its brokers have the ids {first_id} to {last_id}."));
                }
                if nodes[..n].contains(node) {
                    return Err(format!("`{key}` has broker {id} twice."));
                }
            }
            for name in field.topics() {
                let found = self.topics.iter().find(|topic| topic.name == *name);
                topic = Some(found.ok_or_else(|| format!("The plan has no topic `{name}`. Add a line `topic {name} …`."))?);
            }
            if let (Field::Partition(partition), Some(topic)) = (&field, topic)
                && u64::try_from(**partition).is_ok_and(|partition| partition >= topic.partitions)
            {
                return Err(format!("The topic `{}` has the partitions 0 to {}.", topic.name, topic.partitions - 1));
            }
        }
        Ok(())
    }
}
