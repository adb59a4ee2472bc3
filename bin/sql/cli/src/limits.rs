//! The limits of the shell.

use std::time::Duration;

/// Time for a statement that is no query. A submission to Flink can take minutes.
pub const STATEMENT_MAX: Duration = Duration::from_secs(600);
/// Time for a query. The HTTP client needs a limit, so this one is ten years.
pub const QUERY_MAX: Duration = Duration::from_secs(10 * 365 * 86_400);
/// Time for the questions that the shell asks by itself, such as the names for the key Tab.
pub const LOOKUP_MAX: Duration = Duration::from_secs(3);
/// Files that run each other with `RUN SCRIPT`.
pub const SCRIPT_DEPTH_MAX: usize = 8;
/// Bytes of the first rows of a pull query, which decide the widths of its columns.
pub const SAMPLE_BYTES_MAX: usize = 256 * 1024;
/// Rows that wait for the terminal. The shell then stops reading from the server.
pub const QUEUED_ROWS_MAX: usize = 64;
/// Entries of the history. The shell drops the oldest.
pub const HISTORY_MAX: usize = 1000;
/// Characters of a column that `SET CLI COLUMN-WIDTH` can ask for.
pub const COLUMN_WIDTH_MAX: usize = 10_000;
