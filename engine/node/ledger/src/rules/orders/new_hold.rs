//! The steps by which each order takes its units: `admit_order`, `check_new_portions`, and then
//! `store_order`, which is the first to change anything.
//!
//! If due holds may have caused a refusal, admission expires those of all products, because each
//! can count towards the limit of a sale. If too many are due for one entry, the answer is `Busy`.

use sluice_protocol::InvalidCause;
use sluice_protocol::text::TextFields;
use sluice_protocol::ticket::TicketFault;

use super::Checkout;
use crate::rules::admission::Market;
use crate::rules::holds::HoldTerms;
use crate::state::catalogue::{LedgerProduct, NO_SALE};
use crate::views::demand::{CartDemand, LentTicket, OldPortion, ProductDemand, ticket_units};
use crate::vocabulary::new_order::{NewOrder, WantedItem};
use crate::vocabulary::outcome::{Outcome, Refusal, ToAnswer, ensure};

impl Checkout<'_, '_> {
    /// A new hold has the strictest terms of its ordered products. Refuses if it names a hold time
    /// that one of them does not allow.
    pub(crate) fn new_hold_terms(
        &self,
        own_ms: Option<u32>,
        demand: &CartDemand,
    ) -> Result<HoldTerms, Refusal> {
        let ordered = demand.ordered().iter();
        let length_ms = match own_ms {
            Some(own_ms) => {
                let strictest =
                    ordered.min_by_key(|it| self.product_of(it).hold_age_ms_max(it.round));
                let strictest = strictest.expect("an order has an item");
                self.stock.check_hold_time(strictest.known_slot(), strictest.round, own_ms)?;
                own_ms
            }
            None => {
                let hold_times =
                    ordered.map(|wanted| self.product_of(wanted).hold_ms_in(wanted.round));
                hold_times.min().expect("an order has an item")
            }
        };
        Ok(HoldTerms {
            length_ms,
            deadline_ms: self.log.at_ms().saturating_add(length_ms.into()),
            allows_late_confirm: self.allows_late_confirm(demand),
            purchase: None,
        })
    }

    /// A change keeps the times of its hold, unless more time is left than a growing product ever
    /// allows. Otherwise a long hold of one product would keep any other as long. The hold then
    /// ends when a new one of that product would, unless a list or a notice has promised its time.
    pub(super) fn changed_hold_terms(
        &self,
        slot: u32,
        demand: &CartDemand,
    ) -> Result<HoldTerms, Refusal> {
        let head = self.orders.get(slot);
        let kept = HoldTerms {
            length_ms: self.book().length_ms(head),
            deadline_ms: head.time_ms,
            allows_late_confirm: self.allows_late_confirm(demand),
            purchase: None,
        };
        let left_ms = kept.deadline_ms.saturating_sub(self.log.at_ms());
        let left_ms = left_ms.clamp(1, kept.length_ms.into()) as u32;
        let state = self.orders.mark_state(slot);
        let keeps_promises = self.log.rules().keeps_promised_times;
        // A notice would give this time to the further goods too, such as to another size.
        let waits_for_payment = |round| {
            keeps_promises && state.is_announced && self.drops.payment_hold_ms(round) >= left_ms
        };
        let growing = demand.ordered().iter().filter(|wanted| wanted.growth() > 0);
        let mut too_short = growing.filter(|it| {
            self.product_of(it).hold_age_ms_max(it.round) < left_ms && !waits_for_payment(it.round)
        });
        let Some(first) = too_short.next() else { return Ok(kept) };
        if !self.log.rules().shortening_changes {
            self.stock.check_hold_time(first.known_slot(), first.round, left_ms)?;
        }
        let is_promised = state.is_offer || state.is_announced;
        ensure(!(is_promised && keeps_promises), Refusal::TimePromised)?;
        let hold_time = |wanted: &ProductDemand| self.product_of(wanted).hold_ms_in(wanted.round);
        let hold_ms = too_short.map(hold_time).fold(hold_time(first), u32::min);
        Ok(HoldTerms {
            length_ms: kept.length_ms - left_ms + hold_ms,
            deadline_ms: self.log.at_ms() + u64::from(hold_ms),
            ..kept
        })
    }

    fn allows_late_confirm(&self, demand: &CartDemand) -> bool {
        demand.ordered().iter().all(|wanted| self.limit_check().allows_late_confirm_of(wanted))
    }

    fn product_of(&self, wanted: &ProductDemand) -> &LedgerProduct {
        self.stock.get(wanted.known_slot())
    }

