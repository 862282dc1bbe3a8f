//! Runs the fuzz target [`sluice_fuzz::resp`] with libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| sluice_fuzz::resp::target(data));
