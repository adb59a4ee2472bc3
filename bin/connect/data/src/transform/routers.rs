//! Kafka's `RegexRouter` and `TimestampRouter`, which change a record's topic.

use crate::cache::Cache;
use crate::limits::ROUTED_BYTES_MAX;
use crate::{DataError, JavaRegex, Record, Settings, Text};
use jiff::civil::DateTime;
use jiff::tz::Offset;
use jiff::{Timestamp, ToSpan};
use ottla_regex::Finder;
use std::sync::Arc;

#[derive(Clone)]
pub struct RegexRouter {
    /// For the whole name, and for the first match, which can be shorter.
    patterns: Arc<(JavaRegex, Finder)>,
    replacement: String,
    routes: Cache<Text>,
}

impl RegexRouter {
    pub fn read(settings: &mut Settings) -> Option<RegexRouter> {
        let regex = settings.required("regex", "a regular expression for the whole name of a topic");
        let replacement = settings.required("replacement", "the new name, in which $1 is the first group");
        if regex.is_empty() { None } else { RegexRouter::new(settings, &regex, replacement) }
    }

    pub fn new(settings: &mut Settings, regex: &str, replacement: String) -> Option<RegexRouter> {
        let patterns = JavaRegex::new(regex).and_then(|whole| Ok((whole, Finder::new(&format!(r"\A(?:{regex})"))?)));
        let patterns =
            patterns.map_err(|error| settings.problem("regex", format!("Correct this regular expression: {error}."))).ok()?;
        let groups = patterns.1.group_count();
        let unescaped = replacement.replace(r"\\", "").replace(r"\$", "");
        if let Some(number) = (groups + 1..10).find(|number| unescaped.contains(&format!("${number}"))) {
            settings.problem("replacement", format!("Correct this replacement: the pattern has no group for ${number}."));
        } else if let Err(error) = patterns.1.replace_all("", &replacement, ROUTED_BYTES_MAX) {
            settings.problem("replacement", format!("Correct this replacement: {error}."));
        }
        Some(RegexRouter { patterns: Arc::new(patterns), replacement, routes: Cache::default() })
    }

    pub fn route(&mut self, topic: &str) -> Result<Text, DataError> {
        if let Some(known) = self.routes.get(topic.as_bytes()) {
            return Ok(known.clone());
        }
        let (whole, first) = &*self.patterns;
        let routed = if whole.matches(topic).map_err(DataError)? {
            Text::new(first.replace_all(topic, &self.replacement, ROUTED_BYTES_MAX).map_err(DataError)?)
        } else {
            Text::new(topic)
        };
        self.routes.insert(topic.as_bytes(), routed.clone(), topic.len() + routed.len());
        Ok(routed)
    }
}

#[derive(Clone)]
pub struct TimestampRouter {
    topic_format: String,
    pieces: Vec<Piece>,
}

/// A part of a pattern of Java's `SimpleDateFormat`.
#[derive(Clone)]
enum Piece {
    Literal(char),
    /// A letter, and how often it stands in a row.
    Field(char, usize),
}

impl TimestampRouter {
    pub fn read(settings: &mut Settings) -> TimestampRouter {
        let pieces = pieces(&settings.text("timestamp.format", "yyyyMMdd"));
        if pieces.is_none() {
            let remedy = "Use only the letters y Y M w D d E u a H k K h m s S, and put other text between single quotes.";
            settings.problem("timestamp.format", remedy);
        }
        TimestampRouter {
            topic_format: settings.text("topic.format", "${topic}-${timestamp}"),
            pieces: pieces.unwrap_or_default(),
        }
    }

    pub fn route(&self, record: &Record) -> Result<Text, DataError> {
        let ms =
            record.timestamp.ok_or_else(|| DataError::new("the record has no timestamp; use the TimestampRouter in a sink"))?;
        let time = self.format(ms).ok_or_else(|| DataError::new("the record's timestamp is not in the years 1970 to 9999"))?;
        let mut routed = self.topic_format.clone();
        for (name, text) in [("${topic}", record.topic.as_str()), ("${timestamp}", &time)] {
            let count = routed.matches(name).count();
            if routed.len() - count * name.len() + count * text.len() > ROUTED_BYTES_MAX {
                return Err(DataError(format!("the result has more than {ROUTED_BYTES_MAX} bytes")));
            }
            routed = routed.replace(name, text);
        }
        Ok(Text::new(routed))
    }

    fn format(&self, ms: i64) -> Option<String> {
        let time = Offset::UTC.to_datetime(Timestamp::from_millisecond(ms).ok().filter(|_| ms >= 0)?);
        let text = |piece: &Piece| match *piece {
            Piece::Literal(letter) => Some(letter.to_string()),
            Piece::Field(letter, count) => field(time, letter, count),
        };
        self.pieces.iter().map(text).collect()
    }
}

fn pieces(pattern: &str) -> Option<Vec<Piece>> {
    let (mut rest, mut pieces, mut is_quoted) = (pattern.chars().peekable(), Vec::new(), false);
    while let Some(letter) = rest.next() {
        if letter == '\'' && rest.next_if_eq(&'\'').is_none() {
            is_quoted = !is_quoted;
        } else if is_quoted || !letter.is_ascii_alphabetic() {
            pieces.push(Piece::Literal(letter));
        } else {
            let count = 1 + std::iter::from_fn(|| rest.next_if_eq(&letter)).take(ROUTED_BYTES_MAX).count();
            field(DateTime::default(), letter, count)?;
            pieces.push(Piece::Field(letter, count));
        }
    }
    (!is_quoted).then_some(pieces)
}

/// Names and weeks are those of the United States: a week belongs to the year of its Saturday.
fn field(time: DateTime, letter: char, count: usize) -> Option<String> {
    let saturday = || time.date().checked_add((6 - time.weekday().to_sunday_zero_offset()).days()).ok();
    let name = |short, long| jiff::fmt::strtime::format(if count < 4 { short } else { long }, time).ok();
    let year = |year: i16| if count == 2 { year % 100 } else { year };
    let hour = i16::from(time.hour());
    let number = match letter {
        'M' if count >= 3 => return name("%b", "%B"),
        'E' => return name("%a", "%A"),
        'a' => return name("%p", "%p"),
        'y' => year(time.year()),
        'Y' => year(saturday()?.year()),
        'M' => time.month().into(),
        'w' => (saturday()?.day_of_year() + 6) / 7,
        'D' => time.day_of_year(),
        'd' => time.day().into(),
        'u' => time.weekday().to_monday_one_offset().into(),
        'H' => hour,
        'k' => (hour + 23) % 24 + 1,
        'K' => hour % 12,
        'h' => (hour + 11) % 12 + 1,
        'm' => time.minute().into(),
        's' => time.second().into(),
        'S' => time.millisecond(),
        _ => return None,
    };
    Some(format!("{number:0count$}"))
}
