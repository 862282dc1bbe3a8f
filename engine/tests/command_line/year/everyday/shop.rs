//! The days of the everyday shop and of its twin. An error describes a broken property.

use std::collections::BTreeMap;
use std::ops::Range;

use serde_json::{Value, json};
use sluice_client::outcome::Outcome;
use sluice_client::{Cart, Client, ProductKey, ProductTerms, StockChange};
use sluice_drop::{DropPlan, PlanOptions, outside_drops, read_drop_text};
use sluice_json::drops::AvailableJson;
use sluice_protocol::report::{Report, ReportStatus};

use super::drops::{BLACK_FRIDAY, EverydayDrop, PRODUCTS};
use crate::apply::effects::apply_watched;
use crate::year::server::YearServer;
use crate::year::steps::{DAY, FIRST_DAY_MS, HOUR};

/// The default of `keep_results`.
const KEPT_DAYS: u64 = 90;

/// The limit of each product outside drops.
const OWN_LIMIT: u32 = 8;

/// What a shop can do wrong.
pub struct EverydayHabits {
    /// Changes each new file.
    pub edit: fn(&str) -> String,
    /// The problems after which staff do not count on the whole quota.
    pub risks: &'static [&'static str],
    /// Whether the job has `--reopen`.
    pub reopens: bool,
}

struct EverydayShop {
    server: YearServer,
    twin: YearServer,
    habits: EverydayHabits,
    drops: Vec<EverydayDrop>,
    random: fastrand::Rng,
    day: u64,
    carts: u64,
    happenings: Vec<String>,
}

/// Returns how often each thing has happened.
pub async fn play(
    seed: u64,
    days: Range<u64>,
    habits: EverydayHabits,
) -> Result<BTreeMap<String, u32>, String> {
    let [server, twin] = [FIRST_DAY_MS + days.start * DAY; 2].map(YearServer::start);
    let terms = ProductTerms { per_user_limit: OWN_LIMIT, ..ProductTerms::default() };
    let terms = outside_drops(true).terms(&terms);
    for client in [&server.client, &twin.client] {
        for product in PRODUCTS {
            assert!(client.put_product(product, 5, terms).await.unwrap().report().is_success);
        }
    }
    let mut shop = EverydayShop {
        server,
        twin,
        habits,
        drops: Vec::new(),
        random: fastrand::Rng::with_seed(seed),
        day: days.start,
        carts: 0,
        happenings: Vec::new(),
    };
    for day in days {
        shop.day = day;
        Box::pin(shop.spend_day()).await.map_err(|fault| format!("day {day}: {fault}"))?;
    }
    let mut counts = BTreeMap::new();
    for happening in shop.happenings {
        *counts.entry(happening).or_default() += 1;
    }
    Ok(counts)
}

impl EverydayShop {
    async fn spend_day(&mut self) -> Result<(), String> {
        self.advance_to(2).await;
        if self.day.is_multiple_of(7) {
            self.deliver().await;
        }
        for drop in EverydayDrop::written_on(self.day, self.drops.is_empty()) {
            self.drops.push(EverydayDrop { file: (self.habits.edit)(&drop.file), ..drop });
        }
        self.apply_all_files().await?;
        self.advance_to(6).await;
        self.serve_ordinary_buyers(false).await?;
        self.advance_to(10).await;
        self.serve_ordinary_buyers(true).await?;
        let mut rounds = Vec::new();
        for nth in 0..self.drops.len() {
            if self.drops[nth].runs_on(self.day) {
                rounds.push((nth, self.sell_deal(nth).await?));
            }
        }
        self.serve_ordinary_buyers(true).await?;
        self.advance_to(18).await;
        for (nth, slot_ms) in rounds {
            self.end_round(nth, slot_ms).await;
        }
        self.serve_ordinary_buyers(false).await
    }

    /// Now and then, the node of the shop is killed on the way.
    async fn advance_to(&mut self, hour: u64) {
        match self.random.u8(..40) {
            0 => self.server.take_snapshot(),
            1 => self.server.kill().await,
            _ => {}
        }
        for server in [&self.server, &self.twin] {
            server.node.advance_to(FIRST_DAY_MS + self.day * DAY + hour * HOUR);
        }
    }