    /// Decides an order with these items. Their refusals are in `demand`. The error is the answer
    /// if it fails as a whole.
    #[inline]
    pub(crate) fn admit_order(
        &mut self,
        order: &NewOrder<'_>,
        items: &(impl Iterator<Item = WantedItem> + Clone),
        old: &[OldPortion],
        demand: &mut CartDemand,
    ) -> Result<(), Refusal> {
        self.admit(demand, |market, demand| {
            demand.begin(items.clone());
            market.assess_order(order, old, market.log.rules(), demand)
        })
    }

    /// Lets `assess` decide a demand. While due holds may have caused a refusal, it expires those
    /// of all products, and asks again.
    #[inline]
    pub(crate) fn admit(
        &mut self,
        demand: &mut CartDemand,
        assess: impl Fn(&Market<'_>, &mut CartDemand) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        loop {
            assess(&self.market(), demand)?;
            let may_pass = |refusal: Refusal| match refusal {
                // In format 2, no hold expires for promised units.
                Refusal::UnitsPromised => self.log.rules().one_admission,
                _ => refusal.depends_on_holds(),
            };
            if !demand.refusals().any(may_pass) || !self.book().has_due_holds() {
                return Ok(());
            }
            self.holds().expire_due_for_command()?;
        }
    }

    /// Answers each of the `count` items of a refused order.
    pub(crate) fn answer_refused_order(
        &mut self,
        refusal: OrderRefusal,
        count: usize,
        demand: &CartDemand,
    ) {
        match refusal {
            OrderRefusal::Whole(refusal) => self.answer_items(&refusal, count),
            OrderRefusal::Items(_) => {
                demand.refused_items().for_each(|item| self.answer_items(&item, 1));
            }
            OrderRefusal::HoldTime { hold_ms, .. } => {
                let items = demand.answers(|nth| {
                    let wanted = &demand.products[nth];
                    self.stock.check_hold_time(wanted.known_slot(), wanted.round, hold_ms).err()
                });
                items.collect::<Vec<_>>().iter().for_each(|item| self.answer_items(item, 1));
            }
        }
    }

    pub(crate) fn answer_items(&mut self, result: &impl ToAnswer, count: usize) {
        let answer = result.to_answer(self.log.at());
        (0..count).for_each(|_| self.entry.effects.on_answer(answer));
    }

    /// Holds an order that has passed all checks, and uses its tickets. Returns the slot of the new
    /// head, and the outcome.
    pub(crate) fn store_order(
        &mut self,
        order: &NewOrder<'_>,
        texts: TextFields<'_>,
        demand: &CartDemand,
        terms: &HoldTerms,
        old: &[OldPortion],
    ) -> (u32, Outcome) {
        let head = if old.is_empty() {
            self.holds().insert_portions(order, texts, demand, terms, None)
        } else {
            self.holds().replace_portions(order, texts, demand, terms, old)
        };
        if self.rooms.has_rooms() {
            self.use_tickets(order.user, old, demand);
        }
        let sequence = self.orders.get(head).sequence;
        let is_forgotten_early = self.book().may_be_forgotten_early(order.id);
        (head, Outcome::Reserved { sequence, deadline_ms: terms.deadline_ms, is_forgotten_early })
    }

    fn use_tickets(&mut self, user: u64, old: &[OldPortion], demand: &CartDemand) {
        for sale in demand.products.iter().map(|product| product.sale) {
            if sale == NO_SALE || ticket_units(demand, old, sale) == 0 {
                continue;
            }
            let holder = LentTicket::holder_in(&demand.lent_tickets, sale, user);
            if holder != user && self.rooms.ticket_tier(sale, holder).is_some() {
                self.journal().announce_ticket_move(sale, holder, holder);
            }
            if self.rooms.use_ticket(sale, holder) {
                self.reception().report_used_ticket(sale, holder);
                self.reception().report_used_ticket(sale, user);
            }
        }
    }

    /// Whether a user would get the tier with which another one has come through a room. That one
    /// could join again, and so buy without a limit.
    #[inline(never)]
    fn passes_tier_on(&self, user: u64, old: &[OldPortion], demand: &CartDemand) -> bool {
        let is_of_other = |sale| match old.iter().find(|portion| portion.sale == sale) {
            Some(portion) => self.orders.get(portion.slot).user != user,
            None => {
                demand.turn_in(sale).is_some_and(|turn| turn.covered == 0)
                    && demand.cart.is_some_and(|cart| cart.changes_user)
            }
        };
        let mut with_tier = demand.ordered().iter().filter(|wanted| wanted.tier != 0);
        // A catch-up repeats the moves that a lost cluster has allowed.
        self.log.rules().tiers_keep_users
            && !self.log.is_paused()
            && with_tier.any(|it| self.drops.room_terms(it.sale).is_some() && is_of_other(it.sale))
    }

