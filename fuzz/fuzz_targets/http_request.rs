//! Runs the fuzz target [`sluice_fuzz::http_request`] with libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| sluice_fuzz::http_request::target(data));
