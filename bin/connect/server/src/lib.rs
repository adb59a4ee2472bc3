//! The Connect worker: a Kafka client with Kafka Connect's REST API.

#![forbid(unsafe_code)]
