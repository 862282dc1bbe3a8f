//! Reads orders from the present state, or from that at an earlier index. So the same rules judge a
//! command in the log, and an answer that a node gives without the log.

use sluice_ledger::command::{BasketCommand, ReserveCommand};
use sluice_protocol::basket::{REASON_CHANGED, line_id};
use sluice_protocol::limits::{BASKET_VERSION_MAX, QUANTITY_MAX};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::{Answer, RefusedField, ReservationState, Status, Texts};

use super::access::{ModelAccess, ModelSale, ProductOffer};
use super::bundle_parts::named_lines;
use super::cart_rows::ModelCart;
use super::cart_turns::RoomTurns;
use super::horizon::ModelHorizon;
use super::order_record::ModelPurchase;
use super::product::ModelProduct;
use super::record::{ModelRecord, RecordKind};
use super::state::ModelState;

/// The id of a line, and its record.
pub(super) type StoredLine = (u128, ModelRecord);

/// The number of a product, its name if the item has one, and the quantity.
pub(super) type NamedItem<'a> = (u64, &'a [u8], u32);

/// The state at one position.
pub(super) trait ShopState {
    fn at(&self) -> LedgerPosition;
    /// The newest state. Read only what never changes, such as its texts.
    fn names(&self) -> &ModelState;
    fn horizon(&self) -> ModelHorizon;
    /// The time with which deadlines are compared.
    fn cutoff_ms(&self) -> u64;
    fn access(&self) -> &ModelAccess;
    fn record(&self, id: u128) -> Option<ModelRecord>;
    fn purchase(&self, id: u128) -> Option<&ModelPurchase>;
    fn cart(&self, key: u128) -> Option<ModelCart>;
    fn product(&self, id: u64) -> Option<&ModelProduct>;
    fn offer(&self, product: u64, tier: u8) -> Option<ProductOffer>;
    fn units(&self, product: u64, user: u64) -> u64;
    /// The refusal if a waiting room has not given a ticket for these units.
    fn room_refusal(&self, sale: SaleName, item: &ReserveCommand) -> Option<Answer>;
    /// The free units of a product and a tier that a waiting room keeps from the holder of a
    /// ticket, or from a user without one.
    fn room_units(&self, sale: &ModelSale, part: (u64, u8), holder: Option<u64>) -> u64;
    /// It can be `None` for a room that neither gives nor has turns.
    fn room_turns(&self, name: SaleName) -> Option<RoomTurns>;
    /// Whose ticket the present request of this user needs in a sale.
    fn ticket_holder(&self, _: Option<SaleName>, user: u64) -> u64 {
        user
    }
}

