//! [`Owners`]: the shard of each log. A log keeps it until the process ends.
//!
//! Each shard has a copy of this table. All get the same assignments in the same order, so the copies agree without messages.

use crate::broker::Broker;
use crate::controller::is_internal_topic;
use crate::ids::LogId;
use crate::security::SCHEMAS_TOPIC;
use ottla_base::log_map::LogMap;

/// With so many shards, shard 0 has enough work without the users' partitions.
const SHARDS_FOR_FREE_HUB: u8 = 4;

#[derive(Debug, Default)]
pub(in crate::broker) struct Owners {
    logs: LogMap<u8>,
    /// The shards in the order in which they get logs. Empty for a single shard.
    cycle: Vec<u8>,
    /// How many followers and how many preferred leaders have had their turn. A leader is more work.
    dealt: [usize; 2],
}

impl Owners {
    pub(in crate::broker) fn new(count: u8) -> Owners {
        let hub = (2..SHARDS_FOR_FREE_HUB).contains(&count).then_some(0);
        Owners { cycle: (1..count).chain(hub).chain(1..count).collect(), ..Owners::default() }
    }

    #[inline]
    pub(in crate::broker) fn of(&self, log_id: LogId) -> u8 {
        self.logs.get(&log_id).copied().unwrap_or(0)
    }

    pub(in crate::broker) fn knows(&self, log_id: LogId) -> bool {
        self.logs.contains_key(&log_id)
    }

    /// Gives a log its shard, unless it has one. Internal topics, and logs without a label, belong to shard 0.
    pub(in crate::broker) fn assign(&mut self, log_id: LogId, label: Option<&str>, is_preferred: bool) {
        if self.cycle.is_empty() || log_id == LogId::CONTROLLER || self.knows(log_id) {
            return;
        }
        let is_internal = |topic: &str| is_internal_topic(topic) || topic == SCHEMAS_TOPIC || Broker::host_of(topic).is_some();
        if label.and_then(|label| label.rsplit_once('-')).is_none_or(|(topic, _)| is_internal(topic)) {
            self.logs.insert(log_id, 0);
            return;
        }
        let dealt = &mut self.dealt[usize::from(is_preferred)];
        // Leaders and followers begin at different shards, for a broker with few partitions.
        self.logs.insert(log_id, self.cycle[(*dealt + usize::from(!is_preferred)) % self.cycle.len()]);
        *dealt += 1;
    }

    /// A shard's part of a limit, by its part of the users' partitions. The internal topics get a thousandth.
    pub(in crate::broker) fn part_of(&self, shard: u8, limit: usize) -> usize {
        let turns = self.cycle.iter().filter(|owner| **owner == shard).count();
        (limit * turns).checked_div(self.cycle.len()).map_or(limit, |part| part.max(limit / 1000))
    }

    pub(in crate::broker) fn forget(&mut self, log_id: LogId) {
        self.logs.remove(&log_id);
    }

    pub(in crate::broker) fn logs(&self) -> impl ExactSizeIterator<Item = LogId> {
        self.logs.keys().copied()
    }
}
