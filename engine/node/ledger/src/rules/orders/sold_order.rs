//! Finds the order of a return, and checks which of its units can come back. Nothing here changes
//! the ledger.
//!
//! The ledger knows an order by its reservations, and after their folding by its folded record.
//! Of a forgotten order it knows only that it cannot have more units than all forgotten ones.

use sluice_protocol::Texts;
use sluice_protocol::basket::ReturnItem;
use sluice_protocol::payment::Reference;
use sluice_protocol::text::TextFields;

use super::Checkout;
use crate::state::catalogue::LedgerProduct;
use crate::state::records::{OutcomeRecord, Portion};
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::command::{NamedItem, TicketVerdict};
use crate::vocabulary::outcome::{IdDoubt, Refusal};

/// The items of a return. Empty if all units come back.
pub(super) type NamedUnits<'a> = [NamedItem<'a>];

/// What the ledger knows about the order of a return.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Evidence {
    /// Its reservations are in a state other than confirmed.
    Unpaid,
    Paid,
    /// Nothing, so the return is unverified.
    Forgotten,
}

#[derive(Clone, Copy)]
pub(super) struct SoldPortion {
    pub(super) slot: u32,
    /// Its number in the order. 0 if the event must not name it.
    pub(super) number: u16,
    product: u32,
    is_component: bool,
    /// The units that were sold, and have not come back.
    units: u32,
}

/// The order whose units come back.
pub(super) struct SoldOrder {
    pub(super) evidence: Evidence,
    pub(super) user: u64,
    /// The names of the user and of the order, and its keys.
    pub(super) names: Texts,
    /// 0 if the events must not name it.
    pub(super) version: u16,
    portions: Vec<SoldPortion>,
}

impl SoldOrder {
    pub(super) fn portion(&self, product: u32, is_component: bool) -> Option<SoldPortion> {
        self.portions
            .iter()
            .copied()
            .find(|it| (it.product, it.is_component) == (product, is_component))
    }

    /// The record that has its keys. A forgotten order has none.
    pub(super) fn first_slot(&self) -> u32 {
        self.portions[0].slot
    }

    /// Whether the order has a product only as a component of a bundle.
    fn has_as_part(&self, wanted: &ProductDemand) -> bool {
        let Some(product) = wanted.slot else { return false };
        self.portion(product, true).is_some()
            && self.portion(product, false).is_none_or(|ordered| ordered.units == 0)
    }
}

/// A return as one order would take it.
pub(super) struct ReturnPlan {
    pub(super) order: SoldOrder,
    pub(super) demand: CartDemand,
    /// The named products that are parts of a bundle. They come back from the components of the
    /// order. Their portions are the first, which tells them from the components of named bundles.
    parts: Vec<u64>,
    /// Whether a bundle comes back without a part, which has come back earlier.
    pub(super) lacks_parts: bool,
    /// For each ordered product of the demand, why its units cannot come back.
    pub(super) failures: Vec<Option<Refusal>>,
    /// The reference that the return has named. Its records then end with those of the order.
    pub(super) reference: Option<Reference>,
}

impl ReturnPlan {
    pub(super) fn refusal(&self) -> Option<Refusal> {
        self.failures.iter().find_map(|failure| *failure)
    }

    /// The most records that the return needs: its portions, and the totals of the user and the
    /// keys.
    pub(super) fn records(&self, keeps_limit: bool) -> usize {
        let totals = if keeps_limit { 1 + self.order.names.fields().keys.len() } else { 0 };
        self.portions().len() * (1 + totals)
    }

    /// The product of each portion of the return, its units, and whether they are a component.
    pub(super) fn portions(&self) -> impl ExactSizeIterator<Item = (&ProductDemand, u32, bool)> {
        let portions = self.demand.portions();
        portions.map(|(wanted, units, is_component)| {
            (wanted, units, is_component || self.is_part(wanted))
        })
    }

    pub(super) fn is_part(&self, wanted: &ProductDemand) -> bool {
        self.parts.contains(&wanted.product)
    }

    /// Finds the named parts, and takes only those components of bundles that are left then.
    fn fit_to_parts(&mut self, may_mix: bool) {
        let Self { order, demand, parts, .. } = self;
        parts.extend(
            demand.ordered().iter().filter(|it| order.has_as_part(it)).map(|it| it.product),
        );
        if !may_mix && parts.len() < demand.ordered().len() {
            parts.clear();
        }
        demand.put_first(parts);
        self.lacks_parts = demand.limit_components(|source| {
            let named = if parts.contains(&source.product) { source.ordered } else { 0 };
            let sold = order.portion(source.known_slot(), true);
            sold.map_or(u64::MAX, |portion| u64::from(portion.units).saturating_sub(named))
        });
    }
}

