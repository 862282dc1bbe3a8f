//! Gives events the definitions of their changes, so that a restored ledger can repeat them.
//!
//! This starts with the first `RecordCatalogue`, which each connector sends. From then on, sales
//! and bans cause events too. Each event needs a product, so they borrow one.
//!
//! Deliberately not here: how a change is repeated (`restore`).

use std::sync::Arc;

use sluice_protocol::definition::{Definition, ProductDefinition, SaleDefinition};
use sluice_protocol::key_limit::KeyLimitItem;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ReservationId, Texts, UserId};

use crate::catalogue::product::LedgerProduct;
use crate::catalogue::sales::LedgerSale;
use crate::effect::LedgerChange;
use crate::journal::TextSource;
use crate::outcome::{Decision, Outcome};
use crate::{AppliedLog, Holds, Journal, Planning};

/// The most events that the bans of one entry cause. A long list of bans must not delay the orders
/// that follow it in the stream.
const BAN_EVENTS_PER_ENTRY_MAX: u32 = 100;

impl Holds<'_, '_> {
    /// Emits the event `TermsChanged`, and returns its sequence.
    pub(crate) fn announce_terms(&mut self, slot: u32, definition: &Definition<'_>) -> u64 {
        self.entry.changed_sales.insert(self.stock.get(slot).sale);
        self.attach_offer(slot);
        self.journal().announce(LedgerChange::TermsChanged, slot, definition)
    }

    /// Like [`Self::announce_terms`], with the present terms of the product.
    pub(crate) fn announce_product(&mut self, slot: u32) -> u64 {
        let terms = self.stock.get(slot).definition();
        self.announce_terms(slot, &Definition::Product(terms, &[]))
    }

    pub(crate) fn announce_new_product(&mut self, slot: u32, name: &[u8]) -> u64 {
        let product = self.stock.get(slot);
        let name = if product.name().is_empty() { &[] } else { name };
        let reuses_name = self.stock.predecessors(slot).next().is_some();
        let terms = product.definition();
        let terms = terms.as_new(product.stock_at_creation, reuses_name, product.predates_names());
        let sequence = self.announce_terms(slot, &Definition::Product(terms, name));
        if self.log.take_omitted_bans() {
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::OmittedBans);
        }
        sequence
    }
}

impl Planning<'_, '_> {
    /// Like [`Holds::announce_terms`], with the sale to which the product belongs.
    pub(crate) fn announce_membership(&mut self, slot: u32) -> u64 {
        let definition = match self.sales.get(self.stock.get(slot).sale) {
            Some(sale) if self.log.is_recording() => Definition::Sale(sale.definition()),
            _ => Definition::NoSale,
        };
        self.holds().announce_terms(slot, &definition)
    }

    /// The event names the first product of the sale, or else the newest of all.
    pub(crate) fn announce_sale(&mut self, id: u64) {
        if !self.log.is_recording() {
            return;
        }
        let first = self.sales.index(id).slots().next();
        if let Some(slot) = first {
            self.announce_membership(slot);
        } else if let Some(slot) = self.stock.newest_product() {
            let sale = self.sales.existing(id).definition();
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::EmptySale(sale));
        }
    }

    /// Like [`Self::announce_sale`]. No event may have named a sale without products yet.
    pub(crate) fn announce_key_limit(&mut self, id: u64, item: KeyLimitItem) {
        let first = self.sales.index(id).slots().find(|slot| !self.stock.get(*slot).retired);
        if first.is_none() && !self.drops.has(id) {
            self.announce_sale(id);
        }
        if let Some(slot) = first.or_else(|| self.stock.newest_product())
            && self.log.is_recording()
        {
            self.journal().announce(LedgerChange::TermsChanged, slot, &Definition::KeyLimit(item));
        }
    }

    /// Call it when a product has joined a sale. Without any product, its limits had no events.
    pub(crate) fn announce_earlier_key_limits(&mut self, id: u64) {
        let sale = Arc::clone(self.sales.get(id).expect("the sale has a product"));
        if self.sales.index(id).slots().nth(1).is_none() {
            for limit in sale.key_limits() {
                self.announce_key_limit(id, KeyLimitItem::new(sale.name, *limit, 0));
            }
            self.journal().announce_earlier_pause(id);
        }
    }
}

impl Journal<'_, '_> {
    pub(crate) fn record_catalogue(&mut self) -> Decision {
        let was_recorded = self.log.record_catalogue(true);
        self.log.record_admissions(self.orders.lasting_rules().records_admissions);
        Ok(Outcome::Stored { has_changed: !was_recorded })
    }

    /// Emits an event without units and without an id, and returns its sequence.
    pub(crate) fn announce(
        &mut self,
        change: LedgerChange,
        slot: u32,
        definition: &Definition<'_>,
    ) -> u64 {
        let texts = self.log.add_definition(TextFields::NONE, definition);
        let source = texts.as_ref().map_or(TextSource::None, TextSource::Definition);
        self.emit(change, slot, (UserId(0), 0, ReservationId(0)), source)
    }

    /// The event names the newest product.
    pub(crate) fn announce_ban(&mut self, definition: &Definition<'_>) {
        if !self.log.is_recording() || self.entry.ban_events == BAN_EVENTS_PER_ENTRY_MAX {
            return;
        }
        self.entry.ban_events += 1;
        let Some(slot) = self.stock.newest_product() else {
            self.entry.ban_events = BAN_EVENTS_PER_ENTRY_MAX;
            self.log.note_omitted_bans();
            return;
        };
        let is_last = self.entry.ban_events == BAN_EVENTS_PER_ENTRY_MAX;
        let definition = if is_last { &Definition::OmittedBans } else { definition };
        self.announce(LedgerChange::TermsChanged, slot, definition);
    }

    pub(crate) fn announce_imported_buyers(&mut self, slot: u32) {
        if self.log.is_recording() && self.stock.get(slot).buyer_totals.len > 0 {
            self.announce(LedgerChange::TermsChanged, slot, &Definition::OmittedBuyers);
        }
    }

    /// Emits an event about units of a product, without a user and an id, and returns its sequence.
    pub(super) fn announce_units(&mut self, change: LedgerChange, slot: u32, units: u64) -> u64 {
        self.emit(change, slot, (UserId(0), units, ReservationId(0)), TextSource::None)
    }
}

impl AppliedLog {
    /// These texts together with the definition. `None` if no event needs definitions.
    pub(crate) fn add_definition(
        &self,
        texts: TextFields<'_>,
        definition: &Definition<'_>,
    ) -> Option<Texts> {
        self.is_recording().then(|| TextFields { note: &definition.encode(), ..texts }.into())
    }
}

impl LedgerProduct {
    fn definition(&self) -> ProductDefinition {
        ProductDefinition::new(self.terms(), self.hold_age_setting_ms, self.allows_late_confirms())
            .with_capacity(self.is_capacity())
    }
}

impl LedgerSale {
    fn definition(&self) -> SaleDefinition {
        SaleDefinition::new(self.name, self.settings(), self.per_user_limit())
            .with_state(self.line_key.is_some(), self.keeps_opening())
            .with_keys(self.key_views())
    }
}
