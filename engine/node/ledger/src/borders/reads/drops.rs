//! The answers to ReadDrop. Each page has a limited size, and takes a limited time.

use std::collections::BTreeMap;

use sluice_protocol::drops::{
    DrawView, DropDraws, DropFault, DropProduct, DropRefusal, DropResults, DropStatus, DropSubject,
    LISTED_OFFERS_MAX, MemoPage, OfferStock, PIECE_LEN, PIECES_MAX, Packed, ProductPage,
    ReadDropItem, RoundPage, RoundView, TitlePage,
};
use sluice_protocol::line::{LINE_KEY_ID, LineReply};
use sluice_protocol::ticket::TicketKey;
use sluice_protocol::{Answer, DropRound, ProductKey, Status};

use crate::borders::Ledger;
use crate::state::catalogue::LedgerSale;
use crate::state::drops::{DropDraw, LedgerDrop, LedgerRound, draw_key};

/// A page ends after this many bytes. The rest of a reply is enough for its last element.
const PAGE_BYTES: usize = PIECE_LEN * PIECES_MAX / 2;

/// The most products in a page. Each is looked up in each round.
const PAGE_PRODUCTS: usize = 512;

/// A round lists only its last draws, so that it fits into a page.
const LISTED_DRAWS_MAX: usize = 32;

impl Ledger {
    /// The answer to ReadDrop, and its packed value.
    ///
    /// # Errors
    /// The answer, if there is no such value.
    pub fn read_drop(&self, item: &ReadDropItem) -> Result<(Answer, Vec<u8>), Answer> {
        let at = self.log.position();
        let from = item.from();
        if item.subject() == Some(DropSubject::Titles) {
            let page = self.title_page(from.try_into().unwrap_or(u32::MAX));
            return Ok((Answer::drop_revision(at, 0), page.to_packed()));
        }
        if item.subject() == Some(DropSubject::Format) {
            return Ok((Answer::drop_revision(at, 0), self.log.format_min().to_packed()));
        }
        if item.subject() == Some(DropSubject::CartsOfUser) {
            return Ok((Answer::drop_revision(at, 0), self.carts_of_user(from).to_packed()));
        }
        let sale = if item.name.is_valid() {
            self.shelf().sale_named(item.name)
        } else {
            self.shelf().sale(from)
        };
        if item.subject() == Some(DropSubject::Ended)
            && sale.is_none()
            && let Some(ended) = self.drops.ended().get(item.name)
        {
            return Ok((Answer::drop_revision(at, 0), ended.to_packed()));
        }
        let sale = sale.ok_or(Answer::status_only(at, Status::UnknownSale))?;
        let drop = self.drops.get(sale.id);
        let packed = match (item.subject(), drop) {
            // Only the net threads know the refusals and the doors.
            (
                None
                | Some(DropSubject::Titles | DropSubject::Format | DropSubject::Refusals(_))
                | Some(DropSubject::CartsOfUser | DropSubject::Doors),
                _,
            ) => {
                return Err(DropRefusal::from(DropFault::Malformed).answer(at));
            }
            (Some(DropSubject::Ended), _) => {
                return Err(Answer::status_only(at, Status::SaleInUse));
            }
            (Some(DropSubject::Status), _) => self.drop_status(sale).pack_for(item),
            (Some(DropSubject::Draws), _) => self.drop_draws(sale).to_packed(),
            (Some(DropSubject::Lots), _) if from > 0 => self.rooms.lot_page(sale, from).to_packed(),
            (Some(DropSubject::Lots), _) => self.rooms.lot_summary(sale).to_packed(),
            (_, None) => return Err(DropRefusal::from(DropFault::NotADrop).answer(at)),
            (Some(DropSubject::Lists), _) => self.list_summaries(sale.id).to_packed(),
            (Some(DropSubject::FirstCarts), _) => self.first_carts(sale.id, from).to_packed(),
            (Some(DropSubject::Memo), Some(drop)) => memo_page(drop, from).to_packed(),
            (Some(DropSubject::History), Some(drop)) => drop.history.to_packed(),
            (Some(DropSubject::Rounds), Some(drop)) => self.round_page(drop, from).to_packed(),
            (Some(DropSubject::Products(round)), Some(drop)) => {
                self.product_page(drop, round, from.try_into().unwrap_or(u32::MAX)).pack_for(item)
            }
        };
        Ok((Answer::drop_revision(at, drop.map_or(0, |drop| drop.revision)), packed))
    }

