//! Builds and runs programs that use a Redis library. The extension of a file selects its language.
//!
//! `.ci/run` installs the libraries: those of Python and Node in `target/libraries/`, and the
//! others from Debian's packages.

use std::ffi::{OsStr, OsString};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::TIMEOUT;
use crate::command::{sluice_binary, succeed};

/// A program that is ready to run: the words of its command line.
pub struct LibraryProgram(Vec<OsString>);

impl LibraryProgram {
    /// Compiles a source file into `build_dir`, or finds its interpreter.
    pub fn prepare(source: &Path, build_dir: &Path) -> Self {
        let binary = build_dir.join("program");
        let interpreter = match source.extension().unwrap().to_str().unwrap() {
            "sh" => "sh".into(),
            "py" => libraries().join("python/bin/python"),
            "cjs" => "node".into(),
            "php" => "php".into(),
            "rb" => "ruby".into(),
            // These two are built when their libraries are installed.
            "java" => {
                let path = format!("{0}:{0}/*", libraries().join("redis-java").display());
                let class = source.file_stem().unwrap().to_str().unwrap();
                let words = ["java", "-XX:TieredStopAtLevel=1", "-cp", &path, class];
                return Self(words.map(OsString::from).into());
            }
            "go" if source.ends_with("go-redis/main.go") => {
                return Self(vec![libraries().join("go-redis").into()]);
            }
            "go" => {
                let mut go = limited("go");
                go.env("GO111MODULE", "off").env("GOPATH", "/usr/share/gocode");
                go.env("GOCACHE", libraries().join("go"));
                succeed(go.args(["build", "-o"]).arg(&binary).arg(source));
                return Self(vec![binary.into()]);
            }
            "c" => {
                let flags = ["-std=gnu23", "-Wall", "-Wextra", "-Werror", "-lhiredis", "-o"];
                succeed(limited("cc").arg(source).args(flags).arg(&binary));
                return Self(vec![binary.into()]);
            }
            other => panic!("no language has the extension {other}"),
        };
        Self(vec![interpreter.into(), source.into()])
    }

    /// The command that runs the program, for at most [`TIMEOUT`].
    pub fn command(&self) -> Command {
        let mut command = limited(&self.0[0]);
        command.args(&self.0[1..]).env("NODE_PATH", libraries().join("node/node_modules"));
        command
    }
}

/// A command that is killed when it has run for [`TIMEOUT`].
pub fn limited(program: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new("timeout");
    command.args(["--signal=KILL", &TIMEOUT.as_secs().to_string()]).arg(program);
    command.stdin(Stdio::null()).env_remove("SLUICE_TOKEN").env_remove("REDISCLI_AUTH");
    command
}

fn libraries() -> PathBuf {
    sluice_binary().parent().unwrap().with_file_name("libraries")
}
