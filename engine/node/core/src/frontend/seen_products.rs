//! What a net thread has read about the products of holds.
//!
//! All threads share the counts of the `Arc`s of a product. So a thread clones them only when the
//! product has changed, and its decisions share a further `Arc` that no other thread touches.

use std::sync::Arc;

use sluice_ledger::JointUnits;
use sluice_protocol::ticket::Ticket;

use crate::gate::{Gate, ProductGate, ProductRules, PublishedProductState};

/// The number of products that a net thread finds without a hash.
const CACHED_PRODUCTS: usize = 256;

/// One product, as one decision sees it.
#[derive(Clone, Debug)]
pub(super) struct SeenProduct {
    copy: Arc<ProductCopy>,
    pub(super) state: PublishedProductState,
    /// Whether the rules and the state are those of a deal that other items do not get.
    pub(super) is_deal: bool,
    pub(super) is_outdated: bool,
}

#[derive(Debug)]
struct ProductCopy {
    number: u64,
    gate: Arc<ProductGate>,
    rules: Option<Arc<ProductRules>>,
}

/// The products that recent holds had.
#[derive(Debug, Default)]
pub(super) struct ProductCache(Vec<Option<Arc<ProductCopy>>>);

impl SeenProduct {
    #[inline]
    pub(super) fn slot(&self) -> u32 {
        self.copy.gate.state.slot
    }

    #[inline]
    pub(super) fn rules(&self) -> Option<&ProductRules> {
        let rules = self.copy.rules.as_deref()?;
        if self.is_deal { rules.deal.as_deref() } else { Some(rules) }
    }

    pub(super) fn joint(&self) -> Option<JointUnits> {
        self.rules()?.joint
    }

    pub(super) fn lender(&self) -> &Arc<ProductGate> {
        self.copy.gate.lender_for(self.is_deal)
    }

    pub(super) fn is_in_sale_of(&self, ticket: &Ticket) -> bool {
        let sale = self.rules().and_then(|rules| rules.sale.as_ref());
        sale.is_some_and(|sale| sale.source.name == ticket.claims().sale)
    }

    /// Whether it needs this kind of ticket, from a room whose key the log checks.
    pub(super) fn has_room_for(&self, ticket: &Ticket) -> bool {
        let sale = self.rules().and_then(|rules| rules.sale.as_ref());
        let tickets =
            sale.filter(|it| it.settings.requires_ticket).and_then(|it| it.tickets.as_ref());
        tickets.is_some_and(|it| it.summary().checks_keys) && self.is_in_sale_of(ticket)
    }

    /// Whether it opens earlier for some users.
    pub(super) fn has_testers(&self) -> bool {
        self.rules().and_then(ProductRules::marks).is_some_and(|marks| !marks.testers.is_empty())
    }
}

impl ProductCache {
    pub(super) fn slot_of(&self, number: u64) -> Option<u32> {
        let copy = self.0.get(number as usize % CACHED_PRODUCTS)?.as_ref()?;
        (copy.number == number).then(|| copy.gate.state.slot)
    }

    /// `None` if the product is unknown.
    #[inline]
    pub(super) fn read(
        &mut self,
        gate: &Gate,
        number: u64,
        asks_deal: bool,
    ) -> Option<SeenProduct> {
        if self.0.is_empty() {
            self.0.resize(CACHED_PRODUCTS, None);
        }
        let cached = &mut self.0[number as usize % CACHED_PRODUCTS];
        if cached.as_ref().is_none_or(|copy| copy.number != number) {
            let gate = gate.product_gate(number.into())?;
            *cached = Some(Arc::new(ProductCopy { number, gate, rules: None }));
        }
        let copy = cached.as_mut()?;
        let is_outdated = copy.gate.state.is_outdated();
        let state = copy.gate.state.read_if_current(copy.rules.as_deref()).unwrap_or_else(|| {
            let mut rules = None;
            let state = copy.gate.state.read_with_rules(&mut rules);
            *copy = Arc::new(ProductCopy { number, gate: Arc::clone(&copy.gate), rules });
            state
        });
        let deal = copy.rules.as_ref().and_then(|rules| rules.deal.as_ref()).filter(|_| asks_deal);
        let state = deal.map_or(state, |deal| deal.state);
        Some(SeenProduct { is_deal: deal.is_some(), is_outdated, copy: Arc::clone(copy), state })
    }
}
