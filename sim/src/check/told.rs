//! Compares a broker's state and responses with everything that the cluster has committed. The numbered invariants are:
//! - I14: the state that a broker would rebuild from its disk equals the state that brokers had at that commit index.
//! - I18: the latest offset in a ListOffsets response covers all records that were committed under earlier leaders.
//! - I20: ListOffsets finds the record with the highest timestamp.
//! - I21: OffsetForLeaderEpoch returns the true end offset of a leader epoch.
//!
//! A new leader knows which records earlier leaders committed only after it has committed an entry in its own Raft term. Until
//! then, it must answer a request for the latest offset with an error. Source: KIP-207.

use super::breach::{Breach, breach};
use super::watch::Watch;
use ottla_core::ids::{Index, LeaderEpoch, LogId, Offset};

impl Watch {
    /// I18: a leader answers with the latest offset only after it knows all earlier commits. So the offset is at least the
    /// end of all records that were committed in earlier terms.
    pub(crate) fn latest_told(&mut self, node: usize, log_id: LogId, epoch: i32, offset: i64) -> Result<(), Breach> {
        let Some(truth) = self.truth.get(&log_id).filter(|_| !self.removed.contains(&log_id)) else { return Ok(()) };
        let term = LeaderEpoch(epoch).term();
        let Some((entry, in_term)) = truth.committed.iter().rev().find(|(_, in_term)| *in_term < term) else { return Ok(()) };
        self.counters.latest_told += 1;
        if offset >= entry.offset_end.0 {
            return Ok(());
        }
        breach(
            "I18",
            format!(
                "A leader's latest offset covers all records committed in earlier epochs, but broker {node}, leader of log {log_id} in epoch \
                 {epoch}, answered {offset}, and the records up to {} were committed in epoch {}.",
                entry.offset_end,
                in_term.leader_epoch()
            ),
        )
    }

    /// I20: the leader of `epoch` names the newest record that consumers can read. No record that was committed in an earlier
    /// term, and is not deleted, has a greater timestamp.
    pub(crate) fn newest_told(
        &mut self,
        node: usize,
        log_id: LogId,
        epoch: i32,
        offset: i64,
        timestamp: i64,
    ) -> Result<(), Breach> {
        let Some(truth) = self.truth.get(&log_id).filter(|_| !self.removed.contains(&log_id)) else { return Ok(()) };
        let term = LeaderEpoch(epoch).term();
        let start = self.nodes[node].meta.log(log_id).map_or(Offset(0), |promised| promised.start_offset);
        let start = self.tiers.first_offset(log_id).map_or(start, |remote| remote.min(start));
        let records = truth.committed.iter().filter(|(entry, _)| entry.offset_end > entry.base_offset);
        let readable = records.clone().filter(|(entry, in_term)| *in_term < term && entry.base_offset >= start);
        let newest = readable.max_by_key(|(entry, _)| entry.timestamp).map(|(entry, _)| *entry);
        self.counters.newest_told += 1;
        let is_complete = !self.compacted.contains(&log_id);
        if let Some(newer) = newest.filter(|newest| is_complete && newest.timestamp > timestamp) {
            return breach(
                "I20",
                format!(
                    "A leader names the newest record that consumers can read, but broker {node}, leader of log {log_id} in epoch {epoch}, named \
                     offset {offset} with timestamp {timestamp}, and offset {} has timestamp {}.",
                    newer.base_offset, newer.timestamp
                ),
            );
        }
        let told = records.map(|(entry, _)| entry).find(|entry| (entry.base_offset.0..entry.offset_end.0).contains(&offset));
        if let Some(told) = told.filter(|told| told.timestamp != timestamp) {
            return breach(
                "I20",
                format!(
                    "ListOffsets names a record with its timestamp, but broker {node} named offset {offset} of log {log_id} with timestamp {timestamp} \
                     instead of {}.",
                    told.timestamp
                ),
            );
        }
        Ok(())
    }

    /// I21: the leader of `epoch` answers that the epoch `asked`, or the last one before it with records, ended where records of
    /// later epochs begin. A later end would hide from a consumer that its records were truncated. An earlier end would make it
    /// read committed records again.
    pub(crate) fn epoch_end_told(
        &mut self,
        node: usize,
        log_id: LogId,
        epoch: i32,
        asked: i32,
        (found, end): (i32, i64),
    ) -> Result<(), Breach> {
        let Some(truth) = self.truth.get(&log_id).filter(|_| !self.removed.contains(&log_id)) else { return Ok(()) };
        let start = self.nodes[node].meta.log(log_id).map_or(Offset(0), |promised| promised.start_offset);
        let term = LeaderEpoch(epoch).term();
        let records = truth.committed.iter().filter(|(entry, in_term)| *in_term < term && entry.offset_end > entry.base_offset);
        let (mut begins, mut ends, mut last) = (None, Offset(0), -1);
        for (entry, _) in records {
            let entry_epoch = entry.term.leader_epoch().0;
            if entry_epoch > asked {
                begins.get_or_insert(entry.base_offset.max(start));
            } else {
                ends = entry.offset_end;
                last = if entry.offset_end > start { entry_epoch } else { last };
            }
        }
        self.counters.epoch_ends_told += 1;
        let is_true = begins.is_none_or(|begins| end <= begins.0) && end >= ends.0 && found <= asked && found >= last;
        if is_true {
            return Ok(());
        }
        breach(
            "I21",
            format!(
                "A leader knows where each epoch ended, but broker {node}, leader of log {log_id} in epoch {epoch}, answered for epoch {asked} that \
                 epoch {found} ended at offset {end}: its committed records end at {ends} in epoch {last}, those of later epochs begin at {begins:?}."
            ),
        )
    }

