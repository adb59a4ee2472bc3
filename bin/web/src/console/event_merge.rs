//! Merges the events of several brokers into one timeline for the console.
//!
//! Several brokers report the same election, lost broker or new controller. The timeline keeps one of these reports, and its
//! field `seen_by` lists the brokers. Events are sorted by the brokers' clocks, but the elections of one partition are always in
//! the order of their epochs.

use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Kinds that the merge needs even if the reader does not ask for them.
pub const CONTEXT: [&str; 3] = ["broker_stopping", "broker_started", "leaders_changed"];
/// Reports of different brokers within so many milliseconds are about the same thing.
const SAME_MS: i64 = 2_000;
/// Milliseconds for which a stream remembers its events. A later second report appears again.
const REMEMBERED_MS: i64 = 60_000;

/// The events that a stream has sent lately.
#[derive(Debug, Default)]
pub struct Recent {
    /// The time of each subject, and the brokers that have reported it.
    subjects: BTreeMap<String, (i64, Vec<i64>)>,
    /// Brokers that are stopping.
    stopping: Vec<Value>,
}

/// Removes second reports, and orders the rest, the oldest first.
pub fn merge(mut items: Vec<Value>, recent: &mut Recent) -> Vec<Value> {
    items.retain(|item| item["time"].is_i64() && item["fields"].is_object());
    items.sort_by_key(|item| (time(item), item["broker"].as_i64(), item["number"].as_u64()));
    let counts: Vec<Value> = items.iter().filter(|item| item["kind"] == "leaders_changed").cloned().collect();
    let (mut merged, mut places) = (Vec::<Value>::new(), BTreeMap::<String, usize>::new());
    for item in items {
        let Some(subject) = subject(&item) else {
            merged.push(item);
            continue;
        };
        let (broker, is_election) = (item["broker"].as_i64().unwrap_or(-1), item["kind"] == "leader_changed");
        let is_same = |(at, by): &&mut (i64, Vec<i64>)| is_election || is_near(*at, time(&item)) && !by.contains(&broker);
        let by = if let Some((_, by)) = recent.subjects.get_mut(&subject).filter(is_same) {
            by.push(broker);
            by.sort_unstable();
            // The winner of an election knows most about it.
            if let Some(place) = places.get(&subject).filter(|_| is_election && is_by_winner(&item)) {
                merged[*place] = item;
            }
            json!(by)
        } else {
            recent.subjects.insert(subject.clone(), (time(&item), vec![broker]));
            places.insert(subject.clone(), merged.len());
            merged.push(item);
            json!([broker])
        };
        if let Some(place) = places.get(&subject) {
            merged[*place]["seen_by"] = by;
        }
    }
    merged.retain(|item| item["kind"] != "leader_changed" || is_by_winner(item) || !is_counted(item, &counts));
    merged.sort_by_key(time);
    merged.iter_mut().for_each(|item| name_stop(item, &mut recent.stopping));
    order_by_epoch(&mut merged);
    if let Some(newest) = merged.iter().map(time).max() {
        recent.subjects.retain(|_, (at, _)| newest.saturating_sub(*at) < REMEMBERED_MS);
    }
    merged
}

/// The thing that an event is about, if several brokers report it.
fn subject(item: &Value) -> Option<String> {
    let (kind, fields) = (item["kind"].as_str()?, &item["fields"]);
    match kind {
        "leader_changed" => Some(format!("{} {} {}", fields["topic"], fields["partition"], fields["epoch"])),
        "broker_gone" | "broker_back" | "peer_fenced" | "peer_unfenced" => Some(format!("{kind} {}", fields["peer"])),
        "controller_changed" | "controller_lost" => Some(format!("{kind} {}", fields["controller"])),
        _ => None,
    }
}

/// Whether the winner of this election has probably counted it instead of listing it.
fn is_counted(election: &Value, counts: &[Value]) -> bool {
    counts.iter().any(|count| count["fields"]["to"] == election["fields"]["to"] && is_near(time(count), time(election)))
}

