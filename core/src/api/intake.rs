//! Finds the batches of a Produce request that their connection must work on. A topic's `compression.type` may ask for another
//! codec, or the topic may validate schema ids.
//!
//! This work happens before the request reaches the broker's main loop. It is separate from [`super::decode`], so that the network
//! layer can run it on another thread.

use super::{Ask, ClientRequest};
use crate::ids::TopicId;
use crate::record::{CheckedBatch, CodecRule, Intakes, SchemaRule, TopicIntake};

/// The batches of a request that need another codec, by number.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecodePlan(Vec<(usize, CodecRule)>);

/// A batch whose topic validates schema ids.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ToValidate {
    /// Its number in the request.
    pub batch: usize,
    /// The name of its topic.
    pub topic: String,
    /// The topic's rule.
    pub rule: SchemaRule,
}

impl ClientRequest {
    /// The batches that need another codec; `None` for most requests. Cheap.
    #[must_use]
    pub fn recode_plan(&self, intakes: &Intakes) -> Option<RecodePlan> {
        let wanted =
            self.batches_of(intakes)?.filter_map(|(at, topic, batch)| Some((at, topic.rule.filter(|rule| batch.needs(rule))?)));
        let plan: Vec<(usize, CodecRule)> = wanted.collect();
        (!plan.is_empty()).then_some(RecodePlan(plan))
    }

    /// Compresses these batches anew. The cost grows with their decompressed bytes: at most
    /// [`crate::limits::DECOMPRESSED_BYTES_PER_REQUEST_MAX`].
    pub fn recode(&mut self, plan: &RecodePlan) {
        for (at, rule) in &plan.0 {
            self.batch_mut(*at).into_iter().for_each(|batch| batch.recode(rule));
        }
    }

    /// The batches whose schema ids the connection must check; none for most requests. Cheap.
    #[must_use]
    pub fn to_validate(&self, intakes: &Intakes) -> Vec<ToValidate> {
        let Some(batches) = self.batches_of(intakes) else { return Vec::new() };
        let validated = batches.filter(|(_, topic, _)| topic.schemas.is_on());
        validated.map(|(batch, topic, _)| ToValidate { batch, topic: topic.name.clone(), rule: topic.schemas }).collect()
    }

    /// The batch with this number, if this is a Produce request and the batch is valid.
    pub fn batch_mut(&mut self, number: usize) -> Option<&mut CheckedBatch> {
        let Ask::Produce { batches, .. } = &mut self.ask else { return None };
        batches.get_mut(number)?.as_mut().ok()
    }

    /// The valid batches for the topics in `intakes`, with their numbers.
    #[inline]
    fn batches_of<'a>(
        &'a self,
        intakes: &'a Intakes,
    ) -> Option<impl Iterator<Item = (usize, &'a TopicIntake, &'a CheckedBatch)>> {
        let Ask::Produce { request, batches } = &self.ask else { return None };
        if intakes.is_empty() {
            return None;
        }
        let is_by_id = self.header.api_version >= 13;
        let topics = request.topic_data.iter().flat_map(move |topic| {
            let known = if is_by_id { intakes.by_id(TopicId(topic.topic_id.0)) } else { intakes.by_name(&topic.name) };
            topic.partition_data.iter().map(move |_| known)
        });
        Some(topics.zip(batches).enumerate().filter_map(|(at, (topic, batch))| Some((at, topic?, batch.as_ref().ok()?))))
    }
}
