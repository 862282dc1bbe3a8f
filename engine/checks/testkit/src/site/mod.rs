//! A *site* is a folder with a node, in which a test runs commands and further processes.
//!
//! - [`Site`]: a folder with one node. Most tests of commands, doors and sinks start here
//! - [`SiteFolder`]: the files and the commands of each site
//! - [`OperatorSite`]: a folder with keys for backups, in which a test starts each node itself
//! - [`TestHold`]: holding, paying and buying, and the file of a drop
//!
//! Deliberately not here: clusters under load ([`crate::harness`]).

mod folder;
mod operator;
mod purchases;

use std::fs;
use std::ops::Deref;
use std::path::Path;

use serde_json::{Value, json};
use tempfile::TempDir;

pub use self::folder::SiteFolder;
pub use self::operator::OperatorSite;
pub use self::purchases::TestHold;
use crate::command::{sluice_command, succeed};
use crate::command_process::CommandProcess;
use crate::older::{self, OlderLog};
use crate::process::{ServingProcess, TestProcess, add_serve, append_to, with_free_ports};

/// A folder, and a node to which its commands go. The data of the node is in `data`, and its log in
/// `server.log`. Dropping it kills the node and removes the folder.
pub struct Site {
    /// To replace it, call [`serve`](Self::serve).
    pub node: ServingProcess,
    folder: SiteFolder,
    /// The name of the node's data directory.
    data: String,
    /// Those of the last start.
    flags: Vec<String>,
}

impl Site {
    /// Starts a node on free ports. Only this start has the flags.
    pub fn start(flags: &[&str]) -> Self {
        Self::start_in(tempfile::tempdir().unwrap(), flags)
    }

    /// Like [`start`](Self::start), in a folder that may have files.
    pub fn start_in(dir: TempDir, flags: &[&str]) -> Self {
        let mut folder = SiteFolder::new(dir);
        let node = start_node(&mut folder, "data", flags);
        Self { node, folder, data: "data".to_owned(), flags: owned(flags) }
    }

    /// Kills the node, unless it has ended, and starts one on the data directory with this name.
    pub fn serve(&mut self, data: &str, flags: &[&str]) {
        self.node.child.end();
        self.node = start_node(&mut self.folder, data, flags);
        data.clone_into(&mut self.data);
        self.flags = owned(flags);
    }

    /// Kills the node, lets `write` append older data to its log, and starts it again with the same
    /// ports and flags.
    pub fn older(&mut self, write: impl FnOnce(&mut OlderLog)) {
        self.node.child.end();
        older::append(&self.path(&self.data), write);
        let mut flags = self.flags.clone();
        let ServingProcess { url, ops, redis, http, .. } = &self.node;
        for (flag, url) in [
            ("--listen", url),
            ("--ops-listen", ops),
            ("--redis-listen", redis),
            ("--http-listen", http),
        ] {
            let Some((_, address)) = url.split_once("://") else { continue };
            match flags.iter().position(|given| given == flag) {
                Some(position) => address.clone_into(&mut flags[position + 1]),
                None => flags.extend(owned(&[flag, address])),
            }
        }
        let flags: Vec<_> = flags.iter().map(String::as_str).collect();
        self.node = start_node(&mut self.folder, &self.data, &flags);
    }

    /// Kills the node, lets `step` change its data directory, and starts it again.
    pub fn restart_after(&mut self, step: impl FnOnce(&Path)) {
        self.node.child.end();
        step(&self.path("data"));
        self.serve("data", &[]);
    }

    /// Destroys the node, restores the backup with this name, and starts the new node. Returns the
    /// first line of the restore.
    pub fn lose_and_restore(&mut self, backup: &str, flags: &[&str]) -> Value {
        let mut restore = sluice_command();
        restore.arg("restore").arg(self.path(backup)).arg("--json").args(flags);
        let mut output = String::new();
        self.restart_after(|data| {
            fs::remove_dir_all(data).unwrap();
            output = succeed(restore.arg("--data").arg(data));
        });
        output.lines().next().unwrap().parse().unwrap()
    }

    /// Runs commands that `;` separates, as [`ServingProcess::run_command`] does. Each must
    /// succeed. Returns the output of the last.
    #[track_caller]
    pub fn ok(&self, lines: &str) -> Value {
        let mut last = Value::Null;
        for line in lines.split(';') {
            let (exit, output) = self.node.run_command(line);
            assert_eq!(exit, 0, "{line}: {output}");
            last = output;
        }
        last
    }

    /// Starts a command for the node that works until it is stopped, such as a sink. Commands with
    /// the same first word share a log.
    pub fn spawn(&self, line: &str) -> CommandProcess {
        let words: Vec<_> = line.split(' ').chain(["--server", &self.node.url]).collect();
        CommandProcess::start(&words, &self.path(&format!("{}.log", words[0])))
    }

    /// The free, held and sold units of a product.
    pub fn units(&self, product: &str) -> Value {
        let shown = self.ok(&format!("product show {product}"));
        json!([shown["free"], shown["held"], shown["sold"]])
    }
}

impl Deref for Site {
    type Target = SiteFolder;

    fn deref(&self) -> &SiteFolder {
        &self.folder
    }
}

fn owned(flags: &[&str]) -> Vec<String> {
    flags.iter().map(|flag| (*flag).to_owned()).collect()
}

fn start_node(folder: &mut SiteFolder, data: &str, flags: &[&str]) -> ServingProcess {
    let mut command = sluice_command();
    add_serve(&mut command, data.as_ref(), &with_free_ports(flags));
    command.current_dir(&folder.dir).stderr(append_to(&folder.path("server.log")));
    let mut child = TestProcess::spawn(&mut command);
    let line = child.ready_line();
    assert!(line.contains(r#""url""#), "{line}\n{}", folder.read("server.log"));
    let node = ServingProcess::from_ready_line(&line, child);
    folder.direct_to(&node.url, &node.ops);
    node
}
