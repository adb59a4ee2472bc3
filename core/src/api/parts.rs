//! Divides a request among the shards that have its partitions, and joins their answers.
//!
//! Each shard gets only its own batches of a Produce request. Other requests are rare, so each shard gets a whole copy. It answers
//! for the partitions of the others as for those of another broker, and their owners' answers replace these errors.

use super::damage::DamageOrder;
use super::import::ImportRequest;
use super::produce::{self, topic_key};
use super::{Ask, AtOnce, ReplyTo, TopicKey, View};
use crate::controller::{ClusterState, TopicState};
use crate::ids::LogId;
use crate::output::Outputs;
use crate::protocol::messages::{self, produce::ProduceRequest, produce::ProduceResponse, produce::request::TopicData};
use crate::protocol::{ErrorCode, Text, Uuid};
use crate::sorted::SortedMap;

type Owner<'a> = &'a dyn Fn(LogId) -> u8;

fn owner_in(topic: Option<&TopicState>, partition: i32, owner: Owner<'_>) -> u8 {
    topic.and_then(|topic| topic.partition(partition)).map_or(0, |found| owner(found.log_id))
}

fn produced_topic<'a>(cluster: &'a ClusterState, version: i16, topic: &TopicData) -> Option<&'a TopicState> {
    match topic_key(&topic.name, topic.topic_id, version) {
        TopicKey::Name(name) => cluster.topic(name),
        TopicKey::Id(id) => cluster.topic_by_id(id),
    }
}

/// One bit for each shard that has to see the request. No bit means shard 0.
pub(crate) fn shards_of(cluster: &ClusterState, owner: Owner<'_>, version: i16, ask: &Ask) -> u32 {
    let mut bits = 0;
    let mut add = |topic: Option<&TopicState>, partitions: &mut dyn Iterator<Item = i32>| {
        partitions.for_each(|partition| bits |= 1 << owner_in(topic, partition, owner));
    };
    macro_rules! add_all {
        ($topics:expr, $name:ident, $partitions:ident, $number:expr) => {
            $topics.for_each(|topic| add(cluster.topic(&topic.$name), &mut topic.$partitions.iter().map($number)))
        };
    }
    let mut add_batches = |request: &ProduceRequest| {
        for topic in &request.topic_data {
            add(produced_topic(cluster, version, topic), &mut topic.partition_data.iter().map(|it| it.index));
        }
    };
    if let Ask::Produce { request, batches } = ask {
        // Shard 0 refuses these as a whole.
        let headers =
            batches.iter().flatten().map(|batch| &batch.header).filter(|it| it.is_transactional() && it.producer_id >= 0);
        let mut producers = headers.map(|it| (it.producer_id, it.producer_epoch));
        let is_mixed = producers.next().is_some_and(|first| producers.any(|other| other != first));
        if !is_mixed && !produce::lacks_transactional_id(request, batches) {
            add_batches(request);
        }
    } else if let Ask::Import(import) = ask {
        add_batches(&import.request);
    } else if let Ask::ListOffsets(request) = ask {
        add_all!(request.topics.iter(), name, partitions, |it| it.partition_index);
    } else if let Ask::DeleteRecords(request) = ask {
        add_all!(request.topics.iter(), name, partitions, |it| it.partition_index);
    } else if let Ask::WriteTxnMarkers(request) = ask {
        add_all!(request.markers.iter().flat_map(|marker| &marker.topics), name, partition_indexes, |it| *it);
    } else if let Ask::AlterReplicaLogDirs(request) = ask {
        add_all!(request.dirs.iter().flat_map(|dir| &dir.topics), name, partitions, |it| *it);
    } else if let Ask::AtOnce(AtOnce::OffsetForLeaderEpoch(request)) = ask {
        add_all!(request.topics.iter(), topic, partitions, |it| it.partition);
    } else if let Ask::AtOnce(AtOnce::DescribeProducers(request)) = ask {
        add_all!(request.topics.iter(), name, partition_indexes, |it| *it);
    } else if matches!(ask, Ask::AtOnce(AtOnce::DescribeLogDirs(_)))
        || matches!(ask, Ask::AtOnce(AtOnce::DescribeConfigs(request)) if DamageOrder::of(request).is_some())
    {
        return u32::MAX;
    }
    bits
}

