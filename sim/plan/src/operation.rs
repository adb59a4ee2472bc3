//! An operation of a client: `at 1.3s client=0 produce topic=t0 partition=1 records=3 dice=7f3a`.

use crate::arguments::Arguments;
use crate::field::Field;
use crate::statement::{self, Statement};
use crate::time;

/// An operation, its client and its time.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Operation {
    /// Microseconds from the start of the run.
    pub at: u64,
    /// The number of the client.
    pub client: usize,
    /// The kind.
    pub kind: OperationKind,
    /// The key of all further draws of this operation.
    pub dice: u64,
}

statements! {
    /// A kind of operation.
    pub enum OperationKind {
        Produce "produce" "writes {records} records to partition {partition} of {topic}" {
            topic: String as Topic "topic",
            partition: i32 as Partition "partition" = "0",
            records: u64 as Count "records" = "1",
        }
    }
}

impl Operation {
    pub(crate) fn read(at: u64, client: usize, name: &str, mut arguments: Arguments<'_>) -> Result<Operation, String> {
        let mut dice = 0;
        Field::Dice(&mut dice).read(arguments.take("dice").unwrap_or("0"), 0).map_err(|why| format!("dice: {why}"))?;
        Ok(Operation { at, client, kind: statement::read("operation", name, arguments)?, dice })
    }

    /// Its line. `first_id` is the id of the first broker.
    #[must_use]
    pub fn write(&self, first_id: usize) -> String {
        let dice = if self.dice == 0 { String::new() } else { format!(" dice={:x}", self.dice) };
        format!("at {} client={} {}{dice}", time::write(self.at), self.client, self.kind.write(first_id))
    }
}
