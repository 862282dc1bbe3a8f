//! Finds the last order of a cart, and decides what a request must do with it. Nothing here changes
//! the state, so it also judges the answers that a node gives without the log.

use siphasher::sip::SipHasher13;
use sluice_ledger::command::{BasketCommand, CartCommand, CartTerms, TicketVerdict};
use sluice_protocol::ReservationState::{Confirmed, Held};
use sluice_protocol::cart::{cart_order_id, split_cart_order_id};
use sluice_protocol::ticket::TicketFault;
use sluice_protocol::{Answer, InvalidCause, ReservationId, Texts};

use super::cart_rows::ModelCart;
use super::record::ModelRecord;
use super::shop_state::{ShopState, StoredLine, named_items, ordered};

/// A request for a cart.
pub(super) struct SentCart<'a> {
    pub(super) items: Vec<BasketCommand>,
    pub(super) texts: &'a [Texts],
    pub(super) terms: CartTerms,
    pub(super) attempt: Option<u64>,
    pub(super) tag: Option<u32>,
    /// Whether each item asks for the deal.
    asks: Vec<bool>,
}

/// The last order of a cart that has taken units. It may be folded.
pub(super) struct LastOrder {
    pub(super) number: u16,
    pub(super) lines: Vec<StoredLine>,
}

/// All that the state has under the name of a cart.
#[derive(Default)]
pub(super) struct KnownCart {
    pub(super) key: u128,
    pub(super) is_stored: bool,
    pub(super) row: ModelCart,
    pub(super) last: Option<LastOrder>,
    /// Whether the last order is held, or is paid and neither folded nor returned.
    pub(super) is_kept: bool,
    /// The number of this order, or else the first unused one.
    pub(super) number: u16,
}

/// What makes the hold of a cart equal to a request.
pub(super) enum CartAction {
    Answer(Answer),
    /// The hold is right already.
    Restamp,
    Empty,
    Hold,
    /// It has no hold, and wants to wait.
    Wait,
}

/// The ids of the tombstones which say that an order has used a single-use ticket.
pub(super) fn ticket_marks(ticket_id: u128, order: u128) -> [u128; 2] {
    [0, (order % (1 << 62)).max(1)].map(|bits| ticket_id ^ bits)
}

impl<'a> SentCart<'a> {
    /// The items are those of the commands, with the numbers of their products.
    pub(super) fn new(
        commands: &[CartCommand],
        items: Vec<BasketCommand>,
        texts: &'a [Texts],
    ) -> Self {
        let asks = commands.iter().map(|it| it.terms.asks_deal()).collect();
        let terms = commands[0].terms;
        let (attempt, tag) = (terms.attempt(), terms.tag());
        Self { items, texts, terms: terms.without_attempt(), attempt, tag, asks }
    }

    /// The products that ask for the deal, if it is a purchase.
    pub(super) fn asking(&self) -> Option<Vec<u64>> {
        let asking = self.items.iter().zip(&self.asks).filter(|(_, asks)| **asks);
        self.terms.is_purchase().then(|| asking.map(|(item, _)| item.reserve.product).collect())
    }

    /// The first item that asks outside a purchase, or beside one of its product that does not.
    fn first_mixed(&self) -> Option<usize> {
        let items = named_items(&self.items, self.texts);
        let product = |nth: usize| (items[nth].0, (items[nth].0 == 0).then_some(items[nth].1));
        let has_rival =
            |own| (0..items.len()).any(|it| !self.asks[it] && product(it) == product(own));
        (0..items.len())
            .find(|nth| self.asks[*nth] && (!self.terms.is_purchase() || has_rival(*nth)))
    }

    /// The name of the cart, and the number in the request.
    pub(super) fn name(&self) -> (&str, u16) {
        split_cart_order_id(self.texts[0].fields().id).expect("the request is valid")
    }

    /// Like a server, the model trusts the number beside the text in the request.
    pub(super) fn order_id(&self, number: u16) -> u128 {
        let (name, sent) = self.name();
        if number == sent { self.items[0].reserve.id } else { cart_order_id(name, number).id().0 }
    }

