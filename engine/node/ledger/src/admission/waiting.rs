//! Fills the demand of a waiting cart. It passes only the checks of bans and limits, because its
//! list decides about times and units. Nothing here changes the ledger.

use sluice_protocol::text::BuyerKey;

use super::ledger_view::LedgerView;
use super::rule::check_units;
use crate::Market;
use crate::command::TicketVerdict;
use crate::demand::BasketDemand;
use crate::outcome::Refusal;

impl Market<'_> {
    /// Starts the demand with what a round offers of the product in this slot, without a tier.
    pub(crate) fn describe_waiting(
        &self,
        round: u32,
        slot: u32,
        units: u32,
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        demand.forget_cart();
        demand.begin(std::iter::once((self.stock.get(slot).id, units, TicketVerdict::Absent)));
        demand.products[0].asks_deal = true;
        self.limit_check().find_products(demand, true);
        self.shelf().choose_rounds(demand, &[]);
        demand.check_quantities()?;
        // During a trial, the products have its round, but most carts wait for the real one.
        let present = demand.products[0].round;
        demand.products.iter_mut().filter(|it| it.round == present).for_each(|it| it.round = round);
        (0..demand.products.len()).for_each(|nth| self.add_offer(demand, nth, 0, &[]));
        Ok(())
    }

    /// Decides whether this buyer may have such a demand once its units are free. The demand gets
    /// the `given` keys, and the `kept` ones of other kinds.
    pub(crate) fn assess_waiting(
        &self,
        user: u64,
        given: &[BuyerKey],
        kept: &[BuyerKey],
        demand: &mut BasketDemand,
    ) -> Result<(), Refusal> {
        let limits = self.limit_check();
        limits.collect_keys(demand, user, given, kept)?;
        limits.ban_refusal(user).or_else(|| limits.key_ban(&demand.keys)).map_or(Ok(()), Err)?;
        let item = &demand.products[0];
        let mut key_refusals = limits.key_refusals(demand, user, &[]);
        key_refusals.extend(limits.unpaid_refusal(item, user).map(|it| (item.scope(), it)));
        let view = LedgerView { key_refusals: &key_refusals, ..LedgerView::of_user(self, user) };
        match check_units(&view, item, demand.components_of(0)) {
            Err(Refusal::Insufficient { .. }) => Ok(()),
            result => result,
        }
    }
}
