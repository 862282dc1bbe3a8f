//! A node with the files of `sluice account` and `sluice certificates`, as its ops port shows it.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

use sluice_testkit::until;

use crate::accounts::{account, new_token};
use crate::command::{CommandResult, run_sluice, run_sluice_text};
use crate::process::{FREE_PORTS, ServingProcess, spawn_server};
use crate::run;

/// Certificates, and an accounts file with the account `monitor`.
struct SecurityFiles {
    directory: tempfile::TempDir,
    accounts: PathBuf,
    token: String,
    ca: String,
    node_flags: Vec<String>,
}

impl SecurityFiles {
    fn create() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let accounts = directory.path().join("accounts.toml");
        let token = new_token(&accounts, "add monitor --role observe");
        let tls = directory.path().join("tls");
        let created = run_sluice(&["certificates", tls.to_str().unwrap(), "--host", "db1.example"]);
        let mut node_flags: Vec<String> =
            serde_json::from_value(created.json["node_flags"].clone()).unwrap();
        node_flags.extend(["--accounts".to_owned(), accounts.display().to_string()]);
        let ca = created.json["client_flags"][1].as_str().unwrap().to_owned();
        Self { directory, accounts, token, ca, node_flags }
    }

    fn flags<'a>(&'a self, others: &[&'a str]) -> Vec<&'a str> {
        others.iter().copied().chain(self.node_flags.iter().map(String::as_str)).collect()
    }

    fn serve(&self) -> ServingProcess {
        let data = self.directory.path().join("data");
        ServingProcess::wait_until_ready(spawn_server(&data, &self.flags(FREE_PORTS)))
    }

    /// Runs a command with this token. The command trusts the certificate of the node.
    fn run_as(&self, token: &str, args: &[&str]) -> CommandResult {
        let file = self.directory.path().join("token");
        fs::write(&file, format!("{token}\n")).unwrap();
        run_sluice(&[args, &["--trust", &self.ca, "--token-file", file.to_str().unwrap()]].concat())
    }
}

#[test]
fn tokens_rotate_without_a_restart() {
    let files = SecurityFiles::create();
    let server = files.serve();
    let digest = |token: &str| files.run_as(token, &["digest", "--ops", &server.ops]);
    assert_eq!(digest(&files.token).code, 0);
    let new = new_token(&files.accounts, "rotate monitor");
    run(until("the new token", async || digest(&new).code == 0));
    assert_eq!(digest(&files.token).code, 0, "the old token stays valid");
    assert_eq!(account(&files.accounts, "revoke monitor").code, 0);
    run(until("the revocation", async || digest(&files.token).code != 0));
    assert_eq!(digest(&files.token).code_and_outcome(), (2, "token_refused"));
    assert_eq!(digest(&new).code, 0);
}

#[test]
fn status_says_which_credential_is_missing() {
    let files = SecurityFiles::create();
    let shop = new_token(&files.accounts, "add shop --role buy");
    let server = files.serve();
    let address = server.ops.strip_prefix("https://").unwrap();
    let status = ["status", "--ops", address, "--deadline", "60s"];
    assert_eq!(files.run_as(&files.token, &status).json["node"]["node"], 1);
    let rows = [
        (files.run_as("", &status), 2, "token_refused", "--token-file or SLUICE_TOKEN"),
        (files.run_as("a\nb", &status), 2, "usage", "a line break"),
        (files.run_as(&shop, &status), 2, "forbidden", "shop needs the role observe"),
        (run_sluice(&status), 3, "unavailable", "add --trust"),
    ];
    for (result, code, error, advice) in rows {
        assert_eq!(result.code_and_outcome(), (code, error), "{result:?}");
        assert!(result.message().contains(advice), "{result:?}");
    }
    // With `https://` alone, the command trusts the authorities of the operating system.
    let mut command = Command::new(env!("CARGO_BIN_EXE_sluice"));
    command.args(["digest", "--ops", &server.ops]);
    let output = command.env("SSL_CERT_FILE", &files.ca).env("SLUICE_TOKEN", &files.token).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
}