    /// In most weeks, some products run out.
    async fn deliver(&mut self) {
        let least = if self.day / 7 == BLACK_FRIDAY / 7 { 18 } else { 1 };
        for (product, most) in PRODUCTS.into_iter().zip([80, 40, 20, 20, 20]) {
            let units = self.random.u32(least..most);
            for client in [&self.server.client, &self.twin.client] {
                let delivery = stock_change(product, units, "delivery", self.day);
                assert!(client.restock_with(delivery).await.unwrap().report().is_success);
            }
        }
    }

    async fn apply_all_files(&mut self) -> Result<(), String> {
        let client = &self.server.client;
        let answers = "on_sale".parse().unwrap();
        let options =
            PlanOptions { answers, reopens: self.habits.reopens, ..PlanOptions::default() };
        for drop in &mut self.drops {
            let name = &drop.name;
            let wanted = read_drop_text(&drop.file).unwrap();
            let plan = DropPlan::read(client, &wanted, &options).await.unwrap();
            assert!(plan.obstacles.is_empty(), "day {}, {name}: {:?}", self.day, plan.obstacles);
            let effects = apply_watched(client, &plan, &PRODUCTS).await?;
            self.happenings.extend(effects.iter().map(|code| format!("plan: {code}")));
            let check = plan.readiness();
            let has_risk = check.problems.iter().any(|it| self.habits.risks.contains(&it.code));
            drop.is_promised |= check.is_ready() && !has_risk;

            if drop.is_over() && (check.is_ready() || !plan.changes.is_empty()) {
                return Err(format!("{name} has changed after its end: {:?}", plan.changes));
            }
            // One round each night.
            let Some((day, slot_ms, then)) = self.random.choice(&drop.ended) else { continue };
            let happening = match read_results(client, name, *slot_ms).await {
                Some(now) if now == *then => "file of an ended drop",
                None if then.is_empty() || self.day > day + KEPT_DAYS => "file of a forgotten drop",
                now => return Err(format!("{name} has changed after its end: {then} to {now:?}")),
            };
            self.happenings.extend(drop.is_over().then(|| happening.to_owned()));
        }
        Ok(())
    }

    /// Buyers ask for each product until they are refused. Returns the slot.
    async fn sell_deal(&mut self, nth: usize) -> Result<u64, String> {
        let drop = &mut self.drops[nth];
        let name = &drop.name;
        let state = self.server.client.drop_state(name).await.unwrap().unwrap();
        let slot_ms = state.current.unwrap().slot_ms;
        for quota in &mut drop.quotas {
            for product in &PRODUCTS[quota.products.clone()] {
                loop {
                    self.carts += 1;
                    let cart = new_cart(self.carts, self.carts).item(*product, 1);
                    let asking = cart.clone().with_deals([*product]);
                    let answer = buy(&self.server.client, &asking, true).await;
                    let Some(items) = &answer.items else {
                        assert_eq!(answer.status, ReportStatus::Insufficient, "{answer:?}");
                        break;
                    };
                    assert_eq!(
                        (items[0].drop.as_ref(), items[0].slot_ms.unwrap_or(0)),
                        (Some(name), slot_ms)
                    );
                    assert!(buy(&self.twin.client, &cart, true).await.is_success);
                    quota.sold += 1;
                }
            }
            if quota.sold > quota.units || (drop.is_promised && quota.sold < quota.units) {
                return Err(format!(
                    "{name} was promised {} and has sold {}",
                    quota.units, quota.sold
                ));
            }
            self.happenings.extend((quota.sold < quota.units).then(|| "short round".to_owned()));
        }
        self.happenings.extend(drop.is_promised.then(|| format!("promise of {name:.5}")));
        Ok(slot_ms)
    }

    async fn end_round(&mut self, nth: usize, slot_ms: u64) {
        let (client, drop) = (&self.server.client, &mut self.drops[nth]);
        if drop.day.is_some() && !drop.file.contains("closes") {
            assert!(client.close_sale(&drop.name).await.unwrap().report().is_success);
        }
        let sold: u64 = drop.quotas.iter_mut().map(|it| std::mem::take(&mut it.sold)).sum();
        // The ledger keeps no slot without orders.
        let results = client.drop_results(&drop.name, Some(slot_ms)).await.unwrap();
        assert_eq!(results.map_or(0, |it| it.units.sold), sold, "day {}, {}", self.day, drop.name);
        let results = read_results(client, &drop.name, slot_ms).await.unwrap_or_default();
        drop.ended.push((self.day, slot_ms, results));
        drop.is_promised = false;
    }

