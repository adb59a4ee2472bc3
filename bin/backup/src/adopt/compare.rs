//! Compares a copy with its original: quickly at the copy's end, or record by record.
//!
//! The source goes on compacting, so in a compacted topic a record may be on one side only. That is harmless if a later record that counts
//! has its key, or its transaction was aborted. Otherwise the copy has missed a tombstone, because the command was away for too long.

use super::survey::Clusters;
use crate::error::Result;
use crate::fetch::{Batch, Batches};
use crate::limits::WATCHED_KEYS_MAX;
use crate::progress::{Progress, warn};
use crate::topics::Topic;
use ottla_client::TopicPartition;
use ottla_core::record::{EndMarker, each_record};
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};
use std::ops::Range;

/// A partition in both clusters.
#[derive(Debug)]
pub(super) struct Position {
    pub original: Range<i64>,
    pub copy: Range<i64>,
    /// Why the copy can't continue.
    pub divergence: Option<String>,
}

/// A record or a marker, as hashes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Digest {
    offset: i64,
    content: u64,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Record { key: u64, is_live: bool, transaction: Option<i64> },
    Marker(EndMarker),
}

fn hash(value: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(value)
}

fn digests(Batch { header, bytes }: &Batch) -> Result<Vec<Digest>> {
    let (mut digests, marker) = (Vec::new(), EndMarker::parse(bytes));
    let transaction = header.is_transactional().then_some(header.producer_id);
    let is_read = header.record_count == 0
        || each_record(bytes, header, |offset, record| {
            let time = if header.is_log_append_time() {
                header.max_timestamp
            } else {
                header.base_timestamp.wrapping_add(record.timestamp_delta)
            };
            let content = hash((time, record.key, record.value, record.headers.clone().collect::<Vec<_>>(), header.producer_id));
            let plain = Kind::Record { key: hash(record.key), is_live: record.key.and(record.value).is_some(), transaction };
            digests.push(Digest { offset: offset.0, content, kind: marker.map_or(plain, Kind::Marker) });
            true
        });
    if is_read { Ok(digests) } else { Err(format!("the batch at offset {} can't be read", header.base_offset).into()) }
}

impl Clusters {
    /// Checks once that the original still has the copy's last batch.
    pub(super) async fn position(&mut self, at: &TopicPartition) -> Result<Position> {
        // In the other order, a copy that grows meanwhile would seem longer than its original.
        let (copy, original) = (self.target.extent(at).await?, self.source.extent(at).await?);
        let last = copy.end - 1;
        let divergence = if original.end < copy.end {
            Some(format!("the source was truncated: it ends at offset {}, but the copy at {}", original.end, copy.end))
        } else if copy.contains(&last) && original.contains(&last) && !self.have_same_batch(at, last).await? {
            Some(format!("the source was truncated: it has another record than the copy at offset {last}"))
        } else {
            None
        };
        Ok(Position { original, copy, divergence })
    }

    async fn have_same_batch(&mut self, at: &TopicPartition, offset: i64) -> Result<bool> {
        let (ours, theirs) = (self.target.batch_at(at, offset).await?, self.source.batch_at(at, offset).await?);
        if theirs.header.base_offset.0 > offset || ours.header.record_count == 0 || theirs.header.record_count == 0 {
            return Ok(true);
        }
        let span = |batch: &Batch| (batch.header.base_offset, batch.header.last_offset_delta);
        let known: BTreeMap<i64, Digest> = digests(&ours)?.into_iter().map(|digest| (digest.offset, digest)).collect();
        Ok(span(&ours) == span(&theirs)
            && digests(&theirs)?.iter().all(|digest| known.get(&digest.offset).is_none_or(|own| own == digest)))
    }

