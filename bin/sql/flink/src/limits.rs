//! The limits of a translation, and of the exchanges with Flink's gateway.

/// Bytes of a job's `INSERT` statement. Flink needs minutes to plan a longer one.
pub const STATEMENT_BYTES_MAX: usize = 1 << 20;
/// Subqueries in a job's `WITH` clause. Flink's planner recurses through them.
pub const VIEWS_MAX: usize = 100;
/// Digits of a decimal in Flink.
pub const DECIMAL_DIGITS_MAX: u32 = 38;
/// Days of an interval in Flink.
pub const INTERVAL_DAYS_MAX: i64 = 999;
/// Bytes of one answer of the gateway.
pub const ANSWER_BYTES_MAX: usize = 32 << 20;
/// Rows of one result, such as the list of jobs.
pub const RESULT_ROWS_MAX: usize = 100_000;
/// Characters of Flink's own words in an error.
pub const CAUSE_CHARS_MAX: usize = 600;
/// Seconds for one exchange with the gateway.
pub const EXCHANGE_SECONDS_MAX: u64 = 60;
/// Seconds for Flink to plan and run one statement.
pub const STATEMENT_SECONDS_MAX: u64 = 600;
