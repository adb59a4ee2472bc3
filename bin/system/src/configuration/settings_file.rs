//! Reads a file with settings, in the encodings that editors save.
//!
//! Kafka reads properties as Latin-1. Ottla does so only for a line that is no UTF-8, because editors save UTF-8 today.

use super::java_properties::{self, Line};
use crate::text_file;
use std::fs::File;
use std::io::Read;
use std::path::Path;

/// The size of the largest file.
pub(super) const FILE_BYTES_MAX: usize = 4 << 20;

/// The text of a file. The error is a sentence that begins with the path and has no full stop.
pub fn read_text(path: &Path) -> Result<String, String> {
    let unreadable = |why: String| format!("{} can't be read: {why}", path.display());
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    if read.map_err(|error| unreadable(error.to_string()))? > FILE_BYTES_MAX {
        return Err(unreadable(format!("it has more than {FILE_BYTES_MAX} bytes")));
    }
    let text = if matches!(bytes[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) {
        text_file::decode(&bytes).map_err(|why| unreadable(why.to_string()))?
    } else {
        bytes.split_inclusive(|byte| b"\r\n".contains(byte)).map(decode_line).collect()
    };
    if let Some(index) = java_properties::lines(&text).position(|line| line.contains('\0')) {
        return Err(unreadable(format!("line {} has a zero byte; save the file as UTF-8", index + 1)));
    }
    Ok(text)
}

/// A file that was joined from several may have a byte order mark before any line.
fn decode_line(line: &[u8]) -> String {
    let line = line.strip_prefix("\u{feff}".as_bytes()).unwrap_or(line);
    str::from_utf8(line).map_or_else(|_| line.iter().copied().map(char::from).collect(), str::to_owned)
}

/// The settings of a properties file, in order. The error is a sentence that begins with the path and has no full stop.
pub fn read_properties(path: &Path) -> Result<Vec<Line>, String> {
    let (lines, wrong) = java_properties::parse(&read_text(path)?);
    wrong.first().map_or(Ok(lines), |(line, why)| Err(format!("{}:{line}: this line {why}", path.display())))
}

/// A sentence without a full stop, if an unknown name is a known one in capitals, in quotes, or with a wrong separator. The
/// sentence does not show the name, because the value may be a part of it.
pub fn misspelling(name: &str, is_known: impl Fn(&str) -> bool) -> Option<String> {
    let bare = name.trim_start_matches(|c: char| !c.is_ascii() || matches!(c, '"' | '\''));
    let meant = bare.split(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c)).next()?.to_ascii_lowercase();
    (!is_known(name) && is_known(&meant))
        .then(|| format!("this line does not set {meant}; write {meant}=VALUE, in small letters and without quotes"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scratch::Scratch;

    fn read(bytes: &[u8]) -> Result<String, String> {
        let folder = Scratch::new();
        std::fs::write(folder.path().join("f"), bytes).expect("writable");
        read_text(&folder.path().join("f"))
    }

    #[test]
    fn each_line_is_utf_8_or_latin_1() {
        assert_eq!(read(b"# \xfc\n\xef\xbb\xbfa=\xc3\xbc").as_deref(), Ok("# ü\na=ü"));
        assert!(read(b"a=1\rb\0=\0").is_err_and(|why| why.contains("line 2 has a zero byte")));
    }

    #[test]
    fn a_file_above_the_limit_is_refused() {
        assert!(read(&vec![b'#'; FILE_BYTES_MAX]).is_ok());
        assert!(read(&vec![b'#'; FILE_BYTES_MAX + 1]).is_err_and(|why| why.contains("more than")));
    }
}
