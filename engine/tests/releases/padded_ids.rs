//! A shop of release 71fa258f pads its users and products with zeros, and keeps doing so.
//!
//! In the recorded data, users 20 and 21 are banned, and user 1 is at the limit of product 2.
//! Deliberately not here: the recorded commands with padded users (`second_data`).

use std::fs;

use serde_json::{Value, json};
use sluice_client::{Return, UserKey};
use sluice_testkit::resp_client::RespClient;

use crate::recorded_nodes::RecordedNodes;

async fn open() -> RecordedNodes {
    RecordedNodes::open("71fa258f", "stopped").await
}

/// The outcome of a command, and its whole answer.
fn run(nodes: &RecordedNodes, line: &str) -> (String, Value) {
    let answer = nodes.run(line)["lines"][0].clone();
    (answer["outcome"].as_str().or(answer["error"].as_str()).unwrap().to_owned(), answer)
}

#[tokio::test]
async fn bans_and_limits_apply_on_each_port_and_after_each_kind_of_restart() {
    let mut nodes = open().await;
    let token = fs::read_to_string(nodes.dir.path().join("admin.token")).unwrap();
    for round in 0..3 {
        let mut redis = RespClient::connect(nodes.port_address("redis")).unwrap();
        redis.call(&format!("AUTH {}", token.trim())).unwrap();
        for (product, user, expected) in [(1, "020", "banned"), (2, "001", "limit_reached")] {
            let line = format!("SLUICE.CART r{round}{user} HOLD {user} ITEM {product} 1");
            assert_eq!(redis.call(&line).unwrap().status(), expected);
            let body = json!({ "user": user, "items": [{ "product": product, "quantity": 1 }] });
            nodes.http().expect(&format!("PUT /v1/carts/h{round}{user} {body}"), 409, expected);
            for items in [format!("{product}"), format!("3 {product}")] {
                let line = format!("cart hold c{round}{user} {items} --user {user}");
                assert_eq!(run(&nodes, &line).0, expected);
            }
        }
        if round == 0 {
            nodes.kill();
        } else {
            nodes.stop();
        }
        nodes.start().await;
    }
}

#[tokio::test]
async fn a_padded_user_is_its_number_in_bans_lookups_tickets_lines_and_returns() {
    let nodes = open().await;
    assert_eq!(nodes.answer("ban show 0020")["user"], 20);
    assert_eq!(nodes.answer("ban remove 020 20")["users"], 1);
    assert_eq!(run(&nodes, "ban show 20").0, "not_banned");
    let write = |list| fs::write(nodes.dir.path().join("bans"), list).unwrap();
    write("060 +1h\n60 never");
    assert!(run(&nodes, "ban add --file bans").1.to_string().contains("with other terms"));
    write("0060\n61\n0062 never 4");
    assert_eq!(nodes.answer("ban add --file bans")["changed"], 3);
    assert_eq!(nodes.answer("ban show 62")["reason"], 4);
    assert_eq!(nodes.answer("ban list --first-user 061 --limit 1")["user"], 61);

    let held = nodes.answer("cart hold B 1 3 --user 070");
    nodes.answer(&format!("payment settle {} pay-B", held["reference"].as_str().unwrap()));
    assert_eq!(nodes.answer("show B#1")["user"], 70);
    // Each line has the position of the ledger, which moves.
    let list = |user: &str| {
        let mut output = nodes.run(&format!("orders --user {user}"));
        let lines = output["lines"].as_array_mut().unwrap();
        lines.pop();
        for line in lines {
            let fields = line.as_object_mut().unwrap();
            fields.retain(|name, _| !matches!(name.as_str(), "index" | "ledger_time_ms"));
        }
        output
    };
    assert_eq!(list("0070"), list("70"));
    assert!(nodes.run("orders --user 0070").to_string().contains("B#1"));
    let client = nodes.client().await;
    let returned =
        client.return_units(&Return::new("B#1").with_id("R-1").user("070").item(1, 1)).await;
    assert!(returned.unwrap().report().is_success);
    let users = ["070", "+70", " 70", "00"].map(UserKey::from).to_vec();
    assert_eq!(
        client.stored_users(users).await.unwrap(),
        ["70", "+70", " 70", "0"].map(Into::into)
    );

    let issue = "drop ticket drop --key 1 --key-file 1.key --earliest 2026-01-01T00:00Z --valid-for 100000d --tier 1";
    let ticket = nodes.answer(&format!("{issue} --user 071"))["ticket"].clone();
    let ticket = ticket.as_str().unwrap();
    for (user, expected) in [("072", "bad_ticket"), ("071", "reserved"), ("71", "reserved")] {
        let line = format!("cart hold T{user} 10 --user {user} --ticket {ticket}");
        assert_eq!(run(&nodes, &line).0, expected, "{user}");
    }
    let place = nodes.answer("room join later --user 073")["place"].clone();
    for (user, expected) in [("074", "bad_place"), ("0073", "queueing"), ("73", "queueing")] {
        let line = format!("room claim later --user {user} --place {}", place.as_str().unwrap());
        assert_eq!(run(&nodes, &line).0, expected, "{user}");
    }
    assert!(run(&nodes, "room verify queue --user 031").1["exact_place"].is_u64());
}

#[tokio::test]
async fn a_padded_product_is_created_as_its_number_until_the_shop_uses_names() {
    let nodes = open().await;
    for _ in 0..2 {
        assert_eq!(nodes.answer("product put 0055 --stock 5")["product"], 55);
    }
    for product in ["55", "055"] {
        nodes.answer(&format!("cart hold P{product} {product} --user 7"));
        assert_eq!(nodes.answer(&format!("show P{product}#1"))["product"], 55);
    }
    nodes.answer("product put SNK --stock 5");
    assert_eq!(nodes.answer("product put 0056 --stock 5")["product"], "0056");
    assert_eq!(nodes.answer("product show 0055")["free"], 3);
}
