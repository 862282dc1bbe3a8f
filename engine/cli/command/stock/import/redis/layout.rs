//! Where a shop has its stock and its buyers in Redis.

use clap::Args;
use sluice_client::ProductKey;
use sluice_input::NamePattern;

use crate::command::input::arguments::{parse_product_key, parse_quantity};
use crate::command::input::file::usage_error;
use crate::command::output::CommandError;

#[derive(Debug, Args)]
pub(super) struct RedisLayoutArgs {
    /// Read the unsold units from these keys, such as 'stock:{product}'
    #[arg(long, value_name = "PATTERN", value_parser = NamePattern::of_product)]
    pub(super) stock_key: NamePattern,
    /// Read this field of these keys, which are hashes, such as stock or '{product}'
    #[arg(long, value_name = "PATTERN", value_parser = NamePattern::of_product)]
    pub(super) stock_field: Option<NamePattern>,
    /// Subtract this field, if --stock-field includes the sold units
    #[arg(long, value_name = "PATTERN", value_parser = NamePattern::of_product)]
    #[arg(requires = "stock_field")]
    pub(super) sold_field: Option<NamePattern>,
    /// Read the buyers from these sets, or hashes of their units, such as 'buyers:{product}'
    #[arg(long, value_name = "PATTERN", value_parser = NamePattern::of_product)]
    #[arg(required_unless_present = "no_buyers")]
    pub(super) buyers_key: Option<NamePattern>,
    /// Import only the stock, so that earlier buyers can buy again
    #[arg(long, conflicts_with_all = ["buyers_key", "buyer", "buyer_units"])]
    no_buyers: bool,
    /// Take the user from this part of a member, such as 'user:{user}' [default: all of it]
    #[arg(long, value_name = "PATTERN", value_parser = parse_user_pattern)]
    pub(super) buyer: Option<NamePattern>,
    /// Count this many units for a member of a set. It is needed if the limit is above 1
    #[arg(long, value_name = "UNITS", value_parser = parse_quantity)]
    pub(super) buyer_units: Option<u32>,
    /// Import only this product, and search no keys. Repeat the flag for several
    #[arg(long, value_parser = parse_product_key)]
    pub(super) product: Vec<ProductKey>,
}

impl RedisLayoutArgs {
    /// Whether one key has the buyers of products that each have their own stock.
    pub(super) fn shares_buyers(&self) -> bool {
        let is_one_stock =
            self.stock_field.iter().chain([&self.stock_key]).all(NamePattern::is_fixed);
        !is_one_stock && self.buyers_key.as_ref().is_some_and(NamePattern::is_fixed)
    }

    pub(super) fn check(&self) -> Result<(), CommandError> {
        let is_shared = |field: &NamePattern| self.stock_key.is_fixed() && field.is_fixed();
        let stock = self.stock_field.as_ref().unwrap_or(&self.stock_key);
        if self.product.len() != 1 && self.sold_field.iter().chain([stock]).any(is_shared) {
            Err(usage_error("write {product} in --stock-key or its fields, or name one --product"))
        } else if self.buyers_key.as_ref() == Some(&self.stock_key) {
            Err(usage_error("--stock-key and --buyers-key must differ"))
        } else if self.buyer_units == Some(0) {
            Err(usage_error("--buyer-units is at least 1"))
        } else {
            Ok(())
        }
    }
}

fn parse_user_pattern(text: &str) -> Result<NamePattern, String> {
    let pattern = Some(NamePattern::parse(text, "{user}")?).filter(|it| !it.is_fixed());
    pattern.ok_or_else(|| "write {user} in the place of the user".to_owned())
}
