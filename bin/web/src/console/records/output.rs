//! [`Output`]: receives the matches of a search, its progress and its end.

use super::decoding::Decoding;
use super::hit::Hit;
use super::limits::GAPS_MAX;
use crate::client::Failure;
use crate::http::{Gone, Refusal, Sink};

/// The receiver of a search.
pub trait Output {
    /// The next match. It may block while the reader is behind.
    fn hit(&mut self, hit: Hit, decoding: &mut Decoding) -> Result<(), Gone>;
    /// The search is still running.
    fn progress(&mut self, progress: &Progress) -> Result<(), Gone>;
    /// The last call. `next` is the parameter `resume` that continues the search.
    fn end(&mut self, end: End, progress: &Progress, next: Option<String>);
    /// Whether the search must stop.
    fn is_gone(&self) -> bool;
}

/// The sentence for [`End::Cancelled`]. Only a reader that is still there gets it.
pub const TOO_OLD: &str = "The broker has ended the search. A search lasts an hour at most.";

/// Why a search has ended.
#[derive(Debug)]
pub enum End {
    /// It has found as many records as the user wants.
    Limit,
    /// It has read all records of its range.
    RangeRead,
    /// The expression needs too many steps for a record, which the sentence names.
    Budget(String),
    /// The reader has left, or the stream is too old.
    Cancelled,
    /// The cluster refuses, or does not answer.
    Failed(Refusal),
}

impl End {
    /// Names the reason of a search that has stopped because its login has ended.
    pub fn or_lost_login(self, sink: &Sink) -> End {
        sink.lost_login().filter(|_| matches!(self, End::Cancelled)).map_or(self, End::Failed)
    }
}

impl From<Gone> for End {
    fn from(_: Gone) -> End {
        End::Cancelled
    }
}

impl From<Failure> for End {
    fn from(failure: Failure) -> End {
        End::Failed(failure.into())
    }
}

/// Counts of records.
#[derive(Clone, Copy, Default, Debug)]
pub struct Tally {
    /// The filters have seen so many.
    pub read: u64,
    /// The filters have no result for so many, for example because they lack a field or their schema is unknown.
    pub failed: u64,
}

/// How far a search is.
#[derive(Default, Debug)]
pub struct Progress {
    pub tally: Tally,
    /// The matches that it has sent.
    pub matched: u64,
    /// The offsets of its range that it has passed.
    pub done: u64,
    /// All offsets of its range. Compaction and transactions make them more than the records.
    pub total: u64,
    /// The partition and the offset of the last batch.
    pub at: Option<(i32, i64)>,
    /// Whether it has begun to follow new records.
    pub is_live: bool,
    /// The first reason for that.
    pub failure: Option<String>,
    /// Sentences about records that it could not read.
    pub gaps: Vec<String>,
    /// The partitions in which an open transaction hides the newest records.
    pub undecided: Vec<i32>,
}

impl Progress {
    /// Notes records that the search could not read.
    pub fn gap(&mut self, sentence: String) {
        if self.gaps.len() < GAPS_MAX && !self.gaps.contains(&sentence) {
            self.gaps.push(sentence);
        }
    }
}
