//! Determines the machine and the commit of a measurement. The results cannot be interpreted
//! without them.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde::{Deserialize, Serialize};

/// The machine on which a measurement ran, and the commit that was measured. It is part of every
/// report. Values that cannot be determined are `unknown`.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Machine {
    /// The commit that is checked out in the source tree of this program when the report is made.
    /// `-dirty` is added if there are uncommitted changes.
    pub commit: String,
    /// Model of the processor.
    pub cpu: String,
    /// Number of processors that this process may use.
    pub cores: usize,
    /// Memory, in bytes.
    pub memory_bytes: u64,
    /// Version of the Linux kernel.
    pub kernel: String,
    /// File system that contains the servers' data.
    pub file_system: String,
}

const UNKNOWN: &str = "unknown";

impl Machine {
    /// Describes this machine. `folder` is the folder for the data of the servers.
    pub fn here(folder: &Path) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let memory_kib = field("/proc/meminfo", "MemTotal")
            .and_then(|text| text.split(' ').next()?.parse().ok());
        Self {
            commit: output(
                "git",
                &["-C", env!("CARGO_MANIFEST_DIR"), "describe", "--always", "--dirty"],
            ),
            cpu: field("/proc/cpuinfo", "model name").unwrap_or_else(|| UNKNOWN.to_owned()),
            cores,
            memory_bytes: memory_kib.unwrap_or(0_u64) * 1024,
            kernel: fs::read_to_string("/proc/sys/kernel/osrelease")
                .map_or_else(|_| UNKNOWN.to_owned(), |text| text.trim().to_owned()),
            file_system: output(
                "stat",
                &["--file-system", "--format=%T", &folder.to_string_lossy()],
            ),
        }
    }

    /// Returns a description of one line.
    pub fn summary(&self) -> String {
        let gib = self.memory_bytes >> 30;
        format!(
            "commit {}; {} × {}, {gib} GiB, Linux {}, {}",
            self.commit, self.cores, self.cpu, self.kernel, self.file_system
        )
    }
}

/// Returns the value of the first line in `file` that has this name.
fn field(file: &str, name: &str) -> Option<String> {
    let text = fs::read_to_string(file).ok()?;
    let (_, value) = text.lines().find(|line| line.starts_with(name))?.split_once(':')?;
    Some(value.trim().to_owned())
}

/// Runs a program, and returns its standard output, or `unknown` if it fails.
fn output(program: &str, args: &[&str]) -> String {
    match Command::new(program).args(args).output() {
        Ok(output) if output.status.success() => {
            String::from_utf8_lossy(&output.stdout).trim().to_owned()
        }
        _ => UNKNOWN.to_owned(),
    }
}
