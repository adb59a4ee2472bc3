//! Reads a text file as people save it: with a byte order mark, in UTF-16, or with the line ends of any system.
//!
//! Errors have neither the file's name nor a full stop, and never quote the file, which may hold secrets.

use std::io::Read;
use std::path::Path;

/// The byte order mark in UTF-8.
pub const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";
/// Bytes of a file, unless its reader has a limit of its own.
const FILE_BYTES_MAX: u64 = 64 << 20;

/// The text of a file. Its line ends stay as they are: [`lines`] knows them all.
pub fn read(path: &Path) -> Result<String, String> {
    read_from(std::fs::File::open(path).map_err(|error| error.to_string())?, FILE_BYTES_MAX)
}

/// The text of an input with at most `bytes_max` bytes.
pub fn read_from(input: impl Read, bytes_max: u64) -> Result<String, String> {
    let mut bytes = Vec::new();
    let count = input.take(bytes_max + 1).read_to_end(&mut bytes).map_err(|error| error.to_string())?;
    if count as u64 > bytes_max {
        return Err(format!("it has more than {bytes_max} bytes"));
    }
    decode(&bytes)
}

/// Decodes UTF-8, or UTF-16 with a byte order mark, and drops the mark. The error names the first line that is neither.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (text, is_whole) = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => {
            let first = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes).utf8_chunks().next();
            first.map_or((String::new(), true), |chunk| (chunk.valid().to_owned(), chunk.invalid().is_empty()))
        }
    };
    // UTF-16 without the mark is often valid UTF-8, but has zero bytes.
    match text.find('\0').or((!is_whole).then_some(text.len())) {
        Some(place) => Err(format!("line {} is not text in UTF-8; save the file as UTF-8", line_at(&text, place))),
        None => Ok(text),
    }
}

/// The text up to the first mistake, and whether that is all.
fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> (String, bool) {
    let text: String = char::decode_utf16(bytes.as_chunks().0.iter().copied().map(unit)).map_while(Result::ok).collect();
    let is_whole = text.encode_utf16().count() * 2 == bytes.len();
    (text, is_whole)
}

/// The lines without their ends. As in Java, a line ends with LF, CR LF or CR.
pub fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.split_terminator('\n').flat_map(|line| line.strip_suffix('\r').unwrap_or(line).split('\r'))
}

/// The text with LF for each line end, for parsers that know no other.
pub fn with_line_feeds(text: &str) -> String {
    text.replace("\r\n", "\n").replace('\r', "\n")
}

/// The number of the line that has the byte at `place`, from 1.
pub fn line_at(text: &str, place: usize) -> usize {
    let before = &text[..text.floor_char_boundary(place)];
    lines(before).count() + usize::from(before.is_empty() || before.ends_with(['\n', '\r']))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_marked_encoding_gives_the_same_text() {
        let marked = "\u{feff}größe=😀\r\n";
        let wide = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
        for bytes in [marked.into(), marked[3..].into(), wide(u16::to_le_bytes), wide(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes).as_deref(), Ok(&marked[3..]));
        }
        assert_eq!(decode(b"").as_deref(), Ok(""));
    }

    #[test]
    fn another_encoding_is_refused_with_its_line() {
        let cases: [(&[u8], usize); 5] = [
            (b"a\r\nb\rgr\xf6\xdfe", 3),
            (b"a\n\xf6", 2),
            (b"a\0\n\0", 1),
            (b"\xff\xfea\0\n\0b", 2),
            (b"\xff\xfe\0\0a\0\0\0", 1),
        ];
        for (bytes, line) in cases {
            assert_eq!(decode(bytes), Err(format!("line {line} is not text in UTF-8; save the file as UTF-8")));
        }
    }

    #[test]
    fn every_line_end_ends_one_line() {
        assert_eq!(Vec::from_iter(lines("a\nb\r\nc\rd\r\r\n\ne\r")), ["a", "b", "c", "d", "", "", "e"]);
    }

    #[test]
    fn an_endless_file_is_refused() {
        assert_eq!(read(Path::new("/dev/zero")), Err(format!("it has more than {FILE_BYTES_MAX} bytes")));
    }
}
