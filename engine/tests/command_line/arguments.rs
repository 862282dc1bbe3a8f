//! Tests of the command line without a server: which arguments are valid, and which exit codes
//! scripts get.

use std::process::Output;

use clap::{CommandFactory, Parser};
use serde_json::Value;
use sluice_engine::command::SluiceCli;
use sluice_testkit::command::sluice_command;

fn sluice(args: &[&str]) -> Output {
    sluice_command()
        .args(args)
        .env_remove("SLUICE_SERVER")
        .env_remove("SLUICE_OPS")
        .output()
        .unwrap()
}

fn out(output: &Output) -> &str {
    std::str::from_utf8(&output.stdout).unwrap()
}

fn err(output: &Output) -> &str {
    std::str::from_utf8(&output.stderr).unwrap()
}

fn json(output: &Output) -> Value {
    assert_eq!(out(output).lines().count(), 1, "expected one object: {}", out(output));
    serde_json::from_str(out(output)).unwrap()
}

/// Returns a port of this machine on which no process listens.
fn closed_port() -> u16 {
    sluice_launcher::free_address().unwrap().port()
}

/// Parses command lines. Each row says whether the line is valid.
fn parse(rows: &[(&str, bool)]) {
    for (line, parses) in rows {
        let arguments = ["sluice"].into_iter().chain(line.split_whitespace());
        let parsed = SluiceCli::try_parse_from(arguments);
        assert_eq!(
            parsed.is_ok(),
            *parses,
            "{line}: {:?}",
            parsed.err().map(|error| error.to_string())
        );
    }
}

#[test]
fn clap_accepts_the_declarations_of_all_arguments() {
    SluiceCli::command().debug_assert();
}

#[test]
fn valid_arguments_are_accepted_and_others_refused() {
    let id = "0198f5c2-3a4b-7c5d-8e6f-0123456789ab";
    let rows: &[(&str, bool)] = &[
        ("check-config", true),
        (
            "check-config --config sluice.toml --json --listen 127.0.0.1:1 --insecure-plaintext",
            true,
        ),
        ("check-config --insecure-plaintext=false", true),
        ("check-config --no-such-flag", false),
        ("status", true),
        ("status --ops 10.0.0.1:7480 --deadline 1s --json", true),
        ("digest", true),
        (
            "digest --ops 10.0.0.1:7480 --ops 10.0.0.2:7480 --at 17 --product 7 --wait 1m --json",
            true,
        ),
        ("digest --at now", false),
        ("reconcile --postgres postgres://shop@db/shop", true),
        (
            "reconcile --postgres postgres://db --table shop.orders --schema shop --group g \
             --at 7 --limit 0 --repair",
            true,
        ),
        ("reconcile", false),
        ("product put 7 --stock 1000", true),
        (
            "product put 7 --stock 1000 --per-user-limit 2 --hold 10m --opens +5m --closes 2026-11-28T20:00:00Z",
            true,
        ),
        ("product put 7 --unlimited", true),
        ("product put 7 --keep-stock --opens never", false),
        ("product put 7", false),
        ("product put 7 --stock 5 --unlimited", false),
        ("product put 7 --stock 5 --keep-stock", false),
        ("product put 7 --stock -5", false),
        ("product put 7 --stock 5 --hold 15", false),
        ("product put 7 --stock 5 --opens tomorrow", false),
        ("product put seven --stock 5", true),
        ("product show 7 --server sluice://a,b:7400", true),
        ("product list --first 8 --limit 10 --json", true),
        ("product restock 7 100", true),
        ("product restock 7", false),
        ("product write-off 7 100 --id 0000000000000000000000000000001f", true),
        ("product seal 7", true),
        ("cart hold A 7 --user 42", true),
        ("cart hold A 7=2 --user 42 --deadline 200ms --json", true),
        ("cart hold A 7", false),
        ("cart hold A 7=4294967296 --user 42", false),
        ("return A --id 00112233445566778899aabbccddeeff0", true),
        ("cancel 0000000000000000000000000000001f --reason 3", true),
        ("cancel xyz", true),
        ("show 0199f5c2", true),
        ("show 0199f5c2-3a4b-7c5d-8e6f-0123456789", true),
        ("cart hold A +7 --user 42", true),
        ("cart hold A 7 --user --json", false),
        ("product put SNK --keep-stock --reuse-name", false),
        ("product count SNK 0 --taken-at 2026-11-27T06:00Z", true),
        ("orders --state held", false),
        ("orders --user 7 --state refused", false),
        ("orders --user 7 --csv --json", false),
        ("serve-me", false),
        ("", false),
    ];
    parse(rows);
    for command in ["confirm", "cancel", "show", "watch"] {
        assert!(SluiceCli::try_parse_from(["sluice", command, id]).is_ok(), "{command}");
        assert!(SluiceCli::try_parse_from(["sluice", command]).is_err(), "{command}");
    }
}