/// The parts for the shards that [`shards_of`] has named. Takes the batches out of `ask`.
pub(crate) fn divide(
    cluster: &ClusterState,
    owner: Owner<'_>,
    version: i16,
    ask: &mut Ask,
    bits: u32,
) -> (Vec<(u8, Ask)>, ProduceOrder) {
    if let Ask::Produce { request, batches } = ask {
        let order = ProduceOrder::of(request, request.acks == 0);
        let parts = divide_batches(cluster, owner, version, request, core::mem::take(batches), bits);
        return (parts.map(|(shard, (request, batches))| (shard, Ask::Produce { request, batches })).collect(), order);
    }
    if let Ask::Import(import) = ask {
        let order = ProduceOrder::of(&import.request, false);
        let parts = divide_batches(cluster, owner, version, &mut import.request, core::mem::take(&mut import.runs), bits);
        return (
            parts.map(|(shard, (request, runs))| (shard, Ask::Import(Box::new(ImportRequest { request, runs })))).collect(),
            order,
        );
    }
    macro_rules! copy {
        ($($name:ident),*; $($at_once:ident),*) => {{
            $(if let Ask::$name(request) = &*ask { return Ask::$name(request.clone()); })*
            $(if let Ask::AtOnce(AtOnce::$at_once(request)) = &*ask { return Ask::AtOnce(AtOnce::$at_once(request.clone())); })*
            unreachable!("{ask:?} concerns one shard")
        }};
    }
    let copy = || {
        copy!(ListOffsets, DeleteRecords, WriteTxnMarkers, AlterReplicaLogDirs;
            OffsetForLeaderEpoch, DescribeProducers, DescribeLogDirs, DescribeConfigs)
    };
    ((0..32).filter(|shard| bits >> shard & 1 == 1).map(|shard| (shard, copy())).collect(), ProduceOrder::default())
}

fn divide_batches<T>(
    cluster: &ClusterState,
    owner: Owner<'_>,
    version: i16,
    request: &mut ProduceRequest,
    batches: Vec<T>,
    bits: u32,
) -> impl Iterator<Item = (u8, (ProduceRequest, Vec<T>))> + use<T> {
    // Twice a fair share, so that a list seldom has to move as it grows.
    let room = |all: usize| all.min(2 * all.div_ceil(bits.count_ones() as usize));
    let batches_room = room(batches.len());
    let (mut batches, mut parts) = (batches.into_iter(), SortedMap::<u8, (ProduceRequest, Vec<T>)>::new());
    for mut topic in core::mem::take(&mut request.topic_data) {
        let (known, partitions, mut begun) = (produced_topic(cluster, version, &topic), topic.partition_data.len(), 0_u32);
        for (data, batch) in core::mem::take(&mut topic.partition_data).into_iter().zip(&mut batches) {
            let shard = owner_in(known, data.index, owner);
            let (part, own) = parts.entry(shard).or_insert_with(|| (request.clone(), Vec::with_capacity(batches_room)));
            part.topic_data.extend(
                (begun >> shard & 1 == 0)
                    .then(|| TopicData { partition_data: Vec::with_capacity(room(partitions)), ..topic.clone() }),
            );
            begun |= 1 << shard;
            part.topic_data.last_mut().expect("the topic has begun").partition_data.push(data);
            own.push(batch);
        }
    }
    parts.into_iter()
}

/// The order in which a Produce request names its topics and partitions. Its answer has the same.
#[derive(Debug, Default)]
pub(crate) struct ProduceOrder {
    /// The place of each topic, and its partitions with their places, ascending.
    topics: SortedMap<(Text, Uuid), (usize, Places)>,
    is_silent: bool,
}

type Places = Vec<(i32, usize)>;

impl ProduceOrder {
    fn of(request: &ProduceRequest, is_silent: bool) -> ProduceOrder {
        let mut topics: SortedMap<_, (usize, Places)> = SortedMap::new();
        for (place, topic) in request.topic_data.iter().enumerate() {
            let (_, partitions) = topics.entry((topic.name.clone(), topic.topic_id)).or_insert((place, Vec::new()));
            partitions.extend(topic.partition_data.iter().map(|it| it.index).zip(partitions.len()..));
        }
        topics.values_mut().for_each(|(_, partitions)| partitions.sort_unstable());
        ProduceOrder { topics, is_silent }
    }

    fn restore(&self, response: &mut ProduceResponse) {
        let places = |topic: &messages::produce::response::Responses| &self.topics[&(topic.name.clone(), topic.topic_id)];
        for ((name, topic_id), _) in self.topics.iter().filter(|(_, (_, partitions))| partitions.is_empty()) {
            response.responses.push(messages::produce::response::Responses {
                name: name.clone(),
                topic_id: *topic_id,
                partition_responses: Vec::new(),
            });
        }
        response.responses.sort_by_key(|topic| places(topic).0);
        response.responses.dedup_by(|next, first| {
            let is_same = (&next.name, next.topic_id) == (&first.name, first.topic_id);
            if is_same {
                first.partition_responses.reserve(places(first).1.len().saturating_sub(first.partition_responses.len()));
                first.partition_responses.append(&mut next.partition_responses);
            }
            is_same
        });
        for topic in &mut response.responses {
            let (_, places) = places(topic);
            topic.partition_responses.sort_by_cached_key(|it| places[places.partition_point(|(index, _)| *index < it.index)].1);
        }
        response.node_endpoints.sort_by_key(|it| it.node_id);
        response.node_endpoints.dedup_by_key(|it| it.node_id);
    }
}

