//! Tests the Redis port with real Redis libraries.
//!
//! - `examples`: runs the programs in `client/examples/`, and takes replies away from them
//! - `features`: logins, pipelines, errors and TLS with each library
//! - `handshakes`: replays the first commands of the libraries that `.ci/run` does not install
//! - `audit_log`: what the process logs about a command
//! - `server`, `proxy` and `resp`: their helpers
//!
//! Tests that need a library are ignored by default. `.ci/run` installs the libraries and runs
//! them. Deliberately not here: the outcomes of each command, and hostile clients.

mod audit_log;
mod examples;
mod handshakes;
mod proxy;
mod resp;
mod server;
mod thorough;

/// The folder of the examples.
const EXAMPLES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../client/examples");

/// The folder of the programs that only tests use.
const PROBES: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/command_line/redis_libraries/probes");
