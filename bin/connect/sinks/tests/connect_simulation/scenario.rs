//! The course of one seed: the application writes during faults, the faults end, and all must come to rest in the right state.
//!
//! A task may fail only if its data is really in doubt: the source after a gap in its database, and any task after the restore of
//! a backup that the source has passed. A task that does not fail then must still keep its whole promise.

use crate::agenda::{MS, SECOND};
use crate::checks::{self, Event, ensure};
use crate::cluster::{Cluster, Stored};
use crate::link::Shared;
use crate::model::{Database, TOPIC, Target};
use crate::simulation::{Simulation, Verdict};
use crate::sites::SOURCE;
use crate::worker::{Definition, Worker};
use crate::{database, targets};
use futures_util::future::join3;
use ottla_base::random::Random;
use ottla_connect_runtime::Mutant;
use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeSet;
use std::rc::Rc;

type NewTarget = fn(&mut Random) -> Box<dyn Target>;
type SharedTarget = Rc<RefCell<Box<dyn Target>>>;

/// The application writes, and faults begin, for so long.
const STORM_US: u64 = 1_600 * MS;
const SHOP: &str = "shop";
const TARGETS: [(&str, NewTarget); 3] = [("postgres", targets::postgres), ("redis", targets::redis), ("search", targets::search)];
const JSON: &str = "key.converter=JsonConverter value.converter=JsonConverter";

struct Scenario {
    it: Rc<Simulation>,
    cluster: Rc<Cluster>,
    random: RefCell<Random>,
    database: Rc<RefCell<Box<dyn Database>>>,
    targets: Vec<(&'static str, SharedTarget)>,
    /// That of the source is the first.
    definitions: Vec<Definition>,
    refused: BTreeSet<i32>,
    /// The number of changes at a time when the source had committed a record.
    copied_max: Cell<usize>,
    has_gap: Cell<bool>,
    has_lost_records: Cell<bool>,
}

pub async fn run(it: &Rc<Simulation>, mutant: Option<Mutant>) -> Verdict {
    let this = Scenario::draw(it, mutant).await;
    (0..it.below(15)).for_each(|_| this.work());
    let mut worker = Worker::start(&this.cluster, &this.definitions);
    this.storm(&mut worker).await;
    match it.below(8) {
        0 | 1 => this.make_gap(&worker).await,
        2 => worker = this.restore(worker).await?,
        _ => {}
    }
    let (records, events) = this.check_source(&worker).await?;
    for (name, target) in &this.targets {
        this.check_sink(&worker, name, target, &records, &events).await.map_err(|why| format!("{name}: {why}"))?;
    }
    if !this.refused.is_empty() && !this.has_gap.get() {
        this.replay(&mut worker, &events).await?;
    }
    Ok(())
}

impl Scenario {
    async fn draw(it: &Rc<Simulation>, mutant: Option<Mutant>) -> Scenario {
        let mut random = Random::stream(it.options.seed, 2);
        let chosen = if it.chance(1, 10) { TARGETS.to_vec() } else { vec![it.pick(&TARGETS)] };
        let schemas = chosen[0].0 == "postgres" || it.chance(1, 8);
        let converters = format!("{JSON} key.converter.schemas.enable={schemas} value.converter.schemas.enable={schemas}");
        let database = Rc::new(RefCell::new(database::new(&mut random)));
        let source = Definition::new(SHOP, Some(database.clone())).with(&converters);
        let mut definitions = vec![source.with(&format!("topic.creation.default.partitions={}", 1 + it.below(2)))];
        let refused = if it.chance(1, 3) { (0..12).filter(|_| it.chance(1, 4)).collect() } else { BTreeSet::new() };
        let targets = Vec::from_iter(chosen.into_iter().map(|(name, new)| (name, Rc::new(RefCell::new(new(&mut random))))));
        for (name, target) in &targets {
            target.borrow_mut().refuse(refused.clone());
            let sink = Definition::new(name, Some(target.clone())).with(&format!("{converters} topics={TOPIC}"));
            let letters = format!("errors.tolerance=all errors.deadletterqueue.topic.name={name}");
            definitions.push(sink.with(if refused.is_empty() && it.chance(2, 3) { "" } else { &letters }));
        }
        Scenario {
            it: it.clone(),
            cluster: Cluster::start(it, it.pick(&[1, 1, 3]), mutant).await,
            random: RefCell::new(random),
            database,
            targets,
            definitions,
            refused,
            copied_max: Cell::new(usize::MAX),
            has_gap: Cell::new(false),
            has_lost_records: Cell::new(false),
        }
    }

