//! What a request wants of each product, what it gives back, what the product offers, and why an
//! item is refused.
//!
//! The ledger and the net threads fill these values from the state that each of them sees.

use sluice_protocol::Answer;
use sluice_protocol::deal::Binding;
use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::schedule::NOT_SCHEDULED;
use sluice_protocol::text::BuyerKey;

use crate::state::catalogue::{LedgerSale, NO_ROUND, NO_SALE, ProductState};
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::{Refusal, RefusedItem, ToAnswer, check_quantity};

/// What a product offers to the users of one tier.
#[derive(Clone, Copy, Debug)]
pub struct TierOffer {
    /// Its state for this tier. The units that a change replaces are among the free ones.
    pub state: ProductState,
    /// Whether it is retired.
    pub is_retired: bool,
    /// Whether its sale is paused.
    pub is_paused: bool,
    /// Whether its sale requires a ticket.
    pub requires_ticket: bool,
    /// The limit of its sale for each user. 0 = none.
    pub sale_limit: u32,
    /// The lowest limit of its sale for buyer keys or periods. 0 = none.
    pub key_limit: u32,
}

/// What a request wants of one product.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProductDemand {
    /// The number of the product.
    pub product: u64,
    /// Its slot in the ledger. `None` if it is unknown.
    pub slot: Option<u32>,
    /// The id of its sale, or 0.
    pub sale: u64,
    /// The number of the round in which it is taken. 0 outside drops.
    pub round: u32,
    /// Whether its items ask for the deal.
    pub asks_deal: bool,
    /// Whether a purchase has held it on the other terms. All its units are then further ones.
    pub(crate) changes_terms: bool,
    /// Whether the order becomes a further unpaid hold in this round.
    pub(crate) begins_hold: bool,
    /// The units of its own items.
    pub ordered: u64,
    /// The units that other items need as a component.
    pub as_component: u64,
    /// The units that the request makes free: those of the hold that a change replaces, or those
    /// that come back in an exchange.
    pub replaced: u64,
    /// The units that the request takes out of the limits of its user. Those of another user stay
    /// out of them anyway.
    pub(crate) released: u64,
    /// The old units that were ordered, and were no component.
    pub(crate) ordered_before: u64,
    /// The further units of the whole request that count towards the limit of its sale.
    pub sale_growth: u64,
    /// The verdict on the ticket of its first item.
    pub ticket: TicketVerdict,
    /// The further ordered units of the whole request in its sale. The ticket must cover them.
    pub ticket_units: u32,
    /// The tier in which the ledger takes its units.
    pub(crate) tier: u8,
    /// `None` if the product is unknown.
    pub offer: Option<TierOffer>,
    /// The result of the checks, for an ordered product of a basket.
    pub refusal: Option<Refusal>,
}

/// A component of an item, and the units for each of the item's own.
pub type WantedComponent<'a> = (&'a ProductDemand, u64);

/// An ordered product and one of its components. Both are positions among the products of a demand.
#[derive(Clone, Copy, Debug)]
struct DemandComponent {
    product: usize,
    source: usize,
    /// The units for each of the product's own.
    each: u32,
}

/// The ticket that the room of a sale has given to its `holder`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LentTicket {
    pub(crate) sale: u64,
    pub(crate) holder: u64,
}

/// The cart whose items a demand has.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DemandingCart {
    pub(crate) key: u128,
    /// Whether its last order is unpaid, so that it is still the same purchase.
    pub(crate) is_continued: bool,
    /// Whether that order has another user than the request.
    pub(crate) changes_user: bool,
}

/// A turn that a cart has in a sale, or that its ticket begins.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TurnUse {
    pub(crate) sale: u64,
    pub(crate) holder: u64,
    pub(crate) tier: u8,
    /// The further ordered units in the sale, and how many of them a new ticket covers.
    pub(crate) further: u32,
    pub(crate) covered: u32,
}

