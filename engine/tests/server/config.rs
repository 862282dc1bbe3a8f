//! The configuration: precedence of its sources, rejected values, and error messages.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Command, FromArgMatches};
use sluice_server::config::{
    Config, ConfigArgs, ConfigError, ConfigErrors, SettingOrigin, SettingProblem, resolve_config,
};

/// Loads a configuration from the text of a file and from command-line flags.
fn load(file: &str, flags: &[&str]) -> Result<Config, ConfigErrors> {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("sluice.toml");
    std::fs::write(&path, file).unwrap();
    Config::load(&args(&[&["--config", path.to_str().unwrap()], flags].concat()))
}

fn args(flags: &[&str]) -> ConfigArgs {
    let command = ConfigArgs::augment_args(Command::new("sluice"));
    let matches = command.try_get_matches_from([&["sluice"], flags].concat()).unwrap();
    ConfigArgs::from_arg_matches(&matches).unwrap()
}

/// The mistakes in a file and flags, as `place key: problem`.
fn errors_in(file: &str, flags: &[&str]) -> Vec<String> {
    let errors = load(file, flags).expect_err("the configuration has mistakes");
    errors.errors().iter().map(describe_error).collect()
}

fn describe_error(error: &ConfigError) -> String {
    let place = match &error.origin {
        SettingOrigin::Default => "default".to_owned(),
        SettingOrigin::File { line, .. } => format!("line {line}"),
        SettingOrigin::Flag(flag) => format!("--{flag}"),
        SettingOrigin::Variable(name) => name.clone(),
    };
    let problem = match &error.problem {
        SettingProblem::Unreadable { .. } => "unreadable".to_owned(),
        SettingProblem::UnknownHost { .. } => "unknown host".to_owned(),
        SettingProblem::OutOfRange { .. } => "out of range".to_owned(),
        SettingProblem::UnknownKey { nearest } => {
            format!("unknown, nearest {}", nearest.unwrap_or("none"))
        }
        SettingProblem::Conflict { .. } => "conflict".to_owned(),
        SettingProblem::Unprotected { lacks_tls: false, .. } => "no accounts".to_owned(),
        SettingProblem::Unprotected { lacks_accounts: false, .. } => "no TLS".to_owned(),
        SettingProblem::Unprotected { .. } => "unprotected".to_owned(),
        SettingProblem::FileUnusable { .. } => "unusable".to_owned(),
        SettingProblem::FileUnreadable { .. } => "no file".to_owned(),
        SettingProblem::Syntax { .. } => "syntax".to_owned(),
    };
    format!("{place} {}: {problem}", error.key)
}

#[test]
fn the_defaults_are_a_valid_configuration() {
    let config = Config::load(&ConfigArgs::default()).unwrap();
    assert_eq!(config.node.listen, "127.0.0.1:7400".parse::<SocketAddr>().unwrap());
    assert_eq!(config.node.listen.port(), sluice_protocol::DEFAULT_PORT);
    assert_eq!(config.ops.listen, "127.0.0.1:7480".parse::<SocketAddr>().unwrap());
    assert_eq!(config.node.data, PathBuf::from("./sluice-data"));
    assert!(config.node.net_threads >= 1);
    let settings = config.cluster.ledger_settings();
    assert_eq!(
        settings,
        sluice_core::ledger::settings::LedgerSettings::default(),
        "the defaults of the configuration and of the ledger differ"
    );
}

#[test]
fn a_flag_overrides_the_file_and_the_file_overrides_the_default() {
    let file = "[limits]\nconnections_max = 5\nidle_timeout = '20s'\n[log]\nsnapshot_every_bytes = '2MiB'\n";
    let open = ["--insecure-plaintext", "--insecure-no-accounts", "--listen", "0.0.0.0:1"];
    let config = load(file, &[&["--connections-max", "6"], &open[..]].concat()).unwrap();
    assert_eq!(config.limits.connections_max, 6);
    assert_eq!(config.limits.idle_timeout, Duration::from_secs(20));
    assert_eq!(config.log.snapshot_every_bytes, 2 << 20);
    assert_eq!(config.limits.handshake_timeout, Duration::from_secs(5));
    assert!(config.node.insecure_plaintext);
    assert_eq!(config.node.listen.to_string(), "0.0.0.0:1");
}

