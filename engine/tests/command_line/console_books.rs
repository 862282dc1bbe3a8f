//! A generated shop with two drops and all-year goods. The lists for its accountant must add up to
//! the books of its payment provider.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::aged_shop::{aged_shop, wait_for_folding};
use crate::console::{call, call_with};
use crate::shop::TestShop;

const PRODUCTS: [&str; 5] = ["A-1", "A-2", "B-1", "TEE", "CAP"];
const STEPS: usize = 70;

/// What the provider has for one payment.
#[derive(Debug, Default, PartialEq)]
struct Charge {
    customer: String,
    goods: BTreeMap<String, u64>,
    is_refund: bool,
    units_back: u64,
}

/// A sold order, with the units that it still has.
struct OpenOrder {
    id: String,
    payment: String,
    units: Vec<&'static str>,
}

struct ShopHistory {
    shop: TestShop,
    random: fastrand::Rng,
    charges: BTreeMap<String, Charge>,
    orders: Vec<OpenOrder>,
    /// Sales, refunds, returns and failed payments.
    money_movements: usize,
}

impl ShopHistory {
    fn new(seed: u64) -> Self {
        let shop = TestShop::start_with(&["--outcome-retention", "10s"]);
        shop.open_drop("a", "products.A-1.stock = 500\nproducts.A-2.stock = 500");
        shop.open_drop("b", "products.B-1.stock = 500");
        shop.run("sluice product put TEE --stock 500; sluice product put CAP --stock 500");
        let random = fastrand::Rng::with_seed(seed);
        Self { shop, random, charges: BTreeMap::new(), orders: Vec::new(), money_movements: 0 }
    }

    /// The cart is bought, paid twice, cancelled before its payment, or its money does not come.
    fn check_out(&mut self, step: usize) {
        let len = self.random.usize(1..=4);
        let units = Vec::from_iter((0..len).map(|_| self.random.choice(PRODUCTS).unwrap()));
        let mut goods = BTreeMap::new();
        units.iter().for_each(|product| *goods.entry((*product).to_owned()).or_default() += 1);
        let items =
            Vec::from_iter(goods.iter().map(|(product, units)| format!("{product}={units}")));
        let customer = format!("user-{}", self.random.u8(..6));
        let cart = format!("cart-{step} {} --user {customer}", items.join(" "));
        let reference = self.shop.hold(&cart).reference;
        let mut settle = |payment: &str, is_refund: bool, units_back: usize| {
            let line = format!("sluice payment settle {reference} {payment}");
            self.shop.expect(&line, is_refund.into(), if is_refund { "refund" } else { "sold" });
            let [customer, payment] = [&customer[..], payment].map(str::to_owned);
            let charge =
                Charge { customer, goods: goods.clone(), is_refund, units_back: units_back as u64 };
            self.charges.insert(payment, charge);
            self.money_movements += 1;
        };
        let id = format!("cart-{step}#1");
        let payment = format!("pay-{step}");
        match self.random.u8(..6) {
            0 => {
                self.shop.run(&format!("sluice cancel '{id}'"));
                settle(&payment, true, 0);
            }
            1 => {
                settle(&payment, false, len);
                self.shop
                    .run(&format!("sluice payment return {reference} --failed-payment {payment}"));
                self.money_movements += 1;
            }
            way => {
                settle(&payment, false, 0);
                if way == 2 {
                    settle(&format!("again-{step}"), true, 0);
                }
                self.orders.push(OpenOrder { id, payment, units });
            }
        }
    }

    /// One unit of an order is returned, exchanged or transferred.
    fn change_order(&mut self, step: usize) {
        let mut order = self.orders.swap_remove(self.random.usize(..self.orders.len()));
        let old = order.units.swap_remove(self.random.usize(..order.units.len()));
        let other = self.random.choice(PRODUCTS).unwrap();
        let id = format!("change-{step}");
        let (verb, flags, new) = match self.random.u8(..6) {
            0 => ("exchange", format!("--for {other}=1"), Some(other)),
            1 => ("exchange", format!("--for {other}=1 --staff-reason goodwill"), Some(other)),
            2 => ("transfer", format!("--to-user heir-{step}"), Some(old)),
            _ => ("return", String::new(), None),
        };
        self.shop.run(&format!("sluice {verb} '{}' {old}=1 --id {id} {flags}", order.id));
        let payment = order.payment.clone();
        if let Some(new) = new {
            self.orders.push(OpenOrder { id, payment, units: vec![new] });
        } else {
            self.charges.get_mut(&payment).unwrap().units_back += 1;
            self.money_movements += 1;
        }
        self.orders.extend((!order.units.is_empty()).then_some(order));
    }
}

