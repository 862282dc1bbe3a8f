//! `sluice backup --follow` with one node.

use std::fs;
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use serde_json::{Value, json};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::wait_for;

use super::shop::LostShop;

/// Starts the command, and waits for its first backup.
pub(super) fn follow(shop: &LostShop, flags: &str) -> CommandProcess {
    fs::create_dir(shop.path("backups")).unwrap();
    let (folder, ops) = (shop.path("backups"), &shop.node.ops);
    let follower = shop.spawn(&format!("backup {folder} --follow --json --ops {ops} {flags}"));
    wait_for(|| backups_taken(&follower) > 0);
    follower
}

pub(super) fn backups_taken(follower: &CommandProcess) -> usize {
    follower.log_output().matches("backed_up").count()
}

/// The oldest first.
pub(super) fn files(shop: &LostShop, extension: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(shop.path("backups")).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<_> = paths.filter(|it| it.extension() == Some(extension.as_ref())).collect();
    paths.sort();
    paths
}

/// Sells a phone, and waits until the newest file has the sale.
pub(super) fn sell(shop: &LostShop, id: &str) -> Value {
    let sale = shop.ok(&format!("buy {id} PHONE --user {id}"));
    let stored = format!(r#""kind":"confirmed","product":"PHONE","user":"{id}""#);
    wait_for(|| {
        let newest = files(shop, "jsonl").pop().and_then(|file| fs::read_to_string(file).ok());
        newest.is_some_and(|text| text.contains(&stored))
    });
    sale
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn the_oldest_backup_and_the_files_have_each_sale_despite_a_kill() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let mut follower = follow(&shop, "--every 1h");
    let (exit, second) = shop.run("backup backups --follow");
    assert!(exit == 2 && second["message"].as_str().unwrap().contains("another"), "{second}");
    sell(&shop, "A");
    follower.kill();
    let first = files(&shop, "jsonl").remove(0);
    assert_eq!(first.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    fs::File::options().append(true).open(first).unwrap().write_all(b"{\"sequence\":9").unwrap();
    shop.ok("product put CASE --stock 2; buy c1 PHONE CASE --user B");
    follower.restart();
    wait_for(|| backups_taken(&follower) == 2);
    let last = sell(&shop, "C");
    follower.stop();

    let oldest = files(&shop, "backup").remove(0);
    for backup in ["backups", oldest.to_str().unwrap()] {
        let restored = shop.lose_and_restore(backup, &[]);
        let (exit, text) =
            shop.shell(&format!("{} --json", restored["catch_up_command"].as_str().unwrap()));
        let report: Value = serde_json::from_str(&text).unwrap();
        assert_eq!((exit, &report["holes"], &report["torn_messages"]), (0, &json!(0), &json!(0)));
        assert_eq!(report["missing_from_ms"], last["ledger_time_ms"]);
        assert_eq!(
            ["PHONE", "CASE"].map(|it| shop.units(it)),
            [json!([6, 0, 3]), json!([1, 0, 1])]
        );
    }
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn old_events_are_deleted_with_their_backups() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let mut follower = follow(&shop, "--every 1s --keep 1");
    let first = files(&shop, "jsonl").remove(0);
    shop.ok("buy c2 PHONE --user A");
    let taken = backups_taken(&follower);
    wait_for(|| backups_taken(&follower) >= taken + 2);
    follower.stop();
    assert!(!first.exists() && !first.with_extension("backup").exists());

    shop.lose_and_restore("backups", &[]);
    assert_eq!(shop.ok("reconcile --catch-up --messages backups")["new_events"], 0);
    assert_eq!(shop.units("PHONE"), json!([8, 0, 1]));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn another_backup_keeps_the_open_file_and_a_deleted_one_is_replaced() {
    let shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let follower = follow(&shop, "--every 1h");
    assert_eq!(shop.ok("backup backups --keep 1")["deleted_backups"], 0);
    sell(&shop, "A");
    fs::remove_file(files(&shop, "jsonl").remove(0)).unwrap();
    wait_for(|| backups_taken(&follower) == 2);
    sell(&shop, "B");

    let other = LostShop::start();
    let (exit, output) = shop.run(&format!("backup . --follow --server {}", other.node.url));
    assert_eq!((exit, &output["error"]), (2, &json!("clusters")));
}
