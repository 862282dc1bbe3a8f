//! Each first sentence of a plan comes true, and no loss of stock or of sales comes without one.

use sluice_client::{Client, ProductKey, ProductTerms, Utc};
use sluice_drop::{DropPlan, PlanOptions, outside_drops, read_sent_drop};
use sluice_rehearsal::MemoryNode;
use sluice_testkit::harness::run;

use super::{pay, try_hold};

const START_MS: u64 = 4_000_000_000_000;
const DAY_MS: u64 = 86_400_000;
const PRODUCTS: [&str; 3] = ["A", "B", "C"];

/// What the ledger says about a product that sells outside drops.
#[derive(Clone, Copy, Debug)]
struct Shelf {
    unsold: u64,
    free: u64,
    /// What an item gets that does not ask for a deal.
    available: u64,
    is_in_drop: bool,
}

async fn shelves(client: &Client, products: &[&str]) -> Vec<Shelf> {
    let keys = Vec::from_iter(products.iter().map(|sku| ProductKey::from(*sku)));
    let found = client.find_products(&keys).await.unwrap();
    let offers = client.availability(&keys).await.unwrap();
    let shelves = found.into_iter().flatten().zip(offers.into_iter().flatten());
    let shelf = |(it, offer): (sluice_client::Product, sluice_client::ProductAvailability)| Shelf {
        unsold: it.free + it.held - it.shortfall,
        free: it.free,
        available: offer.available,
        is_in_drop: offer.is_drop,
    };
    shelves.map(shelf).collect()
}

/// The products and the units of an effect, or zeros.
fn said(plan: &DropPlan, code: &str) -> [u64; 2] {
    let effect = plan.effects.iter().find(|it| it.code == code);
    effect.map_or([0; 2], |it| [it.product_count, it.units])
}

fn total(units: impl Iterator<Item = u64>) -> [u64; 2] {
    units.filter(|units| *units > 0).fold([0; 2], |[len, sum], units| [len + 1, sum + units])
}

/// Applies a plan for these everyday products, and compares what it has said with what happens at
/// once. Returns the codes of its effects.
pub async fn apply_watched(
    client: &Client,
    plan: &DropPlan,
    products: &[&str],
) -> Result<Vec<&'static str>, String> {
    let before = shelves(client, products).await;
    plan.apply(client, |_| {}).await.unwrap();
    let after = shelves(client, products).await;
    let measure = |units: fn(&Shelf, &Shelf) -> u64| {
        total(before.iter().zip(&after).map(|(old, new)| units(old, new)))
    };
    fn kept(it: &Shelf) -> u64 {
        if it.is_in_drop { 0 } else { it.free - it.available }
    }
    for (code, seen) in [
        ("written_off", measure(|old, new| old.unsold.saturating_sub(new.unsold))),
        ("added", measure(|old, new| new.unsold.saturating_sub(old.unsold))),
        ("sold_out", measure(|old, new| if new.free == 0 { old.free } else { 0 })),
        ("kept", measure(|old, new| kept(new).saturating_sub(kept(old)))),
        (
            "off_sale",
            measure(|old, new| if old.available > 0 && new.available == 0 { kept(new) } else { 0 }),
        ),
    ] {
        if said(plan, code) != seen {
            return Err(format!("{code} is {seen:?}: {:#?}\n{before:?}\n{after:?}", plan.effects));
        }
    }
    Ok(plan.effects.iter().map(|effect| effect.code).collect())
}

async fn plan_of(client: &Client, head: &str, column: &str, numbers: [u64; 3]) -> DropPlan {
    let rows = PRODUCTS.iter().zip(numbers).map(|(sku, number)| format!("{sku},{number}\n"));
    let file = format!("{head}\n[stock_file]\n{column}");
    let sheet = format!("SKU,N\n{}", String::from_iter(rows));
    let wanted = read_sent_drop(&file, sheet.as_bytes()).unwrap();
    let options = PlanOptions { changes_stock: Some(Default::default()), ..Default::default() };
    let mut plan = DropPlan::read(client, &wanted, &options).await.unwrap();
    plan.doubts.clear();
    assert!(plan.obstacles.is_empty(), "{file}: {:?}", plan.obstacles);
    plan
}