    fn can_wait(&self) -> bool {
        matches!(self.items[..], [item] if item.hold_ms == 0 && item.reserve.quantity <= 100)
            && self.name().1 == 1
    }

    fn is_empty(&self) -> bool {
        self.items[0].reserve.quantity == 0
    }
}

impl LastOrder {
    pub(super) fn first(&self) -> &ModelRecord {
        &self.lines[0].1
    }
}

impl KnownCart {
    /// Whether it has an order, and this is not sold.
    pub(super) fn is_unpaid(&self) -> bool {
        self.last.as_ref().is_some_and(|order| order.first().state != Confirmed)
    }

    /// Adds the last order and the revision to an answer.
    pub(super) fn describe(&self, answer: Answer) -> Answer {
        match &self.last {
            Some(order) => answer.of_cart(order.number, order.first().version(), self.row.revision),
            None => answer.of_cart(self.row.number, 0, self.row.revision),
        }
    }
}

impl dyn ShopState + '_ {
    /// The answer to a cart that no state allows.
    pub(super) fn invalid_cart(&self, request: &SentCart<'_>) -> Option<Answer> {
        let SentCart { items, texts, .. } = request;
        let name = texts[0].fields().id;
        if items[0].reserve.id == 0 || split_cart_order_id(name).is_none() {
            return Some(InvalidCause::CartName.answer(self.at(), name.len() as u64));
        }
        match named_items(items, texts)[..] {
            [(0, [], 0)] if !items[0].confirms => None,
            _ if request.terms.waits() && !request.can_wait() => {
                Some(InvalidCause::WaitingItems.answer(self.at(), items[0].reserve.quantity.into()))
            }
            _ if let Some(nth) = request.first_mixed() => self
                .invalid_basket(&items[..=nth], texts)
                .or(Some(InvalidCause::MixedTerms.answer(self.at(), 2))),
            _ => self.invalid_basket(items, texts),
        }
    }

    /// The error is the answer to an invalid request.
    pub(super) fn find_cart(&self, request: &SentCart<'_>) -> Result<KnownCart, Answer> {
        self.invalid_cart(request).map_or(Ok(()), Err)?;
        self.search_cart(request.name().1, |number| request.order_id(number))
    }

    /// The search begins at `first_number` if the cart has no row.
    pub(super) fn search_cart(
        &self,
        first_number: u16,
        order_id: impl Fn(u16) -> u128,
    ) -> Result<KnownCart, Answer> {
        let key = order_id(1);
        let is_stored = self.cart(key).is_some();
        let row =
            self.cart(key).unwrap_or(ModelCart { number: first_number, ..ModelCart::default() });
        let mut last = None;
        for number in row.number..u16::MAX {
            let id = order_id(number);
            let lines = match (self.record(id), self.purchase(id)) {
                // No other use of its id opens a paid purchase.
                (Some(later), Some(purchase))
                    if self.names().reference_of(&later).is_none()
                        && self.names().is_paid_purchase(&purchase.unfolded()[0].1) =>
                {
                    purchase.unfolded()
                }
                (Some(_), _) => self.lines(id),
                (None, Some(purchase)) => purchase.unfolded(),
                (None, None) => {
                    return Ok(KnownCart { key, is_stored, row, last, is_kept: false, number });
                }
            };
            let (first_id, first) = lines[0];
            if !first.has_taken_units() || first.order(first_id) != id {
                continue;
            }
            if first.notes.has_failed {
                last = None;
                continue;
            }
            let is_sold = lines.iter().any(|(_, line)| !line.is_drawn() && line.sold() > 0);
            let is_kept = first.state == Held
                || (is_sold && self.record(id).is_some())
                || self.names().is_paid_purchase(&first);
            // A sale says nothing about a later hold, even if this hold is forgotten.
            let had_later_hold = match is_stored {
                true => {
                    first.ended_ms < row.changed_ms && !(row.is_emptied && row.number == number)
                }
                false => self.is_doubted(key),
            };
            if is_kept || first.state != Confirmed || !had_later_hold {
                last = Some(LastOrder { number, lines });
            }
            if is_kept {
                return Ok(KnownCart { key, is_stored, row, last, is_kept, number });
            }
        }
        Err(InvalidCause::CartOrders.answer(self.at(), u16::MAX.into()))
    }

    /// The hold of the cart must be neither due nor revoked.
    pub(super) fn cart_action(&self, request: &SentCart<'_>, cart: &KnownCart) -> CartAction {
        let action = self.action_without_tag(request, cart);
        let is_change = match action {
            _ if let Some(entry) = self.entry_of(cart) => {
                !(request.terms.waits() && self.is_unchanged(entry, request))
            }
            CartAction::Answer(_) | CartAction::Restamp => false,
            CartAction::Empty => cart.is_kept,
            CartAction::Hold | CartAction::Wait => true,
        };
        let tag = self.tag_of(cart);
        match is_change && request.tag.is_some_and(|named| named != tag) {
            true => CartAction::Answer(Answer::other_tag(self.at(), tag)),
            false => action,
        }
    }

    /// It differs after each request that the cart has accepted.
    fn tag_of(&self, cart: &KnownCart) -> u32 {
        let entry = self.access().drops.listed_carts().find(|it| it.key == cart.key);
        if !cart.is_stored && entry.is_none() {
            return 0;
        }
        let (sequence, stamp) = entry.map_or((0, 0), |it| (it.sequence, it.stamp));
        let numbers = [cart.row.revision, cart.row.changed_ms, sequence, stamp];
        (SipHasher13::new().hash(numbers.map(u64::to_le_bytes).as_flattened()) as u32).max(1)
    }

    fn action_without_tag(&self, request: &SentCart<'_>, cart: &KnownCart) -> CartAction {
        if let Some(outdated) = self.outdated_by_entry(request, cart) {
            return CartAction::Answer(outdated);
        }
        let answer = |answer| CartAction::Answer(cart.describe(answer));
        let stamp = request.terms.stamp;
        let paid = cart.last.as_ref().filter(|order| order.first().state == Confirmed);
        if let Some(paid) = paid.filter(|paid| self.closes_cart(paid, request)) {
            return match self.has_user_and_items(paid, request) && !request.terms.is_purchase() {
                true => answer(self.outcome_of_lines(&paid.lines)),
                false => answer(Answer::already_confirmed(self.at(), paid.first().sequence)),
            };
        }
        let latest = if request.terms.is_time() { cart.row.sent_us } else { cart.row.revision };
        let is_repeat = stamp != 0 && stamp == latest && self.was_last_request(request, cart);
        if (1..=latest).contains(&stamp) && !is_repeat {
            return answer(Answer::cart_outdated(self.at(), cart.row.sent_us));
        }
        if let Some(paid) = paid {
            if (is_repeat && !request.is_empty()) || (cart.is_kept && self.has_sold(paid, request))
            {
                return answer(self.outcome_of_lines(&paid.lines));
            }
            if cart.is_kept {
                return answer(Answer::already_confirmed(self.at(), paid.first().sequence));
            }
        }
        if request.is_empty() {
            return CartAction::Empty;
        }
        let needs_new_tag = request.tag.is_some() && request.terms.is_purchase();
        match cart.last.as_ref().filter(|hold| cart.is_kept && self.is_right(hold, request)) {
            None if request.terms.waits() && !cart.is_kept => CartAction::Wait,
            None => CartAction::Hold,
            Some(hold) if is_repeat || (stamp == 0 && cart.is_stored && !needs_new_tag) => {
                let held = cart.describe(self.already_held(hold.first()));
                CartAction::Answer(self.with_turn_end(held, request, cart))
            }
            Some(_) => CartAction::Restamp,
        }
    }

    /// Completes the answer to a cart that is held or emptied.
    pub(super) fn with_turn_end(
        &self,
        answer: Answer,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Answer {
        answer.with_turn_end(if request.terms.is_purchase() {
            self.turn_end_ms(cart.key)
        } else {
            0
        })
    }

    /// The basket or the change for [`CartAction::Hold`]. The error is the answer if there is none.
    pub(super) fn basket_of_cart(
        &self,
        request: &SentCart<'_>,
        cart: &KnownCart,
    ) -> Result<Vec<BasketCommand>, Answer> {
        let id = request.order_id(cart.number);
        let version = match cart.last.as_ref().filter(|_| cart.is_kept) {
            Some(hold) => self.unused_version(id, hold.first().version())?,
            None => 1,
        };
        let mut items = request.items.clone();
        let [ticket, receipt] = ticket_marks(request.terms.ticket_id, id);
        let is_own = version > 1 && self.record(receipt).is_some();
        let is_foreign = ticket != 0 && !self.is_unused_ticket(ticket) && !is_own;
        for item in &mut items {
            if is_foreign && matches!(item.reserve.ticket, TicketVerdict::SingleUse(_)) {
                item.reserve.ticket = TicketVerdict::Invalid(TicketFault::WrongReservation as u8);
            }
            item.reserve.id = id;
            item.version = version;
        }
        Ok(items)
    }

    /// Whether it is certain that nothing has used the single-use ticket with this id.
    pub(super) fn is_unused_ticket(&self, id: u128) -> bool {
        ReservationId(id).created_ms() >= Some(self.horizon().timed_ms)
            && self.record(id).is_none()
            && self.purchase(id).is_none()
    }

    /// The answer has the sequence of the reference, even if a takeover has given the hold another.
    pub(super) fn already_held(&self, hold: &ModelRecord) -> Answer {
        let reference = self.names().reference_of(hold);
        let sequence = reference.map_or(hold.sequence, |it| it.sequence());
        Answer::already(self.at(), Held, sequence, hold.deadline_ms)
            .with_short_reference(reference.is_some_and(|it| it.is_short()))
    }

    pub(super) fn has_user_and_items(&self, order: &LastOrder, request: &SentCart<'_>) -> bool {
        order.first().user == request.items[0].reserve.user
            && self.are_same_lines(&order.lines, named_items(&request.items, request.texts))
    }

    /// Only a request with a time can pass a paid order, and not one from before a folded sale.
    fn closes_cart(&self, paid: &LastOrder, request: &SentCart<'_>) -> bool {
        if request.terms.is_purchase() || self.names().is_paid_purchase(paid.first()) {
            return true;
        }
        if request.is_empty() && ordered(&paid.lines).any(|line| line.sold() > 0) {
            return true;
        }
        let is_folded = self.record(request.order_id(paid.number)).is_none();
        !request.terms.is_time()
            || (is_folded && request.terms.stamp / 1000 <= paid.first().ended_ms)
    }

    /// Whether nothing shows that the last accepted request was another one.
    fn was_last_request(&self, request: &SentCart<'_>, cart: &KnownCart) -> bool {
        let order =
            cart.last.as_ref().filter(|it| !cart.row.is_emptied || it.first().state == Held);
        order.map_or(cart.row.is_emptied == request.is_empty(), |it| {
            self.has_user_and_items(it, request)
        })
    }

    /// Whether a hold also has the note and the keys, as far as the request has any.
    fn is_right(&self, hold: &LastOrder, request: &SentCart<'_>) -> bool {
        let sent = request.texts[0].fields();
        let stored = self.names().texts(hold.first().texts);
        if request.terms.is_purchase()
            && (sent.note != stored.note || !self.has_usable_reference(hold.number, hold.first()))
        {
            return false;
        }
        let drops = &self.access().drops;
        let has_terms = |asking: Vec<u64>| {
            ordered(&hold.lines)
                .all(|it| drops.is_wanted(drops.round_of(it), asking.contains(&it.product)))
        };
        self.has_user_and_items(hold, request)
            && request.asking().is_none_or(has_terms)
            && [stored.note, &[]].contains(&sent.note)
            && sent.keys.iter().all(|key| stored.keys.contains(key))
    }

    /// Whether the units that have not come back are those of the request.
    fn has_sold(&self, paid: &LastOrder, request: &SentCart<'_>) -> bool {
        let mut lines = paid.lines.clone();
        lines.iter_mut().for_each(|(_, line)| line.quantity = line.sold());
        self.are_same_lines(&lines, named_items(&request.items, request.texts))
    }
}