impl dyn ShopState + '_ {
    /// The units that count towards the limit of a sale.
    pub(super) fn sale_units(&self, sale: &ModelSale, user: u64) -> u64 {
        if sale.is_drop {
            return self.access().drops.ordered_units(sale.name, user);
        }
        let counts = |id: &&u64| self.product(**id).is_some_and(|product| !product.retired);
        let products = sale.products.iter().filter(|id| self.is_counted(sale, **id));
        products.filter(counts).map(|id| self.units(*id, user)).sum()
    }

    /// Whether a product is in this sale, and draws on no other product of it.
    pub(super) fn is_counted(&self, sale: &ModelSale, id: u64) -> bool {
        let mut draws = self.product(id).into_iter().flat_map(ModelProduct::draws);
        sale.products.contains(&id) && !draws.any(|(source, _)| sale.products.contains(&source))
    }

    /// The current lines of the order for which an id stands. A replaced line and any other record
    /// stand only for themselves. Empty if the id is unknown.
    pub(super) fn lines(&self, id: u128) -> Vec<StoredLine> {
        let Some(own) = self.record(id) else { return Vec::new() };
        let line = |order: u128, version, number| {
            let id = line_id(order.into(), version, number).0;
            (id, self.record(id).expect("the lines of an order are forgotten together"))
        };
        let link = match own.changed_to {
            Some(version) => line(id, version, 1).1.link,
            None if own.kind == RecordKind::Return || own.reason == REASON_CHANGED => None,
            None => own.link,
        };
        match link {
            Some(link) => (1..=link.lines).map(|nth| line(link.order, link.version, nth)).collect(),
            None => vec![(id, own)],
        }
    }

    /// The lines of the version to which a record belongs, even if it was replaced. Some of those
    /// may be forgotten already.
    pub(super) fn lines_of_version(&self, id: u128) -> Vec<StoredLine> {
        let Some(own) = self.record(id) else { return Vec::new() };
        let Some(link) = own.link.filter(|_| own.kind == RecordKind::Reservation) else {
            return vec![(id, own)];
        };
        let shared = |it: &ModelRecord| (it.kind, it.state, it.user, it.ended_ms);
        let ids = (1..=link.lines).map(|nth| line_id(link.order.into(), link.version, nth).0);
        let lines = ids.filter_map(|id| Some((id, self.record(id)?)));
        lines.filter(|(_, line)| shared(line) == shared(&own)).collect()
    }

    /// Whether the product of an ended hold was retired, or has got other draws since.
    pub(super) fn is_discontinued(&self, hold: &ModelRecord) -> bool {
        self.product(hold.product).is_some_and(|it| it.retired || it.draws_sequence > hold.sequence)
    }

    /// The answer to a repeated request with an id that has a record.
    pub(super) fn outcome(&self, id: u128) -> Answer {
        let lines = self.lines(id);
        let outcome = self.outcome_of_lines(&lines);
        if lines[0].1.state.took_nothing() { self.with_doubt(outcome, id) } else { outcome }
    }

    /// The same for these lines, which may be folded.
    pub(super) fn outcome_of_lines(&self, lines: &[StoredLine]) -> Answer {
        let first = lines[0].1;
        let ordered = lines.iter().map(|(_, line)| line).filter(|line| !line.is_drawn());
        let returned = ordered.clone().map(|line| u64::from(line.returned)).sum();
        let still_sold = ordered.map(|line| u64::from(line.sold())).sum();
        (first.outcome(self.at(), self.is_discontinued(&first)))
            .with_order_returns(returned, still_sold)
            .with_unverified(first.is_unverified)
    }

    /// The answer to a basket that no state allows.
    pub(super) fn invalid_basket(
        &self,
        items: &[BasketCommand],
        texts: &[Texts],
    ) -> Option<Answer> {
        let BasketCommand { reserve, version, hold_ms, .. } = items[0];
        let mut ranges = vec![
            (RefusedField::Reservation, u64::from(reserve.id != 0), 1, u64::MAX),
            (RefusedField::Limit, version.into(), 1, BASKET_VERSION_MAX.into()),
            (RefusedField::HoldMs, if version == 1 { 0 } else { hold_ms.into() }, 0, 0),
        ];
        for (product, name, quantity) in named_items(items, texts) {
            ranges.push((RefusedField::Product, product.max(name.len() as u64), 1, u64::MAX));
            ranges.push((RefusedField::Quantity, quantity.into(), 1, QUANTITY_MAX.into()));
        }
        let (field, value, low, high) = ranges.into_iter().find(|it| it.1 < it.2 || it.1 > it.3)?;
        Some(Answer::invalid(self.at(), field, value, low, high))
    }

    /// The answer that the id and the version of a basket decide. `None` if its lines may be tried.
    pub(super) fn earlier_answer(
        &self,
        items: &[BasketCommand],
        texts: &[Texts],
    ) -> Option<Answer> {
        let BasketCommand { reserve: ReserveCommand { id, user, .. }, version, .. } = items[0];
        let (at, sent) = (self.at(), texts[0].fields());
        let Some(record) = self.record(id) else {
            return (version > 1).then(|| self.unknown_answer(id));
        };
        let (stored, lines) = (self.names().texts(record.texts), self.lines(id));
        let is_own = match record.kind {
            RecordKind::Tombstone => !self.names().is_other_text(&record, sent.id),
            RecordKind::Reservation => {
                let is_users = |it: &ModelRecord| {
                    it.user == user && [sent.user, &[]].contains(&self.names().texts(it.texts).user)
                };
                let was_users = is_users(&record) && version < lines[0].1.version();
                (record.order(id), stored.id) == (id, sent.id)
                    && (is_users(&lines[0].1) || was_users)
            }
            _ => false,
        };
        let (first, conflict) = (lines[0].1, Answer::status_only(at, Status::IdConflict));
        Some(match first.state {
            _ if !is_own => conflict,
            state if state.took_nothing() => self.repeated_outcome(id),
            state if version < first.version() => Answer::changed(at, state, first.version()),
            _ if version == first.version() => {
                let is_repeat = self.are_same_lines(&lines, named_items(items, texts));
                if is_repeat { self.outcome(id) } else { conflict }
            }
            ReservationState::Held => {
                let change = line_id(id.into(), version, 1).0;
                self.record(change)?.refused_with.map_or(conflict, |_| self.outcome(change))
            }
            ReservationState::Confirmed => Answer::already_confirmed(at, first.sequence),
            _ => self.outcome(id),
        })
    }

    /// Whether these items add up to the lines that are not drawn, or to those of a return of
    /// parts.
    pub(super) fn are_same_lines(
        &self,
        lines: &[StoredLine],
        mut items: Vec<NamedItem<'_>>,
    ) -> bool {
        for (_, line) in named_lines(lines, |(_, line)| line.is_drawn()) {
            if self.take_items_of(line.product, &mut items) != u64::from(line.quantity) {
                return false;
            }
        }
        items.is_empty()
    }

    /// Removes the items that mean a product, and returns their units.
    pub(super) fn take_items_of(&self, id: u64, items: &mut Vec<NamedItem<'_>>) -> u64 {
        let own_name = self.names().product_name(id);
        let own = items.extract_if(.., |(product, name, _)| {
            *product == id || !name.is_empty() && *name == own_name
        });
        own.map(|item| u64::from(item.2)).sum()
    }

    /// The next version of a hold that has no refusal. The error is the answer if none is left.
    pub(super) fn unused_version(&self, order: u128, current: u16) -> Result<u16, Answer> {
        let is_free = |version: &u16| self.record(line_id(order.into(), *version, 1).0).is_none();
        let none_left = Answer::invalid(self.at(), RefusedField::Sequence, 1 << 16, 1, 0xffff);
        (current..=u16::MAX).skip(1).find(is_free).ok_or(none_left)
    }
}

pub(super) fn named_items<'a>(items: &[BasketCommand], texts: &'a [Texts]) -> Vec<NamedItem<'a>> {
    let pairs = items.iter().map(|item| item.reserve).zip(texts);
    pairs.map(|(item, texts)| (item.product, texts.fields().product, item.quantity)).collect()
}

/// The lines that are not drawn.
pub(super) fn ordered(lines: &[StoredLine]) -> impl Iterator<Item = &ModelRecord> {
    lines.iter().map(|(_, line)| line).filter(|line| !line.is_drawn())
}
