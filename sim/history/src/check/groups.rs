//! Checks consumer groups: they skip no record, OffsetFetch returns the last committed offset, and their transactions consume
//! each record once. Jepsen's own checker has none of these checks. They apply only to recorded operations that name a `:group`.
//!
//! The checker does not require a group's committed offset to grow, because a member that is behind may commit a lower one. It
//! requires only that OffsetFetch returns the offset of a commit that may be the latest. A commit is surely not the latest if
//! another one began after it ended, and succeeded before the OffsetFetch began.
//! The exception is a commit that was retried or has an unknown outcome, because it may take effect late.

use super::facts::{Call, Facts};
use super::records::is_missing;
use crate::op::{Action, Key, Offset, Type};
use crate::verdict::{Anomaly, Verdict};
use std::collections::BTreeMap;

/// One group's use of one key. The numbers are positions in `Facts::calls`.
#[derive(Default)]
struct Progress {
    polled: Vec<Offset>,
    /// The highest offset that the group polled, committed or fetched.
    reached: Offset,
    consumed: Vec<(Offset, usize)>,
    /// The commits that did not fail.
    commits: Vec<(Offset, usize)>,
    fetches: Vec<(Offset, usize)>,
}

pub(super) fn check(facts: &Facts<'_>, verdict: &mut Verdict) {
    for ((group, key), mut progress) in collect(facts, verdict) {
        let log = facts.by_key.get(&key).map(|log| &facts.logs[*log]);
        let name = || format!("group {group} in {}", log.map_or_else(|| format!("key {key}"), |log| log.name()));
        // Kafka deletes the offsets of a topic with the topic.
        if group.is_empty() || log.is_some_and(|log| log.deleted.is_some()) {
            continue;
        }
        progress.polled.sort_unstable();
        for (offset, record) in log.map_or(&[][..], |log| log.between(log.start, progress.reached)) {
            if progress.polled.binary_search(offset).is_err() {
                let (reached, value) = (progress.reached, facts.records[*record].value);
                let text = || {
                    format!("The position of {} reached {reached}, but no member read value {value} at offset {offset}.", name())
                };
                verdict.add(Anomaly::GroupSkip, None, &text);
            }
        }
        progress.consumed.sort_unstable();
        progress.consumed.dedup();
        for pair in progress.consumed.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
            let (offset, one, other) = (pair[0].0, &facts.calls[pair[0].1], &facts.calls[pair[1].1]);
            let text =
                || format!("Both {} and {} consumed offset {offset} for {}, and committed.", one.name(), other.name(), name());
            verdict.add(Anomaly::ConsumedTwice, None, &text);
        }
        check_fetches(facts, &mut progress, &name, verdict);
    }
}

fn collect<'a>(facts: &Facts<'a>, verdict: &mut Verdict) -> BTreeMap<(&'a str, Key), Progress> {
    let mut all: BTreeMap<(&str, Key), Progress> = BTreeMap::new();
    let mut members: BTreeMap<u64, &str> = BTreeMap::new();
    for (number, call) in facts.calls.iter().enumerate() {
        let details = call.op.details();
        let group = details.group.as_str();
        let mut commits = &details.offsets;
        if let Action::Assign(_) | Action::Subscribe(_) = &call.op.action
            && call.outcome != Type::Fail
        {
            members.insert(call.process, group);
        } else if let Action::Commit(offsets) = &call.op.action {
            commits = offsets;
        } else if let Action::Committed(offsets) = &call.op.action
            && call.outcome == Type::Ok
        {
            verdict.compared.offsets_fetched += offsets.len() as u64;
            offsets.iter().for_each(|(key, offset)| all.entry((group, *key)).or_default().fetches.push((*offset, number)));
        }
        // A transaction with an unknown outcome has aborted if its records are missing. Its offsets must be missing, too.
        let has_aborted = || !call.is_committed && facts.sends(call).iter().any(|record| is_missing(facts, *record));
        let commits = if commits.is_empty() || call.outcome == Type::Fail || has_aborted() { &[][..] } else { commits };
        for (key, offset) in commits {
            let progress = all.entry((group, *key)).or_default();
            progress.commits.push((*offset, number));
            if call.is_committed {
                progress.reached = progress.reached.max(*offset);
                verdict.compared.offsets_committed += 1;
            }
        }
        let Some(group) = members.get(&call.process).filter(|group| !group.is_empty()) else { continue };
        for reads in facts.reads(call).chunk_by(|a, b| a.log == b.log) {
            let key = facts.logs[reads[0].log].key;
            let progress = all.entry((group, key)).or_default();
            let end = details.offsets.iter().find(|(other, _)| *other == key && call.is_committed).map(|(_, end)| *end);
            for read in reads {
                progress.polled.push(read.offset);
                progress.reached = progress.reached.max(read.offset);
                if end.is_some_and(|end| read.offset < end) {
                    progress.consumed.push((read.offset, number));
                }
            }
        }
    }
    all
}

fn check_fetches(facts: &Facts<'_>, progress: &mut Progress, name: &dyn Fn() -> String, verdict: &mut Verdict) {
    // For each successful commit, in the order of completions: its index, and the commit up to it that began last.
    let mut settled: Vec<(usize, Offset, &Call<'_>)> = Vec::new();
    for (offset, call) in progress.commits.iter().map(|(offset, call)| (*offset, &facts.calls[*call])) {
        if call.outcome == Type::Ok {
            let later = settled.last().filter(|(_, _, latest)| latest.invoked > call.invoked);
            settled.push(later.map_or((call.index, offset, call), |(_, offset, latest)| (call.index, *offset, *latest)));
        }
    }
    progress.commits.sort_unstable();
    for (offset, fetch) in progress.fetches.iter().map(|(offset, call)| (*offset, &facts.calls[*call])) {
        let latest = settled[..settled.partition_point(|(index, ..)| *index < fetch.invoked)].last();
        let may_be_last = |commit: &Call<'_>| {
            commit.invoked < fetch.index
                && (commit.may_be_late() || latest.is_none_or(|(_, _, latest)| commit.index >= latest.invoked))
        };
        let same = &progress.commits[progress.commits.partition_point(|(other, _)| *other < offset)..];
        let same = &same[..same.partition_point(|(other, _)| *other == offset)];
        // An idle group commits one offset again and again, so the search begins with the commits that nothing has overwritten.
        let is_old = |commit: usize| latest.is_some_and(|(_, _, latest)| facts.calls[commit].index < latest.invoked);
        let (old, recent) = same.split_at(same.partition_point(|(_, commit)| is_old(*commit)));
        let mut same = recent.iter().chain(old.iter().rev());
        if (offset < 0 && latest.is_none()) || same.any(|(_, commit)| may_be_last(&facts.calls[*commit])) {
            continue;
        }
        let text = || {
            let reason = latest.map_or("no client had committed it".to_string(), |(_, offset, latest)| {
                format!("{} had committed offset {offset}, and no later commit explains the answer", latest.name())
            });
            format!("The committed offset of {} was {offset} in {}, but {reason}.", name(), fetch.name())
        };
        verdict.add(Anomaly::StaleOffset, None, &text);
    }
}
