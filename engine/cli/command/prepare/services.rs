//! The doors, connectors and backups. Each is one file of variables in `shared/`, which the flags
//! create, and which its unit reads.

use std::fmt::Display;
use std::str::FromStr;

use clap::Args;
use sluice_door::{PathPattern, SiteUrl, check_rules};
use sluice_postgres::PostgresTarget;
use toml::Value;

use super::folder::ProductionFolder;
use super::hosts::{ProductionHosts, ServiceKind};
use crate::command::input::arguments::parse_sale;
use crate::command::input::file::usage_error;
use crate::command::output::CommandError;
use crate::command::repair::database::{postgres_targets, tls_risk};

const RULES: &str = "shared/door/rules.toml";

const CONNECTORS: [&str; 3] = ["postgres-sink", "mysql-sink", "relay"];

#[derive(Debug, Args)]
pub(super) struct ServiceArgs {
    /// Add doors in front of the shop at this address
    #[arg(long, value_name = "URL", value_parser = check_as::<SiteUrl>, requires = "sale")]
    upstream: Option<String>,
    /// Let the doors admit visitors to this drop
    #[arg(long = "drop", value_name = "DROP", value_parser = parse_sale)]
    #[arg(requires = "upstream")]
    sale: Option<String>,
    /// Let the doors require a turn for this path, and not for ?drop=DROP. Repeat it for more
    #[arg(long, value_name = "PATH", value_parser = check_as::<PathPattern>, requires = "sale")]
    protect: Vec<String>,
    /// Add sinks that keep the orders in this database
    #[arg(long, value_name = "URL")]
    postgres: Option<String>,
}

/// A process beside the nodes. It has its own account.
pub(super) struct HostService {
    pub(super) kind: ServiceKind,
    /// The name of its file, without `.env`.
    pub(super) name: String,
}

impl HostService {
    pub(super) fn source(&self) -> String {
        format!("shared/{}/{}.env", self.kind.name(), self.name)
    }

    pub(super) fn account(&self) -> String {
        match self.kind {
            ServiceKind::Connector => format!("connector-{}", self.name),
            _ => self.name.clone(),
        }
    }
}

impl ServiceArgs {
    /// Adds the services that the flags ask for, and returns all.
    pub(super) fn load(
        &self,
        folder: &mut ProductionFolder,
        hosts: &ProductionHosts,
    ) -> Result<Vec<HostService>, CommandError> {
        folder.put_once("shared/backup/backup.env", "ARGUMENTS=--every 1h --keep 48\n");
        self.add_door(folder, hosts)?;
        self.add_sink(folder)?;
        if folder.has(RULES) {
            check_rules(&folder.text(RULES)?).map_err(|why| folder.error(RULES, why))?;
        }
        let mut services = Vec::new();
        for kind in ServiceKind::ALL {
            let directory = format!("shared/{}", kind.name());
            for file in folder.list(&directory)? {
                let Some(name) = file.strip_suffix(".env") else { continue };
                let path = format!("{directory}/{file}");
                let service = HostService { kind, name: name.to_owned() };
                check_service(&service, &folder.text(&path)?)
                    .map_err(|why| folder.error(&path, why))?;
                services.push(service);
            }
        }
        Ok(services)
    }

    fn add_door(
        &self,
        folder: &mut ProductionFolder,
        hosts: &ProductionHosts,
    ) -> Result<(), CommandError> {
        let (Some(upstream), Some(sale)) = (&self.upstream, &self.sale) else { return Ok(()) };
        let condition = match self.protect.is_empty() {
            true => format!("query = \"drop={sale}\""),
            false => format!("path = {}", Value::from(self.protect.clone())),
        };
        let [released, rules] = ["room", "turn"].map(|effect| {
            format!(
                "[[rule]]\n{condition}\n{effect} = {}\n\n[otherwise]\naccess = \"open\"\n",
                Value::from(sale.as_str()),
            )
        });
        let earlier = folder.has(RULES).then(|| folder.text(RULES)).transpose()?;
        derive_unless_released(folder, RULES, released, rules)?;
        if let Some(earlier) = earlier
            && earlier != folder.text(RULES)?
        {
            let why = "these flags would replace its rules, and so open their paths. Add a rule to \
                       this file, and leave out the flags";
            return Err(folder.error(RULES, why));
        }
        let lines = [
            &format!("--upstream {upstream} --rules /etc/sluice/door/rules.toml"),
            &format!("--listen {}:443 --metrics-listen 127.0.0.1:7281", hosts.wildcard()),
            "--tls-certificate /etc/sluice/door/tls.pem --tls-key /etc/sluice/door/tls.key",
        ];
        let arguments = lines.join(" \\\n    ");
        let released = format!("ARGUMENTS={arguments}\n");
        let text = format!("ARGUMENTS={arguments} --http-listen {}:80\n", hosts.wildcard());
        derive_unless_released(folder, "shared/door/door.env", released, text)
    }

