//! The layouts of keys, wrong values, and wrong servers.

use sluice_testkit::fixed_address;
use sluice_testkit::resp_client::RespValue;

use super::fixture::{KEYS, MovingShop, ShopRedis, blocks, expect_end, import_line};
use crate::shop::TestShop;

/// The keys, the products with their stock, one product with a buyer, and the flags.
const LAYOUTS: &str = r#"
MSET s*[1]?\:{A} 5 sx1y:{X} 9; SADD b:{A} 007 | A=5 | A 007 |
    's*[1]?\:{{product}}' --buyers-key 'b:{{product}}'
HSET stock B 4 12 -3; SADD b:B 18446744073709551615 | 12=0 B=4 | B 18446744073709551615 |
    stock --stock-field {product} --buyers-key b:{product}
HSET i:C left 3 name x; HSET i:C:b ada 1 7 0 | C=3 | C ada |
    i:{product} --stock-field left --buyers-key i:{product}:b
HSET s D 9 D:sold 2; SADD b:D user:8 | D=7 | D 8 |
    s --stock-field {product} --sold-field {product}:sold
    --buyers-key b:{product} --buyer user:{user}
SET left 2; SADD won "Zoë" | E=2 | E Zoë |
    left --product E --buyers-key won --buyer '"{user}"'
MSET s:F 2 s:G x; SADD s:b:F 0 | F=2 | F 0 |
    s:{product} --buyers-key s:b:{product} --product F"#;

/// A change of a valid sale, further flags, and a part of the error.
const FAULTS: &str = r#"
SET stock:A 1.5 |  | "stock:A" is "1.5", not a whole number
SET stock:A 4294967297 |  | more than 1000000000 units
RPUSH stock:B 1 |  | "stock:B" has the wrong type
PING | --stock-field left | field "left" has the wrong type
SADD buyers:B ada |  | "stock:B" is missing
SET stock:{B} 1 |  | {{product}}
SET stock:0 1 |  | numbers start at 1
SET buyers:A 1 |  | is a string, not a set
SADD buyers:A "7" |  | remove its quotes
EVAL redis.call('SADD','buyers:A','\172\237') 0 |  | not UTF-8
EVAL redis.call('SADD','buyers:A','') 0 |  | it is empty
PING | --buyer u:{user} | does not match --buyer
DEL buyers:A; HSET buyers:A ada -1 |  | not a number of units
DEL buyers:A |  | finds no buyer
FLUSHALL |  | finds no product
PING |  | has no limit
PING | --per-user-limit 2 | use --buyer-units
SET stock:OPEN 1 | --per-user-limit 1 | has unsold units in Sluice
SET stock:SHOE 1 | --per-user-limit 1 | is in a drop
SET stock:SOLD 1 | --per-user-limit 1 | has sales in Sluice"#;

fn rows<const N: usize>(table: &str) -> impl Iterator<Item = [&str; N]> {
    table.trim().lines().map(|row| Vec::from_iter(row.split(" | ")).try_into().unwrap())
}

#[test]
#[ignore = "needs Redis"]
fn each_layout_gives_the_stock_and_the_users_of_the_checkout() {
    let shop = MovingShop::start();
    for [keys, stock, buyer, flags] in rows(&LAYOUTS.replace("\n    ", " ")) {
        shop.redis.run(&format!("FLUSHALL; {keys}"));
        let flags = format!("--per-user-limit 1 --stock-key {flags}");
        let plan = shop.import(&format!("{flags} --dry-run"), 0, "dry_run");
        assert_eq!(shop.import(&flags, 0, "done")["actions"], plan["actions"]);
        let names = plan["actions"].as_array().unwrap().iter().map(|it| &it["product_str"]);
        let found =
            names.map(|it| it.as_str().unwrap()).map(|it| format!("{it}={}", shop.free(it)));
        assert_eq!(Vec::from_iter(found).join(" "), stock);
        shop.expect("limit_reached", &[buyer]);
        shop.expect("reserved", &[&format!("{} 7", &buyer[..1])]);
    }
    shop.redis.run("SET n:H -1 EX 9000");
    let notes = shop.import("--stock-key n:{product} --no-buyers", 0, "done")["notes"].to_string();
    assert!(notes.contains("-1, which counts as 0") && notes.contains("expires in"), "{notes}");
}

#[test]
#[ignore = "needs Redis"]
fn imported_units_count_across_a_drop() {
    let shop = MovingShop::start();
    let open = |name: &str, products: &str| {
        let lines = String::from_iter(products.split(' ').map(|it| format!("{it}.stock = 0\n")));
        shop.sluice.open_drop(name, &format!("limit = 3\n[products]\n{lines}"));
    };
    open("a", "S M");
    shop.redis.run("MSET stock:S 0 stock:M 9; HSET buyers:S ada 1 bob 2; SADD buyers:M ada");
    shop.import(&format!("{KEYS} --buyer-units 2"), 0, "done");
    shop.expect("reserved", &["M bob"]);
    shop.expect("limit_reached", &["M ada", "M bob"]);

    shop.redis.run("MSET s:X 0 s:Y 9 s:Z 9; HSET all ada 2");
    let shared = "--stock-key s:{product} --buyers-key all";
    let refused = |flags: &str, cause: &str| {
        let error = shop.import(&format!("{shared} {flags}"), 2, "usage");
        assert!(error["message"].as_str().unwrap().contains(cause), "{error}");
    };
    refused("--per-user-limit 3", "must be in one drop");
    open("b", "X Y Z");
    refused("--product Y", "in one import");
    for kept in [0, 2] {
        assert_eq!(shop.import(shared, 0, "done")["imported_earlier"], kept);
    }
    shop.expect("reserved", &["Z ada"]);
    shop.expect("limit_reached", &["Y ada", "Z ada"]);

    let repeat = shop.import(shared, 0, "done");
    let kept = repeat["actions"].as_array().unwrap().iter().filter(|it| it["action"] == "keep");
    assert_eq!(kept.filter(|it| it["buyers"].is_null()).count(), 2, "{repeat}");
    shop.redis.run("SET s:ZZ 5; HSET all eve 3");
    open("b", "X Y Z ZZ");
    refused("", "in one import");
}

