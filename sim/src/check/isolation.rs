//! Checks that consumers with `read_committed` never get a record of a transaction that is aborted or undecided (an aborted read,
//! or G1a in Adya's terms). The last stable offset never passes the high watermark (I8).
//!
//! The behaviour follows KIP-98.

use super::breach::{Breach, breach};
use super::history::Key;
use super::transactions::{End, Transactions};
use crate::wire::transactions::Committed;

impl Transactions {
    /// A consumer of committed records got this answer.
    pub(crate) fn read(&mut self, key: Key, answer: &Committed) -> Result<(), Breach> {
        if answer.last_stable > answer.high_watermark {
            return breach(
                "I8",
                format!(
                    "The last stable offset never passes the high watermark, but {key:?} has {} and {}.",
                    answer.last_stable, answer.high_watermark
                ),
            );
        }
        for value in &answer.values {
            self.seen.insert(*value);
            let Some(transaction) = self.of.get(value) else { continue };
            if self.all[*transaction].end == End::NotCommitted {
                return breach(
                    "isolation",
                    format!(
                        "A read_committed consumer gets no record of an open or aborted transaction, but one got value {value} of \
                         {key:?}. No producer has asked to commit its transaction {transaction}."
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

    const KEY: Key = Key { life: 0, partition: 0 };

    #[test]
    fn records_of_aborted_transactions_and_a_wrong_offset_are_found() {
        let mut all = Transactions::default();
        let transaction = all.begin();
        all.write(transaction, "a", (7, 0), KEY, &[1]);
        let answer =
            |value, last_stable| Committed { high_watermark: 5, last_stable, values: vec![value], ..Committed::default() };
        let check = |all: &mut Transactions, value, last_stable| {
            all.read(KEY, &answer(value, last_stable)).map_or_else(|b| b.check, |()| "none")
        };
        assert_eq!(check(&mut all, 2, 5), "none", "a record outside of transactions");
        assert_eq!(check(&mut all, 2, 6), "I8");
        assert_eq!(check(&mut all, 1, 5), "isolation");
        all.end(transaction, End::Unknown);
        assert_eq!(check(&mut all, 1, 5), "none");
    }
}
