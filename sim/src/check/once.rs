//! Checks exactly-once delivery for each idempotent producer: consumers read each batch once, in order, with no gap. They never
//! read a batch from an ended producer epoch, or a batch that skipped sequence numbers.
//!
//! The simulator checks exactly-once delivery at the end of a run, after consumers have read everything. It uses only the
//! responses that clients got. Source: KIP-98.

use super::breach::{Breach, breach};
use ottla_core::sorted::{SortedMap, SortedSet};

/// The values of idempotent producers.
#[derive(Debug, Default)]
pub(crate) struct Once {
    /// Values of each producer, in the order of their sequences. One producer writes to one partition.
    producers: SortedMap<i64, Vec<u64>>,
    /// Values that every broker must refuse.
    fenced: SortedSet<u64>,
}

impl Once {
    /// The next values of a producer.
    pub(crate) fn numbered(&mut self, producer: i64, values: &[u64]) {
        self.producers.entry(producer).or_default().extend(values);
    }

    /// Whether an idempotent producer sent this value.
    pub(crate) fn has(&self, value: u64) -> bool {
        self.producers.values().any(|values| values.contains(&value))
    }

    /// Every broker must refuse these values.
    pub(crate) fn fence(&mut self, values: &[u64]) {
        self.fenced.extend(values);
    }

    /// Checks after the final reads. `offsets` returns the offsets of a value, `may_be_gone` whether its partition lost old
    /// records.
    pub(crate) fn finish<'a>(
        &self,
        offsets: impl Fn(u64) -> Option<&'a SortedSet<i64>>,
        may_be_gone: impl Fn(u64) -> bool,
    ) -> Result<(), Breach> {
        for (producer, values) in &self.producers {
            let mut before = -1;
            for value in values {
                let found: Vec<i64> = offsets(*value).into_iter().flatten().copied().collect();
                if self.fenced.contains(value) {
                    if !found.is_empty() {
                        return breach(
                            "zombie-fencing",
                            format!(
                                "Brokers refuse batches of an old producer epoch or after a gap, but value {value} of producer {producer} is at offsets {found:?}."
                            ),
                        );
                    }
                    continue;
                }
                if found.is_empty() && may_be_gone(*value) {
                    continue;
                }
                let &[offset] = found.as_slice() else {
                    return breach(
                        "exactly-once",
                        format!(
                            "A record of an idempotent producer is in the log once, but value {value} of producer {producer} is at offsets {found:?}."
                        ),
                    );
                };
                if offset <= before {
                    return breach(
                        "producer-order",
                        format!(
                            "A producer's records are in the order of their sequences, but value {value} of producer {producer} is at offset {offset}, \
                             and an earlier one is at {before}."
                        ),
                    );
                }
                before = offset;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(places: &[(u64, &[i64])]) -> &'static str {
        checked(places, false)
    }

    fn checked(places: &[(u64, &[i64])], is_short: bool) -> &'static str {
        let mut once = Once::default();
        once.numbered(7, &[1, 2, 3]);
        once.fence(&[3]);
        let places: SortedMap<u64, SortedSet<i64>> =
            places.iter().map(|(value, offsets)| (*value, offsets.iter().copied().collect())).collect();
        once.finish(|value| places.get(&value), |_| is_short).map_or_else(|b| b.check, |()| "none")
    }

    #[test]
    fn each_anomaly_is_found_and_named() {
        assert_eq!(check(&[(1, &[0]), (2, &[4])]), "none");
        assert_eq!(check(&[(1, &[0, 1]), (2, &[4])]), "exactly-once");
        assert_eq!(check(&[(1, &[0])]), "exactly-once");
        assert_eq!(checked(&[(2, &[0])], true), "none", "its partition lost old records");
        assert_eq!(checked(&[(1, &[0, 1]), (2, &[4])], true), "exactly-once");
        assert_eq!(check(&[(1, &[4]), (2, &[0])]), "producer-order");
        assert_eq!(check(&[(1, &[0]), (2, &[4]), (3, &[5])]), "zombie-fencing");
    }
}
