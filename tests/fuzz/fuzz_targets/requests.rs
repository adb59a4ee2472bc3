//! Fuzzes the decoding of requests and the validation of their batches. The ordinary tests in `tests/tests/hostile` run the same
//! code without a fuzzer.

#![no_main]

#[path = "../../tests/hostile/target.rs"]
mod target;

libfuzzer_sys::fuzz_target!(|frame: &[u8]| {
    let _ = target::decode(frame);
});
