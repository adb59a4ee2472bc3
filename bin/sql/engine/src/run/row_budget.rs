//! Bounds the bytes that a step computes for one row. The language bounds each value, but a row can have thousands of them.

use ottla_sql_language::{Failure, Value};

use crate::limits::ROW_BYTES_MAX;

#[derive(Default)]
pub struct RowBudget {
    bytes: usize,
}

impl RowBudget {
    /// Computes one more value, unless the row is full.
    #[inline]
    pub fn spend(&mut self, compute: impl FnOnce() -> Result<Value, Failure>) -> Result<Value, Failure> {
        if self.bytes >= ROW_BYTES_MAX {
            return Err(Failure::new(format!("The row has more than {ROW_BYTES_MAX} bytes.")));
        }
        compute().inspect(|value| self.bytes += value.size_bytes())
    }
}
