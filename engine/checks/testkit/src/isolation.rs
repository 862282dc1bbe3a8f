//! Runs a test in new Linux namespaces, for tests that change the network or the mounts. The test
//! is executed again in a separate process.
//!
//! The test has root rights in its namespaces, even if the user who started it has not. The kernel
//! removes the namespaces with their last process, and all processes end with the test. If the test
//! is killed, it leaves only one folder in the temporary directory, named after the test.
//! Deliberately not here: what the tests create in their namespaces.

use std::any::type_name;
use std::env;
use std::process::{Command, Output};

use crate::harness::run;

/// This variable is set in the process that runs the test in its namespaces.
const ISOLATED: &str = "SLUICE_TEST_ISOLATED";

/// The resource that is isolated. `unshare` has a flag for each.
#[derive(Clone, Copy)]
pub enum IsolatedResource {
    /// Links, addresses and routes.
    Network,
    /// Mounted file systems.
    Mounts,
}

impl IsolatedResource {
    fn flags(self) -> &'static str {
        match self {
            Self::Network => "-rn",
            Self::Mounts => "-rm",
        }
    }
}

/// Runs `body` in new namespaces. `test` is the calling test function; its name is needed to run
/// it again.
pub fn run_isolated<T: Fn()>(resource: IsolatedResource, _test: T, body: impl Future<Output = ()>) {
    if env::var_os(ISOLATED).is_some() {
        return run(body);
    }
    let allowed = Command::new("unshare").args([resource.flags(), "true"]).status();
    assert!(
        allowed.is_ok_and(|status| status.success()),
        "this test creates namespaces: install `apt-get install util-linux`, and run it as root, or allow it with \
         `sysctl kernel.unprivileged_userns_clone=1 kernel.apparmor_restrict_unprivileged_userns=0`"
    );
    // The name of the test is the name of the function's type without the leading crate name.
    let (_, name) = type_name::<T>().split_once("::").unwrap();
    let (_, function) = name.rsplit_once("::").unwrap_or(("", name));
    let files = tempfile::Builder::new().prefix(&format!("sluice-{function}-")).tempdir().unwrap();
    let mut command = Command::new("unshare");
    // The kernel kills the process when the thread that waits for it ends.
    command
        .args([resource.flags(), "setpriv", "--pdeathsig", "KILL"])
        .arg(env::current_exe().unwrap());
    command.args(["--exact", name, "--include-ignored", "--nocapture", "--test-threads", "1"]);
    let Output { status, stdout, stderr } =
        command.env(ISOLATED, "1").env("TMPDIR", files.path()).output().unwrap();
    let (stdout, stderr) = (String::from_utf8_lossy(&stdout), String::from_utf8_lossy(&stderr));
    print!("{stdout}{stderr}");
    // The test binary also exits with success if it finds no test of this name.
    assert!(status.success() && stdout.contains("1 passed"), "{name} in its namespace: {status}");
}
