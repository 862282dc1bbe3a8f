//! Tests the stream commands of the command line with a real server: tail, groups, dead letters and
//! queue positions.

use std::process::Stdio;

use serde_json::{Value, json};
use sluice_client::shop::Settlement;
use sluice_client::{Cart, Client, ConsumerMessage, Count, ProductTerms, Shop};
use sluice_testkit::TestServer;
use sluice_testkit::command::run_step;
use sluice_testkit::command::{
    CommandResult, json_lines, run_sluice, run_sluice_text, sluice_command,
};
use sluice_testkit::harness::run;

use crate::carts::{hold, hold_all};

/// A server, and the command line that connects to it.
struct CliFixture(TestServer);

impl CliFixture {
    fn new() -> Self {
        Self(TestServer::start())
    }

    fn args<'a>(&self, line: &'a str, url: &'a str) -> Vec<&'a str> {
        line.split_whitespace().chain(["--server", url]).collect()
    }

    /// Runs a command that prints one result, or a [step](run_step).
    fn run(&self, line: &str) -> CommandResult {
        let url = self.0.url();
        let (code, json) = run_step(line, |line| {
            let result = run_sluice(&self.args(line, &url));
            (result.code, result.json)
        });
        CommandResult { code, json }
    }

    /// Runs a command that prints lines. Returns its exit code and the lines.
    fn lines(&self, line: &str) -> (i32, Vec<Value>) {
        let url = self.0.url();
        let (code, text) = run_sluice_text(&[&self.args(line, &url)[..], &["--json"]].concat());
        (code, json_lines(&text))
    }

    /// Runs a command, and returns its text output.
    fn run_text(&self, line: &str) -> String {
        let url = self.0.url();
        run_sluice_text(&self.args(line, &url)).1
    }

    /// Holds one unit of product 7 in the cart `of-USER`. Returns the order and the sequence.
    fn hold(&self, user: u64) -> (String, u64) {
        let result = self.run(&format!("cart hold of-{user} 7 --user {user}"));
        assert_eq!(result.code_and_outcome(), (0, "reserved"));
        let order = result.json["order"].as_str().unwrap().to_owned();
        (order, result.json["sequence"].as_u64().unwrap())
    }
}

/// Returns the field `name` of each line.
fn each<'a>(lines: &'a [Value], name: &str) -> Vec<&'a Value> {
    lines.iter().map(|line| &line[name]).collect()
}

#[test]
fn tail_prints_the_selected_events() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    assert_eq!(cli.run("product put 8 --stock 10").code, 0);
    let (id, sequence) = cli.hold(42);
    assert_eq!(cli.run("pay of-42").code, 0);

    let (code, all) = cli.lines("tail --from beginning --no-follow");
    let kinds =
        ["terms_changed", "restocked", "terms_changed", "restocked", "reserved", "confirmed"];
    assert_eq!(
        (code, each(&all, "kind")),
        (0, kinds.iter().map(|kind| json!(kind)).collect::<Vec<_>>().iter().collect())
    );
    let sequences: Vec<u64> = all.iter().map(|line| line["sequence"].as_u64().unwrap()).collect();
    assert_eq!(sequences, [1, 2, 3, 4, 5, 6]);
    assert_eq!((&all[4]["id"], &all[4]["user"], sequence), (&json!(id), &json!(42), 5));

    let (_, selected) =
        cli.lines("tail --from beginning --no-follow --product 7 --kind reserved,confirmed");
    assert_eq!(selected, all[4..]);
    let (_, one) = cli.lines("tail --from 4 --limit 1");
    assert_eq!(one, all[3..4]);
    assert_eq!(cli.lines("tail --no-follow"), (0, Vec::new()));
    assert_eq!(cli.lines("tail --from 1h --no-follow").1, all);
    let text = cli.run_text("tail --from 5 --no-follow");
    assert!(text.contains("  reserved       1 of product 7\n    user 42  id "), "{text}");
}

#[test]
fn tail_prints_later_events_when_they_happen() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    let url = cli.0.url();
    let mut command = sluice_command();
    command
        .args(["tail", "--from", "3", "--limit", "1", "--json", "--server", &url])
        .stdout(Stdio::piped());
    let tail = command.spawn().unwrap();
    // Creating the product caused events 1 and 2. `tail` starts at 3, which is this reservation.
    let (id, _) = cli.hold(42);
    let output = tail.wait_with_output().unwrap();
    let line: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(
        (output.status.code(), &line["sequence"], &line["id"]),
        (Some(0), &json!(3), &json!(id))
    );
}

