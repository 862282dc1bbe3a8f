//! Buyers and bots.

/// The flags of `sluice-shop crowd`.
#[derive(Debug, clap::Args)]
pub struct CrowdArgs {}

/// Runs the crowd.
pub async fn run(_: CrowdArgs) -> Result<std::process::ExitCode, crate::settings::ShopError> {
    Err("the crowd is not written yet".into())
}
