//! Numbers and emits the events of an entry, and limits how many it has.
//!
//! From the first `RecordCatalogue` on, which each connector sends, events have the *definitions*
//! of their changes, so that a restored ledger can repeat them. Sales, drops, bans and tickets then
//! cause events too. Each event needs a product, so they borrow one.

use sluice_protocol::definition::{Definition, HoldTier, TicketMove, TicketUse};
use sluice_protocol::drops::{
    ChangedOffers, DropNotice, DropRevision, NOTICE_BYTES_MAX, SteerAction,
};
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::sale::SaleName;
use sluice_protocol::text::TextFields;
use sluice_protocol::{ProductId, RefusedField, ReservationId, Texts, UserId};

use crate::borrower::borrower;
use crate::state::drops::DropOffers;
use crate::state::records::OutcomeRecord;
use crate::vocabulary::effect::{LedgerChange, LedgerEvent};
use crate::vocabulary::fault::mutant;
use crate::vocabulary::outcome::{Decision, Outcome, Refusal, ensure};

/// The most events that the bans of one entry cause. A long list of bans must not delay the orders
/// that follow it in the stream.
const BAN_EVENTS_PER_ENTRY_MAX: u32 = 100;

borrower! {
    /// Emits events.
    Journal<'e> as journal changes [log, stock] reads [orders, sales, drops] calls []
}

/// Where the texts of an event come from, besides the name of its product.
#[derive(Clone, Copy)]
pub(crate) enum TextSource<'a> {
    None,
    Command(&'a TextFields<'a>),
    Record(u32),
    /// Their note is a definition.
    Definition(&'a Texts),
    /// Those of a new hold or a waiting cart. The event gets the trace of the command too.
    Buyer(&'a TextFields<'a>),
}

impl Journal<'_, '_> {
    /// Emits an event whose only text is the name of its product, and returns its sequence.
    pub(crate) fn emit_event(
        &mut self,
        change: LedgerChange,
        product_slot: u32,
        user: UserId,
        quantity: u64,
        id: ReservationId,
    ) -> u64 {
        self.emit(change, product_slot, (user, quantity, id), TextSource::None)
    }

    /// Emits an event about the reservation in this slot, and returns its sequence.
    #[inline(always)]
    pub(crate) fn emit_about(&mut self, change: LedgerChange, slot: u32) -> u64 {
        let OutcomeRecord { product, user, quantity, id, .. } = *self.orders.get(slot);
        let source = TextSource::Record(slot);
        mutant!(EventLosesTexts => let source = TextSource::None);
        self.emit(change, product, (user.into(), quantity.into(), id.into()), source)
    }

    /// Emits an event and returns its sequence.
    #[inline]
    pub(crate) fn emit(
        &mut self,
        change: LedgerChange,
        product_slot: u32,
        (user, quantity, id): (UserId, u64, ReservationId),
        source: TextSource<'_>,
    ) -> u64 {
        let sequence = self.log.count_event();
        let product = self.stock.get_mut_quietly(product_slot);
        product.set_last_sequence(sequence);
        let LedgerPosition { index, time_ms } = self.log.at();
        self.entry.effects.on_event(LedgerEvent {
            sequence,
            index,
            time_ms,
            change,
            product: ProductId(product.id),
            user,
            quantity,
            id,
        });
        let may_have_texts = match source {
            TextSource::None => false,
            TextSource::Command(texts) => !texts.is_empty(),
            TextSource::Definition(_) | TextSource::Buyer(_) => true,
            TextSource::Record(_) => !self.orders.texts().is_unused() || self.entry.trace.is_some(),
        };
        if may_have_texts || product.extras().is_some() {
            // Any command can sweep the due holds of other buyers. A restock belongs to no buyer.
            let is_traced = !matches!(change, LedgerChange::Expired | LedgerChange::Restocked);
            self.emit_texts(product_slot, source, is_traced);
        }
        sequence
    }

