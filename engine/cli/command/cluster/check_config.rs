//! `sluice check-config`: prints the effective configuration, or all errors in it.
//!
//! It also reads the files for accounts and TLS. The text output is a valid configuration file.

use std::ffi::OsString;
use std::fmt::Write;

use clap::Args;
use serde_json::{Value as Json, json};
use sluice_server::config::{
    ConfigArgs, ConfigErrors, ResolvedConfig, ResolvedSetting, SettingOrigin, SettingValue,
    resolve_config,
};
use sluice_server::node::MemoryLimit;

use crate::command::output::layout::WIDTH;
use crate::command::output::{Exit, printer};
use crate::command::service_check;

/// The comments after the settings are aligned. A setting that is longer than this has its comment
/// on the line above, so that it does not move the other comments to the right.
const COMMENT_COLUMN_MAX: usize = 40;

/// Print the settings that `serve` would use, or all errors in them.
#[derive(Debug, Args)]
pub struct CheckConfigArgs {
    /// Check this command of a door, a connector or a backup instead
    #[arg(last = true, value_name = "SERVICE")]
    service: Vec<OsString>,
    /// Print JSON instead of text
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    config: ConfigArgs,
}

impl CheckConfigArgs {
    pub(crate) fn run(&self) -> Exit {
        if !self.service.is_empty() {
            return service_check::run(&self.service, self.json);
        }
        super::serve::warn_about_variables();
        let resolved = resolve_config(&self.config);
        match resolved.and_then(|resolved| resolved.check_files().map(|()| resolved)) {
            Ok(resolved) if self.json => {
                printer::print(&printer::json_line(to_json(&resolved)), Exit::Done)
            }
            Ok(resolved) => printer::print(&to_toml(&resolved), Exit::Done),
            Err(errors) if self.json => {
                printer::print(&printer::json_line(errors_to_json(&errors)), Exit::Usage)
            }
            Err(errors) => printer::print_error(&errors.to_string(), Exit::Usage),
        }
    }
}

fn to_toml(resolved: &ResolvedConfig) -> String {
    let lines: Vec<(String, String)> = resolved
        .settings()
        .iter()
        .map(|setting| {
            (
                format!("{} = {}", name(setting), toml_literal(&setting.value)),
                setting.origin.to_string(),
            )
        })
        .collect();
    let columns = lines.iter().map(|(line, _)| line.chars().count());
    let width = columns.filter(|columns| *columns <= COMMENT_COLUMN_MAX).max().unwrap_or(0);
    let mut text = String::new();
    let mut current_section = "";
    for (setting, (line, origin)) in resolved.settings().iter().zip(&lines) {
        if section(setting) != current_section {
            current_section = section(setting);
            let gap = if text.is_empty() { "" } else { "\n" };
            writeln!(text, "{gap}[{current_section}]").expect("writing to a string does not fail");
        }
        let is_long = width + "  # ".len() + origin.chars().count() > WIDTH;
        if is_long || line.chars().count() > width {
            writeln!(text, "# {origin}\n{line}").expect("writing to a string does not fail");
        } else {
            writeln!(text, "{line:width$}  # {origin}").expect("writing to a string does not fail");
        }
    }
    text + &MemoryLimit::of(&resolved.config()).map(memory_comment).unwrap_or_default()
}

fn memory_comment(limit: MemoryLimit) -> String {
    let [whole, ledger] = [limit.bytes, limit.ledger_bytes].map(|bytes| bytes >> 20);
    format!(
        "\n# The memory limit is {whole} MiB. `--memory-max off` switches it off.\n\
        # New holds get `Full` when the ledger needs {ledger} MiB.\n"
    )
}

fn section(setting: &ResolvedSetting) -> &'static str {
    setting.key.split_once('.').expect("setting keys have the form section.name").0
}

fn name(setting: &ResolvedSetting) -> &'static str {
    setting.key.split_once('.').expect("setting keys have the form section.name").1
}

