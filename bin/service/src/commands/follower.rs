//! Reads the command topic for as long as the server runs, and starts and stops jobs to match it.

use super::{Follower, Metastore, election};
use crate::Product;
use crate::node::{Node, View};
use crate::threads::Flag;
use ottla_client::{Client, Committed, Failure, Flow, Found, OutOfRange, Reader, TopicPartition};
use slog::{error, info, warn};
use std::sync::Arc;
use std::time::Duration;

/// Pause before the server looks for the command topic again.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The server counts as unhealthy when it can't read the topic for so long.
const PATIENCE: Duration = Duration::from_secs(5);

/// Runs until the process ends, or until the topic has an entry that this server can't apply.
pub fn follow<F: Follower>(service: &Arc<F>) {
    let node = service.node();
    let mut client = node.own.client();
    client.set_patience(PATIENCE);
    loop {
        let topic_id = await_topic(node, &mut client);
        let ended = Flag::default();
        let outcome = read(service, &mut client, &topic_id, &ended);
        ended.set();
        service.stop_all();
        let reading_problem = outcome.clone().err();
        node.update(|view| {
            (view.metastore, view.writer, view.reading_problem) = (service.empty_metastore(""), None, reading_problem)
        });
        match outcome {
            Ok(()) => warn!(node.log, "the command topic was deleted, with all {}", node.server.product.definitions),
            Err(_) => return error!(node.log, "this server runs no {} until you restart it", node.server.product.job),
        }
    }
}

/// Returns the id of the command topic as soon as it exists.
fn await_topic<M: Metastore>(node: &Node<M>, client: &mut Client) -> String {
    loop {
        node.topic_found.clear();
        let found = look(node, client);
        let problem = found.as_ref().err().map(Failure::to_string);
        node.update(|view| (view.is_unused, view.reading_problem) = (matches!(found, Ok(None)), problem));
        if let Ok(Some(id)) = found {
            return id;
        }
        node.topic_found.wait(LOOK_EVERY);
    }
}

fn look<M: Metastore>(node: &Node<M>, client: &mut Client) -> Result<Option<String>, Failure> {
    let name = &node.command_topic;
    let metadata = client.metadata(Some(&[name]))?;
    node.update(|view| view.cluster_id = metadata.cluster_id.as_deref().unwrap_or_default().to_owned());
    let topic = metadata.topics.first().ok_or_else(|| Failure::unmentioned(name))?;
    match Failure::check(topic.error_code, None, || format!("topic {name}")) {
        Err(failure) if failure.is_unknown_topic() => Ok(None),
        checked => checked.map(|()| Some(topic.topic_id.to_string())),
    }
}

/// Whether a later topic has the name. Waits for a broker's answer.
fn is_replaced<M: Metastore>(node: &Node<M>, client: &mut Client, topic_id: &str) -> bool {
    loop {
        match look(node, client) {
            Ok(found) => return found.is_some_and(|id| id != topic_id),
            Err(failure) => node.update(|view| view.reading_problem = Some(failure.to_string())),
        }
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Returns when the topic with this id is gone.
fn read<F: Follower>(service: &Arc<F>, client: &mut Client, topic_id: &str, ended: &Flag) -> Result<(), String> {
    let node = service.node();
    let mut metastore = service.empty_metastore(topic_id);
    let mut reader = Reader::new(OutOfRange::Fail).committed_only();
    reader.assign([(TopicPartition { topic: node.command_topic.as_str().into(), partition: 0 }, Committed::at(0))].into());
    let (mut has_caught_up, mut is_candidate) = (false, false);
    loop {
        let (before, mut applied) = (metastore.offset_end(), Ok(()));
        let polled = reader.poll(client, &mut |found| {
            applied = apply(node, Arc::make_mut(&mut metastore), found);
            if applied.is_ok() { Flow::More } else { Flow::Enough }
        });
        // The reader finds the topic by its name, so these records may be from a later topic.
        let has_read = applied.is_err() || metastore.offset_end() != before;
        if has_read && is_replaced(node, client, topic_id) {
            return Ok(());
        }
        applied?;
        let problem = polled.as_ref().err().map(|failure| explain(node.server.product, failure));
        if let (Err(Failure::OutOfRange { .. }), Some(problem)) = (&polled, &problem)
            && node.view().reading_problem.as_ref() != Some(problem)
        {
            error!(node.log, "{}", problem);
        }
        node.update(|view| view.reading_problem = problem);
        if polled.is_err() {
            if look(node, client).is_ok_and(|found| found.as_deref() != Some(topic_id)) {
                return Ok(());
            }
            std::thread::sleep(LOOK_EVERY);
            continue;
        }
        has_caught_up |= reader.is_at_end();
        // A server that can't apply the entries must not take over. A predecessor's open transaction hides the end until then.
        if !is_candidate && (has_caught_up || metastore.offset_end() == before) {
            let (service, ended) = (service.clone(), ended.clone());
            is_candidate = node.server.product.spawn("election", move || election::campaign(&*service, &ended)).is_ok();
        }
        if has_caught_up {
            publish(service, &metastore);
        }
    }
}

/// The reason why the server can't read the command topic, with the remedy if records are gone.
fn explain(Product { definitions, redo, .. }: &Product, failure: &Failure) -> String {
    let Failure::OutOfRange { at: TopicPartition { topic, .. }, offset } = failure else { return failure.to_string() };
    format!(
        "the command topic {topic} has lost the record at offset {offset}, and with it definitions of {definitions}. \
         The usual cause is a limit in retention.ms or retention.bytes, or a deletion of records. Delete the topic with \
         `ottla topic delete {topic} --force`. Then restore it from a backup, or {redo}. All other topics stay"
    )
}

fn apply<M: Metastore>(node: &Node<M>, metastore: &mut M, found: &Found<'_>) -> Result<(), String> {
    let failed = |why| format!("The server can't apply the record at offset {} of topic {}: {why}", found.offset, found.at.topic);
    let (key, value) = (found.record.key.unwrap_or_default(), found.record.value.unwrap_or_default());
    let Some(key) = metastore.verify(found.offset, key, value).map_err(failed)? else {
        error!(node.log, "the server skips a record with no valid signature; check who may write the topic";
            "topic" => &node.command_topic, "offset" => found.offset);
        return Ok(());
    };
    match M::read(key, value).map_err(failed)? {
        Some(entry) => metastore.apply(found.offset, entry).map_err(failed)?,
        None => warn!(node.log, "the server skips a foreign record in the command topic"; "offset" => found.offset),
    }
    Ok(())
}

/// The jobs change first: SQL's `DROP` deletes a topic as soon as it sees its entry, and nothing may write there any more.
fn publish<F: Follower>(service: &Arc<F>, metastore: &Arc<F::Metastore>) {
    let node = service.node();
    let before = node.view();
    let is_takeover = before.metastore.term() != metastore.term();
    let writer = View { metastore: metastore.clone(), ..before }.active_writer();
    service.reconcile(metastore, writer.as_ref());
    node.update(|view| view.metastore = metastore.clone());
    if let Some(active) = metastore.active().filter(|active| is_takeover && **active != node.advertised) {
        info!(node.log, "this server stands by"; "active" => %active);
    }
}
