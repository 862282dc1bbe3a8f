//! Frames whose requests are runs of items: baskets, changes, carts and returns. No part of a run
//! goes to the replica without the others.

use sluice_protocol::basket::{BasketItem, split_run};
use sluice_protocol::cart::CartItem;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::text::BuyerKey;
use sluice_protocol::ticket::Ticket;
use sluice_protocol::{Answer, Status};

use super::access::ReserveAttempt;
use super::basket_attempt::BasketAttempt;
use super::basket_decision::BasketDecision;
use super::crowds::CrowdCart;
use super::deferred::{DeferredRequest, FrameArrival};
use super::pending_frames::{NewFrame, PendingFrame};
use super::reserve_decision::{DecisionContext, ReserveDecision, to_attempt};
use super::routing::RoutedRequests;
use super::{BUSY_RETRY_MS, Frontend};
use crate::ledger::command::{BasketCommand, CommandBatch, ReserveCommand, TicketVerdict};
use crate::published::{ItemBuyer, PublishedState};
use crate::request::{FrameTexts, ReplicaOperation};
use crate::time::Moment;

const PREFETCHED_TICKETS: u16 = 32;

/// An item of a basket or of a cart.
pub(super) trait RunItem: Sized {
    type Command;

    fn reserve(&self) -> &ReserveItem;

    fn to_command(&self, operation: Operation) -> Self::Command;

    fn as_cart(&self) -> Option<&CartItem> {
        None
    }

    /// The number of items in the run from `start` on, and their answer if they are invalid.
    fn check_run(
        commands: &[Self::Command],
        start: usize,
        texts: &FrameTexts,
        at: LedgerPosition,
    ) -> (usize, Option<Answer>);

    /// The items of a run without those at its end that only carry a ticket.
    fn without_carriers<'a>(
        run: &'a [Self::Command],
        _start: usize,
        _: &FrameTexts,
    ) -> &'a [Self::Command] {
        run
    }

    /// Fills an empty `basket`, and returns the attempt that stands for all its items.
    fn begin_attempt(
        run: ItemRun<'_, Self>,
        basket: &mut BasketAttempt,
        published: &PublishedState,
    ) -> ReserveAttempt;
}

/// The valid items of one basket or cart.
pub(super) struct ItemRun<'a, Item: RunItem> {
    pub(super) first: &'a Item,
    pub(super) commands: &'a [Item::Command],
    pub(super) ticket: Option<&'a Ticket>,
    /// The texts of the frame, and the position of the first item in it.
    pub(super) texts: &'a FrameTexts,
    pub(super) start: u16,
}

