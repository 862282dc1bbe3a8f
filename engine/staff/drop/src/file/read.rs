//! Reads a whole file, and checks each value that the ledger would refuse in any state.

use std::collections::{BTreeMap, HashMap};

use sluice_client::KeyKind;
use sluice_input::parse_line_rate;
use sluice_protocol::drops::{AddedCalendar, AddedRoom, AddedTerms, NEVER, NO_QUOTA, RoomTerms};
use sluice_protocol::limits::{
    HOLD_AGE_MS_MAX, LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN, LOTS_PER_ADDRESS_MAX,
    PAYMENT_HOLD_MS_MAX, RETURN_PERIOD_MS_MAX, SALE_USER_LIMIT_MAX, TURN_MS_MAX,
};
use toml::Value;
use toml::de::DeTable;

use super::beacon::BeaconKeys;
use super::fields::{EARLY_MS_MAX, FieldReader, parse_count};
use super::format::{DropFileTable, FileValue, RoomTable};
use super::products::{FileProducts, parse_presale, parse_quota, parse_title};
use super::size::check_toml_size;
use super::stock_file::SheetSource;
use crate::error::DropError;
use crate::presale::PresalePart;
use crate::remarks::PlanSubject;
use crate::rules::{DropRules, KeyRule, default_terms};
use crate::skips::read_skips;
use crate::slots::SlotPlan;
use crate::values::{DAY_MS, WEEK_MS, format_span};
use crate::wanted::{WantedDrop, WantedProduct};

const LASTING_KEY: &str = "limit_in_all_slots";

const CONVERT_FIRST: &str = "the key `sale` describes a sale, which this release no longer reads. \
    Convert it with `sluice drop convert` of Sluice 0.1.3, which prints the file of a drop";

/// Reads the text of a file. It may name no stock file, so a server can take it from a browser.
///
/// # Errors
/// [`DropError::File`] with the first mistake.
pub fn read_drop_text(text: &str) -> Result<WantedDrop, DropError> {
    read_drop(text, SheetSource::Sent(None))
}

/// Like [`read_drop_text`], with the contents of its stock file.
///
/// # Errors
/// As [`read_drop_text`].
pub fn read_sent_drop(text: &str, sheet: &[u8]) -> Result<WantedDrop, DropError> {
    read_drop(text, SheetSource::Sent(Some(sheet)))
}

pub(super) fn read_drop(text: &str, source: SheetSource<'_>) -> Result<WantedDrop, DropError> {
    check_toml_size(text)?;
    let mut reader = FieldReader { text, zone: None };
    let file: DropFileTable = toml::from_str(text).map_err(|error| match describes_sale(text) {
        true => DropError::File { line: None, message: CONVERT_FIRST.to_owned() },
        false => reader.syntax_error(&error),
    })?;
    reader.zone = reader.field(&file.time_zone, str::parse)?;
    let name = reader.name(&file.drop)?;
    let rules = reader.rules(&file)?;
    let notes = reader.zoneless_limits(&file.key_limits, &rules.key_limits)?;
    let FileProducts { products, deliveries, remarks } = reader.products(&file, source)?;
    reader.check_quotas(&file, &rules.added, &products)?;
    let groups = file.groups.iter().map(|(name, table)| reader.group(name, table));
    let silent = file.key_limits.iter().filter(|(_, table)| table.required.is_none());
    let silent = silent.filter_map(|(name, _)| name.get_ref().parse::<KeyKind>().ok());
    Ok(WantedDrop {
        name,
        kinds_without_required: silent
            .filter(|it| *it != KeyKind::USER)
            .map(|it| it.to_string())
            .collect(),
        on_sale_before: reader.on_sale_before(&file, &rules)?,
        rules,
        names_opening: file.opens.is_some(),
        products,
        counts: HashMap::new(),
        deliveries,
        groups: groups.collect::<Result<_, _>>()?,
        stock_file: remarks,
        notes: notes.iter().map(|text| PlanSubject::Drop.remark(text)).collect(),
        zone: reader.zone.unwrap_or_default(),
    })
}

fn describes_sale(text: &str) -> bool {
    let table = DeTable::parse_recoverable(text).0.into_inner();
    let has = |name: &str| table.keys().any(|key| key.get_ref() == name);
    has("sale") && !has("drop")
}