fn names(TextFields { user, keys, .. }: TextFields<'_>, id: &[u8]) -> Texts {
    Texts::from(TextFields { user, id, keys, ..TextFields::NONE })
}

impl Checkout<'_, '_> {
    /// `adds_stock` says that the units become free, which a sealed product forbids.
    pub(super) fn plan_return(
        &self,
        order: SoldOrder,
        named: &NamedUnits<'_>,
        adds_stock: bool,
    ) -> ReturnPlan {
        let demand = self.returned_demand(&order, named);
        let mut plan = ReturnPlan {
            order,
            demand,
            parts: vec![],
            lacks_parts: false,
            failures: vec![],
            reference: None,
        };
        if self.log.rules().returns_parts {
            plan.fit_to_parts(self.log.rules().mixed_returns);
        }
        let ordered = 0..plan.demand.ordered().len();
        let failure = |nth| self.return_failure(&plan, nth, adds_stock);
        plan.failures = match plan.demand.products.len() {
            0 => vec![Some(Refusal::NotSold { returnable: 0 })],
            _ => ordered.map(failure).collect(),
        };
        plan
    }

    fn returned_demand(&self, order: &SoldOrder, named: &NamedUnits<'_>) -> CartDemand {
        let ordered = order.portions.iter().filter(|portion| !portion.is_component);
        let bought = ordered.map(|portion| (self.stock.get(portion.product), portion.units));
        // A name means the product that the order has bought, even if it has a new one since.
        let as_bought = |&(number, name, units): &NamedItem<'_>| {
            let is_named = self.log.rules().folded_records && !name.is_empty();
            let found = bought.clone().find(|(product, _)| is_named && product.name() == name);
            (found.map_or(number, |(product, _)| product.id), units)
        };
        let items: Vec<(u64, u32)> = match named {
            [] => bought.clone().map(|(product, units)| (product.id, units)).collect(),
            _ => named.iter().map(as_bought).collect(),
        };
        let items = items.into_iter().filter(|(_, units)| *units > 0);
        let mut demand = CartDemand::default();
        demand.begin(items.map(|(product, units)| (product, units, TicketVerdict::Absent)));
        self.limit_check().find_products(&mut demand, true);
        demand
    }

    /// All orders that a return can mean, the newest first. There are several only if the shop has
    /// sent a request with the id of a folded order. Empty if the user has certainly had none.
    pub(super) fn find_sold_orders(
        &self,
        item: &ReturnItem,
        texts: TextFields<'_>,
    ) -> Vec<SoldOrder> {
        let id = item.order().0;
        let name = texts.link().map_or(&[][..], |(_, name)| name);
        // A late cancel or reserve can have left a tombstone or a refusal for a folded order.
        let record = self.orders.find(id).filter(|it| !self.orders.get(*it).state().took_nothing());
        let folded = self.orders.find_folded_orders(id);
        if record.is_none() && folded.is_empty() {
            return Vec::from_iter(self.forgotten_order(item, names(texts.without_keys(), name)));
        }
        let is_order = |slot: &u32| {
            self.orders.get(*slot).has_taken_units()
                && self.orders.link_of(*slot).order().0 == id
                && !self.orders.belongs_to_other_text(id, name)
        };
        let slots = record.filter(is_order).into_iter().chain(folded);
        let is_own = |order: &SoldOrder| item.user().is_none_or(|user| user.0 == order.user);
        slots.map(|slot| self.sold_order(slot, name)).filter(is_own).collect()
    }

    /// The order whose id finds this slot. `name` is the text of the id in the request.
    pub(super) fn sold_order(&self, slot: u32, name: &[u8]) -> SoldOrder {
        let order = self.orders.order(self.orders.head_of(slot));
        let head = order.head;
        // With the version and the portion, an order system would find a later order with this id.
        let has_id = order.keeps_its_id() || self.orders.folded_order(order.id()) == Some(slot);
        let version = if has_id { order.version() } else { 0 };
        let portion = |(portion, number): (Portion<'_>, u16)| SoldPortion {
            slot: portion.slot,
            number: if version == 0 { 0 } else { number },
            product: portion.row.product,
            is_component: portion.is_component(),
            units: portion.sold_units(),
        };
        SoldOrder {
            evidence: if head.is_paid() { Evidence::Paid } else { Evidence::Unpaid },
            // A move has given the head another user.
            user: order.user(),
            names: names(
                self.orders.texts().get(head.slot),
                self.orders.portion(slot).id_text(name),
            ),
            version,
            portions: order.portions().zip(1..).map(portion).collect(),
        }
    }

    /// `None` if the ledger cannot have forgotten a sold order with this id.
    fn forgotten_order(&self, item: &ReturnItem, names: Texts) -> Option<SoldOrder> {
        if let Refusal::UnknownOrder { doubt } = self.book().unknown_payment(item.order().0)
            && doubt.horizon_ms == 0
        {
            return None;
        }
        if self.log.rules().folded_records && !self.deadlines.folded().has_forgotten_orders {
            return None;
        }
        let user = item.user().unwrap_or_default().0;
        Some(SoldOrder {
            evidence: Evidence::Forgotten,
            user,
            names,
            version: 0,
            portions: Vec::new(),
        })
    }

    /// Why the units of the ordered product at this position cannot come back.
    fn return_failure(&self, plan: &ReturnPlan, nth: usize, adds_stock: bool) -> Option<Refusal> {
        let ReturnPlan { order, demand, .. } = plan;
        let own = &demand.products[nth];
        let Some(slot) = own.slot else {
            return Some(Refusal::UnknownProduct);
        };
        if order.evidence == Evidence::Forgotten
            && self.log.rules().folded_records
            && !self.stock.get(slot).has_forgotten_orders()
        {
            let may_be_older =
                self.stock.predecessors(slot).any(LedgerProduct::has_forgotten_orders);
            let unknown = Refusal::UnknownOrder { doubt: IdDoubt::default() };
            return Some(if may_be_older { Refusal::Retired } else { unknown });
        }
        // Its place would be sold again, while the ticket for it stays valid.
        let was_ordered = order.portion(slot, false).is_some() && !plan.is_part(own);
        if self.stock.get(slot).is_capacity() && !was_ordered && !self.log.is_paused() {
            return Some(Refusal::CapacityNotOrdered);
        }
        let mut returnable = u64::MAX;
        let mut is_sold = true;
        for (part, units) in demand.parts(nth) {
            let is_source = part.product != own.product;
            // The plan takes only what is left of such a portion.
            if is_source && plan.lacks_parts && order.portion(part.known_slot(), true).is_some() {
                continue;
            }
            let (wanted, sold) = self.wanted_and_sold(plan, part, is_source);
            returnable = returnable.min(sold / units);
            is_sold &= wanted <= sold;
        }
        if !is_sold {
            return Some(Refusal::NotSold { returnable });
        }
        let products = || demand.parts(nth).map(|(part, _)| self.stock.get(part.known_slot()));
        if products().any(|product| product.is_retired()) {
            return Some(Refusal::Retired);
        }
        if adds_stock && products().any(|product| product.is_sealed()) {
            return Some(Refusal::Sealed);
        }
        // The returns of a takeover have happened, so no term applies to them.
        let is_checked = order.evidence == Evidence::Forgotten && !self.log.is_paused();
        let is_forbidden = products().any(|product| !product.returns().allows_unverified);
        (is_checked && is_forbidden).then_some(Refusal::Unverifiable)
    }

    /// The units of one portion that should come back, and those that can. A forgotten order has
    /// lost the difference between ordered units and components.
    fn wanted_and_sold(
        &self,
        plan: &ReturnPlan,
        part: &ProductDemand,
        is_source: bool,
    ) -> (u64, u64) {
        let order = &plan.order;
        let slot = part.known_slot();
        if order.evidence != Evidence::Forgotten {
            let sold = order
                .portion(slot, is_source || plan.is_part(part))
                .map_or(0, |portion| portion.units);
            return (if is_source { part.as_component } else { part.ordered }, sold.into());
        }
        let product = self.stock.get(slot);
        if product.has_forgotten_buyers() || product.is_retired() {
            return (part.units(), product.unverifiable_units());
        }
        (part.units(), product.unverifiable_units().min(self.folded_units(slot, order.user)))
    }

    /// The units in the buyer total of a user that were sold here, have not come back, and have no
    /// folded record.
    pub(super) fn folded_units(&self, product: u32, user: u64) -> u64 {
        let slot = self.orders.find_key(OutcomeRecord::buyer_total(product, user).id, true);
        let total = slot.map(|slot| self.orders.get(slot));
        total.map_or(0, |it| it.sequence - u64::from(it.quantity) - u64::from(it.imported_units()))
    }
}
