//! Rejects a plan (the description of a test run) if the simulator can't run it, or if no broker promises to survive its faults.
//!
//! The simulator accepts only tests whose faults brokers must survive, so a lost or changed record always means a bug. This also
//! keeps `sim shrink` from minimizing a failing test into one in which correct brokers would lose records.

use super::SECOND;
use crate::check::apart::{PLACE, percent_apart};
use ottla_core::config::{BrokerSettings, broker_setting, check_overrides};
use ottla_plan::{Fault, FaultKind, OperationKind, Plan, Setting, Topic, time};

/// The simulator runs at most so many brokers.
const BROKERS_MAX: usize = 9;
/// And so many partitions.
const PARTITIONS_MAX: u64 = 200;
/// It keeps every record in memory, so the faults end after an hour at the latest.
const HEAL_AT_MAX: u64 = 3_600 * SECOND;
/// With a longer election timeout, a few split votes outlast the time for recovery. With a shorter one, no election ends.
const TIMEOUTS_MS: std::ops::RangeInclusive<u64> = 40..=4_000;

/// The clients write at most so many bytes.
const BYTES_MAX: u64 = 100_000_000;

/// The settings of brokers that the simulator's clients and checks allow for.
const BROKER_CONFIGS: [&str; 18] = [
    "group.consumer.assignment.interval.ms",
    "group.consumer.session.timeout.ms",
    "group.initial.rebalance.delay.ms",
    "log.cleaner.backoff.ms",
    "log.cleaner.dedupe.buffer.size",
    "log.cleaner.enable",
    "log.cleaner.min.compaction.lag.ms",
    "log.retention.check.interval.ms",
    "log.retention.ms",
    "min.insync.replicas",
    "num.partitions",
    "offsets.retention.check.interval.ms",
    "offsets.retention.minutes",
    "offsets.topic.num.partitions",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms",
    "transaction.state.log.num.partitions",
    "remote.log.manager.task.interval.ms",
    "remote.log.storage.system.enable",
];
/// The same for topics.
const TOPIC_CONFIGS: [&str; 12] = [
    "cleanup.policy",
    "compression.type",
    "delete.retention.ms",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "min.insync.racks",
    "min.insync.replicas",
    "retention.bytes",
    "segment.bytes",
    "segment.ms",
    "local.retention.bytes",
    "remote.storage.enable",
];

/// An operation of a slow disk may begin just before the healing, and must end soon after it.
const SLOW_US_MAX: u64 = 5 * SECOND;

/// Returns the first reason against a plan whose lines agree with each other.
pub(super) fn check(plan: &Plan) -> Result<(), String> {
    if plan.brokers() > BROKERS_MAX || plan.topics.iter().map(|topic| topic.partitions).sum::<u64>() > PARTITIONS_MAX {
        return Err(format!("The simulator runs at most {BROKERS_MAX} brokers and {PARTITIONS_MAX} partitions."));
    }
    if plan.heal_at > HEAL_AT_MAX {
        return Err(format!("The simulator heals after {} at the latest.", time::write(HEAL_AT_MAX)));
    }
    let is_too_slow = |fault: &&Fault| matches!(fault.kind, FaultKind::SlowDisk { extra_us, .. } if extra_us > SLOW_US_MAX);
    if let Some(fault) = plan.faults.iter().find(is_too_slow) {
        let (line, longest) = (fault.write(plan.first_id()), time::write(SLOW_US_MAX));
        return Err(format!("`{line}`: A slow disk takes at most {longest} longer. Use `hang-disk` for more."));
    }
    check_bytes(plan)?;
    check_timeout(plan)?;
    check_configs(plan)?;
    check_topics(plan)?;
    check_loss(plan)
}

fn check_bytes(plan: &Plan) -> Result<(), String> {
    let mut all = 0;
    for operation in &plan.operations {
        if let OperationKind::Produce { batches, records, bytes, .. }
        | OperationKind::Transaction { batches, records, bytes, .. } = operation.kind
        {
            all += batches * records * bytes;
        }
    }
    if all > BYTES_MAX {
        return Err(format!(
            "The clients write {all} bytes. The simulator keeps them in memory, so it takes at most {BYTES_MAX}."
        ));
    }
    Ok(())
}

