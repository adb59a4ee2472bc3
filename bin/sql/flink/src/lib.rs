//! Translates SQL queries for Apache Flink, and submits them to its gateway.

#![forbid(unsafe_code)]
