//! [`ProcessingLog`]: ksqlDB's settings `ksql.logging.processing.*`.
//!
//! A server once ignored them all. So one that can't work gives a warning with the reason, and does not stop the server.

use super::Values;

pub const PREFIX: &str = "ksql.logging.processing.";
pub const CREATE_TOPIC: &str = "ksql.logging.processing.topic.auto.create";
pub const SECRET: &str = "ottla.processing.log.secret";
const STREAM: &str = "KSQL_PROCESSING_LOG";

pub struct ProcessingLog {
    /// The name of the stream, if there is one.
    pub stream: Option<String>,
    /// `SHOW STREAMS` has the stream even before its topic exists.
    pub is_always_listed: bool,
    pub creates_topic: bool,
    pub includes_rows: bool,
    /// `None` for that of the server's other topics.
    pub replicas: Option<i16>,
}

impl ProcessingLog {
    pub(super) fn read(values: &Values, warnings: &mut Vec<String>) -> ProcessingLog {
        let stream = Some(STREAM.to_owned());
        let mut log =
            ProcessingLog { stream, is_always_listed: false, creates_topic: true, includes_rows: false, replicas: None };
        for name in values.given.keys().filter(|name| name.starts_with(PREFIX)) {
            if let Err(why) = log.set(values, name) {
                warnings.push(format!("the SQL server ignores {name}: {why}"));
            }
        }
        log
    }

    /// The names come in their order, so `stream.auto.create` comes before `stream.name`.
    fn set(&mut self, values: &Values, name: &str) -> Result<(), String> {
        let (text, flag) = (values.text(name), || values.choice(name, &["false", "true"]).map(|word| word == "true"));
        let is_plain =
            (1..=100).contains(&text.len()) && text.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
        match &name[PREFIX.len()..] {
            "rows.include" => self.includes_rows = flag()?,
            "stream.auto.create" if flag()? => self.is_always_listed = true,
            "stream.auto.create" => self.stream = None,
            "stream.name" if is_plain => self.stream = self.stream.as_ref().map(|_| text.to_ascii_uppercase()),
            "stream.name" => return Err("the name must have 1 to 100 letters, digits or underscores".to_owned()),
            "topic.auto.create" => self.creates_topic = flag()?,
            "topic.name" => {
                return Err("the topic is internal, so that each user reads only the entries of their topics".to_owned());
            }
            "topic.partitions" if text == "1" => {}
            "topic.partitions" => return Err("one server writes the log, to one partition".to_owned()),
            "topic.replication.factor" => self.replicas = Some(values.number(name, -1..=i16::MAX)?),
            _ => return Err("the processing log has no such setting".to_owned()),
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(lines: &[(&str, &str)]) -> (ProcessingLog, Vec<String>) {
        let values = Values {
            defaults: &[],
            given: lines.iter().map(|(end, value)| (format!("{PREFIX}{end}"), (*value).to_owned())).collect(),
        };
        let mut warnings = Vec::new();
        (ProcessingLog::read(&values, &mut warnings), warnings)
    }

    #[test]
    fn each_setting_works_or_gives_the_reason() {
        let (log, warnings) = read(&[("stream.name", "errors"), ("topic.replication.factor", "2"), ("rows.include", "TRUE")]);
        assert_eq!((log.stream.as_deref(), log.replicas, log.includes_rows, warnings.len()), (Some("ERRORS"), Some(2), true, 0));
        let (log, _) = read(&[("stream.name", "errors"), ("stream.auto.create", "false"), ("topic.auto.create", "false")]);
        assert_eq!((log.stream, log.creates_topic), (None, false));
        for wrong in [("topic.name", "log"), ("topic.partitions", "4"), ("stream.name", "a b"), ("rows.include", "1"), ("x", "")]
        {
            let (log, warnings) = read(&[wrong]);
            assert!(log.stream.as_deref() == Some(STREAM) && warnings[0].contains(wrong.0), "{warnings:?}");
        }
    }
}