/// The demand of one cart. Add all items, then the components, and then fill in what each product
/// offers. A value can serve one cart after another without allocating.
#[derive(Debug, Default)]
pub struct CartDemand {
    /// The ordered products come first. The other fields contain positions in this list.
    pub products: Vec<ProductDemand>,
    /// The number of ordered products.
    ordered_len: usize,
    /// The product of each item.
    items: Vec<usize>,
    /// The product of each portion, and whether the portion is a component.
    portions: Vec<(usize, bool)>,
    /// Sorted by product.
    components: Vec<DemandComponent>,
    /// Whether its products may have closed, as in an exchange after the sale.
    pub(crate) ignores_closing: bool,
    pub(crate) is_by_staff: bool,
    /// Whether the request is a purchase. Only its items can ask for the deal, or stop asking.
    pub is_purchase: bool,
    /// The products whose items ask for the deal.
    pub deals: Vec<u64>,
    /// Whether its refusals say what binds. It outlasts [`Self::forget_cart`], as they do.
    names_bindings: bool,
    /// The keys that the order would have.
    pub(crate) keys: Vec<BuyerKey>,
    /// The tickets of other users that a cart may use.
    pub(crate) lent_tickets: Vec<LentTicket>,
    /// `None` unless the request is a cart, and any sale has a room.
    pub(crate) cart: Option<DemandingCart>,
    pub(crate) turns: Vec<TurnUse>,
}

/// What a request does to one product in one round. Negative units are given back.
pub(crate) struct UnitChange {
    pub(crate) slot: u32,
    pub(crate) round: u32,
    pub(crate) of_stock: i64,
    pub(crate) of_quota: i64,
    pub(crate) ordered: i64,
}

/// What a request has done by the time that one of its products takes its units.
#[derive(Default)]
pub(crate) struct RequestSoFar {
    pub(super) changes: Vec<UnitChange>,
    /// The units of this product that it has had on the same terms. It can always keep them.
    pub(crate) replaced: u64,
    pub(crate) ordered_before: u64,
    /// The units of this product that a shared quota does not count.
    pub(crate) as_component: u64,
    pub(crate) is_only_component: bool,
    /// Only `keep_back` keeps units from staff.
    pub(crate) is_by_staff: bool,
}

/// A portion that a request replaces: of the hold in a change or a move, or of a paid order.
#[derive(Clone, Copy)]
pub(crate) struct OldPortion {
    pub(crate) slot: u32,
    pub(crate) product: u32,
    pub(crate) sale: u64,
    pub(crate) round: u32,
    pub(crate) is_paid: bool,
    /// The new portions may have as many without a ticket, also if the product has closed.
    pub(crate) units: u64,
    pub(crate) is_component: bool,
    pub(crate) tier: u8,
    /// Whether the units become free.
    pub(crate) frees_units: bool,
    /// Whether they count towards the limits of the request's user now, and will not afterwards.
    pub(crate) frees_limits: bool,
    /// The record that has the keys of its order.
    pub(crate) keys_slot: u32,
    /// Whether the units count for these keys now, and will not afterwards.
    pub(crate) frees_keys: bool,
    /// Whether the new portions get these keys.
    pub(crate) passes_keys: bool,
}

/// The sale and the round whose limits apply to a product of a demand.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct LimitScope {
    pub(crate) sale: u64,
    pub(crate) round: u32,
}

impl TierOffer {
    /// Applies what a sale demands of this user: its tickets, its pause, its raffle and its trial.
    #[inline]
    pub fn obey(&mut self, sale: &LedgerSale, user: u64) {
        self.requires_ticket = sale.settings().requires_ticket;
        self.is_paused = sale.pause.is_some();
        if sale.awaits_raffle {
            self.state.opens_ms = NOT_SCHEDULED;
        }
        if let Some(marks) = &sale.marks
            && !marks.testers.is_empty()
            && !marks.testers.contains(&user.into())
        {
            self.state.opens_ms = self.state.opens_ms.max(marks.real_opens_ms);
        }
    }
}

