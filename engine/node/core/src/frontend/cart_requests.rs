//! Frames of carts. A new cart is decided like a basket, and a known one like a change.
//!
//! The refusal of a cart is no outcome. So the refusal memory does not keep it.

use sluice_protocol::Answer;
use sluice_protocol::basket::split_run;
use sluice_protocol::cart::CartItem;
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::operation::Operation;
use sluice_protocol::request::ReserveItem;
use sluice_protocol::response::LedgerPosition;
use sluice_protocol::ticket::Ticket;

use super::Frontend;
use super::access::{BOUND_EARLIEST_MS, ReserveAttempt};
use super::basket_attempt::{BasketAttempt, CartAttempt};
use super::basket_requests::{ItemRun, RunItem, to_reserve};
use super::pending_frames::NewFrame;
use crate::ledger::command::{BasketCommand, CartCommand, CartTerms, CommandBatch};
use crate::published::PublishedState;
use crate::request::FrameTexts;

impl Frontend {
    /// The log decides each confirm.
    pub(super) fn confirm_carts(&mut self, frame: NewFrame, items: &[CartItem]) {
        let commands: Vec<_> =
            items.iter().map(|it| it.to_command(Operation::ConfirmCart)).collect();
        self.submit_runs(frame, &commands, CartCommand::shared, CommandBatch::Cart);
    }
}

impl PublishedState {
    /// The user whom a ticket names, if the cart of another user may borrow it.
    #[inline]
    pub(super) fn lender_of(&self, ticket: &Ticket, user: u64) -> Option<u64> {
        let claims = ticket.claims();
        let is_lent =
            claims.earliest_ms != BOUND_EARLIEST_MS && !self.is_same_user(claims.user, user.into());
        is_lent.then_some(claims.user.0)
    }
}

impl RunItem for CartItem {
    type Command = CartCommand;

    fn reserve(&self) -> &ReserveItem {
        &self.reserve
    }

    fn as_cart(&self) -> Option<&CartItem> {
        Some(self)
    }

    fn to_command(&self, operation: Operation) -> CartCommand {
        let reserve = to_reserve(&self.reserve);
        let item = BasketCommand {
            hold_ms: self.hold_ms(),
            item_count: self.lines,
            confirms: operation == Operation::ConfirmCart,
            ..reserve.into()
        };
        let terms = CartTerms::new(self.stamp(), reserve.user).with_deal(self.asks_deal());
        let is_purchase =
            matches!(operation, Operation::HoldPurchase | Operation::HoldPurchaseWithTicket);
        let terms = if is_purchase && self.waits() { terms.as_waiting() } else { terms };
        CartCommand { item, terms: if is_purchase { terms.as_purchase() } else { terms } }
    }

    fn check_run(
        commands: &[CartCommand],
        start: usize,
        texts: &FrameTexts,
        at: LedgerPosition,
    ) -> (usize, Option<Answer>) {
        match split_run(&commands[start..], at, CartCommand::shared) {
            Ok((run, _)) => {
                let ordered = Self::without_carriers(run, start, texts);
                (
                    run.len(),
                    CartCommand::check_fields(ordered, |nth| texts.get(start + nth), at).err(),
                )
            }
            Err(answer) => (commands.len() - start, Some(answer)),
        }
    }

    #[inline]
    fn without_carriers<'a>(
        mut run: &'a [CartCommand],
        start: usize,
        texts: &FrameTexts,
    ) -> &'a [CartCommand] {
        while let [_, .., last] = run
            && last.terms.is_purchase()
            && (last.item.reserve.product, last.item.reserve.quantity) == (0, 0)
            && texts.get(start + run.len() - 1).product.is_empty()
        {
            run = &run[..run.len() - 1];
        }
        run
    }

    fn begin_attempt(
        run: ItemRun<'_, Self>,
        basket: &mut BasketAttempt,
        published: &PublishedState,
    ) -> ReserveAttempt {
        let CartCommand { item, mut terms } = run.commands[0];
        let is_retry = !matches!(run.first.reserve.attempt, 0 | ATTEMPT_UNMARKED);
        let mut attempt = ReserveAttempt::new(item.reserve, is_retry);
        attempt.is_cart = true;
        // A call learns a tag only from an earlier request, which has taken its token.
        attempt.has_user_token = terms.tag().is_some_and(|tag| tag != 0);
        if terms.waits() && published.lacks_list_memory() {
            terms = terms.without_list_memory();
        }
        // The tickets of a purchase are picked once its products are known.
        if let Some(ticket) = run.ticket.filter(|_| !terms.is_purchase()) {
            let lender = published.lender_of(ticket, item.reserve.user);
            terms.ticket_id = ticket.claims().reservation.map_or(0, |id| id.0);
            terms.ticket_holder = lender.unwrap_or(item.reserve.user);
            attempt.borrows_ticket = lender.is_some();
        }
        let may_be_new =
            item.reserve.quantity > 0 && CartCommand::names_first_order(run.texts.get(run.start));
        // The ledger never sees the items that only carry a ticket.
        let item_count = run.commands.len() as u8;
        basket.items.extend(run.commands.iter().map(|it| BasketCommand { item_count, ..it.item }));
        let asking = (0..).zip(run.commands).filter(|(_, command)| command.terms.asks_deal());
        basket.deals.extend(asking.map(|(nth, _): (u16, _)| nth));
        basket.cart = Some(CartAttempt { terms: terms.with_deal(false), may_be_new });
        attempt
    }
}
