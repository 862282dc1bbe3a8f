//! A hold from its arrival until it is decided, which can take several attempts.

use sluice_protocol::cart::CartItem;
use sluice_protocol::limits::ATTEMPT_UNMARKED;
use sluice_protocol::ticket::Ticket;

use super::access::SaleAccess;
use crate::fault::mutant;
use crate::ledger::command::{
    BasketCommand, CartCommand, CartTerms, ReserveCommand, TicketVerdict,
};
use crate::published::PublishedState;
use crate::request::FrameTexts;

/// One hold, with the results of its checks so far. [`Self::begin`] fills an empty one.
#[derive(Clone, Debug, Default)]
pub(super) struct HoldAttempt {
    /// One for each ordered item.
    pub(super) commands: Vec<CartCommand>,
    pub(super) tickets: Vec<Ticket>,
    /// Whether an earlier attempt may be in flight, so that only the log may refuse this one.
    pub(super) is_retry: bool,
    /// Whether it has items and the id of its first order. If this id is unknown, so is the cart.
    pub(super) may_be_new: bool,
    /// The id of each of its sales, with the checks of the ticket and the rate limits in that sale.
    pub(super) sales: Vec<(u64, SaleAccess)>,
    pub(super) picks: Vec<TicketPick>,
    /// The applied index at which its refusal has lacked only the ReadIndex.
    pub(super) unconfirmed_at: Option<u64>,
    /// Its only item, if other carts of its frame may get its refusal.
    pub(super) only_item: Option<CartItem>,
}

/// The ticket that a hold uses for one of its products.
#[derive(Clone, Copy, Debug)]
pub(super) struct TicketPick {
    pub(super) product: u64,
    /// The user whose ticket a line must have.
    pub(super) holder: u64,
    pub(super) ticket: Ticket,
    /// The ids of its sale and line, if the log can check that their key still counts.
    pub(super) line: Option<(u64, u64)>,
    /// Whether it is of a line, and the log cannot check this.
    pub(super) needs_ledger: bool,
}

impl HoldAttempt {
    /// Takes the valid `commands` of one cart. `first` is its first item, which has the position
    /// `start` in the frame with these `texts`.
    #[inline]
    pub(super) fn begin(
        &mut self,
        first: &CartItem,
        commands: &[CartCommand],
        (texts, start): (&FrameTexts, u16),
        published: &PublishedState,
    ) {
        let is_retry = is_retry(first);
        mutant!(RetryAnsweredWithoutLog => let is_retry = false);
        self.is_retry = is_retry;
        self.may_be_new =
            first.reserve.quantity() > 0 && CartCommand::names_first_order(texts.get(start));
        let lacks_list_memory = first.waits() && published.lacks_list_memory();
        for mut command in commands.iter().copied() {
            // The ledger never sees the items that only carry a ticket.
            command.item.item_count = commands.len() as u8;
            if lacks_list_memory {
                command.terms = command.terms.without_list_memory();
            }
            self.commands.push(command);
        }
    }

    #[inline]
    pub(super) fn clear(&mut self) {
        self.commands.clear();
        self.tickets.clear();
        self.sales.clear();
        self.picks.clear();
        self.unconfirmed_at = None;
        self.only_item = None;
    }

    #[inline]
    pub(super) fn id(&self) -> u128 {
        self.commands[0].item.reserve.id
    }

    #[inline]
    pub(super) fn user(&self) -> u64 {
        self.commands[0].item.reserve.user
    }

    /// The terms of its first item. The others differ only in the deal.
    #[inline]
    pub(super) fn terms(&self) -> &CartTerms {
        &self.commands[0].terms
    }

    #[inline]
    pub(super) fn has_tickets(&self) -> bool {
        !self.tickets.is_empty()
    }

    /// The checks in one sale so far, without the verdict of an earlier decision.
    pub(super) fn access_in(&mut self, sale: u64) -> &mut SaleAccess {
        let nth = self.sales.iter().position(|(id, _)| *id == sale).unwrap_or(self.sales.len());
        if nth == self.sales.len() {
            let mut access = SaleAccess::new(self.user());
            // A call learns a tag only from an earlier request, which has taken its token.
            access.has_user_token = self.terms().tag().is_some_and(|tag| tag != 0);
            self.sales.push((sale, access));
        }
        let access = &mut self.sales[nth].1;
        access.verdict = TicketVerdict::Absent;
        access
    }

    /// Appends its commands as the log stores them, each with the ticket of its product.
    pub(super) fn write_commands(&self, out: &mut Vec<CartCommand>) {
        let names_lines = self.picks.iter().any(|pick| pick.line.is_some());
        for mut command in self.commands.iter().copied() {
            let product = command.item.reserve.product;
            let pick = self.picks.iter().find(|pick| pick.product == product);
            if let Some(pick) = pick {
                command.terms.ticket_holder = pick.holder;
            }
            if names_lines {
                command.terms = command.terms.with_line(pick.and_then(|pick| pick.line));
            }
            out.push(command);
        }
    }
}

#[inline]
pub(super) fn is_retry(item: &CartItem) -> bool {
    !matches!(item.reserve.attempt, 0 | ATTEMPT_UNMARKED)
}

/// The command for an item, before its product has a number and its ticket a verdict.
#[inline]
pub(super) fn to_command(item: &CartItem) -> CartCommand {
    let reserve = ReserveCommand {
        id: item.reserve.id().0,
        product: item.reserve.product().0,
        user: item.reserve.user().0,
        quantity: item.reserve.quantity(),
        ticket: TicketVerdict::Absent,
        hold_ms: None,
    };
    let terms = CartTerms::new(item.stamp(), reserve.user).as_purchase();
    CartCommand {
        item: BasketCommand { hold_ms: item.hold_ms(), item_count: item.lines, ..reserve.into() },
        terms: if item.waits() { terms.as_waiting() } else { terms.with_deal(item.asks_deal()) },
    }
}
