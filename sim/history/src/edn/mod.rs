//! Reads and writes a history (the recorded calls and results of Kafka clients) as text. The format is EDN, Clojure's data
//! notation, as in the `history.edn` of a Jepsen test.
//!
//! ```text
//! {:index 0, :time 1200, :type :invoke, :process 3, :f :txn, :value [[:poll] [:send 1 70]]}
//! {:index 1, :time 5300, :type :ok, :process 3, :f :txn, :value [[:poll {0 [[4 61] [5 62]]}] [:send 1 [9 70]]]}
//! {:index 2, :time 6000, :type :info, :process :nemesis, :f :kill, :value "broker 2"}
//! ```
//!
//! Writing a history (the recorded client operations) as EDN text and reading it back changes nothing. Source: the EDN
//! specification, and `jepsen.tests.kafka`.

mod read;
mod scanner;
mod write;

use std::fmt;

/// A text is not a history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Error {
    /// The first line is 1.
    pub line: usize,
    /// The reason, for a person.
    pub message: String,
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.message)
    }
}

impl std::error::Error for Error {}
