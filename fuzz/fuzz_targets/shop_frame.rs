//! Runs the fuzz target [`sluice_fuzz::shop_frame`] with libFuzzer.

#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| sluice_fuzz::shop_frame::target(data));
