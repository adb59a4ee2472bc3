//! Runs the group and transaction coordinators. The broker starts a coordinator when it becomes the leader of the coordinator's
//! partition. It then loads that partition, appends the coordinator's records, runs its timers, and returns its answers.
//!
//! The same code runs the group coordinator and the transaction coordinator. Each implements [`Kind`], which only names the
//! coordinator's internal topic and says how its answers reach the client.

use super::Broker;
use super::local::Local;
use super::told::Told;
use super::work::Work;
use crate::coordinator::group::Groups;
#[cfg(any(test, feature = "mutants"))]
use crate::coordinator::tally::Tally;
use crate::coordinator::transaction::Transactions;
use crate::coordinator::{Caller, Context, Coordinator, CoordinatorRecord, Effect, Producer, Runtime};
use crate::disk::ReadBytes;
use crate::error::Fatal;
use crate::ids::{LogId, Offset};
use crate::limits::COORDINATOR_LOAD_BYTES;
use crate::log::{ReadPlan, Stretch};
use crate::mutant::Mutant;
use crate::output::{Output, Outputs};
use crate::partition::{Acks, AppendEnd, Asker};
use crate::protocol::ErrorCode;
use crate::record::{BatchBuilder, CheckLimits, EndMarker, check};
use crate::sorted::{SortedMap, SortedSet};
use crate::time::{Instant, Now};
use bytes::Bytes;

