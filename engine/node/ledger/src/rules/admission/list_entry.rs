//! Whether a cart may enter a list, or change in it. It passes only the checks of bans and limits,
//! because its list decides about times and units. Nothing here changes the ledger.

use sluice_protocol::UserId;
use sluice_protocol::drops::NEVER;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::TicketFault;

use super::Market;
use super::ledger_view::LedgerView;
use super::rule::check_units;
use crate::state::lists::{CartList, ListState, WaitingCart};
use crate::views::demand::CartDemand;
use crate::vocabulary::command::TicketVerdict;
use crate::vocabulary::outcome::{Refusal, ensure};

impl Market<'_> {
    /// Returns the cart with its list and its lots, and leaves its keys in the demand. `earlier` is
    /// its slot if it waits already.
    pub(crate) fn check_entry(
        &self,
        cart: WaitingCart,
        keys: &[BuyerKey],
        earlier: Option<u32>,
        demand: &mut CartDemand,
    ) -> Result<WaitingCart, Refusal> {
        let list = self.list_for(&cart, earlier)?;
        let ListState { id, round, .. } = list.state;
        let is_change = earlier.is_some_and(|slot| self.lists.get(slot).list == id);
        ensure(self.answer_ms(round, cart.product).is_some(), Refusal::Closed { closes_ms: 0 })?;
        let opens_ms = self.entries_open_ms(&list.state);
        ensure(is_change || opens_ms <= self.log.now_ms(), Refusal::NotOpen { opens_ms })?;
        self.check_way_past_tickets(&list.state, &cart, demand)?;
        self.limit_check().check_secret(keys)?;
        self.describe_waiting(round, cart.product, cart.quantity.into(), demand)?;
        let kept = earlier.map_or(&[][..], |slot| self.lists.texts_of(slot).keys);
        self.assess_waiting(cart.user, keys, kept, demand)?;
        demand.keys.retain(|key| key.period_start_ms().is_none());
        let key_lots = self.check_lots(list, cart.user, earlier, demand)?;
        ensure(is_change || self.has_space(&list.state), Refusal::ListFull)?;
        self.check_lag(self.stock.get(cart.product).id)?;
        Ok(WaitingCart { list: id, key_lots, ..cart })
    }

    /// Whether the list would take the cart of a new user, for a product without times of its own.
    pub(crate) fn takes_entries(&self, list: &ListState) -> bool {
        let closes_ms = self.drops.round(list.round).map_or(0, |round| round.closes_ms);
        let last_ms =
            closes_ms.saturating_sub(self.time_for_offer_ms(self.terms_of(list).answer_ms));
        (self.entries_open_ms(list)..=last_ms).contains(&self.log.now_ms())
            && self.has_space(list)
            && !self.sells_by_ticket(list)
    }

    fn list_for(&self, cart: &WaitingCart, earlier: Option<u32>) -> Result<&CartList, Refusal> {
        ensure(!self.stock.get(cart.product).is_capacity(), Refusal::NoList)?;
        let round = self.shelf().deal_round(cart.product).and_then(|it| self.drops.round(it));
        let drop = round.and_then(|round| self.drops.get(round.sale));
        let drop = drop.filter(|drop| drop.terms.list().is_some()).ok_or(Refusal::NoList)?;
        // A change must not take a cart from the real list into that of a trial.
        let own = earlier.map(|slot| self.lists.list(self.lists.get(slot).list));
        if let Some(own) = own.filter(|list| list.state.sale == drop.sale) {
            return Ok(own);
        }
        let is_tester = drop.testers.is_empty() || drop.testers.contains(&UserId(cart.user));
        let round = if is_tester { drop.front_round() } else { drop.round };
        self.lists.of_round(round).ok_or(Refusal::Closed { closes_ms: 0 })
    }

    fn entries_open_ms(&self, list: &ListState) -> u64 {
        let drop = self.drops.get(list.sale).expect("a list ends with its drop");
        match self.drops.round(list.round).expect("a list ends with its round").opens_ms {
            NEVER => NEVER,
            opens_ms => opens_ms.saturating_sub(drop.terms.added.list.opens_lead_ms),
        }
    }

    fn has_space(&self, list: &ListState) -> bool {
        list.carts < self.terms_of(list).size
    }

    fn sells_by_ticket(&self, list: &ListState) -> bool {
        self.has_started(list) && self.sales.existing(list.sale).settings().requires_ticket
    }

    /// An offer needs no ticket, so the list must not be a way to units that tickets could buy.
    fn check_way_past_tickets(
        &self,
        list: &ListState,
        cart: &WaitingCart,
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        if !self.sells_by_ticket(list)
            || self.check_fit(list.round, (cart.product, cart.quantity), demand).is_err()
            || self.room_check().has_promised(list.sale, demand)
        {
            return Ok(());
        }
        ensure(!self.is_list_paused(list), Refusal::Paused)?;
        ensure(self.claiming_list(list.round).is_none(), Refusal::EntryExhausted)?;
        Err(Refusal::BadTicket { fault: TicketFault::Missing })
    }

    /// Returns a bit for each key of the demand that gets a lot.
    fn check_lots(
        &self,
        list: &CartList,
        user: u64,
        earlier: Option<u32>,
        demand: &CartDemand,
    ) -> Result<u8, Refusal> {
        let is_free =
            |holder| self.lists.find_lot(list, holder).is_none_or(|it| Some(it) == earlier);
        ensure(is_free(user), Refusal::AlreadyWaiting { key: None })?;
        let mut key_lots = 0;
        for (nth, key) in demand.keys.iter().enumerate() {
            let limits = self.limit_check().key_limits_for(&demand.products[0]);
            if limits.iter().any(|limit| limit.kind == key.kind) {
                ensure(is_free(key.number().0), Refusal::AlreadyWaiting { key: Some(key.kind) })?;
                key_lots |= 1 << nth;
            }
        }
        Ok(key_lots)
    }

    /// Starts the demand with what a round offers of the product in this slot, without a tier.
    pub(crate) fn describe_waiting(
        &self,
        round: u32,
        slot: u32,
        units: u32,
        demand: &mut CartDemand,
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
        demand: &mut CartDemand,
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
