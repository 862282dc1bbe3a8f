//! What a node changes because of its settings: the limits, and the backlog of abandoned groups.

use std::time::Duration;

use serde_json::Value;
use sluice_client::{Client, Reserve};
use sluice_testkit::harness::run;
use sluice_testkit::{TIMEOUT, until};

use crate::shop::TestShop;

fn limits(shop: &TestShop) -> Value {
    shop.node.run_command("limits").1
}

#[test]
fn a_higher_setting_raises_a_limit_and_a_default_or_a_lower_one_does_not() {
    let shop = TestShop::start_with(&["--records-max=1000", "--outcome-retention=1h"]);
    let shop = shop.restart_with(&["--records-max=5000"]);
    run(until("more records", async || limits(&shop)["records_max"] == 5000));
    assert_eq!(limits(&shop)["outcome_retention_ms"], 3_600_000);
    let shop = shop.restart_with(&["--records-max=2000", "--outcome-retention=24h"]);
    run(until("a longer time", async || limits(&shop)["outcome_retention_ms"] == 86_400_000));
    assert_eq!(limits(&shop)["records_max"], 5000);
}

#[test]
fn an_abandoned_group_is_limited_only_when_space_is_short_and_until_it_is_read() {
    let shop = TestShop::start_with(&["--records-max=1000", "--stream-abandoned-after=1ms"]);
    shop.run(
        "sluice group create slow --session-timeout 5m; sluice group create own --max-backlog 1",
    );
    shop.run("sluice group create old; sluice group create mails --pool");
    shop.run("sluice product put 1 --stock 1000");
    run(async {
        let client = Client::builder().deadline(TIMEOUT / 2).connect(&shop.node.url).await.unwrap();
        let backlogs = async || -> Vec<u64> {
            client.groups().await.unwrap().iter().map(|it| it.settings.backlog_max).collect()
        };
        let _slow = client.consume("slow").open().await.unwrap();
        // This is time for two checks.
        tokio::time::sleep(Duration::from_millis(2200)).await;
        assert_eq!(backlogs().await, [0, 1, 0, 0]);

        let orders: Vec<_> = (0..800).map(|user| Reserve::new(1, user, 1)).collect();
        assert!(client.reserve_many(&orders).await.into_iter().all(|it| it.unwrap().is_reserved()));
        until("the limits", async || backlogs().await == [0, 1, 13, 13]).await;
        assert_eq!(client.group("old").await.unwrap().unwrap().cursor, 0);

        let _old = client.consume("old").open().await.unwrap();
        client.pool("mails").unwrap().add_worker("first").await.unwrap();
        until("the end of the limits", async || backlogs().await == [0, 1, 0, 0]).await;
    });
}
