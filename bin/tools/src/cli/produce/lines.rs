//! [`produce_lines`]: gives the lines of standard input to a producer, and flushes when the input pauses.

use super::super::Failed;
use crate::client::producer::Producer;
use crate::signals::Stop;
use crate::text_file::BYTE_ORDER_MARK;
use std::io::{self, BufRead};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

/// The producer sends incomplete batches when the input pauses for this long, so that typed lines arrive at once.
const LINGER: Duration = Duration::from_millis(5);
/// How often the tool looks for a signal while the input pauses.
const LOOK_EVERY: Duration = Duration::from_millis(100);
/// Lines of standard input that may wait in memory.
const LINES_AHEAD_MAX: usize = 10_000;
/// Bytes of a line. No broker takes a larger request.
const LINE_BYTES_MAX: usize = 100 << 20;

/// Calls `each` for every line, without its line end. All records are acknowledged at the end, also those before a failure of
/// `each`. Fails if `stop` gets a signal.
pub fn produce_lines(
    producer: &mut Producer,
    stop: &Stop,
    mut each: impl FnMut(&mut Producer, &[u8]) -> Result<(), Failed>,
) -> Result<(), Failed> {
    let lines = lines();
    let mut pause = LINGER;
    loop {
        if stop.signal().is_some() {
            return Err(Failed("stopped before the end of the input".to_owned()));
        }
        let line = match lines.recv_timeout(pause) {
            Ok(line) => line,
            Err(RecvTimeoutError::Timeout) => {
                producer.flush()?;
                pause = LOOK_EVERY;
                continue;
            }
            Err(RecvTimeoutError::Disconnected) => break,
        };
        pause = LINGER;
        let line = line.map_err(|error| Failed(format!("standard input can't be read: {error}")))?;
        let outcome = each(producer, &line);
        if outcome.is_err() {
            producer.flush()?;
            return outcome;
        }
    }
    Ok(producer.flush()?)
}

/// Reads standard input in a thread of its own, which ends with the process. Lines come without their ends.
fn lines() -> mpsc::Receiver<std::io::Result<Vec<u8>>> {
    let (sender, receiver) = mpsc::sync_channel(LINES_AHEAD_MAX);
    std::thread::spawn(move || {
        if let Err(error) = split(io::stdin().lock(), |line| sender.send(Ok(line)).is_ok()) {
            drop(sender.send(Err(error)));
        }
    });
    receiver
}

/// Calls `each` as soon as a line has ended, until it returns false. As in Java, LF, CR LF and CR end a line. After a byte 0
/// or 1, with which a schema's id or GUID begins, the line is no text, so a lone CR is a part of it.
fn split(mut input: impl BufRead, mut each: impl FnMut(Vec<u8>) -> bool) -> io::Result<()> {
    let (mut line, mut number, mut is_binary, mut follows_cr) = (Vec::new(), 1_u64, false, false);
    loop {
        let buffer = match input.fill_buf() {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            other => other?,
        };
        let count = memchr::memchr2(b'\n', b'\r', buffer).map_or(buffer.len(), |end| end + 1);
        let piece = &buffer[..count];
        if !(std::mem::take(&mut follows_cr) && piece == b"\n") {
            line.extend_from_slice(piece);
        }
        is_binary |= memchr::memchr2(0, 1, piece).is_some();
        input.consume(count);
        if line.len() > LINE_BYTES_MAX {
            return Err(io::Error::other(format!("line {number} has more than {LINE_BYTES_MAX} bytes")));
        }
        follows_cr = line.ends_with(b"\r") && !is_binary;
        if count > 0 && !follows_cr && !line.ends_with(b"\n") {
            continue;
        }
        if number == 1 && matches!(line[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
            return Err(io::Error::other("line 1 begins like UTF-16; save the file as UTF-8"));
        }
        if number == 1 && line.starts_with(BYTE_ORDER_MARK) {
            line.drain(..BYTE_ORDER_MARK.len());
        }
        if line.is_empty() {
            return Ok(());
        }
        line.pop_if(|last| *last == b'\n');
        line.pop_if(|last| *last == b'\r');
        if !each(std::mem::take(&mut line)) || count == 0 {
            return Ok(());
        }
        (number, is_binary) = (number + 1, false);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_end_as_in_java_however_the_input_arrives() {
        for capacity in [1, 2, 100] {
            let mut lines = Vec::new();
            let input = io::BufReader::with_capacity(capacity, "\u{feff}a\rb\r\n\n\r\0\rc\r\nd".as_bytes());
            split(input, |line| {
                lines.push(line);
                true
            })
            .expect("readable");
            assert_eq!(lines, ["a", "b", "", "", "\0\rc", "d"].map(str::as_bytes));
        }
    }

    #[test]
    fn utf_16_and_an_endless_line_give_no_record() {
        let error = |input: &mut dyn BufRead| split(input, |_| panic!("a record")).expect_err("refused").to_string();
        assert!(error(&mut &b"\xff\xfea\0\n\0"[..]).contains("UTF-16"));
        assert!(error(&mut io::BufReader::new(io::repeat(0))).contains(&LINE_BYTES_MAX.to_string()));
    }
}