    async fn serve_ordinary_buyers(&mut self, is_deal_time: bool) -> Result<(), String> {
        for _ in 0..2 {
            let nth = self.random.usize(..PRODUCTS.len());
            let product = PRODUCTS[nth];
            self.carts += 1;
            // Some of these users have just had a deal.
            let user = self.carts.saturating_sub(self.random.u64(..8));
            let cart = new_cart(self.carts, user).item(product, self.random.u32(1..=OWN_LIMIT));
            let pays = self.random.u8(..5) > 0;
            let kept = self.kept_units(nth, is_deal_time).await;
            let twin = &self.twin.client;
            let [out, back] = ["out", "back"].map(|it| stock_change(product, kept, it, self.carts));
            assert!(kept == 0 || twin.write_off_with(out).await.unwrap().report().is_success);
            // Kept units count as held, because they can become free again.
            let visit = async |client, lacking: u64| {
                let page = read_page(client, product, lacking).await;
                let mut answer = buy(client, &cart, pays).await;
                answer.held = answer.held.map(|held| held + lacking);
                (page, answer)
            };
            let own = visit(&self.server.client, 0).await;
            let of_twin = visit(twin, kept.into()).await;
            assert!(kept == 0 || twin.restock_with(back).await.unwrap().report().is_success);

            let time = if is_deal_time { "during a deal" } else { "outside" };
            let beside = if kept > 0 { " beside kept units" } else { "" };
            self.happenings.push(format!("{time}: {:?}{beside}", own.1.status));
            let [got, expected] =
                [own, of_twin].map(|(page, answer)| json!([page, comparable(answer, kept > 0)]));
            if got != expected {
                return Err(format!("{product} differs from the twin {time}:\n{got}\n{expected}"));
            }
        }
        Ok(())
    }

    async fn kept_units(&self, product: usize, is_deal_time: bool) -> u32 {
        let found = self.twin.client.find_products(&PRODUCTS.map(ProductKey::from)).await.unwrap();
        let free: Vec<u64> = found.into_iter().map(|it| it.unwrap().free).collect();
        let kept =
            |it: &EverydayDrop| it.kept(product, &free, is_deal_time && it.runs_on(self.day));
        self.drops.iter().map(kept).sum::<u64>().min(free[product]) as u32
    }
}

/// A generated id has the real time, which hardly moves while the node forgets whole days.
fn stock_change(product: &str, units: u32, purpose: &str, number: u64) -> StockChange {
    StockChange::new(product, units).with_key(format!("{purpose}-{number}-{product}"))
}

fn new_cart(number: u64, user: u64) -> Cart {
    Cart::new(format!("cart-{number}"), user)
}

/// Returns the answer to the hold.
async fn buy(client: &Client, cart: &Cart, pays: bool) -> Report {
    let held = client.hold_cart(cart).await.unwrap();
    if let Some(reference) = held.reference.filter(|_| pays) {
        let payment = reference.to_string();
        let settled = client.settle_payment(reference, &payment, &[], false).await.unwrap();
        assert_eq!(settled.report().status, ReportStatus::Sold);
    }
    held.report()
}

async fn read_page(client: &Client, product: &str, further_held: u64) -> Value {
    let mut found = client.availability(&[product.into()]).await.unwrap()[0].unwrap();
    found.deal = None;
    found.held += further_held;
    json!(AvailableJson::from(&found))
}

async fn read_results(client: &Client, drop: &str, slot_ms: u64) -> Option<String> {
    let mut results = client.drop_results(drop, Some(slot_ms)).await.unwrap()?;
    results.rounds.retain(|it| it.round.slot_ms == slot_ms);
    Some(format!("{results:?}"))
}

/// A refusal may name the kept units as its cause, where the twin names the stock. These can also
/// become free when the hold of another size ends.
fn comparable(mut answer: Report, has_kept_units: bool) -> Report {
    if has_kept_units && answer.status == ReportStatus::Insufficient {
        answer.failed_items.iter_mut().flatten().for_each(|item| item.binds = None);
        (answer.message, answer.detail, answer.earliest_return_ms) = (None, None, None);
    }
    Report { sequence: None, reference: None, ..answer }
}