#[test]
fn every_setting_can_be_given_as_a_flag_and_in_a_file() {
    let defaults = resolve_config(&ConfigArgs::default()).unwrap();
    let command = ConfigArgs::augment_args(Command::new("sluice"));
    for setting in defaults.settings() {
        let value = setting.value.to_string();
        let flag = command.get_arguments().find(|arg| arg.get_id() == setting.key).unwrap();
        let flag_text = format!("--{}={value}", flag.get_long().unwrap());
        let by_flag = resolve_config(&args(&[&flag_text])).unwrap();
        let (section, name) = setting.key.split_once('.').unwrap();
        let quoted = if value.parse::<u64>().is_ok() || value.parse::<bool>().is_ok() {
            value
        } else {
            format!("{value:?}")
        };
        let by_file = load(&format!("{section}.{name} = {quoted}"), &[]).unwrap();
        assert_eq!(by_flag.config(), defaults.config(), "{flag_text}");
        assert_eq!(by_file, defaults.config(), "{section}.{name} = {quoted}");
        assert!(
            by_flag
                .settings()
                .iter()
                .any(|s| s.key == setting.key && s.origin != SettingOrigin::Default)
        );
    }
}

#[test]
fn each_error_names_its_setting_and_place() {
    let rows: &[(&str, &[&str], &[&str])] = &[
        ("[limits]\nconnections_max = 0", &[], &["line 2 limits.connections_max: out of range"]),
        ("[limits]\nconnections_max = -1", &[], &["line 2 limits.connections_max: unreadable"]),
        ("limits.connections_max = 1.5", &[], &["line 1 limits.connections_max: unreadable"]),
        ("limits.connections_max = []", &[], &["line 1 limits.connections_max: unreadable"]),
        ("limits.connections_max = {}", &[], &["line 1 limits.connections_max: unreadable"]),
        (
            "limits.frames_in_flight_max = 257",
            &[],
            &["line 1 limits.frames_in_flight_max: out of range"],
        ),
        ("limits.idle_timeout = 15", &[], &["line 1 limits.idle_timeout: unreadable"]),
        ("limits.idle_timeout = '999ms'", &[], &["line 1 limits.idle_timeout: out of range"]),
        ("limits.reply_bytes_max = '1KiB'", &[], &["line 1 limits.reply_bytes_max: out of range"]),
        (
            "limits.conections_max = 1",
            &[],
            &["line 1 limits.conections_max: unknown, nearest limits.connections_max"],
        ),
        ("listen = '127.0.0.1:1'", &[], &["line 1 listen: unknown, nearest node.listen"]),
        ("[limit]\ndeferred_requests_max = 1", &[], &["line 1 limit: unknown, nearest none"]),
        ("[node.listen]\nport = 1", &[], &["line 1 node.listen: unreadable"]),
        ("cluster.records_max = 1", &[], &["line 1 cluster.records_max: out of range"]),
        (
            "cluster.outcome_retention = '3651d'",
            &[],
            &["line 1 cluster.outcome_retention: out of range"],
        ),
        ("node.data = ''", &[], &["line 1 node.data: unreadable"]),
        ("node.insecure_plaintext = 'maybe'", &[], &["line 1 node.insecure_plaintext: unreadable"]),
        ("node.log_filter = 'info=='", &[], &["line 1 node.log_filter: unreadable"]),
        ("node.net_threads = 0", &[], &["line 1 node.net_threads: out of range"]),
        ("node.listen = 'localhost'", &[], &["line 1 node.listen: unreadable"]),
        ("node.listen = '0.0.0.0:7400'", &[], &["line 1 node.listen: unprotected"]),
        ("", &["--ops-listen", "[::]:7480"], &["--ops-listen ops.listen: unprotected"]),
        ("", &["--listen", "127.0.0.1:7480"], &["default ops.listen: conflict"]),
        (
            "limits.request_budget_max = '100ms'",
            &[],
            &["default limits.request_budget_default: conflict"],
        ),
        (
            "",
            &["--request-budget-max", "61s"],
            &["--request-budget-max limits.request_budget_max: out of range"],
        ),
        ("[limits\n", &[], &["line 1 : syntax"]),
        ("log.open_timeout = '2m'\nlog.open_timeout = '3m'", &[], &["line 2 : syntax"]),
    ];
    for (file, flags, expected) in rows {
        assert_eq!(errors_in(file, flags), *expected, "{file} {flags:?}");
    }
}

