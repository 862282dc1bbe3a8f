//! Turns the file of a sale into that of a drop. It edits the text, so that comments stay.

use std::collections::{BTreeSet, HashSet};
use std::path::Path;

use sluice_client::BeaconSchedule;
use sluice_protocol::drops::NEVER;
use toml_edit::{DocumentMut, InlineTable, Item, Key, TableLike, Value, table, value};

use super::read::read_sale;
use crate::error::DropError;
use crate::file::{ROUND_GAP_MS, SheetSource, has_older_form, read_drop, read_text};
use crate::renewal::machine_ms;
use crate::sale::wanted::{SaleProduct, WantedSale};
use crate::values::{DAY_MS, WEEK_MS, format_span};

/// The tier for which the older form sets units aside, so that a presale cannot take them.
const PUBLIC_TIER: u8 = 255;

const GENERAL_NOTES: [&str; 4] = [
    "Limits and results count only the orders of this drop. If the sale has buyers already, let \
     it end, and give the drop another name.",
    "`stock` still counts all units, with the sold ones. To offer only some of them, add `quota`.",
    "Applying the file keeps what staff have changed. A changed `stock` needs no flag.",
    "A key that you remove gets its default, also `closes`, `needs_ticket` and a tier.",
];

/// The file of a drop that was made from that of a sale.
#[derive(Debug)]
pub struct ConvertedFile {
    /// The new file.
    pub text: String,
    /// What has another meaning in it.
    pub notes: Vec<String>,
}

struct FileConverter<'a> {
    sale: &'a WantedSale,
    opens_ms: Option<u64>,
    notes: BTreeSet<&'static str>,
}

/// Reads a file of the older form, and returns the new one.
///
/// # Errors
/// The file is wrong, or says something that a drop cannot.
pub fn convert_file(path: &Path) -> Result<ConvertedFile, DropError> {
    convert_text(read_text(path).map_err(mistake)?, path.parent())
}

/// Converts a text that names no stock file.
///
/// # Errors
/// As [`convert_file`].
pub fn convert_sale_text(text: &str) -> Result<ConvertedFile, DropError> {
    convert_text(text.to_owned(), None)
}

fn mistake(message: String) -> DropError {
    DropError::File { line: None, message }
}

fn convert_text(old: String, folder: Option<&Path>) -> Result<ConvertedFile, DropError> {
    if !has_older_form(&old) {
        read_drop(&old, SheetSource::of_folder(folder))?;
        return Ok(ConvertedFile { text: old, notes: vec!["It has the new form already.".into()] });
    }
    let sale = read_sale(&old, folder)?;
    let mut file = old.parse::<DocumentMut>().map_err(|error| mistake(error.to_string()))?;
    let opens_ms = sale.settings.opens_ms.filter(|opens_ms| *opens_ms != NEVER);
    let mut converter = FileConverter { sale: &sale, opens_ms, notes: BTreeSet::new() };
    converter.convert(&mut file).map_err(mistake)?;
    let text = file.to_string();
    if let Err(DropError::File { message, .. }) = read_drop(&text, SheetSource::of_folder(folder)) {
        return Err(mistake(format!("a drop cannot say this, so change it first: {message}")));
    }
    let notes = GENERAL_NOTES.into_iter().chain(converter.notes).map(str::to_owned).collect();
    Ok(ConvertedFile { text, notes })
}