/// Makes the list of kinds: [`Coordinators`], and everything that goes through all kinds.
macro_rules! kinds {
    ($($(#[$only:meta])* $field:ident: $kind:ty;)*) => {
        /// The coordinators of this broker.
        #[derive(Debug)]
        pub(crate) struct Coordinators {
            $($(#[$only])* pub(super) $field: OfKind<$kind>,)*
            /// Logs that this broker may have to host a coordinator for.
            candidates: SortedSet<LogId>,
            /// Logs whose coordinator has met damage, and loads again after the repair.
            damaged: SortedSet<LogId>,
            /// The askers that wait for a marker in a coordinator's log, by log and number of the write.
            pub(super) markers: SortedMap<(LogId, u64), Asker>,
            /// Until then, a backup has paused the commits of transactions.
            pub(super) commits_paused_until: Instant,
        }

        impl Coordinators {
            pub(super) fn new(mutant: Mutant) -> Coordinators {
                let (candidates, damaged, markers, commits_paused_until) = Default::default();
                Coordinators { $($(#[$only])* $field: OfKind::new(mutant),)* candidates, damaged, markers, commits_paused_until }
            }

            /// When a timer of a coordinator is due.
            pub(super) fn next_deadline(&self) -> Option<Instant> {
                let mut next: Option<Instant> = None;
                $($(#[$only])* if let Some(at) = self.$field.runtime.next_deadline() {
                    next = Some(next.map_or(at, |next| next.min(at)));
                })*
                next
            }

            /// The client of a question disconnected.
            pub(super) fn forget(&mut self, log_id: LogId, caller: Caller) {
                $($(#[$only])* self.$field.runtime.forget(log_id, caller);)*
            }

            /// Whether a coordinator has not answered this question.
            fn is_open(&self, log_id: LogId, caller: Caller) -> bool {
                let mut is_open = false;
                $($(#[$only])* {
                    is_open |= self.$field.runtime.is_open(log_id, caller);
                })*
                is_open
            }

            /// All logs that have a coordinator here.
            pub(super) fn logs(&self) -> Vec<LogId> {
                let mut logs = Vec::new();
                $($(#[$only])* logs.extend(self.$field.runtime.logs());)*
                logs
            }

            /// A marker is appended next to the log of a coordinator. Returns the number of the write.
            pub(super) fn append_marker(&mut self, topic: &str, log_id: LogId, marker: &EndMarker) -> Result<u64, ErrorCode> {
                match topic {
                    $($(#[$only])* <$kind as Kind>::TOPIC => self.$field.runtime.append_marker(log_id, marker),)*
                    _ => unreachable!("partitions of {topic} have no coordinators"),
                }
            }
        }

        impl Broker {
            /// This broker does not lead the log any more.
            fn resign_of_any_kind(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
                $($(#[$only])* self.resign::<$kind>(now, log_id, out);)*
            }

            /// How to host a coordinator for a partition of this topic. `None` if its partitions have none.
            pub(super) fn host_of(topic: &str) -> Option<fn(&mut Broker, Now, LogId, &mut Outputs)> {
                match topic {
                    $($(#[$only])* <$kind as Kind>::TOPIC => Some(Broker::host::<$kind>),)*
                    _ => None,
                }
            }

            /// Runs the timers of coordinators that are due.
            pub(super) fn run_coordinator_timers(&mut self, now: Now, out: &mut Outputs) {
                let clock = self.local.coordinator_clock(now).monotonic;
                if self.control.coordinators.next_deadline().is_none_or(|at| at > clock) {
                    return;
                }
                $($(#[$only])* self.run_timers_of::<$kind>(now, out);)*
            }

            /// Gives a coordinator the outcome of its write or read.
            fn told_of_any_kind(&mut self, now: Now, log_id: LogId, number: u64, what: Told, out: &mut Outputs) {
                $($(#[$only])* if self.control.coordinators.$field.has(log_id, number) {
                    return self.told_of_kind::<$kind>(now, log_id, number, what, out);
                })*
                // The coordinator resigned in the meantime.
                drop(what);
            }
        }
    };
}

// Every kind of coordinator that brokers host. To add one, add a line and implement `Kind`.
kinds! {
    groups: Groups;
    transactions: Transactions;
    #[cfg(any(test, feature = "mutants"))]
    tally: Tally;
}

/// All coordinators of one kind.
#[derive(Debug)]
pub(super) struct OfKind<C: Coordinator> {
    pub(super) runtime: Runtime<C>,
    /// Reads under way of logs that are being loaded, by log and number of the read.
    reads: SortedMap<(LogId, u64), Load>,
}

#[derive(Debug)]
struct Load {
    from: Offset,
    end: Offset,
    stretch: Stretch,
}

/// A kind of coordinator that brokers host.
pub(super) trait Kind: Coordinator {
    /// The topic whose partitions have the records.
    const TOPIC: &'static str;

    /// Its coordinators on this broker.
    fn of_kind(all: &mut Coordinators) -> &mut OfKind<Self>;

    /// The coordinator of this log has answered a question: the client's request may be complete.
    fn answered(
        broker: &mut Broker,
        now: Now,
        log_id: LogId,
        caller: Caller,
        answer: Result<Self::Answer, ErrorCode>,
        out: &mut Outputs,
    );
}

impl<C: Coordinator> OfKind<C> {
    fn new(mutant: Mutant) -> OfKind<C> {
        OfKind { runtime: Runtime::new(mutant), reads: SortedMap::new() }
    }

    /// Whether a write or read of this log is one of this kind of coordinator.
    fn has(&self, log_id: LogId, number: u64) -> bool {
        self.runtime.hosts(log_id) || self.reads.contains_key(&(log_id, number))
    }
}

impl Local {
    /// The surroundings of a decision of this log's coordinator. Decisions with different keys get different random bits.
    fn coordinator_context(&self, now: Now, log_id: LogId, key: Caller) -> Context<'_> {
        let random = self.controller.draw(&[now.monotonic.0, log_id.0, key.request, key.part as u64]);
        let (cluster, settings) = (self.controller.state(), self.controller.settings());
        let (room, first_producer_epoch, mutant) = (self.room_for_records(now, log_id), self.first_producer_epoch, self.mutant);
        Context {
            now: self.coordinator_clock(now),
            random,
            broker: self.broker,
            cluster,
            settings,
            room,
            first_producer_epoch,
            mutant,
        }
    }

    /// The clocks by which coordinators count timeouts.
    fn coordinator_clock(&self, now: Now) -> Now {
        let by_wall = || Instant(u64::try_from(now.wall.0).unwrap_or(0).saturating_mul(1_000));
        Now { monotonic: if self.mutant.is(Mutant::SessionsByWallClock) { by_wall() } else { now.monotonic }, ..now }
    }

    /// Whether a log accepts a coordinator's records. The conditions are those of Produce with acks=all.
    pub(super) fn room_for_records(&self, now: Now, log_id: LogId) -> Result<(), ErrorCode> {
        // While it hands the leadership over, a leader appends nothing.
        self.replicas.next_place(log_id).map_err(|_| ErrorCode::NotCoordinator)?;
        let view = self.view(now);
        let (partition, raft) = view.leader_replica(log_id, -1).map_err(|_| ErrorCode::NotCoordinator)?;
        let is_short = view.is_short(partition, raft);
        // Until it has registered, a broker may not know all topics. The coordinator would delete the offsets of the others.
        let is_behind = !self.controller.is_registered();
        if is_short || is_behind || view.is_full(log_id) { Err(ErrorCode::CoordinatorNotAvailable) } else { Ok(()) }
    }
}

impl Broker {
    /// Asks the coordinator of a log that this broker leads.
    pub(super) fn ask_coordinator<C: Kind>(&mut self, now: Now, log_id: LogId, caller: Caller, ask: C::Ask, out: &mut Outputs) {
        let context = self.local.coordinator_context(now, log_id, caller);
        let effects = C::of_kind(&mut self.control.coordinators).runtime.ask(&context, log_id, caller, ask);
        self.perform::<C>(now, log_id, effects, out);
    }

    /// A write, read or question of a coordinator ended. If the write was a marker, another one waits for it, too.
    pub(super) fn coordinator_told(&mut self, now: Now, log_id: LogId, number: u64, what: Told, out: &mut Outputs) {
        let marker = match what {
            Told::Append(_, end) => self.control.coordinators.markers.remove(&(log_id, number)).map(|asker| (asker, end)),
            Told::Read(_) | Told::Searched(_) => None,
            Told::Controller(response) => return self.told_about_unknown_topics(now, log_id, number, &response),
        };
        self.told_of_any_kind(now, log_id, number, what, out);
        if let Some((asker, end)) = marker {
            self.told(now, asker, Told::Append(log_id, end), out);
        }
    }

    /// The leadership of a log changed: its coordinator may have to start or to end.
    pub(super) fn look_at_coordinator(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        if log_id == LogId::CONTROLLER || !self.place().is_first() {
            return;
        }
        if self.local.replicas.group(log_id).is_some_and(|raft| raft.is_serving()) {
            self.control.coordinators.candidates.insert(log_id);
        } else {
            self.control.coordinators.candidates.remove(&log_id);
            if self.config.mutant.is(Mutant::OldCoordinatorGoesOn) {
                return;
            }
            self.resign_of_any_kind(now, log_id, out);
        }
    }

    /// Lets coordinators load again whose log is repaired.
    pub(super) fn reload_repaired(&mut self, now: Now, out: &mut Outputs) {
        for log_id in self.control.coordinators.damaged.clone() {
            if self.local.replicas.group(log_id).is_none_or(|raft| !raft.log().is_damaged()) {
                self.control.coordinators.damaged.remove(&log_id);
                if !self.control.coordinators.logs().contains(&log_id) {
                    self.look_at_coordinator(now, log_id, out);
                }
            }
        }
    }

    fn resign<C: Kind>(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        let effects = C::of_kind(&mut self.control.coordinators).runtime.resign(log_id);
        self.perform::<C>(now, log_id, effects, out);
    }

    /// Hosts coordinators whose log this broker leads, once everything in the log is committed and nothing else is on its way
    /// there.
    pub(super) fn host_coordinators(&mut self, now: Now, out: &mut Outputs) {
        if self.control.coordinators.candidates.is_empty() {
            return;
        }
        for log_id in self.control.coordinators.candidates.clone() {
            let Some(raft) = self.local.replicas.group(log_id).filter(|raft| raft.is_serving()) else { continue };
            let Some(partition) = self.local.partitions.get(log_id) else { continue };
            let topic = self.local.controller.state().topic_by_id(partition.topic);
            let Some(host) = topic.and_then(|topic| Broker::host_of(&topic.name)) else {
                self.control.coordinators.candidates.remove(&log_id);
                continue;
            };
            let is_committed = raft.high_watermark() == raft.log().log_end();
            if self.local.replicas.next_place(log_id).is_ok() && is_committed && !partition.has_askers() {
                self.control.coordinators.candidates.remove(&log_id);
                host(self, now, log_id, out);
            }
        }
    }

    fn host<C: Kind>(&mut self, now: Now, log_id: LogId, out: &mut Outputs) {
        if self.config.mutant.is(Mutant::OldCoordinatorGoesOn) && C::of_kind(&mut self.control.coordinators).runtime.hosts(log_id)
        {
            return;
        }
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        let (start, end) = (raft.log().log_start(), raft.log().log_end());
        let context = self.local.coordinator_context(now, log_id, Caller::BROKER);
        let effects = C::of_kind(&mut self.control.coordinators).runtime.lead(&context, log_id, start, end);
        self.perform::<C>(now, log_id, effects, out);
    }

    fn run_timers_of<C: Kind>(&mut self, now: Now, out: &mut Outputs) {
        for log_id in C::of_kind(&mut self.control.coordinators).runtime.due(self.local.coordinator_clock(now).monotonic) {
            let context = self.local.coordinator_context(now, log_id, Caller::BROKER);
            let effects = C::of_kind(&mut self.control.coordinators).runtime.expire(&context, log_id);
            self.perform::<C>(now, log_id, effects, out);
        }
    }

    fn told_of_kind<C: Kind>(&mut self, now: Now, log_id: LogId, number: u64, what: Told, out: &mut Outputs) {
        match what {
            Told::Append(_, end) => {
                let effects = C::of_kind(&mut self.control.coordinators).runtime.appended(log_id, number, end);
                if matches!(end, AppendEnd::Lost(_) | AppendEnd::Refused(_)) {
                    self.withdraw::<C>(log_id);
                }
                self.perform::<C>(now, log_id, effects, out);
            }
            Told::Read(data) => self.finish_load::<C>(now, log_id, number, &data, out),
            Told::Searched(_) | Told::Controller(_) => unreachable!("a coordinator asks for neither: {what:?}"),
        }
    }

    /// The coordinator dropped its state. Removes the batches that it decided by that state and that are not in the log yet.
    fn withdraw<C: Kind>(&mut self, log_id: LogId) {
        if self.config.mutant.is(Mutant::CoordinatorKeepsLostState) {
            return;
        }
        if let Some(partition) = self.local.partitions.get_mut(log_id) {
            partition.withdraw(|asker| matches!(asker, Asker::Coordinator { .. }));
        }
        if !C::of_kind(&mut self.control.coordinators).runtime.hosts(log_id) {
            self.control.coordinators.candidates.insert(log_id);
        }
    }

    /// Every hosted coordinator has its log on this broker, and knows every request that waits for it.
    ///
    /// # Panics
    /// When that is not so.
    pub(crate) fn check_coordinators(&self) {
        for log_id in self.control.coordinators.logs() {
            assert!(self.local.replicas.group(log_id).is_some(), "a coordinator is left of log {log_id}");
        }
        for (request, parked) in self.parking.iter() {
            if let Work::Coordinators(work) = &parked.work {
                for (part, log_id) in work.open() {
                    let is_open = self.control.coordinators.is_open(log_id, Caller { request, part });
                    assert!(is_open, "question {part} of request {request} waits for no coordinator");
                }
            }
            #[cfg(any(test, feature = "mutants"))]
            if let Work::Tally(log_id) = parked.work {
                let is_open = self.control.coordinators.tally.runtime.is_open(log_id, Caller { request, part: 0 });
                assert!(is_open, "request {request} waits for no coordinator");
            }
        }
    }

    /// Performs the tasks that a coordinator returned.
    fn perform<C: Kind>(&mut self, now: Now, log_id: LogId, effects: Vec<Effect<C::Answer>>, out: &mut Outputs) {
        for effect in effects {
            match effect {
                Effect::Append { number, records, producer } => self.append_records(now, log_id, number, &records, producer, out),
                Effect::Read { number, from, end } => self.load::<C>(now, log_id, number, (from, end), out),
                Effect::Answer { caller, answer } => C::answered(self, now, log_id, caller, answer, out),
                Effect::Report(change) => self.note_coordinator_change(log_id, change),
            }
        }
    }

    fn append_records(
        &mut self,
        now: Now,
        log_id: LogId,
        number: u64,
        records: &[CoordinatorRecord],
        producer: Option<Producer>,
        out: &mut Outputs,
    ) {
        let mut batch = BatchBuilder::new();
        if let Some(Producer { id, epoch }) = producer {
            batch = batch.in_transaction(id, epoch, 0);
        }
        for record in records {
            batch.push(now.wall.0, Some(&record.key), record.value.as_deref());
        }
        let batch = check(batch.build(), &CheckLimits::default()).expect("a batch of this broker's own is good");
        self.append(log_id, batch, Acks::All, Asker::Coordinator { log_id, number });
        if producer.is_some() {
            self.propose_now(now, log_id, out);
        }
    }

    fn load<C: Kind>(&mut self, now: Now, log_id: LogId, number: u64, (from, end): (Offset, Offset), out: &mut Outputs) {
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        match raft.log().plan_read(from, end, COORDINATOR_LOAD_BYTES) {
            ReadPlan::Disk { file, position, length, stretch } => {
                C::of_kind(&mut self.control.coordinators).reads.insert((log_id, number), Load { from, end, stretch });
                self.read(Asker::Coordinator { log_id, number }, file, position, length, out);
            }
            ReadPlan::Ready(run) => self.loaded::<C>(now, log_id, number, &run.slices, out),
            // Compaction has removed the last records.
            ReadPlan::Empty if from >= raft.log().log_start() => self.loaded::<C>(now, log_id, number, &[], out),
            // The log deleted its oldest records in the meantime: the coordinator loads from the new start.
            ReadPlan::Empty => {
                self.control.coordinators.candidates.insert(log_id);
                self.resign::<C>(now, log_id, out);
            }
        }
    }

    fn finish_load<C: Kind>(&mut self, now: Now, log_id: LogId, number: u64, data: &ReadBytes, out: &mut Outputs) {
        let Some(Load { from, end, stretch }) = C::of_kind(&mut self.control.coordinators).reads.remove(&(log_id, number)) else {
            return;
        };
        let Some(raft) = self.local.replicas.group(log_id) else { return };
        match raft.log().finish_read(from, end, COORDINATOR_LOAD_BYTES, stretch, data, self.config.mutant) {
            Ok(run) => self.loaded::<C>(now, log_id, number, &run.slices, out),
            Err(damage) => {
                self.read_is_damaged((log_id, from), data.data().len(), damage, out);
                self.control.coordinators.damaged.insert(log_id);
                self.resign::<C>(now, log_id, out);
            }
        }
    }

    fn loaded<C: Kind>(&mut self, now: Now, log_id: LogId, number: u64, slices: &[Bytes], out: &mut Outputs) {
        let context = self.local.coordinator_context(now, log_id, Caller::BROKER);
        match C::of_kind(&mut self.control.coordinators).runtime.loaded(&context, log_id, number, slices) {
            Ok(effects) => self.perform::<C>(now, log_id, effects, out),
            Err(damage) => out.push(Output::Halt(Fatal::Corrupt(damage))),
        }
    }
}

#[cfg(test)]
#[path = "coordinators_tests.rs"]
mod tests;
