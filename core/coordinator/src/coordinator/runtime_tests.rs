//! Tests the code that runs coordinators, with a log in memory. The test decides when a record is committed.

use super::super::tally::{Ask, Tally};
use super::*;
use crate::config::BrokerSettings;
use crate::controller::ClusterState;
use crate::coordinator::Timers;
use crate::ids::{BrokerId, LeaderEpoch};
use crate::record::{BatchBuilder, patch_offset_and_epoch};
use crate::time::Now;

const LOG: LogId = LogId(7);

/// The surroundings of a broker that knows no topics.
fn with_context<T>(room: Result<(), ErrorCode>, at: u64, run: impl FnOnce(&Context<'_>) -> T) -> T {
    let (cluster, settings) = (ClusterState::default(), BrokerSettings::default());
    let now = Now { monotonic: Instant(at), ..Now::default() };
    run(&Context {
        now,
        random: 0,
        broker: BrokerId(1),
        cluster: &cluster,
        settings: &settings,
        room,
        first_producer_epoch: 0,
        mutant: Mutant::None,
    })
}

fn caller(request: u64) -> Caller {
    Caller { request, part: 0 }
}

/// A log and what was decided over it.
struct Rig {
    runtime: Runtime<Tally>,
    log: Vec<Bytes>,
    end: Offset,
    writes: Vec<u64>,
    answers: Vec<(u64, Result<u64, ErrorCode>)>,
    room: Result<(), ErrorCode>,
}

impl Rig {
    fn new() -> Rig {
        let (runtime, log) = (Runtime::new(Mutant::None), Vec::new());
        let mut rig = Rig { runtime, log, end: Offset(0), writes: Vec::new(), answers: Vec::new(), room: Ok(()) };
        rig.lead();
        rig
    }

    fn lead(&mut self) {
        let effects = with_context(Ok(()), 0, |context| self.runtime.lead(context, LOG, Offset(0), self.end));
        self.perform(effects);
    }

    fn perform(&mut self, effects: Vec<Effect<u64>>) {
        for effect in effects {
            match effect {
                Effect::Append { number, records, .. } => {
                    let mut batch = BatchBuilder::new();
                    for record in &records {
                        batch.push(0, Some(&record.key), record.value.as_deref());
                    }
                    let mut batch = batch.build();
                    patch_offset_and_epoch(&mut batch, self.end, LeaderEpoch(0));
                    self.end.0 += i64::try_from(records.len()).expect("few");
                    self.log.push(batch.freeze());
                    self.writes.push(number);
                }
                Effect::Read { number, from, .. } => {
                    // One batch at a time, and the first one began earlier.
                    let at = usize::try_from(from.0).expect("one record in each batch");
                    let slices = self.log[at.saturating_sub(1)..=at].to_vec();
                    let effects = with_context(Ok(()), 0, |context| self.runtime.loaded(context, LOG, number, &slices));
                    let effects = effects.expect("a good log");
                    self.perform(effects);
                }
                Effect::Answer { caller, answer } => self.answers.push((caller.request, answer)),
                Effect::Report(change) => unreachable!("the tally has no groups: {change:?}"),
            }
        }
    }

    fn ask(&mut self, request: u64, ask: Ask) {
        let effects = with_context(self.room, 0, |context| self.runtime.ask(context, LOG, caller(request), ask));
        self.perform(effects);
    }

    fn add(&mut self, request: u64) {
        self.ask(request, Ask::Add(b"a".to_vec()));
    }

    /// The oldest write ends.
    fn end(&mut self, end: AppendEnd) {
        let number = self.writes.remove(0);
        let effects = self.runtime.appended(LOG, number, end);
        self.perform(effects);
    }

    fn commit(&mut self) {
        self.end(AppendEnd::Done { base_offset: Offset(0), repeated_ms: None });
    }

    fn answers(&mut self) -> Vec<(u64, Result<u64, ErrorCode>)> {
        std::mem::take(&mut self.answers)
    }
}

#[test]
fn an_answer_waits_for_the_commit_of_what_it_depends_on() {
    let mut rig = Rig::new();
    rig.add(1);
    rig.add(2);
    rig.ask(3, Ask::Read(b"a".to_vec()));
    assert_eq!(rig.answers(), []);
    rig.commit();
    assert_eq!(rig.answers(), [(1, Ok(1))]);
    rig.commit();
    assert_eq!(rig.answers(), [(2, Ok(2)), (3, Ok(2))]);
    rig.ask(4, Ask::Read(b"a".to_vec()));
    assert_eq!(rig.answers(), [(4, Ok(2))], "everything is committed");
}

#[test]
fn an_answer_waits_for_the_marker_before_it() {
    let marker = EndMarker { producer_id: 7, producer_epoch: 0, coordinator_epoch: 0, is_commit: true };
    let mut rig = Rig::new();
    let number = rig.runtime.append_marker(LOG, &marker).expect("it is active");
    rig.writes.push(number);
    rig.ask(1, Ask::Read(b"a".to_vec()));
    assert_eq!(rig.answers(), []);
    rig.commit();
    assert_eq!(rig.answers(), [(1, Ok(0))]);
    rig.runtime.resign(LOG);
    assert_eq!(rig.runtime.append_marker(LOG, &marker), Err(ErrorCode::CoordinatorLoadInProgress));
}

#[test]
fn a_request_can_wait_for_another() {
    let mut rig = Rig::new();
    rig.ask(1, Ask::Await(b"a".to_vec(), 2));
    rig.add(2);
    rig.commit();
    assert_eq!(rig.answers(), [(2, Ok(1))]);
    rig.add(3);
    rig.commit();
    assert_eq!(rig.answers(), [(3, Ok(2)), (1, Ok(2))]);
}

#[test]
fn a_new_leader_loads_what_was_committed() {
    let mut rig = Rig::new();
    for request in 1..=5 {
        rig.add(request);
        rig.commit();
    }
    let effects = rig.runtime.resign(LOG);
    rig.perform(effects);
    rig.answers();
    rig.add(6);
    assert_eq!(rig.answers(), [(6, Err(ErrorCode::CoordinatorLoadInProgress))]);
    rig.lead();
    rig.add(7);
    rig.commit();
    assert_eq!(rig.answers(), [(7, Ok(6))]);
}

#[test]
fn clients_wait_while_the_log_is_loaded() {
    let mut rig = Rig::new();
    rig.add(1);
    rig.commit();
    rig.runtime.resign(LOG);
    rig.answers();
    let reads = with_context(Ok(()), 0, |context| rig.runtime.lead(context, LOG, Offset(0), rig.end));
    rig.add(2);
    assert_eq!(rig.answers(), [(2, Err(ErrorCode::CoordinatorLoadInProgress))]);
    rig.perform(reads);
    rig.add(3);
    rig.commit();
    assert_eq!(rig.answers(), [(3, Ok(2))]);
}

#[test]
fn a_batch_that_is_lost_takes_the_state_with_it() {
    let mut rig = Rig::new();
    rig.ask(1, Ask::Await(b"a".to_vec(), 9));
    rig.add(2);
    rig.add(3);
    rig.log.clear();
    rig.end = Offset(0);
    rig.end(AppendEnd::Lost(ErrorCode::NotLeaderOrFollower));
    let refused = |request| (request, Err(ErrorCode::NotCoordinator));
    assert_eq!(rig.answers(), [refused(1), refused(2), refused(3)]);
    assert!(!rig.runtime.hosts(LOG));
    rig.end(AppendEnd::Lost(ErrorCode::NotLeaderOrFollower));
    rig.lead();
    rig.add(4);
    rig.commit();
    assert_eq!(rig.answers(), [(4, Ok(1))], "nothing is left of what was lost");
}

#[test]
fn too_few_replicas_fail_the_request_and_keep_the_state() {
    let mut rig = Rig::new();
    rig.add(1);
    rig.end(AppendEnd::TooFewInSync { base_offset: Offset(0), repeated_ms: None });
    assert_eq!(rig.answers(), [(1, Err(ErrorCode::CoordinatorNotAvailable))]);
    rig.add(2);
    rig.commit();
    assert_eq!(rig.answers(), [(2, Ok(2))]);
}

#[test]
fn where_the_log_takes_no_records_the_state_stays() {
    let mut rig = Rig::new();
    rig.add(1);
    rig.commit();
    rig.room = Err(ErrorCode::CoordinatorNotAvailable);
    rig.answers();
    rig.add(2);
    rig.ask(3, Ask::Read(b"a".to_vec()));
    assert_eq!(rig.answers(), [(2, Err(ErrorCode::CoordinatorNotAvailable)), (3, Ok(1))]);
    rig.room = Ok(());
    rig.add(4);
    rig.commit();
    assert_eq!(rig.answers(), [(4, Ok(2))]);
}

#[test]
fn a_log_that_no_coordinator_wrote_is_refused() {
    let mut runtime: Runtime<Tally> = Runtime::new(Mutant::None);
    let effects = with_context(Ok(()), 0, |context| runtime.lead(context, LOG, Offset(0), Offset(3)));
    let [Effect::Read { number, .. }] = effects[..] else { panic!("it reads first: {effects:?}") };
    let loaded = with_context(Ok(()), 0, |context| runtime.loaded(context, LOG, number, &[Bytes::from_static(b"no batch")]));
    assert!(loaded.is_err());
}

/// Remembers each record.
#[derive(Debug, Default)]
struct Diary(Vec<CoordinatorRecord>);

impl Coordinator for Diary {
    type Ask = ();
    type Answer = ();
    type Live = ();

    fn begin(&self, (): &mut (), _context: &Context<'_>) {}

    fn decide(&self, (): &mut (), _context: &Context<'_>, _caller: Caller, (): ()) -> Decision<()> {
        Decision::default()
    }

    fn next_deadline((): &()) -> Option<Instant> {
        None
    }

    fn expire(&self, (): &mut (), _context: &Context<'_>) -> Decision<()> {
        Decision::default()
    }

    fn forget((): &mut (), _caller: Caller) {}

    fn replay(&mut self, record: &CoordinatorRecord) {
        self.0.push(record.clone());
    }
}

#[test]
fn each_record_of_a_batch_is_replayed_once_from_the_start_of_the_log_on() {
    let mut batch = BatchBuilder::new();
    for (key, value) in [(b"a", Some(&b"1"[..])), (b"b", Some(b"2")), (b"a", None)] {
        batch.push(0, Some(key), value);
    }
    let batch = batch.build().freeze();
    let mut runtime: Runtime<Diary> = Runtime::new(Mutant::None);
    let load = |runtime: &mut Runtime<Diary>, number, slices: &[Bytes]| {
        with_context(Ok(()), 0, |context| runtime.loaded(context, LOG, number, slices)).expect("a good log")
    };
    with_context(Ok(()), 0, |context| runtime.lead(context, LOG, Offset(1), Offset(9)));
    let next = load(&mut runtime, 1, &[batch.clone(), batch.clone()]);
    assert!(matches!(next[..], [Effect::Read { number: 2, from: Offset(3), .. }]), "{next:?}");
    let (b, a) = (
        CoordinatorRecord { key: b"b".to_vec(), value: Some(b"2".to_vec()) },
        CoordinatorRecord { key: b"a".to_vec(), value: None },
    );
    assert_eq!(runtime.hosted[&LOG].state.0, [b, a]);
    // A read of an earlier leadership comes late.
    runtime.resign(LOG);
    with_context(Ok(()), 0, |context| runtime.lead(context, LOG, Offset(0), Offset(9)));
    assert!(load(&mut runtime, 2, &[batch]).is_empty());
    assert_eq!(runtime.hosted[&LOG].state.0, []);
}

/// Writes a record for each request, and lets the request wait until a timer answers it.
#[derive(Debug, Default)]
struct Lobby;

impl Coordinator for Lobby {
    type Ask = ();
    type Answer = ();
    type Live = Timers<Caller>;

    fn begin(&self, _timers: &mut Timers<Caller>, _context: &Context<'_>) {}

    fn decide(&self, timers: &mut Timers<Caller>, context: &Context<'_>, caller: Caller, (): ()) -> Decision<()> {
        timers.set(caller, context.now.monotonic.plus_ms(10));
        Decision { records: vec![CoordinatorRecord { key: b"a".to_vec(), value: None }], ..Decision::default() }
    }

    fn next_deadline(timers: &Timers<Caller>) -> Option<Instant> {
        timers.next_deadline()
    }

    fn expire(&self, timers: &mut Timers<Caller>, context: &Context<'_>) -> Decision<()> {
        let due = timers.pop_due(context.now.monotonic);
        Decision { answers: due.into_iter().map(|caller| (caller, Ok(()))).collect(), ..Decision::default() }
    }

    fn forget(timers: &mut Timers<Caller>, caller: Caller) {
        timers.cancel(&caller);
    }

    fn replay(&mut self, _record: &CoordinatorRecord) {}
}

fn lobby() -> Runtime<Lobby> {
    let mut runtime = Runtime::new(Mutant::None);
    with_context(Ok(()), 0, |context| runtime.lead(context, LOG, Offset(0), Offset(0)));
    runtime
}

#[test]
fn a_request_that_would_wait_is_refused_when_the_log_takes_no_records() {
    let mut runtime = lobby();
    let refused = Err(ErrorCode::CoordinatorNotAvailable);
    let effects = with_context(refused, 0, |context| runtime.ask(context, LOG, caller(1), ()));
    assert!(matches!(&effects[..], [Effect::Answer { caller: Caller { request: 1, .. }, answer }] if *answer == refused));
    assert!(!runtime.is_open(LOG, caller(1)));
    assert_eq!(runtime.next_deadline(), None);
}

#[test]
fn timers_run_when_they_are_due_and_the_log_takes_records() {
    let mut runtime = lobby();
    let ask = |context: &Context<'_>| runtime.ask(context, LOG, caller(1), ());
    assert!(matches!(with_context(Ok(()), 0, ask)[..], [Effect::Append { number: 2, .. }]));
    let commit = AppendEnd::Done { base_offset: Offset(0), repeated_ms: None };
    assert!(runtime.appended(LOG, 2, commit).is_empty());
    assert_eq!(runtime.next_deadline(), Some(Instant(10_000)));
    assert_eq!((runtime.due(Instant(9_999)), runtime.due(Instant(10_000))), (vec![], vec![LOG]));
    let full = Err(ErrorCode::CoordinatorNotAvailable);
    assert!(with_context(full, 10_000, |context| runtime.expire(context, LOG)).is_empty());
    assert_eq!(runtime.next_deadline(), Some(Instant(10_000 + ROOM_RETRY_MS * 1_000)));
    let effects = with_context(Ok(()), 2_000_000, |context| runtime.expire(context, LOG));
    assert!(matches!(effects[..], [Effect::Answer { answer: Ok(()), .. }]), "{effects:?}");
    assert_eq!(runtime.next_deadline(), None);
}

#[test]
fn many_timers_take_turns_with_other_work() {
    let mut runtime = lobby();
    for request in 0..=COORDINATOR_TIMERS_PER_ROUND as u64 {
        with_context(Ok(()), 0, |context| runtime.ask(context, LOG, caller(request), ()));
    }
    with_context(Ok(()), 10_000, |context| runtime.expire(context, LOG));
    assert_eq!(runtime.due(Instant(10_000)), [LOG], "one timer is left for the next round");
    with_context(Ok(()), 10_000, |context| runtime.expire(context, LOG));
    assert_eq!(runtime.next_deadline(), None);
}

#[test]
fn the_timers_of_a_lost_leadership_are_gone() {
    let mut runtime = lobby();
    with_context(Ok(()), 0, |context| runtime.ask(context, LOG, caller(1), ()));
    assert!(runtime.next_deadline().is_some());
    runtime.resign(LOG);
    assert_eq!(runtime.next_deadline(), None);
}

#[test]
fn a_load_ends_when_compaction_has_removed_the_last_records() {
    let mut runtime = Runtime::<Tally>::new(Mutant::None);
    let effects = with_context(Ok(()), 0, |context| runtime.lead(context, LOG, Offset(0), Offset(5)));
    let [Effect::Read { number, .. }] = effects[..] else { panic!("{effects:?}") };
    with_context(Ok(()), 0, |context| runtime.loaded(context, LOG, number, &[])).expect("a good log");
    assert!(runtime.state(LOG).is_some());
}
