//! The limits of regular expressions in Java's syntax.

/// Bytes of a regular expression of a setting or a tool, once its classes are written out, and once it is compiled. A larger one
/// is refused.
pub const TRANSLATED_REGEX_BYTES_MAX: usize = 10 * 1024 * 1024;
/// Levels of groups and classes in such a regular expression. A deeper one is refused.
pub const REGEX_DEPTH_MAX: usize = 20;
/// How often one comparison may backtrack. After that, a tool fails, and a broker refuses the client's certificate.
pub const BACKTRACKS_MAX: usize = 1_000_000;
