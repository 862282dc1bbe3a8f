//! What all connector commands refuse before they connect to a destination.

use sluice_testkit::TestServer;
use sluice_testkit::command::run_sluice_text;

fn refusal(line: &str, server: &TestServer) -> String {
    let line = format!("{line} --server {}", server.url());
    let (code, text) = run_sluice_text(&line.split(' ').collect::<Vec<_>>());
    assert!(code == 2 && !text.contains("hunter2"), "{line}: {code} {text}");
    text
}

#[test]
fn an_address_of_another_kind_says_what_to_use_and_shows_no_password() {
    let server = TestServer::start();
    let reconcile = format!("reconcile --ops {}", server.ops_address());
    let commands = [
        ("postgres-sink", "postgres"),
        ("mysql-sink", "mysql"),
        (&reconcile, "postgres"),
        (&reconcile, "mysql"),
        ("relay", "nats"),
        ("relay", "kafka"),
        ("relay", "rabbitmq"),
        ("relay", "rocketmq"),
        ("relay", "webhook"),
    ];
    for (scheme, right_flag, advice) in [
        ("postgresql://", "postgres", "sluice postgres-sink --postgres postgres://"),
        ("MySQL://", "mysql", "sluice mysql-sink --mysql mysql://"),
        ("nats://", "nats", "sluice relay --nats"),
        ("SASL_SSL://", "kafka", "sluice relay --kafka"),
        ("amqps://", "rabbitmq", "sluice relay --rabbitmq amqp://"),
        ("https://", "webhook", "sluice relay --webhook"),
        ("jdbc:mysql://", "", "--mysql mysql://"),
        ("mysql:host=", "", "--mysql mysql://"),
        ("postgresql+psycopg://", "", "--postgres postgres://"),
        ("rocketmq://", "rocketmq", "sluice relay --rocketmq"),
        ("pulsar://", "", "sluice relay --webhook"),
    ] {
        for (command, flag) in commands.iter().filter(|(_, flag)| *flag != right_flag) {
            let line =
                format!("{command} --{flag} {scheme}shop:hunter2@{}/shop", server.ops_address());
            let text = refusal(&line, &server);
            assert!(
                text.contains(&format!("--{flag} has")) && text.contains(advice),
                "{line}: {text}"
            );
        }
    }
}

#[test]
fn a_port_for_metrics_that_is_in_use_is_named() {
    let server = TestServer::start();
    let line = format!("relay --nats {0} --metrics-listen {0}", server.ops_address());
    assert!(refusal(&line, &server).contains("another address with --metrics-listen"));
}

#[test]
#[cfg(not(feature = "kafka"))]
fn a_build_without_a_connector_says_how_to_get_it() {
    let server = TestServer::start();
    let line = format!("relay --kafka shop:hunter2@{}", server.ops_address());
    assert!(refusal(&line, &server).contains("--features kafka"));
}
