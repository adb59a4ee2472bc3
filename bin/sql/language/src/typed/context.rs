//! [`Context`]: all that an expression reads beside its row.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;

use crate::functions::RecentPatterns;
use crate::limits::STEPS_MAX;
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
}

impl Context {
    /// Equal seeds give equal results of `RANDOM()` and `UUID()`.
    pub fn new(now_ms: i64, seed: u64) -> Self {
        let random = Box::new(ChaCha8Rng::seed_from_u64(seed));
        Self { now_ms, random, patterns: RecentPatterns::default(), parameters: Vec::new(), steps: 0 }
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
