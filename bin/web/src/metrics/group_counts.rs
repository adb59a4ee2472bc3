//! Writes how many groups this broker coordinates, with the names of Kafka's `group-coordinator-metrics`.

use super::exposition::{Exposition, Kind};
use ottla_core::broker::BrokerMetrics;

const STATES: [(&str, &[&str]); 3] = [
    ("consumer", &["Empty", "Assigning", "Reconciling", "Stable"]),
    ("share", &["Empty", "Stable"]),
    ("streams", &["Empty", "NotReady", "Assigning", "Reconciling", "Stable"]),
];

pub(super) fn write(broker: &BrokerMetrics, page: &mut Exposition) {
    let (counts, name) = (&broker.group_counts, "kafka_server_group_coordinator_metrics_group_count");
    page.family(name, Kind::Gauge, "Groups that this broker coordinates.");
    for protocol in ["classic", "consumer", "share", "streams"] {
        let of_type = counts.iter().filter(|((kind, _), _)| *kind == protocol);
        page.sample(name, &[("protocol", protocol)], of_type.map(|(_, count)| count).sum::<usize>());
    }
    for (kind, states) in STATES {
        let name = format!("kafka_server_group_coordinator_metrics_{kind}_group_count");
        page.family(&name, Kind::Gauge, &format!("Groups of the {kind} protocol that this broker coordinates."));
        for state in states {
            page.sample(&name, &[("state", state)], counts.get(&(kind, Some(*state))).copied().unwrap_or(0));
        }
    }
}
