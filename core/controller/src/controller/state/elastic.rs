//! Holds the cluster metadata that lets brokers join and leave, and replicas move: each broker's roles and supported feature
//! level, reassigned replicas, and unregistered brokers. This metadata exists from level 1 of the feature `ottla.version` on.
//!
//! Invariants: while `ottla.version` is 0, the metadata has no broker roles, changed replica sets or unregistered brokers. From
//! level 1 on, the metadata log has a replica assignment, as a partition does. During a reassignment, a partition's `replicas`
//! lists the target replicas first, then those that are being removed.

use super::super::assignment::Assignment;
use super::super::bytes_io::{ByteReader, ByteWriter};
use super::super::profile::Profile;
use super::{Change, ClusterState, ConfigResource, PartitionState, TopicState, bytes};
use crate::config::{Values, cordon};
use crate::disk::FolderRules;
use crate::ids::{BrokerId, LogId};
use crate::limits::BROKERS_MAX;
use crate::sorted::{SortedMap, SortedSet};
use ottla_base::levels::SITES_LEVEL;
use ottla_base::members::Member;
use std::borrow::Cow;
use std::collections::VecDeque;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct Elastic {
    pub level: u16,
    pub profiles: SortedMap<BrokerId, Profile>,
    /// Of the logs whose members have ever changed.
    pub assignments: SortedMap<LogId, Assignment>,
    /// Unregistered brokers and their data folders, the oldest first.
    pub unregistered: VecDeque<(BrokerId, u128)>,
    pub balances_by_default: bool,
    pub pinned: SortedSet<LogId>,
}

impl Elastic {
    pub(super) fn write(&self, out: &mut ByteWriter) {
        let Elastic { level, profiles, assignments, unregistered, balances_by_default, pinned } = self;
        out.u16(*level);
        out.each(profiles.iter(), |out, (broker, profile)| {
            out.i32(broker.0);
            profile.write(out);
        });
        out.each(assignments.iter(), |out, (log_id, assignment)| assignment.write(*log_id, out));
        out.each(unregistered.iter(), |out, (broker, directory)| {
            out.i32(broker.0);
            out.u128(*directory);
        });
        if *balances_by_default || !pinned.is_empty() {
            out.bool(*balances_by_default);
            out.each(pinned.iter(), |out, log_id| out.u64(log_id.0));
        }
    }

    pub(super) fn read(input: &mut ByteReader<'_>) -> Option<Elastic> {
        let mut elastic = Elastic {
            level: input.u16()?,
            profiles: input.list(8, |input| Some((BrokerId(input.i32()?), Profile::read(input)?)))?.into_iter().collect(),
            assignments: input.list(12, Assignment::read)?.into_iter().collect(),
            unregistered: input.list(20, |input| Some((BrokerId(input.i32()?), input.u128()?)))?.into(),
            ..Elastic::default()
        };
        if input.end().is_none() {
            elastic.balances_by_default = input.bool()?;
            elastic.pinned = input.list(8, |input| input.u64().map(LogId))?.into_iter().collect();
        }
        Some(elastic)
    }
}

impl ClusterState {
    /// The finalized level.
    #[must_use]
    pub fn level(&self) -> u16 {
        self.elastic.level
    }

    /// The profile of a process. There are none at level 0.
    #[must_use]
    pub fn profile(&self, broker: BrokerId) -> Option<&Profile> {
        self.elastic.profiles.get(&broker)
    }

    /// All profiles.
    pub fn profiles(&self) -> impl Iterator<Item = (BrokerId, &Profile)> {
        self.elastic.profiles.iter().map(|(broker, profile)| (*broker, profile))
    }

    /// False for a process that is only a controller.
    #[must_use]
    pub fn is_broker(&self, broker: BrokerId) -> bool {
        self.profile(broker).is_none_or(|profile| profile.is_broker)
    }

    /// Whether a process is registered and not fenced.
    #[must_use]
    pub fn is_live(&self, broker: BrokerId) -> bool {
        self.broker(broker).is_some_and(|known| !known.is_fenced)
    }

    /// Whether a broker may get new replicas. An operator ends that with `cordoned.log.dirs` (KIP-1066).
    #[must_use]
    pub fn takes_replicas(&self, broker: BrokerId) -> bool {
        // Only the broker knows its folders, so a list of paths counts with its next heartbeat.
        self.profile(broker).is_none_or(|profile| profile.is_broker && !profile.is_cordoned)
            && !self.folder_rules(broker).is_cordoned("*")
    }

