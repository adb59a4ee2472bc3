//! Checks that a fenced producer writes nothing. A producer is fenced once another client gets a newer epoch for its
//! transactional id. No log may contain a record that the producer sends after that.
//!
//! The behaviour follows KIP-98, KIP-890.

use super::breach::{Breach, breach};
use super::transactions::Transactions;
use crate::batch::RecordRead;

impl Transactions {
    /// A consumer got these records, or a producer an acknowledgement of them.
    pub(crate) fn in_log(&self, records: impl Iterator<Item = RecordRead>) -> Result<(), Breach> {
        if self.late.is_empty() {
            return Ok(());
        }
        for RecordRead { value, offset, .. } in records {
            if self.late.contains(&value) {
                return breach(
                    "zombie",
                    format!(
                        "A fenced producer writes nothing, but value {value}, which it sent after another one had its epoch, is at offset {offset}."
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
    use crate::check::history::Key;

    #[test]
    fn records_of_a_fenced_producer_are_found() {
        let mut all = Transactions::default();
        let key = Key { life: 0, partition: 0 };
        let (old, new) = ((7, 3), (7, 5));
        all.initialised("a", old);
        let transaction = all.begin();
        all.write(transaction, "a", old, key, &[1]);
        all.initialised("a", new);
        all.write(transaction, "a", old, key, &[2]);
        all.write(transaction, "a", new, key, &[3]);
        let check =
            |value| all.in_log(std::iter::once(RecordRead { offset: 0, epoch: 0, value })).map_or_else(|b| b.check, |()| "none");
        assert_eq!([check(1), check(2), check(3)], ["none", "zombie", "none"]);
    }
}
