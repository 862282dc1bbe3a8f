//! The roles that stream commands need.

use std::path::Path;

use sluice_access::token::AccessToken;
use sluice_testkit::resp_client::RespValue::Null;

use super::{StreamClient, read_ids, start};

const ACCOUNTS: [&str; 5] = [
    "[operator]\nroles = ['operate']",
    "[shop]\nroles = ['buy']",
    "[monitor]\nroles = ['observe']",
    "[reader]\nroles = ['consume']\ngroups = ['*']",
    "[worker]\nroles = ['consume']\ngroups = ['g']",
];

fn token(account: usize) -> AccessToken {
    AccessToken::from_secret(&[account as u8; 32])
}

fn write_accounts(path: &Path, count: usize) {
    let account = |at: usize| format!("{}\ntokens = ['{}']\n", ACCOUNTS[at], token(at).hash());
    std::fs::write(path.with_extension("new"), (0..count).map(account).collect::<String>())
        .unwrap();
    std::fs::rename(path.with_extension("new"), path).unwrap();
}

#[test]
fn each_command_needs_its_role_also_while_it_waits() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("accounts.toml");
    write_accounts(&file, 5);
    let (server, mut stranger) = start(&[("access.accounts", file.to_str().unwrap())]);
    let [mut operator, mut clients @ ..] = [0, 1, 2, 3, 4].map(|account| {
        let mut client = StreamClient::to(&server);
        client.expect(&format!("AUTH {}", token(account).reveal()), "OK");
        client
    });
    operator.prepare();
    let changes = "XGROUP CREATE s g $; XGROUP SETID s g $; XGROUP CREATECONSUMER s g a; \
        XREADGROUP GROUP g a STREAMS s >; XREADGROUP GROUP g a STREAMS s 0; XACK s g 1; \
        XCLAIM s g a 0 1; XAUTOCLAIM s g a 0 0; XGROUP DELCONSUMER s g a";
    let queries = "XPENDING s g; XPENDING s g - + 1; XINFO CONSUMERS s g";
    // The shop, the monitor, the reader and the worker.
    for (lines, allowed) in [
        (changes, [false, false, true, true]),
        (changes.replace(" g", " other").as_str(), [false, false, true, false]),
        (queries, [false, true, true, true]),
        (queries.replace(" g", " other").as_str(), [false, true, true, false]),
        ("XLEN s; XINFO STREAM s; XINFO GROUPS s; XDEL s 1", [false, true, true, true]),
        ("XREAD STREAMS s 0; XRANGE s - +; XREVRANGE s + -", [false, false, true, false]),
        ("XGROUP DESTROY s g", [false; 4]),
    ] {
        for line in lines.split("; ") {
            stranger.expect(line, "NOAUTH");
            let found = clients.each_mut().map(|client| client.call(line).status() != "NOPERM");
            assert_eq!(found, allowed, "{line}");
        }
    }
    let [.., mut reader, mut worker] = clients;
    assert_eq!(
        [&mut reader, &mut worker].map(|it| it.call("XINFO GROUPS s").elements().len()),
        [2, 1]
    );
    assert_eq!(worker.call("XINFO STREAM s").field("last-entry"), &Null);
    assert_eq!(worker.call("XINFO STREAM s FULL").field("entries").elements(), []);

    worker.block("ada", &mut operator);
    write_accounts(&file, 4);
    assert_eq!(worker.0.receive().unwrap().status(), "NOAUTH");
    operator.hold(1);
    assert_eq!(read_ids(&reader.call("XREADGROUP GROUP g b BLOCK 0 STREAMS s >")).len(), 1);
}
