//! Writes the file of a drop. It leaves out each value that is the default, and all secrets.

use sluice_protocol::drops::{NEVER, NO_QUOTA, OfferTerms, RoomTerms};
use toml::Value;

use super::writer::{FileWriter, key_text};
use crate::catalogue::{CatalogueProduct, DropCatalogue};
use crate::presale::PresalePart;
use crate::rules::default_terms;
use crate::skips::skip_texts;
use crate::values::format_span;

/// The text of a file that changes nothing when it is applied.
pub fn write_drop_file(catalogue: &DropCatalogue) -> String {
    let mut file = FileWriter { text: String::new(), zone: &catalogue.zone() };
    let rules = catalogue.rules();
    file.text("drop", Some(catalogue.name.as_str()));
    file.text("title", Some(rules.added.title.as_str()).filter(|title| !title.is_empty()));
    file.text("time_zone", Some(file.zone.name()));
    // Slots without an opening time would begin at once.
    if rules.opens_ms != NEVER || rules.slots.is_some() {
        file.time("opens", rules.opens_ms);
    }
    if rules.closes_ms != NEVER {
        file.time("closes", rules.closes_ms);
    }
    file.plain("slots", rules.slots.map(|slots| Value::from(slots.texts())));
    let skips = skip_texts(&rules.added_calendar.skipped_ms, file.zone);
    file.plain("skip", (!skips.is_empty()).then(|| Value::from(skips)));
    file.plain("usual_orders", rules.added.has_usual_orders.then_some(true));
    file.plain("keep_back", rules.added.keeps_back.then_some(true));
    file.number("quota", rules.added.shared_quota);
    file.presale(PresalePart::of_drop(&rules.added));
    file.number("limit", rules.limit.into());
    file.number("limit_in_all_slots", rules.added.limit_in_all_slots.into());
    file.number("unpaid_holds", rules.unpaid_holds.into());
    file.span("payment_hold", rules.added.payment_hold_ms.into());
    file.span("slow_payment_hold", rules.added.slow_payment_hold_ms.into());
    file.plain("needs_ticket", rules.needs_ticket.then_some(true));
    file.rate("user_rate", rules.user_rate);
    file.rate("drop_rate", rules.sale_rate);
    if rules.keep_ms != default_terms().keep_ms {
        file.text("keep_results", Some(&format_span(rules.keep_ms)));
    }
    for rule in rules.key_limits.values() {
        file.key_limit(rule);
        file.plain("all_slots", rule.counts_all_slots(&rules.added).then_some(true));
    }
    if let Some(room) = &rules.room {
        file.room_terms(room);
    }
    if let Some(list) = catalogue.terms.list() {
        file.list_terms(list, &rules.added.list_form);
    }
    for (product, offer) in catalogue.offers().filter(|(product, _)| !product.is_retired()) {
        file.offer(product, offer);
    }
    let groups = catalogue.groups.iter().flatten();
    groups.filter(|group| group.has_all_products()).for_each(|group| file.group(group));
    file.text
}

impl FileWriter<'_> {
    pub(crate) fn absence(&mut self, absence_ms: u32) {
        if absence_ms != RoomTerms::default().absence_ms {
            self.text("absence", Some(&format_span(absence_ms.into())));
        }
    }

    fn presale(&mut self, presale: PresalePart) {
        match presale.percent {
            0 => self.plain("presale", presale.units),
            percent => self.text("presale", Some(&format!("{percent}%"))),
        }
    }

    fn room_terms(&mut self, room: &RoomTerms) {
        self.text += "\n[waiting_room]\n";
        self.text("rate", Some(&format!("{}/min", room.rate_per_minute)));
        self.span("wave", room.wave_ms.into());
        self.span("ticket_time", room.ticket_ms.into());
        self.span("turn", room.added.turn_ms.into());
        self.absence(room.absence_ms);
        self.plain("login", room.added.needs_login.then_some(true));
        self.plain("captcha", room.added.needs_captcha.then_some(true));
        self.number("lots_per_address", room.added.lots_per_address.into());
        self.span("list_opens", room.added.list_opens_ms);
        self.span("list_closes", room.list_lead_ms);
        self.beacon(room.beacon);
    }

    fn offer(&mut self, product: &CatalogueProduct, offer: &OfferTerms) {
        let kind = if product.is_capacity { "capacities" } else { "products" };
        let table = format!("{kind}.{}", key_text(&product.key.to_string()));
        self.text += &format!("\n[{table}]\n");
        let has_title = !product.title.is_empty() && !product.is_capacity;
        self.text("title", has_title.then_some(&product.title));
        self.text("stock", product.stock.is_none().then_some("unlimited"));
        self.plain("stock", product.stock);
        self.plain("quota", Some(offer.quota).filter(|quota| *quota != NO_QUOTA));
        self.number("limit", offer.limit.into());
        if product.is_capacity {
            return;
        }
        self.presale(PresalePart::of_offer(offer));
        if offer.hold_ms != OfferTerms::new(0).hold_ms {
            self.span("hold", offer.hold_ms.into());
        }
        self.plain("late_confirms", (!offer.allows_late_confirms).then_some(false));
        self.span("opens_after", offer.opens_after_ms);
        self.span("closes_after", offer.closes_after_ms.unwrap_or(0));
        for (part, units) in &product.contains {
            self.number(&format!("contains.{}", key_text(&part.to_string())), (*units).into());
        }
        for (number, tier) in &offer.tiers {
            self.text += &format!("\n[{table}.tiers.{number}]\n");
            self.span("early", tier.early_ms);
            self.number("limit", tier.limit.into());
            self.number("set_aside", tier.set_aside);
            self.text("set_aside_for", tier.set_aside_ms.map(format_span).as_deref());
        }
    }
}
