//! The steps of a shop's history, and the files of its drops.

use std::collections::BTreeMap;
use std::ops::Range;

use sluice_client::{SaleName, Utc};
use sluice_drop::ShopZone;

pub const SECOND: u64 = 1000;
pub const MINUTE: u64 = 60 * SECOND;
pub const HOUR: u64 = 60 * MINUTE;
pub const DAY: u64 = 24 * HOUR;

pub const ZONE: &str = "Europe/Berlin";

/// Monday, 7 January 2097.
pub const FIRST_DAY_MS: u64 = 4_008_355_200_000;

pub const SKUS: usize = 200;

/// Only quotas limit the products that have this stock.
pub const STOCK: u64 = 5000;

/// The product whose stock runs out. Only the buyers of the weekly drops want it.
pub const SCARCE: usize = 0;

/// What one twin plays: a weekly drop, or one week of the drop that has three slots a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct YearPart {
    pub week: u64,
    pub is_daily: bool,
}

/// Who takes a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StepSide {
    /// The shop and the twin, whose answers must be equal.
    Both,
    Shop,
    Twin,
}

#[derive(Clone, Debug)]
pub struct YearStep {
    pub time_ms: u64,
    pub part: YearPart,
    pub side: StepSide,
    pub action: YearAction,
}

#[derive(Clone, Debug)]
pub enum YearAction {
    Buyer(YearOrder, BuyerAction),
    Staff(StaffAction),
    Node(NodeAction),
    /// Notes the free units, with which the twin begins.
    NoteStock,
    /// Reads the results of the rounds that open in this time.
    ReadResults(Range<u64>),
}

/// A step does nothing if the earlier steps of its order have not led there.
#[derive(Clone, Copy, Debug)]
pub enum BuyerAction {
    Join,
    /// Claims a ticket, and orders with it.
    Claim,
    Hold,
    /// Adds a unit of this product to a held cart.
    Add(usize),
    /// Takes this product instead.
    Swap(usize),
    /// The first request arrives again while the units are held.
    CopyDuringHold,
    /// The same after the payment, and perhaps after the return. The webhook repeats too.
    CopyAfterPayment,
    /// Orders, and must be told to wait until this time.
    ComeEarly(u64),
    /// Orders, and must be told of a pause.
    MeetPause,
    /// The buyer goes to the provider's page.
    BeginPayment,
    Pay,
    PayLate,
    Return,
}

#[derive(Clone, Debug)]
pub enum StaffAction {
    Apply(YearFile),
    /// The first `apply` is killed after this many commands, and a second one follows.
    ApplyKilled(YearFile, u32),
    ApplyUnchanged {
        overwrites: bool,
    },
    /// Changes one key in the console.
    Save(String, u32),
    /// Uploads a count of the scarce product in the console.
    Count(u32),
    AddKey,
    Pause,
    Resume,
    Postpone(u64),
    /// A trial for these users, which opens after a minute.
    Try(Vec<u64>),
    CallOff,
}

#[derive(Clone, Copy, Debug)]
pub enum NodeAction {
    Snapshot,
    Kill,
    BackUp,
    /// Loses the node, restores the backup, and catches up.
    Restore,
    Measure,
}

#[derive(Clone, Copy, Debug)]
pub struct YearOrder {
    pub number: u64,
    pub user: u64,
    pub tier: u8,
    pub product: usize,
    pub units: u32,
    pub way: BuyingWay,
    /// Whether a catch-up has taken the order over before this step. Events have no revisions.
    pub lacks_revision: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuyingWay {
    /// A cart that is one purchase, as the `Shop` of each package sends it.
    Purchase,
    PurchaseWithRevisions,
}

/// The file of a drop: its dotted keys, with their values in TOML.
#[derive(Clone, Debug, Default)]
pub struct YearFile(BTreeMap<String, String>);

impl YearPart {
    pub fn name(self) -> SaleName {
        let name = if self.is_daily { "daily".to_owned() } else { format!("week-{}", self.week) };
        SaleName::new(&name).unwrap()
    }

    /// A time on the clocks of the shop. Monday is day 0.
    pub fn local(self, day: u64, hour: &str) -> String {
        let date = Utc(FIRST_DAY_MS + (7 * self.week + day) * DAY).to_string();
        format!("{} {hour}", &date[..10])
    }

    pub fn time_ms(self, day: u64, hour: &str) -> u64 {
        ZONE.parse::<ShopZone>().unwrap().read(&self.local(day, hour)).unwrap()
    }
}

impl YearFile {
    pub fn set(&mut self, key: &str, value: impl Into<toml::Value>) {
        self.0.insert(key.to_owned(), value.into().to_string());
    }

    /// The same file for a node without products.
    pub fn with_stock(&self, units: &[u64]) -> Self {
        let mut file = self.clone();
        for (product, units) in units.iter().enumerate() {
            if self.0.contains_key(&product_key(product, "quota")) {
                file.set(&product_key(product, "stock"), units.cast_signed());
            }
        }
        file
    }

    pub fn text(&self) -> String {
        self.0.iter().map(|(key, value)| format!("{key} = {value}\n")).collect()
    }
}

pub fn sku(product: usize) -> String {
    format!("SKU-{product:03}")
}

pub fn product_key(product: usize, key: &str) -> String {
    format!("products.{}.{key}", sku(product))
}
