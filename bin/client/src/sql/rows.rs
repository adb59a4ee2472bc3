//! [`Rows`]: reads the answer of `/query` as it arrives.
//!
//! The answer to `SELECT` is a JSON array with one element in each line. The answer to `PRINT` is plain text. Values stay JSON
//! text, because a parser would round large integers and decimals.

use super::{ANSWER_BYTES_MAX, SqlFailure};
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};

type Object<'a> = BTreeMap<&'a str, &'a RawValue>;

/// One line of the answer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The names of the columns.
    Columns(Vec<String>),
    /// A row.
    Row {
        /// The JSON text of each column.
        cells: Vec<String>,
        /// Whether the table has deleted this row.
        is_tombstone: bool,
    },
    /// A line of `PRINT`.
    Text(String),
    /// The server's reason for ending the query, such as `Limit Reached`.
    End(String),
    /// The server is alive, and has no row.
    Idle,
}

/// The events of a running query. Stop reading at the first error.
pub struct Rows {
    answer: BufReader<Box<dyn Read + Send>>,
    /// The first line decides, so that a printed record can't pose as a row.
    is_json: Option<bool>,
    warning: Option<String>,
}

impl Rows {
    /// Reads the body of an answer with the status 200.
    #[doc(hidden)]
    pub fn new(answer: impl Read + Send + 'static) -> Rows {
        Rows { answer: BufReader::new(Box::new(answer)), is_json: None, warning: None }
    }

    /// The server's newest warning, such as its count of skipped rows. It comes with an [`Event::Idle`], and only if the body of
    /// the request has `"warnings": true`.
    pub fn take_warning(&mut self) -> Option<String> {
        self.warning.take()
    }

    fn parse(&mut self, line: &str) -> Result<Event, SqlFailure> {
        if !line.is_empty() && !*self.is_json.get_or_insert(line.starts_with('[')) {
            // Only an error that ends the query is JSON.
            return error(&serde_json::from_str(line).unwrap_or_default()).map_or_else(|| Ok(Event::Text(line.to_owned())), Err);
        }
        let element = line.trim_matches(['[', ']', ',', ' ']);
        if element.is_empty() {
            return Ok(Event::Idle);
        }
        if let Some(row) = row(element) {
            return Ok(row);
        }
        let element: Value = serde_json::from_str(element).unwrap_or_default();
        if let Some(failure) = error(&element["errorMessage"]) {
            return Err(failure);
        }
        if let Some(message) = element["warning"]["message"].as_str().filter(|_| element.get("finalMessage").is_none()) {
            self.warning = Some(message.to_owned());
            return Ok(Event::Idle);
        }
        let columns = element["header"]["schema"].as_str().map(|schema| Event::Columns(column_names(schema)));
        let end = element["finalMessage"].as_str().map(|message| Event::End(message.to_owned()));
        columns.or(end).ok_or_else(|| broken("the server has sent a line that is no row"))
    }
}

impl Iterator for Rows {
    type Item = Result<Event, SqlFailure>;

    fn next(&mut self) -> Option<Self::Item> {
        let mut line = Vec::new();
        Some(match self.answer.by_ref().take(ANSWER_BYTES_MAX as u64 + 1).read_until(b'\n', &mut line) {
            Ok(0) => return None,
            Ok(bytes) if bytes > ANSWER_BYTES_MAX => Err(broken(&format!("a row has more than {ANSWER_BYTES_MAX} bytes"))),
            Ok(_) => self.parse(String::from_utf8_lossy(&line).trim_end_matches('\n')),
            Err(error) => Err(broken(&format!("the connection to the SQL server broke ({error})"))),
        })
    }
}

/// A cell for people: a string without its quotes and escapes, and any other value as JSON.
pub fn cell_text(json: &str) -> String {
    serde_json::from_str(json).unwrap_or_else(|_| json.to_owned())
}

fn broken(reason: &str) -> SqlFailure {
    SqlFailure { status: None, message: format!("The query has ended: {reason}.") }
}

fn error(error: &Value) -> Option<SqlFailure> {
    error["message"].as_str().map(|message| SqlFailure { status: Some(200), message: message.to_owned() })
}

fn row(element: &str) -> Option<Event> {
    let element: Object<'_> = serde_json::from_str(element).ok()?;
    let row: Object<'_> = serde_json::from_str(element.get("row")?.get()).ok()?;
    let cells: Vec<&RawValue> = serde_json::from_str(row.get("columns")?.get()).ok()?;
    let is_tombstone = row.get("tombstone").is_some_and(|flag| flag.get() == "true");
    Some(Event::Row { cells: cells.iter().map(|cell| cell.get().to_owned()).collect(), is_tombstone })
}

/// The names in a schema's text. Each is in backticks, and those between angle brackets belong to a struct.
fn column_names(schema: &str) -> Vec<String> {
    let (mut names, mut depth) = (Vec::<String>::new(), 0_usize);
    let mut parts = schema.split('`');
    while let (Some(before), Some(quoted)) = (parts.next(), parts.next()) {
        depth = (depth + before.matches('<').count()).saturating_sub(before.matches('>').count());
        if depth > 0 {
            continue;
        }
        // Two backticks in a row stand for one in the name.
        match names.last_mut().filter(|_| before.is_empty()) {
            Some(name) => name.extend(["`", quoted]),
            None => names.push(quoted.to_owned()),
        }
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events(answer: &'static str) -> Vec<Result<Event, String>> {
        Rows::new(answer.as_bytes()).map(|event| event.map_err(|failure| failure.message)).collect()
    }

    #[test]
    fn numbers_keep_their_digits_and_a_late_error_arrives() {
        let answer = r#"[{"header":{"schema":"`a``<` DECIMAL(30, 2) KEY, `S` STRUCT<`X` INT, `Y` ARRAY<INT>>, `N` BIGINT"}},

{"row":{"columns":[12345678901234567890123.10,{"X":1},null],"tombstone":true}},
{"errorMessage":{"message":"The topic is gone."}}]"#;
        let cells = ["12345678901234567890123.10", r#"{"X":1}"#, "null"].map(str::to_owned).into();
        let columns = Event::Columns(["a`<", "S", "N"].map(str::to_owned).into());
        let row = Event::Row { cells, is_tombstone: true };
        assert_eq!(events(answer), [Ok(columns), Ok(Event::Idle), Ok(row), Err("The topic is gone.".to_owned())]);
    }

    #[test]
    fn a_printed_record_stays_text_and_an_error_does_not() {
        assert_eq!(events("value: a\n{\"message\":\"No.\"}\n")[1], Err("No.".to_owned()));
        assert_eq!(events("value: a\n[{\"finalMessage\":\"\"}]\n")[1], Ok(Event::Text(r#"[{"finalMessage":""}]"#.to_owned())));
    }

    #[test]
    fn an_endless_row_is_refused() {
        let failure = broken(&format!("a row has more than {ANSWER_BYTES_MAX} bytes"));
        assert_eq!(Rows::new(std::io::repeat(b'x')).next(), Some(Err(failure)));
    }
}
