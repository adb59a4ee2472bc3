//! Kafka's two file connectors. They have no standard input or output, which belong to the worker.

mod sink;
mod source;

use crate::{Build, Class};

/// Writes each line of a file to a topic, once.
pub const FILE_SOURCE: Class =
    Class { name: "org.apache.kafka.connect.file.FileStreamSourceConnector", build: Build::Source(source::build) };
/// Appends each value to a file as a line, at least once.
pub const FILE_SINK: Class =
    Class { name: "org.apache.kafka.connect.file.FileStreamSinkConnector", build: Build::Sink(sink::build) };

const FILE: &str = "file";
