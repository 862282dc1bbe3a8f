//! A drop that is ready sells its quota, unless the check has named the risk. And what has ended
//! stays so, although its file is applied again.

use sluice_client::{Client, ProductTerms, SaleName, Utc};
use sluice_drop::{DropCatalogue, DropPlan, PlanOptions, read_drop_text};
use sluice_rehearsal::MemoryNode;
use sluice_testkit::harness::run;

use super::{pay, try_hold};

const START_MS: u64 = 4_000_000_000_000;
const DAY_MS: u64 = 86_400_000;

const RISKS: [&str; 3] = ["quota_above_stock", "quota_not_kept", "stock_contested"];

async fn apply(client: &Client, file: &str) -> DropPlan {
    let wanted = read_drop_text(file).unwrap();
    let options = PlanOptions { answers: "on_sale".parse().unwrap(), ..PlanOptions::default() };
    let plan = DropPlan::read(client, &wanted, &options).await.unwrap();
    assert!(plan.obstacles.is_empty(), "{file}: {:?}", plan.obstacles);
    plan.apply(client, |_| {}).await.unwrap();
    plan
}

async fn is_certain(client: &Client, day: u64) -> bool {
    let name = SaleName::new(&format!("day-{day}")).unwrap();
    let check = DropCatalogue::read(client, name).await.unwrap().unwrap().readiness();
    check.is_ready() && check.problems.iter().all(|it| !RISKS.contains(&it.code))
}

/// Returns the number of units.
async fn buy_all(client: &Client) -> u64 {
    let mut units = 0;
    for product in ["A", "B"] {
        while let Some(reference) = try_hold(client, product, 1).await {
            pay(client, reference).await;
            units += 1;
        }
    }
    units
}

fn random_file(random: &mut fastrand::Rng, day: u64, quota: u64) -> String {
    let [opens, closes] = [0, 3_600_000].map(|ms| Utc(START_MS + day * DAY_MS + ms));
    let forms = ["products.A.quota", "products.B.quota", "products = { A = {}, B = {} }\nquota"];
    format!(
        "drop = 'day-{day}'\nopens = '{opens}'\ncloses = '{closes}'\nkeep_back = {}\n{} = {quota}",
        random.bool(),
        random.choice(forms).unwrap()
    )
}

/// Returns how many drops were called certain, and how many have sold less than their quota.
async fn run_three_drops(seed: u64) -> [u32; 2] {
    let mut random = fastrand::Rng::with_seed(seed);
    let node = MemoryNode::start(START_MS);
    let client = &node.client().unwrap();
    for product in ["A", "B"] {
        let terms = sluice_drop::outside_drops(random.bool()).terms(&ProductTerms::default());
        let _ = client.put_product(product, random.u64(2..8), terms).await.unwrap();
    }
    let mut days = [1, 2, 3];
    random.shuffle(&mut days);
    let mut drops = Vec::<(u64, u64, bool)>::new();
    let mut files = Vec::new();
    for day in days {
        let quota = random.u64(1..6);
        let file = random_file(&mut random, day, quota);
        let problems = apply(client, &file).await.readiness().problems;
        files.push(file);
        let warns = problems.iter().any(|it| it.code == "takes_from_other_drop");
        for (other, _, was_certain) in &mut drops {
            let is_now = is_certain(client, *other).await;
            assert!(warns || is_now == *was_certain, "seed {seed}, day {other}: {files:#?}");
            *was_certain = is_now;
        }
        drops.push((day, quota, is_certain(client, day).await));
    }
    drops.sort_unstable();
    let mut counts = [0; 2];
    for (day, quota, is_certain) in drops {
        buy_all(client).await;
        node.advance_to(START_MS + day * DAY_MS);
        buy_all(client).await;
        let sold =
            client.drop_results(&format!("day-{day}"), None).await.unwrap().unwrap().units.sold;
        assert!(sold == quota || !is_certain, "seed {seed}, day {day} sold {sold}: {files:#?}");
        counts[0] += u32::from(is_certain);
        counts[1] += u32::from(sold < quota);
        node.advance_to(START_MS + day * DAY_MS + DAY_MS / 2);
    }
    counts
}

#[test]
fn a_ready_drop_sells_its_quota_unless_a_plan_has_named_the_risk() {
    let runs: Vec<_> = (0..100).map(|seed| run(run_three_drops(seed))).collect();
    let [certain, short] = [0, 1].map(|nth| runs.iter().map(|it| it[nth]).sum::<u32>());
    assert!(certain >= 50 && short >= 50, "{certain} were certain, and {short} sold less");
}

#[test]
fn an_old_file_does_not_bring_a_removed_drop_back() {
    run(async {
        let node = MemoryNode::start(START_MS);
        let client = &node.client().unwrap();
        let file = |ms| format!("drop = 'old'\nopens = '{}'\nproducts.A.stock = 5", Utc(ms));
        apply(client, &file(START_MS - DAY_MS)).await;
        let _ = client.close_sale("old").await.unwrap();
        node.advance_to(START_MS + 200 * DAY_MS);
        assert!(client.sale("old").await.unwrap().is_none());
        assert!(apply(client, &file(START_MS - DAY_MS)).await.changes.is_empty());
        assert_eq!(buy_all(client).await, 0);

        apply(client, &file(START_MS + 201 * DAY_MS)).await;
        node.advance_to(START_MS + 201 * DAY_MS);
        assert_eq!(buy_all(client).await, 5);
    });
}
