//! `kafka-delete-records`: deletes the records before the offsets that a JSON file lists.

use super::bootstrap::Bootstrap;
use super::exception::Exception;
use super::{KafkaTool, partition_file};
use crate::cli::{Failed, print};
use crate::client::internal::{self, Change};
use clap::Parser;
use serde_json::Value;
use std::path::PathBuf;
use std::process::ExitCode;

const EXAMPLES: &str = r#"The file has the first offset to keep of each partition; -1 deletes all committed records.

Example:
  echo '{"partitions":[{"topic":"orders","partition":0,"offset":1}]}' > offsets.json && ottla kafka-delete-records --offset-json-file offsets.json --bootstrap-server 127.0.0.1:9092"#;

/// Delete the oldest records of partitions.
#[derive(Debug, Parser)]
#[command(after_help = EXAMPLES)]
pub struct DeleteRecords {
    /// File with the partitions and offsets.
    #[arg(long, value_name = "FILE")]
    offset_json_file: PathBuf,
    #[command(flatten)]
    bootstrap: Bootstrap,
}

impl KafkaTool for DeleteRecords {
    fn run(self) -> Result<ExitCode, Failed> {
        let offset = |entry: &Value| entry["offset"].as_i64().ok_or("a number \"offset\"");
        let wanted = partition_file::read(&self.offset_json_file, offset)?;
        for (at, _) in &wanted {
            internal::check_topic(&at.topic, Change::Delete)
                .map_err(|why| Failed(Exception::internal(&why, "topic delete-records").sentence))?;
        }
        let mut client = self.bootstrap.client()?;
        print("Executing records delete operation\n")?;
        let mut lines = "Records delete operation completed:\n".to_owned();
        for (at, offset) in wanted {
            let outcome = match client.delete_records(&at.topic, at.partition, offset) {
                Ok(start) => format!("low_watermark: {start}"),
                Err(failure) => format!("error: {}", Exception::from(failure)),
            };
            lines.push_str(&format!("partition: {}-{}\t{outcome}\n", at.topic, at.partition));
        }
        print(&lines)?;
        Ok(ExitCode::SUCCESS)
    }
}
