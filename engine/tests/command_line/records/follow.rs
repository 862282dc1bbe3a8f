//! `sluice backup --follow` with one node.

use std::fs;
use std::path::PathBuf;

use serde_json::json;
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::wait_for;

use super::shop::LostShop;

/// Starts the command, and waits for its first backup.
pub(super) fn follow(shop: &LostShop, flags: &str) -> CommandProcess {
    fs::create_dir(shop.path("backups")).unwrap();
    let (folder, ops) = (shop.path("backups"), &shop.node.ops);
    let follower =
        shop.spawn(format!("backup {folder} --follow --json --ops {ops} {flags}").trim_end());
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

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn old_logs_are_deleted_with_their_backups() {
    let mut shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let mut follower = follow(&shop, "--every 1s --keep 1");
    let (exit, second) = shop.run("backup backups --follow");
    assert!(exit == 2 && second["message"].as_str().unwrap().contains("another"), "{second}");
    let first = files(&shop, "log").remove(0);
    shop.ok("buy c2 PHONE --user A");
    let taken = backups_taken(&follower);
    wait_for(|| backups_taken(&follower) >= taken + 2);
    follower.stop();
    assert!(!first.exists() && !first.with_extension("backup").exists());

    shop.lose_and_restore("backups", &[]);
    assert_eq!(shop.units("PHONE"), json!([8, 0, 1]));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn another_backup_keeps_the_open_file_and_another_cluster_is_refused() {
    let shop = LostShop::start();
    shop.ok("product put PHONE --stock 9");
    let _follower = follow(&shop, "--every 1h");
    assert_eq!(shop.ok("backup backups --keep 1")["deleted_backups"], 0);

    let other = LostShop::start();
    let (exit, output) = shop.run(&format!("backup . --follow --server {}", other.node.url));
    assert_eq!((exit, &output["error"]), (2, &json!("clusters")));
}
