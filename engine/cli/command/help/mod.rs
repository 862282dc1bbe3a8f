//! The command line about itself: its `overview`, `completions`, `manual` and errors of `usage`.

#[cfg(feature = "full")]
pub(super) mod completions;
#[cfg(feature = "full")]
pub(super) mod manual;
pub(super) mod overview;
pub(super) mod usage;
