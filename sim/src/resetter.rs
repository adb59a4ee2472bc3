//! Simulates a *resetter*: an operator who resets and deletes the offsets of a share group, and fetches to see the result.
//!
//! The resetter never joins its group, so the group stays empty. It keeps its locks, so leaders still have their old state after
//! a reset. A change without a confirmation may take effect at any later time, so the resetter then goes on with another group.
//!
//! It also checks that each partition of a queue gets its turn (`resetter/shift.rs`).

mod shift;

use crate::action::{Action, Outcome};
use crate::agenda::{Agenda, LOOK_US, Purpose};
use crate::check::breach::{Breach, without_request};
use crate::check::history::Key;
use crate::check::promises::Note;
use crate::check::share_resets::{GROUP_PREFIX, ResetHistory};
use crate::client::Shared;
use crate::leaders::Leaders;
use crate::plan::Prepared;
use crate::wire::shares::{self, Verdicts};
use crate::wire::{self, error, groups};
use bytes::Bytes;
use ottla_core::protocol::messages::share_fetch;
use ottla_core::sorted::SortedSet;
use ottla_plan::OperationKind;
use shift::Shift;

const FETCH_VERSION: i16 = 2;
const OPEN: i32 = 0;
const CLOSE: i32 = -1;

#[derive(Clone, Copy, Debug)]
enum Doing {
    Nothing,
    Metadata,
    FindCoordinator,
    Reset { start: i64 },
    Delete,
    Fetch { broker: usize },
    Close,
    Shift,
}

/// The client `resetter`.
#[derive(Debug)]
pub(crate) struct Resetter {
    who: usize,
    brokers: usize,
    topic: String,
    may_have_gaps: bool,
    agenda: Agenda,
    leaders: Leaders,
    is_stale: bool,
    coordinator: Option<usize>,
    /// The number of groups that it has given up.
    generation: u64,
    /// `None` until the present group has a confirmed change.
    history: Option<ResetHistory>,
    /// The broker and the group of each session that may have locks.
    sessions: SortedSet<(usize, String)>,
    shift: Option<Shift>,
    doing: Doing,
}

impl Resetter {
    pub(crate) fn new(who: usize, plan: &Prepared, topic: String, agenda: Agenda) -> Resetter {
        let loses_records = plan.topics.iter().any(|it| it.name == topic && (it.may_begin_later() || it.is_compacted()));
        let may_have_gaps = loses_records || plan.cast.topics_of_transactions().contains(&topic);
        Resetter {
            who,
            brokers: plan.shape.brokers,
            topic,
            may_have_gaps,
            agenda,
            leaders: Leaders::new(false),
            is_stale: true,
            coordinator: None,
            generation: 0,
            history: None,
            sessions: SortedSet::new(),
            shift: None,
            doing: Doing::Nothing,
        }
    }

    /// Why the resetter is not done, for the report of a failure.
    pub(crate) fn trouble(&self) -> String {
        format!("resetter {} is at {:?}", self.who, self.doing)
    }

    /// As [`crate::client::Client::next`].
    pub(crate) fn next(&mut self, shared: &mut Shared, outcome: Outcome) -> Result<Action, Breach> {
        let doing = core::mem::replace(&mut self.doing, Doing::Nothing);
        match outcome {
            Outcome::Ready => {}
            Outcome::Reply(frame) => self.replied(shared, doing, frame)?,
            Outcome::Lost => self.failed(doing),
        }
        if shared.is_final {
            return Ok(self.close_session(shared));
        }
        if matches!(doing, Doing::FindCoordinator) && self.coordinator.is_none() {
            return Ok(Action::Sleep { us: 3 * LOOK_US });
        }
        if let Some(action) = self.go_on_with_shift(shared) {
            return Ok(action);
        }
        while let Some(operation) = self.agenda.due(shared.now).cloned() {
            let has_use =
                self.history.is_some() || matches!(operation, OperationKind::ResetOffsets { .. } | OperationKind::Work { .. });
            if has_use && !self.agenda.is_overdue(shared.now) {
                return Ok(self.perform(shared, &operation).unwrap_or_else(|| {
                    self.is_stale = true;
                    Action::Sleep { us: 3 * LOOK_US }
                }));
            }
            self.agenda.begin();
        }
        Ok(self.agenda.sleep(shared, u64::MAX))
    }

    /// A partition with gaps may have no backlog before its end, and no fetch waits for the remote store. So those get no shift.
    fn begin_shift(&mut self, shared: &Shared, us: u64) -> Option<Action> {
        let (keys, group) = (self.leaders.find_all(shared, &self.topic)?, format!("{}.{}", self.group(), shared.now));
        self.agenda.begin();
        if !self.may_have_gaps && !shared.plan(keys[0]).is_tiered() {
            self.shift = Shift::new(shared, &self.leaders, &keys, group, us, &mut self.agenda.dice);
        }
        self.go_on_with_shift(shared)
    }

    fn go_on_with_shift(&mut self, shared: &Shared) -> Option<Action> {
        let shift = self.shift.as_mut()?;
        let (broker, frame) = shift.request(shared);
        if shift.has_session() {
            self.sessions.insert((shift.broker, shift.group.clone()));
        }
        Some(self.ask(broker, frame, Doing::Shift))
    }

    /// A lock that expired during the final checks would change a log that they compare.
    fn close_session(&mut self, shared: &mut Shared) -> Action {
        let Some((broker, group)) = self.sessions.pop_first() else {
            shared.active -= 1;
            return Action::Done;
        };
        self.ask(broker, wire::frame(&shares::acknowledge(in_session(&group, CLOSE)), FETCH_VERSION, 1), Doing::Close)
    }