    /// The settings of a broker that concern its data folders.
    #[must_use]
    pub fn folder_rules(&self, broker: BrokerId) -> FolderRules {
        self.folder_rules_with(broker, &Values::new())
    }

    /// The same for a broker with this configuration file. A value that a client has set replaces the file's.
    #[doc(hidden)]
    pub fn folder_rules_with(&self, broker: BrokerId, file: &Values) -> FolderRules {
        let listed = self.configs(&ConfigResource::Broker(broker)).get(cordon::SETTING).or_else(|| file.get(cordon::SETTING));
        let paths = listed.into_iter().flat_map(|list| cordon::paths(list));
        FolderRules {
            cordoned: paths.map(str::to_owned).collect(),
            move_bytes_per_second: self.rate(broker, "replica.alter.log.dirs.io.max.bytes.per.second"),
        }
    }

    /// The bytes per second of a throttle, if it is set for this broker or for all.
    #[must_use]
    pub fn rate(&self, broker: BrokerId, setting: &str) -> Option<u64> {
        let of = |resource| self.configs(&resource).get(setting);
        of(ConfigResource::Broker(broker)).or_else(|| of(ConfigResource::AllBrokers))?.trim().parse().ok()
    }

    /// Whether the operator has unregistered the broker with this data folder.
    #[must_use]
    pub fn is_unregistered(&self, broker: BrokerId, directory: u128) -> bool {
        self.elastic.unregistered.contains(&(broker, directory))
    }

    /// The brokers that were unregistered and have not come back with another data folder.
    pub fn gone_brokers(&self) -> impl Iterator<Item = BrokerId> {
        self.elastic.unregistered.iter().map(|(broker, _)| *broker).filter(|broker| self.profile(*broker).is_none())
    }

    /// The topic of a log, the number of its partition, and the partition.
    #[must_use]
    pub fn place_of(&self, log_id: LogId) -> Option<(&TopicState, i32, &PartitionState)> {
        let (id, number) = self.partition_of(log_id)?;
        let topic = self.topic_by_id(id)?;
        Some((topic, number, topic.partition(number)?))
    }

