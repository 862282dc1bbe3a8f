//! A node with the files of `sluice account` and `sluice certificates`, and the errors that
//! its clients get.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use sluice_launcher::free_address;
use sluice_testkit::command::{
    CommandResult, run_sluice, run_sluice_text, sluice_command, succeed,
};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::process::{FREE_PORTS, ServingProcess};
use sluice_testkit::saved_forms::saved_forms;
use sluice_testkit::{NatsServer, PostgresServer, until};

use crate::accounts::{account, new_token};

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
        ServingProcess::start_with(&data, &self.flags(FREE_PORTS))
    }

    /// Starts a node with a peer port. It has only these flags.
    fn init_and_serve(&self, flags: &[&str]) -> ServingProcess {
        let data = self.directory.path().join("data");
        let (code, text) =
            run_sluice_text(&[&["init", "--data", data.to_str().unwrap()], flags].concat());
        assert_eq!(code, 0, "{text}");
        ServingProcess::start_with(&data, flags)
    }

    /// Runs a command with this token. The command trusts the certificate of the node.
    fn run_as(&self, token: &str, args: &[&str]) -> CommandResult {
        let file = self.directory.path().join("token");
        fs::write(&file, format!("{token}\n")).unwrap();
        run_sluice(&[args, &["--trust", &self.ca, "--token-file", file.to_str().unwrap()]].concat())
    }
}

#[test]
fn a_token_file_with_other_lines_is_named_as_the_cause() {
    let saved_output = "added\n  name   shop\n  token  secret";
    let refused = SecurityFiles::create().run_as(saved_output, &["product", "list"]);
    assert_eq!((refused.code, &refused.json["error"]), (2, &"token_refused".into()));
    assert!(refused.json["message"].as_str().unwrap().contains("has 3 lines"), "{refused:?}");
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
fn accounts_tokens_and_certificates_may_be_saved_in_any_form() {
    let files = SecurityFiles::create();
    let token = files.directory.path().join("token");
    fs::write(&token, format!("{}\n", files.token)).unwrap();
    let token = token.display().to_string();
    let paths = files.node_flags.iter().filter(|flag| !flag.starts_with("--")).chain([&token]);
    let forms: Vec<_> =
        paths.map(|path| (path, saved_forms(&fs::read_to_string(path).unwrap()))).collect();
    let mut server = None;
    for form in 0..forms[0].1.len() {
        forms.iter().for_each(|(path, forms)| fs::write(path, &forms[form]).unwrap());
        assert_eq!(run_sluice(&files.flags(&["check-config"])).code, 0, "form {form}");
        let ops = &server.get_or_insert_with(|| files.serve()).ops;
        let digest = ["digest", "--ops", ops, "--deadline", "60s", "--wait", "60s"];
        let result =
            run_sluice(&[&digest[..], &["--trust", &files.ca, "--token-file", &token]].concat());
        assert_eq!(result.code, 0, "form {form}: {result:?}");
    }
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
        (run_sluice(&status), 2, "tls", "add --trust"),
    ];
    for (result, code, error, advice) in rows {
        assert_eq!(result.code_and_outcome(), (code, error), "{result:?}");
        assert!(result.message().contains(advice), "{result:?}");
    }
    // With `https://` alone, the command trusts the authorities of the operating system.
    let mut command = sluice_command();
    command.args(["digest", "--ops", &server.ops]);
    succeed(command.env("SSL_CERT_FILE", &files.ca).env("SLUICE_TOKEN", &files.token));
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
    assert!(statement.contains("SLUSTMT4") && statement.ends_with("200"), "{statement:?}");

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

#[test]
fn certificates_prints_each_host_once() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().to_str().unwrap();
    let created = run_sluice(&["certificates", path, "--host", "127.0.0.1,db1,db1"]);
    assert_eq!(created.json["hosts"], json!(["localhost", "127.0.0.1", "::1", "db1"]));
}

#[test]
fn status_warns_until_a_broken_file_is_valid_again() {
    let files = SecurityFiles::create();
    let mut server = files.serve();
    let status = || files.run_as(&files.token, &["status", "--ops", &server.ops]);
    let accounts = fs::read(&files.accounts).unwrap();
    fs::write(&files.accounts, "[monitor").unwrap();
    run(until("the warning", async || {
        let result = status();
        result.code == 1 && result.json["problems"].to_string().contains("sluice check-config")
    }));
    fs::write(&files.accounts, accounts).unwrap();
    run(until("the end of the warning", async || status().code == 0));
    let log = server.child.kill_and_read_stderr();
    assert!(log.contains("the accounts file is valid again"), "{log}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: 127.0.0.2")]
fn a_certificate_for_other_hosts_fails_check_config_but_the_node_only_warns() {
    let files = SecurityFiles::create();
    let check = |flags: &[&str]| run_sluice(&files.flags(&[&["check-config"], flags].concat()));
    assert_eq!(check(&["--listen", "10.0.0.1:7400"]).code, 0, "a single node is not checked");
    assert_eq!(check(&["--peer-listen", "[::1]:7401", "--advertise", "db1.example:1"]).code, 0);
    let wrong = check(&["--peer-listen", "10.0.0.1:7401", "--advertise", "db2.example:1"]);
    assert_eq!(wrong.code, 2);
    for (index, host) in ["10.0.0.1", "db2.example"].into_iter().enumerate() {
        let error = &wrong.json["errors"][index];
        assert!(error["key"] == "tls.certificate" && error.to_string().contains(host), "{wrong:?}");
    }
    let flags = files.flags(&[FREE_PORTS, &["--peer-listen", "127.0.0.2:0"]].concat());
    let mut server = files.init_and_serve(&flags);
    // The new certificate has another authority than the one in `tls.ca`.
    let other = SecurityFiles::create();
    for name in ["tls/node.pem", "tls/node.key"] {
        fs::copy(other.directory.path().join(name), files.directory.path().join(name)).unwrap();
    }
    let status = || other.run_as(&files.token, &["status", "--ops", &server.ops]);
    run(until("the new certificate", async || status().code == 0));
    let log = server.child.kill_and_read_stderr();
    assert!(log.contains("no authority in tls.ca has signed it"), "{log}");
    assert!(log.contains("does not name the advertised host 127.0.0.2"), "{log}");
}

