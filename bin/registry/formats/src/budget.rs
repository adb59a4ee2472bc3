//! [`Budget`]: limits the work that one request may cause, so that a hostile schema or record gets an error.
//!
//! The budget counts steps and not time, so every broker gives the same answer. A step is a small piece of work, such as one visited
//! node or 64 copied bytes. The budget also limits recursion, which keeps the stack small.

use crate::Invalid;

/// Levels of recursion in one comparison or one decoded record. At most 4 KiB of stack each, on a stack of 2 MiB.
pub const DEPTH_MAX: u32 = 256;

/// The work that is left for one request.
#[derive(Debug)]
pub struct Budget {
    steps: u64,
    depth: u32,
}

impl Budget {
    /// A budget of so many steps.
    #[must_use]
    pub fn of(steps: u64) -> Budget {
        Budget { steps, depth: 0 }
    }

    /// Takes `steps` from the budget.
    ///
    /// # Errors
    /// When the budget is used up. Every later call fails too.
    pub fn spend(&mut self, steps: usize) -> Result<(), Invalid> {
        let left = self.steps.checked_sub(steps as u64);
        self.steps = left.unwrap_or(0);
        left.map(drop).ok_or_else(|| Invalid::new("the schema is too complex: the registry stopped at its limit of work"))
    }

    /// Runs `work` one level deeper, for one step.
    ///
    /// # Errors
    /// When the budget is used up, or the recursion is deeper than [`DEPTH_MAX`].
    pub fn nested<T>(&mut self, work: impl FnOnce(&mut Budget) -> Result<T, Invalid>) -> Result<T, Invalid> {
        self.spend(1)?;
        if self.depth == DEPTH_MAX {
            return Err(Invalid::new(format!("the types are nested more than {DEPTH_MAX} levels deep")));
        }
        self.depth += 1;
        let result = work(self);
        self.depth -= 1;
        result
    }
}
