//! [`LineFormat`]: finds headers, key and value in a line, as Kafka's `LineMessageReader` does.
//!
//! ```text
//! name:value,name:value <headers.delimiter> key <key.separator> value
//! ```

use crate::cli::Failed;
use crate::java_regex::Separator;

/// The settings of the reader, and their defaults.
#[derive(Clone, Debug)]
pub struct LineFormat {
    has_key: bool,
    key_separator: String,
    has_headers: bool,
    headers_delimiter: String,
    headers_separator: String,
    /// Kafka reads only `headers.separator` as a regular expression.
    between_headers: Separator,
    headers_key_separator: String,
    ignores_errors: bool,
    /// This text stands for null.
    null: Option<String>,
}

/// Name and value of a header.
pub type Header<'a> = (&'a [u8], Option<&'a [u8]>);

/// The parts of a line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Parts<'a> {
    /// The key.
    pub key: Option<&'a [u8]>,
    /// The value.
    pub value: Option<&'a [u8]>,
    /// Names and values of the headers.
    pub headers: Vec<Header<'a>>,
}

impl Default for LineFormat {
    fn default() -> LineFormat {
        LineFormat {
            has_key: false,
            key_separator: "\t".to_owned(),
            has_headers: false,
            headers_delimiter: "\t".to_owned(),
            headers_separator: ",".to_owned(),
            between_headers: Separator::new(",").expect("a comma is valid"),
            headers_key_separator: ":".to_owned(),
            ignores_errors: false,
            null: None,
        }
    }
}

impl LineFormat {
    /// Reads `--reader-property`. Unknown names have no effect, as in Kafka's tool.
    pub fn new(properties: &[(String, String)]) -> Result<LineFormat, Failed> {
        let mut format = LineFormat::default();
        for (name, value) in properties {
            let flag = value.trim().eq_ignore_ascii_case("true");
            match name.as_str() {
                "parse.key" => format.has_key = flag,
                "key.separator" => format.key_separator.clone_from(value),
                "parse.headers" => format.has_headers = flag,
                "headers.delimiter" => format.headers_delimiter.clone_from(value),
                "headers.separator" => format.headers_separator.clone_from(value),
                "headers.key.separator" => format.headers_key_separator.clone_from(value),
                "ignore.error" => format.ignores_errors = flag,
                "null.marker" => format.null = Some(value.clone()),
                _ => {}
            }
        }
        format.check()?;
        format.between_headers =
            Separator::new(&format.headers_separator).map_err(|why| Failed(format!("headers.separator: {why}")))?;
        Ok(format)
    }

    /// Two equal separators could not be told apart.
    fn check(&self) -> Result<(), Failed> {
        let equal = |one: &str, other: &str| Err(Failed(format!("{one} and {other} may not be equal")));
        let headers = [
            ("headers.delimiter", &self.headers_delimiter),
            ("headers.separator", &self.headers_separator),
            ("headers.key.separator", &self.headers_key_separator),
        ];
        for (at, (name, text)) in headers.iter().enumerate() {
            if let Some((other, _)) = headers[at + 1..].iter().find(|(_, other)| other == text) {
                return equal(name, other);
            }
        }
        let separators = headers.into_iter().chain([("key.separator", &self.key_separator)]);
        match separators.into_iter().find(|(_, text)| self.null.as_ref() == Some(text)) {
            Some((name, _)) => equal("null.marker", name),
            None => Ok(()),
        }
    }

    /// Finds the parts. `number` is that of the line, from 1.
    pub fn parse<'a>(&self, line: &'a [u8], number: usize) -> Result<Parts<'a>, Failed> {
        let missing = |what: &str| {
            let line = String::from_utf8_lossy(line);
            Err(Failed(format!("org.apache.kafka.common.KafkaException: No {what} found on line number {number}: '{line}'")))
        };
        let take = |rest: &mut &'a [u8], separator: &str, what: &str| match split(rest, separator) {
            Some((part, after)) => {
                *rest = after;
                Ok(Some(part))
            }
            None if self.ignores_errors => Ok(None),
            None => missing(what),
        };
        let mut rest = line;
        let headers = if self.has_headers { take(&mut rest, &self.headers_delimiter, "headers delimiter")? } else { None };
        let key = if self.has_key { take(&mut rest, &self.key_separator, "key separator")? } else { None };
        let headers = headers.filter(|headers| !self.is_null(headers)).map(|headers| self.headers(headers, number));
        Ok(Parts {
            key: key.filter(|key| !self.is_null(key)),
            value: Some(rest).filter(|value| !self.is_null(value)),
            headers: headers.transpose()?.unwrap_or_default(),
        })
    }

    fn headers<'a>(&self, text: &'a [u8], number: usize) -> Result<Vec<Header<'a>>, Failed> {
        let mut headers = Vec::new();
        let pairs = self
            .between_headers
            .split(text)
            .map_err(|why| Failed(format!("headers.separator on line number {number}: {why}")))?;
        for pair in pairs {
            let header = match split(pair, &self.headers_key_separator) {
                Some((name, value)) => (name, Some(value).filter(|value| !self.is_null(value))),
                None if self.ignores_errors => (pair, None),
                None => {
                    let pair = String::from_utf8_lossy(pair);
                    return Err(Failed(format!(
                        "org.apache.kafka.common.KafkaException: No header key separator found in pair '{pair}' on line number {number}"
                    )));
                }
            };
            headers.push(header);
        }
        Ok(headers)
    }

    fn is_null(&self, part: &[u8]) -> bool {
        self.null.as_ref().is_some_and(|null| null.as_bytes() == part)
    }
}

