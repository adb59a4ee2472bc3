//! Generates the importer of a simulation. The generator adds it to a complete plan, so it changes no draw of the other lines.

use super::{Author, SECOND};
use ottla_plan::{ClientKind, OperationKind, Plan, Setting};

/// Adds an importer to some of the plans whose brokers know imports, and have three replicas for it.
pub(in crate::plan) fn add_importer(plan: &mut Plan) {
    let mut author = Author::of(plan);
    let mut dice = author.dice(250);
    if !dice.chance(2, 5) || author.plan.brokers() < 3 || author.plan.is(Setting::Outdated) {
        return;
    }
    let client = author.client(ClientKind::Import {});
    for at in author.times(&mut dice, 3 * SECOND / 2) {
        author.operation(at, client, OperationKind::Copy { batches: dice.between(2, 10) }, &mut dice);
    }
    plan.sort();
}
