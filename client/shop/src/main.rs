//! The binary `sluice-shop`.

fn main() {}
