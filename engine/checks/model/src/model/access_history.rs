//! Sales, tiers and bans at each log index. This module checks reads and ticket verdicts against
//! them, and compares them with a ledger.

use std::ops::RangeInclusive;
use std::sync::Arc;

use sluice_ledger::Ledger;
use sluice_ledger::command::TicketVerdict;
use sluice_protocol::ban::BanReply;
use sluice_protocol::limits::{ITEMS_MAX, SALES_PAGE_MAX};
use sluice_protocol::response::{LedgerPosition, ProductReply, ProductView};
use sluice_protocol::sale::{SaleName, SaleReply};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::tier::TierReply;
use sluice_protocol::{Answer, ProductId, RefusedField, Status, UserId};

use super::access::{ModelAccess, ProductOffer};
use super::shop_state::ShopState;
use super::ticket::is_verdict_true;
use super::timeline::{PastState, Timeline};
use crate::access_operation::AccessQuery;
use crate::cart_request::RecordedHold;
use crate::history::RecordedReply;

impl Timeline {
    /// What a product offers to the users of a tier at this index.
    pub fn offer(&self, product: u64, tier: u8, index: u64) -> Option<ProductOffer> {
        let (view, sale) = (self.product(product, index)?, self.access(index).sale_of(product));
        let time_ms = self.at(index).time_ms;
        let offer = ProductOffer::new(*view, sale, self.tiers(product, index), tier, time_ms);
        Some(offer.unless_capacity(self.product_details(product, index)?))
    }

    /// What a new order meets: the same, or the offer of a drop.
    pub fn selling_offer(&self, product: u64, tier: u8, index: u64) -> Option<ProductOffer> {
        let shop: &dyn ShopState = &PastState(self, self.at(index));
        shop.selling_offer(product, tier)
    }

    /// The revision of a drop at the last index. `None` if there is no such drop.
    pub fn drop_revision(&self, name: SaleName) -> Option<u64> {
        self.access(self.last_index()).drops.all.get(&name).map(|drop| drop.revision)
    }

    /// The versions of the sales and bans at these indexes, the newest first.
    pub fn access_versions(
        &self,
        indexes: RangeInclusive<u64>,
    ) -> impl Iterator<Item = &ModelAccess> {
        let last = *indexes.end();
        let is_version = move |index: &u64| *index == last || self.changes_access(index + 1);
        indexes.rev().filter(is_version).map(|index| &**self.access(index))
    }

    /// Whether the entry at this index may have changed a sale or a ban.
    pub fn changes_access(&self, index: u64) -> bool {
        !Arc::ptr_eq(self.access(index - 1), self.access(index))
    }

    /// Whether a verdict is true for the item at this position of a request, with the sales at one
    /// of these indexes, and at one of these ledger times.
    pub fn is_verdict_possible(
        &self,
        verdict: TicketVerdict,
        (hold, position): (&RecordedHold, usize),
        indexes: RangeInclusive<u64>,
        times_ms: &RangeInclusive<u64>,
    ) -> bool {
        let Some(ticket) = hold.ticket else {
            return verdict == TicketVerdict::Absent;
        };
        // A cart acts under the id of its ticket, until something has used this id.
        let ticket_id = ticket.claims().reservation;
        if let Some(id) = ticket_id
            && verdict == TicketVerdict::Invalid(TicketFault::WrongReservation as u8)
        {
            let mut states = indexes.map(|index| PastState(self, self.at(index)));
            return states.any(|state| !<dyn ShopState>::is_unused_ticket(&state, id.0));
        }
        let is_shopping = |index| {
            let shop = PastState(self, self.at(index));
            let room = shop.room_turns(ticket.claims().sale);
            room.is_some_and(|room| room.is_shopping(&shop, ticket.claims().user.0))
        };
        if verdict == TicketVerdict::Invalid(TicketFault::WrongReservation as u8)
            && indexes.clone().any(is_shopping)
        {
            return true;
        }
        let order = ticket_id.unwrap_or(hold.id).0;
        let product = hold.items.iter().nth(position).expect("the hold has this item").product.0;
        // An unknown product gets no verdict.
        let is_unknown = self.product(product, *indexes.start()).is_none();
        self.access_versions(indexes).any(|access| {
            let sale = access.sale_for(product, hold.asks_deal(position));
            let applies = sale.is_some_and(|it| it.name == ticket.claims().sale);
            let is_true =
                |verdict| is_verdict_true(verdict, (&ticket, hold.user), order, sale, times_ms);
            // An invalid ticket is ignored unless its sale requires one.
            let is_ignored = || {
                sale.is_some_and(|sale| !sale.settings.requires_ticket)
                    && TicketFault::ALL.iter().any(|it| is_true(TicketVerdict::Invalid(*it as u8)))
            };
            match verdict {
                TicketVerdict::Absent => !applies || is_unknown || is_ignored(),
                _ => applies && is_true(verdict),
            }
        })
    }