impl FileConverter<'_> {
    fn convert(&mut self, file: &mut DocumentMut) -> Result<(), String> {
        replace(file.as_table_mut(), "sale", "drop", self.sale.sale.as_str());
        spell_no_limit(file.as_table_mut());
        self.declare_capacities(file);
        self.declare_presales(file);
        if let Some(each) = child(file.as_table_mut(), "each_product") {
            self.convert_product(each)?;
        }
        for product in children(file.as_table_mut(), "products") {
            self.convert_product(product)?;
        }
        if let Some(room) = child(file.as_table_mut(), "waiting_room") {
            self.convert_room(room)?;
        }
        if file.contains_key("stock_file") {
            self.notes.insert("The stock file has the unsold units, and each count applies once.");
        }
        if self.sale.limit > 0 && self.sale.products.iter().any(|it| !it.draws.is_empty()) {
            self.notes.insert("A bundle counts as one unit towards `limit`, and not as its parts.");
        }
        let mut renewals = self.sale.key_limits.iter().map(|limit| limit.renewal);
        if renewals
            .any(|it| it.zone().is_empty() && [DAY_MS, WEEK_MS].contains(&it.period_ms().into()))
        {
            self.notes.insert("In `renews`, \"1d\" and \"7d\" are the days and weeks of the zone.");
        }
        Ok(())
    }

    fn declare_capacities(&mut self, file: &mut DocumentMut) {
        let products = &self.sale.products;
        let parts: HashSet<_> = products.iter().flat_map(|it| &it.draws).map(|it| &it.0).collect();
        let start_ms = self.opens_ms.unwrap_or_else(machine_ms);
        for hall in products.iter().filter(|product| parts.contains(&product.key)) {
            let schedule = hall.terms.schedule();
            if !schedule.has_closed(start_ms) && !schedule.is_unscheduled() {
                continue;
            }
            let name = hall.key.to_string();
            let old = child(file.as_table_mut(), "products").and_then(|it| it.remove(&name));
            let has_stock = old.is_some_and(|old| old.get("stock").is_some());
            let mut terms = InlineTable::new();
            if has_stock || !file.contains_key("stock_file") {
                let stock = hall.stock.cast_signed().into();
                terms
                    .insert("stock", if hall.terms.unlimited { "unlimited".into() } else { stock });
            }
            if hall.terms.per_user_limit > 0 {
                terms.insert("limit", i64::from(hall.terms.per_user_limit).into());
            }
            let plain = terms.get("stock").filter(|_| terms.len() == 1).cloned();
            file.entry("capacities").or_insert(table())[&name] =
                value(plain.unwrap_or(terms.into()));
            self.notes.insert("A closed part is now a capacity, which cannot come back alone.");
        }
    }

    fn declare_presales(&mut self, file: &mut DocumentMut) {
        let share = |product: &SaleProduct| {
            let kept = product.tiers.get(&PUBLIC_TIER).filter(|tier| tier.set_aside > 0)?;
            Some(product.stock.saturating_sub(kept.set_aside).cast_signed())
        };
        for (product, units) in self.sale.products.iter().filter_map(|it| Some((it, share(it)?))) {
            let name = product.key.to_string();
            if file.get("capacities").is_none_or(|all| all.get(&name).is_none()) {
                let terms = &mut file.entry("products").or_insert(table())[&name];
                terms["presale"] = value(units);
                terms.as_inline_table_mut().into_iter().for_each(InlineTable::fmt);
            }
            self.notes.insert(
                "Tier 255 is gone, and `presale` keeps its units until the public start. If \
                 customers have this tier, add it again.",
            );
        }
    }

    fn convert_product(&mut self, product: &mut dyn TableLike) -> Result<(), String> {
        spell_no_limit(product);
        match self.time(product, "opens") {
            Some(NEVER) => {
                replace(product, "opens", "quota", 0);
                self.notes.insert("A product that never opens has the quota 0.");
            }
            Some(ms) => replace(product, "opens", "opens_after", self.after_start(ms)?),
            None => {}
        }
        match self.time(product, "closes") {
            Some(NEVER) => replace(product, "closes", "closes_after", "never"),
            Some(ms) => replace(product, "closes", "closes_after", self.after_start(ms)?),
            None => {}
        }
        if let Some(tiers) = child(product, "tiers")
            && child(tiers, &PUBLIC_TIER.to_string()).is_some_and(|it| it.contains_key("set_aside"))
        {
            tiers.remove(&PUBLIC_TIER.to_string());
        }
        for tier in children(product, "tiers") {
            if has_zero_limit(tier) {
                tier.remove("limit");
            }
            match self.time(tier, "set_aside_until") {
                Some(NEVER) | None => _ = tier.remove("set_aside_until"),
                Some(ms) => {
                    replace(tier, "set_aside_until", "set_aside_for", self.after_start(ms)?);
                }
            }
        }
        Ok(())
    }

    fn convert_room(&mut self, room: &mut dyn TableLike) -> Result<(), String> {
        self.notes.insert("A presale and the public start each have their own draw.");
        let Some(list_ms) = self.time(room, "early_until").filter(|ms| *ms != NEVER) else {
            room.remove("early_until");
            return Ok(());
        };
        let tiers = self.sale.products.iter().flat_map(|product| product.tiers.values());
        let early_ms = tiers.map(|tier| tier.early_ms).max().unwrap_or(0);
        let lead_ms = self.start_ms()?.saturating_sub(early_ms).saturating_sub(list_ms);
        replace(room, "early_until", "list_closes", format_span(lead_ms));
        let Some(beacon) = self.sale.line.and_then(|it| it.announcement.beacon) else {
            return Ok(());
        };
        if BeaconSchedule::of(beacon.source).is_some() {
            room.remove("beacon_round");
            room.remove("beacon_time");
            self.notes.insert("Each draw uses the beacon's next value after its list has closed.");
        } else {
            room.insert("beacon_period", value(format_span(lead_ms.saturating_sub(ROUND_GAP_MS))));
            self.notes.insert("`beacon_period` is a guess. Set the time between two values.");
        }
        Ok(())
    }

    /// The reader has checked it.
    fn time(&self, table: &dyn TableLike, key: &str) -> Option<u64> {
        let text = match table.get(key)?.as_value()? {
            Value::String(text) => text.value().clone(),
            other => other.clone().decorated("", "").to_string(),
        };
        if text == "never" { Some(NEVER) } else { self.sale.zone.read(&text).ok() }
    }

    fn start_ms(&mut self) -> Result<u64, String> {
        self.notes.insert("Other times count from the start, and move with a postponement.");
        self.opens_ms.ok_or_else(|| "add `opens`: a drop counts its other times from it".to_owned())
    }

    fn after_start(&mut self, time_ms: u64) -> Result<String, String> {
        Ok(format_span(time_ms.saturating_sub(self.start_ms()?)))
    }
}

