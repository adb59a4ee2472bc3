//! Lets all shards of a broker share one meta log. Only shard 0 writes it. The others send it the records of each of their rounds,
//! and hear when those are durable.
//!
//! Invariant: all records about one log come from one shard, so they keep their order.

use super::{MetaLog, MetaRecord, MetaState};
use crate::ids::LogId;
use crate::mutant::Mutant;

/// The records of one round of a shard, on their way to shard 0.
#[derive(Debug)]
#[doc(hidden)]
pub struct MetaRound {
    number: u64,
    records: Vec<MetaRecord>,
}

#[derive(Debug, Default)]
pub(super) struct Relay {
    pub records: Vec<MetaRecord>,
    rounds: Vec<MetaRound>,
}

impl MetaLog {
    /// Gives some logs to another shard, before the first flush. Its first round is durable with this log's checkpoint.
    pub(crate) fn split_off(&mut self, is_its: impl Fn(LogId) -> bool, mutant: Mutant) -> MetaLog {
        let MetaState { level, folder, cluster, .. } = self.state;
        let logs = self.state.logs.extract_if(.., |log_id, _| is_its(*log_id)).collect();
        let state = MetaState { logs, level, folder, cluster, ..MetaState::default() };
        if !mutant.is(Mutant::CheckpointLacksShards) {
            self.others.logs.extend(state.logs.clone());
        }
        MetaLog { relay: Some(Relay::default()), level_round: None, ..MetaLog::new(state, 0, Vec::new(), 0, 0) }
    }

    /// Ends a round without a file. False in shard 0.
    pub(super) fn relay_round(&mut self) -> bool {
        let Some(relay) = &mut self.relay else { return false };
        relay.rounds.push(MetaRound { number: self.round, records: core::mem::take(&mut relay.records) });
        (self.round, self.is_urgent, self.must_start_file) = (self.round + 1, false, false);
        true
    }

    pub(crate) fn take_rounds(&mut self) -> impl Iterator<Item = MetaRound> {
        self.relay.iter_mut().flat_map(|relay| relay.rounds.drain(..))
    }

    pub(crate) fn set_round_durable(&mut self, round: u64) {
        self.round_durable = round;
    }

    /// Shard 0 takes the round of another shard.
    pub(crate) fn record_round(&mut self, shard: u8, round: &MetaRound, mutant: Mutant) {
        for record in &round.records {
            self.others.apply(record);
            self.put(record);
        }
        self.hurry();
        let is_vote = |record: &MetaRecord| matches!(record, MetaRecord::Vote { .. });
        let is_early = mutant.is(Mutant::ShardVotesEarly) && round.number > 1 && round.records.iter().all(is_vote);
        self.relayed.push_back((if is_early { 0 } else { self.round_awaited() }, shard, round.number));
    }

    /// A shard, and its next round that has become durable.
    pub(crate) fn take_durable_round(&mut self) -> Option<(u8, u64)> {
        self.relayed.pop_front_if(|(own, ..)| *own <= self.round_durable).map(|(_, shard, round)| (shard, round))
    }

    /// The label of a log of any shard that this one knows.
    pub(crate) fn label(&self, log_id: LogId) -> Option<&str> {
        self.state.logs.get(&log_id).or_else(|| self.others.logs.get(&log_id)).map(|meta| meta.label.as_str())
    }
}
