//! Compares the remote store with the remote segments that the partitions have committed.
//!
//! - `remote-lost`: the store has every object of a committed segment, until a later entry drops the segment.
//! - `local-early`: a replica deletes only records that are in a committed remote segment, or that are deleted altogether.
//! - `local-unshared`: a partition with several replicas deletes no segment whose objects only one broker's store has.
//! - `remote-foreign`: a broker names nothing outside the folder of its cluster, where backups lie.
//! - After the faults, the store comes to have no other objects.
//!
//! The clients' checks judge the records that come back from the store.

use super::apart::Apart;
use super::breach::{Breach, breach};
use crate::store::{SimStore, is_within};
use crate::views::LogSeen;
use ottla_core::Broker;
use ottla_core::ids::{Index, LogId, Offset};
use ottla_core::log::RemoteLog;
use ottla_core::remote::{cluster_folder, partition_folder, segment_folders};
use ottla_core::sorted::{SortedMap, SortedSet};

/// The newest committed state of each tiered partition.
#[derive(Debug, Default)]
pub(crate) struct Tiers {
    /// The topics with tiered storage, except those that may lose their only replica.
    pub(crate) topics: SortedSet<String>,
    pub(crate) apart: Apart,
    logs: SortedMap<LogId, Option<Tier>>,
    /// The revisions of the cluster's topics whose deletions `logs` has.
    revisions: SortedSet<(LogId, usize)>,
}

#[derive(Debug)]
struct Tier {
    folder: String,
    commit: Index,
    list: Option<RemoteLog>,
    /// The folders of the list's segments, by their whole names.
    segments: Vec<String>,
    /// The greatest start of a local log.
    local_start: Offset,
    /// Whether the partition has ever had only one replica.
    was_alone: bool,
    is_deleted: bool,
}

impl Tiers {
    /// Takes a replica's state after a round. Returns the number of new remote segments.
    pub(crate) fn look(&mut self, broker: &Broker, view: &LogSeen, store: &SimStore) -> Result<u64, Breach> {
        self.learn(broker, view.log_id);
        let Some(tier) = self.logs.get_mut(&view.log_id).and_then(Option::as_mut).filter(|tier| !tier.is_deleted) else {
            return Ok(0);
        };
        tier.was_alone |= broker.members(view.log_id).is_some_and(|members| members.list.len() == 1);
        let mut added = 0;
        if view.commit > tier.commit {
            tier.commit = view.commit;
            let list = broker.producers(view.log_id).map(|producers| producers.remote());
            if list != tier.list.as_ref() {
                let segments = list.into_iter().flat_map(segment_folders).map(|name| format!("{}/{name}", tier.folder)).collect();
                let before = std::mem::replace(&mut tier.segments, segments);
                added = tier.segments.iter().filter(|name| !before.contains(name)).count() as u64;
                tier.list = list.cloned();
                tier.check_objects(store)?;
            }
        }
        tier.check_shared(view.log_start, &self.apart)?;
        let end = tier.list.as_ref().map_or(Offset(0), RemoteLog::end);
        if view.log_start <= end {
            return Ok(added);
        }
        let (folder, start) = (&tier.folder, view.log_start);
        let what = format!(
            "A replica deletes only uploaded records, but one of {folder} starts at {start}, and the uploads end at {end}."
        );
        breach("local-early", what)
    }

    fn learn(&mut self, broker: &Broker, log_id: LogId) {
        if !self.logs.contains_key(&log_id) && broker.cluster().partition_of(log_id).is_some() {
            let (topic, number) = broker.partition_name(log_id);
            let folder = partition_folder(broker.cluster().birth(), &format!("{topic}-{number}"), log_id);
            let tier = Tier {
                folder,
                commit: Index(0),
                list: None,
                segments: Vec::new(),
                local_start: Offset(0),
                was_alone: false,
                is_deleted: false,
            };
            self.logs.insert(log_id, self.topics.contains(&topic).then_some(tier));
            self.revisions = SortedSet::new();
        }
    }

