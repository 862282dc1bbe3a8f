//! `sluice status --drop` names what a drop lacks, and says "ready" only for what it has checked.

use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::time::Duration;

use serde_json::Value;
use sluice_launcher::free_address;
use sluice_server::http_client;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::until;

use crate::shop::TestShop;

const CHECKS: [&str; 7] = ["drop", "nodes", "accounts", "ledger", "sink", "door", "backup"];

pub fn apply(shop: &TestShop, name: &str, lines: &str) {
    shop.write("drop.toml", format!("drop = '{name}'\nopens = '2097-01-15T10:00Z'\n{lines}"));
    shop.run("sluice apply drop.toml --accept offers");
}

/// The drop, with flags that leave only one check.
pub fn only(check: &str, drop: &str) -> String {
    let others: Vec<_> = CHECKS.into_iter().filter(|other| *other != check).collect();
    format!("{drop} --skip {}", others.join(","))
}

/// Waits for this exit code and these errors and unknowns. Returns all messages.
pub fn expect_status(shop: &TestShop, flags: &str, exit: i32, codes: &[&str]) -> String {
    let mut messages = String::new();
    run(until(flags, async || {
        let output = shop.shell(&format!("sluice status --json --drop {flags}"));
        let json: Value = serde_json::from_slice(&output.stdout).unwrap();
        println!("{json}");
        assert_eq!(json["ok"], output.status.success());
        let findings = || json["findings"].as_array().into_iter().flatten();
        messages = findings().map(|it| it["message"].as_str().unwrap()).collect();
        let bad = findings().filter(|it| it["result"] == "error" || it["result"] == "unknown");
        output.status.code() == Some(exit) && bad.map(|it| &it["code"]).eq(codes)
    }));
    messages
}

#[test]
fn a_group_counts_only_if_it_gets_the_orders_and_is_read() {
    let shop = TestShop::start();
    apply(&shop, "shoes", "products.A.stock = 5\nproducts.B.stock = 5");
    shop.run("sluice group create refunds --kind returned");
    expect_status(&shop, "shoes", 1, &["no_sink", "no_backup"]);
    let of_sink = only("sink", "shoes");
    shop.run("sluice group create some --product A");
    let text = expect_status(&shop, &of_sink, 1, &["sink_stopped", "sink_misses_products"]);
    assert!(text.contains("the group some.") && text.contains("orders of B."), "{text}");
    shop.run("sluice group remove some --yes; sluice group create mails --pool");
    expect_status(&shop, &of_sink, 1, &["sink_stopped"]);
    run(async {
        let client = sluice_client::Client::connect(&shop.node.url).await.unwrap();
        client.pool("mails").unwrap().add_worker("first").await.unwrap();
    });
    expect_status(&shop, &of_sink, 0, &[]);
}

#[test]
fn a_raffle_is_ready_only_while_a_consumer_reads_its_offers() {
    let shop = TestShop::start();
    apply(&shop, "shoes", "products.A.stock = 5");
    apply(&shop, "caps", "products.B.stock = 5\nwaiting_list.answer_time = '1h'");
    let add_worker = |pool: &str| {
        run(async {
            let client = sluice_client::Client::connect(&shop.node.url).await.unwrap();
            client.pool(pool).unwrap().add_worker("first").await.unwrap();
        });
    };
    shop.run("sluice group create orders --pool --kind confirmed");
    add_worker("orders");
    expect_status(&shop, &only("drop", "caps"), 1, &["offers_unread"]);
    shop.run("sluice group create winners --pool --kind joined");
    expect_status(&shop, &only("sink", "caps"), 1, &["sink_stopped"]);
    expect_status(&shop, &only("sink", "shoes"), 0, &[]);
    add_worker("winners");
    expect_status(&shop, &only("sink", "caps"), 0, &[]);
}

#[test]
fn the_ledger_must_have_records_and_memory_for_the_drop() {
    let shop = TestShop::start_with(&["--records-max", "1000", "--memory-max", "1GiB"]);
    apply(&shop, "big", "products.A.stock = 5000");
    let text = expect_status(&shop, &only("ledger", "big"), 1, &["ledger_too_small"]);
    // The cart of each hold takes a record too.
    expect_status(&shop, &only("ledger", "big --holds 501"), 1, &["ledger_too_small"]);
    expect_status(&shop, &only("ledger", "big --holds 450"), 0, &[]);
    shop.run(text.split('`').nth(1).unwrap());
    expect_status(&shop, &only("ledger", "big"), 0, &[]);

    let hall = "capacities.H = 50\nproducts.C.contains.H = 1\nproducts.D.contains.H = 1";
    let slots = "time_zone = 'UTC'\nslots = ['10:00-11:00', '12:00-13:00']
        products.E = { stock = 'unlimited', quota = 10 }";
    apply(&shop, "hall", hall);
    apply(&shop, "daily", slots);
    apply(&shop, "few", "products.F.stock = 7");
    for (name, need) in [("hall", "100 holds need 300"), ("daily", "60 holds"), ("few", "14 holds")]
    {
        let text = expect_status(&shop, &only("ledger", name), 0, &[]);
        assert!(text.contains(need), "{text}");
    }

    apply(&shop, "endless", "products.G.stock = 'unlimited'");
    expect_status(&shop, &only("ledger", "endless"), 3, &["size_unknown"]);
    shop.run("sluice limits --records-max 9000000");
    expect_status(&shop, &only("ledger", "endless --holds 2500000"), 1, &["memory_too_small"]);
}

