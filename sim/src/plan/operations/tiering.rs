//! Generates changes of the settings of tiered topics. The generator adds them to a complete plan, so they change no other draw.

use super::{Author, SECOND};
use crate::plan::tiered::{is_tiered, keeps_records, number};
use ottla_plan::{ClientKind, OperationKind, Plan};

/// In a third of the plans with tiered storage, a client keeps changing one topic, which may begin without tiered storage.
pub(in crate::plan) fn add_tier_changes(plan: &mut Plan) {
    let tiered: Vec<usize> = (0..plan.topics.len()).filter(|n| is_tiered(&plan.topics[*n].configs)).collect();
    let mut author = Author::of(plan);
    let mut dice = author.dice(274);
    if tiered.is_empty() || !dice.chance(1, 3) {
        return;
    }
    let place = *dice.pick(&tiered);
    let topic = author.plan.topics[place].clone();
    // Another topic uses the store even if the faults let no change through.
    if tiered.len() > 1 && keeps_records(author.plan, &topic) && dice.chance(1, 2) {
        author.plan.topics[place].configs.retain(|(name, _)| name != "remote.storage.enable" && name != "local.retention.bytes");
    }
    let client = author.client(ClientKind::Plain { timeout_us: SECOND, has_sessions: false, has_epochs_by_name: false });
    for at in author.times(&mut dice, 3 * SECOND) {
        let (how, local) =
            (dice.below(4), dice.log_between(16, 4_096).min(number(&topic, "retention.bytes").unwrap_or(u64::MAX)));
        let kind = OperationKind::Tier { topic: topic.name.clone(), local, is_by_age: how == 0, is_paused: how == 1 };
        author.operation(at, client, kind, &mut dice);
    }
    plan.sort();
}
