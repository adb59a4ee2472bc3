//! Spreads the controllers over the racks, as a part of `ottla cluster balance`.

use super::layout::Layout;
use crate::cli::Failed;
use crate::client::Client;
use ottla_client::Resource;
use ottla_core::protocol::ErrorCode;
use std::collections::BTreeMap;

/// The controller that should give its vote away, and the broker that should get it. `None` if the rack of a controller is unknown.
fn next_swap(racks: &BTreeMap<i32, &str>, voters: &[i32]) -> Option<(i32, i32)> {
    let taken: Vec<&&str> = voters.iter().map(|voter| racks.get(voter)).collect::<Option<_>>()?;
    let crowd = |node: &&i32| taken.iter().filter(|rack| ***rack == racks[*node]).count();
    let (from, to) = (voters.iter().max_by_key(crowd)?, racks.keys().filter(|node| !voters.contains(node)).min_by_key(crowd)?);
    (crowd(&from) > crowd(&to) + 1).then_some((*from, *to))
}

/// A drained broker is about to stop. One that is down gets no vote either.
fn is_cordoned(client: &mut Client, broker: i32) -> bool {
    let resource = Resource { kind: Resource::BROKER, name: broker.to_string() };
    client.address(broker).is_err()
        || !client
            .configs(&resource, &["cordoned.log.dirs".into()])
            .is_ok_and(|all| all.iter().all(|it| it.value.as_deref().is_none_or(str::is_empty)))
}

pub(super) fn spread_controllers(client: &mut Client, layout: &Layout, is_dry_run: bool) -> Result<(), Failed> {
    if layout.rack_count() < 2 {
        return Ok(());
    }
    let mut racks = BTreeMap::from_iter(layout.racks.keys().filter_map(|node| Some((*node, layout.rack_of(*node)?))));
    let mut voters = Vec::from_iter(client.controllers()?.current_voters.iter().map(|voter| voter.replica_id));
    while let Some((from, to)) = next_swap(&racks, &voters) {
        if is_cordoned(client, to) {
            racks.remove(&to);
            continue;
        }
        match if is_dry_run { Ok(()) } else { client.add_controller(to) } {
            // It is down, or lacks the role.
            Err(failure) if failure.is(ErrorCode::InvalidRequest) => {
                eprintln!("Controller {from} is in a crowded rack, but broker {to} can't replace it: {failure}");
                racks.remove(&to);
                continue;
            }
            added => added?,
        }
        if !is_dry_run {
            let unfinished =
                |why| Failed(format!("node {to} is a controller now; run `ottla cluster remove-controller {from}`: {why}"));
            client.remove_controller(from).map_err(unfinished)?;
        }
        eprintln!(
            "Node {to} {} controller {from}, whose rack is crowded.",
            if is_dry_run { "would replace" } else { "has replaced" }
        );
        voters.retain(|voter| *voter != from);
        voters.push(to);
    }
    let crowded = voters.iter().find(|one| {
        voters.iter().any(|other| other != *one && racks.get(other).is_some_and(|rack| racks.get(one) == Some(rack)))
    });
    if let Some(spare) = crowded.filter(|_| voters.len().is_multiple_of(2)) {
        eprintln!(
            "The number of controllers is even, and a rack has several. Consider `ottla cluster remove-controller {spare}`."
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_crowded_rack_gives_a_vote_away() {
        let swap = |racks: &[&str], voters: &[i32]| super::next_swap(&(1..).zip(racks.iter().copied()).collect(), voters);
        assert_eq!(swap(&["a", "a", "b", "b", "c"], &[1, 2, 3]), Some((2, 5)));
        assert_eq!(
            [swap(&["a", "a", "b", "b"], &[1, 2, 3]), swap(&["a", "b"], &[1]), swap(&["a", "a", "b"], &[1, 2, 9])],
            [None; 3]
        );
    }
}
