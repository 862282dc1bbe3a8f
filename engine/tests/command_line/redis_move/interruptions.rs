//! Keys that change during an import, kills, and repeats.

use sluice_testkit::harness::run;
use sluice_testkit::until;

use super::fixture::{KEYS, MovingShop, ShopRedis, expect_end};

#[test]
#[ignore = "needs Redis"]
fn after_any_change_nothing_sells_and_a_repeat_has_the_new_state() {
    let shop = MovingShop::start();
    let other = ShopRedis::start(shop.sluice.dir.path(), "--requirepass other");
    // `TTL` is the last read, and `MULTI` follows the load of the buyers.
    for (moment, change, exit, text) in [
        ("GET", "DECR stock:A", 1, "redis_changed"),
        ("MULTI", "DECR stock:A; INCR stock:A", 1, "redis_changed"),
        ("MULTI", "SREM buyers:A ada; SADD buyers:A ada", 1, "redis_changed"),
        ("MULTI", "SADD buyers:B bob", 1, "redis_changed"),
        ("MULTI", "PEXPIRE stock:B 1", 1, "redis_changed"),
        ("TTL", "SET stock:C 1", 1, "redis_changed"),
        ("TTL", "SADD buyers:C ada", 1, "redis_changed"),
        ("MULTI", &format!("REPLICAOF 127.0.0.1 {}", other.address.port()), 2, "is a replica"),
        ("MULTI", "CLIENT KILL TYPE normal", 3, "has added no stock"),
    ] {
        shop.redis.run("REPLICAOF NO ONE; FLUSHALL; MSET stock:A 5 stock:B 5; SADD buyers:A ada 7");
        let (import, resume) = shop.import_until(moment);
        shop.redis.run(change);
        drop(resume);
        expect_end(import, exit, text);
        shop.expect("insufficient", &["A eve", "B eve"]);
    }
    shop.redis.run("SREM buyers:A ada; INCR stock:A");
    let (import, resume) = shop.import_until("MULTI");
    shop.redis.run("SET session:1 x");
    drop(resume);
    expect_end(import, 0, "done");
    assert_eq!(shop.free("A"), 6);
    shop.expect("limit_reached", &["A 7"]);
    shop.expect("reserved", &["A ada"]);
}

#[test]
#[ignore = "needs Redis"]
fn neither_a_repeat_nor_a_slower_import_sets_the_stock_again() {
    let shop = MovingShop::start();
    shop.redis.run("SET stock:A 2; SADD buyers:A ada");
    let (slower, resume) = shop.import_until("MULTI");
    shop.import(KEYS, 0, "done");
    for (buyer, free) in [("A bob", 1), ("A eve", 0)] {
        shop.expect("reserved", &[buyer]);
        assert_eq!(shop.import(KEYS, 0, "done")["units"], 0);
        assert_eq!(shop.free("A"), free);
    }
    drop(resume);
    expect_end(slower, 1, "another import");
    shop.redis.run("DECR stock:A");
    shop.import(KEYS, 1, "already_imported");
    assert_eq!(shop.free("A"), 0);
}

#[test]
#[ignore = "needs Redis"]
fn a_repeat_completes_a_killed_import() {
    let mut shop = MovingShop::start();
    shop.redis.fill(5000, "'SET','stock:P'..i,3");
    shop.redis.fill(15_000, "'SADD','buyers:P'..(i%5000+1),i");
    for phase in ["prepared ", "imported ", "stocked "] {
        let mut import = shop.spawn_import(shop.redis.address);
        let is_due = async || import.exit_code().is_some() || import.log_text().contains(phase);
        run(until(phase, is_due));
        assert!(matches!(import.exit_code(), None | Some(0)), "{}", import.log_text());
    }
    shop.sluice = shop.sluice.kill_and_restart();
    shop.expect("reserved", &["P999 ada"]);
    println!("{} were complete", shop.import(KEYS, 0, "done")["imported_earlier"]);
    assert_eq!(shop.sluice.expect("sluice product export all.csv", 0, "done")["units"], 14_999);
    shop.expect("limit_reached", &["P1 5000", "P999 998", "P5000 14999"]);
}
