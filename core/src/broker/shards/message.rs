//! The messages between shard 0 and the other shards. They never leave the process, so they have no encoding.

use super::figures::{Figures, News, Standing};
use super::requests::{Checked, Part};
use crate::api::ReplyTo;
use crate::api::fetch::FetchJob;
use crate::broker::farewell::Farewells;
use crate::broker::leader_news::Sighting;
use crate::broker::sharing::{ShareOrder, ShareReport};
use crate::controller::{ControllerRequest, VoterRequest};
use crate::ids::{BrokerId, Index, LogId};
use crate::input::Input;
use crate::log::MetaRound;
use crate::output::Outputs;
use crate::partition::Traffic;
use crate::raft::{DiskUse, FramePart, MessageKind, Removals};
use crate::sorted::SortedMap;
use bytes::Bytes;

/// The work for one shard from one round of shard 0. Give it to [`super::Shard::step`].
#[derive(Debug)]
#[non_exhaustive]
pub struct ToShard {
    /// The number of the shard, from 1 on.
    pub shard: u8,
    pub(super) orders: Vec<Order>,
    /// The memory of its requests and frames.
    pub(super) bytes: usize,
}

impl ToShard {
    /// The number of its inputs.
    #[must_use]
    pub fn inputs(&self) -> usize {
        self.orders.len()
    }
}

/// The results of one round of a shard. Give them to [`crate::Broker::take_from_shard`].
#[derive(Debug)]
#[non_exhaustive]
pub struct FromShard {
    /// The number of the shard.
    pub shard: u8,
    pub(super) reports: Vec<Report>,
    pub(super) outputs: Outputs,
    /// The shard has taken so many bytes of requests and frames since its last results.
    pub(super) bytes: usize,
}

#[derive(Debug)]
pub(in crate::broker) enum Order {
    Input(Input),
    Frame(BrokerId, FramePart),
    /// From this broker.
    Message(MessageKind, Bytes),
    /// With the last change of the metadata before it.
    Request(Box<Checked>, Index),
    /// Read some partitions of a fetch, without waiting for records.
    Look(Box<(ReplyTo, FetchJob)>),
    /// The bytes that consumers have got.
    Fetched(SortedMap<LogId, Traffic>),
    Share(Box<ShareOrder>),
    /// A committed change of the metadata, or all of it.
    Command(Index, Bytes),
    Snapshot(Index, Bytes),
    /// This round of the shard's meta log is durable.
    Durable(u64),
    Removals(Removals),
    Leader(LogId, Sighting),
    Surroundings(Box<Surroundings>),
    /// Shard 0 says how all other shards use the disks.
    DiskUse(DiskUse),
    /// A shard lacks CPU time.
    Strain,
    /// Report the figures.
    Survey,
    /// The broker ends: record how far all logs are durable.
    Mark,
}

#[derive(Debug)]
pub(in crate::broker) enum Report {
    Meta(MetaRound),
    /// For this broker.
    Message(MessageKind, Bytes),
    /// The answer to a part of a request.
    Part(ReplyTo, Part),
    /// A watched log has news.
    Stirred(LogId),
    Share(ShareReport),
    Leader(LogId, Sighting),
    Voters(Vec<VoterRequest>),
    /// The shard sends this request to the controller, and does not wait for the response.
    Controller(Box<ControllerRequest>),
    Standing(Box<Standing>),
    News(Box<News>),
    Figures(Box<Figures>),
    Marked,
}

/// The facts about other nodes that only shard 0 sees, and all shards need.
#[derive(Debug, Clone, Default)]
pub(in crate::broker) struct Surroundings {
    pub controller: Option<BrokerId>,
    pub controller_stays: bool,
    pub farewells: Farewells,
}
