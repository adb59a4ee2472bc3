//! [`Round`]: a stretch of time with overlapping commands, the source's traffic, and faults. All faults end with it.

use crate::agenda::{MS, SECOND};
use crate::owner::Owner;
use crate::process::{self, Fate, Ran};
use crate::simulation::Simulation;
use crate::sites::{Hold, SOURCE, TARGET};
use futures_util::future::{join_all, join3};
use std::rc::Rc;

/// The brokers need so long to elect leaders, and to learn all that they have missed.
const RECOVERY_US: u64 = 2 * SECOND;

/// Longer than the lease of a lock.
const LONG_STALL_US: u64 = 35 * SECOND;

pub struct Round<'a> {
    simulation: &'a Rc<Simulation>,
    pub latency_us: u64,
    /// About the time that a command needs.
    pub span_us: u64,
}

impl Round<'_> {
    pub fn draw(simulation: &Rc<Simulation>) -> Round<'_> {
        let latency_us = simulation.pick(&[0, MS, 5 * MS, 25 * MS]);
        Round { simulation, latency_us, span_us: 60 * MS + 110 * latency_us }
    }

    fn draw_fate(&self, line: &str) -> Fate {
        let it = self.simulation;
        // A command without a cluster makes few requests.
        let steps = if line.contains("--bootstrap-server") { 32 << it.below(4) } else { 12 };
        let step = |one_in| it.chance(1, one_in).then(|| 1 + it.below(steps));
        let stall_us = if it.chance(1, 5) { LONG_STALL_US } else { it.below(5 * self.span_us) };
        let (machine, is_impatient) = (u64::from(it.chance(1, 6)), it.chance(1, 3));
        let hold = it.chance(1, 8).then(|| Hold { changes: it.below(12), us: it.below(5 * self.span_us) });
        Fate {
            hold,
            latency_us: self.latency_us,
            machine,
            is_impatient,
            killed_at_step: step(4),
            stalls_at_step: step(2),
            stall_us,
        }
    }

    /// Returns the commands in the order of their lines. Without an owner, the source gets no changes.
    pub async fn play(&self, lines: &[String], owner: Option<&mut Owner>) -> Vec<Ran> {
        let it = self.simulation;
        let commands = lines.iter().map(async |line| {
            it.sleep(it.below(self.span_us >> it.below(6))).await;
            process::run(it, line, self.draw_fate(line)).await
        });
        let changes = async {
            let Some(owner) = owner else { return };
            for _ in 0..it.below(4) {
                it.sleep(it.below(self.span_us)).await;
                owner.change(it).await;
            }
        };
        self.disturb_store();
        let (ran, (), ()) = join3(join_all(commands), changes, self.disturb_brokers()).await;
        it.store.lock().unwrap().calm();
        // The other brokers hear of the last change.
        it.sleep(20 * MS).await;
        ran
    }

    fn disturb_store(&self) {
        let (it, mut store) = (self.simulation, self.simulation.store.lock().unwrap());
        let rate = |event, one_in, ppm| {
            let is_on = it.chance(1, one_in);
            is_on.then(|| it.count(event)).map_or(0, |()| ppm)
        };
        store.delay_us_max = it.pick(&[MS, MS, self.span_us / 20]);
        store.late_ppm = rate("late stores", 2, 60_000);
        store.failure_ppm = rate("failing stores", 4, 60_000);
        store.away_ppm = rate("absent stores", 10, 400_000);
        store.damage_ppm = rate("damaged stores", 8, 200_000);
    }

    async fn disturb_brokers(&self) {
        let it = self.simulation;
        if it.chance(3, 5) {
            return;
        }
        it.sleep(it.below(self.span_us)).await;
        let (number, us) = (it.pick(&[SOURCE, TARGET]), it.below((5 * SECOND) >> it.below(4)));
        let broker = it.index(it.site(number).brokers);
        let fault = self.inject(number, broker, us);
        it.note(format_args!("broker {broker} of {} has a fault for {us} us", it.address(number)));
        it.count(fault);
        it.sleep(us).await;
        {
            let mut site = it.site(number);
            site.loss_percent = 0;
            site.world.store().calm();
            site.world.heal();
            site.world.restart(broker);
        }
        it.sleep(RECOVERY_US).await;
    }

    fn inject(&self, number: usize, broker: usize, us: u64) -> &'static str {
        let mut site = self.simulation.site(number);
        match self.simulation.below(if site.brokers == 1 { 6 } else { 8 }) {
            0 => {
                site.world.crash(broker);
                "crashed brokers"
            }
            1 => {
                site.world.kill(broker);
                "killed brokers"
            }
            2 => {
                site.world.pause(broker, us / MS);
                "paused brokers"
            }
            3 => {
                site.world.set_store_away(true);
                "absent tiers"
            }
            4 | 5 => {
                site.loss_percent = 10;
                "lossy networks"
            }
            _ => {
                site.world.isolate(broker);
                "isolated brokers"
            }
        }
    }
}