/// The texts before and after the first separator.
fn split<'a>(text: &'a [u8], separator: &str) -> Option<(&'a [u8], &'a [u8])> {
    let at = (0..=text.len()).find(|at| text[*at..].starts_with(separator.as_bytes()))?;
    Some((&text[..at], &text[at + separator.len()..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The parts as text, or the end of the error.
    fn check(properties: &[&str], line: &str, expected: &str) {
        let pair = |text: &&str| text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        let properties: Vec<_> = properties.iter().filter_map(pair).collect();
        let text = |part: Option<&[u8]>| part.map_or("null".to_owned(), |part| String::from_utf8_lossy(part).into_owned());
        let parsed = LineFormat::new(&properties).and_then(|format| {
            let parts = format.parse(line.as_bytes(), 4)?;
            let headers: Vec<String> =
                parts.headers.iter().map(|(name, value)| format!("{}={}", text(Some(name)), text(*value))).collect();
            Ok(format!("{} | {} | {}", headers.join(" "), text(parts.key), text(parts.value)))
        });
        assert_eq!(parsed.unwrap_or_else(|Failed(sentence)| sentence), expected, "{properties:?} {line}");
    }

    const KEY: &str = "parse.key=true";
    const HEADERS: &str = "parse.headers=true";

    #[test]
    fn lines_have_headers_key_and_value() {
        check(&[], "k\tv", " | null | k\tv");
        check(&[KEY], "k\tv\tw", " | k | v\tw");
        check(&[KEY, "key.separator=:"], "k:", " | k | ");
        check(&[HEADERS], "a:1,a:2,b:\tv", "a=1 a=2 b= | null | v");
        check(&[KEY, HEADERS], "a:1\tk\tv", "a=1 | k | v");
        check(&[KEY, HEADERS, "null.marker=N"], "a:N\tN\tN", "a=null | null | null");
        check(&[KEY, HEADERS, "null.marker=N"], "N\tk\tv", " | k | v");
        check(
            &[KEY, HEADERS, "key.separator=:", "headers.delimiter=|", "headers.separator=;", "headers.key.separator=="],
            "h1=a;h1=b|k4:v4",
            "h1=a h1=b | k4 | v4",
        );
    }

    #[test]
    fn a_missing_separator_is_an_error_unless_errors_are_ignored() {
        const NO: &str = "org.apache.kafka.common.KafkaException: No ";
        check(&[KEY], "no separator", &format!("{NO}key separator found on line number 4: 'no separator'"));
        check(&[HEADERS], "v", &format!("{NO}headers delimiter found on line number 4: 'v'"));
        check(&[HEADERS], "a\tv", &format!("{NO}header key separator found in pair 'a' on line number 4"));
        check(&[KEY, "ignore.error=true"], "v", " | null | v");
        check(&[HEADERS, "ignore.error=true"], "a\tv", "a=null | null | v");
    }

    #[test]
    fn separators_differ() {
        check(&["headers.separator=:"], "", "headers.separator and headers.key.separator may not be equal");
        check(&["null.marker=\t"], "", "null.marker and headers.delimiter may not be equal");
        check(&["null.marker=;", "key.separator=;"], "", "null.marker and key.separator may not be equal");
    }

    #[test]
    fn the_separator_of_headers_is_a_regular_expression() {
        for separator in [r"headers.separator=\|", "headers.separator=[|;] *", "headers.separator=|"] {
            check(&[HEADERS, separator], "a:1|b:2|\tv", "a=1 b=2 | null | v");
        }
        assert!(Separator::new("||").is_err_and(|why| why.contains("can be empty")));
    }
}