#[test]
fn apply_refuses_a_drop_that_would_fill_the_memory() {
    let shop = TestShop::start_with(&["--memory-max", "64MiB"]);
    let products: String = (0..8000).map(|sku| format!("products.S{sku}.stock = 1\n")).collect();
    shop.write("drop.toml", format!("drop = 'big'\nopens = '2097-01-15T10:00Z'\n{products}"));
    let says = |line, text| String::from_utf8_lossy(&shop.shell(line).stdout).contains(text);
    let plan = "sluice apply drop.toml --dry-run --json";
    run(until("the obstacle", async || says(plan, "needs about 9 MiB of memory")));
    shop.expect("sluice apply drop.toml --yes", 2, "not_possible");
    shop.expect("sluice product show S0", 1, "unknown_product");

    // Other products can still fill the memory, until the ledger refuses them.
    apply(&shop, "small", "products.A.stock = 1");
    let rows: String = (0..30_000).map(|sku| format!("S{sku},1\n")).collect();
    shop.write("stock.csv", format!("sku,stock\n{rows}"));
    shop.shell("XDG_STATE_HOME=$PWD sluice product import stock.csv");
    run(until("an error", async || says("sluice drop check small --json", "memory_full")));
}

#[test]
fn what_cannot_be_read_is_never_ready() {
    let shop = TestShop::start();
    apply(&shop, "shoes", "waiting_room.rate = '5/s'\nproducts.A.stock = 5");
    expect_status(&shop, &only("drop", "typo"), 1, &["unknown_drop"]);
    expect_status(&shop, &only("sink", "typo"), 3, &["drop_not_read"]);
    let nobody = free_address().unwrap();
    let flags = format!("shoes --server {nobody} --deadline 300ms");
    expect_status(&shop, &only("drop", &flags), 3, &["no_answer"]);
    let flags = format!("shoes --skip sink,door --ops {}", older_ops_port(&shop));
    let codes = ["older_node", "node_not_read", "node_not_read", "node_not_read"];
    expect_status(&shop, &flags, 3, &codes);

    let tokens = ["observe", "observe,buy"].map(|roles| {
        let add = format!("sluice account add a{} --role {roles} --file accounts", roles.len());
        serde_json::from_str::<Value>(&shop.run(&format!("{add} --json"))).unwrap()["token"].take()
    });
    let shop = shop.restart_with(&["--accounts", "accounts"]);
    shop.write("token", tokens[0].as_str().unwrap());
    expect_status(&shop, &only("drop", "shoes --token-file token"), 3, &["forbidden"]);
    shop.write("token", tokens[1].as_str().unwrap());
    expect_status(&shop, &only("door", "shoes --token-file token"), 1, &["no_door"]);
}

#[test]
fn a_backup_without_a_key_warns_once_there_is_a_secret() {
    let shop = TestShop::start();
    assert!(!shop.run("sluice backup first").contains("Warning"));
    apply(&shop, "shoes", "waiting_room.rate = '5/s'\nproducts.A.stock = 5");
    let text = shop.run("sluice backup second");
    assert!(text.contains("Warning") && text.contains("backup.key_file"), "{text}");
}

#[test]
fn a_following_backup_has_each_new_secret_in_its_log() {
    let shop = TestShop::start();
    shop.write("key", "ab".repeat(32));
    let shop = shop.restart_with(&["--backup-key-file", "key"]);
    shop.run("mkdir backups");
    let folder = shop.path("backups");
    let ports = ["--server", &shop.node.url, "--ops", &shop.node.ops];
    let words = [&["backup", folder.to_str().unwrap(), "--follow", "--json"], &ports[..]].concat();
    let follower = CommandProcess::start(&words, &shop.path("backup.log"));
    let expect_backups = |count: usize| {
        expect_status(&shop, &only("backup", "hats"), 0, &[]);
        let files = shop.run("ls backups");
        assert_eq!(files.matches(".backup").count(), count, "{}", follower.log_output());
    };
    run(until("the first backup", async || follower.log_output().contains("backed_up")));
    apply(&shop, "hats", "products.B.stock = 5");
    expect_backups(1);
    apply(&shop, "shoes", "waiting_room.rate = '5/s'\nproducts.A.stock = 5");
    expect_backups(1);
    let drill = shop.run("sluice drill backups --backup-key-file key --json");
    assert!(drill.contains(r#""products":2"#) && drill.contains("complete"), "{drill}");
    shop.run("sluice drop try shoes --tester ada");
    expect_backups(1);
}

#[test]
fn the_ports_of_two_clusters_are_refused() {
    let shop = TestShop::start();
    let other = TestShop::start();
    let status = "sluice status --deadline 60s";
    shop.expect(&format!("{status} --ops $SLUICE_OPS,{}", other.node.ops), 2, "clusters");
    shop.expect(&format!("{status} --drop a --server {}", other.node.url), 2, "clusters");
    shop.expect(&format!("{status} --server {}", other.node.url), 2, "usage");
}

/// Passes on `/stats`, and has no other path.
fn older_ops_port(shop: &TestShop) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let node = shop.node.ops.trim_start_matches("http://").to_owned();
    std::thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            let lines = BufReader::new(&stream).lines().map_while(Result::ok);
            let head: String = lines.take_while(|line| !line.is_empty()).collect();
            let path = if head.starts_with("GET /stats") { "/stats" } else { "/missing" };
            let (status, body) = http_client::get(&node, path, Duration::from_mins(1)).unwrap();
            let len = body.len();
            let _ = write!(stream, "HTTP/1.1 {status} -\r\nContent-Length: {len}\r\n\r\n{body}");
        }
    });
    address
}
