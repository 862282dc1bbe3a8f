//! `sluice relay` without a broker. The test program `connectors` has the faults with one.

use sluice_testkit::command::run_sluice;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::{ServerHarness, run, seed};
use sluice_testkit::until;

const GROUP: &str = "relay-nats";

#[test]
fn an_unsupported_destination_is_reported_without_its_password() {
    let result = run_sluice(&["relay", "--nats", "kafka://me:s3cret@host:9092"]);
    assert_eq!(result.code_and_outcome(), (2, "usage"));
    assert_eq!(
        result.message(),
        "--nats has an address of Kafka: use `sluice relay --kafka HOST:9092`"
    );
    let result = run_sluice(&["relay", "--nats", "nats://me:s3cret@host:port"]);
    assert_eq!(result.code_and_outcome(), (2, "usage"));
    assert!(!result.json.to_string().contains("s3cret"), "{}", result.json);
}

#[test]
fn a_relay_waits_for_an_unreachable_broker_and_can_be_stopped() {
    run(async {
        let harness = ServerHarness::start(seed(), &[]).await;
        let closed_address = sluice_launcher::free_address().unwrap();
        let log = harness.dir.path().join("relay");
        let nats = format!("nats://me:s3cret@{closed_address}");
        let mut relay =
            CommandProcess::start(&["relay", "--nats", &nats, "--server", &harness.url], &log);
        let errors = || relay.log_output().matches("NATS cannot be reached at").count();
        until("two error messages of the relay", async || errors() >= 2).await;
        relay.stop();
        assert!(!relay.log_output().contains("s3cret"));
        assert_eq!(
            harness.client().await.group(GROUP).await.unwrap(),
            None,
            "the relay joined a group without a broker"
        );
    });
}
