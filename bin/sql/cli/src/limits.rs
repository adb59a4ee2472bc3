//! The limits of the shell.

use std::time::Duration;

/// Time for a statement that is no query. A submission to Flink can take minutes.
pub const STATEMENT_MAX: Duration = Duration::from_secs(600);
