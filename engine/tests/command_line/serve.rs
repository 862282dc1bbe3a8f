//! Tests the binary as a user runs it: start, sell with the command line, stop and restart. The
//! tests also check the exit code of each command.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::os::unix::process::ExitStatusExt;
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;
use sluice_launcher::free_address;
use sluice_storage::wal::Backend;
use sluice_testkit::command::{expect_exit, sluice_binary, sluice_command};
use sluice_testkit::process::{FREE_PORTS, ServingProcess, spawn_server, spawn_server_with};

#[test]
fn each_command_of_a_shop_has_the_expected_outcome() {
    let data = tempfile::tempdir().unwrap();
    let server = ServingProcess::start(&data.path().join("data"));
    // Each row has a command, its exit code, and its outcome.
    let rows = [
        ("product put 7 --stock 3 --per-user-limit 2 --hold 10m", 0, "done"),
        ("product put 7 --stock 3 --per-user-limit 2 --hold 10m", 0, "unchanged"),
        ("product put 7 --stock 4", 1, "stock_differs"),
        ("product put 8 --keep-stock --per-user-limit 1", 1, "unknown_product"),
        ("product put 7 --stock 3 --hold 8d", 1, "invalid"),
        ("cart hold A 7=2 --user 42 --revision 1", 0, "reserved"),
        ("cart hold A 7=2 --user 42 --revision 1", 0, "reserved"),
        ("cart hold A 7=1 --user 42 --revision 1", 1, "changed"),
        ("cart hold B 7 --user 42", 1, "limit_reached"),
        ("cart hold B 7=2 --user 43", 1, "insufficient"),
        ("cart hold B 8 --user 43", 1, "unknown_product"),
        ("cart show A", 0, "reserved"),
        ("pay A", 0, "sold"),
        ("pay A", 0, "sold"),
        ("confirm B#1", 1, "unknown_reservation"),
        ("cancel A#1", 1, "already_confirmed"),
        ("cancel 0000000000000000000000000000002f --reason 3", 0, "tombstone"),
        ("product restock 7 5 --id 000000000000000000000000000000aa", 0, "done"),
        ("product restock 7 5 --id 000000000000000000000000000000aa", 0, "done"),
        ("product write-off 7 100", 1, "insufficient"),
        ("product write-off 7 6", 0, "done"),
        ("product seal 7", 0, "sealed"),
        ("product seal 7", 0, "unchanged"),
        ("product restock 7 1 --id in-21", 1, "sealed"),
        ("cart hold c1 7 --user 44", 1, "sold_out"),
        ("product put 9 --unlimited --opens +1h", 0, "done"),
        ("cart hold c2 9 --user 44", 1, "not_open"),
        ("product put 9 --keep-stock --opens now", 0, "done"),
        ("cart hold c3 9=5 --user 44", 0, "reserved"),
        ("show A#1", 0, "reservation"),
        ("show 0000000000000000000000000000004f", 1, "unknown_reservation"),
    ];
    for (line, exit, outcome) in rows {
        assert_eq!(server.outcome(line), (exit, outcome.to_owned()), "{line}");
    }
    let (_, product) = server.run_command("product show 7");
    assert_eq!(
        (&product["stock"], &product["free"], &product["sold"]),
        (&2.into(), &0.into(), &2.into()),
        "{product}"
    );
    let (_, list) = server.run_command("product list --first 8 --limit 5");
    assert_eq!(list["products"].as_array().unwrap().len(), 1);
    assert_eq!(
        (&list["products"][0]["product"], &list["products"][0]["held"]),
        (&9.into(), &5.into())
    );
    let (exit, status) = server.run_command("status");
    assert_eq!(
        (exit, &status["node"]["condition"], &status["ledger"]["conservation_error"]),
        (0, &"ready".into(), &0.into())
    );
    assert_eq!(server.stop(Signal::TERM), 0);
}