    /// I14 for a second broker that was rebuilt from the disk of a running one: at the commit index that it finds, it has the
    /// same state as brokers had.
    pub(crate) fn rebuilt(&mut self, node: usize, found: &[Rebuilt]) -> Result<(), Breach> {
        for seen in found {
            let Some(truth) = self.truth.get(&seen.log_id).filter(|_| !self.removed.contains(&seen.log_id)) else { continue };
            let what = if truth.chains.get(&seen.commit).is_some_and(|(chain, _)| *chain != seen.chain) {
                "the entries"
            } else if truth.producers.get(&seen.commit).is_some_and(|(digest, _)| *digest != seen.producers) {
                "the producers"
            } else {
                self.counters.rebuilt_producers += u64::from(seen.producers != 0 && truth.producers.contains_key(&seen.commit));
                continue;
            };
            return breach(
                "I14",
                format!(
                    "A broker can rebuild its state from its disk, but {what} of log {} up to index {} on the disk of broker {node} differ from \
                     those that brokers had before.",
                    seen.log_id, seen.commit
                ),
            );
        }
        Ok(())
    }
}

/// The state of a log that a broker would rebuild from its disk now.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Rebuilt {
    pub(crate) log_id: LogId,
    /// The commit index in its meta log.
    pub(crate) commit: Index,
    /// Hash of all entries up to the commit index.
    pub(crate) chain: u64,
    /// Digest of its producers, 0 for none.
    pub(crate) producers: u64,
}

#[cfg(test)]
mod tests {
    use super::super::log_mirror::tests::{batch, segment};
    use super::*;
    use ottla_core::ids::Term;

    const LOG: LogId = LogId(3);

    /// One record at offset 0, committed in term 3, epoch 1.
    fn watch() -> Watch {
        let mut watch = Watch::new(1);
        watch.grown(0, segment(3, 2), &batch(0, 0, 1, 7)).expect("legal");
        let entry = watch.mirror(0).log(LOG).and_then(|log| log.entry(Index(2))).expect("written").0;
        watch.truth.entry(LOG).or_default().committed.push((entry, Term(3)));
        watch
    }

    fn check_of(result: Result<(), Breach>) -> &'static str {
        result.map_or_else(|b| b.check, |()| "none")
    }

    #[test]
    fn a_latest_offset_below_earlier_commits_is_found() {
        let mut watch = watch();
        assert_eq!(check_of(watch.latest_told(0, LOG, 2, 0)), "I18");
        assert_eq!(watch.latest_told(0, LOG, 2, 1), Ok(()));
        assert_eq!(watch.latest_told(0, LOG, 1, 0), Ok(()), "the commit is of the leader's own term or a later one");
        assert_eq!(watch.counters.latest_told, 2);
    }

    #[test]
    fn a_wrong_newest_record_is_found() {
        let mut watch = watch();
        let mut told = |epoch, offset, timestamp| check_of(watch.newest_told(0, LOG, epoch, offset, timestamp));
        assert_eq!(told(2, 0, 0), "none");
        assert_eq!(told(2, -1, -1), "I20", "there is a record");
        assert_eq!(told(1, -1, -1), "none", "the leader of the same term may not know the commit yet");
        assert_eq!(told(2, 0, 5), "I20", "the record has another timestamp");
    }

    #[test]
    fn a_wrong_end_of_an_epoch_is_found() {
        let mut watch = watch();
        let mut told = |asked, found, end| check_of(watch.epoch_end_told(0, LOG, 2, asked, (found, end)));
        assert_eq!(told(0, 0, 1), "none");
        assert_eq!(told(0, 0, 0), "I21", "a consumer would read the record again");
        assert_eq!(told(1, -1, 1), "I21", "epoch 0 has records");
        assert_eq!(told(-1, -1, 1), "I21", "the record is of a later epoch");
    }

    #[test]
    fn a_wrong_rebuilt_state_is_found() {
        let mut watch = watch();
        let truth = watch.truth.entry(LOG).or_default();
        truth.chains.insert(Index(2), (55, 0));
        truth.producers.insert(Index(2), (66, 0));
        let view = |chain: u64, producers: u64| Rebuilt { log_id: LOG, commit: Index(2), chain, producers };
        assert_eq!(watch.rebuilt(0, &[view(55, 66)]), Ok(()));
        assert_eq!(watch.counters.rebuilt_producers, 1);
        assert_eq!(check_of(watch.rebuilt(0, &[view(54, 66)])), "I14");
        assert_eq!(check_of(watch.rebuilt(0, &[view(55, 65)])), "I14");
    }
}