    /// The state of a drop, or the pause of another sale.
    pub fn drop_status(&self, sale: &LedgerSale) -> DropStatus {
        let drop = self.drops.get(sale.id);
        let round = drop.map(|drop| round_view(self.drops.existing_round(drop.round)));
        let going = drop.filter(|drop| drop.called_off_ms.is_none()).zip(round.as_ref());
        DropStatus {
            name: sale.name,
            id: sale.id,
            pause: sale.pause.clone(),
            revision: drop.map_or(0, |drop| drop.revision),
            terms: drop.map(|drop| drop.terms.clone()),
            called_off_ms: drop.and_then(|drop| drop.called_off_ms),
            following: going.and_then(|(drop, round)| {
                drop.terms.calendar.round_at(round.closes_ms.max(self.log.now_ms()))
            }),
            round,
            trial: drop.and_then(|drop| self.drops.round(drop.trial)).map(round_view),
            testers: drop.map(|drop| drop.testers.clone()).unwrap_or_default(),
            lacks_secret: drop.is_some_and(|drop| drop.secret.is_none()),
        }
    }

    /// The position of a round is twice its slot, plus 1 for a trial.
    fn round_page(&self, drop: &LedgerDrop, from: u64) -> RoundPage {
        let position = |name: DropRound| name.slot_ms.saturating_mul(2) | u64::from(name.is_trial);
        let done = Answer::done(self.log.position(), 0);
        let mut page = RoundPage { rounds: Vec::new(), next: None };
        let mut bytes = 0;
        let rounds = self.drops.rounds_from(drop.name, from / 2);
        for round in rounds.filter(|round| position(round.name()) >= from) {
            if bytes > PAGE_BYTES {
                return RoundPage { next: Some(position(round.name())), ..page };
            }
            let mut draws = round.draws.clone();
            for draw in drop.draws.iter().filter(|draw| draw.round == round.number) {
                let view = self.rooms.view_of(drop.sale, draw.line_id, drop.name);
                draws.push(LineReply::new(done, view.as_ref()));
            }
            draws.extend(self.list_draw(round.number).map(|it| LineReply::new(done, Some(&it))));
            draws.drain(..draws.len().saturating_sub(LISTED_DRAWS_MAX));
            let view = RoundView { draws, ..round_view(round) };
            bytes += view.to_packed().len();
            page.rounds.push(view);
        }
        page
    }

    /// The position of a product is its slot.
    fn product_page(&self, drop: &LedgerDrop, only: Option<DropRound>, from: u32) -> ProductPage {
        let end = drop.offers.range(from..).nth(PAGE_PRODUCTS).map(|(slot, _)| *slot);
        let slots = from..end.unwrap_or(u32::MAX);
        let offered =
            drop.offers.range(slots.clone()).map(|(slot, _)| (*slot, DropResults::default()));
        let mut sums: BTreeMap<u32, DropResults> = offered.collect();
        sums.extend(drop.earlier_results.range(slots.clone()).filter(|_| only.is_none()));
        let counts = |name: DropRound| only.map_or(!name.is_trial, |only| only == name);
        for round in self.drops.rounds_from(drop.name, 0).filter(|round| counts(round.name())) {
            for (slot, units) in round.units.range(slots.clone()) {
                *sums.entry(*slot).or_default() += units.results;
            }
        }
        let mut page = ProductPage { products: Vec::new(), next: end.map(u64::from) };
        let mut bytes = 0;
        for (slot, results) in sums {
            if bytes > PAGE_BYTES {
                return ProductPage { next: Some(slot.into()), ..page };
            }
            let product = self.drop_product(drop, slot, results);
            bytes += product.to_packed().len();
            page.products.push(product);
        }
        page
    }

    /// The position of a title is the slot of its product.
    fn title_page(&self, from: u32) -> TitlePage {
        let mut page = TitlePage { version: self.drops.titles().version, ..TitlePage::default() };
        let mut bytes = 0;
        for (slot, title) in self.drops.titles().starting_at(from) {
            if bytes > PAGE_BYTES {
                return TitlePage { next: Some((*slot).into()), ..page };
            }
            let entry = (self.key_in_slot(*slot), title.clone());
            bytes += entry.to_packed().len();
            // Another product can have taken the name of a retired one.
            if self.stock.slot_of(&entry.0) == Some(*slot) {
                page.titles.push(entry);
            }
        }
        page
    }

    pub(crate) fn key_in_slot(&self, slot: u32) -> ProductKey {
        let product = self.stock.get(slot);
        let name = str::from_utf8(product.name()).ok().filter(|name| !name.is_empty());
        ProductKey::from_parts(product.id.into(), name)
    }