#[test]
fn groups_can_be_created_shown_moved_and_removed() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    let ((id, _), (second_id, _)) = (cli.hold(42), cli.hold(43));
    let create = "group create orders --kind reserved,confirmed --product 7 --max-attempts 3 --retry-delay 10ms --max-lag 50";
    assert_eq!(cli.run(create).code_and_outcome(), (0, "created"));
    assert_eq!(cli.run(create).code_and_outcome(), (1, "exists"));
    // Settings that are not given stay unchanged. `shown` below verifies this.
    let changed = cli.run("group create orders --update --max-backlog 100000");
    assert_eq!(changed.code_and_outcome(), (0, "changed"));
    assert_eq!(changed.json["changes"], json!({ "max_backlog": { "from": "all", "to": 100_000 } }));
    assert_eq!(
        cli.run("group create nobody --update --max-backlog 5").code_and_outcome(),
        (1, "unknown_group")
    );
    for wrong in ["Orders", "mixed --kind all,confirmed", "mixed --product 7 --product all"] {
        assert_eq!(cli.run(&format!("group create {wrong}")).code, 2, "{wrong}");
    }
    assert_eq!(
        cli.run("group create others --session-timeout 1ms").code_and_outcome(),
        (1, "invalid")
    );

    let shown = cli.run("group show orders").json;
    let expected = json!({
        "group": "orders", "cursor": 0, "lag": 4, "members": 0, "dead_letters": 0, "kinds": "reserved, confirmed",
        "products": "7", "max_attempts": 3, "retry_delay_ms": 10, "max_lag": 50, "max_backlog": 100_000,
    });
    for (name, value) in expected.as_object().unwrap() {
        assert_eq!(shown[name], *value, "{name} in {shown}");
    }
    let listed = cli.run("group list").json;
    assert_eq!(
        (&listed["groups"][0]["group"], &listed["groups"][0]["lag"]),
        (&json!("orders"), &json!(4))
    );
    assert_eq!(cli.run("group show nobody").code_and_outcome(), (1, "unknown_group"));

    let position = cli.run(&format!("position orders {id}"));
    assert_eq!(
        (position.code_and_outcome(), &position.json["events_ahead"]),
        ((0, "next"), &json!(0))
    );
    let position = cli.run(&format!("position orders {second_id}"));
    assert_eq!(
        (position.code_and_outcome(), &position.json["events_ahead"]),
        ((0, "waiting"), &json!(1))
    );
    assert_eq!(cli.run(&format!("position nobody {id}")).code_and_outcome(), (1, "unknown_group"));
    assert_eq!(
        cli.run("position orders 0000000000000000000000000000001f").code_and_outcome(),
        (1, "unknown_reservation")
    );

    let refused = cli.run("group seek orders --to end");
    assert_eq!(
        (refused.code_and_outcome(), &refused.json["skipped_events"]),
        ((1, "confirmation_required"), &json!(4))
    );
    assert_eq!(cli.run("group show orders").json["cursor"], 0);
    assert_eq!(cli.run("group seek orders --to end --yes").code_and_outcome(), (0, "moved"));
    assert_eq!(cli.run("group show orders").json["lag"], 0);
    assert_eq!(cli.run(&format!("position orders {id}")).code_and_outcome(), (0, "acknowledged"));

    assert_eq!(cli.run("group remove orders").code_and_outcome(), (1, "confirmation_required"));
    assert_eq!(cli.run("group remove orders --yes").code_and_outcome(), (0, "removed"));
    assert_eq!(cli.run("group remove orders --yes").code_and_outcome(), (1, "unknown_group"));
    assert_eq!(cli.run_text("group list"), "no groups\n");
}

#[test]
fn a_refusal_does_not_show_the_settings_that_were_asked_for() {
    let cli = CliFixture::new();
    let refused = cli.run("group accept-exchanges nobody");
    assert_eq!(refused.code_and_outcome(), (1, "unknown_group"));
    assert_eq!(refused.json.get("accepts_exchanges"), None);
}

