//! Gives some seeds tiered storage, with a faulty store. Their clients and other faults stay as they are.

use crate::check::apart::PLACE;
use crate::dice::{Stream, draw};
use ottla_core::security::SCHEMAS_TOPIC;
use ottla_plan::{OperationKind, Plan, Setting, Topic};

const SYSTEM: &str = "remote.log.storage.system.enable";

pub(crate) fn is_tiered(configs: &[(String, String)]) -> bool {
    configs.iter().any(|(name, value)| name == "remote.storage.enable" && value.eq_ignore_ascii_case("true"))
}

/// Whether the seed is the drill of tiered storage.
pub(super) fn is_drill(seed: u64) -> bool {
    draw(seed, Stream::Store, &[10]).chance(1, 20)
}

/// Adds tiered storage to a third of the complete plans.
pub(super) fn add_sometimes(plan: &mut Plan) {
    if draw(plan.seed, Stream::Store, &[11]).chance(1, 3) && !plan.is(Setting::Outdated) {
        add(plan);
    }
}

pub(super) fn add(plan: &mut Plan) {
    let mut dice = draw(plan.seed, Stream::Store, &[12]);
    for topic in plan.topics.iter_mut().filter(|topic| may_be_tiered(topic)) {
        let local = dice.log_between(64, 2_048).min(number(topic, "retention.bytes").unwrap_or(u64::MAX));
        // Without a local byte, the active segment goes too.
        let local = if dice.chance(1, 8) { 0 } else { local };
        topic
            .configs
            .extend([("remote.storage.enable".into(), "true".into()), ("local.retention.bytes".into(), local.to_string())]);
        topic.configs.sort();
    }
    plan.configs.insert(SYSTEM.into(), "true".into());
    plan.configs.insert("log.retention.ms".into(), "-1".into());
    plan.configs.insert("remote.log.manager.task.interval.ms".into(), dice.between(100, 300).to_string());
    plan.set(Setting::SegmentBytesCap, plan.get(Setting::SegmentBytesCap).min(dice.log_between(1_024, 8_192)));
    plan.set(Setting::StoreDelayMax, dice.log_between(1_000, 100_000));
    for (rate, ppm_max) in [
        (Setting::StoreLatePpm, 100_000),
        (Setting::StoreFailurePpm, 100_000),
        (Setting::StoreAwayPpm, 400_000),
        (Setting::StoreDamagePpm, 300_000),
    ] {
        plan.set(rate, dice.below(2) * dice.between(ppm_max / 10, ppm_max));
    }
    let mut apart = draw(plan.seed, Stream::Store, &[21]);
    if apart.chance(1, 5) {
        plan.configs.insert(PLACE.into(), format!("apart:{}", apart.pick(&[20, 50, 100])));
    }
    // A consumer at the end of a log never needs the store.
    for operation in &mut plan.operations {
        if let OperationKind::Fetch { rewinds, .. } = &mut operation.kind {
            *rewinds |= dice.chance(1, 6);
        }
    }
}

/// Refuses tiered topics that brokers would not create.
pub(super) fn check(plan: &Plan) -> Result<(), String> {
    let has_store =
        plan.configs.get(SYSTEM).is_some_and(|value| value.eq_ignore_ascii_case("true")) && !plan.is(Setting::Outdated);
    // The last check waits for the next sweep.
    let is_quick =
        plan.configs.get("remote.log.manager.task.interval.ms").is_some_and(|ms| ms.parse().is_ok_and(|ms: u64| ms <= 500));
    let is_changed =
        |name: &str| plan.operations.iter().any(|it| matches!(&it.kind, OperationKind::Tier { topic, .. } if topic == name));
    for topic in plan.topics.iter().filter(|topic| is_tiered(&topic.configs) || is_changed(&topic.name)) {
        let why = if !has_store || !is_quick {
            "Add `config remote.log.storage.system.enable true` and `config remote.log.manager.task.interval.ms 500` or less, and remove `set outdated`."
        } else if !may_be_tiered(topic) {
            "A compacted topic can't have tiered storage."
        } else if number(topic, "retention.bytes").is_some_and(|total| number(topic, "local.retention.bytes") > Some(total)) {
            "local.retention.bytes must not be greater than retention.bytes."
        } else if !is_tiered(&topic.configs) && !keeps_records(plan, topic) {
            "The checks need remote.storage.enable=true from the start in a topic whose records are deleted."
        } else {
            continue;
        };
        return Err(format!("`{}`: {why}", topic.write()));
    }
    Ok(())
}

/// Whether only tiered storage moves the start of the topic's local logs.
pub(super) fn keeps_records(plan: &Plan, topic: &Topic) -> bool {
    let shortens = |kind: &OperationKind| matches!(kind, OperationKind::DeleteRecords { topic: name, .. } if *name == topic.name);
    number(topic, "retention.bytes").is_none() && !plan.operations.iter().any(|it| shortens(&it.kind))
}

fn may_be_tiered(topic: &Topic) -> bool {
    topic.name != SCHEMAS_TOPIC
        && !topic.configs.iter().any(|(name, value)| name == "cleanup.policy" && value.contains("compact"))
}

pub(super) fn number(topic: &Topic, setting: &str) -> Option<u64> {
    topic.configs.iter().find(|(name, _)| name == setting)?.1.parse().ok()
}