/// The value as a TOML literal.
fn toml_literal(value: &SettingValue) -> String {
    match value {
        SettingValue::Bool(_) | SettingValue::Count(_) => value.to_string(),
        _ => toml::Value::String(value.to_string()).to_string(),
    }
}

fn to_json(resolved: &ResolvedConfig) -> Json {
    let limit = MemoryLimit::of(&resolved.config());
    let mut object = json!({
        "ok": true,
        "memory_limit_bytes": limit.map_or(0, |limit| limit.bytes),
        "ledger_limit_bytes": limit.map_or(0, |limit| limit.ledger_bytes),
    });
    for setting in resolved.settings() {
        let value = match &setting.value {
            SettingValue::Bool(on) => json!(on),
            SettingValue::Count(count) => json!(count),
            other => json!(other.to_string()),
        };
        object[section(setting)][name(setting)] = json!({ "value": value, "origin": setting.origin.to_string(), "default": setting.origin == SettingOrigin::Default });
    }
    object
}

fn errors_to_json(errors: &ConfigErrors) -> Json {
    let error_json = |error: &sluice_server::config::ConfigError| {
        json!({
            "key": error.key,
            "value": error.value,
            "origin": error.origin.to_string(),
            "problem": error.problem.to_string(),
        })
    };
    json!({ "ok": false, "errors": errors.errors().iter().map(error_json).collect::<Vec<_>>() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_config_parses_to_the_same_config() {
        let args = ConfigArgs::default()
            .with("node.data", "/tmp/a \"b\"\\c")
            .with("limits.idle_timeout", "90s");
        let resolved = resolve_config(&args).unwrap();
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), to_toml(&resolved)).unwrap();
        let again = resolve_config(&ConfigArgs::from_file(file.path())).unwrap();
        assert_eq!(again.config(), resolved.config());
    }

    #[test]
    fn a_long_value_does_not_move_the_comments_of_other_lines() {
        let data = format!("/{}", "directory/".repeat(5));
        let resolved = resolve_config(&ConfigArgs::default().with("node.data", &data)).unwrap();
        let text = to_toml(&resolved);
        assert!(text.contains(&format!("\n# --data\ndata = {data:?}\n")), "{text}");
        assert!(text.lines().all(|line| line.chars().count() <= WIDTH), "{text}");
    }

    #[test]
    fn the_memory_limit_is_explained_unless_it_is_off() {
        let with = |max| resolve_config(&ConfigArgs::default().with("limits.memory_max", max));
        let (limited, off) = (with("128MiB").unwrap(), with("off").unwrap());
        assert!(to_toml(&limited).contains("`Full` when the ledger needs 19 MiB"));
        assert_eq!(to_json(&limited)["memory_limit_bytes"], 128 << 20);
        assert_eq!(to_json(&off)["memory_limit_bytes"], 0);
    }

    #[test]
    fn the_threads_of_the_adapters_raise_those_of_the_net_unless_these_are_set() {
        let args = ConfigArgs::default().with("adapters.threads", "64");
        let net_threads = |args| resolve_config(&args).unwrap().config().node.net_threads;
        assert_eq!(net_threads(args.clone()), 64);
        assert_eq!(net_threads(args.with("node.net_threads", "2")), 2);
    }

    #[test]
    fn defaults_are_marked() {
        let resolved =
            resolve_config(&ConfigArgs::default().with("limits.idle_timeout", "90s")).unwrap();
        let text = to_toml(&resolved);
        let line =
            |start: &str| text.lines().find(|line| line.starts_with(start)).unwrap().to_owned();
        assert!(
            line("idle_timeout").contains("\"90s\"")
                && line("idle_timeout").ends_with("# --idle-timeout")
        );
        assert!(line("frame_timeout").ends_with("# default"));
        let json = to_json(&resolved);
        assert_eq!(json["limits"]["idle_timeout"]["default"], json!(false));
        assert_eq!(
            json["limits"]["connections_max"],
            json!({ "value": 16_000, "origin": "default", "default": true })
        );
    }
}
