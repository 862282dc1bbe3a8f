//! Compares the answers of a ledger to ReadDrop with the model. Each answer must fit into one page.

use std::fmt::Debug;

use sluice_ledger::Ledger;
use sluice_protocol::drops::{
    DropProduct, DropStatus, DropSubject, EndedDrop, MemoPage, Packed, ProductPage, ReadDropItem,
    RoundPage, RoundView, SalePause, TitlePage,
};
use sluice_protocol::line::LineReply;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, ProductKey, UserId};

use super::calendar::next_round;
use super::products::find_product;
use super::state::{ModelDrop, ModelRound, RoundId, RoundLine};
use crate::model::access::ModelSale;
use crate::model::state::ModelState;
use crate::model::timeline::Timeline;

impl Timeline {
    /// The timeline has the lines of later draws only for its newest state.
    pub(in crate::model) fn compare_drops(&self, ledger: &Ledger) -> Result<(), String> {
        if ledger.index() != self.last_index() {
            return Ok(());
        }
        let state = self.state();
        let drops = &state.access.drops;
        for sale in state.access.all_sales() {
            self.compare_read(ledger, sale.name, DropSubject::Status, state.drop_status(sale))?;
        }
        self.compare_read(ledger, SaleName::NONE, DropSubject::Titles, state.title_page())?;
        for (name, was_room_on) in &drops.removed {
            let reply = ledger.read_drop(&ReadDropItem::new(*name, DropSubject::Ended, 0));
            let ended = reply.ok().and_then(|(_, bytes)| EndedDrop::from_packed(&bytes));
            let expected = was_room_on.filter(|_| state.access.sale(*name).is_none());
            self.check_equal(&ended.map(|it| it.was_room_on), &expected)
                .map_err(|difference| format!("the ended room {name:?} is {difference}"))?;
        }
        for (name, drop) in &drops.all {
            self.compare_lists(ledger, *name)?;
            let memo = MemoPage { bytes: drop.memo.clone(), next: None };
            self.compare_read(ledger, *name, DropSubject::Memo, memo)?;
            let totals = state.product_page(drop, |it| it.drop_id == drop.id && !it.name.is_trial);
            self.compare_read(ledger, *name, DropSubject::Products(None), totals)?;
            let mut rounds = Vec::new();
            for round in drops.rounds_of(*name) {
                let mut view = state.round_view(round);
                let page = state.product_page(drop, |line| line.round == round);
                self.compare_read(ledger, *name, DropSubject::Products(Some(view.round)), page)?;
                view.draws.clone_from(&drops.rounds[&round].ended_draws);
                for draw in drop.draws.iter().filter(|draw| draw.round == round) {
                    let line = state.line_with_id(draw.line_id).view();
                    view.draws
                        .push(LineReply::new(Answer::done(ledger.position(), 0), Some(&line)));
                }
                let done = Answer::done(ledger.position(), 0);
                view.draws.extend(drops.list_draw(round).map(|it| LineReply::new(done, Some(&it))));
                rounds.push(view);
            }
            self.compare_read(
                ledger,
                *name,
                DropSubject::Rounds,
                RoundPage { rounds, next: None },
            )?;
        }
        Ok(())
    }

    fn compare_read<T: Packed + PartialEq + Debug>(
        &self,
        ledger: &Ledger,
        name: SaleName,
        subject: DropSubject,
        expected: T,
    ) -> Result<(), String> {
        let reply = ledger.read_drop(&ReadDropItem::new(name, subject, 0).with_added_settings());
        self.check_equal(&reply.map(|(_, bytes)| T::from_packed(&bytes)), &Ok(Some(expected)))
            .map_err(|difference| format!("{subject:?} of {name:?} is {difference}"))
    }
}

impl ModelState {
    fn drop_status(&self, sale: &ModelSale) -> DropStatus {
        let drop = self.access.drops.all.get(&sale.name);
        let following = drop.filter(|drop| drop.called_off_ms.is_none()).and_then(|drop| {
            let closes_ms = self.access.drops.rounds[&drop.round].closes_ms;
            next_round(&drop.terms.calendar, closes_ms.max(self.now_ms))
        });
        DropStatus {
            name: sale.name,
            id: self.sale_ids[&sale.name],
            pause: sale.pause.clone().map(|(since_ms, message)| SalePause { since_ms, message }),
            revision: drop.map_or(0, |drop| drop.revision),
            terms: drop.map(|drop| drop.terms.clone()),
            called_off_ms: drop.and_then(|drop| drop.called_off_ms),
            round: drop.map(|drop| self.round_view(drop.round)),
            following,
            trial: drop.and_then(|drop| drop.trial).map(|trial| self.round_view(trial)),
            testers: drop.iter().flat_map(|drop| &drop.testers).map(|it| UserId(*it)).collect(),
            lacks_secret: drop.is_some_and(|drop| drop.secret.is_none()),
        }
    }

    fn round_view(&self, round: RoundId) -> RoundView {
        let drops = &self.access.drops;
        let ModelRound { name, begins_ms, opens_ms, closes_ms, .. } = drops.rounds[&round];
        let results = drops.results(|line| line.round == round);
        RoundView { round: name, begins_ms, opens_ms, closes_ms, results, draws: Vec::new() }
    }

    fn title_page(&self) -> TitlePage {
        let all = &self.access.drops.titles;
        let mut last: Vec<_> = all.iter().rev().collect();
        last.sort_by_key(|(id, _)| self.products[id].creation_order);
        last.dedup_by_key(|(id, _)| *id);
        last.retain(|(id, it)| {
            !it.is_empty() && find_product(self, &self.product_key(*id)) == Some(*id)
        });
        let titles =
            last.iter().map(|(id, title)| (self.product_key(*id), title.clone())).collect();
        TitlePage { version: all.len() as u64, titles, next: None }
    }

    pub(super) fn product_key(&self, id: u64) -> ProductKey {
        let name = str::from_utf8(self.product_name(id)).ok().filter(|name| !name.is_empty());
        ProductKey::from_parts(id.into(), name)
    }

    /// The offered products, and those of the lines that count.
    fn product_page(&self, drop: &ModelDrop, counts: impl Fn(&RoundLine) -> bool) -> ProductPage {
        let drops = &self.access.drops;
        let sold = drops.lines.iter().filter(|line| counts(line)).map(|line| line.product);
        let mut ids: Vec<u64> = sold.chain(drop.offers.keys().copied()).collect();
        ids.sort_by_cached_key(|id| self.products[id].creation_order);
        ids.dedup();

        let row = |id: u64| {
            let product = &self.products[&id];
            DropProduct {
                product: self.product_key(id),
                id: id.into(),
                offer: drop.offers.get(&id).cloned(),
                results: drops.results(|line| line.product == id && counts(line)),
                stock: (!product.terms.unlimited).then(|| product.sold + product.unsold()),
                free: product.free(),
                contains: product
                    .draws()
                    .map(|(part, each)| (self.product_key(part), each as u32))
                    .collect(),
                is_capacity: product.is_capacity,
            }
        };
        ProductPage { products: ids.into_iter().map(row).collect(), next: None }
    }
}
