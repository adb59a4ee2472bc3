//! The broker's state machine never reads a clock. Every call passes it the current time.
//!
//! There are two clocks, because they fail differently. [`Instant`] only moves forward while the process runs, and drives all
//! timeouts. [`WallTime`] may jump in both directions. It is used only for record timestamps and for times that users see.

/// Microseconds of this broker's monotonic clock since an arbitrary start. Comparable only until the process ends.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Instant(pub u64);

/// Milliseconds since 1970-01-01 UTC on this broker's wall clock; Kafka's timestamp unit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct WallTime(pub i64);

/// Both clocks. The host reads them once before each step.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Now {
    /// Drives timeouts.
    pub monotonic: Instant,
    /// Feeds timestamps.
    pub wall: WallTime,
}

impl Instant {
    /// `ms` milliseconds later, saturating.
    #[must_use]
    pub fn plus_ms(self, ms: u64) -> Instant {
        Instant(self.0.saturating_add(ms.saturating_mul(1000)))
    }
    /// Microseconds since `earlier`, 0 if it is later.
    #[must_use]
    pub fn since_us(self, earlier: Instant) -> u64 {
        self.0.saturating_sub(earlier.0)
    }
}
