//! Draws a query, its input and faults from a seed. The sink and the dead-letter topic must have exactly the model's records.

use crate::BROKERS;
use crate::cluster::{Cluster, DEAD_LETTERS};
use crate::store::SimulatedStore;
use crate::workload::{SINK, Workload, dead_letters};
use crate::writer::Writer;
use ottla_base::random::Random;
use ottla_base::record::Codec;
use ottla_sim::{RECOVERY_US, World, workers};
use ottla_sql_runtime::{Counters, End, Mutant, Phase, Store};
use std::task::Poll;
use std::time::Duration;

const FAULTS: usize = 6;
const CHUNKS_PER_FAULT: usize = 3;
/// The places of the servers. All further ones are predecessors that don't know of their successor.
const ACTIVE: usize = 0;
const STANDBY: usize = 1;

/// Shows that the faults have hit, and that a seed repeats its run.
#[derive(Default, PartialEq, Eq, Debug)]
struct Outcome {
    counters: Counters,
    fenced: usize,
    end_us: u64,
}

struct Run {
    cluster: Cluster,
    workload: Workload,
    writer: Writer,
    random: Random,
    outcome: Outcome,
}

impl Run {
    fn new(world: World, seed: u64, mutant: Option<Mutant>) -> Run {
        use Workload::{FinalHopping, FinalSessions, FinalTumbling, RegroupedCount, StreamJoin, TableJoin, WindowedCount};
        let mut random = Random::stream(seed, 0);
        let workloads = [
            WindowedCount,
            TableJoin,
            WindowedCount,
            StreamJoin,
            RegroupedCount,
            FinalTumbling,
            FinalHopping,
            FinalSessions,
            TableJoin,
        ];
        let workload = workloads[usize::try_from(seed % 9).unwrap()];
        let mut cluster = Cluster::new(world, seed, workload.statement());
        (cluster.mutant, cluster.has_old_protocol) = (mutant, seed % 4 == 3);
        cluster.settings.commit_interval = Duration::from_millis(pick(&mut random, &[0, 20, 100]));
        let buffer_bytes = pick(&mut random, &[1_000, 4_000, 1_000_000]);
        cluster.servers =
            vec![cluster.active(SimulatedStore::new(buffer_bytes)), cluster.standby(SimulatedStore::new(buffer_bytes))];
        let writer = Writer::new((!workload.needs_order()).then_some("writer"), pick(&mut random, &[Codec::None, Codec::Snappy]));
        Run { cluster, workload, writer, random, outcome: Outcome::default() }
    }

    fn work(&mut self, us: u64) -> Result<(), String> {
        self.cluster.run_for(us, |exchange, _| {
            let _ = self.writer.poll(exchange);
            Poll::<()>::Pending
        });
        for end in self.cluster.servers.iter().filter_map(|server| server.end.as_ref()) {
            match end {
                End::Failed(why) => return Err(format!("the query fails: {why}")),
                End::Fenced => self.outcome.fenced += 1,
                End::Stopped => {}
            }
        }
        if self.cluster.servers[ACTIVE].end.is_some() {
            self.restart(ACTIVE);
        }
        self.cluster.servers.retain(|server| server.end.is_none());
        Ok(())
    }

    fn restart(&mut self, place: usize) {
        let old = &self.cluster.servers[place];
        self.outcome.counters += old.runner.status().counters;
        let store = old.store.clone();
        self.cluster.servers[place] = if place == ACTIVE { self.cluster.active(store) } else { self.cluster.standby(store) };
    }

    fn kill(&mut self, place: usize) {
        let store = &mut self.cluster.servers[place].store;
        match self.random.below(4) {
            0 => store.clear().unwrap(),
            1 => store.lose_unsynced(),
            _ => store.sync(),
        }
        self.restart(place);
    }

    fn promote_standby(&mut self) {
        self.cluster.servers.swap(ACTIVE, STANDBY);
        self.restart(ACTIVE);
    }

    /// Injects a fault, and returns how long it lasts.
    fn fault(&mut self) -> u64 {
        let (now, broker) = (self.cluster.world.now_us(), pick(&mut self.random, &[0, 1, 2]));
        // In the old protocol, a late request can end the next transaction (KIP-890). So its brokers have no faults.
        let kinds = if self.cluster.has_old_protocol {
            11
        } else if self.workload.needs_order() {
            13
        } else {
            15
        };
        let (kind, active) = (self.random.below(kinds), &mut self.cluster.servers[ACTIVE]);
        match kind {
            0 | 1 => self.kill(ACTIVE),
            2 => self.kill(STANDBY),
            3 => {
                self.promote_standby();
                self.kill(STANDBY);
            }
            4 | 5 => {
                active.paused_until = now + self.random.below(if kind == 4 { 30_000 } else { 1_500_000 });
                let store = SimulatedStore::new(active.store.buffer_bytes());
                let standby = self.cluster.standby(store);
                self.promote_standby();
                self.cluster.servers.insert(STANDBY, standby);
            }
            6 => active.runner.stop(),
            7..=10 => {
                active.impatient_until = if kind >= 9 { now + 200_000 } else { 0 };
                self.cluster.world.drop_next_reply(active.client + usize::from(kind == 7));
            }
            11 => self.cluster.world.kill(broker),
            12 => self.cluster.world.crash(broker),
            13 => self.cluster.world.isolate(broker),
            _ => self.cluster.world.pause(broker, self.random.below(2_000)),
        }
        if kind >= 11 && self.random.below(3) == 0 {
            self.promote_standby();
            self.kill(STANDBY);
        }
        self.random.between(1_000, if kind >= 11 { 1_500_000 } else { 400_000 })
    }