    /// The correct reply to a read of sales, tiers or bans at this index.
    pub fn access_reply(&self, query: &AccessQuery, index: u64) -> RecordedReply {
        let (at, access) = (self.at(index), self.access(index));
        let done = Answer::done(at, 0);
        let page = match query {
            AccessQuery::Sales(item) => page_len(at, item.limit(), SALES_PAGE_MAX).map(|len| {
                let sales = access.sales_from(item.name).take(len);
                let found = |name| Answer::sale_found(at, access.sales[&name].per_user_limit);
                let rows = sales.map(|view| SaleReply::new(found(view.name), Some(&view)));
                RecordedReply::Sales(rows.collect())
            }),
            AccessQuery::SaleProducts(item) => {
                let products = self.sale_products(item.name, item.first_product().0, index);
                products.ok_or(Answer::status_only(at, Status::UnknownSale)).and_then(|products| {
                    let page = products.take(page_len(at, item.limit(), ITEMS_MAX)?);
                    let page = page.map(|view| self.found_product_reply(view, at));
                    Ok(RecordedReply::Products(page.collect()))
                })
            }
            AccessQuery::Draws(item) | AccessQuery::Tiers(item)
                if self.product(item.product().0, index).is_none() =>
            {
                Err(Answer::status_only(at, Status::UnknownProduct))
            }
            AccessQuery::Tiers(item) => {
                let tiers = self.tiers(item.product().0, index).iter();
                let tiers = tiers.map(|view| TierReply::new(done, Some((item.product(), *view))));
                Ok(RecordedReply::Tiers(tiers.collect()))
            }
            AccessQuery::Draws(item) => {
                let product = self.product_details(item.product().0, index).into_iter();
                let rows = product.flat_map(|it| it.draws()).filter_map(|(source, units)| {
                    let row = self.found_product_reply(*self.product(source, index)?, at);
                    Some(ProductReply { answer: row.answer.with_draws(units as u32), ..row })
                });
                Ok(RecordedReply::Products(rows.collect()))
            }
            AccessQuery::Bans(item) => page_len(at, item.limit(), ITEMS_MAX).map(|len| {
                let bans = access.bans_from(item.first_user().0, at.time_ms).take(len);
                RecordedReply::Bans(bans.map(|view| BanReply::new(done, Some(view))).collect())
            }),
        };
        page.unwrap_or_else(|refusal| match query {
            AccessQuery::Sales(_) => RecordedReply::Sales(vec![SaleReply::new(refusal, None)]),
            AccessQuery::SaleProducts(_) | AccessQuery::Draws(_) => {
                RecordedReply::Products(vec![(refusal, None).into()])
            }
            AccessQuery::Tiers(_) => RecordedReply::Tiers(vec![TierReply::new(refusal, None)]),
            AccessQuery::Bans(_) => RecordedReply::Bans(vec![BanReply::new(refusal, None)]),
        })
    }

    /// The products of a sale from this id on. `None` if there is no such sale at this index.
    fn sale_products(
        &self,
        name: SaleName,
        from: u64,
        index: u64,
    ) -> Option<impl Iterator<Item = ProductView>> {
        let ids = self.access(index).sales.get(&name)?.products.range(from..);
        Some(ids.filter_map(move |id| self.product(*id, index).copied()))
    }

    /// Compares the sales and the bans of a ledger with the model.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn compare_access(&self, ledger: &Ledger) -> Result<(), String> {
        let LedgerPosition { index, time_ms } = ledger.position();
        let (access, all) = (self.access(index), SaleName::NONE);
        compare_lists(index, ledger.sales_from(all), access.sales_from(all))?;
        for (name, sale) in &access.sales {
            self.check_equal(&ledger.limit_of_sale(*name), &sale.per_user_limit)?;
            self.check_equal(&ledger.key_limits_of(*name), &Some(&sale.key_limits[..]))?;
            let actual = ledger.sale_products_from(*name, ProductId(0)).into_iter().flatten();
            compare_lists(
                index,
                actual,
                self.sale_products(*name, 0, index).into_iter().flatten(),
            )?;
        }
        compare_lists(
            index,
            ledger.bans_from(UserId(0)).map(|ban| (ban, ledger.banned_name(ban.user))),
            access.bans_from(0, time_ms).map(|ban| (ban, self.banned_name(ban.user.0, index))),
        )
    }

    /// Compares the tiers of one product in a ledger with the model.
    pub(super) fn compare_tiers(&self, product: u64, ledger: &Ledger) -> Result<(), String> {
        let actual = ledger.tiers(ProductId(product)).into_iter().flat_map(|tiers| tiers.views());
        compare_lists(ledger.index(), actual, self.tiers(product, ledger.index()).iter())
            .map_err(|difference| format!("product {product}: {difference}"))
    }
}

/// The number of items in a page, or the refusal if the limit is out of range.
fn page_len(at: LedgerPosition, limit: u32, limit_max: usize) -> Result<usize, Answer> {
    if limit == 0 || limit as usize > limit_max {
        return Err(Answer::invalid(at, RefusedField::Limit, limit.into(), 1, limit_max as u64));
    }
    Ok(limit as usize)
}

fn compare_lists<T: PartialEq + std::fmt::Debug>(
    index: u64,
    mut actual: impl Iterator<Item = T>,
    mut expected: impl Iterator<Item = T>,
) -> Result<(), String> {
    loop {
        match (actual.next(), expected.next()) {
            (None, None) => return Ok(()),
            (actual, expected) if actual == expected => {}
            (actual, expected) => {
                return Err(format!(
                    "at index {index} the ledger has {actual:?}, expected {expected:?}"
                ));
            }
        }
    }
}
