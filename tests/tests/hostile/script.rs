//! Reads a fuzzer's arbitrary bytes as instructions: which valid messages to send, and how to damage each one. So the fuzzer
//! produces nearly valid messages without any sample inputs.
//!
//! ```text
//! step | 0 kind of damage | 1 which good message | 2..4 place in it | 4 length N | 5..5+N bytes |
//! ```

/// Steps of one conversation.
const STEPS_MAX: usize = 16;

/// The messages of a script, each with the place of the good message that it comes from.
pub fn messages(mut script: &[u8], good: &[Vec<u8>]) -> Vec<(usize, Vec<u8>)> {
    let mut messages = Vec::new();
    while let Some(([kind, which, high, low, length], rest)) = script.split_first_chunk().filter(|_| messages.len() < STEPS_MAX) {
        let (bytes, rest) = rest.split_at(rest.len().min(usize::from(*length)));
        let which = usize::from(*which) % good.len();
        let mut message = good[which].clone();
        let at = usize::from(u16::from_be_bytes([*high, *low])) % (message.len() + 1);
        match kind % 8 {
            0 | 1 => message.iter_mut().skip(at).zip(bytes).for_each(|(old, new)| *old = *new),
            2 => drop(message.splice(at..at, bytes.iter().copied())),
            3 => drop(message.splice(at.., bytes.iter().copied())),
            _ => {}
        }
        messages.push((which, message));
        script = rest;
    }
    messages
}