#[test]
#[ignore = "needs curl"]
fn curl_reads_the_ops_port_over_tls() {
    let files = SecurityFiles::create();
    let admin = new_token(&files.accounts, "add admin --role operate");
    let server = files.serve();
    let curl = |token: &str, flags: &[&str], path: &str| {
        let output = Command::new("curl")
            .args(["--silent", "--show-error", "--noproxy", "*", "--max-time", "120"])
            .args(["--cacert", &files.ca, "--write-out", "%{http_code}"])
            .args(["--header", &format!("Authorization: Bearer {token}")])
            .args(flags)
            .arg(format!("{}{path}", server.ops))
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    };
    for version in [&["--tlsv1.3"][..], &["--tls-max", "1.2"]] {
        assert!(curl(&files.token, version, "/metrics").ends_with("# EOF\n200"));
    }
    assert!(curl("wrong", &[], "/metrics").ends_with("401"));
    assert_eq!(curl("wrong", &[], "/healthz"), r#"{"ok":true}200"#);
    assert!(curl(&files.token, &[], "/statement").ends_with("403"));
    let statement = curl(&admin, &[], "/statement");
    assert!(statement.contains("SLUSTMT1") && statement.ends_with("200"), "{statement:?}");

    fs::write(&files.accounts, "[monitor").unwrap();
    let is_reported = async || curl(&admin, &[], "/metrics").contains("\nsluice_reload_errors 1\n");
    run(until("the metric of the failed reload", is_reported));
}

#[test]
fn the_printed_configuration_can_be_loaded_again() {
    let files = SecurityFiles::create();
    let line = "check-config --listen 10.0.0.1:7400 --host-names a.example,b.example \
        --redis-listen off --http-listen [::]:7380";
    let flags = files.flags(&line.split(' ').collect::<Vec<_>>());
    let (code, text) = run_sluice_text(&flags);
    assert_eq!(code, 0, "{text}");
    let path = files.directory.path().join("sluice.toml");
    fs::write(&path, &text).unwrap();
    let (_, again) = run_sluice_text(&["check-config", "--config", path.to_str().unwrap()]);
    let table: toml::Table = again.parse().unwrap();
    assert_eq!(table, text.parse().unwrap());
    assert_eq!(table["access"]["host_names"].as_str(), Some("a.example,b.example"));
    assert_eq!(table["tls"]["ca"].as_str(), Some(files.ca.as_str()));
}

#[test]
fn check_config_names_the_settings_whose_files_cannot_be_used() {
    let (files, other) = (SecurityFiles::create(), SecurityFiles::create());
    let [key, other_key] =
        [&files, &other].map(|files| files.directory.path().join("tls/node.key"));
    fs::copy(other_key, key).unwrap();
    fs::write(&files.accounts, "[shop]\nroles = ['sell']").unwrap();
    let result = run_sluice(&files.flags(&["check-config"]));
    let errors = result.json["errors"].as_array().unwrap_or_else(|| panic!("{result:?}"));
    let keys: Vec<_> = errors.iter().map(|error| error["key"].as_str().unwrap()).collect();
    assert_eq!((result.code, keys), (2, vec!["access.accounts", "tls.key"]));
    assert!(errors[0]["problem"].as_str().unwrap().contains("line 2"), "{result:?}");
}

#[test]
fn certificates_prints_the_flags_and_never_replaces_a_file() {
    let directory = tempfile::tempdir().unwrap();
    let command = ["certificates", directory.path().to_str().unwrap()];
    let with_port = run_sluice(&[&command[..], &["--host", "db1:7400"]].concat());
    assert_eq!(with_port.code_and_outcome(), (2, "usage"));
    let (code, text) = run_sluice_text(&command);
    assert!(code == 0 && text.contains("--tls-ca") && text.contains("--trust"), "{text}");
    assert_eq!(run_sluice(&command).code_and_outcome(), (1, "exists"));
}
