//! Fuzzes the first message and the handshake between brokers, with the same function as the test `hostile`.

#![no_main]

#[path = "../../tests/hostile/script.rs"]
mod script;
#[path = "../../tests/hostile/hello_target.rs"]
mod target;

libfuzzer_sys::fuzz_target!(|script: &[u8]| target::converse(script));