impl ProductDemand {
    /// The whole demand of a request for one product, which has no components.
    #[inline(always)]
    pub fn single(
        slot: u32,
        sale: u64,
        offer: TierOffer,
        quantity: u32,
        ticket: TicketVerdict,
    ) -> Self {
        Self {
            product: offer.state.product.0,
            slot: Some(slot),
            sale,
            round: NO_ROUND,
            ordered: quantity.into(),
            sale_growth: quantity.into(),
            ticket,
            ticket_units: quantity,
            tier: ticket.tier(),
            offer: Some(offer),
            ..Self::default()
        }
    }

    /// The ordered units, and those needed as a component.
    #[inline]
    pub fn units(&self) -> u64 {
        self.ordered + self.as_component
    }

    /// The units beyond those that a change replaces.
    #[inline]
    pub fn growth(&self) -> u64 {
        self.units().saturating_sub(self.replaced)
    }

    /// The further units that count towards the limits of the user.
    #[inline]
    pub(crate) fn user_growth(&self) -> u64 {
        self.units().saturating_sub(self.released)
    }

    /// Whether too few units are free. Panics if the product is unknown.
    #[inline]
    pub fn lacks_units(&self) -> bool {
        !self.known_offer().state.has_free(self.units())
    }

    /// Panics if the product is unknown.
    #[inline]
    pub fn known_slot(&self) -> u32 {
        self.slot.expect("the request was refused if a product is unknown")
    }

    /// Panics if the product is unknown.
    #[inline]
    pub fn known_offer(&self) -> &TierOffer {
        self.offer.as_ref().expect("the request was refused if a product is unknown")
    }

    /// Whether its ordered portion is new or grows. A change may keep the units of a closed
    /// product.
    #[inline]
    pub(crate) fn orders_more(&self) -> bool {
        self.ordered > self.ordered_before
    }

    /// A change may move its units between the products of a sale without a ticket.
    #[inline]
    pub(crate) fn needs_ticket(&self) -> bool {
        self.orders_more() && self.ticket_units > 0
    }

    #[inline]
    pub(crate) fn scope(&self) -> LimitScope {
        LimitScope { sale: self.sale, round: self.round }
    }
}

impl LentTicket {
    /// Whose ticket a request of this user needs in a sale.
    #[inline]
    pub(crate) fn holder_in(lent: &[Self], sale: u64, user: u64) -> u64 {
        lent.iter().find(|ticket| ticket.sale == sale).map_or(user, |ticket| ticket.holder)
    }
}

impl CartDemand {
    /// Starts a basket with these products, quantities and verdicts.
    #[inline]
    pub fn begin(&mut self, items: impl Iterator<Item = (u64, u32, TicketVerdict)>) {
        self.products.clear();
        self.items.clear();
        self.portions.clear();
        self.components.clear();
        self.keys.clear();
        self.turns.clear();
        self.names_bindings = self.is_purchase || self.is_by_staff;
        for (product, quantity, ticket) in items {
            let nth = self.position_of(product);
            if nth == self.portions.len() {
                self.portions.push((nth, false));
                self.products[nth].ticket = ticket;
                self.products[nth].asks_deal = self.deals.contains(&product);
            }
            self.products[nth].ordered += u64::from(quantity);
            self.items.push(nth);
        }
        self.ordered_len = self.products.len();
    }

    /// Lets each ordered unit of the product at this position take `each` units of `source`.
    pub fn add_component(&mut self, nth: usize, source: u64, each: u32) {
        let as_component = self.products[nth].ordered * u64::from(each);
        if as_component == 0 {
            return;
        }
        let source = self.position_of(source);
        if self.products[source].as_component == 0 {
            self.portions.push((source, true));
        }
        self.products[source].as_component += as_component;
        self.components.push(DemandComponent { product: nth, source, each });
    }

