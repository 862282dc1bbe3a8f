//! The nightly jobs of the manual beside a warehouse, for a month of sales, deliveries and returns.

use fastrand::Rng;
use sluice_client::Utc;
use sluice_testkit::harness::seed;

use super::{IMPORT, free, moment};
use crate::shop::TestShop;

const PRODUCTS: [&str; 3] = ["A", "B", "C"];

struct Warehouse {
    shop: TestShop,
    random: Rng,
    /// The job is `sluice apply`, or else an import.
    has_drop: bool,
    unsold: [u64; 3],
    steps: u64,
}

impl Warehouse {
    fn sheet(&self) -> String {
        let rows = PRODUCTS.iter().zip(self.unsold).map(|(sku, units)| format!("\n{sku},{units}"));
        format!("sku,stock{}", String::from_iter(rows))
    }

    /// Returns the exit code of the job.
    fn job(&self, sheet: &str, taken_ms: Option<u64>) -> Option<i32> {
        self.shop.write("stock.csv", sheet);
        let time = taken_ms.map(Utc);
        let command = if self.has_drop {
            let key = time.map(|time| format!("taken_at = '{time}'")).unwrap_or_default();
            let file = format!(
                "drop = 'shop'\nopens = '2020-01-01T00:00Z'\n[stock_file]\npath = 'stock.csv'\n{key}"
            );
            self.shop.write("drop.toml", file);
            "sluice apply drop.toml".to_owned()
        } else {
            let flag = time.map(|time| format!("--taken-at {time}")).unwrap_or_default();
            format!("{IMPORT} stock.csv {flag}")
        };
        self.shop.shell(&command).status.code()
    }

    fn sell(&mut self, nth: usize) {
        self.steps += 1;
        let (cart, units) = (format!("cart-{}", self.steps), 1 + self.random.u64(..3));
        self.shop.buy(&format!("{cart} {}={units} --user {cart}", PRODUCTS[nth]));
        self.unsold[nth] -= units;
        if self.random.u64(..4) == 0 && units > 1 {
            self.shop
                .run(&format!("sluice return '{cart}#1' {}=1 --id back-{cart}", PRODUCTS[nth]));
            self.unsold[nth] += 1;
        }
    }

    /// Sluice hears of some deliveries, perhaps twice. Of the others and of breakage, only the
    /// count tells.
    fn work(&mut self) {
        let nth = self.random.usize(..3);
        self.sell(nth);
        let units = 1 + self.random.u64(..9);
        match self.random.u64(..4) {
            0 => self.unsold[nth] -= 1,
            1 => self.unsold[nth] += units,
            _ => {
                self.shop.write("note.csv", format!("SKU,Quantity\n{},{units}", PRODUCTS[nth]));
                let enter = format!(
                    "{IMPORT} note.csv --delivery-column Quantity --delivery DN-{}",
                    self.steps
                );
                self.shop.run(&format!("{enter}; {enter}"));
                self.unsold[nth] += units;
            }
        }
    }

    fn assert_exact(&self, when: &str) {
        assert_eq!(
            PRODUCTS.map(|sku| free(&self.shop, sku)),
            self.unsold,
            "{when}, seed {}",
            seed()
        );
    }
}

#[test]
fn correct_jobs_need_no_person_and_each_slip_changes_nothing() {
    for has_drop in [false, true] {
        let random = Rng::with_seed(seed());
        let mut it =
            Warehouse { shop: TestShop::start(), random, has_drop, unsold: [200; 3], steps: 0 };
        assert_eq!(it.job(&it.sheet(), None), Some(0));
        for night in 0..30 {
            it.work();
            let (sheet, taken_ms) = (it.sheet(), moment(&it.shop));
            // Buyers do not wait for the job, which also runs twice.
            for _ in 0..2 {
                it.sell(night % 3);
                assert_eq!(it.job(&sheet, Some(taken_ms)), Some(0), "night {night}");
                it.assert_exact("after the job");
            }
            let now = Some(moment(&it.shop));
            let (sheet, taken_ms) = match night % 6 {
                0 => (sheet.replace("\nA,", "\nA,1"), None),
                1 => (it.sheet(), Some(taken_ms)),
                2 => ("sku,stock\nA,0\nB,0\nC,0".to_owned(), now),
                3 => (format!("SKU,Quantity\nA,{}", it.unsold[0] - 5), now),
                4 => (format!("SKU,Stock,Counted\nA,{},93", it.unsold[0] + 7), now),
                _ => (it.sheet(), Some(taken_ms - 1)),
            };
            let exit = it.job(&sheet, taken_ms);
            it.assert_exact("after a slip");
            // A file whose count is too old is harmless if it equals the stock.
            assert!(exit == Some(2) || (has_drop && night % 6 == 5), "night {night}: {exit:?}");
        }
    }
}