/// A drop is planned, gets a count or a delivery, starts, and gets lower quotas.
async fn run_drop(seed: u64) -> Result<Vec<&'static str>, String> {
    let mut random = fastrand::Rng::with_seed(seed);
    let node = MemoryNode::start(START_MS);
    let client = &node.client().unwrap();
    for product in PRODUCTS {
        let terms = outside_drops(true).terms(&ProductTerms::default());
        let _ = client.put_product(product, random.u64(1..12), terms).await.unwrap();
    }
    let [keeps, is_usual, is_shared] = [random.bool(), random.bool(), random.u8(..4) == 0];
    let [opens, closes] = [1, 2].map(|days| Utc(START_MS + days * DAY_MS));
    let shared = if is_shared { format!("quota = {}", random.u64(1..25)) } else { String::new() };
    let head = format!(
        "drop = 'd'\nopens = '{opens}'\ncloses = '{closes}'\nkeep_back = {keeps}
        usual_orders = {is_usual}\n{shared}"
    );
    let quotas = [(); 3].map(|()| random.u64(1..10));
    let mut codes = Vec::new();
    let own_quotas =
        PRODUCTS.iter().zip(quotas).map(|(sku, it)| format!("\nproducts.{sku}.quota = {it}"));
    let column = random.choice(["count_column = 'N'", "delivery_column = 'N'\ndelivery_id = 'n'"]);
    let units = [(); 3].map(|()| random.u64(0..12));
    let plan =
        plan_of(client, &(head.clone() + &String::from_iter(own_quotas)), column.unwrap(), units)
            .await;
    codes.extend(apply_watched(client, &plan, &PRODUCTS).await?);

    node.advance_to(START_MS + DAY_MS);
    let running = shelves(client, &PRODUCTS).await;
    let withheld =
        total(running.iter().map(|it| if it.is_in_drop { it.free - it.available } else { 0 }));
    if said(&plan, "only_quota") != withheld {
        return Err(format!("{withheld:?} are off sale: {:#?}", plan.effects));
    }
    if is_usual || is_shared {
        return Ok(codes);
    }
    let mut held = Vec::new();
    for nth in 0..12 {
        let is_paid = random.bool();
        match try_hold(client, PRODUCTS[nth % 3], 1).await {
            Some(reference) if is_paid => pay(client, reference).await,
            unpaid => held.extend(unpaid),
        }
    }
    let lower = quotas.map(|quota| random.u64(0..=quota));
    let plan = plan_of(client, &head, "quota_column = 'N'", lower).await;
    codes.extend(apply_watched(client, &plan, &PRODUCTS).await?);
    for reference in held {
        pay(client, reference).await;
    }
    let sold = client.find_products(&PRODUCTS.map(ProductKey::from)).await.unwrap();
    let beyond =
        total(sold.iter().zip(lower).map(|(it, quota)| it.unwrap().sold.saturating_sub(quota)));
    match said(&plan, "beyond_quota") == beyond {
        true => Ok(codes),
        false => Err(format!("{beyond:?} are beyond the quota: {:#?}", plan.effects)),
    }
}

#[test]
fn what_a_plan_says_first_is_what_happens() {
    let run_seed =
        |seed| run(run_drop(seed)).unwrap_or_else(|fault| panic!("seed {seed}: {fault}"));
    let codes: Vec<_> = (0..150).flat_map(run_seed).collect();
    for code in
        ["written_off", "added", "sold_out", "kept", "off_sale", "only_quota", "beyond_quota"]
    {
        assert!(codes.contains(&code), "no plan has had {code}");
    }
}
