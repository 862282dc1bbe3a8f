//! Replays the first commands of Lettuce, Jedis and go-redis, and checks what each library needs
//! from the replies. `.ci/run` does not install these libraries.
//!
//! The commands and the needs were read in the sources: `RedisHandshake` in Lettuce, `Connection`
//! in Jedis, and `initConn` and `CommandsInfoCmd` in go-redis.

use serde_json::Value;
use sluice_testkit::resp_client::RespValue;

use super::resp::ReplayConnection;
use super::server::{RedisPortServer, SHOP_ACCOUNT, SKU, new_cart};

#[test]
fn the_handshake_of_lettuce_works() {
    let server = RedisPortServer::with_accounts();
    for account in ["default", SHOP_ACCOUNT] {
        let mut lettuce = ReplayConnection::open(server.port);
        let hello = lettuce.call(&format!("HELLO 3 AUTH {account} {} SETNAME cart", server.token));
        // Lettuce casts `id` to a number, and the other three fields to strings.
        assert!(matches!(hello.field("id"), RespValue::Integer(1..)), "{hello:?}");
        assert_eq!(hello.field("mode").text(), "standalone");
        assert_eq!(hello.field("role").text(), "master");
        let version = hello.field("version").text().split('.').map(str::parse::<u32>);
        assert!(matches!(version.collect::<Vec<_>>()[..], [Ok(6..), Ok(_), Ok(_)]), "{hello:?}");

        let library = ["CLIENT SETINFO lib-name Lettuce", "CLIENT SETINFO lib-ver 7.0.0.RELEASE"];
        assert_eq!(lettuce.pipeline(library), [ok(), ok()]);
        // After `OK`, Lettuce would expect notifications. It ignores an error.
        let reply = lettuce.call("CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip");
        assert_error(&reply, "ERR unknown subcommand");
        assert_eq!(lettuce.call("CLIENT GETNAME").text(), "cart");
        buy(&mut lettuce);
    }
    assert_eq!(server.held_and_sold(), [0, 2]);
}

/// Lettuce falls back to RESP2 after `NOPROTO` or an unknown command. That would hide the reason.
#[test]
fn lettuce_learns_why_its_login_failed() {
    let server = RedisPortServer::with_accounts();
    let mut lettuce = ReplayConnection::open(server.port);
    assert_error(&lettuce.call("HELLO 3"), "NOAUTH ");
    assert_error(&lettuce.call("HELLO 3 AUTH default sluice_wrong"), "WRONGPASS ");
}

#[test]
fn spring_gets_one_string_and_passes_its_health_check() {
    let server = RedisPortServer::with_accounts();
    let mut spring = ReplayConnection::open(server.port);
    spring.call(&format!("HELLO 3 AUTH default {}", server.token)).field("id");
    // The generic call of Spring reads the reply to an unknown command as one string.
    let reply = spring.call(&format!("SLUICE.CART {} HOLD ada ITEM {SKU} 1 JSON", new_cart()));
    assert_eq!(serde_json::from_str::<Value>(reply.text()).unwrap()["status"], "reserved");
    // The health check of Spring Boot reads this property.
    let info = spring.call("INFO server");
    assert!(info.text().lines().any(|line| line.starts_with("redis_version:")), "{info:?}");
}

#[test]
fn the_handshakes_of_jedis_work() {
    let server = RedisPortServer::with_accounts();
    let token = &server.token;
    for login in [
        format!("AUTH {token}"),
        format!("AUTH {SHOP_ACCOUNT} {token}"),
        format!("HELLO 3 AUTH {SHOP_ACCOUNT} {token}"),
    ] {
        let mut jedis = ReplayConnection::open(server.port);
        match jedis.call(&login) {
            reply if login.starts_with("AUTH") => assert_eq!(reply, ok()),
            reply => assert_eq!(reply.field("proto"), &RespValue::Integer(3)),
        }
        let replies = jedis.pipeline([
            "CLIENT SETNAME cart",
            "CLIENT SETINFO LIB-NAME jedis",
            "CLIENT SETINFO LIB-VER 5.2.0",
        ]);
        assert_eq!(replies, [ok(), ok(), ok()]);
        // The pool checks its connections with this command, and needs a simple string.
        assert_eq!(jedis.call("PING"), RespValue::Simple("PONG".to_owned()));
        buy(&mut jedis);
        assert_eq!(jedis.call("QUIT"), ok());
    }
    assert_eq!(server.held_and_sold(), [0, 3]);
}