/// The winner of a transfer does not know that the old leader stops.
fn name_stop(item: &mut Value, stopping: &mut Vec<Value>) {
    if item["kind"] == "broker_stopping" || item["kind"] == "broker_started" {
        stopping.retain(|broker| *broker != item["broker"]);
        stopping.extend((item["kind"] == "broker_stopping").then(|| item["broker"].clone()));
    } else if item["fields"]["cause"] == "transfer" && stopping.contains(&item["fields"]["from"]) {
        item["fields"]["cause"] = json!("stop");
        item["text"] = json!(item["text"].as_str().unwrap_or_default().replace("(transfer)", "(stop)"));
    }
}

/// The elections of each partition keep their places in the list, and take them in the order of their epochs.
fn order_by_epoch(items: &mut [Value]) {
    let mut partitions: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (place, item) in items.iter().enumerate().filter(|(_, item)| item["kind"] == "leader_changed") {
        partitions.entry(format!("{} {}", item["fields"]["topic"], item["fields"]["partition"])).or_default().push(place);
    }
    for places in partitions.into_values() {
        let mut elections: Vec<Value> = places.iter().map(|place| items[*place].take()).collect();
        elections.sort_by_key(|item| item["fields"]["epoch"].as_i64());
        places.into_iter().zip(elections).for_each(|(place, election)| items[place] = election);
    }
}

fn is_by_winner(election: &Value) -> bool {
    election["broker"] == election["fields"]["to"]
}

fn is_near(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= SAME_MS.unsigned_abs()
}

fn time(item: &Value) -> i64 {
    item["time"].as_i64().unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(time: i64, broker: i32, kind: &str, fields: Value) -> Value {
        json!({ "time": time, "broker": broker, "kind": kind, "text": "", "fields": fields })
    }

    fn election(time: i64, broker: i32, epoch: i32, to: i32) -> Value {
        let cause = if broker == to { "transfer" } else { "unknown" };
        event(
            time,
            broker,
            "leader_changed",
            json!({ "topic": "t", "partition": 0, "epoch": epoch, "from": 1, "to": to, "cause": cause }),
        )
    }

    #[test]
    fn the_winner_speaks_for_an_election_and_epochs_order_it_whatever_the_clocks_say() {
        let stopping = event(1, 1, "broker_stopping", json!({}));
        let items = vec![stopping, election(900, 2, 4, 2), election(20, 3, 4, 2), election(30, 3, 5, 3), election(950, 2, 5, 3)];
        let merged = merge(items, &mut Recent::default());
        let seen = |item: &Value| json!([item["fields"]["epoch"], item["broker"], item["fields"]["cause"], item["seen_by"]]);
        assert_eq!(
            merged[1..].iter().map(seen).collect::<Vec<_>>(),
            [json!([4, 2, "stop", [2, 3]]), json!([5, 3, "stop", [2, 3]])]
        );
    }

    #[test]
    fn a_lost_broker_appears_once_for_each_loss_also_in_a_stream() {
        let gone = |time, broker| event(time, broker, "broker_gone", json!({ "peer": 1 }));
        let mut recent = Recent::default();
        assert_eq!(merge(vec![gone(10, 2)], &mut recent).len(), 1);
        assert_eq!(merge(vec![gone(12, 3)], &mut recent).len(), 0);
        assert_eq!(merge(vec![gone(500, 2), gone(501, 3), gone(9_000, 3)], &mut recent).len(), 2);
    }

    #[test]
    fn an_election_that_its_winner_has_counted_has_no_row_from_a_witness() {
        let count = event(100, 2, "leaders_changed", json!({ "to": 2, "partitions": 5_000 }));
        assert_eq!(merge(vec![count.clone(), election(90, 3, 1, 2), json!(7)], &mut Recent::default()), [count]);
    }
}