    fn add_sink(&self, folder: &mut ProductionFolder) -> Result<(), CommandError> {
        let Some(url) = &self.postgres else { return Ok(()) };
        if let Some(risk) = tls_risk(url).filter(|_| url.parse::<PostgresTarget>().is_ok()) {
            return Err(usage_error(format!("--postgres: {risk}")));
        }
        postgres_targets(std::slice::from_ref(url))?;
        let url = url.replace('\\', r"\\").replace('"', "\\\"");
        let path = "shared/connector/orders.env";
        // Those who read the tables of an existing sink may take an exchange for a refund.
        let has_agreed = !folder.has(path) || folder.text(path)?.contains("--accept-exchanges");
        let consent = if has_agreed { " --accept-exchanges" } else { "" };
        let text = format!(
            "ARGUMENTS=postgres-sink{consent} --metrics-listen 127.0.0.1:7410\n\
             SLUICE_POSTGRES=\"{url}\"\n"
        );
        folder.derive(path, text)
    }
}

/// The same flags leave the file of an earlier release as it is.
fn derive_unless_released(
    folder: &mut ProductionFolder,
    path: &str,
    released: String,
    text: String,
) -> Result<(), CommandError> {
    let is_released = folder.has(path) && folder.has_written(path, released.as_bytes());
    folder.derive(path, if is_released { released } else { text })
}

fn check_as<T: FromStr<Err: Display>>(text: &str) -> Result<String, String> {
    text.parse::<T>().map(|_| text.to_owned()).map_err(|error| error.to_string())
}

/// Finds the lines that systemd would skip. No error quotes one, because it may have a password.
fn check_service(service: &HostService, text: &str) -> Result<(), String> {
    let has_unit = match service.kind {
        ServiceKind::Node => false,
        ServiceKind::Door | ServiceKind::Backup => service.name == service.kind.name(),
        ServiceKind::Connector => true,
    };
    if !has_unit {
        return Err("only door/door.env, backup/backup.env and connector/*.env are read".to_owned());
    }
    let is_name = |name: &&str| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
    let mut has_arguments = false;
    let mut is_continued = false;
    for (number, line) in (1..).zip(text.lines().map(str::trim_start)) {
        if !is_continued && !line.is_empty() && !line.starts_with(['#', ';']) {
            let name = line.split_once('=').map(|(name, _)| name.trim_end()).filter(is_name);
            let Some(name) = name else {
                return Err(format!(
                    "line {number} must be NAME=VALUE, without `export`. To continue a value, let \
                     a backslash be the last character of the line before"
                ));
            };
            has_arguments |= name == "ARGUMENTS";
        }
        is_continued = line.ends_with('\\');
    }
    if !has_arguments {
        return Err("it needs a line ARGUMENTS=…".to_owned());
    }
    let lines = text.lines().filter(|line| !line.trim_start().starts_with(['#', ';']));
    if let Some(risk) = lines.clone().flat_map(possible_addresses).find_map(tls_risk) {
        return Err(risk.to_owned());
    }
    let mut words = lines.flat_map(|line| line.split([' ', '\t', '=', '"', '\'', '\\']));
    let is_connector = matches!(service.kind, ServiceKind::Connector);
    if is_connector && !words.any(|word| CONNECTORS.contains(&word)) {
        return Err(format!("ARGUMENTS must name one of the commands {}", CONNECTORS.join(", ")));
    }
    Ok(())
}

/// The value of a variable, and each URL among its words.
fn possible_addresses(line: &str) -> impl Iterator<Item = &str> {
    let value = line.split_once('=').map(|(_, value)| value.trim().trim_matches(['"', '\'']));
    let words = line.split([' ', '\t', '"', '\'']).filter(|word| word.contains("://"));
    let urls =
        words.map(|word| word.trim_start_matches("--postgres=").trim_start_matches("--mysql="));
    value.into_iter().chain(urls)
}
