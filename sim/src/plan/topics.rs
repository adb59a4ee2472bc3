//! Generates the topics of a simulation from its seed, and the broker settings that these topics need.

use crate::dice::{Draw, Stream, draw};
use ottla_plan::{Plan, Setting, Topic};

/// Name of the topic that idempotent producers write to.
pub(super) const ONCE: &str = "once";
/// Name of the compacted topic.
pub(super) const COMPACTED: &str = "compacted";
/// Name of the topic that transactional producers write to.
pub(super) const TRANSACTIONAL: &str = "transactional";

/// The names of the topics that operations are to change.
#[derive(Debug, Default)]
pub(super) struct Changes {
    /// A client creates them during the faults.
    pub(super) late: Vec<String>,
    /// A client deletes and recreates them.
    pub(super) mortal: Vec<String>,
    /// A client deletes their oldest records.
    pub(super) shortened: Vec<String>,
}

/// Adds topics to a plan that has its faults. Each topic has `replicas`, if given.
pub(super) fn add(plan: &mut Plan, replicas: Option<u64>) -> Changes {
    let mut changes = Changes::default();
    let mut topics = plain(plan, &mut changes);
    shorten(plan, &mut topics, &mut changes);
    topics.insert(0, once(plan));
    let mut dice = draw(plan.seed, Stream::Swarm, &[9]);
    for topic in &mut topics {
        topic.replicas = replicas.unwrap_or(topic.replicas);
        if dice.below(8) == 0 {
            // Brokers then decompress its batches. The stored bytes are known, and each batch needs work outside the core.
            config(topic, "compression.type", "uncompressed");
        }
    }
    if plan.faults.iter().any(|fault| fault.kind.is_loss()) {
        frail(plan.seed, &mut topics);
    }
    topics.extend(compact(plan));
    topics.extend(transactional(plan));
    for topic in &mut topics {
        topic.replicas = topic.replicas.min(plan.get(Setting::Brokers));
    }
    plan.topics = topics;
    changes
}

fn config(topic: &mut Topic, name: &str, value: impl ToString) {
    topic.configs.push((name.into(), value.to_string()));
}

fn broker_config(plan: &mut Plan, name: &str, value: impl ToString) {
    plan.configs.insert(name.into(), value.to_string());
}

/// Brokers delete and compact whole segments, so there must be many.
fn small_segments(plan: &mut Plan, bytes: u64) {
    plan.set(Setting::SegmentBytesCap, plan.get(Setting::SegmentBytesCap).min(bytes));
}

fn plain(plan: &Plan, changes: &mut Changes) -> Vec<Topic> {
    let mut dice = draw(plan.seed, Stream::Swarm, &[2]);
    let (brokers, mortal_share) = (plan.get(Setting::Brokers), dice.below(3));
    (0..dice.between(1, 3))
        .map(|n| {
            let mut topic = Topic::new(&format!("t{n}"), dice.between(1, 3), brokers.min(*dice.pick(&[1, 3, 3, 3, brokers, 2])));
            if topic.replicas >= 3 && dice.below(2) == 0 {
                config(&mut topic, "min.insync.replicas", 2);
            }
            if dice.below(3) == 0 {
                // The smallest value that the broker accepts, as in Kafka.
                config(&mut topic, "segment.bytes", 1_048_576);
            }
            changes.mortal.extend((dice.below(4) < mortal_share).then(|| topic.name.clone()));
            changes.late.extend(dice.chance(1, 4).then(|| topic.name.clone()));
            topic
        })
        .collect()
}

/// Makes some topics lose their oldest records: by DeleteRecords, by retention, or both. DeleteRecords names topics, so topics
/// that clients recreate are left out.
fn shorten(plan: &mut Plan, topics: &mut [Topic], changes: &mut Changes) {
    let mut dice = draw(plan.seed, Stream::Swarm, &[4]);
    let (share, interval_ms, segment_bytes) = (dice.below(4), dice.log_between(200, 4_000), dice.log_between(512, 16 * 1024));
    // Only deletions free a small disk.
    let share = if plan.faults.iter().any(|fault| matches!(fault.kind, super::FaultKind::SmallDisk { .. })) { 4 } else { share };
    for topic in topics.iter_mut().filter(|topic| !changes.mortal.contains(&topic.name)) {
        if dice.below(4) >= share {
            continue;
        }
        let how = dice.below(3);
        changes.shortened.extend((how != 0).then(|| topic.name.clone()));
        if how != 1 {
            config(topic, "retention.bytes", dice.log_between(512, 16 * 1024));
        }
        retain(plan, interval_ms, segment_bytes);
    }
}

