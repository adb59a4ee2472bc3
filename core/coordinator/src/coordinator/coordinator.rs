//! The trait that each kind of coordinator implements, so that the [`super::Runtime`] can host it.
//!
//! A coordinator's state follows only from the records of its partition. [`Coordinator::replay`] alone changes that state, both
//! for new records and when a new leader loads the log. Timers and waiting requests, such as a JoinGroup during a rebalance, are
//! kept apart, in [`Coordinator::Live`]. The broker drops them when it stops leading the partition.

use super::{Context, CoordinatorChange};
use crate::protocol::ErrorCode;
use crate::record::EndMarker;
use crate::time::Instant;
use core::fmt::Debug;

/// The state that the records of one log add up to.
pub trait Coordinator: Default + Debug {
    /// A question.
    type Ask: Debug;
    /// Its answer.
    type Answer: Debug;
    /// Requests that wait for others, and timers.
    type Live: Default + Debug;

    /// The log is loaded: starts the timers of what is in the state.
    fn begin(&self, live: &mut Self::Live, context: &Context<'_>);

    /// Decides a question by the newest state, which may include records that are not committed yet.
    ///
    /// When [`Context::room`] is an error, the runtime refuses a decision with records. So whoever changes `live` together with
    /// records looks at it first.
    fn decide(&self, live: &mut Self::Live, context: &Context<'_>, caller: Caller, ask: Self::Ask) -> Decision<Self::Answer>;

    /// When [`Coordinator::expire`] has something to do at the latest. May be too early. Costs no more than a look.
    fn next_deadline(live: &Self::Live) -> Option<Instant>;

    /// Handles the first timer that is due. The log has room for records.
    fn expire(&self, live: &mut Self::Live, context: &Context<'_>) -> Decision<Self::Answer>;

    /// The client of a waiting request disconnected: drops the request.
    fn forget(live: &mut Self::Live, caller: Caller);

    /// How many groups the state has, for the operator's log.
    fn groups(&self) -> usize {
        0
    }

    /// The record changes the state. Records come in the order of the log, each once. Clients with the right permissions may
    /// write to internal topics, so a record that makes no sense changes nothing.
    fn replay(&mut self, record: &CoordinatorRecord);

    /// The record belongs to the open transaction of a producer. If that commits, the record counts as if it had done so from its
    /// place in the log on. Coordinators that write no such records ignore them.
    fn replay_in_transaction(&mut self, _record: &CoordinatorRecord, _producer_id: i64) {}

    /// The producer's transaction ends in this log.
    fn replay_marker(&mut self, _marker: &EndMarker) {}
}

/// One question of a client's request, which may ask several coordinators.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Caller {
    /// The parked request.
    pub request: u64,
    /// The question's number in the request.
    pub part: usize,
}

impl Caller {
    /// The broker itself: it loads logs, runs timers and writes markers. The numbers of parked requests begin at 1.
    pub const BROKER: Caller = Caller { request: 0, part: 0 };
}

/// A record of a coordinator's log. Without a value it is a tombstone.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct CoordinatorRecord {
    /// The key, by which compaction keeps the newest record.
    pub key: Vec<u8>,
    /// The value.
    pub value: Option<Vec<u8>>,
}

/// A producer id with its epoch.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Producer {
    /// The producer id.
    pub id: i64,
    /// The epoch. A newer one fences the producer.
    pub epoch: i16,
}

/// The result of a question or a timer. All records are appended as one batch or not at all.
#[derive(Debug)]
pub struct Decision<Answer> {
    /// Records to append.
    pub records: Vec<CoordinatorRecord>,
    /// The producer, if the records are part of a transaction.
    pub producer: Option<Producer>,
    /// Questions that can be answered once everything decided so far is committed: this one, or others that waited for it.
    pub answers: Vec<(Caller, Result<Answer, ErrorCode>)>,
    /// Lines for the operator's log.
    pub changes: Vec<CoordinatorChange>,
}

impl<Answer> Default for Decision<Answer> {
    fn default() -> Self {
        Decision { records: Vec::new(), producer: None, answers: Vec::new(), changes: Vec::new() }
    }
}
