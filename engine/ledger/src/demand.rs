//! What a basket needs of each product, and which of its items fail.
//!
//! The ledger and the net threads fill this table from the state that each of them sees, so both
//! refuse a basket with the same answers.

use sluice_protocol::limits::QUANTITY_MAX;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::{Answer, RefusedField, Status};

use crate::command::TicketVerdict;
use crate::fault::{self, Mutant};
use crate::view::ProductState;

/// What a basket needs of one product.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProductDemand {
    /// The number of the product.
    pub product: u64,
    /// The units of its own items.
    pub ordered: u64,
    /// The units that other items draw.
    pub drawn: u64,
    /// The units of the hold that a change replaces.
    pub replaced: u64,
    /// The id of its sale, or 0.
    pub sale: u64,
    /// The verdict on the ticket of its first item.
    pub ticket: TicketVerdict,
    /// Its state for this user, with the replaced units as free ones. `None` if it is unknown.
    pub offer: Option<ProductState>,
    /// Why the user may not order it.
    pub obstacle: Option<Answer>,
    /// The limit that its units would exceed.
    pub excess: Option<Answer>,
    pub(crate) slot: Option<u32>,
    pub(crate) tier: u8,
}

impl ProductDemand {
    /// The ordered and the drawn units.
    #[inline]
    pub fn units(&self) -> u64 {
        self.ordered + self.drawn
    }

    #[inline]
    pub(crate) fn known_slot(&self) -> u32 {
        self.slot.expect("the request was refused if a product is unknown")
    }

    #[inline]
    fn lacks_units(&self) -> bool {
        self.offer.as_ref().is_none_or(|offer| !offer.has_free(self.units()))
    }
}

/// The demand of one basket. Add all items, then the draws, and then fill in what each product
/// offers. A value can serve one basket after another without allocating.
#[derive(Debug, Default)]
pub struct BasketDemand {
    /// The ordered products come first. The other fields contain positions in this list.
    pub products: Vec<ProductDemand>,
    /// The product of each item.
    items: Vec<usize>,
    /// The product of each line, and whether the line is drawn.
    lines: Vec<(usize, bool)>,
    /// A product, one on which it draws, and the units for each of its own. Sorted by product.
    draws: Vec<(usize, usize, u32)>,
}

impl BasketDemand {
    /// Starts a basket with these products, quantities and verdicts.
    #[inline]
    pub fn begin(&mut self, items: impl Iterator<Item = (u64, u32, TicketVerdict)>) {
        self.products.clear();
        self.items.clear();
        self.lines.clear();
        self.draws.clear();
        for (product, quantity, ticket) in items {
            let nth = self.position_of(product);
            if nth == self.lines.len() {
                self.lines.push((nth, false));
                self.products[nth].ticket = ticket;
            }
            self.products[nth].ordered += u64::from(quantity);
            self.items.push(nth);
        }
    }

    /// Lets each ordered unit of the product at this position draw `units` of `source`.
    pub fn draw(&mut self, nth: usize, source: u64, units: u32) {
        let drawn = self.products[nth].ordered * u64::from(units);
        if drawn == 0 || fault::is_on(Mutant::DrawIgnored) {
            return;
        }
        let source = self.position_of(source);
        if self.products[source].drawn == 0 {
            self.lines.push((source, true));
        }
        self.products[source].drawn += drawn;
        self.draws.push((nth, source, units));
    }

    /// The product of the item with this position in its basket.
    pub fn of_item(&self, item: usize) -> &ProductDemand {
        &self.products[self.items[item]]
    }

    /// The products that count towards the limit of a sale: all that draw on no other one in it.
    pub fn in_sale(&self, sale: u64) -> impl Iterator<Item = &ProductDemand> + Clone {
        let draws_in_sale = move |nth: usize| {
            let from = self.draws.partition_point(|draw| draw.0 < nth);
            let mut own = self.draws[from..].iter().take_while(|draw| draw.0 == nth);
            own.any(|draw| self.products[draw.1].sale == sale)
        };
        let products = self.products.iter().enumerate();
        products.filter(move |(nth, it)| it.sale == sale && !draws_in_sale(*nth)).map(|(_, it)| it)
    }

    /// The products that the basket needs of one sale.
    pub(crate) fn all_in_sale(&self, sale: u64) -> impl Iterator<Item = &ProductDemand> + Clone {
        self.products.iter().filter(move |demand| demand.sale == sale)
    }

