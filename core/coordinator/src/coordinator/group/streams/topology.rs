//! [`Topology`]: the subtopologies of a Streams application, each with the topics that it reads and writes.
//!
//! This file does not know which topics exist. It checks a client's topology, and takes a stored one as it is.

use super::record::StreamsGroupTopologyValue;
use crate::controller::{TOPIC_NAME_BYTES_MAX, check_topic_name, is_internal_topic};
use crate::coordinator::group::consumer::refusal::Refusal;
use crate::limits::{TOPOLOGY_BYTES_MAX, TOPOLOGY_TOPICS_MAX};
pub use crate::protocol::messages::stored::streams_group_topology_value::Subtopologies as Subtopology;
use crate::protocol::messages::streams_group_heartbeat::request;
use crate::protocol::{Bytes, ErrorCode, Format, Reader, Text, Writer};
use crate::sorted::{SortedMap, SortedSet};

/// A topology.
#[derive(Debug, PartialEq)]
pub struct Topology {
    /// Its record. The subtopologies are in the order of their numbers.
    pub value: StreamsGroupTopologyValue,
    /// The place of the subtopology that reads a topic.
    readers: SortedMap<Text, usize>,
}

impl Topology {
    /// A stored topology.
    pub fn of_record(mut value: StreamsGroupTopologyValue) -> Topology {
        value.subtopologies.sort_by(|a, b| numeric(&a.subtopology_id).cmp(&numeric(&b.subtopology_id)));
        let readers =
            value.subtopologies.iter().enumerate().flat_map(|(at, one)| inputs(one).map(move |name| (name.clone(), at)));
        Topology { readers: readers.collect(), value }
    }

    /// The topology of a member that joins.
    pub fn of_request(sent: &request::Topology) -> Result<Topology, Refusal> {
        let invalid = |message: String| Refusal::new(ErrorCode::StreamsInvalidTopology, message);
        // The request and the record have the same layout.
        let bytes = Writer::versioned(0, |writer| {
            writer.set_format(Format::Compact);
            sent.encode(writer, 0);
        });
        if bytes.len() > TOPOLOGY_BYTES_MAX {
            return Err(invalid(format!("The topology has {} bytes, and may have {TOPOLOGY_BYTES_MAX}.", bytes.len())));
        }
        let value = Reader::versioned(Bytes::copy_from_slice(&bytes))
            .and_then(|(version, mut reader)| StreamsGroupTopologyValue::decode(&mut reader, version));
        let topology = Topology::of_record(value.map_err(|error| invalid(format!("The topology can't be stored: {error}.")))?);
        topology.check().map_err(invalid)?;
        Ok(topology)
    }

    fn check(&self) -> Result<(), String> {
        let all = self.subtopologies();
        if self.epoch() < 0 {
            return Err("The epoch of the topology can't be negative.".to_owned());
        }
        if all.iter().flat_map(topics).count() > TOPOLOGY_TOPICS_MAX {
            return Err(format!("The topology names more than {TOPOLOGY_TOPICS_MAX} topics."));
        }
        all.iter().try_for_each(check_subtopology)?;
        if let Some(id) = repeated(all.iter().map(|one| &one.subtopology_id)) {
            return Err(format!("Two subtopologies have the id {id}."));
        }
        if let Some(name) = repeated(all.iter().flat_map(inputs)) {
            return Err(format!("The topology reads the topic {name} twice."));
        }
        let sizes = self.repartition_sizes(|_| 1);
        match all.iter().flat_map(|one| &one.repartition_source_topics).find(|topic| !sizes.contains_key(&topic.name)) {
            Some(topic) => Err(format!("No records of a source topic reach the repartition topic {}.", topic.name)),
            None => Ok(()),
        }
    }

    /// The version of the application's topology.
    pub fn epoch(&self) -> i32 {
        self.value.epoch
    }

    /// All subtopologies.
    pub fn subtopologies(&self) -> &[Subtopology] {
        &self.value.subtopologies
    }

    /// The subtopology with this id.
    pub fn subtopology(&self, id: &str) -> Option<&Subtopology> {
        let all = self.subtopologies();
        all.get(all.binary_search_by(|one| numeric(&one.subtopology_id).cmp(&numeric(id))).ok()?)
    }

