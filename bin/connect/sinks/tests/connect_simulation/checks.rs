//! What must hold between the database, the topic, the dead letters and a target.
//!
//! Excused is only this: a copy that has resumed may show a row in a later state than the changes that follow it, and a search
//! engine may drop a write that a later one has overtaken.

use crate::cluster::Stored;
use crate::model::{Change, Rows};
use crate::simulation::Verdict;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// A record of the topic that is no tombstone.
#[derive(Clone, Copy, Debug)]
pub struct Event {
    pub change: Change,
    pub is_copy: bool,
    pub place: (i32, i64),
}

pub fn ensure(holds: bool, otherwise: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(otherwise()) }
}

pub fn events(records: &[Stored]) -> Vec<Event> {
    // Parsing the schemas would take much of a seed's time.
    let payload = |text: &str| {
        serde_json::from_str::<Json>(text.rsplit_once(r#""payload":"#).map_or(text, |(_, rest)| &rest[..rest.len() - 1])).unwrap()
    };
    let event = |record: &Stored| {
        let (id, value) = (payload(&record.key)["id"].as_i64().unwrap().try_into().unwrap(), payload(&record.value));
        Event { change: Change { id, n: value["after"]["n"].as_i64() }, is_copy: value["op"] == "r", place: record.place }
    };
    records.iter().filter(|record| !record.value.is_empty()).map(event).collect()
}

fn rows_after(changes: impl Iterator<Item = Change>) -> Rows {
    let mut rows = Rows::new();
    for Change { id, n } in changes {
        rows.remove(&id);
        rows.extend(n.map(|n| (id, n)));
    }
    rows
}

pub fn rows_of(events: &[Event]) -> Rows {
    rows_after(events.iter().map(|event| event.change))
}

/// Holds also for a source that has failed.
pub fn no_change_twice(events: &[Event]) -> Verdict {
    let mut seen = BTreeSet::new();
    let twice = events.iter().find(|event| event.change.n.is_some_and(|n| !seen.insert((n, event.is_copy))));
    ensure(twice.is_none(), || format!("the topic has {twice:?} twice"))
}

/// The topic has a copy, and then each change from one moment on, once and in order. At most `copied_max` come before that moment.
pub fn each_change_once(events: &[Event], changes: &[Change], copied_max: usize) -> Verdict {
    let streamed = Vec::from_iter(events.iter().filter(|event| !event.is_copy).map(|event| event.change));
    let (copied, later) = changes.split_at(changes.len().saturating_sub(streamed.len()).min(copied_max));
    let first_rows = rows_after(copied.iter().copied());
    for id in BTreeSet::from_iter(changes.iter().chain(events.iter().map(|event| &event.change)).map(|change| change.id)) {
        let of_row = |changes: &[Change]| Vec::from_iter(changes.iter().filter(|it| it.id == id).map(|it| it.n));
        let (found, wanted) = (of_row(&streamed), of_row(later));
        ensure(found == wanted, || format!("the topic has the changes {found:?} of row {id}, but the database {wanted:?}"))?;
        let own = Vec::from_iter(events.iter().filter(|event| event.change.id == id));
        let copy = own.first().filter(|event| event.is_copy).and_then(|event| event.change.n);
        let is_true = copy == first_rows.get(&id).copied() || wanted.contains(&copy);
        ensure(is_true && !own.iter().skip(1).any(|it| it.is_copy), || {
            format!("the topic has a wrong copy of row {id}: {own:?}")
        })?;
    }
    Ok(())
}

/// Each write of a target is a record of its own, in the order of its row.
pub fn each_effect_once(events: &[Event], effects: &[i64]) -> Verdict {
    let mut unused = Vec::from_iter(events.iter().map(|event| event.change).enumerate());
    for n in effects {
        let found = unused.iter().copied().find(|(_, change)| change.n == Some(*n));
        let (index, Change { id, .. }) = found.ok_or_else(|| format!("write {n} takes effect twice or too late: {effects:?}"))?;
        unused.retain(|(other, change)| change.id != id || *other > index);
    }
    Ok(())
}

/// For a sink that leaves no write out. A later write would otherwise hide a lost one.
pub fn no_effect_missing(events: &[Event], effects: &[i64], refused: &BTreeSet<i32>) -> Verdict {
    let mut good = events.iter().filter(|event| !refused.contains(&event.change.id));
    let missing = good.find(|event| event.change.n.is_some_and(|n| !effects.contains(&n)));
    ensure(missing.is_none(), || format!("{missing:?} never takes effect"))
}

/// Each row that the target refuses has one dead letter with its bytes, and no other row has one.
pub fn each_letter_once(records: &[Stored], events: &[Event], letters: &[Stored], refused: &BTreeSet<i32>) -> Verdict {
    let mut places = BTreeSet::new();
    for letter in letters {
        let header = |name: &str| &letter.headers[&format!("__connect.errors.{name}")];
        let place = (header("partition").parse().unwrap(), header("offset").parse().unwrap());
        let is_true = records.iter().any(|it| (it.place, &it.key, &it.value) == (place, &letter.key, &letter.value));
        ensure(is_true && places.insert(place), || format!("the dead letter of {place:?} is wrong, or there twice"))?;
    }
    for event in events {
        let (is_refused, has_letter) = (refused.contains(&event.change.id), places.contains(&event.place));
        ensure(has_letter || !is_refused || event.change.n.is_none(), || format!("{event:?} has no dead letter"))?;
        ensure(is_refused || !has_letter, || format!("{event:?} is good, but has a dead letter"))?;
    }
    Ok(())
}

#[test]
fn the_checks_excuse_no_lost_repeated_or_late_change() {
    let change = |n: i64| Change { id: 1, n: Some(n.abs()) };
    // A negative number is a copy.
    let topic = |all: &[i64]| Vec::from_iter(all.iter().map(|&n| Event { change: change(n), is_copy: n < 0, place: (0, 0) }));
    let holds = |all: &[i64]| each_change_once(&topic(all), &[1, 2, 3].map(change), 1).is_ok();
    assert!(holds(&[1, 2, 3]) && holds(&[-1, 2, 3]) && holds(&[-3, 2, 3]));
    for wrong in [&[2, 3][..], &[-1, 3], &[-2, 3], &[-1, 2], &[-1, 3, 2], &[-1, 2, 2, 3], &[-1, -1, 2, 3], &[-7, 2, 3]] {
        assert!(!holds(wrong), "{wrong:?}");
    }
    assert!(no_change_twice(&topic(&[-1, 1])).is_ok() && no_change_twice(&topic(&[1, 1])).is_err());
    assert!(no_effect_missing(&topic(&[1, 2]), &[2], &BTreeSet::new()).is_err());
    let verdicts = [[1, 3], [1, 1], [3, 2], [1, 7]].map(|effects| each_effect_once(&topic(&[1, 2, 3]), &effects).is_ok());
    assert_eq!(verdicts, [true, false, false, false]);
}
