//! The command line beside a drop whose added settings no file names.

use sluice_client::{Client, Error};
use sluice_protocol::drops::DropChange;
use sluice_testkit::harness::run;
use sluice_testkit::site::OperatorSite;

const FILE: &str = "drop = 'first'
products.SHOE = { stock = 9, limit = 1 }
waiting_room = { wave = '500ms' }";

/// Gives each part of the drop `first` an added setting with this value.
async fn set_samples(client: &Client, value: u32) -> Result<(), Error> {
    let (revision, change) = read(client).await;
    client.drop_calls("first")?.change(revision, &with_samples(change, value)).await?.unwrap();
    Ok(())
}

/// Returns the terms and the offers.
async fn assert_samples(client: &Client, value: u32) -> DropChange {
    let (_, change) = read(client).await;
    assert_eq!(change, with_samples(change.clone(), value));
    change
}

#[test]
fn changes_and_a_catch_up_keep_added_settings() {
    run(change_and_catch_up());
}

async fn change_and_catch_up() {
    let mut site = OperatorSite::new();
    let node = site.serve("old", "--clock-sync-wait 0s --backup-key-file ./backup.key").await;
    let client = Client::connect(&node.url()).await.unwrap();
    client.record_catalogue().await.unwrap();
    std::fs::write(site.path("drop.toml"), FILE).unwrap();
    site.ok("apply drop.toml");
    set_samples(&client, 1).await.unwrap();
    site.ok("backup b");
    set_samples(&client, 2).await.unwrap();
    std::fs::write(site.path("drop.toml"), FILE.replace("= 1", "= 3").replace("500", "600"))
        .unwrap();
    site.ok("apply drop.toml; drop start first --yes; drop show first");
    let changed = assert_samples(&client, 2).await;
    assert_eq!(changed.offers[0].1.as_ref().unwrap().limit, 3);
    let events = site.command("tail --from beginning --no-follow").output().unwrap().stdout;
    std::fs::write(site.path("events.jsonl"), events).unwrap();
    drop(node);

    site.ok("restore b --data new --backup-key-file backup.key --trust-clock");
    let node = site.serve("new", "--clock-sync-wait 0s").await;
    let client = Client::connect(&node.url()).await.unwrap();
    assert_samples(&client, 1).await;
    site.ok("reconcile --catch-up --messages events.jsonl");
    assert_eq!(assert_samples(&client, 2).await, changed);
}

async fn read(client: &Client) -> (u64, DropChange) {
    let calls = client.drop_calls("first").unwrap();
    let (status, _) = calls.status().await.unwrap().unwrap();
    let products = calls.products(None).await.unwrap();
    let offers = products.into_iter().map(|it| (it.product, it.offer)).collect();
    (status.revision, DropChange { offers, ..status.terms.unwrap().into() })
}

/// With 0, all have their defaults.
fn with_samples(mut change: DropChange, value: u32) -> DropChange {
    change.terms.added.sample_text = "x".repeat(300 * value as usize);
    change.terms.calendar.added.sample_list = (0..value.into()).collect();
    change.terms.room.as_mut().unwrap().added.sample_number = value;
    change.offers[0].1.as_mut().unwrap().added.sample_number = value;
    change
}
