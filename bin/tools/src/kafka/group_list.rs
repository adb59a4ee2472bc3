//! Lists the groups of one type, for `kafka-share-groups` and `kafka-streams-groups`.

use super::consumer_groups::table::Table;
use crate::client::{Client, Failure, GroupType, printable};
use ottla_core::protocol::Text;
use std::collections::BTreeMap;

/// The state of each group of this type. An empty filter lets all states pass.
pub fn states(client: &mut Client, kind: GroupType, filter: &[Text]) -> Result<BTreeMap<String, String>, Failure> {
    let groups = client.groups(filter, &[])?.into_iter().filter(|group| GroupType::of(&group.group_type) == kind);
    Ok(groups.map(|group| (group.group_id.to_string(), group.group_state.to_string())).collect())
}

/// The output of `--list`.
pub fn listing(groups: BTreeMap<String, String>, shows_states: bool) -> String {
    if !shows_states {
        return groups.keys().map(|name| printable(name) + "\n").collect();
    }
    let mut table = Table::new(&[("GROUP", 15), ("STATE", 0)]);
    groups.into_iter().for_each(|(name, state)| table.row(vec![name, state], &["GROUP"]));
    table.lines().join("\n") + "\n"
}