#[test]
#[ignore = "needs Redis"]
fn a_drop_forgets_the_buyers_that_only_a_failed_import_has_seen() {
    let shop = MovingShop::start();
    shop.sluice.open_drop("air", "products.A = { stock = 0, limit = 1 }");
    shop.redis.run("SET stock:A 5; SADD buyers:A ada bob");
    let (import, proceed) = shop.import_until("MULTI");
    shop.redis.run("SREM buyers:A bob");
    drop(proceed);
    expect_end(import, 1, "redis_changed");
    shop.import(KEYS, 0, "done");
    shop.expect("reserved", &["A bob"]);
    shop.expect("limit_reached", &["A ada", "A bob"]);
}

#[test]
#[ignore = "needs Redis"]
fn an_unclear_value_is_named_and_changes_nothing() {
    let shop = MovingShop::start();
    shop.sluice.run("sluice product put OPEN --stock 1; sluice product put SOLD --stock 1");
    shop.expect("reserved", &["SOLD ada"]);
    shop.sluice.run(r#"printf 'drop = "shoes"\nproducts.SHOE.stock = 0' > drop.toml"#);
    shop.sluice.run("sluice apply drop.toml");
    let before = shop.sluice.run("sluice product list");
    for [change, flags, cause] in rows(FAULTS) {
        shop.redis.run(&format!("FLUSHALL; SET stock:A 5; SADD buyers:A ada; {change}"));
        let error = shop.import(&format!("{KEYS} {flags}"), 2, "usage");
        assert!(error["message"].as_str().unwrap().contains(cause), "{change}: {error}");
    }
    shop.import("--stock-key stock:A --no-buyers", 2, "usage");
    assert_eq!(shop.sluice.run("sluice product list"), before);
}

fn expect_server(shop: &TestShop, server: &str, exit: i32, text: &str) {
    let line = import_line(&format!("{server} {KEYS} --per-user-limit 1 --json"));
    let output = shop.shell(&format!("sluice {line} 2>&1"));
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.code() == Some(exit) && printed.contains(text), "{server}: {printed}");
    assert!(!printed.contains("secret"), "{printed}");
}

#[test]
#[ignore = "needs Redis"]
fn a_user_who_may_only_read_imports_over_tls() {
    let (shop, tls) = (TestShop::start(), fixed_address());
    shop.run("sluice certificates .; echo 'secret ' > password; touch empty");
    let files = "--tls-cert-file node.pem --tls-key-file node.key --tls-ca-cert-file ca.pem";
    let redis = ShopRedis::start(shop.dir.path(), &format!("--tls-port {} {files}", tls.port()));
    redis.run(blocks("text")[0].trim());
    redis.run("SELECT 2; SET stock:A 5; SADD buyers:A ada; SAVE; CONFIG SET requirepass p@/secret");
    let login = format!("rediss://mover@{tls}/2 --redis-password-file password");
    let files = "--redis-trust ca.pem --redis-certificate node.pem --redis-key node.key";
    expect_server(&shop, &format!("{login} {files}"), 0, r#""units":5,"buyers":1"#);
    assert_eq!(redis.run("AUTH p@/secret; ACL LOG"), RespValue::Array(Vec::new()));
    assert!(redis.run("AUTH p@/secret; INFO").text().contains("rdb_changes_since_last_save:0"));

    expect_server(&shop, &login, 2, "--redis-trust");
    expect_server(&shop, &format!("redis://{tls}"), 3, "rediss://");
    let plain = redis.address;
    expect_server(&shop, &format!("redis://{plain} --redis-password-file empty"), 2, "only line");
    expect_server(&shop, &format!("redis://:p%40%2Fsecret@{plain}/2"), 0, "keep");
    expect_server(&shop, &format!("redis://{plain}"), 2, "--redis-password-file");
    expect_server(&shop, &format!("redis://:secret@{plain}"), 2, "WRONGPASS");
    expect_server(&shop, &format!("redis://mover:secret@{plain}/x"), 2, "write the address");
    redis.run("AUTH p@/secret; ACL SETUSER mover -exec");
    expect_server(&shop, &format!("redis://mover:secret@{plain}/2 --dry-run"), 2, "NOPERM");
}

#[test]
#[ignore = "needs Redis"]
fn only_a_primary_with_all_keys_is_read() {
    let MovingShop { redis, sluice, .. } = MovingShop::start();
    sluice.run("touch sentinel.conf");
    let replica = format!("--replicaof 127.0.0.1 {}", redis.address.port());
    let cluster = format!("--cluster-enabled yes --cluster-port {}", fixed_address().port());
    for (flags, cause) in [
        (&*replica, "is a replica"),
        (&format!("{replica} --rename-command HELLO OTHER"), "is a replica"),
        ("--rename-command HELLO OTHER", "finds no product"),
        (&cluster, "Redis Cluster"),
        ("sentinel.conf --sentinel", "is a Sentinel"),
    ] {
        let other = ShopRedis::start(sluice.dir.path(), flags);
        expect_server(&sluice, &other.address.to_string(), 2, cause);
    }
}
