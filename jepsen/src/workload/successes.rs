//! Counts how often sends, commits and other client operations succeeded during the faults, for each client library. The counts
//! reveal a test run in which every send or every commit failed: it has no anomaly, but proves nothing.

use super::library::Library;
use std::collections::BTreeMap;

/// Faults make many attempts fail. With fewer attempts than this, all of them may fail by chance.
const ATTEMPTS_MIN: u64 = 20;

/// The attempts and the successes, by library and work.
#[derive(Default)]
pub struct Successes(BTreeMap<String, (u64, u64)>);

impl Successes {
    /// Counts one attempt. `work` completes the sentence "the client can ...".
    pub fn count(&mut self, library: Library, work: &str, has_succeeded: bool) {
        let (attempts, successes) = self.0.entry(format!("{work} with {library:?}")).or_default();
        *attempts += 1;
        *successes += u64::from(has_succeeded);
    }

    /// Adds the counts of another test round.
    pub fn add(&mut self, other: Successes) {
        for (work, (attempts, successes)) in other.0 {
            let sums = self.0.entry(work).or_default();
            *sums = (sums.0 + attempts, sums.1 + successes);
        }
    }

    /// The kinds of work that clients tried often, and always in vain.
    pub fn never(&self) -> Vec<&str> {
        let is_in_vain = |(attempts, successes): &(u64, u64)| *attempts >= ATTEMPTS_MIN && *successes == 0;
        self.0.iter().filter(|(_, counts)| is_in_vain(counts)).map(|(work, _)| work.as_str()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_that_always_fails_with_one_library_is_named() {
        let mut all = Successes::default();
        for attempt in 0..ATTEMPTS_MIN {
            assert_eq!(all.never(), [""; 0]);
            let mut round = Successes::default();
            round.count(Library::Java, "send records", attempt == 3);
            round.count(Library::Librdkafka, "send records", false);
            all.add(round);
        }
        assert_eq!(all.never(), ["send records with Librdkafka"]);
    }
}
