//! Reads a whole file, and checks each value that the ledger would refuse in any state.

use std::path::Path;

use sluice_client::{
    Beacon, BeaconSchedule, BeaconSource, KeyLimit, LineAnnouncement, LineSettings, Opening,
    SaleChange, Schedule,
};
use sluice_input::parse_line_rate;
use sluice_protocol::limits::{
    BEACON_GAP_MS_MIN, LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN, SALE_USER_LIMIT_MAX,
};

use super::format::{SaleFileTable, SaleRoomTable};
use crate::error::DropError;
use crate::file::ROUND_GAP_MS;
use crate::file::fields::{FieldReader, NAME_RULE};
use crate::remarks::{PlanRemark, PlanSubject};
use crate::renewal::machine_ms;
use crate::rules::KeyRule;
use crate::sale::wanted::WantedSale;

/// Reads the text of a file. It may name no stock file, so a server can take it from a browser.
///
/// # Errors
/// As [`read_shop_file`](crate::read_shop_file).
pub fn read_sale_text(text: &str) -> Result<WantedSale, DropError> {
    read_sale(text, None)
}

pub(crate) fn read_sale(text: &str, folder: Option<&Path>) -> Result<WantedSale, DropError> {
    let mut reader = FieldReader { text, zone: None };
    let file: SaleFileTable = toml::from_str(text).map_err(|error| reader.syntax_error(&error))?;
    reader.zone = reader.field(&file.time_zone, str::parse)?;
    let sale = reader.name(&file.sale)?;
    let (products, stock_file) = reader.sale_products(&file, folder)?;
    let groups = file.groups.iter().map(|(name, table)| reader.group(name, table));
    Ok(WantedSale {
        sale,
        settings: reader.settings(&file)?,
        limit: reader.count(&file.limit, SALE_USER_LIMIT_MAX)?.unwrap_or(0),
        key_limits: reader.sale_key_limits(&file)?,
        warnings: reader.misleading_values(&file)?,
        line: file.waiting_room.as_ref().map(|room| reader.line(room)).transpose()?,
        absence_ms: file
            .waiting_room
            .as_ref()
            .map(|it| reader.absence_ms(&it.absence))
            .transpose()?,
        products,
        groups: groups.collect::<Result<_, _>>()?,
        stock_file,
        zone: reader.zone.unwrap_or_default(),
    })
}

impl FieldReader<'_> {
    fn sale_key_limits(&self, file: &SaleFileTable) -> Result<Vec<KeyLimit>, DropError> {
        if let Some(at) = file.key_limits.values().find_map(|table| table.all_slots.as_ref()) {
            return Err(self.error(at, "only a drop has slots: remove this key"));
        }
        let rules = self.key_rules(&file.key_limits, "limit")?;
        let limit = |(name, rule): (_, &KeyRule)| {
            rule.limit(None, machine_ms()).map_err(|why| self.error(name, why))
        };
        file.key_limits.keys().zip(rules.values()).map(limit).collect()
    }

    fn misleading_values(&self, file: &SaleFileTable) -> Result<Vec<PlanRemark>, DropError> {
        let mut all =
            self.zoneless_limits(&file.key_limits, &self.key_rules(&file.key_limits, "limit")?)?;
        let products = file.products.values().chain([&file.each_product]);
        let limits =
            products.flat_map(|it| it.tiers.values().map(|it| &it.limit).chain([&it.limit]));
        if limits.chain([&file.limit]).any(|it| matches!(self.count(it, u32::MAX), Ok(Some(0)))) {
            all.push("has limit = 0, which sets no limit, and stops nobody".to_owned());
        }
        Ok(all.iter().map(|text| PlanSubject::Sale.remark(text)).collect())
    }

    fn settings(&self, file: &SaleFileTable) -> Result<SaleChange, DropError> {
        let opens_ms = self.time(&file.opens, Opening::Unscheduled.to_field())?;
        let closes_ms = self.time(&file.closes, 0)?;
        if let (Some(opens_ms), Some(closes_ms), Some(at)) = (opens_ms, closes_ms, &file.closes)
            && !Schedule::from_fields(opens_ms, closes_ms).is_valid_for_sale()
        {
            return Err(self.error(at, "the sale closes before it opens"));
        }
        let requires_ticket = self.flag(&file.needs_ticket)?;
        if let (Some(false), Some(at)) = (requires_ticket, &file.needs_ticket)
            && file.waiting_room.is_some()
        {
            return Err(self.error(at, "with a waiting room, each buyer needs a ticket"));
        }
        Ok(SaleChange {
            opens_ms,
            closes_ms,
            requires_ticket,
            user_rate: Some(self.rate(&file.user_rate)?),
            sale_rate: Some(self.rate(&file.sale_rate)?),
        })
    }

    fn line(&self, room: &SaleRoomTable) -> Result<LineSettings, DropError> {
        let defaults = LineSettings::default();
        let period = || LINE_PERIOD_MS_MIN.into()..=LINE_PERIOD_MS_MAX.into();
        let early_until_ms = self.time(&room.early_until, 0)?.unwrap_or(0);
        let beacon = self.beacon(room, early_until_ms)?;
        let rate = self.field(&room.rate, parse_line_rate)?;
        Ok(LineSettings {
            rate_per_minute: rate.unwrap_or(defaults.rate_per_minute),
            wave_ms: self.span(&room.wave, period())?.unwrap_or(defaults.wave_ms),
            ticket_ms: self.span(&room.ticket_time, period())?.unwrap_or(defaults.ticket_ms),
            announcement: LineAnnouncement { early_until_ms, beacon },
        })
    }

    fn beacon(
        &self,
        room: &SaleRoomTable,
        early_until_ms: u64,
    ) -> Result<Option<Beacon>, DropError> {
        let Some(at) = &room.beacon else {
            let stray = room.beacon_round.as_ref().or(room.beacon_time.as_ref());
            return stray.map_or(Ok(None), |at| Err(self.error(at, "this needs a beacon")));
        };
        let source = self.value(at, |name| BeaconSource::new(name).ok_or(NAME_RULE.to_owned()))?;
        if early_until_ms == 0 {
            return Err(self.error(at, "with a beacon, add early_until: a time before the start"));
        }
        let schedule = BeaconSchedule::of(source);
        let given_ms = self.time(&room.beacon_time, 0)?;
        let from_ms = given_ms.unwrap_or(early_until_ms.saturating_add(ROUND_GAP_MS));
        let chosen = schedule.as_ref().map(|schedule| schedule.first_round_from(from_ms));
        let round = self.count(&room.beacon_round, u64::MAX)?.or(chosen);
        let known_ms = schedule.zip(round).and_then(|(schedule, round)| schedule.time_ms(round));
        let (Some(round), Some(time_ms)) = (round, known_ms.or(given_ms)) else {
            let why = "add beacon_round and beacon_time, or use drand-quicknet or drand-default";
            return Err(self.error(at, why));
        };
        if given_ms.is_some_and(|given_ms| given_ms != time_ms) {
            return Err(self.error(at, "its round appears at another time: remove beacon_time"));
        }
        if time_ms < early_until_ms.saturating_add(BEACON_GAP_MS_MIN) {
            return Err(self.error(at, "its value must appear at least a second after early_until"));
        }
        Ok(Some(Beacon { source, round, time_ms }))
    }
}