    /// Compares all offsets that both clusters have. Returns the number of equal records, or the first difference. Retries.
    pub(super) async fn compare(&mut self, topic: &Topic, at: &TopicPartition, progress: &Progress) -> Result<Verdict> {
        let Position { original, copy, divergence } = self.retry(async |clusters| clusters.position(at).await).await?;
        if let Some(divergence) = divergence {
            return Ok(Err(divergence));
        }
        if copy.start > original.start {
            return Ok(Err(format!("the copy begins at offset {}, but the source at {}", copy.start, original.start)));
        }
        let (offsets, mut keys) = (original.start..copy.end, topic.is_compacted().then(Unmatched::default));
        let mut ours = Records::new(self.target.batches(at, offsets.clone()), Some(progress));
        let mut theirs = Records::new(self.source.batches(at, offsets), None);
        let verdict = merge(async || ours.next().await, async || theirs.next().await, keys.as_mut()).await?;
        let Some(mut keys) = keys.filter(|keys| verdict.is_ok() && !keys.offsets.is_empty()) else { return Ok(verdict) };
        let end = self.source.retry(async |source| source.extent(at).await).await?.end;
        let mut later = Records::new(self.source.batches(at, copy.end..end), None);
        while let Some(digest) = later.next().await? {
            keys.pass(&digest);
        }
        Ok(keys.first().map_or(verdict, |offset| {
            Err(format!("only one cluster has the key at offset {offset}: the copy has missed a deletion"))
        }))
    }
}

pub(super) type Verdict = std::result::Result<u64, String>;

/// Reads batches, record by record.
struct Records<'a> {
    batches: Batches<'a>,
    ready: std::vec::IntoIter<Digest>,
    progress: Option<&'a Progress>,
}

impl<'a> Records<'a> {
    fn new(batches: Batches<'a>, progress: Option<&'a Progress>) -> Records<'a> {
        Records { batches, ready: Vec::new().into_iter(), progress }
    }

    async fn next(&mut self) -> Result<Option<Digest>> {
        while self.ready.len() == 0
            && let Some(batch) = self.batches.next().await?
        {
            if let Some(progress) = self.progress {
                progress.advance(u64::from(batch.header.last_offset_delta.unsigned_abs()) + 1, batch.bytes.len() as u64);
            }
            self.ready = digests(&batch)?.into_iter();
        }
        Ok(self.ready.next())
    }
}

/// Walks through both logs in the order of their offsets. Only a compacted topic has `keys`.
async fn merge(
    mut ours: impl AsyncFnMut() -> Result<Option<Digest>>,
    mut theirs: impl AsyncFnMut() -> Result<Option<Digest>>,
    mut keys: Option<&mut Unmatched>,
) -> Result<Verdict> {
    let (mut our, mut their, mut equal) = (ours().await?, theirs().await?, 0);
    while let Some(next) = our.into_iter().chain(their).min_by_key(|digest| digest.offset) {
        let [is_ours, is_theirs] = [our, their].map(|digest| digest.is_some_and(|digest| digest.offset == next.offset));
        match &mut keys {
            Some(keys) if our == their => keys.pass(&next),
            Some(keys) if is_ours != is_theirs => keys.add(&next),
            None if our == their => {}
            Some(_) | None => return Ok(Err(format!("the clusters differ at offset {}", next.offset))),
        }
        equal += u64::from(our == their && matches!(next.kind, Kind::Record { .. }));
        if is_ours {
            our = ours().await?;
        }
        if is_theirs {
            their = theirs().await?;
        }
    }
    Ok(Ok(equal))
}

/// The records that are on one side only, and that no later record has replaced so far.
#[derive(Debug, Default)]
struct Unmatched {
    /// Their keys and offsets.
    offsets: BTreeSet<(u64, i64)>,
    /// The records of each open transaction that are among them or may replace one of them, by producer id.
    open: BTreeMap<i64, Vec<(u64, i64)>>,
    /// The length of all lists in `open`. A transaction may repeat a key.
    open_records: usize,
}

impl Unmatched {
    /// Takes a record or a marker that can't be a missed one.
    fn pass(&mut self, digest: &Digest) {
        match digest.kind {
            Kind::Record { key, .. } if self.offsets.range((key, i64::MIN)..(key, digest.offset)).next().is_none() => {}
            Kind::Record { key, transaction: Some(producer), .. } if self.has_room() => self.defer(producer, key, digest.offset),
            Kind::Record { key, .. } => self.replace(key, digest.offset),
            Kind::Marker(marker) => {
                for (key, offset) in self.open.remove(&marker.producer_id).into_iter().flatten() {
                    self.open_records -= 1;
                    if marker.is_commit { self.replace(key, offset) } else { _ = self.offsets.remove(&(key, offset)) }
                }
            }
        }
    }

