//! Runs the Java programs that `.ci/tools.sh` installs.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::foreign_process::{ForeignProcess, installed_program};

/// What a Java program is tuned for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum JavaUse {
    /// A quick start and little memory. Files are in memory.
    Test,
    /// The defaults of the JVM. Files are on the disk.
    Benchmark,
}

impl JavaUse {
    /// Add further options, the class and its arguments. `library` names the folder of the jars.
    pub fn command(self, library: &str, home: &Path) -> Command {
        let jars = installed_program(library);
        let mut command = ForeignProcess::command("java");
        command.arg("-cp").arg(format!("{0}:{0}/*", jars.display()));
        command.arg(format!("-Duser.home={}", home.display())).current_dir(home);
        command.args(match self {
            Self::Test => &["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"][..],
            Self::Benchmark => &["-Xmx3g"],
        });
        command
    }

    pub(crate) fn folder(self) -> tempfile::TempDir {
        match self {
            Self::Test => crate::memory_dir(),
            Self::Benchmark => tempfile::tempdir().expect("the temporary folder is writable"),
        }
    }
}

/// Reads one JSON object from each line that has one. The clients print other lines too.
pub(crate) fn json_lines(output: &str) -> Vec<Value> {
    let objects = output.lines().filter(|line| line.starts_with('{'));
    objects.map(|line| line.parse().expect("the tool prints JSON")).collect()
}