impl Frontend {
    /// Decides each basket or cart of a frame. `parts` gives the line and the ticket of an item.
    pub(super) fn submit_baskets<Item, Line: RunItem>(
        &mut self,
        frame: NewFrame,
        items: &[Item],
        parts: impl Fn(&Item) -> (&Line, Option<&Ticket>),
        now: Moment,
    ) {
        let mut arrival =
            self.begin_frame(frame, items.iter().map(|it| parts(it).0.reserve()), now);
        let FrameArrival { frame: key, applied, is_confirmed, .. } = arrival;
        let frame = &self.pending_frames[key as usize];
        let texts = frame.texts.clone();
        let operation = frame.target.operation;
        let has_tickets = operation == Operation::HoldPurchaseWithTicket;
        let may_share = (has_tickets || operation == Operation::HoldPurchase) && items.len() > 1;
        let mut routed = RoutedRequests::new(Some(key), applied);
        let commands: Vec<_> =
            items.iter().map(|item| parts(item).0.to_command(operation)).collect();
        let mut start = 0;
        while start < commands.len() {
            let (len, invalid) = Line::check_run(&commands, start, &texts, applied);
            let run = &commands[start..][..len];
            let (first, ticket) = parts(&items[start]);
            let item_index = start as u16;
            start += len;
            if let Some(answer) = invalid {
                self.pending_frames[key as usize].set_answers(item_index, len, answer);
                continue;
            }
            if has_tickets && item_index % PREFETCHED_TICKETS == 1 {
                let next = items[item_index.into()..].iter().take(PREFETCHED_TICKETS.into());
                self.basket_scratch.prefetch_tickets(next.filter_map(|it| parts(it).1));
            }
            let alone = first.as_cart().filter(|_| may_share && len == 1);
            if let Some(item) = alone.filter(|_| !self.shared_refusals.is_empty()) {
                let ids = items[start - 1..].iter().map(|it| parts(it).0.reserve().id().0);
                self.prefetch_crowd(&mut arrival, item_index, ids);
                let cart = CrowdCart::new(item_index, item, ticket);
                if self.join_crowd(&mut arrival, cart, texts.get(item_index)) {
                    continue;
                }
            }
            for later in items[start..].iter().take(len) {
                self.prefetch_buyer(parts(later).0.reserve());
            }
            let mut basket = self.basket_scratch.empty_attempt();
            basket.purchase = alone.copied();
            if has_tickets {
                let own = &items[item_index.into()..start];
                basket.tickets.extend(own.iter().filter_map(|item| parts(item).1));
            }
            let run = self.answer_carriers::<Line>(key, item_index, run, applied);
            let len = run.len();
            let run = ItemRun { first, commands: run, ticket, texts: &texts, start: item_index };
            let attempt = Line::begin_attempt(run, &mut basket, &self.published);
            let mut request = arrival.request(item_index, attempt);
            request.ticket = ticket.copied().map(Box::new);
            request.basket = Some(basket);
            if !self.try_basket(&mut request, &mut routed, is_confirmed, now) {
                self.defer_if_possible(request, len, &arrival);
            }
        }
        self.defer_crowd(arrival);
        self.dispatch(&mut routed, key);
    }

    /// Answers the `len` items of a new request with `Busy` if too many wait already.
    #[inline]
    fn defer_if_possible(&mut self, request: DeferredRequest, len: usize, arrival: &FrameArrival) {
        if self.deferred_items + arrival.crowd.len() < self.limits.deferred_max {
            self.counts.deferred += len as u64;
            self.defer(request);
        } else {
            let busy = Answer::busy(BUSY_RETRY_MS);
            self.pending_frames[arrival.frame as usize].set_answers(request.item_index, len, busy);
        }
    }