    #[inline(never)]
    fn emit_texts(&mut self, product_slot: u32, source: TextSource<'_>, is_traced: bool) {
        let others = match source {
            TextSource::None => TextFields::NONE,
            TextSource::Command(texts) => *texts,
            TextSource::Definition(texts) => texts.fields(),
            TextSource::Buyer(texts) => TextFields { trace: self.entry.trace, ..*texts },
            TextSource::Record(slot) => TextFields {
                trace: self.entry.trace,
                ..self.orders.texts().get(slot).for_clients()
            },
        };
        let product = self.stock.get(product_slot).name();
        let texts = TextFields { product, trace: others.trace.filter(|_| is_traced), ..others };
        if !texts.is_empty() {
            self.entry.effects.on_event_texts(texts);
        }
    }

    /// Refuses if a command cannot be about this id.
    #[inline(always)]
    pub(crate) fn check_id(&self, id: u128, texts: &TextFields<'_>) -> Result<(), Refusal> {
        ensure(id != 0, Refusal::missing(RefusedField::Reservation))?;
        let records = &self.orders;
        if let Err(busy) = self.check_event_limit()
            && records.find(id).is_some_and(|slot| records.get(slot).is_in_order())
        {
            return Err(busy);
        }
        ensure(!self.orders.belongs_to_other_text(id, texts.id), Refusal::IdConflict)
    }

    /// Returns `Busy` if the entry has too many events for a further order.
    #[inline]
    pub(crate) fn check_event_limit(&self) -> Result<(), Refusal> {
        self.entry.budget.admit_order(self.log.sequence())
    }

    pub(crate) fn record_catalogue(&mut self) -> Decision {
        let was_recorded = self.log.record_catalogue(true);
        self.log.record_admissions(self.orders.lasting_rules().records_admissions);
        Ok(Outcome::Stored { has_changed: !was_recorded })
    }

    /// Emits an event without units and without an id, and returns its sequence.
    pub(crate) fn announce(
        &mut self,
        change: LedgerChange,
        slot: u32,
        definition: &Definition<'_>,
    ) -> u64 {
        let texts = self.log.add_definition(TextFields::NONE, definition);
        let source = texts.as_ref().map_or(TextSource::None, TextSource::Definition);
        self.emit(change, slot, (UserId(0), 0, ReservationId(0)), source)
    }

    /// The event names the newest product.
    pub(crate) fn announce_ban(&mut self, definition: &Definition<'_>) {
        if !self.log.is_recording() || self.entry.ban_events == BAN_EVENTS_PER_ENTRY_MAX {
            return;
        }
        self.entry.ban_events += 1;
        let Some(slot) = self.stock.newest_product() else {
            self.entry.ban_events = BAN_EVENTS_PER_ENTRY_MAX;
            self.log.note_omitted_bans();
            return;
        };
        let is_last = self.entry.ban_events == BAN_EVENTS_PER_ENTRY_MAX;
        let definition = if is_last { &Definition::OmittedBans } else { definition };
        self.announce(LedgerChange::TermsChanged, slot, definition);
    }

    pub(crate) fn announce_imported_buyers(&mut self, slot: u32) {
        if self.log.is_recording() && self.stock.get(slot).buyer_totals.len > 0 {
            self.announce(LedgerChange::TermsChanged, slot, &Definition::OmittedBuyers);
        }
    }

    /// Emits an event about units of a product, without a user and an id, and returns its sequence.
    pub(crate) fn announce_units(&mut self, change: LedgerChange, slot: u32, units: u64) -> u64 {
        self.emit(change, slot, (UserId(0), units, ReservationId(0)), TextSource::None)
    }

    /// Emits an event for each piece. A notice that is too long leaves only its beginning, so that
    /// a catch-up says that it lacks a change.
    pub(crate) fn announce_notice(&mut self, name: SaleName, notice: &DropNotice) {
        let Some(slot) = self.product_for_notice(name) else { return };
        let pieces = notice.pieces(name, self.log.sequence() + 1);
        if pieces[0].0.size as usize > NOTICE_BYTES_MAX {
            return self.announce_notice(name, &DropNotice::Beginning);
        }
        for (head, piece) in pieces {
            self.announce(LedgerChange::TermsChanged, slot, &Definition::DropPiece(head, &piece));
        }
    }

