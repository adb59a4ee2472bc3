//! Fuzzes the handshake that opens a connection between two brokers, including its first message. The ordinary tests in
//! `tests/tests/hostile` run the same code without a fuzzer.

#![no_main]

#[path = "../../tests/hostile/script.rs"]
mod script;
#[path = "../../tests/hostile/hello_target.rs"]
mod target;

libfuzzer_sys::fuzz_target!(|script: &[u8]| target::converse(script));
