//! Checks that a transaction is all or nothing, across all its partitions (KIP-98): consumers with `read_committed` get all its
//! records or none. They must get all if the coordinator confirmed the commit. The check runs after these consumers have read
//! everything.

use super::breach::{Breach, breach};
use super::history::Key;
use super::transactions::{End, Transactions};

/// A value and its partition.
type Written = (Key, u64);

impl Transactions {
    /// Checks all transactions. `may_be_gone` says whether a partition lost old records.
    pub(crate) fn finish(&self, may_be_gone: impl Fn(Key) -> bool) -> Result<(), Breach> {
        for (number, transaction) in self.all.iter().enumerate() {
            let there: Vec<&Written> = transaction.values.iter().filter(|(key, _)| !may_be_gone(*key)).collect();
            let (found, missing): (Vec<&Written>, Vec<&Written>) =
                there.into_iter().partition(|(_, value)| self.seen.contains(value));
            let is_torn = match transaction.end {
                End::NotCommitted => false,
                End::Unknown => !found.is_empty() && !missing.is_empty(),
                End::Committed => !missing.is_empty(),
            };
            if is_torn {
                return breach(
                    "atomicity",
                    format!(
                        "A transaction is all or nothing, but of transaction {number} ({:?}) consumers got {found:?} and not {missing:?}.",
                        transaction.end
                    ),
                );
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(end: End, seen: &[u64]) -> &'static str {
        let mut all = Transactions::default();
        let transaction = all.begin();
        for partition in 0..2 {
            let value = u64::try_from(partition).expect("small") + 1;
            all.write(transaction, "a", (7, 0), Key { life: 0, partition }, &[value]);
        }
        all.end(transaction, end);
        all.seen.extend(seen);
        all.finish(|_| false).map_or_else(|b| b.check, |()| "none")
    }

    #[test]
    fn torn_and_lost_transactions_are_found() {
        assert_eq!(check(End::Committed, &[1, 2]), "none");
        assert_eq!(check(End::Committed, &[]), "atomicity");
        assert_eq!(check(End::Unknown, &[]), "none");
        assert_eq!(check(End::Unknown, &[2]), "atomicity");
        assert_eq!(check(End::NotCommitted, &[]), "none");
    }
}