#[test]
fn all_errors_are_listed_at_once() {
    let file =
        "[limits]\nconnections_max = 0\nidle_time = '5s'\n\n[node]\nlisten = '10.0.0.1:7400'\n";
    let flags = ["--net-threads", "many", "--ops-listen", "nowhere"];
    let expected = [
        "line 3 limits.idle_time: unknown, nearest limits.idle_timeout",
        "--net-threads node.net_threads: unreadable",
        "line 2 limits.connections_max: out of range",
        "--ops-listen ops.listen: unreadable",
        "line 6 node.listen: unprotected",
    ];
    assert_eq!(errors_in(file, &flags), expected);
}

#[test]
fn the_message_contains_the_place_the_value_and_what_is_allowed() {
    let errors =
        load("[limits]\nconnections_max = 0\n", &["--listen", "192.0.2.1:7400"]).unwrap_err();
    let text = errors.to_string();
    assert!(text.starts_with("the configuration has 2 errors:\n"), "{text}");
    let line = "sluice.toml:2: limits.connections_max = \"0\": out of range; allowed is a whole number from 1 to 1000000";
    assert!(text.contains(line), "{text}");
    assert!(
        text.contains(
            "--listen: node.listen = \"192.0.2.1:7400\": is reachable from other machines"
        ),
        "{text}"
    );
    for advice in ["--accounts", "--insecure-no-accounts", "--tls-key", "--insecure-plaintext"] {
        assert!(text.contains(advice), "{text}");
    }
}

/// The errors for these flags, without their places. The list is empty if the flags are valid.
fn problems(line: &str) -> Vec<String> {
    let errors = Config::load(&args(&line.split_whitespace().collect::<Vec<_>>())).err();
    let errors = errors.iter().flat_map(ConfigErrors::errors).map(describe_error);
    errors.map(|error| error.split_once(' ').unwrap().1.to_owned()).collect()
}

#[test]
fn each_port_beyond_loopback_needs_accounts_and_tls_unless_they_are_waived() {
    let ports = [
        ("listen", "node.listen"),
        ("peer-listen", "peers.listen"),
        ("ops-listen", "ops.listen"),
        ("redis-listen", "adapters.redis_listen"),
        ("http-listen", "adapters.http_listen"),
    ];
    let rows = [
        ("", Some("unprotected")),
        ("--insecure-plaintext", Some("no accounts")),
        ("--tls-certificate c --tls-key k --tls-ca a", Some("no accounts")),
        ("--insecure-no-accounts", Some("no TLS")),
        ("--accounts a", Some("no TLS")),
        ("--accounts a --insecure-plaintext", None),
        ("--accounts a --tls-certificate c --tls-key k --tls-ca a", None),
        ("--insecure-no-accounts --insecure-plaintext", None),
    ];
    for (flag, key) in ports {
        assert_eq!(problems(&format!("--{flag} [::1]:1")), [""; 0]);
        for (flags, problem) in rows {
            let expected = Vec::from_iter(problem.map(|problem| format!("{key}: {problem}")));
            assert_eq!(problems(&format!("--{flag} 10.0.0.1:1 {flags}")), expected, "{flags}");
        }
    }
}

#[test]
fn the_settings_for_tls_must_be_complete() {
    let rows: [(&str, &[&str]); 6] = [
        ("--tls-certificate c", &["tls.key: conflict"]),
        ("--tls-key k", &["tls.certificate: conflict"]),
        ("--tls-ca a", &["tls.certificate: conflict"]),
        ("--tls-certificate c --tls-key k", &[]),
        ("--tls-certificate c --tls-key k --peer-listen 127.0.0.1:1", &["tls.ca: conflict"]),
        ("--tls-certificate c --tls-key k --tls-ca a --peer-listen 127.0.0.1:1", &[]),
    ];
    for (flags, expected) in rows {
        assert_eq!(problems(flags), expected, "{flags}");
    }
}

