//! The server's side of the protocols of PostgreSQL and Redis.

use bytes::Buf;

/// The rows and the tag of a statement, or its SQLSTATE.
pub type Executed = Result<(Vec<Vec<String>>, String), &'static str>;

/// A connection to PostgreSQL with the extended protocol, and without TLS and a password.
#[derive(Default)]
pub struct PostgresWire {
    has_started: bool,
    sql: String,
    parameters: Vec<Option<String>>,
    skips_to_sync: bool,
}

impl PostgresWire {
    /// The answer to whole messages.
    pub fn answer(&mut self, mut input: &[u8], execute: &mut dyn FnMut(&str, &[Option<String>]) -> Executed) -> Vec<u8> {
        let ready = message(b'Z', b"I");
        if !std::mem::replace(&mut self.has_started, true) {
            return [message(b'R', &[0; 4]), ready].concat();
        }
        let mut out = Vec::new();
        while !input.is_empty() {
            let (tag, length) = (input.get_u8(), input.get_u32() as usize);
            let body = input.split_off(..length - 4).expect("a whole message");
            match tag {
                b'S' => {
                    self.skips_to_sync = false;
                    out.extend(&ready);
                }
                _ if self.skips_to_sync => {}
                b'P' => self.sql = text(&body[1..body.len() - 3]),
                b'B' => self.parameters = parameters(&body[4..]),
                b'E' => {
                    let executed = execute(&self.sql, &self.parameters);
                    self.skips_to_sync = executed.is_err();
                    out.extend(result(executed));
                }
                _ => assert_eq!(tag, b'X', "an unexpected message"),
            }
        }
        out
    }
}

fn parameters(mut body: &[u8]) -> Vec<Option<String>> {
    (0..body.get_u16())
        .map(|_| usize::try_from(body.get_i32()).ok().and_then(|length| body.split_off(..length).map(text)))
        .collect()
}

fn result(executed: Executed) -> Vec<u8> {
    let column = |value: &String| [&(value.len() as u32).to_be_bytes(), value.as_bytes()].concat();
    let row = |row: &Vec<String>| message(b'D', &[vec![0, row.len() as u8], row.iter().flat_map(column).collect()].concat());
    match executed {
        Ok((rows, tag)) => rows.iter().flat_map(row).chain(message(b'C', format!("{tag}\0").as_bytes())).collect(),
        Err(code) => message(b'E', format!("VERROR\0C{code}\0Mthe model refuses\0\0").as_bytes()),
    }
}

fn message(tag: u8, body: &[u8]) -> Vec<u8> {
    [&[tag][..], &(body.len() as u32 + 4).to_be_bytes(), body].concat()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The words of whole commands for Redis.
pub fn redis_commands(mut input: &[u8]) -> Vec<Vec<String>> {
    fn number(input: &mut &[u8]) -> usize {
        let end = input.iter().position(|&byte| byte == b'\r').expect("a line");
        text(&input.copy_to_bytes(end + 2)[1..end]).parse().expect("a length")
    }
    fn word(input: &mut &[u8]) -> String {
        let length = number(input);
        text(&input.copy_to_bytes(length + 2)[..length])
    }
    std::iter::from_fn(|| (!input.is_empty()).then(|| (0..number(&mut input)).map(|_| word(&mut input)).collect())).collect()
}