    /// `None`: the operation waits for its partition.
    fn perform(&mut self, shared: &Shared, operation: &OperationKind) -> Option<Action> {
        let (any, group) = (self.agenda.background(Purpose::Metadata).index(self.brokers), self.group());
        if core::mem::take(&mut self.is_stale) && shared.is_created(&self.topic) {
            return Some(self.ask(any, wire::metadata(12, 1), Doing::Metadata));
        }
        if let OperationKind::Work { us } = operation {
            return self.begin_shift(shared, *us);
        }
        let key = self.leaders.find(shared, &self.topic, 0)?;
        if let OperationKind::Acquire {} = operation {
            return self.fetch(shared, key);
        }
        let Some(coordinator) = self.coordinator else {
            return Some(self.ask(any, groups::find_coordinator(&group, 0, 4, 1), Doing::FindCoordinator));
        };
        self.agenda.begin();
        let (frame, doing) = if let OperationKind::ResetOffsets { percent } = operation {
            let start = shared.history.known_end(key) * i64::try_from(*percent).expect("the plan is checked") / 100;
            (shares::reset_offsets(&group, &self.topic, [(0, start)]), Doing::Reset { start })
        } else {
            (shares::delete_offsets(&group, &self.topic), Doing::Delete)
        };
        Some(self.ask(coordinator, frame, doing))
    }

    fn fetch(&mut self, shared: &Shared, key: Key) -> Option<Action> {
        let (broker, mut verdicts) = (self.leaders.broker(key)?, Verdicts::new());
        self.agenda.begin();
        verdicts.insert(key.partition, Vec::new());
        let request = share_fetch::Request {
            max_wait_ms: 300,
            min_bytes: 1,
            max_records: 3,
            batch_size: 3,
            share_acquire_mode: self.agenda.dice.chance(1, 2).into(),
            topics: vec![shares::topic(shared.lives.get(key.life).id, &verdicts)],
            ..in_session(&self.group(), OPEN)
        };
        Some(self.ask(broker, wire::frame(&request, FETCH_VERSION, 1), Doing::Fetch { broker }))
    }

    fn group(&self) -> String {
        format!("{GROUP_PREFIX}{}.{}", self.who, self.generation)
    }

    fn ask(&mut self, broker: usize, frame: Bytes, doing: Doing) -> Action {
        self.doing = doing;
        Action::Ask { broker, frame, note: Note::Other, wait_us: 1_500_000 }
    }

    fn replied(&mut self, shared: &mut Shared, doing: Doing, frame: Bytes) -> Result<(), Breach> {
        match doing {
            Doing::Nothing => return without_request(),
            Doing::Metadata => _ = self.leaders.learn(shared, wire::metadata_answer(frame, 12)?)?,
            Doing::FindCoordinator => {
                self.coordinator = groups::coordinator(frame, 4)?.ok().and_then(|node| node.try_into().ok())
            }
            Doing::Reset { start } if shares::is_reset(frame.clone())? => self.confirmed(Some(start)),
            Doing::Delete if shares::is_deleted(frame.clone())? => self.confirmed(None),
            Doing::Reset { .. } | Doing::Delete => self.failed(doing),
            Doing::Fetch { broker } => return self.fetched(shared, broker, frame),
            Doing::Close => {}
            Doing::Shift => {
                if !self.shift.as_mut().expect("it has asked").replied(shared, frame)? {
                    self.failed(doing);
                }
            }
        }
        Ok(())
    }

    fn confirmed(&mut self, start: Option<i64>) {
        let history = self.history.get_or_insert_default();
        history.may_have_gaps = self.may_have_gaps;
        history.confirmed(start);
    }

    fn fetched(&mut self, shared: &mut Shared, broker: usize, frame: Bytes) -> Result<(), Breach> {
        let ((_, partitions), group) = (shares::fetched(frame, FETCH_VERSION)?, self.group());
        self.is_stale |= partitions.iter().any(|partition| partition.error_code != error::NONE);
        let ranges = partitions.iter().flat_map(|partition| &partition.acquired_records);
        let first = ranges.map(|range| (range.first_offset, range.delivery_count)).min();
        let history = self.history.as_mut().expect("a fetch follows a confirmed change");
        history.fetched(&group, first)?;
        shared.counters.share_resets_checked += u64::from(first.is_some());
        shared.counters.share_deletions_checked += u64::from(history.is_deleted());
        self.sessions.extend(first.map(|_| (broker, group)));
        Ok(())
    }

    fn failed(&mut self, doing: Doing) {
        match doing {
            Doing::Reset { .. } | Doing::Delete => {
                (self.generation, self.history, self.coordinator) = (self.generation + 1, None, None)
            }
            Doing::Fetch { .. } => {
                self.is_stale = true;
                self.history.iter_mut().for_each(|history| history.has_lost_fetch = true);
            }
            Doing::Shift => (self.shift, self.is_stale) = (None, true),
            Doing::Nothing | Doing::Metadata | Doing::FindCoordinator | Doing::Close => {}
        }
    }
}

/// A request without partitions.
fn in_session(group: &str, share_session_epoch: i32) -> share_fetch::Request {
    share_fetch::Request {
        group_id: Some(group.into()),
        member_id: Some("resetter".into()),
        share_session_epoch,
        ..Default::default()
    }
}