    /// Lowers the units of each component to `left`. Returns whether it has lowered any.
    pub(crate) fn limit_components(&mut self, left: impl Fn(&ProductDemand) -> u64) -> bool {
        let mut has_lowered = false;
        for source in self.products.iter_mut().filter(|wanted| wanted.as_component > 0) {
            has_lowered |= left(source) < source.as_component;
            source.as_component = source.as_component.min(left(source));
        }
        self.portions
            .retain(|(nth, is_component)| !is_component || self.products[*nth].as_component > 0);
        has_lowered
    }

    /// Moves the ordered portions of these products before all others.
    pub(crate) fn put_first(&mut self, products: &[u64]) {
        self.portions.sort_by_key(|(nth, is_component)| {
            *is_component || !products.contains(&self.products[*nth].product)
        });
    }

    /// The products of the items, in the order of their first item.
    #[inline]
    pub fn ordered(&self) -> &[ProductDemand] {
        &self.products[..self.ordered_len]
    }

    /// The product of the item with this position in its basket.
    pub fn of_item(&self, item: usize) -> &ProductDemand {
        &self.products[self.items[item]]
    }

    /// The units of the items in a sale.
    #[inline]
    pub fn ordered_in(&self, sale: u64) -> u64 {
        self.all_in_sale(sale).map(|wanted| wanted.ordered).sum()
    }

    /// The units that count towards the limit of a sale. A product with a component in the
    /// sale counts only by its components.
    pub fn counted_in(&self, sale: u64) -> u64 {
        let has_component_in_sale =
            |nth| self.components_of(nth).any(|(source, _)| source.sale == sale);
        let in_sale = self.products.iter().enumerate().filter(|(_, wanted)| wanted.sale == sale);
        in_sale
            .filter(|(nth, _)| !has_component_in_sale(*nth))
            .map(|(_, wanted)| wanted.units())
            .sum()
    }

    /// The tier that the ticket gives to the product at this position. The products of a sale share
    /// it, also the components.
    #[inline]
    pub fn ticket_tier(&self, nth: usize) -> u8 {
        let own = &self.products[nth];
        if own.sale == NO_SALE {
            return own.ticket.tier();
        }
        let first = self.all_in_sale(own.sale).next().expect("the product is in its sale");
        first.ticket.tier()
    }

    /// Refuses if the units of one product add up to too many.
    #[inline]
    pub fn check_quantities(&self) -> Result<(), Refusal> {
        let mut units = self.products.iter().map(ProductDemand::units);
        units.find(|it| *it > QUANTITY_MAX.into()).map_or(Ok(()), |it| check_quantity(it, 1))
    }

    /// The refusal of each ordered product that fails.
    #[inline]
    pub fn refusals(&self) -> impl Iterator<Item = Refusal> {
        self.ordered().iter().filter_map(|wanted| wanted.refusal)
    }

    /// Whether no item fails.
    #[inline]
    pub fn is_met(&self) -> bool {
        self.refusals().next().is_none()
    }

    /// The position of the first item that fails, and the answer that a reserve would get.
    #[inline]
    pub fn first_failure(&self) -> Option<(usize, Refusal)> {
        let mut items = self.items.iter().enumerate();
        items.find_map(|(item, nth)| Some((item, self.products[*nth].refusal?)))
    }

    /// The answers to all items. Empty if none fails.
    pub fn refusal_answers(&self, at: LedgerPosition) -> Vec<Answer> {
        self.refused_items().map(|item| item.to_answer(at)).collect()
    }

    pub(crate) fn refused_items(&self) -> impl Iterator<Item = RefusedItem> {
        self.answers(|nth| {
            let wanted = &self.products[nth];
            let item = RefusedItem::from(wanted.refusal?);
            let free = free_units(wanted, self.components_of(nth));
            Some(RefusedItem { free, binds: self.binding_of(nth), ..item })
        })
    }

