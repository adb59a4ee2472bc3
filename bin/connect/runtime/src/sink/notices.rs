//! Tells the user about changes in the cluster that don't stop a sink.

use super::checkpoint::partition_of;
use super::delivery::Delivery;
use crate::Result;
use crate::partitions::all_of;

/// Finds topics that the sink has read, and that are gone. Returns the cause of an outage if the settings name one.
pub(super) fn lost_topic(Delivery { io, job, topics, position, .. }: &Delivery<'_>) -> Result<Option<String>> {
    for at in position.places.keys().filter_map(|key| partition_of(key)) {
        let topic = at.topic.as_str();
        if topics.contains_key(topic) || !job.reads(topic)? {
            continue;
        }
        if job.pattern.is_none() {
            return Ok(Some(format!("topic {topic} no longer exists; restore it, or remove it from the setting topics")));
        }
        io.warn(&format!("topic {topic} is deleted or no longer visible, so the target may lack its last records"));
    }
    Ok(None)
}

/// Warns if a tool has moved the group's copy of the offsets, which the next commit overwrites.
pub(super) async fn check_group(delivery: &mut Delivery<'_>) -> Result<()> {
    let Delivery { io, topics, store, state, .. } = delivery;
    let Some(done) = state.done.as_ref().filter(|_| !state.is_edited() && !topics.is_empty()) else { return Ok(()) };
    let (group, partitions) = (io.names().consumer_group(), all_of(topics).into_iter().collect());
    let copies = io.ask(|exchange| store.producer.poll_committed(exchange, &group, &partitions)).await?;
    if copies.iter().any(|(at, copy)| copy.offset >= 0 && done.offset(at).is_some_and(|own| own != copy.offset)) {
        let name = &io.names().connector;
        io.warn(&format!(
            "the offsets of group {group} have changed, but they are only a copy; to move the connector, run \
             `ottla connect reset {name}`, or stop it and run `ottla connect offsets {name} --set FILE`"
        ));
    }
    Ok(())
}
