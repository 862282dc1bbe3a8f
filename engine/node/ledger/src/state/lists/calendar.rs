//! Gives each round its list, closes its raffle, and ends it. This happens whenever its drop
//! follows the calendar, and causes no events.

use sluice_protocol::Answer;
use sluice_protocol::drops::{ListTerms, NEVER};
use sluice_protocol::line::{BeaconValueItem, LineReply};
use sluice_protocol::response::LedgerPosition;

use super::list::{CartList, ListState};
use super::table::WaitLists;
use crate::state::applied_log::AppliedLog;
use crate::state::catalogue::{LedgerSale, Sales, Stock};
use crate::state::drops::{Drops, LedgerDrop};
use crate::vocabulary::outcome::{Decision, Outcome, Refusal};

impl WaitLists {
    /// Call it when a drop has advanced or was removed. Returns when its next raffle closes.
    pub(crate) fn arrange(
        &mut self,
        sale: u64,
        drops: &mut Drops,
        sales: &mut Sales,
        at: LedgerPosition,
    ) -> u64 {
        let wanted = drops.rounds_with_lists(sale);
        let open = self.open.values().map(|id| &self.lists[id].state);
        let over = open.filter(|it| it.sale == sale && !wanted.contains(&it.round));
        for id in over.map(|it| it.id).collect::<Vec<_>>() {
            self.end_list(id, drops, at);
        }
        wanted
            .into_iter()
            .map(|round| self.plan_list(sale, round, drops, sales, at.time_ms))
            .min()
            .unwrap_or(NEVER)
    }

    /// `None` unless the drop has a list that has announced a beacon, and still wants it.
    pub(crate) fn put_beacon_value(
        &mut self,
        drop: &LedgerDrop,
        item: &BeaconValueItem,
    ) -> Option<Decision> {
        drop.terms.added.list.beacon?;
        let id = self.of_round(drop.round).filter(|it| it.state.has_beacon())?.state.id;
        let state = &mut self.list_mut(id).state;
        let has_changed = state.beacon_value != Some(item.value.0);
        if has_changed && (state.listed_ms.is_none() || state.drawn_key.is_some()) {
            return Some(Err(Refusal::WrongLinePhase { phase: state.view(None).phase }));
        }
        state.beacon_value = Some(item.value.0);
        Some(Ok(Outcome::Stored { has_changed }))
    }

    /// Returns when the raffle closes, unless it has.
    fn plan_list(
        &mut self,
        sale: u64,
        number: u32,
        drops: &Drops,
        sales: &mut Sales,
        now_ms: u64,
    ) -> u64 {
        if !self.open.contains_key(&number) {
            self.add_list(ListState::new(sales.new_id(), sale, number, now_ms));
        }
        let drop = drops.get(sale).expect("a list is wanted");
        let round = drops.round(number).expect("a list is wanted");
        let state = &mut self.list_mut(self.open[&number]).state;
        state.label.clone_from(&round.label);
        if state.drawn_key.is_none() {
            state.start_ms = round.opens_ms;
        }
        if state.listed_ms.is_some() {
            return NEVER;
        }
        let mut terms = drop.terms.added.list;
        // A raffle that is closed from the beginning would serve those first who come first.
        state.is_hurried &= round.opens_ms.saturating_sub(terms.closes_lead_ms) <= now_ms;
        if state.is_hurried || number == drop.trial || round.opens_ms == NEVER {
            terms = ListTerms { closes_lead_ms: 0, ..terms };
        }
        state.settings = terms.line_settings(round.opens_ms).into();
        let closes_ms = round.opens_ms.saturating_sub(terms.closes_lead_ms);
        if closes_ms > now_ms {
            return closes_ms;
        }
        state.listed_ms = Some(now_ms);
        NEVER
    }

    fn end_list(&mut self, id: u64, drops: &mut Drops, at: LedgerPosition) {
        self.set_inviting(id, false);
        self.open.retain(|_, own| *own != id);
        let state = &mut self.list_mut(id).state;
        let drop = drops.get(state.sale);
        state.has_ended = true;
        state.is_called_off = drop.is_some_and(|drop| drop.called_off_ms.is_some());
        if state.raffle.len + state.late_joins > 0 {
            let view = state.view(drop.and_then(|drop| drop.secret.as_ref()));
            let done = Answer::done(at, 0);
            drops.keep_draw(state.round, LineReply::new(done, Some(&view)));
        }
    }

    /// A lost cluster can have published the keys of the raffles that are still open here.
    pub(crate) fn replace_open_keys(&mut self, now_ms: u64) {
        for list in self.lists.values_mut().filter(|list| list.state.listed_ms.is_none()) {
            list.state.keyed_ms = now_ms.max(list.state.keyed_ms.saturating_add(1));
        }
    }

    /// Shuts each sale whose raffle is overdue, and opens the others again. So net threads refuse
    /// its buyers at once, who would otherwise wait for the draw up to their deadlines.
    pub(crate) fn shut_undrawn_sales(
        &mut self,
        log: &AppliedLog,
        drops: &Drops,
        sales: &mut Sales,
        stock: &mut Stock,
    ) {
        let started = self.open_rounds().filter_map(|it| self.started(it, drops, log.now_ms()));
        let undrawn = started.filter(|list| list.state.drawn_key.is_none());
        let undrawn =
            undrawn.filter(|_| log.reached_rules().one_queue).map(|it| it.state.sale).collect();
        let before = std::mem::replace(&mut self.undrawn_sales, undrawn);
        for id in before.symmetric_difference(&self.undrawn_sales) {
            let Some(sale) = sales.get(*id) else { continue };
            sales
                .put(LedgerSale { awaits_raffle: !before.contains(id), ..LedgerSale::clone(sale) });
            sales.products(*id).values().for_each(|slot| stock.mark_changed(*slot));
        }
    }

    pub(crate) fn undrawn_raffles(&self) -> usize {
        self.undrawn_sales.len()
    }

    /// The list of a round that has opened, if it has carts.
    pub(crate) fn started(&self, round: u32, drops: &Drops, now_ms: u64) -> Option<&CartList> {
        let has_opened = || drops.round(round).is_some_and(|round| round.opens_ms <= now_ms);
        self.of_round(round).filter(|list| list.state.carts > 0 && has_opened())
    }
}
