//! [`Formatter`]: the output of both console consumers, and the options that choose it.

use super::columns::Columns;
use super::offsets_topic::OffsetsTopic;
use crate::cli::Failed;
use crate::client::Found;
use crate::kafka::client_settings::{ClientSettings, pairs};
use std::path::PathBuf;

/// The options for the output.
#[derive(Debug, clap::Args)]
pub struct FormatterOptions {
    /// A setting of the output, such as print.key=true, print.headers=true, print.partition=true, print.offset=true, print.timestamp=true,
    /// key.separator=, or value.deserializer=org.apache.kafka.common.serialization.LongDeserializer. Repeat the option for more.
    #[arg(long, value_name = "NAME=VALUE")]
    formatter_property: Vec<String>,
    /// The old name of --formatter-property.
    #[arg(long, value_name = "NAME=VALUE")]
    property: Vec<String>,
    /// File with settings of the output.
    #[arg(long, value_name = "FILE")]
    formatter_config: Option<PathBuf>,
    /// Class of the output: DefaultMessageFormatter, NoOpMessageFormatter, or for the topic __consumer_offsets OffsetsMessageFormatter and
    /// GroupMetadataMessageFormatter.
    #[arg(long, value_name = "CLASS")]
    formatter: Option<String>,
    /// Class that reads the keys, such as org.apache.kafka.common.serialization.LongDeserializer.
    #[arg(long, value_name = "CLASS")]
    key_deserializer: Option<String>,
    /// Class that reads the values.
    #[arg(long, value_name = "CLASS")]
    value_deserializer: Option<String>,
}

/// The output of a record.
pub enum Formatter {
    Columns(Columns),
    OffsetsTopic(OffsetsTopic),
    None,
}

impl FormatterOptions {
    /// Whether the deprecated option is used, its name and its new name.
    pub fn old_option(&self) -> (bool, &'static str, &'static str) {
        (!self.property.is_empty(), "--property", "--formatter-property")
    }

    /// The formatter that the options name.
    pub fn formatter(&self) -> Result<Formatter, Failed> {
        let class = self.formatter.as_deref().unwrap_or("DefaultMessageFormatter");
        let name = class.rsplit(['.', '$']).next().unwrap_or(class);
        match name {
            "DefaultMessageFormatter" | "LoggingMessageFormatter" => {
                let mut properties = ClientSettings::read(self.formatter_config.as_deref())?.into_pairs();
                properties.extend(pairs(&self.property)?);
                properties.extend(pairs(&self.formatter_property)?);
                let deserializers =
                    [("key.deserializer", &self.key_deserializer), ("value.deserializer", &self.value_deserializer)];
                properties.extend(
                    deserializers.into_iter().filter_map(|(name, class)| Some((name.to_owned(), class.as_ref()?.clone()))),
                );
                Ok(Formatter::Columns(Columns::new(&properties)?))
            }
            "OffsetsMessageFormatter" => Ok(Formatter::OffsetsTopic(OffsetsTopic::Offsets)),
            "GroupMetadataMessageFormatter" => Ok(Formatter::OffsetsTopic(OffsetsTopic::Groups)),
            "NoOpMessageFormatter" => Ok(Formatter::None),
            _ if class.starts_with("io.confluent.") => Err(Failed(format!(
                "there is no formatter {class}; `ottla consume TOPIC --decode` prints Avro, Protobuf and JSON Schema as JSON"
            ))),
            _ => Err(Failed(format!("there is no formatter {class}; --help lists those that Ottla has"))),
        }
    }
}

impl Formatter {
    /// Appends a record. Only share groups count deliveries.
    pub fn write(&self, found: &Found<'_>, delivery_count: Option<i16>, output: &mut Vec<u8>) -> Result<(), Failed> {
        match self {
            Formatter::Columns(columns) => columns.write(found, delivery_count, output),
            Formatter::OffsetsTopic(offsets) => offsets.write(found, output),
            Formatter::None => Ok(()),
        }
    }
}