    /// Call it when a drop has got a new revision, with the offers of the one before.
    pub(crate) fn announce_revision(
        &mut self,
        sale: u64,
        earlier: &DropOffers,
        has_new_memo: bool,
    ) {
        // In an older format, the change can have removed the drop.
        let drop = self.drops.get(sale).filter(|_| self.log.is_recording());
        let Some(drop) = drop else { return };
        let removed = earlier.keys().filter(|slot| !drop.offers.contains_key(slot));
        let changed = drop.offers.keys().filter(|slot| drop.offers.get(slot) != earlier.get(slot));
        let offer = |slot: &u32| (self.stock.get(*slot).id.into(), drop.offers.get(slot).cloned());
        let mut offers = ChangedOffers(removed.chain(changed).map(offer).collect());
        offers.0.sort_by_key(|(product, _)| *product);
        let memo = has_new_memo.then(|| drop.memo.to_vec());
        let slot_ms = self.drops.existing_round(drop.round).name().slot_ms;
        let revision = DropRevision {
            revision: drop.revision,
            terms: drop.terms.clone(),
            slot_ms,
            offers,
            memo,
        };
        self.announce_notice(drop.name, &DropNotice::Revision(revision.wrapped().into()));
    }

    pub(crate) fn announce_drop_keys(&mut self, id: u64) {
        let sale = self.sales.get(id).expect("each drop has a sale");
        let keys = sale.key_views().map(|key| (key.id, key.fingerprint)).collect();
        self.announce_notice(sale.name, &DropNotice::Keys(keys));
    }

    /// Call it when a sale has got its first product. Without any, its pause had no event.
    pub(crate) fn announce_earlier_pause(&mut self, id: u64) {
        let sale = self.sales.get(id).expect("the sale has a product");
        if let Some(pause) = &sale.pause {
            let action = SteerAction::Pause { message: pause.message.clone() };
            self.announce_notice(sale.name, &DropNotice::Steering(action));
        }
    }

    /// The first product of the sale, or else the newest of all. `None` if there is to be no event.
    fn product_for_notice(&self, name: SaleName) -> Option<u32> {
        if !self.log.is_recording() {
            return None;
        }
        let mut own =
            self.sales.by_name(name).into_iter().flat_map(|it| self.sales.index(it.id).slots());
        own.find(|slot| !self.stock.get(*slot).is_retired()).or_else(|| self.stock.newest_product())
    }

    /// Emits an event for each portion of a new hold that has a tier.
    #[inline(never)]
    pub(crate) fn announce_tiers(&mut self, head: u32) {
        if !self.log.restore().records_admissions {
            return;
        }
        for slot in self.orders.portions_of(head) {
            let hold @ OutcomeRecord { id, user, sequence, product, .. } = *self.orders.get(slot);
            if hold.tier() != 0 {
                let units = hold.set_aside_units();
                let tier = HoldTier::new(id.into(), user.into(), sequence, hold.tier(), units);
                self.announce(LedgerChange::TermsChanged, product, &Definition::HoldTier(tier));
            }
        }
    }

    /// The event names the first product of the sale.
    #[inline(never)]
    pub(crate) fn announce_ticket_move(&mut self, sale: u64, giver: u64, receiver: u64) {
        let first = self.sales.index(sale).slots().find(|slot| !self.stock.get(*slot).is_retired());
        let Some(slot) = first.filter(|_| self.log.restore().records_admissions) else { return };
        let name = self.sales.get(sale).expect("the sale has a product").name;
        let ticket = TicketMove::new(name, giver.into(), receiver.into());
        self.announce(LedgerChange::TermsChanged, slot, &Definition::TicketMove(ticket));
    }

    /// The event names the first product of the order, which has just got its hold.
    #[inline(never)]
    pub(crate) fn announce_ticket_use(&mut self, ticket_id: u128, order: u128) {
        if !self.log.rules().repeats_ticket_uses || !self.log.restore().records_admissions {
            return;
        }
        let head = self.orders.head_of(self.orders.find(order).expect("it is held"));
        let slot = self.orders.get(head).product;
        let used = TicketUse::new(ticket_id.into(), order.into());
        self.announce(LedgerChange::TermsChanged, slot, &Definition::TicketUse(used));
    }
}
