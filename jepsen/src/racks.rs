//! The racks of a plan: their brokers, the links between them, and what the loss of one may take.

use crate::network::{CLIENTS, Effect, End};
use ottla_plan::{OperationKind, Plan, Setting};
use serde_json::Value;
use std::time::Duration;

/// Of each link between two racks, as in the simulator.
const QUEUE_BYTES: u64 = 1 << 20;

/// The `broker.rack` of a broker, if the plan has racks.
pub fn rack_of(plan: &Plan, id: End) -> Option<u64> {
    u64::from(id - 1).checked_rem(plan.get(Setting::Racks))
}

/// The brokers in the rack of this one, and the others. Without racks, each broker is on its own.
pub fn sides(plan: &Plan, id: End) -> (Vec<End>, Vec<End>) {
    ids(plan).partition(|other| u64::from(id.abs_diff(*other)).is_multiple_of(plan.get(Setting::Racks)))
}

/// Both directions of all links that leave the rack of this broker, also those to the clients.
pub fn border(plan: &Plan, id: End) -> Vec<(End, End)> {
    let (inside, others) = sides(plan, id);
    others.into_iter().chain([CLIENTS]).flat_map(|far| inside.iter().flat_map(move |near| [(*near, far), (far, *near)])).collect()
}

/// The delay and the width of each link between two racks. Each needs a rule of its own, because a rule has one queue.
pub fn distances(plan: &Plan) -> Vec<((End, End), Effect)> {
    let (us, bytes_per_s) = (plan.get(Setting::RacksDelay), plan.get(Setting::RacksRate));
    let effects = [
        (us > 0).then_some(Effect::Delay(Duration::from_micros(us))),
        (bytes_per_s < u64::MAX).then_some(Effect::Narrow { bytes_per_s, queue_bytes: QUEUE_BYTES }),
    ];
    let links = ids(plan).flat_map(|from| sides(plan, from).1.into_iter().map(move |to| (from, to)));
    links.flat_map(|link| effects.into_iter().flatten().map(move |effect| (link, effect))).collect()
}

fn ids(plan: &Plan) -> impl Iterator<Item = End> + use<> {
    (1..).take(plan.brokers())
}

/// What `lose-rack` takes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Loss {
    /// The disks stay, because nothing is promised without them.
    Power,
    /// The other racks go on, and fill the new disks.
    Disks,
    /// The disks of one of two racks. Its brokers need `ottla.rebuild.lost.site`.
    Site,
}

impl Loss {
    /// The most that the cluster promises to survive, by this output of `ottla cluster what-if`.
    pub fn foretold(plan: &Plan, answer: &Value) -> Loss {
        let is_planned = |row: &&Value| plan.topics.iter().any(|topic| row["topic"] == topic.name.as_str());
        let keeps_records =
            answer["topics"].as_array().into_iter().flatten().filter(is_planned).all(|row| row["could_lose_records"] == 0);
        // A rebuild may drop a record that was read but not acknowledged. The checker would call that an anomaly.
        let nobody_reads =
            plan.operations.iter().all(|it| matches!(it.kind, OperationKind::Produce { .. } | OperationKind::Move { .. }));
        match answer["outage"][0]["safe"].as_bool() {
            Some(true) => Loss::Disks,
            Some(false) if plan.get(Setting::Racks) == 2 && keeps_records && nobody_reads => Loss::Site,
            Some(false) | None => Loss::Power,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn plan(lines: &str) -> Plan {
        Plan::parse(&format!("ottla-plan 1\nset brokers 3\n{lines}\ntopic t partitions=1 replicas=3\nheal 9s\n")).unwrap()
    }

    #[test]
    fn an_isolated_rack_keeps_only_its_inner_links() {
        let (two, none) = (plan("set racks 2"), plan(""));
        assert_eq!([1, 2, 3].map(|id| rack_of(&two, id)), [Some(0), Some(1), Some(0)]);
        assert_eq!(border(&two, 3), [(1, 2), (2, 1), (3, 2), (2, 3), (1, CLIENTS), (CLIENTS, 1), (3, CLIENTS), (CLIENTS, 3)]);
        assert_eq!((rack_of(&none, 3), sides(&none, 3)), (None, (vec![3], vec![1, 2])));
    }

    #[test]
    fn only_links_between_racks_are_long_and_narrow() {
        let between = |effect| [(1, 2), (2, 1), (2, 3), (3, 2)].map(|link| (link, effect));
        assert_eq!(distances(&plan("set racks 2")), []);
        assert_eq!(distances(&plan("set racks 2\nset racks.delay 40ms")), between(Effect::Delay(Duration::from_millis(40))));
        let narrow = Effect::Narrow { bytes_per_s: 5000, queue_bytes: QUEUE_BYTES };
        assert_eq!(distances(&plan("set racks 2\nset racks.bytes_per_s 5000")), between(narrow));
    }

    #[test]
    fn a_rack_loses_its_disks_only_if_what_if_promises_the_records() {
        let stops = |lossy: u64| json!({"outage": [{"safe": false}], "topics": [{"topic": "t", "could_lose_records": lossy}]});
        for (lines, answer, loss) in [
            ("set racks 3", json!({"outage": [{"safe": true}]}), Loss::Disks),
            ("set racks 3", stops(0), Loss::Power),
            ("set racks 2", stops(0), Loss::Site),
            ("set racks 2", stops(1), Loss::Power),
            ("set racks 2", Value::Null, Loss::Power),
            ("set racks 2\nclient 0 plain\nat 1s client=0 fetch topic=t partition=0", stops(0), Loss::Power),
        ] {
            assert_eq!(Loss::foretold(&plan(lines), &answer), loss, "{lines}: {answer}");
        }
    }
}
