//! Power failures: the tests record the system calls of a server, and rebuild the disk as a power
//! failure at any moment may leave it.
//!
//! The modules, in the order of their use: `clients` puts load on a server. `trace` parses the
//! output of `strace`. `record` converts the calls to changes of a directory tree in memory
//! (`tree`), and `traffic` decodes what was sent on the sockets. `recorded_run` is one complete
//! run. `plan` selects the moments of failure. `disk` computes which data survives. `recovery`
//! starts the real server on the result, and `oracle` compares it with the answers.

pub mod clients;
pub mod disk;
pub mod oracle;
pub mod plan;
pub mod record;
pub mod recorded_run;
pub mod recovery;
pub mod trace;
pub mod traffic;
pub mod tree;
