//! Puts brokers into racks that are far apart, takes one rack away, and checks what `ottla cluster what-if` has foretold.
//!
//! A rack loses its disks only if that is foretold to be safe, so the usual checks judge the promise. With `check.what_if`,
//! each topic that can't stop must acknowledge a write in the second half of the outage. One of two racks loses its disks if
//! no topic can lose records, and then starts with `ottla.rebuild.lost.site`.

use super::{RACK_TOKEN, Run};
use crate::cluster::broker_id;
use crate::disk::CrashKind;
use crate::network::{End, Narrow};
use crate::report::FailureKind;
use ottla_core::controller::outage::Harm;
use ottla_core::ids::{BrokerId, LogId};
use ottla_plan::{OperationKind, Plan, Setting};

/// The check needs so many writes to a topic in that time. So a plan can't shrink to one without any.
const WRITES_MIN: usize = 8;
const QUEUE_BYTES: u64 = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct Racks {
    count: usize,
    delay_us: u64,
    bytes_per_s: u64,
    /// The time and the topic of each write, if the plan asks for the check.
    writes: Vec<(u64, String)>,
    /// The topics that must acknowledge a write after this time.
    awaited: Vec<(u64, String)>,
}

impl Racks {
    pub(super) fn of(plan: &Plan) -> Racks {
        let operations = plan.operations.iter().take_while(|_| plan.is(Setting::ChecksWhatIf));
        let writes = operations.filter_map(|it| {
            if let OperationKind::Produce { topic, .. } = &it.kind { Some((it.at, topic.clone())) } else { None }
        });
        Racks {
            count: plan.count(Setting::Racks),
            delay_us: plan.get(Setting::RacksDelay),
            bytes_per_s: plan.get(Setting::RacksRate),
            writes: writes.collect(),
            awaited: Vec::new(),
        }
    }

    /// Without racks, each broker is on its own.
    fn are_together(&self, one: usize, other: usize) -> bool {
        one.abs_diff(other).is_multiple_of(self.count)
    }
}

impl Run {
    /// Gives the links between racks their delay and width, until the faults end.
    pub(super) fn separate_racks(&mut self) {
        let (Racks { delay_us, bytes_per_s, .. }, brokers) = (&self.racks, self.cluster.shape.brokers);
        let pairs = (0..brokers).flat_map(|from| (0..brokers).map(move |to| (from, to)));
        for (from, to) in pairs.filter(|(from, to)| !self.racks.are_together(*from, *to)) {
            let (from, to) = (End::Broker(from), End::Broker(to));
            if *delay_us > 0 {
                self.cluster.slow_link(from, to, self.heal_at, *delay_us);
            }
            if *bytes_per_s < u64::MAX {
                self.cluster.narrow(from, to, self.heal_at, Narrow { bytes_per_s: *bytes_per_s, queue_bytes: QUEUE_BYTES });
            }
        }
    }

    /// Cuts off or destroys the rack of a broker.
    pub(super) fn lose_rack(&mut self, node: usize, us: u64, is_destroyed: bool) {
        let (lost, others): (Vec<usize>, Vec<usize>) =
            (0..self.cluster.shape.brokers).partition(|other| self.racks.are_together(node, *other));
        let forecast = self.foretell(&Vec::from_iter(lost.iter().map(|node| broker_id(*node).0)));
        let (half, end) = (self.cluster.now + us / 2, self.heal_at.min(self.cluster.now + us));
        for (topic, _) in forecast.iter().flatten().filter(|(_, harm)| !harm.could_stop) {
            let writes = self.racks.writes.iter().filter(|(at, name)| name == topic && (half..end).contains(at));
            self.racks.awaited.extend((writes.count() >= WRITES_MIN).then(|| (half, topic.clone())));
        }
        self.cluster.wake_at(end, RACK_TOKEN);

        // Nobody in the rack can close a connection any more.
        let outside = others.iter().copied().map(End::Broker).chain((0..self.cluster.shape.clients).map(End::Client));
        for (inside, outside) in outside.flat_map(|outside| lost.iter().map(move |node| (End::Broker(*node), outside))) {
            self.cluster.cut(inside, outside, us);
            self.cluster.cut(outside, inside, us);
        }
        let all =
            |is_meant: fn(&Harm) -> bool| forecast.as_ref().is_some_and(|topics| topics.iter().all(|(_, harm)| is_meant(harm)));
        let is_rebuilt = self.racks.count == 2 && all(|harm| !harm.could_lose);
        let is_safe =
            (is_rebuilt || all(|harm| harm.is_none())) && others.iter().all(|other| self.cluster.watch.is_whole(*other));
        if is_destroyed && is_safe && is_rebuilt {
            self.cluster.repairs.rebuilt.extend(&lost);
        }
        for node in lost.into_iter().filter(|_| is_destroyed) {
            if is_safe {
                self.cluster.destroy(node, Some(us));
            } else {
                self.spare(node);
                self.cluster.crash(node, CrashKind::PowerCut, Some(us));
            }
        }
    }

    /// The harm to each topic, by the metadata of the active controller. `None` if the controllers are all lost.
    fn foretell(&self, lost: &[i32]) -> Option<Vec<(String, Harm)>> {
        let ids = |brokers: &[BrokerId]| Vec::from_iter(brokers.iter().map(|broker| broker.0));
        let broker = self.cluster.broker(self.cluster.watch.latest_leader(LogId::CONTROLLER)?.0)?;
        let voters = ids(&Vec::from_iter(broker.members(LogId::CONTROLLER)?.voters()));
        let running = (0..self.cluster.shape.brokers).filter(|node| self.cluster.is_up(*node)).map(|node| broker_id(node).0);
        let mut shared = Harm::to_controllers(&voters, &Vec::from_iter(running), lost);
        shared.could_lose = false;
        let setting = "min.insync.replicas";
        let default = self.cluster.shape.settings.iter().find(|(name, _)| name == setting).map(|(_, value)| value);
        let topics = broker.cluster().topics().map(|topic| {
            let in_sync_min = topic.configs.get(setting).or(default).and_then(|value| value.parse().ok()).unwrap_or(1);
            let harms = topic.partitions.iter().map(|partition| {
                let in_sync = broker.leadership(partition.log_id).map(|known| ids(&known.in_sync)).unwrap_or_default();
                let (replicas, racks_min) = (ids(&partition.replicas), broker.cluster().racks_min(&topic.configs));
                Harm::to_partition(&replicas, &in_sync, in_sync_min, lost).with_racks(
                    racks_min,
                    (&replicas, &in_sync, lost),
                    |id| broker.cluster().rack_of(BrokerId(id)),
                )
            });
            (topic.name.clone(), harms.fold(shared, Harm::and))
        });
        voters.iter().any(|voter| !lost.contains(voter)).then(|| topics.collect())
    }

    /// The outage ends.
    pub(super) fn check_forecast(&mut self) {
        if !self.cluster.repairs.rebuilt.is_empty() {
            self.cluster.watch.lost_majority();
        }
        for (since, topic) in std::mem::take(&mut self.racks.awaited) {
            if !self.shared.acked_at.iter().any(|(key, at)| *at > since && self.shared.plan(*key).name == topic) {
                let what = format!("A topic that what-if calls safe goes on without the rack, but {topic} has taken no write.");
                return self.cluster.fail(FailureKind::Liveness, "what-if", what);
            }
        }
    }
}
