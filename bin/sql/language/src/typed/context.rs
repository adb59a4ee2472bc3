//! [`Context`]: all that an expression reads beside its row.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::functions::RecentPatterns;
use crate::limits::{OPERANDS_BYTES_MAX, STEPS_MAX};
use crate::{Failure, Value};

/// The clock, the random numbers and the scratch space of one task.
#[derive(Clone, Debug)]
pub struct Context {
    /// Milliseconds since 1970, for `UNIX_TIMESTAMP()` and `UNIX_DATE()`.
    pub now_ms: i64,
    pub(crate) random: Box<ChaCha8Rng>,
    pub(crate) patterns: RecentPatterns,
    /// The parameters of the lambdas that are running.
    pub(crate) parameters: Vec<Value>,
    /// The work since the outermost lambda began.
    pub(crate) steps: usize,
    /// The size of the computed operands whose operators have not ended. `None` outside an expression.
    operands_bytes: Option<usize>,
    /// The first failure that a cast or a constructor has turned into null.
    nulled: Option<Failure>,
}

impl Context {
    /// Equal seeds give equal results of `RANDOM()` and `UUID()`.
    pub fn new(now_ms: i64, seed: u64) -> Self {
        let random = Box::new(ChaCha8Rng::seed_from_u64(seed));
        Self {
            now_ms,
            random,
            patterns: RecentPatterns::default(),
            parameters: Vec::new(),
            steps: 0,
            operands_bytes: None,
            nulled: None,
        }
    }

    /// The result of the last expression, or its default; and the reason why it has failed, as a whole or in a part.
    #[doc(hidden)]
    #[inline]
    pub fn explain<T: Default>(&mut self, result: Result<T, Failure>) -> (T, Option<Failure>) {
        let nulled = self.nulled.take();
        result.map_or_else(|failure| (T::default(), Some(failure)), |value| (value, nulled))
    }

    pub(crate) fn or_null(&mut self, result: Result<Value, Failure>) -> Value {
        result.map_err(|failure| _ = self.nulled.get_or_insert(failure)).unwrap_or_default()
    }

    /// Runs an operator, whose operands count only until it ends.
    #[inline]
    pub(crate) fn operate<T>(&mut self, operator: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.operands_bytes;
        self.operands_bytes = before.or(Some(0));
        let result = operator(self);
        self.operands_bytes = before;
        result
    }

    /// Stops counting an operand that the running operator no longer needs.
    pub(crate) fn release(&mut self, value: &Value) {
        self.operands_bytes = self.operands_bytes.map(|bytes| bytes.saturating_sub(value.size_bytes()));
    }

    /// Counts a computed operand of the running operator.
    #[inline]
    pub(crate) fn hold(&mut self, value: Value) -> Result<Value, Failure> {
        let Some(held) = &mut self.operands_bytes else { return Ok(value) };
        let bytes = *held + value.size_bytes();
        if bytes > OPERANDS_BYTES_MAX {
            return Err(Failure::new(format!(
                "The operands of the expression have more than {OPERANDS_BYTES_MAX} bytes together."
            )));
        }
        *held = bytes;
        Ok(value)
    }

    /// Counts work, if a lambda is running. A small value is one step.
    #[inline]
    pub(crate) fn spend(&mut self, steps: impl FnOnce() -> usize) -> Result<(), Failure> {
        if self.parameters.is_empty() {
            return Ok(());
        }
        self.steps = self.steps.saturating_add(steps());
        check_steps(self.steps)
    }
}

pub(super) fn check_steps(steps: usize) -> Result<(), Failure> {
    if steps > STEPS_MAX { Err(Failure::new(format!("The expression takes more than {STEPS_MAX} steps."))) } else { Ok(()) }
}
