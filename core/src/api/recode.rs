//! Recompresses the batches of a Produce request if their topic's `compression.type` asks for another codec.
//!
//! The recompression happens before the request reaches the broker's main loop. It is separate from [`super::decode`], so that
//! the network layer can run it on another thread.

use super::{Ask, ClientRequest};
use crate::ids::TopicId;
use crate::record::{CodecRule, Codecs};

/// The batches of a request that need another codec, by number.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecodePlan(Vec<(usize, CodecRule)>);

impl ClientRequest {
    /// The batches that need another codec; `None` for most requests. Cheap.
    #[must_use]
    pub fn recode_plan(&self, codecs: &Codecs) -> Option<RecodePlan> {
        let Ask::Produce { request, batches } = &self.ask else { return None };
        if codecs.is_empty() {
            return None;
        }
        let is_by_id = self.header.api_version >= 13;
        let rules = request.topic_data.iter().flat_map(|topic| {
            let rule = if is_by_id { codecs.by_id(TopicId(topic.topic_id.0)) } else { codecs.by_name(&topic.name) };
            topic.partition_data.iter().map(move |_| rule)
        });
        let wanted = rules.zip(batches).enumerate().filter_map(|(at, (rule, batch))| {
            let rule = rule?;
            batch.as_ref().is_ok_and(|batch| batch.needs(&rule)).then_some((at, rule))
        });
        let plan: Vec<(usize, CodecRule)> = wanted.collect();
        (!plan.is_empty()).then_some(RecodePlan(plan))
    }

    /// Compresses these batches anew. The cost grows with their decompressed bytes: at most
    /// [`crate::limits::DECOMPRESSED_BYTES_PER_REQUEST_MAX`].
    pub fn recode(&mut self, plan: &RecodePlan) {
        let Ask::Produce { batches, .. } = &mut self.ask else { return };
        for (at, rule) in &plan.0 {
            if let Some(Ok(batch)) = batches.get_mut(*at) {
                batch.recode(rule);
            }
        }
    }
}
