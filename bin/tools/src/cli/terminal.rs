//! Keeps the control characters of records and names away from a terminal, which would obey them.

use std::io::Write;

/// The bytes with escapes for all control characters but line feed and tab. An escape is `\u001b`, so JSON stays valid and keeps
/// its meaning. A byte that is not UTF-8 becomes `\x9b`, because some terminals obey those, too.
pub(super) fn escaped(bytes: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for letter in chunk.valid().chars() {
            if letter.is_control() && !matches!(letter, '\n' | '\t') {
                let _ = write!(out, "\\u{:04x}", u32::from(letter));
            } else {
                out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
            }
        }
        out.extend(chunk.invalid().escape_ascii());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::escaped;

    #[test]
    fn only_controls_and_broken_bytes_are_escaped() {
        let shown = escaped(b"\x1b[2J\x07\r\x7f\xc2\x9b\x9b \xc3\xbc\\\t\n");
        assert_eq!(String::from_utf8(shown).expect("UTF-8"), "\\u001b[2J\\u0007\\u000d\\u007f\\u009b\\x9b ü\\\t\n");
    }
}
