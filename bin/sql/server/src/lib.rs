//! The SQL server: a Kafka client with ksqlDB's REST API.

#![forbid(unsafe_code)]
