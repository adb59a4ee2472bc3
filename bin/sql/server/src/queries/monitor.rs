//! Watches the queries that can't report for themselves: those on Flink, and those that are paused or have failed.

use super::{Deployed, flink};
use crate::service::Service;
use crate::threads::lock;
use crate::topics;
use ottla_client::{EARLIEST, Failure, LATEST, TopicPartition};
use std::sync::Arc;
use std::time::Duration;

const LOOK_EVERY: Duration = Duration::from_secs(2);
/// Asking Flink costs a session at its gateway, so only every so many looks do it.
const LOOKS_PER_FLINK: u64 = 3;
/// The brokers forget an unused transactional id after some days. So the command topic's producer commits about once an hour.
const LOOKS_PER_COMMIT: u64 = 1800;

/// A query's place in one partition.
pub struct Progress {
    pub at: TopicPartition,
    pub log_start: i64,
    pub position: i64,
    pub log_end: i64,
}

/// Runs until the server stops.
pub fn monitor(service: &Arc<Service>) {
    for look in (1..).take_while(|_| !service.stopping.wait(LOOK_EVERY)) {
        let Some(writer) = service.view().active_writer() else { continue };
        flink::stop_denied(service);
        if look % LOOKS_PER_COMMIT == 0 && !writer.is_current() {
            continue;
        }
        for deployed in service.metastore().queries().filter(|deployed| !service.queries.report(deployed).knows_lag()) {
            // The last figure stays while the brokers don't answer.
            let Ok(partitions) = progress(service, &deployed) else { continue };
            let lags = partitions.iter().map(|one| u64::try_from(one.log_end.saturating_sub(one.position)).unwrap_or(0));
            lock(&service.queries.report_of(&deployed.deployment.name)).status.lag = lags.fold(0, u64::saturating_add);
        }
        if look % LOOKS_PER_FLINK == 0 {
            flink::watch(service, &writer);
        }
    }
}

/// Asks the brokers for the committed offsets of a query, and the ends of its inputs.
pub fn progress(service: &Service, deployed: &Deployed) -> Result<Vec<Progress>, Failure> {
    let mut positions = deployed.start_offsets();
    let committed = service.own.ask(|client| client.committed(&deployed.deployment.name, None))?;
    positions.extend(committed.into_iter().map(|(at, committed)| (at, committed.offset)));
    let mut partitions = Vec::new();
    for topic in deployed.inputs() {
        let starts = topics::offsets(&service.own, topic, EARLIEST)?.into_values();
        for ((at, log_end), log_start) in topics::offsets(&service.own, topic, LATEST)?.into_iter().zip(starts) {
            let position = positions.get(&at).map_or(log_start, |position| log_start.max(*position));
            partitions.push(Progress { at, log_start, position, log_end });
        }
    }
    Ok(partitions)
}
