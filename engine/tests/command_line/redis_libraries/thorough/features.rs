//! Uses each library as shops do: with a login, a client name, `SELECT 0`, a pipeline and the JSON
//! reply. `DECR` and `MULTI` must give clear errors, keep the connection, and take no units.
//!
//! Each library has a *probe* in the folder `probes`. All probes read the same variables, and print
//! the same lines.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use serde_json::Value;
use sluice_testkit::command::{fail, succeed};
use sluice_testkit::redis_library::{LibraryProgram, limited};

use crate::redis_libraries::proxy::ReplyProxy;
use crate::redis_libraries::server::{RedisPortServer, SHOP_ACCOUNT, SKU, new_cart};
use crate::redis_libraries::{EXAMPLES, PROBES};

/// The versions of RESP that the installed release of a library speaks.
const BOTH: &[u8] = &[2, 3];
const ONLY_RESP2: &[u8] = &[2];

#[test]
#[ignore = "needs redis-cli"]
fn redis_cli_works() {
    check_probe("probe.sh", BOTH);
}

#[test]
#[ignore = "needs redis-py"]
fn redis_py_works() {
    check_probe("probe.py", BOTH);
}

#[test]
#[ignore = "needs ioredis"]
fn ioredis_works() {
    check_probe("ioredis.cjs", BOTH);
}

#[test]
#[ignore = "needs node-redis"]
fn node_redis_works() {
    check_probe("node-redis.cjs", BOTH);
}

#[test]
#[ignore = "needs phpredis"]
fn phpredis_works() {
    check_probe("phpredis.php", ONLY_RESP2);
}

#[test]
#[ignore = "needs Predis"]
fn predis_works() {
    check_probe("predis.php", ONLY_RESP2);
}

#[test]
#[ignore = "needs redigo"]
fn redigo_works() {
    check_probe("probe.go", ONLY_RESP2);
}

#[test]
#[ignore = "needs redis-rb"]
fn redis_rb_works() {
    check_probe("probe.rb", ONLY_RESP2);
}

#[test]
#[ignore = "needs hiredis"]
fn hiredis_works() {
    check_probe("probe.c", ONLY_RESP2);
}

#[test]
#[ignore = "needs redis-cli and redis-py"]
fn redis_cli_and_redis_py_use_tls() {
    let server = RedisPortServer::with_tls();
    let ca = server.ca.as_ref().unwrap();
    let operate = |command: &str| {
        let mut cli = limited("redis-cli");
        cli.args(["-e", "-p", &server.port.to_string(), "--tls", "--cacert"]).arg(ca);
        succeed(cli.args(command.split(' ')).env("REDISCLI_AUTH", &server.operator_token))
    };
    for file in ["probe.sh", "probe.py"] {
        let probe = LibraryProgram::prepare(&Path::new(PROBES).join(file), server.dir.path());
        for protocol in BOTH {
            run_probe(probe.command().env("CA", ca), server.port, &server.token, "", *protocol);
        }
    }

    // The example needs only another URL. It rejects the server unless it trusts the authority.
    let example = Path::new(EXAMPLES).join("python/buy.py");
    let mut buy = LibraryProgram::prepare(&example, server.dir.path()).command();
    buy.env("SLUICE_TOKEN", &server.token);
    let url = format!("rediss://127.0.0.1:{}", server.port);
    fail(buy.env("SLUICE_REDIS_URL", &url), "CERTIFICATE_VERIFY_FAILED");
    succeed(buy.env("SLUICE_REDIS_URL", format!("{url}?ssl_ca_certs={}", ca.display())));
    let product = operate(&format!("SLUICE.PRODUCT {SKU} SHOW"));
    assert!(product.contains("\nheld\n4\nsold\n1\n"), "{product}");
}

#[test]
#[ignore = "needs redis-cli and python3"]
fn redis_cli_in_a_terminal_shows_help_and_hints() {
    let server = RedisPortServer::with_accounts();
    for flags in [&[][..], &["-3"]] {
        let mut terminal = limited("python3");
        terminal.arg(Path::new(PROBES).join("terminal.py")).env("REDISCLI_AUTH", &server.token);
        let screen = succeed(terminal.args(["-p", &server.port.to_string()]).args(flags));
        for text in [
            "Hold the items of a cart",
            "cart HOLD|SHOW [arguments] [JSON]",
            // The hint that appears while the operator types `sluice.product`.
            "SHOW|AVAILABLE|PUT|TERMS",
            "1) \"done\"",
        ] {
            assert!(screen.contains(text), "{flags:?}: {text:?} is missing in\n{screen}");
        }
    }
}

/// Runs a probe in each version of RESP, with and without the name of the account.
fn check_probe(file: &str, protocols: &[u8]) {
    let server = RedisPortServer::with_accounts();
    let probe = LibraryProgram::prepare(&Path::new(PROBES).join(file), server.dir.path());
    let mut held = 0;
    for &protocol in protocols {
        for account in ["", SHOP_ACCOUNT] {
            let proxy = ReplyProxy::start(server.port, &[]);
            run_probe(&mut probe.command(), proxy.port, &server.token, account, protocol);
            let record = proxy.stop();
            let words = record.words();
            assert_eq!(record.connections.len(), 1, "the errors keep the connection: {words}");
            assert_eq!(words.to_uppercase().contains("HELLO 3"), protocol == 3, "{words}");
            assert_eq!(words.contains(SHOP_ACCOUNT), !account.is_empty(), "{words}");
            held += 1;
            assert_eq!(server.held_and_sold(), [held, 0], "{words}");
        }
    }
}

/// Runs a probe once, which holds one unit, and checks its output.
fn run_probe(probe: &mut Command, port: u16, token: &str, account: &str, protocol: u8) {
    probe.env("PORT", port.to_string()).env("PROTOCOL", protocol.to_string());
    probe.env("ACCOUNT", account).env("TOKEN", token);
    let output = succeed(probe.env("CART", new_cart()).env("MULTI_CART", new_cart()));
    let steps: BTreeMap<_, _> = output.lines().filter_map(|line| line.split_once(": ")).collect();
    let step = |name| *steps.get(name).unwrap_or_else(|| panic!("no step {name} in\n{output}"));
    assert_eq!((step("name"), step("select")), ("checkout", "OK"), "{output}");
    // The second command reads the cart that the first one has held.
    assert_eq!(step("pipeline"), "reserved reserved", "{output}");
    assert!(step("decr").contains("use SLUICE.CART"), "{output}");
    assert!(step("multi").contains("Sluice has no transactions"), "{output}");
    let json: Value = serde_json::from_str(step("json")).expect(&output);
    assert_eq!([&json["status"], &json["user"]], ["reserved", "ada"], "{output}");
}
