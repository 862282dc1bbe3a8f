//! Why a list makes no offer, and when other buyers must wait for it. Nothing here changes the
//! ledger. All of it is computed when needed, so no rule that frees units has to tell the lists.

use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::drops::{ListObstacle, ListTerms};

use super::Market;
use crate::state::lists::{CartList, ListState, QueueKey};
use crate::state::records::{FoundCart, OutcomeRecord};
use crate::views::demand::{CartDemand, ProductDemand};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Refusal, ensure};

impl Market<'_> {
    /// Defers a request for further units of a round whose list has an offer to make.
    #[inline(never)]
    pub(crate) fn spare_waiting_carts(&self, demand: &CartDemand) -> Result<(), Refusal> {
        mutant!(NewcomerPassesList => return Ok(()));
        let mut growing = demand.products.iter().filter(|it| it.growth() > 0);
        ensure(!growing.any(|it| self.claiming_list(it.round).is_some()), Refusal::EntryExhausted)
    }

    /// The same for a late payment. It cannot wait for the end of a pause.
    pub(crate) fn spare_carts_from_late(&self, holds: &[OutcomeRecord]) -> Result<(), Refusal> {
        let mut rounds = holds.iter().map(|hold| self.stock.get(hold.product).selling_round());
        match rounds.find_map(|round| self.claiming_list(round)) {
            Some(list) if self.is_list_paused(&list.state) => {
                Err(Refusal::HoldExpired { sequence: holds[0].sequence })
            }
            Some(_) => Err(Refusal::EntryExhausted),
            None => Ok(()),
        }
    }

    /// The time to answer an offer of this product. `None` if it is too late for one.
    pub(crate) fn answer_ms(&self, round: u32, product: u32) -> Option<u32> {
        let offer = self.shelf().offer_of_round(round, product);
        let drop = self.drops.get(offer.sale)?;
        let answer_ms = drop.terms.added.list.answer_ms;
        let from_ms = offer.schedule.opening().time_ms().unwrap_or(0).max(self.log.now_ms());
        let left_ms = offer.schedule.closing_ms().map_or(u64::MAX, |it| it.saturating_sub(from_ms));
        let is_trial = round == drop.trial;
        let needed_ms = if is_trial { 1 } else { self.time_for_offer_ms(answer_ms) };
        let is_in_time = left_ms >= needed_ms && !self.stock.get(product).is_retired();
        is_in_time.then(|| if is_trial { left_ms.min(answer_ms.into()) as u32 } else { answer_ms })
    }

    /// How long a product must still be open for an offer. Older formats end no offer after that.
    pub(super) fn time_for_offer_ms(&self, answer_ms: u32) -> u64 {
        if self.log.reached_rules().one_queue { 1 } else { answer_ms.into() }
    }

    /// The list of a round, if it is not ordered yet, or one of its carts is next.
    pub(super) fn claiming_list(&self, round: u32) -> Option<&CartList> {
        let list = self.lists.started(round, self.drops, self.log.now_ms())?;
        let mut demand = CartDemand::default();
        let fits = |key| self.check_next(list, key, &mut demand).is_ok();
        (!list.is_ordered() || self.likely_queues(list).any(fits)).then_some(list)
    }

    /// The queues that the own units of their product do not rule out.
    pub(crate) fn likely_queues(&self, list: &CartList) -> impl Iterator<Item = QueueKey> {
        list.queues
            .keys()
            .filter(|(slot, units)| self.stock.get(*slot).selling_free() >= (*units).into())
    }

    /// Whether the first cart of a queue can have its units now, whoever its user is.
    pub(crate) fn check_next(
        &self,
        list: &CartList,
        key: QueueKey,
        demand: &mut CartDemand,
    ) -> Result<(), ListObstacle> {
        let ListState { sale, round, .. } = list.state;
        self.check_fit(round, key, demand)?;
        let is_room_first = if self.log.reached_rules().one_queue {
            let (position, _) = list.queues.first_of(key).expect("no queue is empty");
            self.room_check().is_before_cart(&list.state, position, demand)
        } else {
            self.room_check().has_promised(sale, demand)
        };
        ensure(!is_room_first, ListObstacle::Promised)
    }

    /// Whether the units for the carts of a queue are free and on sale. The demand gets them.
    pub(super) fn check_fit(
        &self,
        round: u32,
        (slot, units): QueueKey,
        demand: &mut CartDemand,
    ) -> Result<(), ListObstacle> {
        self.answer_ms(round, slot).ok_or(ListObstacle::TooLate)?;
        let offer = self.stock.get(slot).offer().filter(|offer| offer.round == round);
        let has_opened = offer.is_some_and(|offer| offer.schedule.has_opened(self.log.now_ms()));
        ensure(has_opened, ListObstacle::NotOpen)?;
        self.describe_waiting(round, slot, units.into(), demand).or(Err(ListObstacle::NoUnits))?;
        let own = demand.products[0].scope();
        let is_short = |part: &ProductDemand| part.lacks_units() || part.scope().excludes(own);
        ensure(!demand.products.iter().any(is_short), ListObstacle::NoUnits)
    }

    /// The ordering key of a list whose draw can take place.
    pub(crate) fn check_draw(&self, list: &ListState) -> Result<[u8; 32], ListObstacle> {
        ensure(list.listed_ms.is_some() && self.has_started(list), ListObstacle::NotOpen)?;
        let is_required = self.terms_of(list).beacon.is_some_and(|beacon| beacon.is_required);
        let needs_value = is_required && list.has_beacon() && list.raffle.len > 0;
        ensure(!needs_value || list.beacon_value.is_some(), ListObstacle::AwaitsBeacon)?;
        let secret = self.drops.get(list.sale).and_then(|drop| drop.secret.as_ref());
        list.ordering_key(secret).ok_or(ListObstacle::LacksSecret)
    }

    /// Whether a list that has not ended may make offers.
    pub(crate) fn check_serving(&self, list: &CartList) -> Result<(), ListObstacle> {
        ensure(self.has_started(&list.state), ListObstacle::NotOpen)?;
        ensure(!self.are_lists_halted(), ListObstacle::HeldUp)?;
        if list.state.drawn_key.is_none() {
            self.check_draw(&list.state)?;
        }
        ensure(list.is_ordered(), ListObstacle::Drawing)?;
        ensure(!self.is_list_paused(&list.state), ListObstacle::Paused)
    }

    pub(crate) fn are_lists_halted(&self) -> bool {
        self.log.is_paused() || self.rooms.is_disk_full()
    }

    pub(super) fn is_list_paused(&self, list: &ListState) -> bool {
        self.sales.existing(list.sale).pause.is_some()
    }

    pub(super) fn has_started(&self, list: &ListState) -> bool {
        self.drops.round(list.round).is_some_and(|round| round.opens_ms <= self.log.now_ms())
    }

    pub(super) fn terms_of(&self, list: &ListState) -> &ListTerms {
        &self.drops.get(list.sale).expect("a list ends with its drop").terms.added.list
    }

    /// Whether the cart with this slot in the lists can still get an offer. A request with an id
    /// or a catch-up can have given it an order since it has entered.
    pub(crate) fn still_waits(&self, slot: u32, cart: &FoundCart<'_>) -> bool {
        let own = self.lists.get(slot);
        let has_order = cart.last.as_ref().is_some_and(|order| {
            matches!(order.state, Held | Confirmed)
                || self.orders.get(order.head).sequence > own.sequence
        });
        !has_order && !self.lists.has_list_ended(own)
    }
}