    #[inline]
    fn begin_frame<'a>(
        &mut self,
        frame: NewFrame,
        items: impl ExactSizeIterator<Item = &'a ReserveItem>,
        now: Moment,
    ) -> FrameArrival {
        // The order is that of `submit_reserves`.
        let read_index = self.published.read_indexes.next_number();
        let is_confirmed = read_index <= self.published.read_indexes.last_confirmed();
        let applied = self.published.applied();
        self.shared_refusals.begin_pass(applied);
        let term = self.gate.as_ref().map_or(0, |gate| gate.term());
        let serial = self.next_serial();
        let mut frame = PendingFrame::new(frame, serial, items.len());
        frame.buyers = self.buyers_of(items.map(ItemBuyer::from));
        frame.has_baskets = true;
        let frame = self.pending_frames.insert(frame) as u32;
        FrameArrival {
            frame,
            read_index,
            term,
            is_confirmed,
            applied,
            now,
            crowd: Vec::new(),
            prefetched: 0,
        }
    }

    /// Answers the items of a valid run that only carry a ticket, and returns the others.
    #[inline]
    fn answer_carriers<'a, Line: RunItem>(
        &mut self,
        frame: u32,
        first: u16,
        run: &'a [Line::Command],
        at: LedgerPosition,
    ) -> &'a [Line::Command] {
        let frame = &mut self.pending_frames[frame as usize];
        let ordered = Line::without_carriers(run, first.into(), &frame.texts);
        let done = Answer::status_only(at, Status::Done);
        frame.set_answers(first + ordered.len() as u16, run.len() - ordered.len(), done);
        ordered
    }

    /// Answers a basket or adds it to `routed`. Returns `false` if it must wait.
    pub(super) fn try_basket(
        &mut self,
        request: &mut DeferredRequest,
        routed: &mut RoutedRequests,
        is_confirmed: bool,
        now: Moment,
    ) -> bool {
        let DeferredRequest { frame, item_index, attempt, ticket, basket, .. } = request;
        let basket = basket.as_deref_mut().expect("the request is a basket");
        let frame = *frame as usize;
        // With a fresh index, the state of a product is rarely newer.
        let applied = self.published.applied();
        if !is_confirmed && basket.unconfirmed_at == Some(applied.index) {
            return false;
        }
        for (nth, item) in (*item_index..).zip(&mut basket.items) {
            if let name @ [_, ..] = self.pending_frames[frame].texts.get(nth).product {
                item.reserve.product = self.number_of(name);
                self.pending_frames[frame].set_product(nth, item.reserve.product);
            }
        }
        let texts = self.pending_frames[frame].texts.clone();
        let credentials = (ticket.as_deref(), texts.get(*item_index).keys);
        match self.decide_basket((attempt, basket), credentials, applied, is_confirmed, now) {
            ReserveDecision::Defer => {
                if let Some(item) = &basket.purchase
                    && !is_confirmed
                    && basket.unconfirmed_at == Some(applied.index)
                {
                    self.share_refusal(
                        (item, credentials.0),
                        texts.get(*item_index),
                        applied,
                        None,
                    );
                }
                return false;
            }
            ReserveDecision::Refuse(whole) => {
                if let (Some(item), &[answer]) =
                    (&basket.purchase, &self.basket_scratch.refusals[..])
                {
                    let cart = (item, credentials.0);
                    self.share_refusal(cart, texts.get(*item_index), applied, Some(answer));
                }
                self.counts.refused += basket.items.len() as u64;
                for nth in 0..basket.items.len() {
                    let answer = self.basket_scratch.refusals.get(nth).copied().unwrap_or(whole);
                    self.pending_frames[frame].set_answer(*item_index + nth as u16, answer);
                }
            }
            decision => routed.route_basket(decision, attempt, basket, *item_index),
        }
        for nth in &basket.deals {
            self.pending_frames[frame].deals.push(*item_index + nth);
        }
        self.basket_scratch.recycle(request.basket.take().expect("the request is a basket"));
        true
    }

    /// Decides a reserve whose product has components.
    #[inline(never)]
    pub(super) fn decide_as_basket(
        &mut self,
        attempt: &mut ReserveAttempt,
        credentials: (Option<&Ticket>, &[BuyerKey]),
        applied: LedgerPosition,
        is_confirmed: bool,
        now: Moment,
    ) -> ReserveDecision {
        let mut basket =
            BasketAttempt { items: vec![attempt.command.into()], ..BasketAttempt::default() };
        let decision =
            self.decide_basket((attempt, &mut basket), credentials, applied, is_confirmed, now);
        if let Some((_, checked)) = basket.sales.first() {
            *attempt = *checked;
        }
        attempt.command = basket.items[0].reserve;
        decision
    }

    fn decide_basket(
        &mut self,
        (whole, basket): (&ReserveAttempt, &mut BasketAttempt),
        (ticket, buyer_keys): (Option<&Ticket>, &[BuyerKey]),
        applied: LedgerPosition,
        is_confirmed: bool,
        now: Moment,
    ) -> ReserveDecision {
        let context = DecisionContext {
            published: &self.published,
            keys: self.keys.as_ref().expect("requests are decided while the gate is open"),
            buyer_keys,
            stripe: usize::from(self.thread),
            applied,
            is_confirmed,
            now,
        };
        let gate = self.gate.as_deref().expect("requests are decided while the gate is open");
        BasketDecision { context, scratch: &mut self.basket_scratch, whole, basket, ticket }
            .decide(gate)
    }

    #[inline]
    fn prefetch_buyer(&self, later: &ReserveItem) {
        let Some(keys) = &self.keys else { return };
        // Long runs of purchases have the same round and the same decision.
        if let Some(last) = self.basket_scratch.last_purchase() {
            keys.prefetch_ids(std::iter::once(later.id().0));
            if last.round != 0 && last.refusal.is_none() {
                keys.prefetch_tallies(last.round, std::iter::once(later.user().0));
            }
        }
        if let Some(slot) = self.basket_scratch.products.slot_of(later.product().0) {
            keys.prefetch_buyers(slot, std::iter::once(later.user().0));
        }
    }

    /// Sends the whole returns, exchanges or transfers of a frame to the replica. An incomplete one
    /// would otherwise take the items of the next frame.
    pub(super) fn submit_runs<T: Clone, Shared: PartialEq>(
        &mut self,
        frame: NewFrame,
        items: &[T],
        shared: fn(&T) -> (u8, Shared),
        to_batch: fn(Vec<T>) -> CommandBatch,
    ) {
        let at = self.published.applied();
        let mut rest = items;
        let invalid = loop {
            match split_run(rest, at, shared) {
                Ok((_, later)) => rest = later,
                Err(answer) => break answer,
            }
        };
        let whole = (items.len() - rest.len()) as u16;
        if whole == 0 {
            return self.reply_all(frame.target, items.len(), invalid);
        }
        let commands = ReplicaOperation::Commands(to_batch(items[..whole.into()].to_vec()));
        let answered = (whole..items.len() as u16).map(|item_index| (item_index, invalid));
        self.send_items_to_replica(frame, commands, (0..whole).collect(), answered.collect());
    }
}

