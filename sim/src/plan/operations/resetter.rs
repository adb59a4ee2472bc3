//! Generates the client that resets a share group. The generator adds it to a complete plan, so it changes no other line.

use super::{Author, SECOND};
use ottla_plan::{ClientKind, OperationKind, Plan};

/// Adds a resetter to a quarter of the plans with workers, on their topic.
pub(in crate::plan) fn add_resetter(plan: &mut Plan) {
    let topic = plan.clients.iter().find_map(|client| {
        let ClientKind::Share { topic, .. } = &client.kind else { return None };
        Some(topic.clone())
    });
    let mut author = Author::of(plan);
    let mut dice = author.dice(231);
    let Some(topic) = topic.filter(|_| dice.chance(1, 4)) else { return };
    let client = author.client(ClientKind::Resetter { topic });
    for (n, at) in author.times(&mut dice, SECOND).into_iter().enumerate() {
        // A leader with an old state refuses the first fetch, so two follow each change.
        let kind = match n % 3 {
            0 if n > 0 && dice.chance(1, 3) => OperationKind::DeleteOffsets {},
            0 => OperationKind::ResetOffsets { percent: dice.below(101) },
            _ => OperationKind::Acquire {},
        };
        author.operation(at, client, kind, &mut dice);
    }
    plan.sort();
}
