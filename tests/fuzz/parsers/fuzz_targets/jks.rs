//! Gives the bytes of the fuzzer to [`ottla_fuzz_parsers::jks`].

#![no_main]

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| ottla_fuzz_parsers::jks(bytes));
