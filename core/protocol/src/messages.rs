//! Kafka's requests and responses, in one module per API. One enum can hold any request, and another any response.
//! `core/protocol/build/emit.rs` generates this code.
//!
//! The module `produce`, for example, has `ProduceRequest` and `ProduceResponse`. Their nested structs are in
//! `produce::request` and `produce::response`, each named after the field that holds it. A field that the message's version
//! lacks has its value from `Default`. Fields and structs have Kafka's names.

#![allow(clippy::all, clippy::wildcard_enum_match_arm, reason = "generated: judged by its tests")]

include!(concat!(env!("OUT_DIR"), "/messages.rs"));