    /// The subtopology that reads a topic.
    pub fn reader(&self, topic: &str) -> Option<&Subtopology> {
        self.subtopologies().get(*self.readers.get(topic)?)
    }

    /// The topics that must exist before the application runs.
    pub fn required_topics(&self) -> SortedSet<&Text> {
        self.readers.keys().chain(self.subtopologies().iter().flat_map(changelogs)).collect()
    }

    /// The partitions of each repartition topic: its fixed number, or that of the largest known input of its first writer.
    ///
    /// Foreign-key joins make loops, so the order matters. Kafka visits the subtopologies in rounds. This function has the same
    /// order, but visits only those with a known input, and each once.
    pub fn repartition_sizes(&self, source_size: impl Fn(&Text) -> i32) -> SortedMap<Text, i32> {
        let all = self.subtopologies();
        let fixed = all.iter().flat_map(|one| &one.repartition_source_topics).filter(|topic| topic.partitions > 0);
        let mut sizes: SortedMap<Text, i32> = fixed.map(|topic| (topic.name.clone(), topic.partitions)).collect();
        let (mut due, mut done, mut last) = ((0..all.len()).collect::<SortedSet<_>>(), vec![false; all.len()], 0);
        while let Some(at) = due.range(last..).next().or(due.first()).copied() {
            due.remove(&at);
            last = at;
            let known = all[at].repartition_source_topics.iter().filter_map(|topic| sizes.get(&topic.name).copied());
            let Some(size) = known.chain(all[at].source_topics.iter().map(&source_size)).max() else { continue };
            done[at] = true;
            for sink in &all[at].repartition_sink_topics {
                sizes.entry(sink.clone()).or_insert(size);
                due.extend(self.readers.get(sink).filter(|reader| !done[**reader]));
            }
        }
        sizes
    }
}

/// The topics that a subtopology reads.
pub fn inputs(one: &Subtopology) -> impl Iterator<Item = &Text> {
    one.source_topics.iter().chain(one.repartition_source_topics.iter().map(|topic| &topic.name))
}

fn changelogs(one: &Subtopology) -> impl Iterator<Item = &Text> {
    one.state_changelog_topics.iter().map(|topic| &topic.name)
}

fn topics(one: &Subtopology) -> impl Iterator<Item = &Text> {
    inputs(one).chain(changelogs(one)).chain(&one.repartition_sink_topics)
}

/// The items at these places. It skips places that the list does not have.
pub fn picked<'a, T>(items: &'a [T], places: &[i16]) -> impl Iterator<Item = &'a T> {
    places.iter().filter_map(|at| items.get(usize::try_from(*at).ok()?))
}

/// Sorts `2` before `10`.
fn numeric(id: &str) -> (usize, &str) {
    (id.len(), id)
}

fn repeated<'a>(mut names: impl Iterator<Item = &'a Text>) -> Option<&'a Text> {
    let mut seen = SortedSet::new();
    names.find(|name| !seen.insert(*name))
}

fn check_subtopology(one: &Subtopology) -> Result<(), String> {
    let id = &one.subtopology_id;
    if id.len() > TOPIC_NAME_BYTES_MAX {
        return Err(format!("The id of a subtopology may have {TOPIC_NAME_BYTES_MAX} bytes."));
    }
    topics(one).try_for_each(|name| check_topic_name(name))?;
    if let Some(name) = topics(one).find(|name| is_internal_topic(name)) {
        return Err(format!("A topology can't use the broker's own topic {name}."));
    }
    if inputs(one).next().is_none() {
        return Err(format!("Subtopology {id} reads no topic."));
    }
    if let Some(topic) = one.state_changelog_topics.iter().find(|topic| topic.partitions != 0) {
        return Err(format!("The changelog topic {} gets a partition for each task, so it can't set their number.", topic.name));
    }
    if let Some(topic) = one.repartition_source_topics.iter().find(|topic| topic.partitions < 0) {
        return Err(format!("The repartition topic {} can't have {} partitions.", topic.name, topic.partitions));
    }
    for group in &one.copartition_groups {
        let (sources, repartitioned) = (&group.source_topics, &group.repartition_source_topics);
        let found = picked(&one.source_topics, sources).count() + picked(&one.repartition_source_topics, repartitioned).count();
        if found < sources.len() + repartitioned.len() {
            return Err(format!("A copartition group refers to a topic that subtopology {id} does not read."));
        }
    }
    Ok(())
}