#[test]
fn the_handshake_of_go_redis_works() {
    let server = RedisPortServer::with_accounts();
    for protocol in [2, 3] {
        let mut go = ReplayConnection::open(server.port);
        // go-redis sends lower case. It reads a map, or an array with names and values.
        match go.call(&format!("hello {protocol} auth default {}", server.token)) {
            RespValue::Array(words) if protocol == 2 => {
                assert_eq!(words.len() % 2, 0);
                assert!(words.iter().step_by(2).all(|name| !name.text().is_empty()));
            }
            hello => assert_eq!(hello.field("proto"), &RespValue::Integer(protocol)),
        }
        assert_eq!(go.call("client setname cart"), ok());
        // After an error reply, go-redis continues without notifications.
        let reply = go.call("client maint_notifications on moving-endpoint-type internal-ip");
        assert_error(&reply, "ERR unknown subcommand");
        let library =
            ["client setinfo LIB-NAME go-redis(,go1.24.0)", "client setinfo LIB-VER 9.16.0"];
        assert_eq!(go.pipeline(library), [ok(), ok()]);

        let commands = go.call("command");
        let commands: Vec<_> = commands.elements().iter().map(parse_command_info).collect();
        assert!(commands.contains(&("sluice.cart", 1, false)), "{commands:?}");
        assert!(commands.contains(&("sluice.user", 1, true)), "{commands:?}");
        assert!(commands.contains(&("ping", 0, false)), "{commands:?}");
        buy(&mut go);
    }
    assert_eq!(server.held_and_sold(), [0, 2]);
}

#[test]
fn the_handshakes_need_no_password_on_a_server_without_accounts() {
    let server = RedisPortServer::without_accounts();
    for hello in ["HELLO 3", "HELLO 3 SETNAME cart", "hello 3"] {
        let mut client = ReplayConnection::open(server.port);
        assert_eq!(client.call(hello).field("proto"), &RespValue::Integer(3));
        buy(&mut client);
    }
}

/// Checks an entry of `COMMAND` as go-redis reads it. Returns the name, the position of the first
/// key, and whether the command only reads.
fn parse_command_info(entry: &RespValue) -> (&str, i8, bool) {
    let [name, arity, flags, first_key, last_key, step, categories, tips, keys, subcommands] =
        entry.elements()
    else {
        panic!("an entry of Redis 7 has 10 elements: {entry:?}");
    };
    let [_, first_key, _, _] = [arity, first_key, last_key, step].map(|number| match number {
        RespValue::Integer(number) => i8::try_from(*number).unwrap(),
        other => panic!("{other:?} is not an integer"),
    });
    for word in [flags, categories, tips].into_iter().flat_map(RespValue::elements) {
        assert!(matches!(word, RespValue::Simple(_) | RespValue::Bulk(_)), "{entry:?}");
    }
    assert!(matches!((keys, subcommands), (RespValue::Array(_), RespValue::Array(_))));
    let only_reads = flags.elements().contains(&RespValue::Simple("readonly".to_owned()));
    (name.text(), first_key, only_reads)
}

/// Buys one unit. Lettuce's `ValueListOutput` and go-redis's `StringSlice` need a flat array of
/// strings.
fn buy(connection: &mut ReplayConnection) {
    let mut call = |command: String, status: &str| {
        let reply = connection.call(&command);
        let words: Vec<_> = reply.elements().iter().map(|word| word.text().to_owned()).collect();
        assert_eq!(words[0], status, "{words:?}");
        words
    };
    let cart = new_cart();
    let hold = call(format!("SLUICE.CART {cart} HOLD ada ITEM {SKU} 1 TAG 0"), "reserved");
    let reference = &hold[1..].chunks(2).find(|field| field[0] == "reference").unwrap()[1];
    call(format!("SLUICE.PAYMENT {reference} SETTLE pay-{cart}"), "sold");
}

fn ok() -> RespValue {
    RespValue::Simple("OK".to_owned())
}

fn assert_error(reply: &RespValue, start: &str) {
    assert!(matches!(reply, RespValue::Error(text) if text.starts_with(start)), "{reply:?}");
}
