//! What a node changes because of its settings: the limits.

use serde_json::Value;
use sluice_testkit::harness::run;
use sluice_testkit::until;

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