#[test]
fn product_put_changes_only_the_given_terms() {
    let data = tempfile::tempdir().unwrap();
    let server = ServingProcess::start(&data.path().join("data"));
    let (exit, created) =
        server.run_command("product put 7 --stock 3 --per-user-limit 2 --hold 10m --closes +1h");
    assert_eq!(
        (exit, &created["per_user_limit"], &created["hold_ms"]),
        (0, &2.into(), &600_000.into()),
        "{created}"
    );
    assert_eq!(server.outcome("product put 7 --stock 3"), (0, "unchanged".to_owned()));
    let (exit, changed) = server.run_command("product put 7 --stock 3 --hold 5m");
    assert_eq!((exit, &changed["outcome"]), (0, &"done".into()), "{changed}");
    let only = serde_json::json!({ "hold_ms": { "from": 600_000, "to": 300_000 } });
    assert_eq!(changed["changes"], only, "{changed}");
    let (_, shown) = server.run_command("product show 7");
    assert_eq!(
        (&shown["per_user_limit"], &shown["hold_ms"]),
        (&2.into(), &300_000.into()),
        "{shown}"
    );
    assert_eq!(shown["closes_ms"], created["closes_ms"], "{shown}");
    assert_eq!(server.stop(Signal::TERM), 0);
}

#[test]
fn sold_units_stay_sold_after_a_stop_and_after_a_kill() {
    let data = tempfile::tempdir().unwrap();
    let data = data.path().join("data");
    let server = ServingProcess::start(&data);
    assert_eq!(server.outcome("product put 7 --stock 3").0, 0);
    assert_eq!(server.outcome("cart hold A 7 --user 1").0, 0);
    assert_eq!(server.stop(Signal::INT), 0);
    let server = ServingProcess::start(&data);
    assert_eq!(server.outcome("pay A"), (0, "sold".to_owned()));
    drop(server);
    let server = ServingProcess::start(&data);
    assert_eq!(server.run_command("show A#1").1["state"], "confirmed");
    assert_eq!(server.run_command("product show 7").1["sold"], 1);
}

#[test]
fn a_data_directory_in_use_exits_with_4_and_a_port_in_use_with_2() {
    let data = tempfile::tempdir().unwrap();
    let server = ServingProcess::start(&data.path().join("one"));
    let free = ["--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0"];
    let (code, stderr) = spawn_server(&data.path().join("one"), &free).wait_for_exit();
    assert_eq!(code, 4, "{stderr}");
    assert!(stderr.contains("in use"), "{stderr}");

    let used_address = server.url.strip_prefix("sluice://").unwrap();
    let (code, stderr) = spawn_server(
        &data.path().join("two"),
        &["--listen", used_address, "--ops-listen", "127.0.0.1:0"],
    )
    .wait_for_exit();
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("--listen"), "{stderr}");

    let (code, stderr) =
        spawn_server(&data.path().join("two"), &["--listen", "0.0.0.0:0"]).wait_for_exit();
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("--insecure-plaintext"), "{stderr}");
    assert!(stderr.contains("--insecure-no-accounts"), "{stderr}");
}

#[test]
fn serve_prints_the_address_of_each_open_port() {
    let data = tempfile::tempdir().unwrap();
    let rows: [(&str, &[&str]); 2] =
        [("auto", &["redis", "http", "ops", "data"]), ("off", &["http", "ops", "data"])];
    for (redis, expected) in rows {
        let free = ["--listen", "127.0.0.1:0", "--ops-listen", "127.0.0.1:0"];
        let flags = [&free[..], &["--redis-listen", redis]].concat();
        let mut child = spawn_server(&data.path().join(redis), &flags);
        let mut stdout = BufReader::new(child.stdout.take().unwrap());
        let mut first = String::new();
        stdout.read_line(&mut first).unwrap();
        assert!(first.contains(" serves clients at sluice://127.0.0.1:"), "{first}");
        child.signal(Signal::TERM);
        assert_eq!(child.wait_for_code(), 0);
        let mut lines: Vec<String> = stdout.lines().map(Result::unwrap).collect();
        let last = lines.pop().unwrap();
        let ops = lines.iter().find_map(|line| line.strip_prefix("  ops   ")).unwrap();
        assert_eq!(last, format!("Open the console at {ops}/console"));
        let names: Vec<_> =
            lines.iter().filter_map(|line| line.split_whitespace().next()).collect();
        assert_eq!(names, expected, "{lines:?}");
    }
}

/// After a kill, the kernel needs a moment to close the ports of the previous process.
#[test]
fn a_node_waits_for_an_ops_port_that_is_still_in_use() {
    let data = tempfile::tempdir().unwrap();
    let address = free_address().unwrap().to_string();
    let previous = TcpListener::bind(&address).unwrap();
    let flags = ["--json", "--listen", "127.0.0.1:0", "--ops-listen", &address];
    let child = spawn_server(&data.path().join("data"), &flags);
    std::thread::sleep(Duration::from_millis(300));
    drop(previous);
    assert_eq!(ServingProcess::wait_until_ready(child).stop(Signal::TERM), 0);
}

