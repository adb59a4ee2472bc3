//! Lets tests check that this release still reads the messages that brokers of earlier releases send to each other.
//! `tests/golden/peer-messages.txt` keeps a sample of every message format that was ever used.

use bytes::Bytes;

const FILE: &str = include_str!("../../../tests/golden/peer-messages.txt");

/// Checks that the file has this sample, and that `reads` takes all samples of this form in the file.
#[track_caller]
pub fn check(form: &str, sample: &[u8], reads: impl Fn(Bytes) -> bool) {
    let kept: Vec<&str> = FILE.lines().filter_map(|line| line.strip_prefix(form)?.strip_prefix(' ')).collect();
    for hex in &kept {
        let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).expect("hex digits"));
        assert!(reads(bytes.collect()), "this version can't read a message of an earlier one: {form} {hex}");
    }
    let hex: String = sample.iter().map(|byte| format!("{byte:02x}")).collect();
    assert!(kept.contains(&hex.as_str()), "a new form needs a new level, and this line in peer-messages.txt:\n{form} {hex}");
}