#[test]
fn dead_letters_can_be_listed_redriven_and_dropped() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    let sequences = [cli.hold(1).1, cli.hold(2).1, cli.hold(3).1];
    run(async {
        let client = Client::connect(&cli.0.url()).await.unwrap();
        let mut consumer = client.consume("orders").open().await.unwrap();
        let mut parked = 0;
        while parked < sequences.len() {
            match consumer.next().await.unwrap().unwrap() {
                ConsumerMessage::Event(delivery) if delivery.event().user.0 != 0 => {
                    delivery.park(9).unwrap();
                }
                ConsumerMessage::Event(delivery) => delivery.ack().unwrap(),
                ConsumerMessage::Parked { .. } => parked += 1,
                other => panic!("{other:?}"),
            }
        }
        consumer.close().await.unwrap();
    });
    let listed = cli.run("dead list orders").json;
    let dead_letters = listed["dead_letters"].as_array().unwrap();
    assert_eq!(
        each(dead_letters, "sequence"),
        sequences.map(|sequence| json!(sequence)).iter().collect::<Vec<_>>()
    );
    assert_eq!(
        (&dead_letters[0]["cause"], &dead_letters[0]["kind"]),
        (&json!(9), &json!("reserved"))
    );
    assert_eq!(cli.run("group show orders").json["dead_letters"], 3);

    assert_eq!(
        cli.run(&format!("dead redrive orders {}", sequences[0])).code_and_outcome(),
        (0, "redriven")
    );
    assert_eq!(cli.run("dead redrive orders 1").code_and_outcome(), (1, "unknown_dead_letter"));
    run(async {
        let client = Client::connect(&cli.0.url()).await.unwrap();
        let mut consumer = client.consume("orders").open().await.unwrap();
        let delivery = consumer.next().await.unwrap().unwrap().delivery().unwrap();
        assert_eq!((delivery.event().sequence, delivery.is_redriven()), (sequences[0], true));
        delivery.ack().unwrap();
        consumer.close().await.unwrap();
    });
    let dropped = cli.run("dead drop orders --all");
    assert_eq!((dropped.code_and_outcome(), &dropped.json["dropped"]), ((0, "dropped"), &json!(2)));
    assert_eq!(cli.run_text("dead list orders"), "no dead letters\n");
    assert_eq!(cli.run("dead list nobody").code_and_outcome(), (1, "unknown_group"));
}

#[test]
fn watch_exits_with_the_outcome_of_the_reservation() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    let ((sold, _), (unsold, _)) = (cli.hold(1), cli.hold(2));
    assert_eq!(cli.run("pay of-1").code, 0);
    assert_eq!(cli.run(&format!("cancel {unsold}")).code, 0);
    for (id, code, state) in [(sold, 0, "confirmed"), (unsold, 1, "cancelled")] {
        let (exit, lines) = cli.lines(&format!("watch {id}"));
        assert_eq!((exit, each(&lines, "state")), (code, vec![&json!(state)]));
    }
}

#[test]
fn the_status_reports_a_lagging_group_until_it_has_caught_up() {
    let cli = CliFixture(TestServer::start_with_config(|config| {
        config.with("stream.lag_alarm_age", "1s")
    }));
    let ops = cli.0.ops_address().to_string();
    let lag_status = || {
        let groups = run_sluice(&["status", "--ops", &ops]).json["groups"].clone();
        (groups[0]["group"].clone(), groups[0]["lag"].clone(), groups[0]["is_late"].clone())
    };
    let wait_for = |expected: (Value, Value, Value)| {
        sluice_testkit::wait_for(|| lag_status() == expected);
    };
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    assert_eq!(cli.run("group create orders").code, 0);
    wait_for((json!("orders"), json!(2), json!(true)));
    let text = run_sluice_text(&["status", "--ops", &ops]).1;
    assert!(text.contains("Consumer group orders lags by 2 events"), "{text}");
    assert_eq!(cli.run("group seek orders --to end --yes").code, 0);
    wait_for((json!("orders"), json!(0), json!(false)));
}

#[test]
fn a_queueing_answer_exits_with_3_and_contains_no_position() {
    let cli = CliFixture::new();
    assert_eq!(cli.run("product put 7 --stock 10").code, 0);
    assert_eq!(cli.run("product put 8 --stock 0").code, 0);
    assert_eq!(cli.run("group create orders --from end --max-lag 2").code, 0);
    // `Queueing` exits with 3. A refusal exits with 1. The codes differ because after `Queueing`
    // nothing was done and the client may try again.
    let hold = |nth: u32| cli.run(&format!("cart hold of-{nth} 7 --user 42"));
    let (nth, queued) = (0..).map(|nth| (nth, hold(nth))).find(|(_, it)| it.code != 0).unwrap();
    assert_eq!(queued.code_and_outcome(), (3, "queueing"));
    assert!(queued.json.get("place").is_none(), "{queued:?}");
    // A product without stock is refused at once.
    assert_eq!(cli.run("cart hold none 8 --user 42").code_and_outcome(), (1, "insufficient"));
    assert_eq!(cli.run("group seek orders --to end --yes").code, 0);
    assert_eq!(hold(nth).code_and_outcome(), (0, "reserved"));
}