    /// What has too few units for the product at this position, if the request is a purchase.
    #[inline]
    fn binding_of(&self, nth: usize) -> Option<Binding> {
        let refusal = self.products[nth]
            .refusal
            .filter(|it| self.names_bindings && matches!(it, Refusal::Insufficient { .. }))?;
        let (part, _) = self.parts(nth).nth(refusal.component().unwrap_or(0))?;
        Some(part.known_offer().state.binds)
    }

    /// The ordered products that take the one at this position as a component.
    pub(crate) fn bundles_of(&self, nth: usize) -> impl Iterator<Item = &ProductDemand> {
        self.components
            .iter()
            .filter(move |it| it.source == nth)
            .map(|it| &self.products[it.product])
    }

    /// Like [`Self::refusal_answers`], with the reason for the product at each position.
    pub(crate) fn answers<T: Into<RefusedItem>>(
        &self,
        failure: impl Fn(usize) -> Option<T>,
    ) -> impl Iterator<Item = RefusedItem> {
        let first = self.items.iter().find_map(|nth| Some((*nth, failure(*nth)?.into())));
        let items = if first.is_some() { &self.items[..] } else { &[] };
        items.iter().map(move |nth| {
            let (failed, first) = first.expect("an item has failed");
            let own = if *nth == failed { Some(first) } else { failure(*nth).map(T::into) };
            own.map_or(first, |own| RefusedItem { is_cause: true, ..own })
        })
    }

    /// The products that the basket needs of one sale.
    #[inline]
    pub(crate) fn all_in_sale(&self, sale: u64) -> impl Iterator<Item = &ProductDemand> {
        self.products.iter().filter(move |wanted| wanted.sale == sale)
    }

    #[inline]
    pub(crate) fn turn_in(&self, sale: u64) -> Option<&TurnUse> {
        self.turns.iter().find(|turn| turn.sale == sale)
    }

    /// Makes the demand ready for requests that are no carts.
    pub(crate) fn forget_cart(&mut self) {
        self.lent_tickets.clear();
        self.cart = None;
        self.is_purchase = false;
        self.deals.clear();
    }

    /// The records that its portions and their keys count as.
    pub(crate) fn records(&self) -> usize {
        self.portions.len() * (1 + self.keys.len())
    }

    /// The product of each portion, its units, and whether it is a component.
    #[inline]
    pub(crate) fn portions(&self) -> impl ExactSizeIterator<Item = (&ProductDemand, u32, bool)> {
        self.portions.iter().map(|(nth, is_component)| {
            let wanted = &self.products[*nth];
            let units = if *is_component { wanted.as_component } else { wanted.ordered };
            (wanted, units as u32, *is_component)
        })
    }

    /// The components of the product at this position.
    #[inline]
    pub(crate) fn components_of(
        &self,
        nth: usize,
    ) -> impl Iterator<Item = WantedComponent<'_>> + Clone {
        let from = self.components.partition_point(|component| component.product < nth);
        let own =
            self.components[from..].iter().take_while(move |component| component.product == nth);
        own.map(|component| (&self.products[component.source], component.each.into()))
    }

    /// The product at this position, and then its components.
    pub(crate) fn parts(&self, nth: usize) -> impl Iterator<Item = WantedComponent<'_>> {
        std::iter::once((&self.products[nth], 1)).chain(self.components_of(nth))
    }

    /// Adds the product if it is new.
    #[inline]
    fn position_of(&mut self, product: u64) -> usize {
        if let Some(nth) = self.products.iter().position(|wanted| wanted.product == product) {
            return nth;
        }
        self.products.push(ProductDemand { product, ..ProductDemand::default() });
        self.products.len() - 1
    }
}

impl RequestSoFar {
    pub(crate) fn sum(&self, units: impl Fn(&UnitChange) -> Option<i64>) -> i64 {
        self.changes.iter().filter_map(units).sum()
    }

    pub(crate) fn of_quota(&self, round: u32, slot: u32) -> i64 {
        self.sum(|it| ((it.round, it.slot) == (round, slot)).then_some(it.of_quota))
    }