/// Whether elections can end in time.
pub(super) fn check_timeout(plan: &Plan) -> Result<(), String> {
    let timeout_ms = plan.get(Setting::RaftTickMs) * plan.get(Setting::RaftElectionTicks);
    if TIMEOUTS_MS.contains(&timeout_ms) {
        return Ok(());
    }
    let (low, high) = TIMEOUTS_MS.into_inner();
    Err(format!("raft.tick_ms times raft.election_ticks is {timeout_ms} ms. Choose an election timeout of {low} to {high} ms."))
}

fn check_configs(plan: &Plan) -> Result<(), String> {
    let mut configs = plan.configs.clone();
    if let Some(value) = configs.remove(PLACE).filter(|value| percent_apart(value).is_none()) {
        return Err(format!("`config {PLACE} {value}`: Write `apart:` and a percentage of the brokers' starts."));
    }
    for (name, value) in &configs {
        let setting = broker_setting(name).ok_or_else(|| format!("`config {name} {value}`: Brokers have no such setting."))?;
        setting.check(value).map_err(|why| format!("`config {name} {value}`: {why}"))?;
        check_known(name, &BROKER_CONFIGS).map_err(|why| format!("`config {name} {value}`: {why}"))?;
    }
    BrokerSettings::parse(&configs.into_iter().collect::<Vec<_>>())?;
    Ok(())
}

fn check_topics(plan: &Plan) -> Result<(), String> {
    for (place, topic) in plan.topics.iter().enumerate() {
        let refusal = |why: &dyn std::fmt::Display| format!("`{}`: {why}", topic.write());
        let collides = |other: &&Topic| other.name.replace('.', "_") == topic.name.replace('.', "_");
        if let Some(other) = plan.topics[..place].iter().find(collides) {
            return Err(refusal(&format!("Brokers refuse this name beside `{}`, as Kafka does.", other.name)));
        }
        if topic.name.starts_with("__") {
            return Err(refusal(&"Names that begin with `__` belong to internal topics."));
        }
        let asked: Vec<_> = topic.configs.iter().map(|(name, value)| (name.clone(), Some(value.clone()))).collect();
        check_overrides(&asked).map_err(|why| refusal(&why))?;
        for (name, value) in &topic.configs {
            check_known(name, &TOPIC_CONFIGS).map_err(|why| refusal(&why))?;
            // The checks compare the stored bytes of a batch with those that the client built.
            if name == "compression.type" && !["producer", "uncompressed"].contains(&value.as_str()) {
                return Err(refusal(&"The simulator's checks allow only `producer` and `uncompressed` as compression.type."));
            }
        }
    }
    Ok(())
}

fn check_known(name: &str, known: &[&str]) -> Result<(), String> {
    if known.contains(&name) {
        return Ok(());
    }
    Err(format!("The simulator's checks don't allow for {name}. They allow for {}.", known.join(", ")))
}

/// A lost disk must not have the only copy of a record, unless its topic has one replica.
fn check_loss(plan: &Plan) -> Result<(), String> {
    let Some(loss) = plan.faults.iter().find(|fault| fault.kind.is_loss()) else { return Ok(()) };
    let why = if plan.brokers().min(plan.count(Setting::Founders)) < 3 {
        "Only a cluster that begins with three brokers survives that. Raise `brokers` and `founders`."
    } else if plan.is(Setting::ShrinksIsr) && !keeps_two(plan) {
        "This disk may have the only replica that is in sync. Add `config min.insync.replicas 2` or `set shrinks_isr no`."
    } else if plan.is(Setting::NetReplayPpm) {
        // The real shell rules out such frames.
        "A vote from before the loss would count again if its frame arrives twice. Remove `set net.replay_ppm`."
    } else {
        return Ok(());
    };
    Err(format!("`{}`: {why}", loss.write(plan.first_id())))
}

/// Whether every log keeps two voters when the controller takes the vote from replicas that lag.
pub(super) fn keeps_two(plan: &Plan) -> bool {
    let own = plan.topics.iter().flat_map(|topic| &topic.configs).filter(|(name, _)| name == "min.insync.replicas");
    let is_two = |value: &String| value.parse().is_ok_and(|replicas: u32| replicas >= 2);
    plan.configs.get("min.insync.replicas").is_some_and(is_two) && own.map(|(_, value)| value).all(is_two)
}