#[test]
fn valid_arguments_of_stream_commands_are_accepted_and_others_refused() {
    parse(&[
        ("tail", true),
        (
            "tail --from 2026-11-27T20:00Z --product 7 --kind reserved,written-off --limit 5 --no-follow --json",
            true,
        ),
        ("tail --from yesterday", false),
        ("tail --kind sold", false),
        ("relay --nats nats://host:4222", true),
        (
            "relay --nats tls://a,b --creds f --group g --stream S --subject-prefix p \
             --payload binary --source s --json",
            true,
        ),
        (
            "relay --nats nats://host --duplicate-window 5m --replicas 3 \
             --server sluice://a,b:7400",
            true,
        ),
        ("relay", false),
        ("postgres-sink --postgres postgres://shop@db/shop", true),
        (
            "postgres-sink --postgres postgres://db/shop --group g --table s.t --accept-gap \
             --server sluice://a,b:7400 --json",
            true,
        ),
        ("postgres-sink", false),
        ("relay --nats a --nats-certificate c", false),
        ("relay --nats a --nats-key k", false),
        ("relay --webhook http://a --creds c", false),
        ("relay --webhook http://a --stream s", false),
        ("reconcile --catch-up --nats a --creds c --nats-certificate c --nats-key k", true),
        ("reconcile --catch-up --messages m --nats-trust t", false),
        ("relay --nats nats://host --payload xml", false),
        ("group list", true),
        (
            "group create orders --from end --kind confirmed --product 7 --product 8 --max-attempts 0 --retry-delay 1s",
            true,
        ),
        (
            "group create orders --session-timeout 5s --dead-letter-cancel-reason 3 --max-lag 100 --max-backlog 1000000 --update",
            true,
        ),
        ("group create", false),
        (
            "group create orders --update --kind all --product all --dead-letter-cancel-reason no",
            true,
        ),
        ("group create orders --update --from end", false),
        ("group create orders --dead-letter-cancel-reason never", false),
        ("group seek orders", false),
        ("group seek orders --to 10m --yes", true),
        ("group remove orders --yes", true),
        ("dead list orders --from 5", true),
        ("dead redrive orders 5 6", true),
        ("dead drop orders --all", true),
        ("dead drop orders", false),
        ("dead drop orders 5 --all", false),
        ("position orders 0000000000000000000000000000001f", true),
        ("position orders", false),
    ]);
}

#[test]
fn valid_arguments_of_drops_rooms_and_bans_are_accepted_and_others_refused() {
    parse(&[
        ("drop show drop", true),
        ("drop show Drop", false),
        ("drop change-secret drop --secret-id 0000000f", true),
        ("drop change-secret drop --secret-id 00000000", false),
        ("drop change-secret drop --secret-id f", false),
        ("drop key add drop 1 --key-file -", true),
        ("drop key add drop 1 --generate", false),
        ("drop ticket drop --user 7 --key 1 --key-file f --tier 255 --earliest +1h", true),
        ("drop ticket drop --user 7 --key 1 --key-file f --earliest never", false),
        ("cart hold A 7 --user 42 --ticket abc", false),
        ("room value drop 12ab", false),
        ("room claim drop --user 7 --place 12ab", false),
        ("room verify --file f --user 7", true),
        ("room verify drop --file f --user 7", true),
        ("room verify --user 7", false),
        ("room verify drop", false),
        ("ban add 7 8 --until +1h --reason 3", true),
        ("ban add", false),
        ("ban add 7 --file f", false),
        ("ban remove --file -", true),
    ]);
}

