//! The ignored tests of these modules run only in `.ci/run thorough`.

mod bit_rot;
pub mod failing_disk;
mod power_loss;
mod slow_disk;
mod two_builds;
mod wrong_clocks;
