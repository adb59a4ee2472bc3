//! Generates the clients that reset share groups. The generator adds them to a complete plan, so they change no other line.

use super::{Author, SECOND};
use ottla_plan::{ClientKind, OperationKind, Plan};

/// Adds a resetter to a quarter of the plans with workers, on their topic. Half of those plans get one that works off backlogs.
pub(in crate::plan) fn add_resetter(plan: &mut Plan) {
    let topic = plan.clients.iter().find_map(|client| {
        let ClientKind::Share { topic, .. } = &client.kind else { return None };
        Some(topic.clone())
    });
    let Some(topic) = topic else { return };
    let mut author = Author::of(plan);
    add_resets(&mut author, topic.clone());
    add_shifts(&mut author, topic);
    plan.sort();
}

fn add_shifts(author: &mut Author<'_>, topic: String) {
    let mut dice = author.dice(232);
    if dice.chance(1, 2) {
        let client = author.client(ClientKind::Resetter { topic });
        for at in author.times(&mut dice, 3 * SECOND) {
            author.operation(at, client, OperationKind::Work { us: SECOND }, &mut dice);
        }
    }
}

fn add_resets(author: &mut Author<'_>, topic: String) {
    let mut dice = author.dice(231);
    if !dice.chance(1, 4) {
        return;
    }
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
}
