//! `sluice man`: prints the manual page, or writes a page for each command.
//!
//! The pages contain the same texts as `--help`. Deliberately not here: the installation of the
//! pages. `docs/reference/command-line.md` describes it.

use std::io;
use std::path::{Path, PathBuf};

use clap::{Args, ValueHint};
use clap_mangen::Man;

use crate::command::SluiceCli;
use crate::command::output::{Exit, printer};

/// Print the manual page of `sluice`, or write one page for each command.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  sluice man | man -l -
  sluice man --dir ~/.local/share/man/man1")]
pub struct ManualArgs {
    /// Write one page for each command to this directory, such as sluice-node-promote.1
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    dir: Option<PathBuf>,
}

impl ManualArgs {
    pub(crate) fn run(&self) -> Exit {
        let Some(dir) = &self.dir else {
            return printer::print(&main_page(), Exit::Done);
        };
        match write_pages(dir) {
            Ok(()) => Exit::Done,
            Err(error) => {
                let message = format!("cannot write to {}: {error}", dir.display());
                printer::print_error(&message, Exit::Usage)
            }
        }
    }
}

fn main_page() -> String {
    let mut page = Vec::new();
    // There is no page for the subcommand `help`.
    let command = SluiceCli::documented().disable_help_subcommand(true);
    Man::new(command).render(&mut page).expect("writing to memory does not fail");
    String::from_utf8(page).expect("the page consists of help texts")
}

/// Writes the page of each command. Creates the directory if it does not exist.
fn write_pages(dir: &Path) -> io::Result<()> {
    std::fs::create_dir_all(dir)?;
    clap_mangen::generate_to(SluiceCli::documented(), dir)
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[test]
    #[ignore = "needs groff: apt-get install --no-install-recommends groff-base"]
    fn groff_accepts_every_page() {
        let dir = tempfile::tempdir().unwrap();
        write_pages(dir.path()).unwrap();
        let pages: Vec<PathBuf> =
            std::fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path()).collect();
        assert!(pages.iter().any(|page| page.ends_with("sluice-node-promote.1")), "{pages:?}");
        let output = Command::new("groff")
            .args(["-man", "-Kutf8", "-Tutf8", "-ww", "-z"])
            .args(&pages)
            .output()
            .expect("groff is installed");
        let complaints = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success() && complaints.is_empty(), "{complaints}");
    }

    #[test]
    fn the_main_page_lists_the_commands_and_the_exit_codes() {
        let page = main_page();
        for text in ["sluice\\-reconcile(1)", "Exit codes", ".TH sluice 1"] {
            assert!(page.contains(text), "{text} in {page}");
        }
    }
}
