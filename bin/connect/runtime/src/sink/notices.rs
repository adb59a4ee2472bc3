//! Tells the user about changes in the cluster that don't stop a sink.

use super::checkpoint::partition_of;
use super::delivery::Delivery;
use crate::Result;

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
