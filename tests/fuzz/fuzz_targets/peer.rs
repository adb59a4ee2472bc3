//! Fuzzes the messages that a broker gets from another broker. The ordinary tests in `tests/tests/hostile` run the same code
//! without a fuzzer.

#![no_main]

#[path = "../../src/bare.rs"]
#[allow(dead_code, reason = "other tests use the rest")]
mod bare;
#[path = "../../tests/hostile/script.rs"]
mod script;
#[path = "../../tests/hostile/peer_target.rs"]
mod target;

libfuzzer_sys::fuzz_target!(|script: &[u8]| target::converse(script));