    /// Stops to judge a log that has lost committed entries with its disk.
    pub(crate) fn write_off(&mut self, log_id: LogId) {
        self.logs.insert(log_id, None);
    }

    /// Learns which topics a broker knows as deleted.
    pub(crate) fn note_deletions(&mut self, broker: &Broker) {
        if !self.revisions.insert(broker.cluster().topics_revision()) {
            return;
        }
        for (log_id, tier) in self.logs.range_mut(..broker.cluster().next_log()) {
            tier.iter_mut().for_each(|tier| tier.is_deleted |= broker.cluster().partition_of(*log_id).is_none());
        }
    }

    pub(crate) fn check_name(broker: &Broker, name: &str) -> Result<(), Breach> {
        if is_within(name, &cluster_folder(broker.cluster().birth())) {
            return Ok(());
        }
        breach("remote-foreign", format!("A broker keeps to the folder of its cluster, but one names {name}."))
    }

    /// The store deletes a folder.
    pub(crate) fn check_deletion(&self, folder: &str) -> Result<(), Breach> {
        let mut needed = self.logs.values().flatten().filter(|tier| !tier.is_deleted).flat_map(|tier| &tier.segments);
        needed.find(|segment| is_within(segment, folder)).map_or(Ok(()), |segment| {
            breach("remote-lost", format!("The store keeps each committed segment, but a broker deletes {segment}."))
        })
    }

    /// The first offset that the store has of a log.
    pub(super) fn first_offset(&self, log_id: LogId) -> Option<Offset> {
        self.logs.get(&log_id)?.as_ref()?.list.as_ref()?.first_offset()
    }

    /// Describes an object that no partition needs.
    pub(crate) fn garbage(&self, store: &SimStore) -> Option<String> {
        self.logs.values().flatten().find_map(|tier| {
            let mut found = store.children(&tier.folder).into_iter().map(|name| format!("{}/{name}", tier.folder));
            found.find(|name| tier.is_deleted || !tier.segments.contains(name)).map(|name| format!("the store still has {name}"))
        })
    }
}

impl Tier {
    /// A replica's log begins at `start`.
    fn check_shared(&mut self, start: Offset, apart: &Apart) -> Result<(), Breach> {
        let Some(list) = self.list.as_ref().filter(|_| start > self.local_start && !self.was_alone) else { return Ok(()) };
        let gone = std::mem::replace(&mut self.local_start, start).max(list.start)..start;
        let segments = list.segments.iter().zip(&self.segments);
        let mut left = segments.filter(|(segment, _)| segment.id.base.max(gone.start) < segment.end.min(gone.end));
        left.find_map(|(_, folder)| apart.private_object(folder)).map_or(Ok(()), |name| {
            let what = format!(
                "Replicas delete only what a shared store has, but one starts at {start}, and only one broker has {name}."
            );
            breach("local-unshared", what)
        })
    }

    /// The names of the objects must cover all remote offsets, and each segment must have its index.
    fn check_objects(&self, store: &SimStore) -> Result<(), Breach> {
        let Some((mut next, end)) = self.list.as_ref().and_then(|list| Some((list.first_offset()?.0, list.end().0))) else {
            return Ok(());
        };
        let lacks = |what: String| breach("remote-lost", format!("The store has each committed segment, but it lacks {what}."));
        for segment in &self.segments {
            let names = store.children(segment);
            if !names.contains("index") {
                return lacks(format!("{segment}/index"));
            }
            for name in names {
                let mut offsets = name.split('-').map_while(|part| part.parse::<i64>().ok());
                next =
                    offsets.next().zip(offsets.next()).filter(|(base, _)| *base <= next).map_or(next, |(_, end)| end.max(next));
            }
        }
        if next < end { lacks(format!("offset {next} of {}", self.folder)) } else { Ok(()) }
    }
}
