//! Test harness for tests that start and kill real server processes, alone or as a cluster.
//!
//! Callers put load on the servers, and an audit checks the answers. A *caller* is a task that
//! sends requests through the client crate.
//!
//! The code of an `async fn` is generated in each test program that calls it. So the large
//! functions return a boxed future, whose code is generated once, in this library.

pub mod checkout;
pub mod cluster;
pub mod consumer;
pub mod random_callers;
pub mod sale;
pub mod steady_callers;

use std::net::{Ipv4Addr, SocketAddr};
use std::ops::Deref;
use std::path::Path;
use std::time::Duration;
use std::{env, fs};

use futures_util::future::LocalBoxFuture;
use sluice_launcher::{ServerLaunch, ServerProcess};
use sluice_storage::wal::Backend;
use tokio::task::LocalSet;

pub use self::cluster::ClusterHarness;
pub use self::random_callers::{RandomCallers, SeededRng};
pub use self::sale::{RunningSale, SaleHarness, SaleLog};
pub use self::steady_callers::RunningCallers;
use crate::command::sluice_binary;

/// Timeout for anything that hangs. It is longer than any step needs.
pub const TIMEOUT: Duration = Duration::from_secs(30);

/// Environment variable with the seed.
const SEED_VARIABLE: &str = "SLUICE_TEST_SEED";

/// The seed from the environment, or a random one.
pub fn seed() -> u64 {
    let seed = env::var(SEED_VARIABLE)
        .map_or_else(|_| getrandom::u64().unwrap(), |seed| seed.parse().unwrap());
    eprintln!("{SEED_VARIABLE}={seed}");
    seed
}

/// A random number of answers to wait for between two kills. It is at most `answers_max`,
/// multiplied by SLUICE_TEST_LOAD if this variable is set.
pub fn random_answers(rng: &SeededRng, answers_max: u64) -> usize {
    1 + rng.below(scaled(answers_max)) as usize
}

/// Multiplies a number of kills or answers by SLUICE_TEST_LOAD, if this variable is set.
pub fn scaled(number: u64) -> u64 {
    number * env::var("SLUICE_TEST_LOAD").map_or(1, |factor| factor.parse().unwrap())
}

/// The log backend under test: SLUICE_TEST_BACKEND, or the server's default.
pub fn backend() -> Backend {
    env::var("SLUICE_TEST_BACKEND").map_or(Backend::DEFAULT, |name| name.parse().unwrap())
}

/// Adds the flags that every test needs.
fn with_common(flags: &[&str]) -> Vec<String> {
    let common = ["--disk-free-min", "0", "--log-backend", backend().name()];
    common.iter().chain(flags).map(|flag| (*flag).to_owned()).collect()
}

/// The harness for a single server process. It derefs to [`SaleHarness`], which creates clients,
/// products and load, and audits the answers.
pub struct ServerHarness {
    pub dir: tempfile::TempDir,
    pub sale: SaleHarness,
    pub server: Option<ServerProcess>,
    pub launch: ServerLaunch,
}

impl Deref for ServerHarness {
    type Target = SaleHarness;

    fn deref(&self) -> &SaleHarness {
        &self.sale
    }
}

impl ServerHarness {
    /// Starts a server on an empty data directory.
    pub async fn start(seed: u64, flags: &[&str]) -> Self {
        let mut harness = Self::new(seed, flags);
        harness.serve().await;
        harness
    }

    /// Prepares a harness without starting the server or creating its directory. `flags` are added
    /// to the flags that every test needs.
    pub fn new(seed: u64, flags: &[&str]) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let launch = ServerLaunch {
            binary: sluice_binary(),
            data: dir.path().join("data"),
            log: dir.path().join("log"),
            listen: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            flags: with_common(flags),
            variables: Vec::new(),
        };
        let sale = SaleHarness::new(seed, vec![launch.log.clone()], usize::MAX);
        Self { dir, sale, server: None, launch }
    }

    /// Starts the server on a free port. Later starts use the same port.
    pub fn serve(&mut self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            let server = ServerProcess::start_on_free_port(&self.launch, TIMEOUT).await;
            let server = server.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
            (self.launch, self.sale.url) = (server.launch().clone(), server.url());
            self.server = Some(server);
        })
    }

    pub fn kill(&mut self) {
        self.server
            .take()
            .unwrap()
            .kill()
            .unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
    }

    /// Whether the server has saved a snapshot other than the empty first one.
    pub fn has_saved_snapshot(&self) -> bool {
        snapshots_in(&self.launch.data).iter().any(|index| *index > 0)
    }

    pub fn restart(&mut self) {
        self.restart_with(&[]);
    }

    /// Restarts the server with these environment variables.
    pub fn restart_with(&mut self, variables: &[(&str, &str)]) {
        let variables =
            variables.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let launch = ServerLaunch { variables: variables.collect(), ..self.launch.clone() };
        self.server = Some(ServerProcess::start(&launch).unwrap());
    }

    /// Waits until the server reports that it serves. Before this, SIGTERM ends the process without
    /// a clean stop.
    pub async fn wait_until_ready(&mut self) {
        let ready = self.server.as_mut().unwrap().wait_until_ready(TIMEOUT).await;
        ready.unwrap_or_else(|error| panic!("{error}\n{}", self.log_output()));
    }
}

/// Runs an asynchronous test on this thread. The test may call `spawn_local`.
pub fn run<T>(test: impl Future<Output = T>) -> T {
    let mut output = None;
    run_boxed(Box::pin(async { output = Some(test.await) }));
    output.expect("the test has ended")
}

/// The indexes of the snapshots in a data directory.
pub fn snapshots_in(data: &Path) -> Vec<u64> {
    let names = fs::read_dir(data.join("snapshots")).unwrap();
    let index = |name: String| {
        u64::from_str_radix(name.strip_prefix("snapshot-")?.strip_suffix(".sluice")?, 16).ok()
    };
    names.filter_map(|entry| index(entry.unwrap().file_name().into_string().unwrap())).collect()
}

/// It is not generic, so that the runtime is compiled once, and not for each test.
fn run_boxed(test: LocalBoxFuture<'_, ()>) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    LocalSet::new().block_on(&runtime, test);
}
