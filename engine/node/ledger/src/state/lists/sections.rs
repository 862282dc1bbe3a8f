//! The lists in an image: a section for each list, and then the chunks of their carts.

use rkyv::rancor::Failure;
use sluice_protocol::DropRound;
use sluice_protocol::cart::split_cart_order_id;
use sluice_protocol::limits::WAITING_UNITS_MAX;
use sluice_protocol::line::order::EARLY_END;
use sluice_protocol::text::{BuyerKey, TextFields};

use super::list::{CartList, ListState};
use super::queues::{UNRANKED, WaitingCart};
use super::table::NotedForgetting;
use super::table::{CARTS_PER_CHUNK, WaitLists, holders};
use crate::containers::{FrozenChunk, TextTable};
use crate::state::applied_log::AppliedLog;
use crate::state::catalogue::{Sales, Stock};
use crate::state::drops::Drops;
use crate::vocabulary::image_parts::{ArchivedRowSection, ImageError};

const INVALID: ImageError = ImageError::Damaged("a list or a waiting cart is invalid or missing");

/// The lists of an image that is being written.
pub(crate) struct FrozenLists {
    pub(crate) lists: Vec<ListState>,
    pub(crate) carts: Vec<FrozenChunk<WaitingCart>>,
    pub(crate) texts: TextTable<CARTS_PER_CHUNK>,
    pub(crate) forgettings: Vec<NotedForgetting>,
}

impl WaitLists {
    /// After this, [`Self::to_frozen`] copies no cart.
    pub(crate) fn share_rows(&mut self) {
        self.rows.freeze();
    }

    pub(crate) fn to_frozen(&self) -> FrozenLists {
        let lists = self.lists.values().map(|list| list.state.clone()).collect();
        FrozenLists {
            lists,
            carts: self.rows.copy(),
            texts: self.texts.clone(),
            forgettings: self.forgettings.clone(),
        }
    }

    pub(crate) fn load_lists(
        &mut self,
        index: u64,
        section: &ArchivedRowSection<'_, ListState>,
    ) -> Result<(), ImageError> {
        section.check_position(index, self.lists.len() as u32)?;
        for row in section.rows.iter() {
            let state = rkyv::deserialize::<ListState, Failure>(row).or(Err(INVALID))?;
            let is_valid = self.lists.last_key_value().is_none_or(|(id, _)| *id < state.id)
                && (state.has_ended || !self.open.contains_key(&state.round))
                && DropRound::from_text(&state.label).is_some()
                && state.raffle.is_valid()
                && (state.listed_ms.is_some() || state.drawn_key.is_none())
                && state.late_joins.max(state.offers) < EARLY_END;
            is_valid.then(|| self.add_list(state)).ok_or(INVALID)?;
        }
        Ok(())
    }

    pub(crate) fn load_carts(
        &mut self,
        index: u64,
        section: &ArchivedRowSection<'_, WaitingCart>,
        appendix: &[u8],
    ) -> Result<(), ImageError> {
        section.check_position(index, self.rows.len())?;
        if !self.texts.load(self.rows.len(), section.rows.len(), appendix) {
            return Err(INVALID);
        }
        for row in section.rows.iter() {
            let cart = rkyv::deserialize::<WaitingCart, Failure>(row).or(Err(INVALID))?;
            let slot = self.rows.len();
            if !self.is_valid_next(&cart) || !self.list_mut(cart.list).queues.add(&cart, slot) {
                return Err(INVALID);
            }
            self.rows.push(cart);
            self.set_indexed(slot, true);
        }
        Ok(())
    }

    fn is_valid_next(&self, cart: &WaitingCart) -> bool {
        let Some(list) = self.lists.get(&cart.list) else { return false };
        let texts = self.texts.get(self.rows.len());
        (1..=WAITING_UNITS_MAX).contains(&cart.quantity.into())
            && (cart.position == UNRANKED || cart.position < 2 * EARLY_END)
            && matches!(split_cart_order_id(texts.id), Some((_, 1)))
            && TextFields { id: &[], ..texts.without_person() }.is_empty()
            && BuyerKey::are_of_one_order(texts.keys)
            && cart.key != 0
            && self.find(cart.key).is_none()
            && holders(cart, texts.keys).all(|holder| self.find_lot(list, holder).is_none())
    }

    /// Call it after the drops of an image are loaded.
    pub(crate) fn check_loaded(
        &self,
        log: &AppliedLog,
        stock: &Stock,
        sales: &Sales,
        drops: &Drops,
    ) -> Result<(), ImageError> {
        let wanted = drops.sales().flat_map(|sale| drops.rounds_with_lists(sale));
        let is_known = |it: &WaitingCart| it.product < stock.len() && it.sequence <= log.sequence();
        let is_whole = |CartList { state, queues, .. }: &CartList| {
            state.id <= sales.last_id()
                && state.carts == queues.sums().values().map(|sum| sum.carts).sum::<u32>()
                && (state.has_ended || drops.rounds_with_lists(state.sale).contains(&state.round))
        };
        let is_valid = wanted.count() == self.open.len()
            && self.lists.values().all(is_whole)
            && self.rows.iter().all(is_known);
        is_valid.then_some(()).ok_or(INVALID)
    }
}
