//! Runs each program in `client/examples/` that uses a Redis library. A proxy takes away its
//! replies, so the program must retry. It must still buy exactly one unit.

use std::collections::BTreeSet;
use std::path::Path;

use sluice_testkit::command::{fail, succeed};
use sluice_testkit::redis_library::LibraryProgram;

use super::proxy::{ReplyFault, ReplyProxy};
use super::server::{RedisPortServer, SKU};
use crate::redis_libraries::EXAMPLES;

/// The server has executed each command whose reply is lost or replaced.
const FAULTS: [ReplyFault; 3] = [
    ReplyFault::Cut("reserved"),
    ReplyFault::Error("reserved", "OUTCOME_UNKNOWN the leader did not answer in time"),
    ReplyFault::Error("sold", "UNAVAILABLE this node has no leader"),
];

mod thorough {
    use super::*;

    #[test]
    #[ignore = "needs redis-cli"]
    fn redis_cli_retries_and_buys_one_unit() {
        check_example("shell/buy.sh", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs redis-py"]
    fn redis_py_retries_and_buys_one_unit() {
        check_example("python/buy.py", "AuthenticationError");
    }

    #[test]
    #[ignore = "needs ioredis"]
    fn ioredis_retries_and_buys_one_unit() {
        check_example("node/buy-ioredis.cjs", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs node-redis"]
    fn node_redis_retries_and_buys_one_unit() {
        check_example("node/buy-node-redis.cjs", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs phpredis"]
    fn phpredis_retries_and_buys_one_unit() {
        check_example("php/buy-phpredis.php", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs Predis"]
    fn predis_retries_and_buys_one_unit() {
        check_example("php/buy-predis.php", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs redigo"]
    fn redigo_retries_and_buys_one_unit() {
        check_example("go/buy.go", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs redis-rb"]
    fn redis_rb_retries_and_buys_one_unit() {
        check_example("ruby/buy.rb", "WRONGPASS");
    }

    #[test]
    #[ignore = "needs hiredis"]
    fn hiredis_retries_and_buys_one_unit() {
        check_example("c/buy.c", "WRONGPASS");
    }
}

/// `login_error` is what the program prints for a wrong token.
fn check_example(file: &str, login_error: &str) {
    // The stock is large enough that a retry with a new cart would succeed too.
    let server = RedisPortServer::with_accounts();
    let program = LibraryProgram::prepare(&Path::new(EXAMPLES).join(file), server.dir.path());
    let buy = |port: u16, token: &str| {
        let mut command = program.command();
        command.env("SLUICE_REDIS_URL", format!("redis://127.0.0.1:{port}"));
        command.env("SLUICE_TOKEN", token);
        command
    };

    let proxy = ReplyProxy::start(server.port, &FAULTS);
    let output = succeed(&mut buy(proxy.port, &server.token));
    let record = proxy.stop();
    assert!(record.faults_left.is_empty(), "{record:?}");
    assert!(record.connections.len() >= 2, "{record:?}");
    let cart = output.trim_end().strip_prefix("bought the cart ").expect(&output);
    let words = record.words();
    let holds = words.split("SLUICE.CART ").skip(1);
    let carts: Vec<_> = holds.map(|rest| rest.split(' ').next().unwrap()).collect();
    assert!(carts.len() >= 3, "{words}");
    assert_eq!(BTreeSet::from_iter(carts), BTreeSet::from([cart]));
    assert!(words.matches(&format!(" SETTLE pay-{cart}")).count() >= 2, "{words}");
    assert_eq!(server.held_and_sold(), [0, 1]);
    let shown = server.operate(&format!("SLUICE.CART {cart} SHOW"));
    assert_eq!([&shown["status"], &shown["payment"]], ["paid", &format!("pay-{cart}")]);

    fail(&mut buy(server.port, "sluice_wrong"), login_error);
    let write_off = format!("SLUICE.PRODUCT {SKU} WRITEOFF damaged 99");
    assert_eq!(server.operate(&write_off)["status"], "done");
    fail(&mut buy(server.port, &server.token), "no unit is free");
    assert_eq!(server.held_and_sold(), [0, 1]);

    // A server without accounts needs no token.
    let open = RedisPortServer::without_accounts();
    succeed(buy(open.port, "").env_remove("SLUICE_TOKEN"));
}
