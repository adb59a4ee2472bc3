//! Doubles as text, as Java's `Double.toString` writes them and `Double.parseDouble` reads them.

use crate::Failure;

/// The shortest text that reads back as `value`. It has an exponent below 0.001 and from ten million.
pub fn double_to_text(value: f64) -> String {
    if value.is_infinite() {
        return if value > 0.0 { "Infinity" } else { "-Infinity" }.to_owned();
    }
    if value.is_nan() || value == 0.0 || (1e-3..1e7).contains(&value.abs()) {
        return format!("{value:?}");
    }
    let text = format!("{value:E}");
    if text.contains('.') { text } else { text.replace('E', ".0E") }
}

/// Reads a number, `NaN` or `Infinity`. Spaces around it, and a `d` or `f` after it, are allowed.
pub fn parse_double(text: &str) -> Result<f64, Failure> {
    let trimmed = text.trim();
    let number = trimmed.strip_suffix(['d', 'D', 'f', 'F']).unwrap_or(trimmed);
    let unsigned = trimmed.trim_start_matches(['+', '-']);
    let is_java = !unsigned.starts_with(char::is_alphabetic) || matches!(unsigned, "NaN" | "Infinity");
    number.parse().ok().filter(|_| is_java).ok_or_else(|| Failure::is_not(text, "a number"))
}