    /// The verdict on the ticket for the items in a sale.
    #[inline]
    pub fn ticket_in(&self, sale: u64) -> TicketVerdict {
        let first = self.all_in_sale(sale).next().filter(|_| sale != 0);
        first.map_or(TicketVerdict::Absent, |demand| demand.ticket)
    }

    /// The answer if the units of one product add up to too many.
    #[inline]
    pub fn invalid_answer(&self, at: LedgerPosition) -> Option<Answer> {
        let high = QUANTITY_MAX.into();
        let units = self.products.iter().map(ProductDemand::units).find(|units| *units > high)?;
        Some(Answer::invalid(at, RefusedField::Quantity, units, 1, high))
    }

    /// Whether no item fails.
    #[inline]
    pub fn is_met(&self) -> bool {
        let is_met = |it: &ProductDemand| it.obstacle.is_none() && it.excess.is_none();
        self.products.iter().all(|demand| is_met(demand) && !demand.lacks_units())
    }

    /// The position of each item that fails, and the answer that a single reserve would get.
    pub fn failures(&self, at: LedgerPosition) -> impl Iterator<Item = (usize, Answer)> {
        let items = self.items.iter().enumerate();
        items.filter_map(move |(item, nth)| Some((item, self.failure(*nth, at)?)))
    }

    /// The answers to all items. Empty if none fails.
    pub fn refusals(&self, at: LedgerPosition) -> Vec<Answer> {
        self.answers(|nth| Some(self.failure(nth, at)?.with_free_units(self.free_units(nth))))
    }

    /// Like [`Self::refusals`], with the reason for the product at each position.
    pub(crate) fn answers(&self, failure: impl Fn(usize) -> Option<Answer>) -> Vec<Answer> {
        let Some(first) = self.items.iter().find_map(|nth| failure(*nth)) else { return vec![] };
        self.items.iter().map(|nth| failure(*nth).map_or(first, Answer::for_failed_line)).collect()
    }

    /// The product of each line, its units, and whether it is drawn.
    #[inline]
    pub(crate) fn lines(&self) -> impl ExactSizeIterator<Item = (&ProductDemand, u32, bool)> {
        self.lines.iter().map(|(nth, is_drawn)| {
            let demand = &self.products[*nth];
            (demand, if *is_drawn { demand.drawn } else { demand.ordered } as u32, *is_drawn)
        })
    }

    /// The product at this position and then those on which it draws, with the units for each unit.
    pub(crate) fn parts(&self, nth: usize) -> impl Iterator<Item = (&ProductDemand, u64)> {
        let draws = self.draws.iter().filter(move |draw| draw.0 == nth);
        let sources = draws.map(|(_, source, units)| (&self.products[*source], u64::from(*units)));
        [(&self.products[nth], 1)].into_iter().chain(sources)
    }

    fn failure(&self, nth: usize, at: LedgerPosition) -> Option<Answer> {
        if self.parts(nth).any(|(part, _)| part.offer.is_none()) {
            return Some(Answer::status_only(at, Status::UnknownProduct));
        }
        if let Some(obstacle) = self.products[nth].obstacle {
            return Some(obstacle);
        }
        let parts = || self.parts(nth).map(|(part, _)| part).enumerate();
        if let Some((draw, excess)) = parts().find_map(|(draw, part)| Some((draw, part.excess?))) {
            return Some(excess.with_refusing_draw(draw));
        }
        let (draw, part) = parts().find(|(_, part)| part.lacks_units())?;
        let offer = part.offer?;
        let sealed = offer.sealed && offer.free == 0;
        let shortage = ProductState { free: self.free_units(nth)?, sealed, ..offer };
        Some(shortage.shortage_answer(at).with_refusing_draw(draw))
    }

    fn free_units(&self, nth: usize) -> Option<u64> {
        let free = |(part, units): (&ProductDemand, u64)| {
            part.offer.filter(|offer| !offer.unlimited).map(|offer| offer.free / units)
        };
        self.parts(nth).filter_map(free).min()
    }

    #[inline]
    fn position_of(&mut self, product: u64) -> usize {
        self.products.iter().position(|demand| demand.product == product).unwrap_or_else(|| {
            self.products.push(ProductDemand { product, ..ProductDemand::default() });
            self.products.len() - 1
        })
    }
}
