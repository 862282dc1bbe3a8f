//! Whether a round has sold out. The free units of today cannot tell: after its last payment, units
//! come back, deliveries arrive, and other drops sell.

use sluice_client::ProductKey;

use super::figures::{DropFigures, ProductFigures, ShownDrop};
use crate::desk::StaffDesk;
use crate::error::ConsoleResult;
use crate::index::{ProductHistory, SalesHistory};

/// The part of the history that belongs to the figures.
#[derive(Clone, Copy)]
pub(super) struct ShownHistory<'a> {
    pub(super) all: &'a SalesHistory,
    pub(super) shown: &'a ShownDrop,
}

/// Gives the history the stock of each product for which it lacks one.
pub(super) async fn complete_history(
    desk: &StaffDesk<'_>,
    figures: &DropFigures,
) -> ConsoleResult<()> {
    let Some(index) = desk.index else { return Ok(()) };
    let lacking = figures.products.iter().filter(|it| index.history().needs_read(it.id));
    let keys: Vec<_> = lacking.map(|it| ProductKey::from(it.id)).collect();
    for product in desk.client.find_products(&keys).await?.iter().flatten() {
        index.history().add_read(product);
    }
    Ok(())
}

impl<'a> ShownHistory<'a> {
    /// The history of a product in each round.
    pub(super) fn of(self, product: &ProductFigures) -> Vec<&'a ProductHistory> {
        let own = self.all.of(product.id).filter(|(round, _)| self.shown.covers(*round));
        own.map(|(_, course)| course).collect()
    }

    /// `None` unless it has sold out in one round, and this node has seen all of that.
    pub(super) fn sold_out_after_ms(self, product: &ProductFigures) -> Option<u64> {
        let [course] = self.of(product)[..] else { return None };
        let units = product.units;
        let was_gone = product.quota == Some(course.final_sold)
            || self.all.has_emptied_stock(product.id, course);
        let is_gone = product.free == Some(0)
            || (was_gone && self.stays_sold_out(product.free, units.returned));
        let is_whole = course.paid == units.sold + units.returned && !course.lacks_carts;
        let time_ms = course.last_payment_ms.checked_sub(course.first_cart_ms);
        time_ms.filter(|_| is_gone && is_whole && units.held == 0)
    }

    pub(super) fn has_sold_out(self, figures: &DropFigures) -> bool {
        let summed = || figures.products.iter().filter(|it| it.is_summed);
        let sold: u64 = summed().flat_map(|it| self.of(it)).map(|it| it.final_sold).sum();
        let was_gone = self.shown.shared_quota() == Some(sold)
            || summed().all(|it| it.free == Some(0) || self.sold_out_after_ms(it).is_some());
        was_gone
            && figures.sum(|it| it.held) == 0
            && self.stays_sold_out(figures.free, figures.sum(|it| it.returned))
    }

    /// A round that still runs can have got further units.
    fn stays_sold_out(self, free: Option<u64>, returned: u64) -> bool {
        self.shown.is_over() || free.is_some_and(|free| free <= returned)
    }
}
