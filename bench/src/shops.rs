//! Installs and runs the programs of `bench/shops`.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};

use crate::error::BenchError;
use crate::process::ProcessStats;
use crate::server::OwnedChild;

const INSTALL_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/shops/install");

/// A running program. It answers each line of its input with a line of numbers.
pub(crate) struct ShopProgram {
    command: String,
    child: OwnedChild,
    output: BufReader<ChildStdout>,
}

impl ShopProgram {
    pub(crate) fn start(command: &mut Command) -> Result<Self, BenchError> {
        let spawned = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut child = spawned.map_err(|error| BenchError::NotStarted {
            program: command.get_program().display().to_string(),
            output: error.to_string(),
        })?;
        let output = BufReader::new(child.stdout.take().expect("stdout is piped"));
        Ok(Self { command: format!("{command:?}"), child: OwnedChild(child), output })
    }

    pub(crate) fn send(&mut self, line: &str) -> Result<(), BenchError> {
        let input = self.child.0.stdin.as_mut().expect("stdin is piped");
        input.write_all(line.as_bytes()).map_err(|_| self.failure())
    }

    pub(crate) fn receive<const N: usize>(&mut self) -> Result<[f64; N], BenchError> {
        let mut line = String::new();
        self.output.read_line(&mut line).map_err(|_| self.failure())?;
        let numbers: Vec<f64> = line.split_whitespace().map_while(|it| it.parse().ok()).collect();
        numbers.try_into().map_err(|_| self.failure())
    }

    pub(crate) fn process(&self) -> ProcessStats {
        ProcessStats::new(self.child.0.id())
    }

    fn failure(&self) -> BenchError {
        BenchError::Protocol(format!("a shop has failed: {}", self.command))
    }
}

pub(crate) fn install(folder: &Path) -> Result<&Path, BenchError> {
    eprintln!("installing the packages and the Redis libraries");
    let status = Command::new(INSTALL_SCRIPT).arg(folder).stdout(std::io::stderr()).status();
    if !status.map_err(BenchError::io("starting bench/shops/install"))?.success() {
        return Err(BenchError::Usage("bench/shops/install has failed: it needs pip, npm and mvn"));
    }
    Ok(folder)
}
