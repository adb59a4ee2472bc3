//! The words of the dialect, and the quotes that keep a user's text apart from them.

/// All keywords, in alphabetical order.
#[rustfmt::skip]
pub const KEYWORDS: &[&str] = &[
    "ADD", "ADVANCE", "ALL", "ALTER", "AND", "ARRAY", "AS", "ASSERT", "BEGINNING", "BETWEEN", "BIGINT", "BOOLEAN", "BY",
    "BYTES", "CASE", "CAST", "CHANGES", "COLUMN", "CONNECTOR", "CONNECTORS", "CREATE", "DATE", "DAYS", "DECIMAL", "DEFINE",
    "DELETE", "DESCRIBE", "DISTINCT", "DOUBLE", "DROP", "ELSE", "EMIT", "END", "ESCAPE", "EXISTS", "EXPLAIN", "EXTENDED",
    "FALSE", "FINAL", "FROM", "FULL", "FUNCTION", "FUNCTIONS", "GRACE", "GROUP", "HAVING", "HEADER", "HEADERS", "HOPPING",
    "HOURS", "IF", "IN", "INNER", "INSERT", "INT", "INTEGER", "INTERVAL", "INTO", "IS", "JOIN", "KEY", "LEFT", "LIKE", "LIMIT",
    "LIST", "MAP", "MILLISECONDS", "MINUTES", "NOT", "NULL", "ON", "OR", "OUTER", "PARTITION", "PAUSE", "PERIOD", "PLUGINS",
    "PRIMARY", "PRINT", "PROPERTIES", "QUERIES", "REPLACE", "RESUME", "RETENTION", "RIGHT", "RUN", "SAMPLE", "SCHEMA", "SCRIPT",
    "SECONDS", "SELECT", "SESSION", "SET", "SHOW", "SINK", "SIZE", "SOURCE", "STREAM", "STREAMS", "STRING", "STRUCT", "SUBJECT",
    "TABLE", "TABLES", "TERMINATE", "THEN", "TIME", "TIMEOUT", "TIMESTAMP", "TOPIC", "TOPICS", "TRUE", "TUMBLING", "TYPE",
    "TYPES", "UNDEFINE", "UNSET", "VALUES", "VARCHAR", "VARIABLES", "WHEN", "WHERE", "WINDOW", "WITH", "WITHIN",
];

/// The keywords that are names only in quotes.
#[rustfmt::skip]
const RESERVED: &[&str] = &[
    "AND", "AS", "BETWEEN", "BY", "CASE", "CAST", "CREATE", "DESCRIBE", "DISTINCT", "DROP", "ELSE", "END", "EXISTS", "FALSE",
    "FROM", "FULL", "GROUP", "HAVING", "IN", "INNER", "INSERT", "INTO", "IS", "JOIN", "LEFT", "LIKE", "LIMIT", "NOT", "NULL",
    "ON", "OR", "OUTER", "RIGHT", "SELECT", "STREAM", "TABLE", "THEN", "TRUE", "VALUES", "WHEN", "WHERE", "WINDOW", "WITH",
    "WITHIN",
];

/// The units of time with their milliseconds, the longest first.
pub(crate) const UNITS: [(&str, i64); 5] =
    [("DAYS", 86_400_000), ("HOURS", 3_600_000), ("MINUTES", 60_000), ("SECONDS", 1000), ("MILLISECONDS", 1)];

pub(super) fn is_reserved(word: &str) -> bool {
    RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(word))
}

/// The milliseconds of a unit, in the singular or the plural.
pub(super) fn unit_ms(word: &str) -> Option<i64> {
    let singular = word.strip_suffix(['s', 'S']).unwrap_or(word);
    UNITS.into_iter().find(|(name, _)| name.trim_end_matches('S').eq_ignore_ascii_case(singular)).map(|(_, ms)| ms)
}

/// A duration in the longest unit that is exact, such as `90 MINUTES`.
pub fn duration_to_text(ms: i64) -> String {
    let (name, unit) = UNITS.into_iter().find(|(_, unit)| ms != 0 && ms % unit == 0).unwrap_or(("SECONDS", 1000));
    format!("{} {name}", ms / unit)
}

/// A name as SQL: in backticks, if it would mean something else without them.
pub fn quote_name(name: &str) -> String {
    let is_word = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'));
    let is_ambiguous = is_reserved(name) || matches!(name, "ALL" | "ARRAY" | "EXTENDED" | "FUNCTION" | "STREAMS" | "TABLES");
    if is_word && !is_ambiguous { name.to_owned() } else { format!("`{}`", name.replace('`', "``")) }
}

/// A text as a string literal.
pub fn quote_string(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