    /// The old portions are given back, and the earlier products are taken. The later ones have
    /// what they can always keep, so their growth is checked when their turn comes.
    pub(crate) fn before(demand: &CartDemand, nth: usize, old: &[OldPortion]) -> Self {
        let given_back = old.iter().map(|portion| {
            let units = -portion.units.cast_signed();
            UnitChange {
                slot: portion.product,
                round: portion.round,
                of_stock: if portion.frees_units || !portion.is_paid { units } else { 0 },
                of_quota: units,
                ordered: if portion.is_component { 0 } else { units },
            }
        });
        let others = demand.products.iter().enumerate().filter(|(other, _)| *other != nth);
        let taken = others.filter_map(|(other, wanted)| {
            let slot = wanted.slot?;
            let round = wanted.round;
            let had = units_where(old, |it| (it.product, it.round) == (slot, round));
            let most = if other < nth { u64::MAX } else { had };
            let units = wanted.units().min(most).cast_signed();
            let ordered = wanted.ordered.min(most).cast_signed();
            Some(UnitChange { slot, round, of_stock: units, of_quota: units, ordered })
        });
        let own = &demand.products[nth];
        Self {
            changes: given_back.chain(taken).collect(),
            replaced: own.replaced,
            ordered_before: own.ordered_before,
            as_component: own.as_component,
            is_only_component: own.ordered == 0,
            is_by_staff: demand.is_by_staff,
        }
    }

    pub(crate) fn ordered_in(&self, round: u32) -> i64 {
        self.sum(|it| (it.round == round).then_some(it.ordered))
    }
}

impl LimitScope {
    pub(crate) const NONE: Self = Self { sale: NO_SALE, round: NO_ROUND };

    /// Whether its units are only for a round to which the other scope does not belong.
    #[inline]
    pub(crate) fn excludes(self, other: Self) -> bool {
        self.round != NO_ROUND && self.round != other.round
    }

    /// A round that has closed stays so for the orders of other rounds.
    #[inline]
    pub(crate) fn reopens_for(self, old: &[OldPortion]) -> bool {
        self.round == NO_ROUND || old.iter().any(|portion| portion.round == self.round)
    }
}

/// The most units that an item with these components could have alone. `None` if nothing limits
/// them.
#[inline(always)]
pub(crate) fn free_units<'a>(
    item: &ProductDemand,
    components: impl Iterator<Item = WantedComponent<'a>>,
) -> Option<u64> {
    let free = |part: &ProductDemand| {
        part.offer.as_ref().filter(|offer| !offer.state.unlimited).map(|offer| offer.state.free)
    };
    components.filter_map(|(source, each)| Some(free(source)? / each)).chain(free(item)).min()
}

/// The ordered units in a sale that a ticket must cover.
pub(crate) fn ticket_units(demand: &CartDemand, old: &[OldPortion], sale: u64) -> u32 {
    if let Some(turn) = demand.turn_in(sale) {
        return turn.covered;
    }
    let covered = units_where(old, |portion| portion.sale == sale && !portion.is_component);
    demand.ordered_in(sale).saturating_sub(covered).try_into().unwrap_or(u32::MAX)
}

/// The further ordered units in a round. `leaves` says which old portions no longer count.
#[inline]
pub(crate) fn round_growth(
    demand: &CartDemand,
    round: u32,
    old: &[OldPortion],
    leaves: impl Fn(&OldPortion) -> bool,
) -> u64 {
    let own = demand.products.iter().filter(|wanted| wanted.round == round);
    let released = units_where(old, |it| it.round == round && !it.is_component && leaves(it));
    own.map(|wanted| wanted.ordered).sum::<u64>().saturating_sub(released)
}

#[inline]
pub(crate) fn units_where(old: &[OldPortion], counts: impl Fn(&OldPortion) -> bool) -> u64 {
    old.iter().filter(|portion| counts(portion)).map(|portion| portion.units).sum()
}
