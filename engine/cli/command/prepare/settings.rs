//! `shared/sluice.toml`: the settings of all nodes, from which each node gets its own file.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

use clap::{Args, Command, FromArgMatches};
use sluice_server::config::{Config, ConfigArgs, MemoryChoice, resolve_config};
use toml::{Table, Value};

use super::folder::ProductionFolder;
use super::hosts::{ProductionHosts, ServiceKind, address};
use crate::command::output::CommandError;

pub(super) const FILE: &str = "shared/sluice.toml";

/// The unit of the node hides these folders, or empties them at each start.
const HIDDEN_FOLDERS: [&str; 4] = ["/home", "/root", "/tmp", "/var/tmp"];

/// The settings, which a node would accept.
pub(super) struct SharedSettings {
    table: Table,
    /// What the unit of a node needs for these settings.
    pub(super) unit_additions: String,
    pub(super) client_port: u16,
    pub(super) peer_port: u16,
    pub(super) ops_port: u16,
    /// Further names for each certificate, such as that of a load balancer.
    pub(super) host_names: Vec<String>,
}

impl SharedSettings {
    pub(super) fn load(
        folder: &mut ProductionFolder,
        hosts: &ProductionHosts,
    ) -> Result<Self, CommandError> {
        let template = include_str!("templates/sluice.toml");
        folder.put_once(FILE, template.replace("0.0.0.0", hosts.wildcard()));
        let table = folder.table(FILE)?;
        if !names_memory_limit(&table) {
            folder.warn(format!("{FILE} has no memory limit: set limits.memory_max to \"auto\""));
        }
        Self::read(table, hosts).map_err(|why| folder.error(FILE, why))
    }

    /// The file for one node.
    pub(super) fn text_for(&self, host: &str, hosts: &ProductionHosts) -> String {
        let mut table = self.table.clone();
        for (section, key, value) in self.additions(host, hosts) {
            let section = table[section].as_table_mut().expect("the section has a port");
            section.insert(key.to_owned(), value);
        }
        format!("# `sluice prepare` has made this file from {FILE}.\n\n{table}")
    }

    fn read(table: Table, hosts: &ProductionHosts) -> Result<Self, String> {
        let port = |section: &str| {
            let why = || format!("{section}.listen needs an address with a port");
            listen_port(&table, section).ok_or_else(why)
        };
        let mut settings = Self {
            client_port: port("node")?,
            peer_port: port("peers")?,
            ops_port: port("ops")?,
            host_names: Vec::new(),
            unit_additions: String::new(),
            table,
        };
        let host = &hosts.of(ServiceKind::Node)[0];
        for (section, key, _) in settings.additions(host, hosts) {
            if settings.table[section].get(key).is_some() {
                return Err(format!("remove {section}.{key}, which follows from hosts.toml"));
            }
        }
        let config = resolve(&settings.text_for(host, hosts))?;
        settings.unit_additions = unit_additions(&settings.table, &config)?;
        settings.host_names = config.access.host_names;
        Ok(settings)
    }

    /// The section, the key and the value of each setting that follows from the hosts.
    fn additions(&self, host: &str, hosts: &ProductionHosts) -> [(&str, &str, Value); 3] {
        [
            ("node", "advertise", address(host, self.client_port).into()),
            ("peers", "advertise", address(host, self.peer_port).into()),
            ("peers", "list", hosts.addresses(self.peer_port).into()),
        ]
    }
}

fn unit_additions(table: &Table, config: &Config) -> Result<String, String> {
    let data = table["node"].get("data").and_then(Value::as_str).unwrap_or_default();
    let is_hidden = HIDDEN_FOLDERS.iter().any(|folder| Path::new(data).starts_with(folder));
    if !data.starts_with('/') || is_hidden {
        let hidden = HIDDEN_FOLDERS.join(", ");
        return Err(format!("node.data needs an absolute path that is not in {hidden}"));
    }
    let mut text = format!(include_str!("templates/node.conf"), data = data.replace('%', "%%"));
    // A limit that nobody has asked for could stop a sale that has fitted so far.
    if names_memory_limit(table) && config.limits.memory_max == MemoryChoice::Auto {
        text += "MemoryMax=80%\n";
    }
    Ok(text)
}

fn names_memory_limit(table: &Table) -> bool {
    table.get("limits").is_some_and(|limits| limits.get("memory_max").is_some())
}

fn listen_port(table: &Table, section: &str) -> Option<u16> {
    let address = table.get(section)?.get("listen")?.as_str()?;
    address.trim().rsplit_once(':')?.1.parse().ok().filter(|port| *port != 0)
}

/// Checks the settings as a node does, except for the files that they name.
fn resolve(text: &str) -> Result<Config, String> {
    let failure = |error| format!("cannot write a temporary copy: {error}");
    let file = tempfile::NamedTempFile::new().map_err(failure)?;
    fs::write(&file, text).map_err(failure)?;
    let command = ConfigArgs::augment_args(Command::new("serve").no_binary_name(true));
    let matches = command.get_matches_from([OsStr::new("--config"), file.path().as_os_str()]);
    let args = ConfigArgs::from_arg_matches(&matches).map_err(|error| error.to_string())?;
    let resolved = resolve_config(&args).map_err(|errors| {
        // The name and the line numbers of the copy would mislead.
        let text = errors.to_string();
        let name = file.path().display().to_string();
        let is_place = |c: char| c.is_ascii_digit() || matches!(c, ':' | ' ');
        text.split(&name).map(|part| part.trim_start_matches(is_place)).collect::<String>()
    })?;
    Ok(resolved.config())
}
