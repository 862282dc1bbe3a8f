//! `sluice prepare`: writes all files of a cluster for production. It connects to nothing.
//!
//! The operator owns `shared/`, `tokens/` and `certificates/`. Each run creates what they lack, and
//! derives `hosts/`, `operator/` and `deploy` from them.
//!
//! - `host_files`: the derived folders; `history`: their revisions
//! - `services`: the doors, connectors and backups; `settings`: those of the nodes
//! - `hosts`: what runs where; `ports`: whether it fits on one host
//! - `secrets`: keys, accounts and tokens; `authority`: the certificates
//! - `folder`: writes the files, and protects the operator's edits

mod authority;
mod folder;
mod history;
mod host_files;
mod hosts;
mod ports;
mod secrets;
mod services;
mod settings;

use std::path::PathBuf;

use clap::{Args, ValueHint};
use serde_json::json;

use self::folder::{FolderChanges, ProductionFolder};
use self::history::FolderHistory;
use self::host_files::ProductionPlan;
use self::hosts::{ProductionHosts, parse_host};
use self::services::ServiceArgs;
use self::settings::SharedSettings;
use super::output::{CommandError, CommandOutput, Exit, printer, shell_word};

const EXAMPLES: &str = "\
Examples:
  sluice prepare production --host db1,db2,db3
  sluice prepare production                 after an edit in production/shared
  sluice prepare production --host db4,db5  add two nodes
  sluice prepare production --renew";

/// Write the settings, secrets and services of a secure cluster, with a folder for each host.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct PrepareArgs {
    /// Folder for all files. Keep it: later runs continue from it
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    directory: PathBuf,
    /// Add nodes on the hosts with these names or IP addresses
    #[arg(long, value_name = "NAME,…", value_delimiter = ',', value_parser = parse_host)]
    host: Vec<String>,
    #[command(flatten)]
    services: ServiceArgs,
    /// Renew the certificates of all hosts for a year. Their keys and the authority stay
    #[arg(long)]
    renew: bool,
    /// Give this account a new token. The old one is valid until `sluice account revoke`
    #[arg(long, value_name = "ACCOUNT", value_delimiter = ',')]
    new_token: Vec<String>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
}

impl PrepareArgs {
    pub(super) fn run(&self) -> Exit {
        printer::print_result(self.prepare(), self.json)
    }

    fn prepare(&self) -> Result<CommandOutput, CommandError> {
        let mut folder = ProductionFolder::open(&self.directory)?;
        let history = FolderHistory::load(&folder)?;
        let hosts = ProductionHosts::load(&mut folder, &self.host)?;
        let settings = SharedSettings::load(&mut folder, &hosts)?;
        let services = self.services.load(&mut folder, &hosts)?;
        secrets::prepare_keys(&mut folder)?;
        secrets::prepare_accounts(&mut folder, &services, &self.new_token)?;
        authority::prepare_authority(&mut folder)?;
        let plan = ProductionPlan { hosts, settings, services, renews: self.renew };
        plan.derive_folders(&mut folder)?;
        history.record(&mut folder, plan.hosts.all())?;
        Ok(self.output(&plan, &folder.save()?))
    }

    fn output(&self, plan: &ProductionPlan, changes: &FolderChanges) -> CommandOutput {
        let path = |name| shell_word(&self.directory.join(name).display().to_string());
        let rows = plan.hosts.all().into_iter().map(|host| {
            let prefix = format!("hosts/{host}/");
            let changed = changes.changed.iter().filter(|path| path.starts_with(&prefix)).count();
            json!({ "host": host, "runs": plan.names_on(host), "changed_files": changed })
        });
        let outcome = if changes.changed.is_empty() { "unchanged" } else { "prepared" };
        let fields = json!({ "folder": self.directory.display().to_string() });
        let mut output = CommandOutput::success(outcome, fields)
            .table("hosts", rows)
            .json_only(json!({ "changed": changes.changed, "warnings": changes.warnings }));
        for warning in &changes.warnings {
            output = output.note(format!("Warning: {warning}."));
        }
        let next = format!(
            "`{}` installs the hosts. Your commands find the cluster after `. {}`.",
            path("deploy"),
            path("operator/env"),
        );
        output.note_if(!changes.changed.is_empty(), next)
    }
}
