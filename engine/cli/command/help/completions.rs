//! `sluice completions`: prints a script with which a shell completes commands and flags.
//!
//! Deliberately not here: the installation of the script. `docs/reference/command-line.md`
//! describes it.

use clap::{Args, CommandFactory};
use clap_complete::{Shell, generate};

use crate::command::SluiceCli;
use crate::command::output::{Exit, printer};

/// Print a script with which a shell completes the commands and flags of `sluice`.
#[derive(Debug, Args)]
#[command(after_help = "\
Example for bash:
  sluice completions bash > ~/.local/share/bash-completion/completions/sluice")]
pub struct CompletionsArgs {
    /// Name of the shell
    #[arg(value_enum)]
    shell: Shell,
}

impl CompletionsArgs {
    pub(crate) fn run(&self) -> Exit {
        printer::print(&script(self.shell), Exit::Done)
    }
}

fn script(shell: Shell) -> String {
    let mut script = Vec::new();
    generate(shell, &mut SluiceCli::command(), "sluice", &mut script);
    String::from_utf8(script).expect("the script consists of names and help texts")
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::process::Command;

    use super::*;

    /// Completes the last word of a command line in bash, and returns the suggestions.
    fn complete(line: &str) -> Vec<String> {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(script(Shell::Bash).as_bytes()).unwrap();
        let steps = "source \"$1\"; COMP_WORDS=(${@:2}); COMP_CWORD=$(($# - 2)); \
            _sluice \"$2\" \"${!#}\" \"${@:$#-1:1}\"; printf '%s\\n' \"${COMPREPLY[@]}\"";
        let mut bash = Command::new("bash");
        bash.args(["--norc", "-c", steps, "bash"]).arg(file.path()).args(line.split(' '));
        let output = bash.output().expect("bash is installed");
        assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
    }

    #[test]
    fn bash_completes_commands_and_flags() {
        assert_eq!(complete("sluice node pr"), ["promote"]);
        assert_eq!(complete("sluice cart hold A --revi"), ["--revision"]);
        assert_eq!(complete("sluice completions ba"), ["bash"]);
        assert!(complete("sluice re").contains(&"reconcile".to_owned()));
    }

    #[test]
    fn bash_accepts_the_script() {
        let mut file = tempfile::NamedTempFile::new().unwrap();
        file.write_all(script(Shell::Bash).as_bytes()).unwrap();
        let output = Command::new("bash").arg("-n").arg(file.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    }
}