    fn database(&self) -> RefMut<'_, Box<dyn Database>> {
        self.database.server().tick(self.it.agenda.now());
        self.database.borrow_mut()
    }

    fn work(&self) {
        self.database().work(&mut self.random.borrow_mut());
    }

    async fn work_for(&self, us: u64) {
        let until = self.it.now_us() + us;
        while self.it.now_us() < until {
            self.work();
            self.it.sleep(self.it.below(200 * MS)).await;
        }
    }

    async fn storm(&self, worker: &mut Worker) {
        let until = self.it.now_us() + STORM_US;
        let workers = async {
            while self.it.now_us() < until {
                self.it.sleep(self.it.below(STORM_US / 2)).await;
                self.disturb_worker(worker).await;
            }
        };
        let others = async {
            for _ in 0..self.it.below(4) {
                self.it.sleep(self.it.below(STORM_US / 2)).await;
                self.disturb_others().await;
            }
        };
        join3(self.work_for(STORM_US), workers, others).await;
    }

    async fn disturb_worker(&self, worker: &mut Worker) {
        let (it, us) = (&self.it, 100 * MS + self.it.below(400 * MS));
        worker.freeze(us).await;
        if worker.status(SHOP).counters.written > 0 {
            self.copied_max.set(self.copied_max.get().min(self.database().changes().len()));
        }
        // A restart must not hide a failure.
        if self.definitions.iter().any(|definition| worker.failure(definition.name).is_some()) {
            return;
        }
        let old = std::mem::replace(worker, Worker::start(&self.cluster, &self.definitions));
        if it.chance(1, 2) {
            return it.count("killed workers");
        }
        it.count("frozen workers");
        old.pulse.is_deposed.set(true);
        it.sleep(us + it.below(200 * MS)).await;
    }

    async fn disturb_others(&self) {
        let (it, us) = (&self.it, self.it.below(1_500 * MS) >> self.it.below(3));
        if it.chance(2, 5) {
            let shared = it.pick(&self.definitions).server.unwrap();
            shared.server().tick(it.agenda.now());
            return it.count(shared.server().disturb(&mut self.random.borrow_mut()));
        }
        let broker = it.index(it.site(SOURCE).brokers);
        self.cluster.is_impatient.set(it.chance(1, 2));
        it.count(self.inject(broker, us));
        it.sleep(us).await;
        self.cluster.is_impatient.set(false);
        self.cluster.break_percent.set(0);
        let mut site = it.site(SOURCE);
        site.loss_percent = 0;
        site.world.heal();
        site.world.restart(broker);
    }