pub(super) fn to_reserve(item: &ReserveItem) -> ReserveCommand {
    ReserveCommand {
        id: item.id().0,
        product: item.product().0,
        user: item.user().0,
        quantity: item.quantity(),
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    }
}

impl RunItem for BasketItem {
    type Command = BasketCommand;

    fn reserve(&self) -> &ReserveItem {
        &self.reserve
    }

    fn to_command(&self, _: Operation) -> BasketCommand {
        BasketCommand {
            reserve: to_reserve(&self.reserve),
            hold_ms: self.hold_ms(),
            version: self.version(),
            item_count: self.lines,
            confirms: self.confirms(),
        }
    }

    fn check_run(
        commands: &[BasketCommand],
        start: usize,
        texts: &FrameTexts,
        at: LedgerPosition,
    ) -> (usize, Option<Answer>) {
        let invalid = |(nth, command): (usize, &BasketCommand)| {
            command.invalid_answer(!texts.get(nth).product.is_empty(), at)
        };
        match split_run(&commands[start..], at, BasketCommand::shared) {
            Ok((run, _)) => (run.len(), (start..).zip(run).find_map(invalid)),
            Err(answer) => (commands.len() - start, Some(answer)),
        }
    }

    fn begin_attempt(
        run: ItemRun<'_, Self>,
        basket: &mut BasketAttempt,
        published: &PublishedState,
    ) -> ReserveAttempt {
        basket.items.extend_from_slice(run.commands);
        let whole = whole_item(run.first, run.commands, run.start, run.texts);
        to_attempt(&whole, &[], run.ticket, published)
    }
}

/// The reserve that stands for all copies of a basket, or of one change. Its product does not
/// change with the order of the items, or when a name gets a number.
fn whole_item(
    first: &BasketItem,
    run: &[BasketCommand],
    start: u16,
    texts: &FrameTexts,
) -> ReserveItem {
    let products = (start..).zip(run).map(|(nth, command)| match texts.get(nth).product {
        [] => command.reserve.product,
        name => crc32fast::hash(name).into(),
    });
    let product = products.min().unwrap_or(0);
    let mut item =
        ReserveItem::new(run[0].refusal_id().into(), product.into(), first.reserve.user(), 1);
    item.attempt = first.reserve.attempt;
    item
}
