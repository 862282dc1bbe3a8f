//! The log of `sluice backup --follow`, and the restore that repeats this log.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};
use sluice_client::shop::ShopEvent;
use sluice_client::{Cart, ConsumeError, Shop};
use sluice_testkit::command_process::CommandProcess;
use sluice_testkit::harness::run;
use sluice_testkit::site::Site;
use sluice_testkit::wait_for;

use super::follow::{backups_taken, files, follow};
use super::payments::{hold, settle};
use super::shop::LostShop;
use crate::carts::{connect, hold_all};

const RAFFLE: &str = r#"
drop = "sneakers"
products.AIR = { stock = 2, limit = 1 }
waiting_list = { raffle_opens = "3d", answer_time = "1h" }
"#;

/// A shop with a key for its backups, and nine phones.
pub(super) fn start_shop(flags: &[&str]) -> LostShop {
    let dir = tempfile::tempdir().unwrap();
    let key = dir.path().join("key");
    fs::write(&key, "5e".repeat(32)).unwrap();
    let flags = [&["--backup-key-file", key.to_str().unwrap()], flags].concat();
    let shop = LostShop(Site::start_in(dir, &flags));
    shop.ok("product put PHONE --stock 9");
    shop
}

/// Waits until a restore would have all events so far.
pub(super) fn await_log(shop: &LostShop) -> Value {
    let last = shop.tail().lines().last().unwrap().parse::<Value>().unwrap()["sequence"].clone();
    let mut verified = Value::Null;
    wait_for(|| {
        verified = verify(shop, "backups").1;
        verified["last_sequence"] == last
    });
    verified
}

pub(super) fn restore(shop: &mut LostShop) -> Value {
    let key = shop.path("key");
    shop.lose_and_restore("backups", &["--backup-key-file", &key])
}

fn verify(shop: &LostShop, words: &str) -> (i32, Value) {
    let key = if shop.0.path("key").exists() { "--backup-key-file key" } else { "" };
    shop.run(&format!("restore {words} --verify {key}"))
}

fn sell(shop: &LostShop, user: &str) -> u64 {
    shop.ok(&format!("buy of-{user} PHONE --user {user}"));
    await_log(shop)["last_entry"].as_u64().unwrap()
}

fn restart(follower: &mut CommandProcess) {
    let taken = backups_taken(follower);
    follower.restart();
    wait_for(|| backups_taken(follower) > taken);
}

