//! The command line about itself: `sluice completions`, `sluice man`, and errors of usage.

pub(super) mod completions;
pub(super) mod manual;
pub(super) mod usage;
