//! `sluice status` and `digest` ask a list of nodes, and `--drop` compares their accounts.

use std::fs;

use sluice_access::token::TokenHash;
use sluice_testkit::wait_for_value;

use super::hosts::{ALL, ListedHosts, OPS_PORT};

const OF_ACCOUNTS: &str = "status --drop a --skip drop,nodes,ledger,sink,door,backup";

fn write_accounts(hosts: &ListedHosts, host: u8, admin_token: &str, shop_roles: &str) {
    let hash = TokenHash::of(admin_token.as_bytes());
    let admin = format!("admin = {{ roles = ['operate'], tokens = ['{hash}'] }}");
    fs::write(hosts.path(host, "accounts"), format!("{admin}\nshop.roles = [{shop_roles}]"))
        .unwrap();
}

/// Waits until a command that gets these hosts has this exit code and these words.
fn expect(hosts: &ListedHosts, asked: &[u8], line: &str, exit: i32, words: &str) {
    let ports: Vec<_> = asked.iter().map(|host| hosts.address(*host, OPS_PORT)).collect();
    wait_for_value(words, || {
        let mut command = hosts.command(1, &[]);
        command.env("SLUICE_OPS", ports.join(",")).env("SLUICE_TOKEN", "first");
        let output = command.args(line.split(' ')).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
        (output.status.code() == Some(exit) && text.contains(words)).then_some(())
    });
}

#[test]
fn the_status_covers_each_node() {
    let mut hosts = ListedHosts::new();
    for host in ALL {
        // The order of the roles means nothing.
        let roles = if host == 1 { "'buy', 'issue'" } else { "'issue', 'buy'" };
        write_accounts(&hosts, host, "first", roles);
        let file = hosts.path(host, "accounts");
        hosts.start_with(host, &[], &["--accounts", file.to_str().unwrap()]);
    }
    expect(&hosts, &[3, 2, 1, 1], "status", 0, "leads and serves the clients, and all 3 nodes");
    expect(&hosts, &ALL, "digest --json", 0, r#""differing_digests":[]"#);
    expect(&hosts, &[2], OF_ACCOUNTS, 0, "All nodes have the same 2 accounts.");

    write_accounts(&hosts, 3, "first", "'buy'");
    expect(&hosts, &[2], OF_ACCOUNTS, 1, "differ in the accounts: shop.");
    write_accounts(&hosts, 3, "second", "'buy', 'issue'");
    expect(&hosts, &ALL, OF_ACCOUNTS, 1, "Only some nodes accept your account");

    hosts.kill(&[3]);
    expect(&hosts, &[3, 2, 1], "status", 1, "2 of 3 connected");
    expect(&hosts, &[1, 2], OF_ACCOUNTS, 3, "Not checked on node");
    expect(&hosts, &[3, 4], "status", 3, "no answer from the ops port");
}