#[test]
fn a_node_without_accounts_and_tls_explains_a_token_and_trust() {
    let (files, peer) = (SecurityFiles::create(), free_address().unwrap().to_string());
    let flags = [FREE_PORTS, &["--peer-listen", &peer]].concat();
    let server = files.init_and_serve(&flags);
    for command in [&["status", "--ops", &server.ops][..], &["node", "invite", "--cluster", &peer]]
    {
        let result = files.run_as("", command);
        assert_eq!(result.code_and_outcome(), (2, "tls"), "{command:?}: {result:?}");
        assert!(result.message().contains("neither --trust"), "{result:?}");
    }
    let token = files.directory.path().join("token");
    fs::write(&token, "foo").unwrap();
    let (code, error) =
        server.run_command(&format!("product show 42 --token-file {}", token.display()));
    let message = error["message"].as_str().unwrap();
    assert!(code == 2 && message.contains("connect without one"), "{error}");
    assert!(message.contains("reads its token from") && !message.contains("Pass the"), "{error}");
}

/// Sends bytes without TLS, and returns all that the port answers.
fn exchange(address: &str, request: &str) -> String {
    let (mut stream, mut reply) = (TcpStream::connect(address).unwrap(), String::new());
    stream.set_read_timeout(Some(Duration::from_secs(120))).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream.read_to_string(&mut reply).unwrap();
    reply
}

#[test]
fn the_redis_port_and_the_http_port_say_that_they_require_tls() {
    let (files, http) = (SecurityFiles::create(), free_address().unwrap().to_string());
    let flags = files.flags(&[FREE_PORTS, &["--http-listen", &http]].concat());
    let data = files.directory.path().join("data");
    let server = ServingProcess::start_with(&data, &flags);
    let reply = exchange(server.redis.strip_prefix("rediss://").unwrap(), "*1\r\n$4\r\nPING\r\n");
    assert!(reply.starts_with("-ERR this port requires TLS") && reply.ends_with("\r\n"), "{reply}");
    let reply = exchange(&http, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n");
    assert!(reply.starts_with("HTTP/1.1 400 ") && reply.contains("requires TLS"), "{reply}");
}

#[test]
fn the_redis_port_treats_an_empty_name_as_default() {
    let files = SecurityFiles::create();
    let flags = [FREE_PORTS, &["--accounts", files.accounts.to_str().unwrap()]].concat();
    let data = files.directory.path().join("data");
    let server = ServingProcess::start_with(&data, &flags);
    let log_in = |token: &str| {
        let auth = format!("*3\r\n$4\r\nAUTH\r\n$0\r\n\r\n${}\r\n{token}\r\n", token.len());
        exchange(server.redis.strip_prefix("redis://").unwrap(), &(auth + "*1\r\n$4\r\nQUIT\r\n"))
    };
    assert_eq!(log_in(&files.token), "+OK\r\n+OK\r\n");
    assert!(log_in("wrong").starts_with("-WRONGPASS"));
}

/// Runs a command until it has printed `started`, revokes its token, and checks how it ends.
fn check_exit_after_revocation(command: &[&str], started: &str) {
    let files = SecurityFiles::create();
    let admin = new_token(&files.accounts, "add admin --role operate");
    let [token, log] = ["reader.token", "log"].map(|name| files.directory.path().join(name));
    fs::write(&token, new_token(&files.accounts, "add reader --role consume --group *")).unwrap();
    let server = files.serve();
    let put = ["product", "put", "42", "--stock", "1", "--server", &server.url];
    assert_eq!(files.run_as(&admin, &put).code, 0);
    let flags = ["--server", &server.url, "--trust", &files.ca, "--json", "--token-file"];
    let process =
        CommandProcess::start(&[command, &flags, &[token.to_str().unwrap()]].concat(), &log);
    run(until("the start", async || process.log_output().contains(started)));
    assert_eq!(account(&files.accounts, "remove reader").code, 0);
    let error = || {
        let output = process.log_output();
        let mut objects =
            output.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        objects.find(|object| object["exit"].is_number())
    };
    run(until("the end of the command", async || error().is_some()));
    let error = error().unwrap();
    assert!(error["exit"] == 2 && error["error"] == "token_refused", "{error}");
}

#[test]
fn tail_exits_with_2_when_its_token_is_revoked() {
    check_exit_after_revocation(&["tail", "--from", "beginning"], "sequence");
}

#[test]
#[ignore = "needs PostgreSQL: apt-get install --no-install-recommends postgresql"]
fn the_sink_exits_with_2_when_its_token_is_revoked() {
    let postgres = PostgresServer::start();
    check_exit_after_revocation(&["postgres-sink", "--postgres", &postgres.url()], "connected");
}

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs nats-server: apt-get install --no-install-recommends nats-server"]
    fn the_relay_exits_with_2_when_its_token_is_revoked() {
        let nats = NatsServer::start();
        check_exit_after_revocation(&["relay", "--nats", &nats.url()], "started");
    }
}
