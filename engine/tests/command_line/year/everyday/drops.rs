//! The files of the everyday shop, and its own books about each drop.

use std::ops::Range;

use sluice_client::Utc;

use crate::year::steps::{DAY, FIRST_DAY_MS, ZONE};

pub const PRODUCTS: [&str; 5] = ["KETTLE", "TOASTER", "SHOE-41", "SHOE-42", "SHOE-43"];
pub const BLACK_FRIDAY: u64 = 326;

/// How many days before its drop a file is written.
const NOTICE_DAYS: u64 = 5;

/// The part of a round that some products fill together.
pub struct EverydayQuota {
    /// Indexes in [`PRODUCTS`].
    pub products: Range<usize>,
    pub units: u64,
    pub sold: u64,
}

/// Each round runs at 10:00 UTC, but neither at 06:00 nor at 18:00.
pub struct EverydayDrop {
    pub name: String,
    pub file: String,
    /// `None` for the daily deal.
    pub day: Option<u64>,
    pub quotas: Vec<EverydayQuota>,
    /// Whether a plan has called the next round ready, and has named no risk.
    pub is_promised: bool,
    /// When each round has ended, its slot, and its results then.
    pub ended: Vec<(u64, u64, String)>,
}

impl EverydayDrop {
    /// The drops whose files staff write on this day.
    pub fn written_on(today: u64, is_first_day: bool) -> Vec<Self> {
        let mut drops = Vec::new();
        if is_first_day {
            let skip = date(BLACK_FRIDAY);
            let keys = format!(
                "slots = ['10:00-14:00']\nskip = ['{skip}']\nkeep_back = true\n\
                products.KETTLE.quota = 3"
            );
            drops.push(Self::new("daily", None, &keys, &[(0..1, 3)]));
        }
        let day = today + NOTICE_DAYS;
        let opens = format!("opens = '{} 09:00'", date(day));
        let closes = format!("closes = '{} 16:00'", date(day));
        if day == BLACK_FRIDAY {
            let keys = format!(
                "{opens}\n{closes}\nkeep_back = true\nproducts.KETTLE.quota = 12\n\
                products.TOASTER.quota = 6"
            );
            drops.push(Self::new("black-friday", Some(day), &keys, &[(0..1, 12), (1..2, 6)]));
        }
        if day % 21 == 5 {
            // Staff end the first kind by hand.
            let kinds = ["keep_back = true", &closes, &format!("{closes}\nkeep_back = true")];
            let kind = kinds[(day / 21 % 3) as usize];
            let keys = format!(
                "{opens}\n{kind}\nquota = 8\n\
                products = {{ SHOE-41 = {{}}, SHOE-42 = {{}}, SHOE-43 = {{}} }}"
            );
            drops.push(Self::new(&format!("shoes-{day}"), Some(day), &keys, &[(2..5, 8)]));
        }
        drops
    }

    pub fn runs_on(&self, day: u64) -> bool {
        self.day.map_or(day != BLACK_FRIDAY, |own| own == day)
    }

    pub fn is_over(&self) -> bool {
        self.day.is_some() && !self.ended.is_empty()
    }

    /// The units of a product that usual orders must leave. `free` has those of all products.
    pub fn kept(&self, product: usize, free: &[u64], is_running: bool) -> u64 {
        let keeps = is_running || (self.file.contains("keep_back") && !self.is_over());
        let quota = self.quotas.iter().find(|it| keeps && it.products.contains(&product));
        quota.map_or(0, |quota| {
            let of_others = free[quota.products.clone()].iter().sum::<u64>() - free[product];
            (quota.units - quota.sold).saturating_sub(of_others)
        })
    }

    fn new(name: &str, day: Option<u64>, keys: &str, quotas: &[(Range<usize>, u64)]) -> Self {
        let file = format!(
            "drop = '{name}'\ntime_zone = '{ZONE}'\nusual_orders = true\nlimit = 1\n\
            each_product.hold = '5m'\n{keys}"
        );
        let quota = |(products, units)| EverydayQuota { products, units, sold: 0 };
        let quotas = quotas.iter().cloned().map(quota).collect();
        Self { name: name.to_owned(), file, day, quotas, is_promised: false, ended: Vec::new() }
    }
}

fn date(day: u64) -> String {
    Utc(FIRST_DAY_MS + day * DAY).to_string()[..10].to_owned()
}