#[track_caller]
fn refusal(shop: &LostShop, words: &str, error: &str) -> String {
    let output = verify(shop, words).1;
    assert_eq!(output["error"], error, "{output}");
    output["message"].as_str().unwrap().to_owned()
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn each_backup_and_the_later_files_have_each_sale_despite_a_kill() {
    let mut shop = start_shop(&[]);
    let mut follower = follow(&shop, "--log");
    sell(&shop, "ada");
    wait_for(|| shop.shell("sluice status").1.contains(", lag entries 0"));
    follower.kill();
    let first = files(&shop, "log").remove(0);
    assert_eq!(first.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    fs::write(&first, [fs::read(&first).unwrap(), vec![2, 0, 0]].concat()).unwrap();
    assert!(
        shop.shell("sluice restore backups --verify --backup-key-file key")
            .1
            .contains("interrupted")
    );
    shop.ok("buy c1 PHONE --user bob");
    restart(&mut follower);
    sell(&shop, "cleo");
    follower.stop();

    assert_eq!(files(&shop, "log").len(), 2);
    for backup in files(&shop, "backup") {
        assert_eq!(verify(&shop, backup.to_str().unwrap()).1["sold"], 3);
    }
    let tail = shop.tail();
    restore(&mut shop);
    assert!(shop.refuses("--messages backups", "bad_messages").contains("has applied"));
    assert_eq!(shop.resume("--skip-catch-up")["outcome"], "not_counted");
    shop.sell_again("--skip-catch-up");
    assert_eq!(shop.units("PHONE"), json!([6, 0, 3]));
    assert!(shop.tail().contains(tail.lines().last().unwrap()), "a sale keeps its event");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn damage_and_a_hole_are_named_and_the_operator_can_stop_before_them() {
    let shop = start_shop(&[]);
    let mut follower = follow(&shop, "");
    let of_ada = sell(&shop, "ada");
    let first = files(&shop, "log").remove(0);
    let len_with_ada = first.metadata().unwrap().len() as usize;
    sell(&shop, "bob");
    follower.stop();
    restart(&mut follower);
    sell(&shop, "cleo");
    follower.stop();
    let (oldest, whole) =
        (first.with_extension("backup").display().to_string(), fs::read(&first).unwrap());

    let mut damaged = whole.clone();
    damaged[len_with_ada + 50] ^= 1;
    for (bytes, fault) in [(&damaged[..], "is damaged"), (&whole[..len_with_ada], "are missing")] {
        fs::write(&first, bytes).unwrap();
        let message = refusal(&shop, &oldest, "bad_log");
        let (_, advice) = message.split_once("add ").unwrap();
        assert!(message.contains(fault), "{message}");
        assert_eq!(verify(&shop, &format!("{oldest} {advice}")).1["sold"], 1);
        assert_eq!(verify(&shop, "backups").1["sold"], 3, "the newest backup does not need it");
    }
    refusal(&shop, &format!("backups --before-entry {of_ada}"), "entry_applied");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn only_the_key_opens_the_log() {
    let mut shop = start_shop(&[]);
    let mut follower = follow(&shop, "");
    let secret = "41".repeat(32);
    shop.write("gateway.key", secret);
    shop.apply("drop = 'caps'\nproducts.CAP.stock = 1");
    shop.ok("drop key add caps 1 --key-file gateway.key");
    sell(&shop, "ada@example.com");
    follower.stop();
    let stored = fs::read(files(&shop, "log").remove(0)).unwrap();
    assert!(!stored.windows(15).any(|it| it == b"ada@example.com" || it == [0x41; 15]));
    assert_eq!(backups_taken(&follower), 1, "a new secret needs no new backup");

    let (exit, output) = shop.run("restore backups --data new");
    assert!(
        exit == 2 && output["message"].as_str().unwrap().contains("only the backup from"),
        "{output}"
    );
    shop.write("other", "77".repeat(32));
    assert_eq!(
        shop.run("restore backups --verify --backup-key-file other").1["error"],
        "backup_key"
    );
    let restored = shop.lose_and_restore("backups", &["--without-secrets"]);
    assert!(restored["sold"] == 0 && restored["sealed_entries"].as_u64() >= Some(3), "{restored}");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_forgotten_customer_leaves_the_log_with_her_last_backup() {
    let shop = start_shop(&[]);
    let mut follower = follow(&shop, "--keep 1");
    sell(&shop, "ada@example.com");
    shop.ok("forget ada@example.com");
    let forgotten = await_log(&shop)["last_entry"].as_u64().unwrap();
    follower.stop();
    restart(&mut follower);

    let [log] = &files(&shop, "log")[..] else { panic!("the old log has stayed") };
    let after = u64::from_le_bytes(*fs::read(log).unwrap()[28..].first_chunk().unwrap());
    assert!(after >= forgotten, "the log begins after entry {after}");
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_new_backup_follows_if_the_entries_or_their_file_are_gone() {
    let mut shop = start_shop(&["--snapshot-every-bytes", "1MiB"]);
    let mut follower = follow(&shop, "");
    fs::remove_file(files(&shop, "log").remove(0)).unwrap();
    wait_for(|| backups_taken(&follower) == 2);
    sell(&shop, "ada");
    follower.stop();

    // A start applies no entry from before the last snapshot.
    shop.ok("buy c2 PHONE --user bob; product put CASE --unlimited");
    let snapshots = || {
        let paths = fs::read_dir(shop.path("data/snapshots")).unwrap().map(|it| it.unwrap().path());
        paths.filter(|path| path.extension() == Some("sluice".as_ref())).count()
    };
    run(async {
        let (client, mut users) = (connect(&shop.node.url).await, 0_u64..);
        let cart = |user| Cart::new(format!("case-{user}"), user).item("CASE", 1);
        while snapshots() < 2 {
            hold_all(&client, users.by_ref().take(2000).map(cart)).await;
        }
    });
    let key = shop.path("key");
    shop.serve("data", &["--backup-key-file", &key]);
    let line =
        format!("backup {} --follow --log --json --ops {}", shop.path("backups"), shop.node.ops);
    let follower = shop.spawn(&line);
    wait_for(|| follower.log_output().contains("no longer have the entries"));
    shop.ok("buy c3 PHONE --user cleo");
    assert_eq!(await_log(&shop)["sold"], 3);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn without_a_key_entries_and_draws_come_back_and_no_secret_is_stored() {
    let mut shop = LostShop::start();
    shop.write("raffle.toml", RAFFLE);
    shop.ok("apply raffle.toml --accept offers; drop postpone sneakers --until +24h --yes");
    let mut follower = follow(&shop, "");
    shop.write("later.toml", RAFFLE.replace("sneakers", "boots").replace("AIR", "BOOT"));
    shop.ok("apply later.toml --accept offers; drop postpone boots --until +24h --yes");
    shop.write("gateway.key", "41".repeat(32));
    shop.apply("drop = 'caps'\nproducts.CAP.stock = 1");
    shop.ok("drop key add caps 1 --key-file gateway.key");
    let users = ["ada", "bob", "cleo", "dan", "eve", "finn", "gus", "hal"];
    for (user, product) in users.iter().flat_map(|user| [(user, "AIR"), (user, "BOOT")]) {
        shop.run(&format!("cart hold {user}-{product} {product} --user {user} --enter"));
    }
    shop.ok("drop start sneakers --yes");
    wait_for(|| shop.units("AIR") == json!([0, 2, 0]));
    let states = |shop: &LostShop, product| {
        users.map(|user| shop.run(&format!("cart show {user}-{product}")).1["outcome"].clone())
    };
    let drawn = states(&shop, "AIR");
    await_log(&shop);
    follower.stop();
    let stored = fs::read(files(&shop, "log").remove(0)).unwrap();
    assert!(!stored.windows(15).any(|it| it == [0x41; 15]));

    let restored = shop.lose_and_restore("backups", &[]);
    assert_eq!(restored["secrets"], "renewed", "{restored}");
    assert_eq!(restored["sales_without_secrets"], json!(["caps"]));
    shop.sell_again("--skip-catch-up");
    assert_eq!(states(&shop, "AIR"), drawn);
    assert_ne!(drawn.iter().filter(|it| **it == drawn[0]).count(), users.len(), "{drawn:?}");
    shop.ok("drop start boots --yes");
    wait_for(|| shop.units("BOOT") == json!([0, 2, 0]));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_room_gets_new_keys_if_the_backup_has_none() {
    let mut shop = LostShop::start();
    let mut follower = follow(&shop, "");
    shop.apply("drop = 'caps'\nwaiting_room.rate = '5/s'\nproducts.CAP.stock = 5");
    shop.ok("drop start caps --yes");
    let join = |shop: &LostShop| shop.shell("sluice room join caps --user ada").1.trim().to_owned();
    let claim = |shop: &LostShop, place: &str| {
        shop.run(&format!("room claim caps --user ada --place {place} --wait")).0
    };
    let old_place = join(&shop);
    shop.ok("product put CASE --stock 1");
    await_log(&shop);
    follower.stop();
    assert_eq!(shop.lose_and_restore("backups", &[])["drops_with_new_secrets"], json!(["caps"]));
    shop.sell_again("--skip-catch-up");
    assert_eq!([claim(&shop, &old_place), claim(&shop, &join(&shop))], [1, 0]);
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_raffle_keeps_its_entries_and_a_consumer_hears_of_its_draw_after_the_pause() {
    let mut shop = start_shop(&[]);
    shop.write("raffle.toml", RAFFLE);
    shop.ok("apply raffle.toml --accept offers; drop postpone sneakers --until +24h --yes");
    shop.ok("group create shop --kind confirmed,joined");
    let mut follower = follow(&shop, "");
    for user in ["ada", "bob", "cleo"] {
        shop.run(&format!("cart hold {user} AIR --user {user} --enter --note card"));
    }
    assert_eq!(settle(&shop, &hold(&shop, "dan"), "p1"), "sold");
    let sale = shop.tail().lines().last().unwrap().parse::<Value>().unwrap()["sequence"].as_u64();
    await_log(&shop);
    follower.stop();

    restore(&mut shop);
    shop.ok("drop start sneakers --yes");
    assert_eq!(shop.units("AIR"), json!([2, 0, 0]), "nothing is drawn in the pause");
    shop.sell_again("--skip-catch-up");
    let mut heard = Vec::new();
    let ended = run(async {
        let consumer = Shop::connect(&shop.node.url).await.unwrap();
        let handler = |event| {
            heard.push(match event {
                ShopEvent::ItemSold(sold) => Some(sold.sequence),
                _ => None,
            });
            std::future::ready(if heard.len() < 3 { Ok(()) } else { Err(None) })
        };
        consumer.consume::<Option<ConsumeError>, _>("shop", handler).await
    });
    assert!(matches!(ended, Err(None)), "{ended:?}");
    assert_eq!((heard, shop.units("AIR")), (vec![sale, None, None], json!([0, 2, 0])));
}

#[test]
#[ignore = "needs setpriv: apt-get install util-linux"]
fn a_clock_that_is_set_back_hides_no_newer_backup() {
    let shop = start_shop(&[]);
    let mut follower = follow(&shop, "");
    sell(&shop, "ada");
    restart(&mut follower);
    sell(&shop, "bob");
    follower.stop();
    for extension in ["backup", "log"] {
        let newest = files(&shop, extension).pop().unwrap();
        let name = newest.file_name().unwrap().to_str().unwrap();
        fs::rename(&newest, newest.with_file_name(name.replacen("sluice-2", "sluice-1", 1)))
            .unwrap();
    }
    assert_eq!(verify(&shop, "backups").1["sold"], 2);
}