#[test]
fn no_two_ports_may_overlap() {
    let rows: [(&str, &[&str]); 7] = [
        ("--redis-listen 127.0.0.1:7400", &["adapters.redis_listen: conflict"]),
        ("--http-listen 127.0.0.1:7379", &["adapters.http_listen: conflict"]),
        ("--http-listen 127.0.0.1:7379 --redis-listen off", &[]),
        ("--ops-listen 127.0.0.1:7380", &["adapters.http_listen: conflict"]),
        ("--ops-listen 127.0.0.1:7380 --listen 127.0.0.1:1", &[]),
        ("--http-listen 0.0.0.0:7480", &["adapters.http_listen: conflict"]),
        ("--http-listen 10.0.0.1:7480", &[]),
    ];
    for (flags, expected) in rows {
        let flags = format!("{flags} --insecure-no-accounts --insecure-plaintext");
        assert_eq!(problems(&flags), expected, "{flags}");
    }
}

#[test]
fn suggested_arguments_name_files_by_their_absolute_paths() {
    let flags = args(&["--accounts", "accounts.toml", "--tls-ca", "off"]);
    let absolute = std::env::current_dir().unwrap().join("accounts.toml");
    assert_eq!(
        flags.to_absolute_arguments("/data".as_ref()),
        ["--accounts", absolute.to_str().unwrap(), "--tls-ca", "off"]
    );
}

#[test]
fn both_listeners_may_use_port_0() {
    let args =
        ConfigArgs::default().with("node.listen", "127.0.0.1:0").with("ops.listen", "127.0.0.1:0");
    assert_eq!(Config::load(&args).unwrap().node.listen.port(), 0);
}

#[test]
fn a_missing_configuration_file_is_an_error() {
    let errors = Config::load(&args(&["--config", "/nonexistent/sluice.toml"])).unwrap_err();
    assert_eq!(
        errors.errors().iter().map(describe_error).collect::<Vec<_>>(),
        ["line 0 : no file"]
    );
}

#[test]
fn a_log_filter_cannot_switch_the_log_off_by_mistake() {
    let filter =
        |text: &str| load("", &["--log-filter", text]).map(|config| config.node.log_filter);
    for (text, read) in [
        ("warning", "warn"),
        ("WARNING, sluice-server = debug", "warn,sluice_server=debug"),
        ("info,other=debug", "info,other=debug"),
        ("sluice_storage::wal", "sluice_storage::wal=trace"),
        ("off", "off"),
    ] {
        assert_eq!(filter(text).unwrap(), read);
    }
    assert!(filter("").is_err());
    for (text, word) in [
        ("inof", "inof"),
        ("sluce=info", "sluce"),
        ("sluice_storge=debug", "sluice_storge"),
        ("raft=debug,inof", "inof"),
    ] {
        let error = filter(text).unwrap_err().to_string();
        assert!(error.contains(&format!("\"{word}\" is neither")), "{error}");
    }
}

#[test]
fn settings_are_read_as_people_write_them() {
    let typed = "\u{feff}[node]\rlisten = 'sluice://127.0.0.1:1'\rinsecure_plaintext = 'Yes'\r\
        [access]\rhost_names = ['a.example', 'b.example']\r\
        [limits]\rconnections_max = '10,000'\ridle_timeout = '1h30m'\r\
        [stream]\rretention_bytes = '16GB'\r";
    let clean = "node.listen = '127.0.0.1:1'\nnode.insecure_plaintext = true\n\
        access.host_names = 'a.example,b.example'\nlimits.connections_max = 10000\n\
        limits.idle_timeout = '90m'\nstream.retention_bytes = '16000000000B'";
    assert_eq!(load(typed, &[]).unwrap(), load(clean, &[]).unwrap());
    for data in ["'$HOME/sluice'", "'~ann/sluice'", "'C:\\sluice'", "'data '", "['a']", "true"] {
        assert_eq!(
            errors_in(&format!("node.data = {data}"), &[]),
            ["line 1 node.data: unreadable"]
        );
    }
    let error = load("limits.connections_max = 16.000", &[]).unwrap_err().to_string();
    assert!(error.contains("16.000") && error.contains("unclear"), "{error}");
}

#[test]
fn a_file_with_the_retired_settings_of_0_1_3_is_valid() {
    load("[limits]\nrefusals_remembered = 3000000\nid_age_max = \"30s\"\n", &[]).unwrap();
}
