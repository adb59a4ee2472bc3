//! The *far* partitions of a fetch: those of another shard. The fetch keeps that shard's last answer for each, and applies its own
//! limits to them as if they were its own.

use super::{Answer, DiskRead, FetchJob, Records, SessionUse, View, Wanted, cut};
use crate::ids::LogId;
use crate::sorted::SortedMap;
use crate::time::Instant;

#[derive(Debug)]
pub(super) struct Far {
    shard: u8,
    answer: Answer,
    is_idle: bool,
    /// Whether the log has had news since the last look began.
    is_stale: bool,
}

/// The state of a fetch in a broker with several shards.
#[derive(Debug, Default)]
pub(crate) struct Spread {
    /// So many partitions are known to be far or not.
    placed: usize,
    pub looks_open: usize,
    /// The arrival of the request and its milliseconds, until it begins to wait.
    pub wait: Option<(Instant, u64)>,
    /// Whether its time has ended during a look.
    pub is_over: bool,
    /// In a look: the places of its partitions in the whole fetch.
    places: Vec<usize>,
}

/// The result of a look: places, answers, and whether each partition is idle.
#[derive(Debug)]
pub(crate) struct Looked(Vec<(usize, Answer, bool)>);

impl Far {
    pub(super) fn is_idle(&self) -> bool {
        self.is_idle && !self.is_stale
    }

    pub(super) fn answer_within(&self, bytes_max: i64, is_first: bool) -> Answer {
        let mut answer = self.answer.clone();
        if let Records::Ready(run) = core::mem::take(&mut answer.records) {
            answer.records = cut(run, u32::try_from(bytes_max).unwrap_or(0), is_first);
            if let Some(aborted) = answer.aborted.as_mut().filter(|aborted| !aborted.is_empty()) {
                let end = if let Records::Ready(run) = &answer.records {
                    run.slices.iter().rev().find_map(super::offset_end)
                } else {
                    None
                };
                aborted.retain(|it| end.is_some_and(|end| it.first_offset < end.0));
            }
        }
        answer
    }
}

impl FetchJob {
    /// Finds the far ones among the new partitions. Returns them as [`FetchJob::far_logs`] does. They need a look.
    pub(crate) fn place(&mut self, owner: impl Fn(LogId) -> u8) -> Vec<(LogId, usize)> {
        let mut found = Vec::new();
        for place in core::mem::replace(&mut self.spread.placed, self.wanted.len())..self.wanted.len() {
            if let Ok((log_id, shard @ 1..)) = self.wanted[place].log_id.map(|log_id| (log_id, owner(log_id))) {
                self.wanted[place].far = Some(Box::new(Far { shard, answer: Answer::default(), is_idle: false, is_stale: true }));
                found.push((log_id, place));
            }
        }
        found
    }

    /// Their logs and places.
    pub(crate) fn far_logs(&self) -> impl Iterator<Item = (LogId, usize)> {
        let placed = self.wanted.iter().zip(0..self.spread.placed);
        placed.filter_map(|(wanted, place)| wanted.far.as_ref().and(wanted.log_id.ok()).map(|log_id| (log_id, place)))
    }

    /// Whether the kept answers have more records than the response may have. To wait longer would only take memory.
    pub(super) fn keeps_too_much(&self) -> bool {
        let kept =
            self.wanted[..self.spread.placed].iter().filter_map(|it| it.far.as_ref()).map(|far| far.answer.records.bytes());
        kept.sum::<usize>() > usize::try_from(self.bytes_max).unwrap_or(0)
    }

    pub(crate) fn stir(&mut self, place: usize) {
        self.wanted[place].far.iter_mut().for_each(|far| far.is_stale = true);
    }

    /// One job for each shard with stale answers. They divide the bytes, but each may fill one partition beyond the minimum.
    pub(crate) fn take_looks(&mut self) -> Vec<(u8, FetchJob)> {
        let mut stale: SortedMap<u8, Vec<usize>> = SortedMap::new();
        for (place, far) in self.wanted.iter_mut().enumerate().filter_map(|(place, it)| Some((place, it.far.as_mut()?))) {
            if core::mem::take(&mut far.is_stale) {
                stale.entry(far.shard).or_default().push(place);
            }
        }
        self.spread.looks_open += stale.len();
        let share = self.bytes_max / i32::try_from(stale.len().max(1)).expect("a broker has few shards");
        let least = i32::try_from(self.bytes_min).unwrap_or(i32::MAX);
        let look = |places: Vec<usize>| {
            let wanted: Vec<Wanted> = places.iter().map(|place| Wanted { far: None, ..self.wanted[*place] }).collect();
            FetchJob {
                bytes_max: wanted.iter().map(|it| it.bytes_max.saturating_add(least)).fold(share, i32::max).min(self.bytes_max),
                wanted,
                topics: Vec::new(),
                session: SessionUse::None,
                rack: self.rack.clone(),
                due: None,
                spread: Spread { places, ..Spread::default() },
                ..*self
            }
        };
        stale.into_iter().map(|(shard, places)| (shard, look(places))).collect()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        size_of_val(&self.wanted[..]) + self.rack.len()
    }

    /// Makes such a job due with the records that are there. Returns its reads.
    pub(crate) fn look_once(&mut self, view: &View<'_>) -> Vec<(usize, DiskRead)> {
        let (answers, _) = self.look_at_all(view);
        self.settle(answers)
    }

    pub(crate) fn into_looked(mut self, view: &View<'_>) -> Looked {
        let answers = self.due.take().into_iter().flatten().zip(&self.wanted).zip(&self.spread.places);
        let result = |((answer, wanted), place): ((Answer, &Wanted), &usize)| {
            let is_idle = self.is_idle(view, wanted, &answer);
            (*place, answer, is_idle)
        };
        Looked(answers.map(result).collect())
    }

    pub(crate) fn take_looked(&mut self, Looked(results): Looked) {
        self.spread.looks_open -= 1;
        for (place, answer, is_idle) in results {
            let far = self.wanted[place].far.as_mut().expect("only far partitions are looked at");
            (far.answer, far.is_idle) = (answer, is_idle);
        }
    }
}
