//! The limits of SQL statements and expressions.

/// Bytes of one SQL statement, after its variables are replaced. A longer one is refused.
pub const STATEMENT_BYTES_MAX: usize = 256 * 1024;
/// Bytes of the statements of one request, after their variables are replaced. More are refused.
pub const SCRIPT_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Levels of brackets in an expression, a type or a date pattern. More are refused.
pub const NESTING_MAX: usize = 50;
/// Levels of operators in an expression: `a + b + c` has three. A chain of `AND` or `OR` is one level. More are refused.
pub const DEPTH_MAX: usize = 200;
/// Fields and elements in one type, at all levels. A larger type is refused.
pub const TYPE_PARTS_MAX: usize = 10_000;
/// Fields and elements in the types of all operands of one expression. Each takes time to check. More are refused.
pub const EXPRESSION_TYPE_PARTS_MAX: usize = 1_000_000;
/// Digits of a decimal. A larger type or literal is refused, and a larger value fails its expression.
pub const DECIMAL_DIGITS_MAX: u32 = 1000;
/// Bytes of memory of a value that an expression builds, or of one group's aggregate. A larger value fails its expression.
pub const VALUE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Bytes of memory of the values that one expression has computed, and still needs. More fail the expression.
pub const OPERANDS_BYTES_MAX: usize = 32 * 1024 * 1024;
/// Milliseconds of a window, a grace period or a retention: 1,000 years. A longer one is refused.
pub const DURATION_MS_MAX: i64 = 1000 * 365 * 24 * 60 * 60 * 1000;
/// Steps of a `LIKE`, or of a lambda with the lambdas in it, for one row. More steps fail the expression.
pub const STEPS_MAX: usize = 10_000_000;
/// Bytes of a regular expression or a date pattern. A longer literal is refused, and a longer value fails its expression.
pub const PATTERN_BYTES_MAX: usize = 16 * 1024;
/// Different strings that `HISTOGRAM` counts for a group, as in ksqlDB. It ignores further strings.
pub const HISTOGRAM_ENTRIES_MAX: usize = 1000;
/// Different values that `COUNT_DISTINCT` counts exactly. It estimates higher counts, typically within 2 %.
pub const DISTINCT_EXACT_MAX: usize = 500;
