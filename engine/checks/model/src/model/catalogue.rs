//! The events about changes of the catalogue, and their definitions.
//!
//! After the first `RecordCatalogue`, each such event has a definition as its note, and sales and
//! bans cause events too (`docs/reference/events.md`).

use sluice_protocol::Answer;
use sluice_protocol::definition::{Definition, ProductDefinition, SaleDefinition};
use sluice_protocol::drops::DropNotice;
use sluice_protocol::event::EventKind;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;

use super::access::ModelSale;
use super::applier::ModelApplier;

/// The bans of one entry cause at most this many events. The last one stands for all further bans.
const BAN_EVENTS_MAX: usize = 100;

impl ModelApplier<'_> {
    pub(super) fn record_catalogue(&mut self) -> Answer {
        let is_first = !self.state.records_catalogue;
        self.state.records_catalogue = true;
        self.state.records_admissions = true;
        Answer::done_without_event(self.at, is_first)
    }

    /// Gives the last event this definition, if events have any.
    pub(super) fn define_last_event(&mut self, definition: &Definition<'_>) {
        if self.state.records_catalogue
            && let Some((_, texts)) = self.changed.events.last_mut()
        {
            *texts = TextFields { note: &definition.encode(), ..texts.fields() }.into();
        }
    }

    /// Records an event without an id and without units. Returns its sequence.
    pub(super) fn record_change(
        &mut self,
        kind: EventKind,
        product: u64,
        definition: &Definition<'_>,
    ) -> u64 {
        let sequence = self.record_event(kind, product, (0, 0), (0, 0));
        self.define_last_event(definition);
        sequence
    }

    /// Records the event `TermsChanged`, and returns the answer with its sequence.
    pub(super) fn record_terms_change(
        &mut self,
        product: u64,
        definition: &Definition<'_>,
    ) -> Answer {
        self.changed.products.insert(product);
        self.changed.sales.extend(self.state.access.sale_of(product).map(|sale| sale.name));
        Answer::done(self.at, self.record_change(EventKind::TermsChanged, product, definition))
    }

    /// Like [`Self::record_terms_change`], with the present terms of the product.
    pub(super) fn record_product_change(&mut self, id: u64) -> Answer {
        self.record_terms_change(id, &Definition::Product(self.product_definition(id), &[]))
    }

    /// Records the first event of a product, and returns its answer.
    pub(super) fn record_creation(&mut self, id: u64) -> Answer {
        let product = self.state.products[&id];
        let name = self.state.product_name(id).to_vec();
        let had_name = |other: &u64| *other != id && self.state.product_name(*other) == name;
        let reuses_name = !name.is_empty() && self.state.products.keys().any(had_name);
        let terms = self.product_definition(id);
        let terms = terms.as_new(product.stock_at_creation, reuses_name, false);
        let answer = self.record_terms_change(id, &Definition::Product(terms, &name));
        if self.state.records_catalogue && std::mem::take(&mut self.state.owes_ban_event) {
            self.record_change(EventKind::TermsChanged, id, &Definition::OmittedBans);
        }
        answer
    }

    /// Like [`Self::record_terms_change`], with the sale in which the product is now.
    pub(super) fn record_membership(&mut self, product: u64) -> Answer {
        let definition = match self.state.access.sale_of(product) {
            Some(sale) => Definition::Sale(sale_definition(sale)),
            None => Definition::NoSale,
        };
        self.record_terms_change(product, &definition)
    }

    /// The event names the first product of the sale, or the newest of all if the sale has none.
    pub(super) fn record_sale_change(&mut self, name: SaleName) {
        if !self.state.records_catalogue {
            return;
        }
        let sale = &self.state.access.sales[&name];
        if sale.is_drop {
            let keys = sale.key_views().map(|key| (key.id, key.fingerprint)).collect();
            return self.record_notice(name, &DropNotice::Keys(keys));
        }
        let definition = sale_definition(sale);
        let first = sale.products.iter().copied().find(|id| !self.state.products[id].retired);
        if let Some(product) = first {
            self.record_change(EventKind::TermsChanged, product, &Definition::Sale(definition));
        } else if let Some(newest) = self.newest_product() {
            self.record_change(EventKind::TermsChanged, newest, &Definition::EmptySale(definition));
        }
    }

    /// The event names the newest product. If there is none, the next product reports the change.
    pub(super) fn record_ban_change(&mut self, definition: &Definition<'_>) {
        if !self.state.records_catalogue || self.ban_events == BAN_EVENTS_MAX {
            return;
        }
        let Some(product) = self.newest_product() else {
            self.state.owes_ban_event = true;
            self.ban_events = BAN_EVENTS_MAX;
            return;
        };
        self.ban_events += 1;
        let is_last = self.ban_events == BAN_EVENTS_MAX;
        let definition = if is_last { &Definition::OmittedBans } else { definition };
        self.record_change(EventKind::TermsChanged, product, definition);
    }

    /// No event may name a retired product.
    pub(super) fn newest_product(&self) -> Option<u64> {
        let products = self.state.products.iter().filter(|(_, product)| !product.retired);
        products.max_by_key(|(_, product)| product.creation_order).map(|(id, _)| *id)
    }

    fn product_definition(&self, id: u64) -> ProductDefinition {
        let product = &self.state.products[&id];
        ProductDefinition::new(product.terms, product.hold_age_ms, product.late_confirms)
            .with_capacity(product.is_capacity)
    }
}

fn sale_definition(sale: &ModelSale) -> SaleDefinition {
    SaleDefinition::new(sale.name, sale.settings, sale.per_user_limit)
        .with_state(sale.line_secret.is_some(), sale.keeps_opening)
        .with_keys(sale.key_views())
}