/// The exit code 1 would tell a script that the nodes disagree.
#[test]
fn digest_exits_with_3_if_a_node_no_longer_has_the_events() {
    let ops_port = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = ops_port.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        let (mut stream, _) = ops_port.accept().unwrap();
        BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
        let body = r#"{"error": "too long ago", "code": "not_retained"}"#;
        write!(stream, "HTTP/1.0 410 Gone\r\n\r\n{body}").unwrap();
    });
    let output = expect_exit(sluice_command().args(["digest", "--json", "--ops", &address]), 3);
    assert!(output.contains("not_retained"), "{output}");
}

/// A build without the feature `failpoints` must ignore the environment variables for fail points
/// and mutants, and must not contain their names. With the feature, the binary must contain all
/// these names. This shows that the search for them works.
#[test]
fn a_build_for_users_has_no_fail_points() {
    let is_for_tests = cfg!(feature = "failpoints");
    for name in [
        "SLUICE_FAILPOINTS",
        "SLUICE_MUTANTS",
        "snapshot.renamed",
        "create.identity_rename",
        "token_not_returned",
    ] {
        // grep exits with 0 if it finds the text, and with 1 if it does not.
        let grep = Command::new("grep").args(["-qaF", name]).arg(sluice_binary()).status();
        assert_eq!(grep.unwrap().code(), Some(i32::from(!is_for_tests)), "{name}");
    }
    let directory = tempfile::tempdir().unwrap();
    let mut command = sluice_command();
    command
        .env("SLUICE_FAILPOINTS", "create.done=kill")
        .env("SLUICE_MUTANTS", "token_not_returned");
    let mut child = spawn_server_with(command, &directory.path().join("data"), FREE_PORTS);
    if is_for_tests {
        assert_eq!(child.wait().unwrap().signal(), Some(Signal::KILL.as_raw()));
    } else {
        assert_eq!(ServingProcess::wait_until_ready(child).stop(Signal::TERM), 0);
    }
}

#[test]
fn a_damaged_newest_snapshot_is_replaced_by_the_older_one_and_the_log() {
    // The older snapshot is useful only if the log still has all entries after it. sled deletes
    // single entries, so with sled the test notices even one missing entry. The segment store
    // deletes only whole files.
    for backend in Backend::ALL {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().join("data");
        let server = ServingProcess::start_with(&data, &["--log-backend", backend.name()]);
        assert_eq!(server.outcome("product put 7 --stock 3").0, 0);
        assert_eq!(server.outcome("cart hold A 7 --user 1").0, 0);
        assert_eq!(server.stop(Signal::TERM), 0);
        let server = ServingProcess::start(&data);
        assert_eq!(server.outcome("cart hold B 7 --user 2").0, 0);
        drop(server);
        let newest = std::fs::read_dir(data.join("snapshots"))
            .unwrap()
            .map(|file| file.unwrap().path())
            .max()
            .unwrap();
        let mut bytes = std::fs::read(&newest).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        std::fs::write(&newest, bytes).unwrap();
        let server = ServingProcess::start(&data);
        assert_eq!(server.run_command("show A#1").1["state"], "held");
        assert_eq!(server.run_command("show B#1").1["state"], "held");
        assert_eq!(server.run_command("product show 7").1["free"], 1);
    }
}

#[test]
fn only_its_owner_can_enter_the_data_directory() {
    use std::os::unix::fs::PermissionsExt;
    let parent = tempfile::tempdir().unwrap();
    let data = parent.path().join("data");
    let mode =
        |name: &str| std::fs::metadata(data.join(name)).unwrap().permissions().mode() & 0o777;
    // The second start finds a directory as earlier releases have left it.
    for _ in 0..2 {
        let mut with_umask = Command::new("sh");
        with_umask.args(["-c", r#"umask 022 && exec "$0" "$@""#]).arg(sluice_binary());
        assert_eq!(ServingProcess::start_through(with_umask, &data, &[]).stop(Signal::TERM), 0);
        assert_eq!([mode("."), mode("IDENTITY")], [0o700, 0o600]);
        std::fs::set_permissions(&data, std::fs::Permissions::from_mode(0o755)).unwrap();
    }
}