fn retain(plan: &mut Plan, interval_ms: u64, segment_bytes: u64) {
    small_segments(plan, segment_bytes);
    plan.configs.entry("log.retention.check.interval.ms".into()).or_insert(interval_ms.to_string());
    broker_config(plan, "log.retention.ms", -1);
}

/// The topic of idempotent producers. It loses its oldest records in some seeds, and brokers must still recognise the producers.
fn once(plan: &mut Plan) -> Topic {
    let mut dice = draw(plan.seed, Stream::Swarm, &[3]);
    let brokers = plan.get(Setting::Brokers);
    let mut topic = Topic::new(ONCE, dice.between(1, 2), brokers.min(*dice.pick(&[3, 3, brokers, 2])));
    if topic.replicas >= 3 && dice.below(3) == 0 {
        // Sometimes more than a quorum. Then a repeated batch has to wait for more than its commit.
        config(&mut topic, "min.insync.replicas", dice.between(2, 3));
    }
    if dice.below(3) == 0 {
        config(&mut topic, "retention.bytes", dice.log_between(256, 8 * 1024));
        retain(plan, dice.log_between(200, 2_000), dice.log_between(512, 8 * 1024));
    }
    topic
}

/// A disk gets lost. Some topics have one replica, and may lose their records with it.
fn frail(seed: u64, topics: &mut [Topic]) {
    let mut dice = draw(seed, Stream::Swarm, &[5]);
    if dice.below(4) == 0 {
        topics[1].replicas = 1;
    }
    for topic in topics.iter_mut().filter(|topic| topic.replicas < 2) {
        if topic.name == ONCE || dice.below(4) == 0 {
            topic.replicas = dice.between(2, 3);
        }
    }
}

/// A compacted topic in some seeds. The offsets of groups stay as they are, because the checks read their whole log.
fn compact(plan: &mut Plan) -> Option<Topic> {
    let mut dice = draw(plan.seed, Stream::Swarm, &[90]);
    if dice.below(4) != 0 {
        broker_config(plan, "log.cleaner.enable", false);
        return None;
    }
    let mut topic = Topic::new(COMPACTED, dice.between(1, 2), 3);
    // Few of the keys fit into the smallest buffer.
    compacted(&mut dice, plan, &mut topic, (96, 10_000));
    Some(topic)
}

/// Makes brokers compact a topic, with memory for `table_bytes` of keys.
fn compacted(dice: &mut Draw, plan: &mut Plan, topic: &mut Topic, table_bytes: (u64, u64)) {
    small_segments(plan, dice.log_between(512, 8 * 1024));
    plan.configs.remove("log.cleaner.enable");
    broker_config(plan, "log.cleaner.backoff.ms", dice.log_between(100, 3_000));
    broker_config(plan, "log.cleaner.min.compaction.lag.ms", 86_400_000);
    broker_config(plan, "log.cleaner.dedupe.buffer.size", dice.log_between(table_bytes.0, table_bytes.1));
    config(topic, "cleanup.policy", "compact");
    config(topic, "min.cleanable.dirty.ratio", dice.pick(&["0", "0.1", "0.5"]));
    config(topic, "min.compaction.lag.ms", if dice.below(3) == 0 { dice.log_between(100, 3_000) } else { 0 });
    if dice.below(3) != 0 {
        // The active segment then counts as complete, too.
        config(topic, "segment.ms", dice.log_between(10, 60_000));
    }
    if dice.below(2) == 0 {
        config(topic, "delete.retention.ms", dice.log_between(100, 5_000));
    }
}

/// The topic of transactions, in a quarter of the seeds. Brokers compact it in half of them.
fn transactional(plan: &mut Plan) -> Option<Topic> {
    let mut dice = draw(plan.seed, Stream::Swarm, &[91]);
    if dice.below(4) != 0 {
        return None;
    }
    broker_config(plan, "transaction.state.log.num.partitions", dice.between(1, 2));
    broker_config(plan, "transaction.abort.timed.out.transaction.cleanup.interval.ms", dice.log_between(50, 1_000));
    let mut topic = Topic::new(TRANSACTIONAL, dice.between(1, 3), 3);
    if dice.below(2) == 0 {
        // Each record has a key of its own.
        compacted(&mut dice, plan, &mut topic, (3_000, 30_000));
    } else if dice.below(2) == 0 {
        config(&mut topic, "retention.bytes", dice.log_between(256, 4 * 1024));
        retain(plan, dice.log_between(100, 1_000), dice.log_between(512, 2 * 1024));
    }
    Some(topic)
}
