//! Lists the reservations of a user, a key or a product, in the order of their slots. It also lists
//! the returns of a user.
//!
//! All replicas have the same slots, so any node can continue with the cursor of another. A
//! reservation keeps its slot, so it is listed once if it matches from the first page to the last.
//! One page reads a limited number of rows, so that no lookup delays the log.

use sluice_protocol::limits::{REPLY_BODY_MAX, RESERVATIONS_PAGE_MAX};
use sluice_protocol::response::ReservationReply;
use sluice_protocol::stock::ListReservationsItem;
use sluice_protocol::text::TextList;
use sluice_protocol::{Answer, InvalidCause, RefusedField, ReservationState, UserKey};

use crate::borders::Ledger;
use crate::state::records::{BLOCK_ROWS, FilterProbe, IdUse};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Refusal, ToAnswer, check_range};

/// The most blocks that one page reads. They have 4 MiB.
const BLOCKS_PER_PAGE_MAX: u32 = 64;

/// The states in which a reservation has taken units.
const LISTED_STATES: [ReservationState; 4] = {
    use ReservationState::{Cancelled, Confirmed, Expired, Held};
    [Held, Confirmed, Cancelled, Expired]
};

/// The checked fields of a request. `None` selects all.
struct ReservationFilter<'a> {
    user: Option<u64>,
    user_text: &'a [u8],
    product_slot: Option<u32>,
    state: Option<ReservationState>,
}

impl ReservationFilter<'_> {
    /// The keys of which a block must have one, each with whether it stands for holds.
    fn probes(&self) -> Vec<(FilterProbe, bool)> {
        if let (Some(user), Some(ReservationState::Applied)) = (self.user, self.state) {
            return vec![(FilterProbe::user(user), false)];
        }
        // A hold that is due counts as expired.
        let is_selected = |state: &ReservationState| match self.state {
            Some(ReservationState::Expired) if *state == ReservationState::Held => true,
            selected => selected.is_none_or(|selected| selected == *state),
        };
        let probe = |state| match (self.user, self.product_slot) {
            (None, Some(slot)) => FilterProbe::product(slot, state),
            (user, _) => FilterProbe::user(user.unwrap_or(0)),
        };
        let states = LISTED_STATES.into_iter().filter(is_selected);
        let mut probes: Vec<_> =
            states.map(|state| (probe(state), state == ReservationState::Held)).collect();
        probes.dedup();
        probes
    }
}

impl Ledger {
    /// The number of rows among which a lookup searches.
    pub fn lookup_rows(&self) -> u64 {
        self.orders.rows().len().into()
    }

    /// The rows of the reply to a lookup, and their texts. The first row has only an answer.
    ///
    /// # Errors
    /// The answer if the request is invalid, or its product does not exist.
    pub fn reservation_page(
        &self,
        item: &ListReservationsItem,
        user_text: &[u8],
    ) -> Result<(Vec<ReservationReply>, TextList), Answer> {
        let mut filter =
            self.check_lookup(item, user_text).map_err(|it| it.to_answer(self.log.position()))?;
        let spelling = self.limit_check().spelling_of(user_text, item.user().unwrap_or_default());
        if spelling.is_number {
            filter.user = UserKey::padded_number(user_text).map(|user| user.0);
            filter.user_text = &[];
        }
        let probes = filter.probes();
        let end = self.orders.rows().len();
        let may_match = |block| {
            let Some(index) = self.orders.index() else { return true };
            probes.iter().any(|(probe, is_hold)| index.may_contain(block, *probe, *is_hold))
        };
        let from_ms = match (self.orders.forgotten(), filter.state) {
            (Some(it), Some(ReservationState::Confirmed)) => it.orders_ms.max(it.unlisted_ms),
            _ => self.book().remembers_all_from_ms(),
        };
        let head = |cursor| {
            let mut answer = Answer::reservation_page(self.log.position(), cursor, from_ms);
            if self.book().lacks_recent_orders() {
                answer = answer.with_forgotten_early();
            }
            ReservationReply::from((spelling.add_to_page(answer), None))
        };
        let mut rows = vec![head(0)];
        let mut texts = TextList::new();
        let blocks = item.cursor() / BLOCK_ROWS..end.div_ceil(BLOCK_ROWS);
        for (block, blocks_read) in blocks.filter(|block| may_match(*block)).zip(0..) {
            let slots = item.cursor().max(block * BLOCK_ROWS)..end.min((block + 1) * BLOCK_ROWS);
            if blocks_read == BLOCKS_PER_PAGE_MAX {
                rows[0] = head(slots.start);
                break;
            }
            for slot in slots.filter(|slot| self.is_listed(*slot, &filter)) {
                if rows.len() > item.limit() as usize || texts.byte_len() >= REPLY_BODY_MAX {
                    mutant!(LookupSkipsRow => let slot = slot + 1);
                    rows[0] = head(slot);
                    return Ok((rows, texts));
                }
                rows.push(self.replies().listed_reply(slot, |own| texts.set(rows.len(), own)));
            }
        }
        Ok((rows, texts))
    }

    fn check_lookup<'a>(
        &self,
        item: &ListReservationsItem,
        user_text: &'a [u8],
    ) -> Result<ReservationFilter<'a>, Refusal> {
        let user = item.user();
        let product = item.product().0;
        check_range(RefusedField::Limit, item.limit().into(), 1, RESERVATIONS_PAGE_MAX as u64)?;
        let of_returns = user.map(|_| ReservationState::Applied);
        let state =
            LISTED_STATES.into_iter().chain(of_returns).find(|state| *state as u8 == item.state());
        if state.is_none() && item.state() != 0 {
            return Err(Refusal::invalid(InvalidCause::StateFilter, item.state().into()));
        }
        let product_slot = match (self.stock.find(product), product, user) {
            (None, 0, None) => {
                return Err(Refusal::missing(RefusedField::Product));
            }
            (None, 1.., _) => return Err(Refusal::UnknownProduct),
            (slot, ..) => slot,
        };
        Ok(ReservationFilter { user: user.map(|user| user.0), user_text, product_slot, state })
    }

    #[inline]
    fn is_listed(&self, slot: u32, filter: &ReservationFilter<'_>) -> bool {
        let portion = self.orders.portion(slot);
        let record = portion.row;
        let is_order = || {
            portion.has_taken_units()
                && (record.has_id() || self.orders.answers_for_folded_orders())
        };
        // A reservation under the bare number counts towards the same limit, so it is listed too.
        let is_same_text = || {
            let stored = portion.user_text();
            stored == filter.user_text || stored.is_empty() || filter.user_text.is_empty()
        };
        let has_key = |number| {
            self.limit_check().uses_keys()
                && portion.keys().iter().any(|key| key.number().0 == number)
        };
        let is_wanted_return = || filter.state.is_some() && record.kind() == IdUse::Return;
        filter.user.is_none_or(|user| (user == record.user && is_same_text()) || has_key(user))
            && filter.product_slot.is_none_or(|product| product == record.product)
            && (is_order() || is_wanted_return())
            && filter.state.is_none_or(|wanted| wanted == portion.state_at(self.log.cutoff_ms()))
    }
}
