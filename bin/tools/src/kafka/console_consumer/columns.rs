//! [`Columns`]: formats records as Kafka's `DefaultMessageFormatter` does.

use super::deserializer::Deserializer;
use crate::cli::Failed;
use crate::client::Found;

/// The settings of the formatter, and their defaults.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Columns {
    timestamp: bool,
    partition: bool,
    offset: bool,
    delivery: bool,
    epoch: bool,
    headers: bool,
    key: bool,
    value: bool,
    separator: String,
    line_end: String,
    headers_separator: String,
    null: String,
    key_deserializer: Deserializer,
    value_deserializer: Deserializer,
    headers_deserializer: Deserializer,
}

impl Default for Columns {
    fn default() -> Columns {
        Columns {
            timestamp: false,
            partition: false,
            offset: false,
            delivery: false,
            epoch: false,
            headers: false,
            key: false,
            value: true,
            separator: "\t".to_owned(),
            line_end: "\n".to_owned(),
            headers_separator: ",".to_owned(),
            null: "null".to_owned(),
            key_deserializer: Deserializer::Text,
            value_deserializer: Deserializer::Text,
            headers_deserializer: Deserializer::Text,
        }
    }
}

impl Columns {
    /// Reads `--formatter-property`. Unknown names have no effect, as in Kafka's tool, and cause a warning.
    pub fn new(properties: &[(String, String)]) -> Result<Columns, Failed> {
        let mut columns = Columns::default();
        for (name, value) in properties {
            let flag = value.trim().eq_ignore_ascii_case("true");
            match name.as_str() {
                "print.timestamp" => columns.timestamp = flag,
                "print.partition" => columns.partition = flag,
                "print.offset" => columns.offset = flag,
                "print.delivery" => columns.delivery = flag,
                "print.epoch" => columns.epoch = flag,
                "print.headers" => columns.headers = flag,
                "print.key" => columns.key = flag,
                "print.value" => columns.value = flag,
                "key.separator" => columns.separator.clone_from(value),
                "line.separator" => columns.line_end.clone_from(value),
                "headers.separator" => columns.headers_separator.clone_from(value),
                "null.literal" => columns.null.clone_from(value),
                "key.deserializer" => columns.key_deserializer = Deserializer::of_class(value)?,
                "value.deserializer" => columns.value_deserializer = Deserializer::of_class(value)?,
                "headers.deserializer" => columns.headers_deserializer = Deserializer::of_class(value)?,
                _ => eprintln!("WARN This formatter property has no effect in this tool: {name}"),
            }
        }
        Ok(columns)
    }

    /// Appends a line.
    pub fn write(&self, found: &Found<'_>, delivery_count: Option<i16>, output: &mut Vec<u8>) -> Result<(), Failed> {
        let start = output.len();
        let column = |output: &mut Vec<u8>, text: &str| {
            output.extend_from_slice(text.as_bytes());
            output.extend_from_slice(self.separator.as_bytes());
        };
        if self.timestamp {
            let kind = if found.is_log_append_time { "LogAppendTime" } else { "CreateTime" };
            column(output, &format!("{kind}:{}", found.timestamp));
        }
        if self.partition {
            column(output, &format!("Partition:{}", found.at.partition));
        }
        if self.offset {
            column(output, &format!("Offset:{}", found.offset));
        }
        if self.delivery {
            column(
                output,
                &delivery_count.map_or_else(|| "Delivery:NOT_PRESENT".to_owned(), |count| format!("Delivery:{count}")),
            );
        }
        // Kafka's consumer does not pass the epoch on.
        if self.epoch {
            column(output, "Epoch:NOT_PRESENT");
        }
        if self.headers {
            self.headers(found, output)?;
            column(output, "");
        }
        if self.key {
            self.part(found.record.key, self.key_deserializer, output)?;
            column(output, "");
        }
        if self.value {
            self.part(found.record.value, self.value_deserializer, output)?;
        } else if output.len() > start {
            output.truncate(output.len() - self.separator.len());
        } else {
            return Ok(());
        }
        output.extend_from_slice(self.line_end.as_bytes());
        Ok(())
    }

    fn headers(&self, found: &Found<'_>, output: &mut Vec<u8>) -> Result<(), Failed> {
        if found.record.headers.left() == 0 {
            output.extend_from_slice(b"NO_HEADERS");
        }
        for (number, (name, value)) in found.record.headers.clone().enumerate() {
            if number > 0 {
                output.extend_from_slice(self.headers_separator.as_bytes());
            }
            output.extend_from_slice(name);
            output.push(b':');
            self.part(value, self.headers_deserializer, output)?;
        }
        Ok(())
    }

    fn part(&self, bytes: Option<&[u8]>, deserializer: Deserializer, output: &mut Vec<u8>) -> Result<(), Failed> {
        match bytes {
            Some(bytes) => deserializer.write(bytes, output),
            None => {
                output.extend_from_slice(self.null.as_bytes());
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::client::TopicPartition;
    use ottla_core::record::{BatchBuilder, BatchHeader, Draft, Records};

    fn check(properties: &[&str], draft: &Draft<'_>, expected: &str) {
        let mut batch = BatchBuilder::new();
        batch.add(draft);
        let bytes = batch.build();
        let record = Records::new(&bytes[BatchHeader::SIZE..], 1).next().expect("one").expect("well formed");
        let at = TopicPartition::new(&"t".into(), 2);
        let found = Found { at: &at, offset: 7, timestamp: draft.timestamp, is_log_append_time: false, record };
        let pair = |text: &&str| text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        let properties: Vec<_> = properties.iter().filter_map(pair).collect();
        let mut output = Vec::new();
        Columns::new(&properties).expect("valid").write(&found, None, &mut output).expect("printable");
        assert_eq!(String::from_utf8(output).expect("text"), expected, "{properties:?}");
    }

    #[test]
    fn columns_come_in_kafkas_order() {
        let headers: [(&[u8], Option<&[u8]>); 2] = [(b"h1", Some(b"a")), (b"h1", None)];
        let record = Draft { timestamp: 5, key: Some(b"k"), value: Some(b"v"), headers: &headers };
        check(&[], &record, "v\n");
        check(&["print.key=true"], &record, "k\tv\n");
        check(&["print.key=true", "print.value=false"], &record, "k\n");
        check(&["print.value=false"], &record, "");
        check(
            &[
                "print.key=true",
                "print.headers=true",
                "print.partition=true",
                "print.offset=true",
                "print.timestamp=true",
                "print.epoch=true",
                "print.delivery=true",
                "key.separator= | ",
            ],
            &record,
            "CreateTime:5 | Partition:2 | Offset:7 | Delivery:NOT_PRESENT | Epoch:NOT_PRESENT | h1:a,h1:null | k | v\n",
        );
        let empty = Draft::default();
        check(&["print.key=true", "print.headers=true", "null.literal=NIL", "line.separator=;"], &empty, "NO_HEADERS\tNIL\tNIL;");
    }
}