fn child<'a>(table: &'a mut dyn TableLike, key: &str) -> Option<&'a mut dyn TableLike> {
    table.get_mut(key)?.as_table_like_mut()
}

fn children<'a>(table: &'a mut dyn TableLike, key: &str) -> Vec<&'a mut dyn TableLike> {
    let entries = child(table, key).into_iter().flat_map(|parent| parent.iter_mut());
    entries.filter_map(|(_, item)| item.as_table_like_mut()).collect()
}

fn has_zero_limit(table: &dyn TableLike) -> bool {
    table.get("limit").is_some_and(|it| it.as_integer() == Some(0) || it.as_str() == Some("0"))
}

fn spell_no_limit(table: &mut dyn TableLike) {
    if has_zero_limit(table) {
        replace(table, "limit", "limit", "none");
    }
}

/// Gives an entry another key and value. It keeps its place and its comments.
fn replace(table: &mut dyn TableLike, old: &str, new: &str, value: impl Into<Value>) {
    let mut value = value.into();
    let keys: Vec<Key> = table.iter().filter_map(|(name, _)| table.key(name).cloned()).collect();
    for mut key in keys {
        let mut item = table.remove(key.get()).expect("the table has listed the key");
        if let Some(earlier) = item.as_value().filter(|_| key.get() == old) {
            value.decor_mut().clone_from(earlier.decor());
            key = Key::new(new).with_leaf_decor(key.leaf_decor().clone());
            item = Item::Value(value.clone());
        }
        table.entry_format(&key).or_insert(item);
    }
}