fn rows_of(shop: &TestShop, mut query: Value) -> Vec<Value> {
    let mut rows = Vec::new();
    loop {
        let mut part = call(shop, "books", &query);
        rows.append(part["rows"].as_array_mut().unwrap());
        query["from"] = part["next"].take();
        if query["from"].is_null() {
            return rows;
        }
    }
}

fn charges_of(rows: &[Value]) -> BTreeMap<String, Charge> {
    let mut charges: BTreeMap<_, Charge> = BTreeMap::new();
    for row in rows {
        let text = |key: &str| row[key].as_str().unwrap();
        let charge = charges.entry(text("payment").to_owned()).or_default();
        assert!(["", text("customer")].contains(&&charge.customer[..]), "{row}");
        charge.customer = text("customer").to_owned();
        charge.is_refund |= row["kind"] == "refund";
        charge.units_back += row["back"].as_u64().unwrap();
        if ["sale", "refund"].contains(&text("kind")) {
            let goods = text("goods").split(", ").map(|it| it.split_once(" × ").unwrap());
            for (product, units) in goods {
                *charge.goods.entry(product.to_owned()).or_default() +=
                    units.parse::<u64>().unwrap();
            }
        }
    }
    charges
}

fn check_books(shop: &TestShop, charges: &BTreeMap<String, Charge>, money_movements: usize) {
    let lists = [json!({ "sale": "a" }), json!({ "sale": "b" }), json!({ "outside_drops": true })];
    assert_eq!(&charges_of(&lists.clone().map(|query| rows_of(shop, query)).concat()), charges);
    let whole = rows_of(shop, json!({}));
    assert_eq!(&charges_of(&whole), charges);
    let moves_money = |row: &&Value| row["kind"] != "exchange" && row["kind"] != "transfer";
    assert_eq!(whole.iter().filter(moves_money).count(), money_movements);
    for query in &lists[..2] {
        let rows = rows_of(shop, query.clone());
        let sum = |key: &str| rows.iter().map(|row| row[key].as_u64().unwrap()).sum::<u64>();
        let sums = call(shop, "books", query)["sums"].take();
        let units = |key: &str| sums[key]["units"].as_u64().unwrap();
        assert_eq!(sum("sold"), units("sales"));
        assert_eq!(sum("back"), units("returns") + units("failed_payments"));
        assert_eq!(sums["in_results"], call(shop, "results", query)["drop"]["sold"]);
    }
}

#[test]
fn the_lists_add_up_to_the_books_of_the_provider_also_when_the_holds_are_forgotten() {
    for seed in [0, 1] {
        let mut history = ShopHistory::new(seed);
        for step in 0..STEPS {
            match history.orders.is_empty() || history.random.u8(..5) < 2 {
                true => history.check_out(step),
                false => history.change_order(step),
            }
        }
        let ShopHistory { shop, charges, orders, money_movements, .. } = history;
        check_books(&shop, &charges, money_movements);
        orders.iter().for_each(|order| wait_for_folding(&shop, &order.id));
        check_books(&shop.restart(), &charges, money_movements);
    }
}

#[test]
fn a_list_that_may_lack_rows_fails_and_names_the_time_from_which_it_is_whole() {
    let shop = aged_shop(&[]);
    let (status, refusal) = call_with(&shop.node.ops, &[], "books", &json!({}));
    assert_eq!(status, 409, "{refusal}");
    let line = format!("sluice drop payments --ops {}", shop.node.ops);
    shop.expect(&line, 1, "refused");
    let csv = shop.run(&format!("{line} --since {}", refusal["field"][1]));
    assert_eq!(csv.lines().count(), 1, "{csv}");

    shop.open_drop("d", "products.SHOE.stock = 5");
    shop.buy("A SHOE --user ann");
    assert_eq!(rows_of(&shop, json!({ "sale": "d" })).len(), 1);
    wait_for_folding(&shop, "A#1");
    shop.run("sluice product returns SHOE --period 0s");
    let status = || call_with(&shop.node.ops, &[], "books", &json!({ "sale": "d" })).0;
    sluice_testkit::harness::run(sluice_testkit::until("the refusal", async || status() == 409));
}
