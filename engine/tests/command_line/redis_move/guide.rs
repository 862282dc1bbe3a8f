//! Runs the script and the commands of the guide, while buyers try both systems all the time.

use std::collections::BTreeSet;
use std::sync::{Arc, mpsc};
use std::time::Duration;
use std::{fs, thread};

use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::resp_client::{RespClient, RespValue};
use sluice_testkit::{PostgresServer, TIMEOUT, until};

use super::fixture::{KEYS, MovingShop, blocks, buy, expect_end};

const PRODUCTS: [&str; 2] = ["SNK-42", "7"];
const STOCK: usize = 1_000_000;

/// Whether Sluice has sold it, the product, and the user.
type Purchase = (bool, &'static str, String);

/// Starts buyers, who stop when the `Arc` is dropped. Every other one has tried before.
fn start_buyers(shop: &MovingShop) -> (Arc<()>, mpsc::Receiver<Purchase>) {
    let script = blocks("lua")[0].replace(' ', "\t");
    let sha = shop.redis.run(&format!("SCRIPT LOAD {script}")).text().to_owned();
    let (running, (sender, purchases)) = (Arc::new(()), mpsc::channel());
    for product in PRODUCTS.repeat(2) {
        let (running, sender) = (Arc::downgrade(&running), sender.clone());
        let (mut redis, mut sluice) =
            (RespClient::connect(shop.redis.address).unwrap(), shop.checkout());
        let call = format!("EVALSHA {sha} 4 paused stock:{product} buyers:{product} orders");
        thread::spawn(move || {
            for turn in (0..STOCK as u64).take_while(|_| running.strong_count() > 0) {
                let number = if turn % 2 == 0 { turn / 2 } else { fastrand::u64(..=turn / 2) };
                let user = match number % 3 {
                    0 => (u64::MAX - number).to_string(),
                    1 => format!("00{number}"),
                    _ => format!("Zoë'\"\\{number}"),
                };
                if redis.call(&format!("{call} {user}")).unwrap().text() == "reserved" {
                    sender.send((false, product, user.clone())).unwrap();
                }
                if buy(&mut sluice, product, &user) == "reserved" {
                    sender.send((true, product, user)).unwrap();
                }
                thread::sleep(Duration::from_millis(2));
            }
        });
    }
    (running, purchases)
}

#[test]
#[ignore = "needs Redis and jq"]
fn nobody_buys_twice_and_no_unit_is_lost_on_the_way_there_and_back() {
    let shop = MovingShop::start();
    shop.redis.run(&format!("MSET stock:SNK-42 {STOCK} stock:7 {STOCK}"));
    let follow = |block: &str| {
        let cli = format!("redis-cli -p {}", shop.redis.address.port());
        let url = format!("{} --deadline 60s", shop.redis.address);
        shop.sluice.run(&block.replace("redis-cli", &cli).replace("localhost:6379", &url))
    };
    let [prepare, import, close, copy, resume] = blocks("sh").try_into().unwrap();
    let file = blocks("toml")[0].replace("SNK-AIR-42", "SNK-42");
    let file = format!("{file}[products.7]\nstock = 0\nlimit = 1");
    fs::write(shop.sluice.dir.path().join("drop.toml"), file).unwrap();
    let ((running, purchases), mut sold) = (start_buyers(&shop), Vec::new());
    let mut sell_in = |is_sluice: bool| {
        sold.extend(purchases.try_iter());
        let start = sold.len();
        while sold[start..].iter().filter(|it| it.0 == is_sluice).count() < 100 {
            sold.push(purchases.recv_timeout(TIMEOUT).unwrap());
        }
    };
    sell_in(false);
    println!("{}", follow(prepare));
    shop.expect("insufficient", &["7 ada"]);
    let (unpaused, proceed) = shop.import_until("MULTI");
    sell_in(false);
    drop(proceed);
    expect_end(unpaused, 1, "redis_changed");
    follow(import);
    sell_in(true);
    follow(close);
    let held = "sluice product list --json | jq '[.products[].held] | add'";
    run(until("the payments", async || shop.sluice.run(held) == "0\n"));
    follow(&[copy, copy, resume].concat());
    sell_in(false);
    shop.import(KEYS, 1, "already_imported");
    follow(&format!(
        "{} --id second --accept sold; sluice drop resume sneakers",
        import.trim_end()
    ));
    sell_in(true);
    drop(running);
    sold.extend(purchases);
    for product in PRODUCTS {
        let users = Vec::from_iter(sold.iter().filter(|it| it.1 == product).map(|it| &it.2));
        assert_eq!(BTreeSet::from_iter(&users).len(), users.len());
        assert_eq!(shop.free(product) as usize + users.len(), STOCK);
    }
    let in_redis = sold.iter().filter(|it| !it.0).count();
    assert_eq!(shop.redis.run("XLEN orders"), RespValue::Integer(in_redis as i64));
    println!("{in_redis} of {} purchases were in Redis", sold.len());
}

#[test]
#[ignore = "needs Redis, jq and PostgreSQL"]
fn imported_buyers_have_no_orders_and_survive_restarts_and_a_restore() {
    let (mut shop, postgres) = (MovingShop::start(), PostgresServer::start());
    shop.redis.run("SET stock:A 5; SADD buyers:A ada 7");
    shop.import(&format!("{KEYS} --per-user-limit 1"), 0, "done");
    let kinds = shop.sluice.run("sluice tail --from 1h --no-follow --json | jq -r .kind");
    assert_eq!(kinds, "terms_changed\nrestocked\n");
    shop.sluice.expect("sluice orders --product A", 0, "listed");
    shop.sluice = shop.sluice.kill_and_restart().restart();
    shop.expect("limit_reached", &["A ada", "A 7"]);
    shop.expect("reserved", &["A bob"]);

    let (dir, url) = (shop.sluice.dir.path().to_owned(), postgres.url());
    let arguments = ["postgres-sink", "--postgres", &url, "--server", &shop.sluice.node.url];
    let sink = CommandProcess::start(&arguments, &dir.join("sink.log"));
    let group = || shop.sluice.node.run_command("group show postgres-sink").1;
    run(until("the orders", async || group()["lag"] == 0));
    assert_eq!(postgres.sql("SELECT count(*) FROM sluice_orders").trim(), "1");
    shop.sluice.run(&format!(
        "sluice reconcile --postgres '{url}'; sluice digest; sluice backup shop.backup
        sluice restore shop.backup --data restored --disk-free-min 0"
    ));
    drop(sink);
    shop.sluice.node.child.end();
    fs::remove_dir_all(dir.join("data")).unwrap();
    fs::rename(dir.join("restored"), dir.join("data")).unwrap();
    shop.sluice = shop.sluice.kill_and_restart();
    shop.sluice.run("sluice product count A 4");
    assert_eq!(shop.sluice.node.run_command("resume --skip-catch-up").0, 0);
    assert_eq!(shop.import(KEYS, 0, "done")["imported_earlier"], 1);
    shop.expect("limit_reached", &["A ada", "A 7", "A bob"]);
    assert_eq!(shop.free("A"), 4);
}
