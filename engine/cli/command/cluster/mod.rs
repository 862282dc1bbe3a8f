//! The commands that set up, run and check nodes and clusters.
//!
//! - `serve`, `front`, `check_config`, `digest`, `limits`, `account`, `certificates`: the commands
//!   of these names
//! - `bootstrap`: `sluice init` and `join`
//! - `backup`: `sluice backup`, `restore` and `recover`
//! - `node`: `sluice node`, with `promotion` for `promote` and `replace`
//! - `rollout`, `chart_secrets`: its commands for the Helm chart, which use `kubernetes`
//! - `peer_client`: how these commands reach a cluster on its peer ports
//! - `status`: `sluice status`, with `diagnosis` for what counts as a problem, `survey` for
//!   several nodes, and `drop_status` for `--drop`
//! - `health_reports`: how doors, connectors and backups report to the leader

pub(super) mod account;
pub(super) mod backup;
pub(super) mod bootstrap;
pub(super) mod certificates;
mod chart_secrets;
pub(super) mod check_config;
mod diagnosis;
pub(super) mod digest;
mod drop_status;
pub(super) mod front;
pub(super) mod health_reports;
mod kubernetes;
pub(super) mod limits;
pub(super) mod node;
mod peer_client;
mod promotion;
mod rollout;
pub(super) mod serve;
pub(super) mod status;
mod survey;
