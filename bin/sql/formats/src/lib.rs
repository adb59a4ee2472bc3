//! Reads and writes SQL rows as JSON, DELIMITED, KAFKA, Avro, Protobuf and JSON Schema.

#![forbid(unsafe_code)]
