//! The work of the lists at the end of each entry. Ranking, turns and last events each have a
//! fixed amount, so the draw or the end of a large list delays the offers of no other.

use std::collections::BTreeSet;

use crate::Checkout;
use crate::demand::BasketDemand;
use crate::fault::mutant;
use crate::settings::{ENDED_CARTS_PER_ENTRY, LIST_TURNS_PER_ENTRY, RANKED_CARTS_PER_ENTRY};

impl Checkout<'_, '_> {
    /// Call it after the holds of the entry have expired.
    #[inline]
    pub(crate) fn serve_lists(&mut self) {
        self.lists.has_work = false;
        if !self.lists.lists.is_empty() && !self.market().are_lists_halted() {
            self.serve_each_list();
        }
    }

    /// Call it before the claims of a room, which would get the units that this entry has freed.
    pub(crate) fn make_due_offers(&mut self) {
        for id in self.lists.lists.keys().copied().collect::<Vec<_>>() {
            self.make_offers(id);
        }
    }

    #[inline(never)]
    fn serve_each_list(&mut self) {
        let mut ranks_left = RANKED_CARTS_PER_ENTRY;
        let mut ends_left = ENDED_CARTS_PER_ENTRY;
        for id in self.lists.lists.keys().copied().collect::<Vec<_>>() {
            if self.lists.lists[&id].state.has_ended {
                self.dismiss_carts(id, &mut ends_left);
                continue;
            }
            self.draw_if_due(id);
            self.rank_carts(id, &mut ranks_left);
            self.make_offers(id);
            let takes_entries = self.market().takes_entries(&self.lists.lists[&id].state);
            self.lists.set_inviting(id, takes_entries);
        }
        self.lists.has_work =
            ranks_left == 0 || ends_left == 0 || self.entry.list_turns == LIST_TURNS_PER_ENTRY;
        while let Some(slot) = self.entry.unfitted_tiers.pop_first() {
            self.holds().fit_tiers(slot);
        }
    }

    fn draw_if_due(&mut self, id: u64) {
        let state = &self.lists.lists[&id].state;
        if state.drawn_key.is_none()
            && let Ok(key) = self.market().check_draw(state)
        {
            let state = &mut self.lists.list_mut(id).state;
            state.drawn_key = Some(key);
            state.start_ms = self.log.now_ms();
        }
    }

    fn rank_carts(&mut self, id: u64, left: &mut usize) {
        let list = &self.lists.lists[&id];
        if !list.is_ordered()
            && let Some(draw) = list.state.draw()
        {
            *left -= self.lists.rank(id, *left, &draw);
        }
    }

    fn make_offers(&mut self, id: u64) {
        let list = &self.lists.lists[&id];
        let may_serve = !list.state.has_ended && self.market().check_serving(list).is_ok();
        self.lists.list_mut(id).state.is_offering = may_serve && !self.give_turns(id);
    }

    /// Returns whether it has served each cart that fits.
    fn give_turns(&mut self, id: u64) -> bool {
        let list = &self.lists.lists[&id];
        let round = list.state.round;
        let with_position = |key| Some((list.queues.first_of(key)?.0, key));
        let mut fronts: BTreeSet<_> =
            self.market().likely_queues(list).filter_map(with_position).collect();
        mutant!(LargeCartBlocksList if fronts.len() < list.queues.keys().count() => return true);
        let mut demand = BasketDemand::default();
        while let Some((_, key)) = fronts.pop_first() {
            // An offer frees no units, so this queue will not fit after the others either.
            if self.market().check_fit(round, key, &mut demand).is_err() {
                continue;
            }
            let (_, slot) = self.lists.lists[&id].queues.first_of(key).expect("no queue is empty");
            if self.entry.list_turns == LIST_TURNS_PER_ENTRY
                || self.give_turn(slot, &mut demand).is_err()
            {
                return false;
            }
            self.entry.list_turns += 1;
            let next = self.lists.lists[&id].queues.first_of(key);
            fronts.extend(next.map(|(position, _)| (position, key)));
        }
        true
    }

    /// Gives the carts of an ended list their events, but not faster than order systems read them.
    fn dismiss_carts(&mut self, id: u64, left: &mut usize) {
        let step = self.lists.lists[&id].state.last_step().expect("the list has ended");
        while let Some(slot) = self.lists.lists[&id].queues.first() {
            let product = self.stock.get(self.lists.get(slot).product).id;
            if *left == 0 || self.market().check_lag(product).is_err() {
                return;
            }
            self.end_wait(slot, step);
            *left -= 1;
        }
        self.lists.lists.remove(&id);
    }
}
