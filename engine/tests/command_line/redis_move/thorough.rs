//! A large sale. The test prints how long the import and the slowest commands of Redis take.

use std::time::Instant;

use super::fixture::{MovingShop, expect_end};

#[test]
#[ignore = "needs Redis, and takes long"]
fn a_million_buyers_are_imported_with_progress() {
    let shop = MovingShop::start();
    shop.redis.fill(1_000_000, "'SADD','buyers:A','user-'..i");
    shop.redis.run("SET stock:A 5; CONFIG RESETSTAT");
    let start = Instant::now();
    expect_end(shop.spawn_import(shop.redis.address), 0, "imported 1,000,000 of 1,000,000 buyers");
    println!("{:?}\n{}", start.elapsed(), shop.redis.run("INFO latencystats").text());
    for user in (1..=1_000_000).step_by(999) {
        shop.expect("limit_reached", &[&format!("A user-{user}")]);
    }
    shop.expect("reserved", &["A user-0"]);
}
