//! The state that all clients of a test round share: the scheduled operations, the client libraries, the topics, the clock and
//! the recorded results.

use super::library::{Libraries, Library, Session};
use super::successes::Successes;
use super::topics::{Lives, Place};
use crate::Result;
use crate::tool::locked;
use ottla_history::{Action, Details, History, Key, Offset, Op, Process, Step, Type};
use ottla_plan::{Plan, Topic};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, OnceLock};
use std::time::{Duration, Instant};

/// A library repeats a request after a timeout of a second or more. A faster operation has left no request on its way.
pub const RETRY_TIME_MIN: Duration = Duration::from_millis(900);

/// See the module.
pub struct Scene {
    pub plan: Plan,
    pub bootstrap: String,
    pub folder: PathBuf,
    pub libraries: Libraries,
    pub topics: Mutex<BTreeMap<String, Lives>>,
    /// The highest offset that a client has seen in each key.
    pub highest: Mutex<BTreeMap<Key, Offset>>,
    /// The number of operations that no client performed, by the reason and their name.
    pub skipped: Mutex<BTreeMap<(&'static str, &'static str), u64>>,
    pub successes: Mutex<Successes>,
    history: Mutex<History>,
    zero: OnceLock<Instant>,
    is_stopping: AtomicBool,
    processes: AtomicU64,
    values: AtomicU64,
    keys: AtomicU64,
}

impl Scene {
    pub fn new(plan: &Plan, bootstrap: &str, folder: &Path) -> Result<Scene> {
        Ok(Scene {
            plan: plan.clone(),
            bootstrap: bootstrap.to_string(),
            folder: folder.to_path_buf(),
            libraries: Libraries::new(folder)?,
            topics: Mutex::default(),
            highest: Mutex::default(),
            skipped: Mutex::default(),
            successes: Mutex::default(),
            history: Mutex::default(),
            zero: OnceLock::new(),
            is_stopping: AtomicBool::new(false),
            processes: AtomicU64::new(0),
            // Workers report a damaged record as 0.
            values: AtomicU64::new(1),
            keys: AtomicU64::new(0),
        })
    }

    /// Earlier operations have the time 0.
    pub fn start_clock(&self) {
        self.zero.get_or_init(Instant::now);
    }

    pub fn now(&self) -> Duration {
        self.zero.get().map_or(Duration::ZERO, Instant::elapsed)
    }

    /// Sleeps until this time of the plan, or until the clients must stop.
    pub fn sleep_until(&self, time: Duration) {
        while let Some(left) = time.checked_sub(self.now()).filter(|_| !self.is_stopping()) {
            std::thread::sleep(left.min(Duration::from_millis(200)));
        }
    }

    pub fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    /// A session with a process number that the history does not have yet.
    pub fn open(&self, library: Library) -> Result<Session> {
        self.libraries.open(library, self.new_process())
    }

    pub fn new_process(&self) -> u64 {
        self.processes.fetch_add(1, Ordering::Relaxed)
    }

    pub fn new_value(&self) -> u64 {
        self.values.fetch_add(1, Ordering::Relaxed)
    }

    /// The first of so many new keys.
    pub fn new_keys(&self, count: u64) -> Key {
        self.keys.fetch_add(count, Ordering::Relaxed)
    }

    /// `Plan::check` makes sure that operations name only topics of the plan.
    pub fn topic(&self, name: &str) -> &Topic {
        self.plan.topics.iter().find(|topic| topic.name == name).expect("the plan has the topic")
    }

    /// The key of a topic's partition 0, unless the topic is between two lives.
    pub fn first_key(&self, topic: &str) -> Option<Key> {
        locked(&self.topics).get(topic)?.first_key
    }

    pub fn key(&self, place: &Place) -> Option<Key> {
        Some(self.first_key(&place.topic)? + place.partition)
    }

    pub fn saw(&self, key: Key, offset: Offset) {
        locked(&self.highest).entry(key).and_modify(|highest| *highest = offset.max(*highest)).or_insert(offset);
    }

    /// Adds an entry to the history. The time is read under the lock, so times ascend with the order.
    pub fn record(&self, process: u64, kind: Type, action: Action, details: Details) {
        let mut history = locked(&self.history);
        history.ops.push(Op::new(self.now().as_nanos() as u64, process, kind, action).with(details));
    }

    /// Adds an operation whose duration does not matter to the checker.
    pub fn record_whole(&self, process: u64, outcome: Type, action: Action, details: Details) {
        self.record(process, Type::Invoke, action.clone(), details.clone());
        self.record(process, outcome, action, details);
    }

    /// Moves the acknowledged records out of the open send of a process, into a successful send of their own. The checker would
    /// not miss them in a send with an unknown outcome. Returns the other records.
    pub fn split_send(&self, process: u64, steps: Vec<Step>, details: &Details) -> Vec<Step> {
        let (acknowledged, others): (Vec<Step>, Vec<Step>) =
            steps.into_iter().partition(|step| matches!(step, Step::Send { offset: Some(_), .. }));
        if acknowledged.is_empty() || others.is_empty() {
            return [acknowledged, others].concat();
        }
        let own = self.new_process();
        {
            let ops = &mut locked(&self.history).ops;
            let place = ops.iter().rposition(|op| op.process == Process::Client(process)).expect("the send has begun");
            let Action::Send(invoked) = &mut ops[place].action else { unreachable!("the last operation is the send") };
            let moved = invoked.extract_if(.., |step| !others.contains(step)).collect();
            ops.insert(place, Op::new(ops[place].time_ns, own, Type::Invoke, Action::Send(moved)));
        }
        self.record(own, Type::Ok, Action::Send(acknowledged), Details { error: String::new(), ..details.clone() });
        others
    }

    pub fn take_history(&self) -> History {
        std::mem::take(&mut locked(&self.history))
    }
}
