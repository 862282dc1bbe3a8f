//! The tables and keys of a file. The comments of the fields appear in editors.

use std::borrow::Cow;
use std::collections::BTreeMap;

use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::Deserialize;
use toml::{Spanned, Value};

/// A value with its place in the file. It can have any type, so that an error can be in our words.
pub(crate) type FileValue = Spanned<Value>;
pub(crate) type FileField = Option<FileValue>;
pub(crate) type FileMap<T> = BTreeMap<Spanned<String>, T>;

/// A drop with its products, its waiting room and its consumer groups.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "A drop of Sluice")]
pub(crate) struct DropFileTable {
    /// The name of the drop: up to 32 characters of a-z, 0-9, '-', '_' and '.'.
    #[schemars(with = "String")]
    pub(crate) drop: FileValue,
    /// What buyers read on the waiting page.
    #[schemars(with = "Option<String>")]
    pub(crate) title: FileField,
    /// The zone of all times in this file, such as "Europe/Berlin".
    #[schemars(with = "Option<String>")]
    pub(crate) time_zone: FileField,
    /// When the drop opens, such as "2027-01-15 20:00". Without it, the time stays as it is.
    #[schemars(with = "Option<String>")]
    pub(crate) opens: FileField,
    /// When the drop closes. The default is "never".
    #[schemars(with = "Option<String>")]
    pub(crate) closes: FileField,
    /// Repeats the drop, such as ["10:00-12:00", "14:00", "Fri 20:00-21:00"].
    #[schemars(with = "Option<Vec<String>>")]
    pub(crate) slots: FileField,
    /// The dates and the slots that are left out, such as ["2027-11-26", "2027-11-27 10:00"].
    #[schemars(with = "Option<Vec<String>>")]
    pub(crate) skip: FileField,
    /// Whether the products also sell on their own terms. Only items that ask then get the deal.
    #[schemars(with = "Option<bool>")]
    pub(crate) usual_orders: FileField,
    /// Whether no other order can take the units of the quota, from now on.
    #[schemars(with = "Option<bool>")]
    pub(crate) keep_back: FileField,
    /// Whether products that sell on their own terms go on doing so until the start.
    #[schemars(with = "Option<bool>")]
    pub(crate) on_sale_before: FileField,
    /// The most units that each round sells of all products together.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) quota: FileField,
    /// The most of them that tiers can buy before the public, such as 30 or "30%".
    #[schemars(with = "Option<ShareSchema>")]
    pub(crate) presale: FileField,
    /// How often one customer may hold units in a round without paying.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) unpaid_holds: FileField,
    /// How long a payment that is under way keeps its units, such as "30m". At most "24h".
    #[schemars(with = "Option<String>")]
    pub(crate) payment_hold: FileField,
    /// The same for a bank transfer or a debit, such as "5d". At most "14d".
    #[schemars(with = "Option<String>")]
    pub(crate) slow_payment_hold: FileField,
    /// How long the results of a round are kept. The default is "90d".
    #[schemars(with = "Option<String>")]
    pub(crate) keep_results: FileField,
    /// The most units of one customer in each round, over all products.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) limit: FileField,
    /// The most units of one customer in all slots together, over all products.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) limit_in_all_slots: FileField,
    /// Limits for each card, address or other key, by kind. The kind "user" is a limit for each
    /// customer that renews.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, KeyLimitTable>")]
    pub(crate) key_limits: FileMap<KeyLimitTable>,
    /// Whether a buyer needs a ticket. With a waiting room, a buyer always does.
    #[schemars(with = "Option<bool>")]
    pub(crate) needs_ticket: FileField,
    /// The most requests of one customer, such as "5/s".
    #[schemars(with = "Option<String>")]
    pub(crate) user_rate: FileField,
    /// The most requests of all customers together, such as "2000/s".
    // Earlier releases have exported files with this key.
    #[serde(alias = "sale_rate")]
    #[schemars(with = "Option<String>")]
    pub(crate) drop_rate: FileField,
    /// The terms of each product that has none of its own.
    #[serde(default)]
    pub(crate) each_product: ProductTable,
    /// The products, by their SKUs.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, ProductTable>")]
    pub(crate) products: FileMap<ProductTable>,
    /// Places that products share through `contains`, such as HALL = 500.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, CapacitySchema>")]
    pub(crate) capacities: FileMap<FileValue>,
    /// Further products, from a spreadsheet or the export of a shop.
    pub(crate) stock_file: Option<StockFileTable>,
    /// Puts the customers into a fair order. An empty table has the defaults.
    pub(crate) waiting_room: Option<RoomTable>,
    /// Lets carts wait for units, in a raffle or in the order of their arrival.
    pub(crate) waiting_list: Option<ListTable>,
    /// The consumer groups that deliver the orders, by their names.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, GroupTable>")]
    pub(crate) groups: FileMap<GroupTable>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, such as { stock = 100 }")]
pub(crate) struct ProductTable {
    /// What staff read beside the SKU. It belongs to the product, and stays after the drop.
    #[schemars(with = "Option<String>")]
    pub(crate) title: FileField,
    /// The most units that each round sells. Without it, only the stock limits them.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) quota: FileField,
    /// The most of them that tiers can buy before the public, such as 30 or "30%".
    #[schemars(with = "Option<ShareSchema>")]
    pub(crate) presale: FileField,
    /// The units of a new product, or "unlimited". Later, it also counts those that are sold.
    #[schemars(with = "Option<StockSchema>")]
    pub(crate) stock: FileField,
    /// The most units of this product for one customer.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) limit: FileField,
    /// How long a customer has to pay. The default is "15m".
    #[schemars(with = "Option<String>")]
    pub(crate) hold: FileField,
    /// Whether a payment after this time still buys a free unit. The default is true.
    #[schemars(with = "Option<bool>")]
    pub(crate) late_confirms: FileField,
    /// How long after the start of a round the product opens, such as "30m".
    #[schemars(with = "Option<String>")]
    pub(crate) opens_after: FileField,
    /// How long after that start it closes, if this is before the round ends.
    #[schemars(with = "Option<String>")]
    pub(crate) closes_after: FileField,
    /// Makes it a bundle: the units of other products that each unit takes, by their SKUs.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, u32>")]
    pub(crate) contains: FileMap<FileValue>,
    /// What each class of customers gets, by its number from 1 to 255.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, TierTable>")]
    pub(crate) tiers: FileMap<TierTable>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, such as { early = \"1h\" }")]
pub(crate) struct TierTable {
    /// How much earlier these customers may buy, such as "1h".
    #[schemars(with = "Option<String>")]
    pub(crate) early: FileField,
    /// Their limit, instead of that of the product.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) limit: FileField,
    /// The units that only they may buy.
    #[schemars(with = "Option<u64>")]
    pub(crate) set_aside: FileField,
    /// How long after the public start the rest of these units goes to all customers.
    #[schemars(with = "Option<String>")]
    pub(crate) set_aside_for: FileField,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, such as { path = \"stock.csv\" }")]
pub(crate) struct StockFileTable {
    /// A CSV or xlsx file. A relative path starts in the folder of this file.
    #[schemars(with = "Option<String>")]
    pub(crate) path: FileField,
    /// The columns that name a product, if the header does not show them.
    #[serde(default)]
    pub(crate) key_columns: Vec<String>,
    /// The column with all unsold units. Those of a list are added up.
    #[schemars(with = "Option<ColumnsSchema>")]
    pub(crate) count_column: FileField,
    /// The column with those of the counted units that are sold and not yet shipped.
    pub(crate) unshipped_column: Option<String>,
    /// The column with units that have arrived. It needs `delivery_id`.
    pub(crate) delivery_column: Option<String>,
    /// The id of that delivery, such as the number of its note. Each id counts once.
    #[schemars(with = "Option<String>")]
    pub(crate) delivery_id: FileField,
    /// The column with the most units that each round sells.
    pub(crate) quota_column: Option<String>,
    /// The column with the most units for one customer.
    pub(crate) limit_column: Option<String>,
    /// The column with the titles of a drop's products, if the header does not show it.
    pub(crate) title_column: Option<String>,
    /// The column with the locations.
    pub(crate) location_column: Option<String>,
    /// Only these locations count.
    #[serde(default)]
    pub(crate) locations: Vec<String>,
    /// These columns have no effect.
    #[serde(default)]
    pub(crate) ignored_columns: Vec<String>,
    /// The sheet of a workbook.
    pub(crate) sheet: Option<String>,
    /// The code page of a text, such as "windows-1252" or "gbk".
    #[schemars(with = "Option<String>")]
    pub(crate) encoding: FileField,
    /// Leaves out the products that have an unclear row.
    #[schemars(with = "Option<bool>")]
    pub(crate) skip_unclear: FileField,
    /// Names the products of an export that lack a SKU of their own.
    #[schemars(with = "Option<bool>")]
    pub(crate) make_names: FileField,
    /// Adds up the rows of one SKU.
    #[schemars(with = "Option<bool>")]
    pub(crate) add_rows: FileField,
    /// The character before decimals: "point" or "comma".
    #[schemars(with = "Option<String>")]
    pub(crate) decimal_mark: FileField,
    /// When the units were counted. Sales since then are subtracted.
    #[schemars(with = "Option<String>")]
    pub(crate) taken_at: FileField,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table: write [waiting_room]")]
pub(crate) struct RoomTable {
    /// The most customers who are admitted. The default is "100/s".
    #[schemars(with = "Option<String>")]
    pub(crate) rate: FileField,
    /// How long called customers have to come. The default is "10s".
    #[schemars(with = "Option<String>")]
    pub(crate) wave: FileField,
    /// How long an admitted customer has to order. The default is "2m".
    #[schemars(with = "Option<String>")]
    pub(crate) ticket_time: FileField,
    /// How long a cart can grow and change after its first hold, such as "10m". At most "2h".
    #[schemars(with = "Option<String>")]
    pub(crate) turn: FileField,
    /// Whether each visitor must log in to join. The default is false.
    #[schemars(with = "Option<bool>")]
    pub(crate) login: FileField,
    /// Whether each visitor must pass a captcha to join. The default is false.
    #[schemars(with = "Option<bool>")]
    pub(crate) captcha: FileField,
    /// How many visitors from one address join a draw without a captcha or a login. At most 100.
    #[schemars(with = "Option<LimitSchema>")]
    pub(crate) lots_per_address: FileField,
    /// How long the turn of an absent customer is kept. The default is "5m".
    #[schemars(with = "Option<String>")]
    pub(crate) absence: FileField,
    /// Customers can join from this long before a draw, such as "1d". Without it, at any time.
    #[schemars(with = "Option<String>")]
    pub(crate) list_opens: FileField,
    /// Customers who join until this long before a draw get a random place, such as "10m".
    #[schemars(with = "Option<String>")]
    pub(crate) list_closes: FileField,
    /// The public source of the random value, such as "drand-quicknet".
    #[schemars(with = "Option<String>")]
    pub(crate) beacon: FileField,
    /// The number of one value. Sluice knows it for drand.
    #[schemars(with = "Option<u64>")]
    pub(crate) beacon_round: FileField,
    /// When the source publishes that value. Sluice knows it for drand.
    #[schemars(with = "Option<String>")]
    pub(crate) beacon_time: FileField,
    /// The time between two values. Sluice knows it for drand.
    #[schemars(with = "Option<String>")]
    pub(crate) beacon_period: FileField,
    /// Whether a draw waits until it has the value. The default is false.
    #[schemars(with = "Option<bool>")]
    pub(crate) wait_for_beacon: FileField,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table: write [waiting_list]")]
pub(crate) struct ListTable {
    /// The most carts that wait at once. The default is 100,000.
    #[schemars(with = "Option<u32>")]
    pub(crate) size: FileField,
    /// How long a customer has to pay for an offer, such as "1h". At most "7d".
    #[schemars(with = "String")]
    pub(crate) answer_time: FileValue,
    /// Carts can enter a raffle from this long before the start, such as "3d".
    #[schemars(with = "Option<String>")]
    pub(crate) raffle_opens: FileField,
    /// The raffle takes its last cart this long before the start. The default is "0s".
    #[schemars(with = "Option<String>")]
    pub(crate) raffle_closes: FileField,
    /// The public source of the random value, such as "drand-quicknet".
    #[schemars(with = "Option<String>")]
    pub(crate) beacon: FileField,
    /// The number of one value. Sluice knows it for drand.
    #[schemars(with = "Option<u64>")]
    pub(crate) beacon_round: FileField,
    /// When the source publishes that value. Sluice knows it for drand.
    #[schemars(with = "Option<String>")]
    pub(crate) beacon_time: FileField,
    /// The time between two values. Sluice knows it for drand.
    #[schemars(with = "Option<String>")]
    pub(crate) beacon_period: FileField,
    /// Whether a draw waits until it has the value. The default is false.
    #[schemars(with = "Option<bool>")]
    pub(crate) wait_for_beacon: FileField,
    /// Where customers enter the list, such as "/waitlist". The sold-out page links to it.
    #[schemars(with = "Option<String>")]
    pub(crate) form: FileField,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, expecting = "a table, such as [groups.orders]")]
pub(crate) struct GroupTable {
    /// The kinds of events that it delivers, such as ["confirmed"]. An empty list means all.
    #[schemars(with = "Option<Vec<String>>")]
    pub(crate) kinds: Option<Vec<FileValue>>,
    /// Whether any worker may take the next event.
    #[schemars(with = "Option<bool>")]
    pub(crate) pool: FileField,
    /// The failed deliveries after which an event becomes a dead letter. 0 means never.
    #[schemars(with = "Option<u32>")]
    pub(crate) max_attempts: FileField,
    /// Buyers wait while the group lags by this many events. 0 means never.
    #[schemars(with = "Option<u64>")]
    pub(crate) max_lag: FileField,
    /// Whether its consumers understand exchanges and transfers.
    #[schemars(with = "Option<bool>")]
    pub(crate) accepts_exchanges: FileField,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct KeyLimitTable {
    /// The most units for each key, over all products.
    #[schemars(with = "u32")]
    pub(crate) limit: FileValue,
    /// Whether an order needs such a key before it is sold. The default is true.
    #[schemars(with = "Option<bool>")]
    pub(crate) required: FileField,
    /// Whether the units of a forgotten customer go on counting for their key.
    #[schemars(with = "Option<bool>")]
    pub(crate) keep_count: FileField,
    /// Whether it counts the orders of all slots of a drop together.
    #[schemars(with = "Option<bool>")]
    pub(crate) all_slots: FileField,
    /// When the limit starts afresh: "day", "week", or after a duration such as "6h".
    #[schemars(with = "Option<String>")]
    pub(crate) renews: FileField,
    /// When its day or its week begins, such as "06:00" or "Fri 06:00".
    #[schemars(with = "Option<String>")]
    pub(crate) renews_at: FileField,
    /// The zone in which its days begin, if it is not that of the file.
    #[schemars(with = "Option<String>")]
    pub(crate) time_zone: FileField,
}

struct ColumnsSchema;

impl JsonSchema for ColumnsSchema {
    fn schema_name() -> Cow<'static, str> {
        "Columns".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "type": ["string", "array"], "items": { "type": "string" } })
    }
}

/// Defines the schema of a value that is a whole number, or else has another schema.
macro_rules! number_or {
    ($type:ident, $name:literal, $other:tt) => {
        pub(crate) struct $type;

        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                $name.into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!({ "anyOf": [{ "type": "integer", "minimum": 0 }, $other] })
            }
        }
    };
}

number_or!(StockSchema, "Stock", { "const": "unlimited" });
number_or!(LimitSchema, "Limit", { "const": "none" });
number_or!(ShareSchema, "Share", { "type": "string", "pattern": "^([0-9]+ ?%|none)$" });
number_or!(CapacitySchema, "Capacity", {
    "type": "object",
    "propertyNames": { "enum": ["stock", "quota", "limit"] }
});

/// The JSON schema of a file.
pub fn drop_schema() -> String {
    schema_of::<DropFileTable>()
}

/// It has draft 7, which editors for TOML understand.
pub(crate) fn schema_of<T: JsonSchema>() -> String {
    let schema = SchemaSettings::draft07().into_generator().into_root_schema_for::<T>();
    format!("{:#}\n", schema.to_value())
}