    fn drop_product(&self, drop: &LedgerDrop, slot: u32, results: DropResults) -> DropProduct {
        let product = self.stock.get(slot);
        DropProduct {
            product: self.key_in_slot(slot),
            id: product.id.into(),
            offer: drop.offers.get(&slot).cloned(),
            results,
            stock: (!product.is_unlimited()).then(|| product.stock() - product.shortfall()),
            free: product.free(),
            contains: product
                .components()
                .iter()
                .map(|it| (self.key_in_slot(it.0), it.1))
                .collect(),
            is_capacity: product.is_capacity(),
        }
    }

    /// The keys of the presales whose tickets the room of a sale has taken over.
    pub fn presale_keys(&self, sale: &LedgerSale) -> Vec<TicketKey> {
        let secret = self.drops.get(sale.id).and_then(|drop| drop.secret);
        let key = |purpose: &Vec<u8>| {
            Some(TicketKey::new(LINE_KEY_ID, &draw_key(&secret?, b"sign", purpose)))
        };
        self.rooms.presales(sale.id).iter().filter_map(key).collect()
    }

    /// The draws of a drop that are not over, and the pause and the room of any sale.
    pub fn drop_draws(&self, sale: &LedgerSale) -> DropDraws {
        let pause = sale.pause.clone();
        let room = self.room_check().room(sale);
        let Some(drop) = self.drops.get(sale.id) else {
            return DropDraws { pause, room, ..DropDraws::default() };
        };
        let view = |draw: &DropDraw| {
            let is_member = |tier: &u8| draw.tier != 0 && drop.is_for(draw, *tier);
            let line = self.rooms.view_of(sale.id, draw.line_id, sale.name);
            DrawView {
                is_trial: draw.round == drop.trial,
                tiers: drop.leads_ms.keys().copied().filter(is_member).collect(),
                line: LineReply::new(Answer::done(self.log.position(), 0), line.as_ref()),
            }
        };
        let products = self.sales.products(sale.id).iter().take(LISTED_OFFERS_MAX);
        let offers = products
            .filter(|(_, slot)| !self.stock.get(**slot).is_capacity())
            .map(|(id, slot)| (*id, self.offer_stock(drop.front_round(), *slot)));
        DropDraws {
            pause,
            draws: drop.draws.iter().map(view).collect(),
            testers: drop.testers.clone(),
            offers: offers.collect(),
            room,
        }
    }

    fn offer_stock(&self, round: u32, slot: u32) -> OfferStock {
        let offer = self.shelf().offer_in(round, slot);
        let product = self.stock.get(slot);
        let state = self.shelf().state_in(product, Some(&offer));
        let parts =
            || product.components().iter().map(|it| (self.stock.get(it.0), u64::from(it.1)));
        let mut tiers = offer.tiers.views().iter().map(|view| view.tier).chain([0]);
        OfferStock {
            has_free: state.has_free(1) && parts().all(|(part, each)| part.selling_free() >= each),
            has_held: offer.held > 0 || parts().any(|(part, _)| part.held() > 0),
            has_unsold: (state.has_free(1) || state.held > 0)
                && parts().all(|(part, each)| part.selling_unsold() >= each),
            has_opened: tiers
                .any(|tier| offer.tiers.opens_ms(tier, state.opens_ms) <= self.log.now_ms()),
            has_closed: offer.schedule.has_closed(self.log.now_ms()),
        }
    }

    /// The first event in the early lists of all draws that start after this time, or have not
    /// started yet. It reads all rounds.
    pub fn first_early_join(&self, after_ms: u64) -> Option<u64> {
        let rooms = self.room_check();
        let present = rooms.all_views().chain(self.list_draws());
        let present = present.filter(|it| it.ordering_key.is_none() || it.start_ms > after_ms);
        let ended = self.drops.ended_draws().filter_map(LineReply::view);
        let drawn = ended.filter(|it| it.ordering_key.is_some() && it.start_ms > after_ms);
        present.chain(drawn).filter(|it| it.early_joins > 0).map(|it| it.first_sequence).min()
    }
}

fn round_view(round: &LedgerRound) -> RoundView {
    let LedgerRound { begins_ms, opens_ms, closes_ms, results, .. } = *round;
    RoundView { round: round.name(), begins_ms, opens_ms, closes_ms, results, draws: Vec::new() }
}

fn memo_page(drop: &LedgerDrop, from: u64) -> MemoPage {
    let rest = usize::try_from(from).ok().and_then(|it| drop.memo.get(it..)).unwrap_or_default();
    let next = (rest.len() > PAGE_BYTES).then(|| from + PAGE_BYTES as u64);
    MemoPage { bytes: rest[..rest.len().min(PAGE_BYTES)].to_vec(), next }
}
