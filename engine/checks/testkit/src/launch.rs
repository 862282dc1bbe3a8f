//! The settings with which `sluice-launcher` starts the binary of the running test.

use std::path::Path;

use sluice_launcher::cluster::ClusterLaunch;
use sluice_launcher::{FrontLaunch, FrontProcess, LaunchError, ServerLaunch};

use crate::command::sluice_binary;
use crate::{TIMEOUT, fixed_address};

/// A node with only these flags, on a free port. Its data is `name` in `dir`, and its log
/// `name.log`.
pub fn server_launch(dir: &Path, name: &str, flags: &[&str]) -> ServerLaunch {
    ServerLaunch {
        binary: sluice_binary(),
        data: dir.join(name),
        log: dir.join(format!("{name}.log")),
        listen: fixed_address(),
        flags: to_strings(flags),
        variables: Vec::new(),
    }
}

/// A cluster in `dir`, whose nodes have only these flags.
pub fn cluster_launch(dir: &Path, nodes: usize, flags: &[&str]) -> ClusterLaunch {
    ClusterLaunch {
        binary: sluice_binary(),
        dir: dir.to_owned(),
        nodes,
        flags: to_strings(flags),
        variables: Vec::new(),
        step_timeout: TIMEOUT,
    }
}

/// Starts a front node for the cluster at `server`. Its log is `front.log` in `dir`.
///
/// # Errors
/// If it does not become ready.
pub async fn start_front(
    dir: &Path,
    server: &str,
    flags: &[&str],
) -> Result<FrontProcess, LaunchError> {
    let launch = FrontLaunch {
        binary: sluice_binary(),
        server: server.to_owned(),
        log: dir.join("front.log"),
        flags: to_strings(flags),
    };
    FrontProcess::start(&launch, TIMEOUT).await
}

fn to_strings(flags: &[&str]) -> Vec<String> {
    flags.iter().map(|flag| (*flag).to_owned()).collect()
}