macro_rules! answers {
    ($($name:ident: $module:ident),*) => {
        /// The answer of one shard, or of several.
        #[derive(Debug)]
        pub(crate) enum Answer {
            $($name(messages::$module::Response),)*
        }

        $(impl From<messages::$module::Response> for Answer {
            fn from(response: messages::$module::Response) -> Answer {
                Answer::$name(response)
            }
        })*

        impl Answer {
            fn encode(&self, reply: ReplyTo, out: &mut Outputs) {
                match self {
                    $(Answer::$name(response) => reply.answer(response, out),)*
                }
            }
        }
    };
}

answers! {
    Produce: produce, Offsets: list_offsets, Deletions: delete_records, Markers: write_txn_markers, Moves: alter_replica_log_dirs,
    Epochs: offset_for_leader_epoch, Producers: describe_producers, Folders: describe_log_dirs
}

/// Replaces each partition that has the error of a stranger.
macro_rules! overlay {
    ($ours:expr, $theirs:expr, $name:ident, $number:ident, $stranger:ident) => {
        for (ours, theirs) in $ours.iter_mut().zip($theirs).filter(|(ours, theirs)| ours.$name == theirs.$name) {
            for (ours, theirs) in ours.partitions.iter_mut().zip(theirs.partitions) {
                if ours.error_code == ErrorCode::$stranger.code() && ours.$number == theirs.$number {
                    *ours = theirs;
                }
            }
        }
    };
}

impl Answer {
    /// One shard's answer to its copy of a request.
    pub(crate) fn at_once(view: &View<'_>, request: &AtOnce) -> Answer {
        if let AtOnce::OffsetForLeaderEpoch(request) = request {
            super::offset_for_leader_epoch::respond(view, request).into()
        } else if let AtOnce::DescribeProducers(request) = request {
            super::describe_producers::respond(view, request).into()
        } else if let AtOnce::DescribeLogDirs(request) = request {
            super::describe_log_dirs::respond(view, request).into()
        } else {
            unreachable!("{request:?} concerns one shard")
        }
    }

    pub(crate) fn join(&mut self, other: Answer) {
        use Answer::{Deletions, Epochs, Folders, Markers, Moves, Offsets, Produce, Producers};
        match (self, other) {
            (Produce(ours), Produce(theirs)) => {
                ours.responses.extend(theirs.responses);
                ours.node_endpoints.extend(theirs.node_endpoints);
            }
            (Offsets(ours), Offsets(theirs)) => overlay!(ours.topics, theirs.topics, name, partition_index, NotLeaderOrFollower),
            (Deletions(ours), Deletions(theirs)) => {
                overlay!(ours.topics, theirs.topics, name, partition_index, NotLeaderOrFollower)
            }
            (Producers(ours), Producers(theirs)) => {
                overlay!(ours.topics, theirs.topics, name, partition_index, NotLeaderOrFollower)
            }
            (Epochs(ours), Epochs(theirs)) => overlay!(ours.topics, theirs.topics, topic, partition, NotLeaderOrFollower),
            (Moves(ours), Moves(theirs)) => {
                overlay!(ours.results, theirs.results, topic_name, partition_index, ReplicaNotAvailable)
            }
            (Markers(ours), Markers(theirs)) => {
                for (ours, theirs) in ours.markers.iter_mut().zip(theirs.markers) {
                    overlay!(ours.topics, theirs.topics, name, partition_index, NotLeaderOrFollower);
                }
            }
            (Folders(ours), Folders(theirs)) => {
                ours.results
                    .iter_mut()
                    .zip(theirs.results)
                    .for_each(|(ours, theirs)| super::describe_log_dirs::join(ours, theirs));
            }
            (ours, theirs) => unreachable!("{ours:?} and {theirs:?} answer the same request"),
        }
    }

    /// Answers the client.
    pub(crate) fn send(mut self, order: &ProduceOrder, reply: ReplyTo, out: &mut Outputs) {
        if let Answer::Produce(response) = &mut self {
            if order.is_silent {
                let mut partitions = response.responses.iter().flat_map(|topic| &topic.partition_responses);
                return produce::end_silently(reply, partitions.any(|it| it.error_code != 0), out);
            }
            order.restore(response);
        }
        self.encode(reply, out);
    }
}
