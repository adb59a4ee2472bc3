//! Writes the book's table of deliberate bugs from their catalogue and from the corpus `sim/plans`.
//!
//! This module runs no plan. The lane `mutants` checks that each plan kills its bug by the check that the plan names.

use super::Tree;
use std::collections::BTreeSet;

/// The page with the table, between `<!-- bug-table -->` and `<!-- /bug-table -->`.
pub const PAGE: &str = "bin/book/src/deliberate-bugs.md";

/// One row for each bug, given as its number and its mistake, with the checks that its plans name.
///
/// # Errors
/// A bug has no plan that names a check.
pub fn table(tree: &Tree, bugs: &[(u32, &str)]) -> Result<String, String> {
    let kills: Vec<(u32, &str)> = tree.select("sim/plans/", ".plan").filter_map(|plan| kill(&plan.text)).collect();
    let mut table = "| bug | mistake | check |\n|--:|---|---|\n".to_string();
    for (number, mistake) in bugs {
        let mut checks: BTreeSet<&str> = BTreeSet::new();
        checks.extend(kills.iter().filter(|(bug, _)| bug == number).map(|(_, check)| *check));
        if checks.is_empty() {
            return Err(format!("no plan in sim/plans kills bug {number}: run `cargo sim mutants --only {number} --write`"));
        }
        table += &format!("| {number} | {mistake} | {} |\n", Vec::from_iter(checks).join(", "));
    }
    Ok(table)
}

/// The values of a plan's lines `bug` and `breaks`.
fn kill(plan: &str) -> Option<(u32, &str)> {
    let value = |key: &str| plan.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next());
    Some((value("bug ")?.parse().ok()?, value("breaks ")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_has_the_checks_of_its_plans_and_a_bug_without_a_plan_is_found() {
        let tree = Tree::planted(&[
            ("sim/plans/bug-003.plan", "ottla-plan 1\n# bug 4\nbug 3\nbreaks I7\n"),
            ("sim/plans/by-hand.plan", "ottla-plan 1\nbug 3\nbreaks I14\n"),
            ("sim/plans/without-a-check.plan", "ottla-plan 1\nbug 4\n"),
        ]);
        let rows = table(&tree, &[(3, "A mistake.")]).expect("it has plans");
        assert!(rows.ends_with("---|\n| 3 | A mistake. | I14, I7 |\n"), "{rows}");
        assert!(table(&tree, &[(3, "A mistake."), (4, "Another.")]).is_err_and(|why| why.contains("kills bug 4")));
    }
}