#[test]
fn the_flag_for_one_purchase_is_accepted_and_not_shown() {
    parse(&[("cart hold A 7 --user 42 --one-purchase", true)]);
    assert!(!out(&sluice(&["cart", "hold", "--help"])).contains("one-purchase"));
}

#[test]
fn the_help_lists_the_exit_codes() {
    let output = sluice(&["help", "commands"]);
    assert_eq!(output.status.code(), Some(0));
    for line in ["Exit codes:", "   1  refused", "   3  no final answer", "  70  internal error"] {
        assert!(out(&output).contains(line), "{}", out(&output));
    }
}

#[test]
fn the_help_lists_the_flags_of_the_settings() {
    let output = sluice(&["serve", "--help"]);
    for flag in
        ["--listen <HOST:PORT>", "--idle-timeout <TIME>", "--reply-bytes-max <SIZE>", "[limits]:"]
    {
        assert!(out(&output).contains(flag), "{flag} in {}", out(&output));
    }
}

#[test]
fn an_invalid_command_line_exits_with_2() {
    assert_eq!(sluice(&["cart", "hold"]).status.code(), Some(2));
    assert_eq!(sluice(&["nonsense"]).status.code(), Some(2));
    let output =
        sluice(&["show", "0000000000000000000000000000001f", "--server", "http://localhost"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(err(&output).contains("sluice://host:7400"), "{}", err(&output));
    let output = sluice(&["show", ""]);
    assert_eq!(output.status.code(), Some(2));
    assert!(err(&output).contains("a UUID or a text"), "{}", err(&output));
}

#[test]
fn an_invalid_configuration_exits_with_2_and_lists_all_errors() {
    let flags = ["check-config", "--connections-max", "0", "--listen", "0.0.0.0:1"];
    let output = sluice(&flags);
    assert_eq!((output.status.code(), out(&output)), (Some(2), ""));
    assert!(
        err(&output).contains("--connections-max: limits.connections_max = \"0\""),
        "{}",
        err(&output)
    );
    assert!(err(&output).contains("--insecure-plaintext"), "{}", err(&output));

    let output = sluice(&[&flags[..], &["--json"]].concat());
    assert_eq!(output.status.code(), Some(2));
    let object = json(&output);
    assert_eq!((&object["ok"], object["errors"].as_array().unwrap().len()), (&false.into(), 2));
    assert_eq!(object["errors"][0]["key"], "limits.connections_max");
}

#[test]
fn a_valid_configuration_is_printed_and_exits_with_0() {
    let output = sluice(&["check-config", "--idle-timeout", "90s"]);
    assert_eq!(output.status.code(), Some(0), "{}", err(&output));
    let table: toml::Table = out(&output).parse().unwrap();
    assert_eq!(table["limits"]["idle_timeout"].as_str(), Some("90s"));
    assert_eq!(
        json(&sluice(&["check-config", "--json"]))["node"]["listen"]["value"],
        "127.0.0.1:7400"
    );
}

#[test]
fn an_unreachable_server_exits_with_3() {
    let url = format!("sluice://127.0.0.1:{}", closed_port());
    let output = sluice(&[
        "cart",
        "hold",
        "A",
        "7",
        "--user",
        "42",
        "--server",
        &url,
        "--deadline",
        "100ms",
        "--json",
    ]);
    assert_eq!(output.status.code(), Some(3));
    let object = json(&output);
    assert_eq!(
        (&object["ok"], &object["error"], &object["exit"]),
        (&false.into(), &"disconnected".into(), &3.into())
    );
    assert!(object["message"].as_str().unwrap().contains("nothing was done"), "{object}");

    let address = format!("127.0.0.1:{}", closed_port());
    let output = sluice(&["status", "--ops", &address]);
    assert_eq!((output.status.code(), out(&output)), (Some(3), ""));
    assert!(
        err(&output).contains(&address) && err(&output).contains("Check that the node is running"),
        "{}",
        err(&output)
    );
}