#[test]
fn tail_groups_and_dead_letters_show_texts_and_counts() {
    let cli = CliFixture::new();
    run(async {
        let client = Client::connect(&cli.0.url()).await.unwrap();
        let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
        for product in ["SNK", "snk", "07", "7"] {
            assert!(client.put_product(product, 3, terms).await.unwrap().is_done());
        }
        let cart = Cart::new("o\n", "ann\x1b[2J").item("SNK", 2).with_note("gift\u{202e}");
        let (_, reference) = hold(&client, cart).await;
        assert!(client.set_count(Count::new("SNK", 0).with_id("c-1")).await.unwrap().is_done());
        let settled = Shop::new(client).settle(reference, "pay").await.unwrap();
        assert!(matches!(settled, Settlement::Refund { .. }), "{settled:?}");
    });
    let text = cli.run_text("tail --from 9 --no-follow --product SNK");
    for part in [
        "2 of product SNK\n    user ann\\u{1b}[2J  id o\\n#1  held for 10m 0s\n    \
         note gift\\u{202e}\n",
        "counted        0 of product SNK\n    id c-1  shortfall 2\n",
        "id o\\n#1  reason shortfall\n",
        "written off    2 of product SNK\n    pays a shortfall\n",
    ] {
        assert!(text.contains(part), "{part:?} in {text}");
    }
    for (flag, product) in [("snk", json!("snk")), ("07", json!("07")), ("7", json!(7))] {
        let (_, lines) = cli.lines(&format!("tail --from beginning --no-follow --product {flag}"));
        assert_eq!(each(&lines, "product"), [&product; 2]);
    }

    assert_eq!(cli.run("group create g --product Snk").code_and_outcome(), (1, "unknown_product"));
    assert_eq!(cli.run("group create g --product SNK --product 7 --kind reserved,counted").code, 0);
    assert_eq!(cli.run("group show g").json["products"], "SNK, 7");
    run(async {
        let client = Client::connect(&cli.0.url()).await.unwrap();
        let mut consumer = client.consume("g").open().await.unwrap();
        let mut parked = 0;
        while parked < 2 {
            match consumer.next().await.unwrap().unwrap() {
                // A revoked delivery comes again.
                ConsumerMessage::Event(delivery) => _ = delivery.park(1),
                _ => parked += 1,
            }
        }
        consumer.close().await.unwrap();
    });
    let letters = cli.run("dead list g").json["dead_letters"].clone();
    let texts = ["product", "user", "id", "note"].map(|name| letters[0][name].as_str());
    assert_eq!(texts, ["SNK", "ann\x1b[2J", "o\n#1", "gift\u{202e}"].map(Some), "{letters}");
    assert_eq!([&letters[1]["kind"], &letters[1]["id"]], ["counted", "c-1"]);
    assert!(cli.run_text("dead list g").contains("o\\n#1"));
}

#[test]
fn failed_deliveries_with_the_longest_texts_fit_into_their_reports() {
    const ORDERS: usize = 100;
    let cli = CliFixture::new();
    run(async {
        let client = Client::connect(&cli.0.url()).await.unwrap();
        let name = |nth: usize| format!("{nth:x>128}");
        let terms = ProductTerms { hold_ms: 600_000, ..ProductTerms::default() };
        assert!(client.put_product(name(0), 1_000, terms).await.unwrap().is_done());
        let cart = |nth| Cart::new(&name(nth)[6..], name(nth)).item(name(0), 1).with_note([1; 256]);
        assert_eq!(hold_all(&client, (0..ORDERS).map(cart)).await, ORDERS);
        assert_eq!(cli.run("group create g --kind reserved").code, 0);
        let mut consumer = client.consume("g").open().await.unwrap();
        // In the second round all are redriven, so none waits for another.
        for is_redriven in [false, true] {
            let (mut open, mut parked) = (Vec::new(), 0);
            while parked < ORDERS {
                match consumer.next().await.unwrap().unwrap() {
                    ConsumerMessage::Event(delivery) => {
                        assert_eq!(delivery.texts().note(), Some(&[1; 256][..]));
                        open.push(delivery);
                    }
                    _ => parked += 1,
                }
                if !is_redriven || open.len() == ORDERS {
                    open.drain(..).for_each(|delivery| _ = delivery.park(1));
                }
            }
            assert_eq!(cli.run("dead redrive g --all").json["redriven"], ORDERS);
        }
    });
}
