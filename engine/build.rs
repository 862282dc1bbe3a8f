//! Gives an unoptimised `sluice` a fixed address on Linux. The tests start it many thousand times,
//! and relocating it would take a third of each start. An optimised one keeps its random address.

use std::env::var;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is_unoptimised = var("PROFILE").is_ok_and(|profile| profile == "debug");
    let is_gnu_linux = var("TARGET").is_ok_and(|target| target.ends_with("linux-gnu"));
    // Only the system's `cc` is known to let this flag overrule that of rustc.
    if is_unoptimised && is_gnu_linux && var("RUSTC_LINKER").is_err() {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