    fn heal(&mut self) {
        self.cluster.world.heal();
        for broker in 0..BROKERS {
            if !self.cluster.world.is_up(broker) {
                self.cluster.world.restart(broker);
            }
        }
    }

    /// Waits for the expected records. A record beyond them fails at once.
    fn finish(&mut self, expected: &[(&str, Vec<String>)]) -> Result<(), String> {
        let deadline = self.cluster.world.now_us() + RECOVERY_US;
        self.cluster.servers.truncate(STANDBY + 1);
        loop {
            self.work(200_000)?;
            let Some(lack) = self.lack(expected)? else { return Ok(()) };
            if self.cluster.world.now_us() > deadline {
                return Err(lack);
            }
        }
    }

    fn lack(&mut self, expected: &[(&str, Vec<String>)]) -> Result<Option<String>, String> {
        let status = self.cluster.servers[ACTIVE].runner.status();
        if !self.writer.chunks.is_empty() || status.phase != Phase::Running || status.lag > 0 || status.problem.is_some() {
            return Ok(Some(format!("the query does not catch up: {status:?}")));
        }
        for (topic, expected) in expected {
            let (mut missing, mut records) = (expected.clone(), self.cluster.read(topic));
            if *topic == SINK
                && let Err(why) = self.workload.check_split_key(&mut records, &mut missing)
            {
                return Ok(Some(why));
            }
            for found in records {
                let place = missing.iter().position(|line| *line == found);
                missing.swap_remove(place.ok_or_else(|| format!("topic {topic} has the wrong or repeated record {found}"))?);
            }
            if !missing.is_empty() {
                return Ok(Some(format!("topic {topic} lacks {missing:?}")));
            }
        }
        let [active, standby] = [ACTIVE, STANDBY].map(|place| self.cluster.servers[place].store.entries());
        Ok((active != standby).then(|| "the standby has another state than the active server".to_owned()))
    }
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[usize::try_from(random.bits() >> 32).unwrap() % choices.len()]
}

fn simulate(world: World, seed: u64, mutant: Option<Mutant>) -> Result<Outcome, String> {
    let mut run = Run::new(world, seed, mutant);
    let draw = if run.workload.is_final() && seed / 9 % 2 == 1 { Workload::draw_split } else { Workload::draw };
    let input = draw(run.workload, &mut run.random, FAULTS * CHUNKS_PER_FAULT);
    run.work(500_000)?;
    for chunks in input.chunks(CHUNKS_PER_FAULT) {
        // The fault comes while these records are on their way through the query.
        run.writer.chunks.extend(chunks.iter().cloned());
        let us = run.random.below(80_000);
        run.work(us)?;
        let us = run.fault();
        run.work(us)?;
        run.heal();
    }
    run.finish(&[(SINK, run.workload.results(&input)), (DEAD_LETTERS, dead_letters(&input))])?;
    Ok(Outcome { end_us: run.cluster.world.now_us(), ..run.outcome })
}

fn campaign(world: World, test: &str) {
    let number = |name, default| std::env::var(name).map_or(default, |text| text.parse::<usize>().expect("a number"));
    let (base, seeds) = (number("SIM_BASE", 0), number("SIM_SQL_SEEDS", 20));
    let run = |number: usize| {
        let seed = (base + number) as u64;
        let outcome = std::panic::catch_unwind(|| simulate(world, seed, None)).unwrap_or_else(|_| Err("a panic".to_owned()));
        outcome.map_err(|why| {
            format!("seed {seed}: {why}\nreplay: SIM_BASE={seed} SIM_SQL_SEEDS=1 cargo test --test simulation {test}")
        })
    };
    let outcomes = workers::until(seeds, workers::processors(), &run, &Result::is_err);
    let (mut counters, mut fenced) = (Counters::default(), 0);
    for outcome in outcomes.iter().map(|outcome| outcome.as_ref().unwrap_or_else(|why| panic!("{why}"))) {
        counters += outcome.counters;
        fenced += outcome.fenced;
    }
    println!("{} seeds {test}: {fenced} fenced runners, {counters:?}", outcomes.len());
    let Counters { late_rows, dead_letters, recoveries, restored_records, .. } = counters;
    assert!(
        seeds < 20 || ![fenced as u64, late_rows, dead_letters, recoveries, restored_records].contains(&0),
        "a fault never hit"
    );
    assert_eq!(run(0), outcomes[0], "a seed gives the same run");
}

#[test]
fn each_input_counts_once_on_the_heap() {
    campaign(World::Heap, "on_the_heap");
}

#[test]
fn each_input_counts_once_under_madsim() {
    campaign(World::Madsim, "under_madsim");
}

#[test]
fn each_deliberate_bug_gives_wrong_records() {
    use Mutant::{ExpiryBeforeFinalRow, OffsetsOutsideTransaction, RestoreBeforeFence, StoreBeforeCommit, StreamTimeNotStored};
    for mutant in [StoreBeforeCommit, OffsetsOutsideTransaction, RestoreBeforeFence, StreamTimeNotStored, ExpiryBeforeFinalRow] {
        let wrong = |seed| Some((seed, simulate(World::Heap, seed, Some(mutant)).err().filter(|why| why.starts_with("topic "))?));
        let (seed, why) = (0..100).find_map(wrong).unwrap_or_else(|| panic!("{mutant:?} survives"));
        println!("{mutant:?} dies in seed {seed}: {why}");
    }
}