    fn add(&mut self, digest: &Digest) {
        let Kind::Record { key, is_live: true, transaction } = digest.kind else { return self.pass(digest) };
        if transaction.is_none() {
            self.replace(key, digest.offset);
        }
        if self.has_room() {
            self.offsets.insert((key, digest.offset));
            transaction.into_iter().for_each(|producer| self.defer(producer, key, digest.offset));
        } else {
            self.replace(key, digest.offset);
        }
    }

    /// A record replaces earlier ones only if its transaction commits.
    fn defer(&mut self, producer: i64, key: u64, offset: i64) {
        self.open_records += 1;
        self.open.entry(producer).or_default().push((key, offset));
    }

    fn replace(&mut self, key: u64, offset: i64) {
        self.offsets.extract_if((key, i64::MIN)..(key, offset), |_| true).for_each(drop);
    }

    /// Warns if not.
    fn has_room(&self) -> bool {
        let has_room = self.offsets.len().max(self.open_records) < WATCHED_KEYS_MAX;
        if !has_room {
            warn(format!("the search for missed deletions covers only {WATCHED_KEYS_MAX} keys of a partition"));
        }
        has_room
    }

    fn first(&self) -> Option<i64> {
        self.offsets.iter().map(|(_, offset)| *offset).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merge(
        mut ours: impl Iterator<Item = Result<Digest>>,
        mut theirs: impl Iterator<Item = Result<Digest>>,
        keys: Option<&mut Unmatched>,
    ) -> Result<Verdict> {
        crate::real::run(super::merge(async || ours.next().transpose(), async || theirs.next().transpose(), keys))
    }

    /// One letter for each offset: a record with this key, its tombstone in capitals, `x` in a transaction, `!` its abort, `=` its commit,
    /// `p` the key of `x` without a transaction, `.` a gap.
    fn log(text: &str) -> impl Iterator<Item = Result<Digest>> {
        (0..).zip(text.chars()).filter(|(_, letter)| *letter != '.').map(|(offset, letter)| {
            let record = Kind::Record {
                key: if letter == 'p' { 'x' } else { letter.to_ascii_lowercase() }.into(),
                is_live: letter.is_lowercase(),
                transaction: (letter == 'x').then_some(1),
            };
            let marker =
                Kind::Marker(EndMarker { producer_id: 1, producer_epoch: 0, coordinator_epoch: 0, is_commit: letter == '=' });
            Ok(Digest { offset, content: letter.into(), kind: if "!=".contains(letter) { marker } else { record } })
        })
    }

    #[test]
    fn the_watched_keys_have_a_limit() {
        let offsets = (1_000..).take(WATCHED_KEYS_MAX - 1).map(|key| (key, 9)).collect();
        let mut keys = Unmatched { offsets, ..Unmatched::default() };
        assert_eq!(merge(log("abc"), log("..c"), Some(&mut keys)).unwrap(), Ok(1));
        assert_eq!((keys.offsets.len(), keys.first()), (WATCHED_KEYS_MAX, Some(0)));
        let mut keys = Unmatched { open_records: WATCHED_KEYS_MAX - 1, ..Unmatched::default() };
        assert_eq!(merge(log("x!xxc"), log("....c"), Some(&mut keys)).unwrap(), Ok(1));
        assert_eq!(keys.open[&1], [('x'.into(), 2)]);
    }

    #[test]
    fn only_a_compaction_may_explain_a_difference() {
        assert_eq!(merge(log("abx!"), log("abx!"), None).unwrap(), Ok(3));
        for other in ["ac", "a", "a.b"] {
            assert_eq!(merge(log("ab"), log(other), None).unwrap(), Err("the clusters differ at offset 1".into()));
        }
        for (copy, original, missed) in [
            ("aba", ".ba", None),
            ("aAb", "..b", None),
            ("x!b", "..b", None),
            ("a.b", "..b", Some(0)),
            ("a.b", "acb", Some(1)),
            ("p.x!", "..x!", Some(0)),
            ("px!b", "...b", Some(0)),
            ("px=", ".x=", None),
            ("xp=", ".p=", None),
        ] {
            let mut keys = Unmatched::default();
            assert!(merge(log(copy), log(original), Some(&mut keys)).unwrap().is_ok());
            assert_eq!(keys.first(), missed, "{copy} {original}");
        }
        assert!(merge(log("ab"), log("cb"), Some(&mut Unmatched::default())).unwrap().is_err());
    }
}
