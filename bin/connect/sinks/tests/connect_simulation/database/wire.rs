//! The bytes that PostgreSQL sends. They are written without the libraries that read them.

use super::log::{Transaction, Write};

pub const TABLE: u32 = 16_400;

pub fn lsn_text(lsn: u64) -> String {
    format!("0/{lsn:X}")
}

#[derive(Default)]
pub struct Output(pub Vec<u8>);

impl Output {
    pub fn message(&mut self, tag: u8, body: &[u8]) {
        self.0.push(tag);
        self.0.extend((body.len() as u32 + 4).to_be_bytes());
        self.0.extend(body);
    }

    /// A whole answer. `|` separates the columns of a row, and an empty one is NULL.
    pub fn rows(&mut self, rows: &[String]) {
        for row in rows {
            let mut body = (row.split('|').count() as u16).to_be_bytes().to_vec();
            for column in row.split('|') {
                body.extend(if column.is_empty() { -1 } else { column.len() as i32 }.to_be_bytes());
                body.extend(column.bytes());
            }
            self.message(b'D', &body);
        }
        self.message(b'C', b"SELECT\0");
        self.message(b'Z', b"I");
    }

    pub fn error(&mut self, code: &str, text: &str) {
        self.message(b'E', format!("VERROR\0C{code}\0M{text}\0\0").as_bytes());
        self.message(b'Z', b"I");
    }

    pub fn keepalive(&mut self, lsn: u64) {
        self.message(b'd', &[b"k", &lsn.to_be_bytes()[..], &[0; 9]].concat());
    }

    fn data(&mut self, lsn: u64, parts: &[&[u8]]) {
        self.message(b'd', &[b"w", &lsn.to_be_bytes()[..], &[0; 16], &parts.concat()].concat());
    }

    /// The keepalives within it have the LSN of its commit, as those of a server that waits for its client.
    pub fn transaction(&mut self, done: &Transaction, describes: bool) {
        let (commit, time) = (done.commit.to_be_bytes(), u64::from(done.xid).to_be_bytes());
        self.data(done.writes[0].lsn, &[b"B", &commit, &time, &done.xid.to_be_bytes()]);
        if describes {
            let column = |start: &[u8], oid: u32| [start, &oid.to_be_bytes(), &[0xFF; 4]].concat();
            let columns = [column(b"\x01id\0", 23), column(b"\0n\0", 20), column(b"\0note\0", 25)].concat();
            self.data(0, &[b"R", &TABLE.to_be_bytes(), b"public\0items\0d\0\x03", &columns]);
        }
        for write in &done.writes {
            self.change(write);
            if write.lsn.is_multiple_of(5) {
                self.keepalive(done.commit);
            }
        }
        self.data(done.end, &[b"C\0", &commit, &done.end.to_be_bytes(), &time]);
    }

    fn change(&mut self, write: &Write) {
        let kind = match (write.old, write.new) {
            (None, _) => b"I",
            (_, None) => b"D",
            _ => b"U",
        };
        let old = write.removed().map(|id| tuple(b'K', [Some(id.into()), None, None])).unwrap_or_default();
        let new = write.new.map(|(id, n)| tuple(b'N', [Some(id.into()), Some(n), None])).unwrap_or_default();
        self.data(write.lsn, &[kind, &TABLE.to_be_bytes(), &old, &new]);
    }
}

fn tuple(kind: u8, columns: [Option<i64>; 3]) -> Vec<u8> {
    let mut bytes = vec![kind, 0, 3];
    for column in columns {
        match column.map(|number| number.to_string()) {
            Some(text) => bytes.extend([b"t", &(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat()),
            None => bytes.push(b'n'),
        }
    }
    bytes
}