impl FieldReader<'_> {
    fn rules(&self, file: &DropFileTable) -> Result<DropRules, DropError> {
        let opens_ms = self.time(&file.opens, NEVER)?.unwrap_or(NEVER);
        let closes_ms = self.time(&file.closes, NEVER)?.unwrap_or(NEVER);
        if let Some(at) = file.closes.as_ref().filter(|_| (closes_ms..NEVER).contains(&opens_ms)) {
            return Err(self.error(at, "the drop closes before it opens"));
        }
        let needs_ticket = self.flag(&file.needs_ticket)?;
        if let (Some(false), Some(at), Some(_)) =
            (needs_ticket, &file.needs_ticket, &file.waiting_room)
        {
            return Err(self.error(at, "with a waiting room, each buyer needs a ticket"));
        }
        let keep_ms = self.span(&file.keep_results, 0..=RETURN_PERIOD_MS_MAX)?;
        Ok(DropRules {
            added: self.added_terms(file)?,
            added_calendar: self.added_calendar(file)?,
            zone: self.zone.clone().unwrap_or_default().name().to_owned(),
            opens_ms,
            closes_ms,
            slots: file.slots.as_ref().map(|slots| self.slots(slots)).transpose()?,
            limit: self.limit(&file.limit, SALE_USER_LIMIT_MAX)?.unwrap_or(0),
            unpaid_holds: self.limit(&file.unpaid_holds, SALE_USER_LIMIT_MAX)?.unwrap_or(0),
            key_limits: self.key_limits(file)?,
            needs_ticket: needs_ticket.unwrap_or(false),
            user_rate: self.rate(&file.user_rate)?,
            sale_rate: self.rate(&file.drop_rate)?,
            room: file.waiting_room.as_ref().map(|room| self.room(room)).transpose()?,
            keep_ms: keep_ms.unwrap_or(default_terms().keep_ms),
        })
    }

    fn on_sale_before(
        &self,
        file: &DropFileTable,
        rules: &DropRules,
    ) -> Result<Option<bool>, DropError> {
        match (self.flag(&file.on_sale_before)?, &file.on_sale_before) {
            (Some(false), Some(at)) if rules.added.has_usual_orders => {
                Err(self.error(at, "with `usual_orders`, the products sell at all times"))
            }
            (is_on_sale, _) => Ok(is_on_sale),
        }
    }

    fn added_calendar(&self, file: &DropFileTable) -> Result<AddedCalendar, DropError> {
        let mut added = default_terms().calendar.added;
        let Some(at) = &file.skip else { return Ok(added) };
        let texts = self.texts(&file.skip)?;
        if file.slots.is_none() && !texts.is_empty() {
            return Err(self.error(at, "only a drop with `slots` can skip some"));
        }
        added.skipped_ms =
            read_skips(&texts, self.zone.as_ref()).map_err(|why| self.error(at, why))?;
        Ok(added)
    }

    fn kinds_in_all_slots(&self, file: &DropFileTable) -> Result<Vec<u64>, DropError> {
        let mut kinds = Vec::new();
        for ((name, table), rule) in
            file.key_limits.iter().zip(self.key_rules(&file.key_limits, LASTING_KEY)?.values())
        {
            if self.flag(&table.all_slots)? == Some(true) {
                if rule.renewal.is_some() {
                    let why = "a limit that renews counts all slots of its period: omit all_slots";
                    return Err(self.error(name, why));
                }
                kinds.push(rule.kind.to_bits());
            }
        }
        Ok(kinds)
    }

    fn added_terms(&self, file: &DropFileTable) -> Result<AddedTerms, DropError> {
        // 0 is refused, because the ledger would take it for no key, and still extend the hold.
        let hold = |field, ms_max: u32| self.span(field, 1..=ms_max.into());
        let mut added = default_terms().added;
        added.payment_hold_ms = hold(&file.payment_hold, PAYMENT_HOLD_MS_MAX)?.unwrap_or(0);
        added.slow_payment_hold_ms = hold(&file.slow_payment_hold, HOLD_AGE_MS_MAX)?.unwrap_or(0);
        added.title = self.field(&file.title, parse_title)?.unwrap_or_default();
        added.limit_in_all_slots =
            self.limit(&file.limit_in_all_slots, SALE_USER_LIMIT_MAX)?.unwrap_or(0);
        added.kinds_in_all_slots = self.kinds_in_all_slots(file)?;
        added.has_usual_orders = self.flag(&file.usual_orders)?.unwrap_or(false);
        added.keeps_back = self.flag(&file.keep_back)?.unwrap_or(false);
        let quota = self.field(&file.quota, parse_shared_quota)?.flatten();
        added.shared_quota = quota.unwrap_or(0);
        let presale = self.field(&file.presale, |text| parse_shared_presale(text, quota))?;
        presale.unwrap_or_default().put_into_drop(&mut added);
        self.add_list(file, &mut added)?;
        Ok(added)
    }

    fn check_quotas(
        &self,
        file: &DropFileTable,
        added: &AddedTerms,
        products: &[WantedProduct],
    ) -> Result<(), DropError> {
        let usual_orders = file.usual_orders.as_ref().filter(|_| added.has_usual_orders);
        if added.shared_quota == 0
            && let Some(at) = usual_orders.or(file.keep_back.as_ref().filter(|_| added.keeps_back))
            && let Some(product) = products.iter().find(|it| it.offer.quota == NO_QUOTA)
        {
            let key = &product.key;
            let why = format!("this needs a quota: give one to {key}, or to the whole drop");
            return Err(self.error(at, why));
        }
        Ok(())
    }

    fn slots(&self, list: &FileValue) -> Result<SlotPlan, DropError> {
        let texts: Option<Vec<&str>> = match list.get_ref() {
            Value::Array(values) if !values.is_empty() => {
                values.iter().map(Value::as_str).collect()
            }
            value => value.as_str().map(|text| vec![text]),
        };
        let rule = "expected a list of slots, such as [\"10:00-12:00\", \"Fri 20:00\"]";
        let texts = texts.ok_or_else(|| self.error(list, rule))?;
        SlotPlan::read(&texts, self.zone.as_ref()).map_err(|why| self.error(list, why))
    }

    /// With the zone of a place, `1d` and `7d` are its days and weeks.
    fn key_limits(&self, file: &DropFileTable) -> Result<BTreeMap<String, KeyRule>, DropError> {
        let mut rules = self.key_rules(&file.key_limits, LASTING_KEY)?;
        for (table, rule) in file.key_limits.values().zip(rules.values_mut()) {
            if let Some(renewal) = &mut rule.renewal
                && [DAY_MS, WEEK_MS].contains(&renewal.period_ms)
                && let Some(zone) = self.zone_of(table)?.filter(|zone| zone.name() != "UTC")
            {
                zone.name().clone_into(&mut renewal.zone);
            }
        }
        Ok(rules.into_values().map(|rule| (rule.kind.to_string(), rule)).collect())
    }

    fn room(&self, room: &RoomTable) -> Result<RoomTerms, DropError> {
        let defaults = RoomTerms::default();
        let period = || LINE_PERIOD_MS_MIN.into()..=LINE_PERIOD_MS_MAX.into();
        let list_lead_ms = self.span(&room.list_closes, 0..=EARLY_MS_MAX)?.unwrap_or(0);
        let rate = self.field(&room.rate, parse_line_rate)?;
        let beacon = BeaconKeys {
            source: &room.beacon,
            round: &room.beacon_round,
            time: &room.beacon_time,
            period: &room.beacon_period,
            is_required: &room.wait_for_beacon,
            closing_key: "list_closes",
        };
        Ok(RoomTerms {
            added: self.added_room(room, list_lead_ms)?,
            rate_per_minute: rate.unwrap_or(defaults.rate_per_minute),
            wave_ms: self.span(&room.wave, period())?.unwrap_or(defaults.wave_ms),
            ticket_ms: self.span(&room.ticket_time, period())?.unwrap_or(defaults.ticket_ms),
            list_lead_ms,
            beacon: self.beacon_terms(&beacon, list_lead_ms)?,
            absence_ms: self.absence_ms(&room.absence)?,
        })
    }

    fn added_room(&self, room: &RoomTable, list_lead_ms: u64) -> Result<AddedRoom, DropError> {
        let mut added = RoomTerms::default().added;
        added.turn_ms = self.span(&room.turn, 1..=TURN_MS_MAX.into())?.unwrap_or(0);
        added.needs_login = self.flag(&room.login)?.unwrap_or(false);
        added.needs_captcha = self.flag(&room.captcha)?.unwrap_or(false);
        added.lots_per_address = self.field(&room.lots_per_address, parse_lots)?.unwrap_or(0);
        added.list_opens_ms = self.span(&room.list_opens, 1..=EARLY_MS_MAX)?.unwrap_or(0);
        if let Some(at) = room.list_opens.as_ref().filter(|_| added.list_opens_ms <= list_lead_ms) {
            let closes = format_span(list_lead_ms);
            let why = format!("the list closes {closes} before a draw, so write more than that");
            return Err(self.error(at, why));
        }
        Ok(added)
    }
}

fn parse_shared_quota(text: &str) -> Result<Option<u64>, String> {
    match parse_quota(text)? {
        Some(0) => Err("a shared quota is at least 1. To sell nothing, pause the drop".to_owned()),
        quota => Ok(quota),
    }
}

fn parse_shared_presale(text: &str, quota: Option<u64>) -> Result<PresalePart, String> {
    let presale = parse_presale(text)?.within(quota);
    if quota.is_none() && presale != PresalePart::default() {
        return Err("this needs a shared quota: add one, or give each product a presale".to_owned());
    }
    if presale.units == Some(0) {
        return Err("a shared presale has at least 1 unit".to_owned());
    }
    Ok(presale)
}

fn parse_lots(text: &str) -> Result<u32, String> {
    match text {
        "none" => Ok(0),
        "0" => Err("write \"none\" for no limit, or captcha = true to ask everybody".to_owned()),
        _ => parse_count(text, 1..=LOTS_PER_ADDRESS_MAX.into()),
    }
}