    fn inject(&self, broker: usize, us: u64) -> &'static str {
        let mut site = self.it.site(SOURCE);
        match self.it.below(if site.brokers == 1 { 6 } else { 8 }) {
            0 => {
                site.world.crash(broker);
                "crashed brokers"
            }
            1 => {
                site.world.pause(broker, us / MS);
                "paused brokers"
            }
            2 | 3 => {
                site.loss_percent = 8;
                "lossy ways to brokers"
            }
            4 | 5 => {
                self.cluster.break_percent.set(15);
                "lossy ways to databases"
            }
            _ => {
                site.world.isolate(broker);
                "isolated brokers"
            }
        }
    }

    async fn make_gap(&self, worker: &Worker) {
        self.work_for(self.it.below(SECOND / 2)).await;
        if worker.failure(SHOP).is_none() {
            (0..self.it.below(8)).for_each(|_| self.work());
            self.it.count(self.database().make_gap(&mut self.random.borrow_mut()));
            self.has_gap.set(true);
            self.work_for(250 * MS).await;
        }
    }

    /// With a stopped source, all must go on exactly, however far the sinks are.
    async fn restore(&self, worker: Worker) -> Verdict<Worker> {
        self.check_source(&worker).await?;
        self.work_for(250 * MS).await;
        let is_planned = self.it.chance(1, 2);
        if is_planned {
            worker.stop(SHOP).await;
            // Dead letters from after the backup would be lost.
            for (name, _) in self.targets.iter().filter(|_| !self.refused.is_empty()) {
                worker.stop(name).await;
            }
        }
        self.cluster.back_up().await?;
        self.work_for(self.it.below(SECOND / 2)).await;
        drop(worker);
        self.cluster.restore().await?;
        self.it.count(if is_planned { "planned restores" } else { "restores after a disaster" });
        self.has_gap.set(!is_planned);
        self.has_lost_records.set(!is_planned);
        let worker = Worker::start(&self.cluster, &self.definitions);
        self.work_for(250 * MS).await;
        Ok(worker)
    }

    async fn check_source(&self, worker: &Worker) -> Verdict<(Vec<Stored>, Vec<Event>)> {
        self.database().settle();
        let is_at_rest = || {
            let status = worker.status(SHOP);
            worker.failure(SHOP).is_some() || (self.database().is_confirmed() && status.is_open && status.activity.is_none())
        };
        let stands_still = || format!("the slot does not advance: {:?}", worker.status(SHOP));
        let mut found = Default::default();
        let check = async || {
            ensure(is_at_rest(), stands_still)?;
            let failure = worker.failure(SHOP);
            let records = self.cluster.read(TOPIC).await;
            let events = checks::events(&records);
            checks::no_change_twice(&events)?;
            if let Some(why) = failure {
                ensure(self.has_gap.get() && why.contains("ottla connect reset"), || format!("the source fails: {why}"))?;
                self.it.count("sources that name a gap");
            } else {
                checks::each_change_once(&events, &self.database().changes(), self.copied_max.get())?;
                ensure(checks::rows_of(&events) == self.database().rows(), || "the topic ends with other rows".to_owned())?;
                self.it.count("checked topics");
            }
            found = (records, events);
            Ok(())
        };
        self.cluster.eventually(check).await?;
        Ok(found)
    }

    async fn check_sink(
        &self,
        worker: &Worker,
        name: &str,
        target: &SharedTarget,
        records: &[Stored],
        events: &[Event],
    ) -> Verdict {
        let mut wanted = checks::rows_of(events);
        wanted.retain(|id, _| !self.refused.contains(id));
        let check = async || {
            if let Some(why) = worker.failure(name) {
                ensure(self.has_lost_records.get() && why.contains("restore"), || format!("the sink fails: {why}"))?;
                self.it.count("sinks that have passed a backup");
                return Ok(());
            }
            let (status, rows) = (worker.status(name), target.borrow().rows());
            let is_at_rest = status.is_open && status.lag == Some(0) && status.outage.is_none();
            ensure(is_at_rest, || format!("the sink does not catch up: {status:?}"))?;
            ensure(rows == wanted, || format!("the target has {rows:?}, but the topic {wanted:?}"))?;
            checks::each_effect_once(events, &target.borrow().effects())?;
            if name != "search" {
                checks::no_effect_missing(events, &target.borrow().effects(), &self.refused)?;
            }
            checks::each_letter_once(records, events, &self.cluster.read(name).await, &self.refused)?;
            self.it.count(&format!("checked {name}"));
            Ok(())
        };
        self.cluster.eventually(check).await
    }

    /// An old row may come back after its delete. All other rows must end right.
    async fn replay(&self, worker: &mut Worker, events: &[Event]) -> Verdict {
        let ((name, target), definition) = (&self.targets[0], &self.definitions[1]);
        worker.stop(name).await;
        target.borrow_mut().refuse(BTreeSet::new());
        let (connector, io) = definition.open(&self.cluster);
        self.cluster.eventually(async || connector.order_replay(&io).await.map(drop).map_err(|error| error.to_string())).await?;
        worker.run(definition);
        self.disturb_worker(worker).await;
        let wanted = checks::rows_of(events);
        let check = async || {
            let (status, mut rows) = (worker.status(name), target.borrow().rows());
            rows.retain(|id, _| wanted.contains_key(id) || !self.refused.contains(id));
            ensure(status.is_open && !status.is_replaying, || format!("the replay does not end: {:?}", worker.failure(name)))?;
            ensure(rows == wanted, || format!("after the replay, {name} has {rows:?}, but the topic {wanted:?}"))
        };
        self.cluster.eventually(check).await?;
        self.it.count("checked replays");
        checks::each_effect_once(events, &target.borrow().effects())
    }
}
