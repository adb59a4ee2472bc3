//! [`Simulation`]: all that the tasks of one seed share, and the loop that polls them.

use crate::agenda::{Agenda, SECOND};
use crate::clients::Traffic;
use crate::ledger::Ledger;
use crate::sites::{Route, Site, Sites};
use crate::traps::Traps;
use futures_util::future::{AbortHandle, abortable};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ottla_backup::Mutant;
use ottla_base::random::{Random, keyed};
use ottla_client::carrier::Wait;
use ottla_client::{Client, Security};
use ottla_sim::store::SimStore;
use std::cell::{Cell, RefCell, RefMut};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

/// The error is a broken promise.
pub type Verdict<T = ()> = Result<T, String>;
/// How often each fault and each outcome has happened.
pub type Counters = BTreeMap<String, u64>;

const RUN_US_MAX: u64 = 3_600 * SECOND;

#[derive(Clone, Copy)]
pub struct Options {
    pub host: ottla_sim::World,
    pub seed: u64,
    pub mutant: Option<Mutant>,
    pub is_printing: bool,
}

#[derive(PartialEq, Eq, Debug)]
pub struct Outcome {
    pub counters: Counters,
    trace: u64,
}

pub struct Simulation {
    pub options: Options,
    pub agenda: Agenda,
    pub sites: RefCell<Sites>,
    /// The place of the backups.
    pub store: Arc<Mutex<SimStore>>,
    pub ledger: RefCell<Ledger>,
    pub traffic: Traffic,
    pub traps: Traps,
    /// The ids of the commands that run, and the last id.
    pub processes: RefCell<(BTreeSet<u32>, u32)>,
    random: RefCell<Random>,
    spawned: RefCell<Vec<Wait<'static, ()>>>,
    counters: RefCell<Counters>,
    trace: Cell<u64>,
}

/// Ends its task when it is dropped.
pub struct Spawned(AbortHandle);

impl Drop for Spawned {
    fn drop(&mut self) {
        self.0.abort();
    }
}

struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Simulation {
    pub fn run(options: Options, user: impl AsyncFnOnce(&Rc<Simulation>) -> Verdict) -> Verdict<Outcome> {
        let agenda = Agenda::default();
        let this = Rc::new(Simulation {
            options,
            sites: RefCell::new(Sites::new(options.host, options.seed, agenda.clone())),
            agenda,
            store: Arc::new(Mutex::new(SimStore::new(options.seed))),
            ledger: RefCell::default(),
            traffic: Traffic::default(),
            traps: Traps::default(),
            processes: RefCell::default(),
            random: RefCell::new(Random::stream(options.seed, 0)),
            spawned: RefCell::default(),
            counters: RefCell::default(),
            trace: Cell::new(0),
        });
        let verdict = this.poll_until(user(&this));
        this.spawned.take();
        this.agenda.clear();
        let (mut counters, sites) = (this.counters.take(), this.sites.borrow());
        counters.insert("lost replies".into(), sites.lost_replies);
        verdict.map(|()| Outcome { counters, trace: this.trace.get() ^ sites.trace() })
    }

    fn poll_until(&self, user: impl Future<Output = Verdict>) -> Verdict {
        let (woken, mut tasks) = (Arc::new(Woken(AtomicBool::new(true))), FuturesUnordered::<Wait<'_, _>>::new());
        let waker = Waker::from(woken.clone());
        tasks.push(Box::pin(user.map(Some)));
        while self.now_us() < RUN_US_MAX {
            while woken.0.swap(false, Ordering::Relaxed) || !self.spawned.borrow().is_empty() {
                self.spawned.take().into_iter().for_each(|task| tasks.push(Box::pin(task.map(|()| None))));
                match tasks.poll_next_unpin(&mut Context::from_waker(&waker)) {
                    Poll::Ready(Some(Some(verdict))) => return verdict,
                    Poll::Ready(_) => waker.wake_by_ref(),
                    Poll::Pending => {}
                }
            }
            let now_us = self.sites.borrow_mut().step();
            self.agenda.advance(now_us);
        }
        Err("the run does not end".into())
    }

    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) -> Spawned {
        let (task, handle) = abortable(task);
        self.spawned.borrow_mut().push(Box::pin(task.map(drop)));
        Spawned(handle)
    }

    pub fn now_us(&self) -> u64 {
        self.agenda.now_us()
    }

    pub fn sleep(&self, us: u64) -> Wait<'static, ()> {
        self.agenda.sleep(us)
    }

    pub fn site(&self, site: usize) -> RefMut<'_, Site> {
        RefMut::map(self.sites.borrow_mut(), |sites| sites.get(site))
    }

    /// Puts an empty cluster in the place of this one.
    pub fn wipe(&self, site: usize) {
        let brokers = self.site(site).brokers;
        self.sites.borrow_mut().start(site, brokers, self.chance(1, 2));
    }

    pub fn address(&self, site: usize) -> String {
        self.sites.borrow().addresses(site).join(",")
    }

    pub fn route(&self, site: usize) -> Route {
        Route { agenda: self.agenda.clone(), site, latency_us: 0, deeds: Arc::default(), traps: Traps::default() }
    }

    /// It outwaits each pause of a broker, so none of its requests arrives after a later one.
    pub fn client(&self, site: usize) -> Client {
        let addresses = self.sites.borrow().addresses(site);
        Client::new(addresses, Security::default(), Duration::from_secs(20)).carried_by(Arc::new(self.route(site)))
    }

    pub fn below(&self, bound: u64) -> u64 {
        self.random.borrow_mut().below(bound)
    }

    pub fn chance(&self, numerator: u64, denominator: u64) -> bool {
        self.below(denominator) < numerator
    }

    pub fn index(&self, count: usize) -> usize {
        self.below(count as u64).try_into().unwrap()
    }

    pub fn pick<T: Clone>(&self, choices: &[T]) -> T {
        choices[self.index(choices.len())].clone()
    }

    pub fn id(&self) -> u128 {
        self.random.borrow_mut().id128()
    }

    /// Counts an event, and adds it to the trace.
    pub fn count(&self, event: &str) {
        *self.counters.borrow_mut().entry(event.to_owned()).or_default() += 1;
        self.note(format_args!("({event})"));
    }

    /// Adds a line to the trace.
    pub fn note(&self, line: impl Display) {
        let line = line.to_string();
        let checksum = ottla_store::checksum(&[line.clone().into()]);
        self.trace.set(keyed(self.trace.get(), &[self.now_us(), checksum]));
        if self.options.is_printing {
            println!("{:10.3} {}", self.agenda.now().as_secs_f64(), line.trim_end());
        }
    }
}
