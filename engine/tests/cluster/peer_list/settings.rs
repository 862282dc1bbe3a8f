//! Settings from the environment, and the errors of the list and the secret.

use std::fs;
use std::process::Command;

use serde_json::Value;
use sluice_server::config::{ConfigArgs, resolve_config};
use sluice_testkit::command::sluice_command;

use super::hosts::ListedHosts;

fn check_config(command: &mut Command, flags: &[&str]) -> (Value, String) {
    let output = command.args(["check-config", "--json"]).args(flags).output().unwrap();
    (serde_json::from_slice(&output.stdout).unwrap(), String::from_utf8(output.stderr).unwrap())
}

#[test]
fn every_setting_can_come_from_the_environment() {
    let defaults = resolve_config(&ConfigArgs::default()).unwrap();
    let variable = |key: &str| format!("SLUICE_{}", key.replace('.', "_").to_uppercase());
    let mut command = sluice_command();
    command.envs(defaults.settings().iter().map(|it| (variable(it.key), it.value.to_string())));
    let (json, warnings) = check_config(&mut command, &[]);
    assert_eq!(warnings, "");
    for setting in defaults.settings() {
        let (section, name) = setting.key.split_once('.').unwrap();
        assert_eq!(json[section][name]["origin"], variable(setting.key), "{json}");
    }
}

#[test]
fn a_variable_ranks_between_flag_and_file_and_a_misspelt_one_is_named() {
    let hosts = ListedHosts::new();
    let (file, mut command) = (hosts.path(1, "toml"), hosts.command(1, &[]));
    fs::write(&file, "adapters.deadline = '5s'\nops.connections_max = 5").unwrap();
    command.env("SLUICE_CONFIG", file).env("SLUICE_DATA", "a").env("SLUICE_OPS_LISTN", "b");
    command.env("SLUICE_OPS_PORT", "7480").env("SLUICE_PEERS_SERVICE_HOST", "127.0.0.1");
    let (json, warnings) = check_config(&mut command, &["--records-expected", "2000"]);
    assert_eq!(json["ops"]["connections_max"]["value"], 5);
    assert_eq!(json["adapters"]["deadline"]["value"], "30s");
    assert_eq!(json["limits"]["records_expected"]["value"], 2000);
    let meant: Vec<_> = warnings.lines().filter_map(|line| line.rsplit(' ').next()).collect();
    assert_eq!(meant, ["SLUICE_NODE_DATA?", "SLUICE_OPS_LISTEN?"]);
}

#[test]
fn a_mistake_names_its_variable_and_its_cause() {
    let hosts = ListedHosts::new();
    hosts.write_secret(2, "password");
    for (name, value, cause) in [
        ("SLUICE_PEERS_LIST", "a:7501,A:7501", "different addresses"),
        ("SLUICE_PEERS_LIST", "a,b", "db1:7401"),
        ("SLUICE_PEERS_LIST", "0.0.0.0:7501", "reach each other"),
        ("SLUICE_PEERS_LIST", "127.0.0.1:7501,a:1", "must contain this node"),
        ("SLUICE_PEERS_LISTEN", "off", "must be set"),
        ("SLUICE_PEERS_SECRET_FILE", "off", "must be set"),
        ("SLUICE_PEERS_SECRET_FILE", hosts.path(2, "secret").to_str().unwrap(), "at least 32"),
        ("SLUICE_NODE_DATA", "", "a path"),
    ] {
        let (json, _) = check_config(hosts.command(1, &[]).env(name, value), &[]);
        let error = &json["errors"][0];
        assert!(error["origin"] == name && error["problem"].to_string().contains(cause), "{json}");
    }
    let output = hosts.command(2, &[]).arg("serve").output().unwrap();
    assert_eq!(output.status.code(), Some(2));
    assert!(!String::from_utf8(output.stderr).unwrap().contains("password"));
}
