//! [`Verdict`]: says whether a broker is healthy, and gives the reason in one sentence.
//!
//! A broker is *live* if its main loop answers and its disk works. Restart a broker that is not live. A broker is *ready* if it
//! is live, registered, not fenced and knows a controller. Then clients can use it.
//!
//! The health pages need no login, so their messages must not name a topic, a host, a path or a user.

use ottla_net::NodeMetrics;

/// Milliseconds without a completed disk operation after which the disk counts as stuck.
const DISK_SILENT_MS_MAX: u64 = 10_000;

/// The health of a broker.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Verdict {
    /// Whether it is well.
    pub is_well: bool,
    /// One sentence.
    pub sentence: String,
}

impl Verdict {
    /// A healthy broker.
    pub fn well(sentence: impl Into<String>) -> Verdict {
        Verdict { is_well: true, sentence: sentence.into() }
    }

    /// An unhealthy broker.
    pub fn ill(sentence: impl Into<String>) -> Verdict {
        Verdict { is_well: false, sentence: sentence.into() }
    }
}

/// Whether it is live.
#[must_use]
pub fn live(node: &NodeMetrics) -> Verdict {
    let disk = node.disk;
    if disk.silent_ms > DISK_SILENT_MS_MAX {
        return Verdict::ill(format!(
            "The disk is stuck: {} operations wait, and none has ended for {} seconds.",
            disk.open,
            disk.silent_ms / 1000
        ));
    }
    if disk.folders_offline > 0 {
        // A restart would not bring the folder back.
        let (folders, replicas) = (disk.folders_offline, node.broker.replicas_offline);
        return Verdict::well(format!("The broker runs, but {folders} data folder(s) with {replicas} replica(s) are offline."));
    }
    if has_damage(node) {
        let (lost, offline) = (node.broker.damage.replicas_lost, node.broker.damage.replicas_offline);
        return Verdict::well(format!(
            "The broker runs, but its files are damaged: {lost} replica(s) have lost records, and {offline} are offline. \
             See `ottla damage list`."
        ));
    }
    Verdict::well("The broker's loop answers and its disk works.")
}

/// Whether damage keeps records from clients. A restart would not help.
pub(crate) fn has_damage(node: &NodeMetrics) -> bool {
    node.broker.damage.replicas_lost + node.broker.damage.replicas_offline > 0
}

/// Whether it is ready.
#[must_use]
pub fn ready(node: &NodeMetrics) -> Verdict {
    let broker = &node.broker;
    let live = live(node);
    if !live.is_well {
        live
    } else if broker.controller.is_none() {
        Verdict::ill("The broker knows no active controller: it has no connection, or too few brokers run for an election.")
    } else if !broker.is_registered {
        Verdict::ill("The broker is not registered with the controller yet.")
    } else if broker.is_fenced {
        Verdict::ill("The controller fenced this broker: it received no heartbeat for broker.session.timeout.ms.")
    } else if node.disk.folders_offline > 0 || has_damage(node) {
        live
    } else {
        Verdict::well("The broker is registered, not fenced, and its disk works.")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ottla_core::broker::BrokerMetrics;
    use ottla_core::ids::BrokerId;
    use ottla_net::{ClientMetrics, DiskMetrics, PeerMetrics};

    #[test]
    fn each_problem_has_its_sentence() {
        let broker = BrokerMetrics { is_registered: true, controller: Some(BrokerId(1)), ..BrokerMetrics::default() };
        let well = NodeMetrics {
            broker,
            clients: ClientMetrics::default(),
            logins: 0,
            logins_failed: 0,
            peers: PeerMetrics::default(),
            disk: DiskMetrics { open: 3, silent_ms: DISK_SILENT_MS_MAX, ..DiskMetrics::default() },
            rounds: 1,
        };
        assert!(live(&well).is_well && ready(&well).is_well);
        let ill = |change: fn(&mut NodeMetrics), word: &str, is_live: bool| {
            let mut node = well.clone();
            change(&mut node);
            let verdict = ready(&node);
            assert!(!verdict.is_well && verdict.sentence.contains(word), "{verdict:?}");
            assert_eq!(live(&node).is_well, is_live, "{word}");
        };
        ill(|node| node.disk.silent_ms += 1, "3 operations wait, and none has ended for 10 seconds", false);
        ill(|node| node.broker.controller = None, "no active controller", true);
        ill(|node| node.broker.is_registered = false, "not registered", true);
        ill(|node| node.broker.is_fenced = true, "fenced this broker", true);
    }
}
