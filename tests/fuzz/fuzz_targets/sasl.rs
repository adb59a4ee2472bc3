//! Fuzzes the SASL logins of a connection. The ordinary tests in `tests/tests/hostile` run the same code without a fuzzer.

#![no_main]

#[path = "../../tests/hostile/script.rs"]
mod script;
#[path = "../../tests/hostile/sasl_target.rs"]
mod target;

libfuzzer_sys::fuzz_target!(|script: &[u8]| target::converse(script));