    /// The last checks of an order whose units are available. Their refusals are not stored.
    #[inline]
    pub(crate) fn check_new_portions(
        &self,
        order: &NewOrder<'_>,
        old: &[OldPortion],
        demand: &CartDemand,
    ) -> Result<HoldTerms, OrderRefusal> {
        self.check_precedence(order.user, old, demand)?;
        self.check_time_and_space(order, old, demand)
    }

    /// Refuses if the units are meant for another buyer, or must wait for an order system.
    pub(crate) fn check_precedence(
        &self,
        user: u64,
        old: &[OldPortion],
        demand: &CartDemand,
    ) -> Result<(), Refusal> {
        if old.first().is_some_and(|it| self.orders.is_offer_to_other(it.slot, user)) {
            return Err(Refusal::invalid(InvalidCause::WaitingUser, 0));
        }
        if self.rooms.has_rooms() && self.passes_tier_on(user, old, demand) {
            return Err(Refusal::BadTicket { fault: TicketFault::WrongUser });
        }
        for wanted in demand.products.iter().filter(|wanted| wanted.growth() > 0) {
            self.market().check_lag(wanted.product)?;
        }
        if self.lists.has_waiting_carts() {
            self.market().spare_waiting_carts(demand)?;
        }
        if !self.rooms.has_rooms() {
            return Ok(());
        }
        for item in demand.ordered().iter().filter(|it| it.needs_ticket()) {
            let holder = LentTicket::holder_in(&demand.lent_tickets, item.sale, user);
            let ticket = (holder, item.ticket_units);
            let parts = demand.products.iter().map(|it| ((it.known_slot(), it.tier), it.growth()));
            self.room_check().spare_admitted_buyers(item.sale, ticket, parts)?;
        }
        Ok(())
    }

    /// Returns the terms of the hold, if its products allow them and the ledger can store it.
    pub(crate) fn check_time_and_space(
        &self,
        order: &NewOrder<'_>,
        old: &[OldPortion],
        demand: &CartDemand,
    ) -> Result<HoldTerms, OrderRefusal> {
        let terms = match old.first() {
            None => self.new_hold_terms(order.hold_ms, demand).map_err(|first| {
                let hold_ms = order.hold_ms.expect("products allow their own hold times");
                OrderRefusal::HoldTime { first, hold_ms }
            })?,
            Some(head) => self.changed_hold_terms(head.slot, demand)?,
        };
        self.book().check_portion_ids(order.id, order.version, demand.portions().len())?;
        if old.is_empty() {
            self.book().check_new_hold(order.id, order.has_single_use_ticket)?;
        }
        // Only the units of an unlimited product can exceed what a unit count can have.
        let has_keys = !demand.keys.is_empty();
        let growing = demand.products.iter().filter(|wanted| wanted.user_growth() > 0 || has_keys);
        for wanted in growing.filter(|wanted| self.is_unlimited(wanted)) {
            ensure(self.limit_check().can_count(order.user, demand, wanted), Refusal::Full)?;
        }
        ensure(self.book().has_capacity_for(demand.records()), Refusal::Full)?;
        Ok(terms)
    }

    #[inline]
    fn is_unlimited(&self, wanted: &ProductDemand) -> bool {
        self.stock.get(wanted.known_slot()).is_unlimited()
    }

    /// Reports the units that the portions have taken.
    pub(crate) fn report_taken(&mut self, demand: &CartDemand) {
        demand.portions().for_each(|(wanted, units, _)| self.report_taken_units(wanted, units));
    }

    #[inline]
    pub(crate) fn report_taken_units(&mut self, wanted: &ProductDemand, units: u32) {
        if !self.is_unlimited(wanted) {
            self.entry.effects.on_available_change(wanted.product.into(), -i64::from(units));
        }
    }
}

/// Why an order has taken no units.
#[derive(Clone, Copy)]
pub(crate) enum OrderRefusal {
    /// The refusal of all items.
    Whole(Refusal),
    /// The reason of the first failed item. The demand knows the others.
    Items(Refusal),
    /// The order names a hold time that some of its products do not allow.
    HoldTime { first: Refusal, hold_ms: u32 },
}

impl OrderRefusal {
    /// The refusal of a request that has only one.
    pub(crate) fn refusal(self) -> Refusal {
        let (Self::Whole(refusal) | Self::Items(refusal) | Self::HoldTime { first: refusal, .. }) =
            self;
        refusal
    }
}

impl From<Refusal> for OrderRefusal {
    fn from(refusal: Refusal) -> Self {
        Self::Whole(refusal)
    }
}
