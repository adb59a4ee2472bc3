//! Generates the Rust code for Kafka's messages, API keys and error codes from their descriptions in `core/protocol/layouts/`.
//!
//! The generator reads the table of error codes, and one layout file per API, which lists the fields of its messages. These
//! files were extracted from Apache Kafka's released jars. The generator writes Rust code to `OUT_DIR`, and
//! `core/protocol/src/{messages,api_key,error_code}.rs` include it. The generated code is not checked in.
//!
//! The generator does not know how to encode single values. The generated code calls `core/protocol/src/{reader,writer}.rs` for
//! that.

#![allow(clippy::disallowed_methods, clippy::disallowed_macros, reason = "a build script reads files and prints to cargo")]

mod emit;
mod parse;

use std::path::Path;

fn main() {
    println!("cargo::rerun-if-changed=layouts");
    println!("cargo::rerun-if-changed=build");
    let layouts = parse::read_directory(Path::new("layouts"));
    let errors = std::fs::read_to_string("layouts/errors.tsv").expect("layouts/errors.tsv is part of the crate");
    let out = std::env::var("OUT_DIR").expect("cargo sets OUT_DIR");
    let write = |name: &str, text: String| {
        std::fs::write(Path::new(&out).join(name), text).expect("OUT_DIR is writable");
    };
    write("messages.rs", emit::messages(&layouts));
    write("api_key.rs", emit::api_keys(&layouts.apis));
    write("error_code.rs", emit::error_codes(&errors));
}