    /// The assignment of a log. `None` if it does not exist, and for the controller's log at level 0.
    #[must_use]
    pub fn assignment(&self, log_id: LogId) -> Option<Cow<'_, Assignment>> {
        if let Some(assignment) = self.changed_assignment(log_id) {
            return Some(Cow::Borrowed(assignment));
        }
        let mut first = Assignment::first(&self.place_of(log_id)?.2.replicas);
        for member in &mut first.members.list {
            // An older partition had its replica in a data folder that the broker lost.
            if self.broker(member.broker).is_some_and(|broker| log_id >= broker.logs_from) {
                member.folder = self.folder_of(member.broker);
            }
        }
        Some(Cow::Owned(first))
    }

    /// The assignment of a log whose members have changed since its creation.
    #[must_use]
    pub fn changed_assignment(&self, log_id: LogId) -> Option<&Assignment> {
        self.elastic.assignments.get(&log_id)
    }

    /// The assignments of all partitions whose members have changed since their creation.
    pub fn changed_assignments(&self) -> impl Iterator<Item = (LogId, &Assignment)> {
        self.elastic.assignments.range(LogId(LogId::CONTROLLER.0 + 1)..).map(|(log_id, assignment)| (*log_id, assignment))
    }

    /// A copy of a log's assignment with the next epoch, for the leader to change.
    pub(in crate::controller) fn next_assignment(&self, log_id: LogId) -> Option<Assignment> {
        let mut next = self.assignment(log_id)?.into_owned();
        next.members.epoch += 1;
        Some(next)
    }

    /// The id of a broker's data folder.
    pub(in crate::controller) fn folder_of(&self, broker: BrokerId) -> u64 {
        self.broker(broker).and_then(|known| u64::try_from(known.registration.directory).ok()).unwrap_or(Member::NO_FOLDER)
    }

    /// How many partitions have a replica on a broker.
    #[doc(hidden)]
    pub fn replicas_on(&self, broker: BrokerId) -> usize {
        self.topics().flat_map(|topic| &topic.partitions).filter(|partition| partition.replicas.contains(&broker)).count()
    }

    /// Whether the cluster began with a release whose balancer is on by default.
    #[must_use]
    pub fn balances_by_default(&self) -> bool {
        self.elastic.balances_by_default
    }

    /// Whether a person has chosen the replicas of a log.
    #[must_use]
    pub fn is_pinned(&self, log_id: LogId) -> bool {
        self.elastic.pinned.contains(&log_id)
    }

    pub(super) fn pin(&mut self, logs: &[LogId]) -> Change {
        let before = self.elastic.pinned.len();
        if self.level() >= SITES_LEVEL {
            self.elastic.pinned.extend(logs.iter().copied().filter(|log_id| self.logs.contains_key(log_id)));
        }
        if self.elastic.pinned.len() > before { Change::Quiet } else { Change::Ignored }
    }

    pub(super) fn finalize(&mut self, level: u16, voters: &[BrokerId]) -> Change {
        let first = Assignment::first(voters);
        if level <= self.level() || !first.is_valid() {
            return Change::Ignored;
        }
        self.elastic.level = level;
        self.elastic.balances_by_default |= level >= SITES_LEVEL && self.brokers.is_empty();
        self.elastic.assignments.entry(LogId::CONTROLLER).or_insert(first);
        Change::Finalized
    }

    pub(super) fn set_profile(&mut self, broker: BrokerId, profile: &Profile) -> Change {
        let is_full = self.elastic.profiles.len() >= BROKERS_MAX && self.profile(broker).is_none();
        if self.level() == 0 || is_full || !(0..i32::MAX).contains(&broker.0) {
            return Change::Ignored;
        }
        self.elastic.profiles.insert(broker, profile.clone());
        Change::Profiles
    }

    /// Takes all assignments or none. Each must have the next epoch of its log, and the logs must ascend.
    pub(super) fn assign(&mut self, assignments: &[(LogId, Assignment)]) -> Change {
        let is_next = |(log_id, next): &(LogId, Assignment)| {
            next.is_valid()
                && self.assignment(*log_id).is_some_and(|now| now.members.epoch + 1 == next.members.epoch)
                && (*log_id == LogId::CONTROLLER || next.members.brokers().all(|broker| self.brokers.contains_key(&broker)))
        };
        let is_list = !assignments.is_empty() && assignments.is_sorted_by(|one, next| one.0 < next.0);
        if self.level() == 0 || !is_list || !assignments.iter().all(is_next) {
            return Change::Ignored;
        }
        for (log_id, next) in assignments {
            let before = self.elastic.assignments.insert(*log_id, next.clone());
            let Some((id, number)) = self.partition_of(*log_id) else { continue };
            let topic = self.topics.get_mut(&self.names[&id]).expect("names and topics hold the same topics");
            let partition = &mut topic.partitions[usize::try_from(number).expect("there is such a partition")];
            self.bytes -=
                bytes::of_partitions(core::slice::from_ref(partition)) + before.as_ref().map_or(0, bytes::of_assignment);
            partition.replicas = next.target.iter().copied().chain(next.removing()).collect();
            self.bytes += bytes::of_partitions(core::slice::from_ref(partition)) + bytes::of_assignment(next);
        }
        Change::Assigned(assignments.iter().map(|(log_id, _)| *log_id).collect())
    }

    pub(super) fn unregister(&mut self, broker: BrokerId) -> Change {
        let is_member = self.changed_assignment(LogId::CONTROLLER).is_none_or(|quorum| quorum.members.get(broker).is_some());
        if is_member || self.replicas_on(broker) > 0 {
            return Change::Ignored;
        }
        let Some(known) = self.brokers.remove(&broker) else { return Change::Ignored };
        self.elastic.profiles.remove(&broker);
        self.set_configs(&ConfigResource::Broker(broker), SortedMap::new());
        self.elastic.unregistered.push_back((broker, known.registration.directory));
        if self.elastic.unregistered.len() > BROKERS_MAX {
            self.elastic.unregistered.pop_front();
        }
        Change::Profiles
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::controller::Command;
    use crate::controller::testing::state_of;

    #[test]
    fn a_full_cluster_takes_no_further_broker() {
        let mut state = state_of(&[Command::Finalize { level: 1, voters: vec![BrokerId(0)] }]);
        let taken = (0..2_000).filter(|id| state.set_profile(BrokerId(*id), &Profile::default()) != Change::Ignored);
        assert_eq!(taken.count(), BROKERS_MAX);
        assert_eq!(state.set_profile(BrokerId(0), &Profile::default()), Change::Profiles, "a known broker may change");
        assert_eq!(ClusterState::decode(&state.encode()), Some(state));
    }
}
