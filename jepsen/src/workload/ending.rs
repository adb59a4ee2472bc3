//! The client work before and after the faults of a test round: creates the topics first, and does the final writes and reads
//! last.
//!
//! After the faults end, this module closes all transactions and writes one more record to each partition. It then reads each
//! partition up to that record, with both the Java client and librdkafka. The checker reports each acknowledged record that is
//! still missing.

use super::client::{Client, Outcome, Setback};
use super::consuming::SCRATCH_TOPIC;
use super::scene::Scene;
use super::topics::{Place, has_retention};
use crate::Result;
use crate::tool::{locked, retry};
use ottla_history::{Action, Details, Offset, Type};
use ottla_plan::{ClientKind, OperationKind, Topic};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// A healthy cluster must serve each step within this time, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(90);
/// The final reads end when no record has come for so long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

/// The line of a client that the plan does not have. Its number chooses its library.
fn extra(number: usize) -> ottla_plan::Client {
    ottla_plan::Client { id: 1000 + number, kind: ClientKind::ReadCommitted {} }
}

/// Repeats a step, each time with a new session after an error.
fn insist<T>(client: &mut Client<'_>, purpose: &str, mut step: impl FnMut(&mut Client<'_>) -> Outcome<T>) -> Result<T> {
    retry(PATIENCE, || {
        step(client).map_err(|setback| {
            let reason = match setback {
                Setback::Skipped(reason) => reason.to_string(),
                Setback::Error(error) => error,
            };
            client.crash(&reason);
            format!("a client can't {purpose} on the healthy cluster within {} s: {reason}", PATIENCE.as_secs())
        })
    })
}

fn renew(client: &mut Client<'_>, topic: &Topic) -> Result<()> {
    let began = Instant::now();
    insist(client, "create a topic", |client| client.renew(topic, &|| began.elapsed() > PATIENCE))
}

/// Creates the topics that no operation creates.
pub fn create_topics(scene: &Scene) -> Result<()> {
    let line = extra(0);
    let mut client = Client::new(scene, &line);
    let scratch = Topic::new(SCRATCH_TOPIC, 1, scene.plan.brokers().min(3) as u64);
    for topic in scene.plan.topics.iter().chain([&scratch]) {
        let creation = OperationKind::CreateTopic { topic: topic.name.clone() };
        if !scene.plan.operations.iter().any(|operation| operation.kind == creation) {
            renew(&mut client, topic)?;
        }
    }
    Ok(())
}

/// The final writes and reads.
pub fn end(scene: &Scene) -> Result<()> {
    let lines = [extra(0), extra(1)];
    for topic in &scene.plan.topics {
        // The first call may only find a topic whose creation was under way. A late deletion may have hit that one, too.
        let is_doubtful = locked(&scene.topics).get(&topic.name).is_some_and(|lives| lives.is_doubtful);
        for _ in 0..usize::from(scene.first_key(&topic.name).is_none()) + usize::from(is_doubtful) {
            renew(&mut Client::new(scene, &lines[0]), topic)?;
        }
    }
    let places: Vec<Place> = scene.plan.topics.iter().flat_map(Place::all).collect();
    if places.is_empty() {
        return Ok(());
    }
    end_groups(scene, &places)?;
    let mut writer = Client::new(scene, &lines[0]).with_all_topics();
    let mut lasts = Vec::new();
    for place in &places {
        // The last record must be the one just written, even if the log has lost higher offsets.
        locked(&scene.highest).clear();
        insist(&mut writer, "write a last record", |client| client.produce(place, 1, 8))?;
        lasts.extend(locked(&scene.highest).values().next());
    }
    for line in &lines {
        insist(&mut Client::new(scene, line).with_all_topics(), "read all records", |client| read_all(client, &places, &lasts))?;
    }
    Ok(())
}

/// Ends each open transaction with a new producer of its id, and fetches the offsets of each group.
fn end_groups(scene: &Scene, places: &[Place]) -> Result<()> {
    let mut done = BTreeSet::new();
    for line in &scene.plan.clients {
        let is_transactional = matches!(line.kind, ClientKind::Transactional { .. });
        let mut client = Client::new(scene, line).with_all_topics();
        client.library = scene.libraries.of(0);
        if client.group.is_empty() || !done.insert((client.group.clone(), is_transactional)) {
            continue;
        }
        if is_transactional {
            insist(&mut client, "end a transaction", |client| Ok(client.need("producer").and_then(|_| client.call("init"))?))?;
        }
        insist(&mut client, "fetch committed offsets", |client| Ok(client.fetch_committed(places)?))?;
    }
    Ok(())
}

fn read_all(client: &mut Client<'_>, places: &[Place], lasts: &[Offset]) -> Outcome {
    let scene = client.scene;
    let shrinking: Vec<Place> =
        places.iter().filter(|place| has_retention(&scene.plan, scene.topic(&place.topic))).cloned().collect();
    client.read_also(places.to_vec())?;
    let reached = |client: &Client<'_>| -> Vec<_> {
        let is_reached =
            |(place, last): &(&Place, &Offset)| client.life.positions.get(*place).is_some_and(|position| position > *last);
        places.iter().zip(lasts).filter(is_reached).filter_map(|(place, _)| client.key(place)).collect()
    };
    let mut heard = Instant::now();
    while reached(client).len() < places.len() && heard.elapsed() < SILENCE_MAX {
        if client.poll()? {
            heard = Instant::now();
        }
    }
    let process = client.session()?.number;
    if !shrinking.is_empty() {
        let starts = client.list_offsets("earliest", &shrinking)?;
        scene.record_whole(process, Type::Ok, Action::DeleteRecords(client.keyed(&starts)), Details::default());
    }
    scene.record_whole(process, Type::Ok, Action::ReadToEnd(reached(client)), Details::default());
    Ok(())
}
